/**
 * Connections to the primary for one purpose. Lost ones are replaced, with growing pauses. Callers wait for a bounded
 * time (rule `postgres-away`).
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { AnvilError } from '../../shared/errors.ts'
import type { DataRow } from './wire/binary-rows.ts'
import type { Results } from './wire/prepared-call.ts'
import { ConnectionLost, Session, isReadOnly, isTransient, type SessionOptions } from './session.ts'

const FIRST_BACKOFF_MS = 20
const MAX_BACKOFF_MS = 1000

export interface PoolOptions extends SessionOptions {
  /** Most connections. */
  size: number
  /** A connection that has been idle for this long is closed. */
  idleMs: number
  /** How long to wait for one. */
  waitMs: number
  /** How long to wait for an open connection before another one is opened. @default 0 */
  patienceMs?: number
  /** Told of each attempt to connect: null when it succeeded, else why not. */
  onConnect(failure: Error | null): void
  /** Called after each statement that the server has answered. */
  onAnswer?(): void
}

interface Waiter {
  wake(): void
}

export class Pool {
  readonly #options: PoolOptions
  /** The most recently used one is last, and is taken first. So the others become old enough to be closed. */
  readonly #idle: { session: Session; sinceMs: number }[] = []
  readonly #waiters: Waiter[] = []
  readonly #shrinking: NodeJS.Timeout
  #open = 0
  #closed = false

  constructor(options: PoolOptions) {
    this.#options = options
    this.#shrinking = setInterval(() => this.#shrink(), options.idleMs / 2).unref()
  }

  /** How many callers wait for a connection. */
  get waiting(): number {
    return this.#waiters.length
  }

  get waitMs(): number {
    return this.#options.waitMs
  }

  /**
   * A connection for this caller alone; give it back with `release`.
   * @throws AnvilError MetadataUnavailable, ShuttingDown
   */
  async acquire(deadlineMs = Date.now() + this.#options.waitMs): Promise<Session> {
    try {
      return await this.#acquire(deadlineMs)
    } catch (error) {
      this.#waiters.shift()?.wake() // the next one in the queue may try now
      throw error
    }
  }

  release(session: Session): void {
    if (session.broken || this.#closed) {
      this.#open--
      if (!session.broken) void session.end().catch(() => undefined) // It is closed either way.
    } else {
      this.#idle.push({ session, sinceMs: performance.now() })
    }
    this.#waiters.shift()?.wake()
  }

  /**
   * One statement on any connection. It is sent again if the connection is lost, so it must be a read or a write that
   * may happen twice.
   */
  query<Row extends unknown[]>(text: string, values: unknown[] = [], name?: string): Promise<Row[]> {
    return this.#run((session) => session.query<Row>(text, values, name))
  }

  /** The same for objects, whose columns `selection` names. */
  objects<Row>(selection: { read(row: DataRow): Row }, text: string, values: unknown[], name: string): Promise<Row[]> {
    return this.#run((session) => session.rows(text, values, name, selection.read))
  }

  /** The same for a statement that `setup` has prepared. */
  call<Row>(
    statement: string,
    values: readonly string[],
    last: Buffer,
    results: Results<Row>,
    deadlineMs: number,
  ): Promise<Row[]> {
    return this.#run((session) => session.call(statement, values, last, results), deadlineMs)
  }

  async #run<Row>(
    statement: (session: Session) => Promise<Row[]>,
    deadlineMs = Date.now() + this.#options.waitMs,
  ): Promise<Row[]> {
    for (;;) {
      const session = await this.acquire(deadlineMs)
      try {
        const rows = await statement(session)
        this.#options.onAnswer?.()
        if (session.takeUnreplicated()) throw unavailable(null, UNREPLICATED)
        return rows
      } catch (error) {
        if (isReadOnly(error)) session.destroy()
        else if (!(error instanceof ConnectionLost) && !isTransient(error)) throw error
        if (Date.now() >= deadlineMs) throw unavailable(error)
      } finally {
        this.release(session)
      }
      await sleep(FIRST_BACKOFF_MS)
    }
  }

  async close(): Promise<void> {
    this.#closed = true
    clearInterval(this.#shrinking)
    for (const waiter of this.#waiters.splice(0)) waiter.wake()
    // If that fails, the connection is closed already.
    await Promise.all(this.#idle.splice(0).map(({ session }) => session.end().catch(() => undefined)))
  }

  async #acquire(deadlineMs: number): Promise<Session> {
    let backoffMs = FIRST_BACKOFF_MS
    let patienceMs = this.#options.patienceMs ?? 0
    for (let failure: unknown = null; ;) {
      if (this.#closed) throw new AnvilError('ShuttingDown', 'the metadata is closed')
      const idle = this.#idle.pop()
      if (idle !== undefined) {
        if (!idle.session.broken) return idle.session
        this.#open--
        continue
      }
      if (failure !== null && Date.now() >= deadlineMs) throw unavailable(failure)
      if (this.#open > 0 && patienceMs > 0) {
        const waitedSinceMs = Date.now()
        await this.#turn(Math.min(deadlineMs, waitedSinceMs + patienceMs))
        // Another request may have taken the connection.
        patienceMs -= Math.max(1, Date.now() - waitedSinceMs)
        continue
      }
      if (this.#open < this.#options.size) {
        this.#open++
        try {
          const session = await Session.open(this.#options)
          this.#options.onConnect(null)
          return session
        } catch (error) {
          this.#open--
          failure = error
          this.#options.onConnect(error as Error)
          // trying again would not help
          if (error instanceof AnvilError) throw error
        }
        const remainingMs = deadlineMs - Date.now()
        if (remainingMs <= 0) throw unavailable(failure)
        // The server may accept no more connections while open ones still work: one of them may be released meanwhile.
        await this.#turn(Date.now() + Math.min(backoffMs * (0.5 + Math.random()), remainingMs))
        backoffMs = Math.min(backoffMs * 2, MAX_BACKOFF_MS)
      } else if (!(await this.#turn(deadlineMs))) {
        throw unavailable(failure ?? new Error('all connections are in use'))
      }
    }
  }

  #shrink(): void {
    const beforeMs = performance.now() - this.#options.idleMs
    while (this.#idle.length > 0 && this.#idle[0]!.sinceMs < beforeMs) {
      this.#open--
      void this.#idle
        .shift()!
        .session.end()
        .catch(() => undefined) // If that fails, the connection is closed already.
    }
  }

  /** Waits until a connection may be free; false at the deadline. */
  async #turn(deadlineMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const waiter: Waiter = {
        wake: () => {
          clearTimeout(timer)
          resolve(true)
        },
      }
      const timer = setTimeout(
        () => {
          this.#waiters.splice(this.#waiters.indexOf(waiter), 1)
          resolve(false)
        },
        Math.max(0, deadlineMs - Date.now()),
      )
      this.#waiters.push(waiter)
    })
  }
}

/** Postgres warned that it stopped waiting for the standby: committed here, and lost in a failover. */
export const UNREPLICATED = 'the commit is not known to have reached the standby'

export function unavailable(cause: unknown, message = 'the metadata database does not answer'): AnvilError {
  return new AnvilError('MetadataUnavailable', message, { cause })
}

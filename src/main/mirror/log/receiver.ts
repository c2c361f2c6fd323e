/** This node as a receiver of one server's log. The addon does the work (native/engine/src/wal). */
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type { ClientConfig } from 'pg'
import { monotonicMs } from '../../../shared/monotonic.ts'
import type { Damage, Native } from '../../../shared/native.ts'
import type { WalStart, WalStatus } from '../../../shared/native/wal.ts'
import { logPlaceOf } from '../backups/damaged-wal.ts'
import { flushedPosition } from './roster-table.ts'

const CATCH_UP_TIMEOUT_MS = 60_000

export class Receiver {
  readonly #native: Native
  #running: { log: number; start: WalStart } | null = null
  /** A process that has just started does not know what the one before it has confirmed. */
  #confirmedMs = monotonicMs()
  #position = 0
  /** The last position at which a copy of the log is known to be damaged. */
  #damagedAt = -1
  #stopping: Promise<void> | null = null
  readonly #isFenced: () => boolean

  /** @param isFenced a fence may come between the decision to receive and `run` */
  constructor(native: Native, isFenced: () => boolean = () => false) {
    this.#native = native
    this.#isFenced = isFenced
  }

  /** Receives this log from now on. A stream that works is not restarted for a new backup. */
  async run(start: WalStart): Promise<void> {
    if (this.#stopping !== null) await this.#stopping
    const running = this.#running?.start
    const ignored = this.isFailing ? {} : { backup: null, continuesTimeline: null }
    if (running !== undefined && isDeepStrictEqual({ ...running, ...ignored }, { ...start, ...ignored })) return
    await this.stop()
    if (this.#isFenced()) return
    this.#native.startWal(start)
    this.#running = { log: start.log, start }
  }

  /** When this resolves, nothing more is confirmed to the server. */
  stop(): Promise<void> {
    return (this.#stopping ??= this.#stop().finally(() => (this.#stopping = null)))
  }

  async #stop(): Promise<void> {
    if (this.#running === null) return
    this.status()
    await this.#native.stopWal(this.#running.log)
    this.status()
    this.#running = null
  }

  /** The number of the log that it receives, or null while it does not run. */
  get log(): number | null {
    return this.#running?.log ?? null
  }

  /** null while it does not run. */
  status(): WalStatus | null {
    if (this.#running === null) return null
    const status = this.#native.walStatus(this.#running.log)
    if (status.error === '' || status.position !== this.#position) this.#confirmedMs = monotonicMs()
    this.#position = status.position
    return status
  }

  /** Whether the last attempt to stream has failed. The addon keeps trying. */
  get isFailing(): boolean {
    return !['', 'connecting'].includes(this.status()?.error ?? '')
  }

  /** How long ago this node has last confirmed anything, at least. */
  get silentMs(): number {
    return this.status() === null ? monotonicMs() - this.#confirmedMs : 0
  }

  /** The position from which all wanted drives have the log undamaged, or null if none has any of it. */
  get since(): number | null {
    const copies = this.status()?.copies ?? []
    return copies.length === 0 ? null : Math.max(this.#damagedAt + 1, ...copies.map(({ since }) => since))
  }

  damaged(damage: Damage): void {
    const at = logPlaceOf(damage)
    if (at !== null && at.log === this.#running?.log && at.timeline === this.status()?.timeline)
      this.#damagedAt = Math.max(this.#damagedAt, at.position)
  }
}

/** Waits until the drives have everything that the server has committed so far. Returns where that ends. @throws Error */
export async function caughtUp(server: ClientConfig, receiver: Receiver): Promise<number> {
  const flushed = await flushedPosition(server)
  for (const deadlineMs = performance.now() + CATCH_UP_TIMEOUT_MS; ; await sleep(5)) {
    const { error, position } = receiver.status() ?? { error: 'it is not received', position: 0 }
    if (error === '' && position >= flushed) return flushed
    if (performance.now() > deadlineMs)
      throw new Error(`the log of Postgres does not reach the drives: ${error || 'it takes too long'}`)
  }
}

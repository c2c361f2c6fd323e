/**
 * The group commit: it writes many mutations (writes or deletes of keys) in one transaction. Mutations that arrive
 * while a batch commits form the next batch. The mutations of one key take effect in order, also within a batch.
 * While a batch has a key, no other batch of this writer has it (mutation-queue.ts).
 *
 * A batch of new keys is sent with COPY (copy-batch.ts). All other batches, and those whose COPY has failed, are sent
 * as an array (batch.ts).
 */
import { performance } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { AnvilError } from '../../../shared/errors.ts'
import { sendArray, type Batch } from './batch.ts'
import { BatchTiming } from './batch-timing.ts'
import { sendByCopy } from './copy-batch.ts'
import type { CopyPolicy, Way } from './copy-policy.ts'
import type { BatchOutcome, Ledger } from './ledger.ts'
import type { Logger } from '../../../shared/logger.ts'
import { chainOf, kindOf, newBlobOf, type Mutation, type MutationResult } from './mutation.ts'
import { firstOfKeys, MutationQueue, turnsOf, type Queued } from './mutation-queue.ts'
import { unavailable, UNREPLICATED, type Pool } from '../../postgres/pool.ts'
import { isRefused, resultsOf } from './outcome.ts'
import {
  ConnectionLost,
  isReadOnly,
  isTransient,
  isUniqueViolation,
  type Backend,
  type Session,
} from '../../postgres/session.ts'

const RETRY_MS = 20
/** How long to wait before asking again, after a query for the outcome of a batch has failed. */
const SETTLE_RETRY_MS = 500
/**
 * Each batch leaves a row in `commit_batches` (ledger.ts), which a later batch deletes. To save DELETE statements,
 * these rows are deleted only when at least this many have accumulated.
 */
const ACKNOWLEDGED_AT_ONCE = 50
/**
 * A failed batch is split into this many smaller batches for the retry. One bad row holds up its whole batch, so
 * smaller batches delay fewer good rows.
 */
const PIECES = 8

interface Pending extends Queued {
  resolve(result: MutationResult): void
  reject(error: unknown): void
  timer: NodeJS.Timeout
  /** True once the caller has its answer: the outcome, or a timeout. */
  answered: boolean
}

export interface GroupCommitOptions {
  pool: Pool
  ledger: Ledger
  copyPolicy: CopyPolicy
  logger: Logger
  /** How many batches may be committing at the same time. */
  lanes: number
  /** How long a mutation waits for its outcome. */
  waitMs: number
  /** Called after each batch, for metrics. `MetadataOptions.onBatch` explains the parameters. */
  onBatch(rows: number, durationMs: number, way: Way | null): void
  /** Called for each blob that was committed. */
  onCommitted(pgId: number, bytes: number): void
  /**
   * Whether the key already has this mutation's content. That happens if the same commit is sent twice.
   * @throws AnvilError MetadataUnavailable
   */
  holds(mutation: Mutation): Promise<boolean>
}

export class GroupCommit {
  readonly #options: GroupCommitOptions
  readonly #queue = new MutationQueue<Pending>()
  readonly #timing = new BatchTiming()
  /**
   * The mutations whose attempt to commit has failed without any effect. When their batch ends, they are taken from
   * this set and retried.
   */
  readonly #failed = new Set<Pending>()
  /**
   * Small batches in which the rows of a failed batch are retried. The batch may have failed because one row waited for
   * a lock, or because all rows together took too long. Only one small batch runs at a time, so that new rows are not
   * blocked.
   */
  readonly #pieces: Pending[][] = []
  #pieceUnderWay = false
  #busy = 0
  /** The timer that starts a batch which waits for more rows. */
  #delay: NodeJS.Timeout | null = null
  #scheduled = false
  #closed = false
  #onIdle: (() => void) | null = null

  constructor(options: GroupCommitOptions) {
    this.#options = options
  }

  /**
   * Queues a mutation for the next batch. Resolves with its result when its commit is durable, or when Postgres has
   * refused it.
   * @throws AnvilError MetadataUnavailable, Internal, ShuttingDown
   */
  submit(mutation: Mutation): Promise<MutationResult> {
    if (this.#closed) return Promise.reject(new AnvilError('ShuttingDown', 'the metadata is closed'))
    return new Promise((resolve, reject) => {
      const [chain, kind] = [chainOf(mutation), kindOf(mutation)]
      const timer = setTimeout(() => this.#expire(pending), this.#options.waitMs)
      const pending: Pending = { mutation, chain, kind, resolve, reject, timer, answered: false, readyMs: 0 }
      this.#queue.add(pending)
      this.#schedule()
    })
  }

  /** Refuses new mutations, and resolves when all earlier ones have their outcome or have timed out. */
  async close(): Promise<void> {
    this.#closed = true
    // Wait for the mutations that were already submitted. They are still sent to the database.
    if (this.#queue.size > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve))
  }

  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    // Mutations that arrive in the same turn of the event loop share a batch.
    setImmediate(() => {
      this.#scheduled = false
      while (this.#busy < this.#options.lanes) {
        if (!this.#pieceUnderWay && this.#pieces.length > 0) {
          this.#pieceUnderWay = true
          void this.#run(this.#pieces.shift()!).finally(() => (this.#pieceUnderWay = false))
          continue
        }
        const ready = this.#queue.longestWaiting()
        if (ready === null || this.#waitsForMore(ready)) return
        void this.#run(this.#queue.takeBatch(ready))
      }
    })
  }

  #waitsForMore(ready: Pending[]): boolean {
    const waiting = { rows: ready.length, sinceMs: ready[0]!.readyMs }
    const delayMs = this.#timing.delayMs(waiting, this.#queue.size, this.#busy > 0, performance.now())
    if (delayMs <= 0) return false
    this.#delay ??= setTimeout(() => {
      this.#delay = null
      this.#schedule()
    }, delayMs)
    return true
  }

  /** Forgets the delay, which depends on the batches that run. */
  #clearDelay(): void {
    if (this.#delay !== null) clearTimeout(this.#delay)
    this.#delay = null
  }

  async #run(batch: Pending[]): Promise<void> {
    this.#busy++
    this.#clearDelay()
    const startedMs = performance.now()
    try {
      const way = await this.#commit(batch, 'copy')
      this.#options.onBatch(batch.length, performance.now() - startedMs, way)
    } catch (error) {
      this.#options.logger.error({ err: error }, 'a batch of the metadata writer failed')
      for (const pending of batch) this.#fail(pending, error)
    } finally {
      this.#busy--
      this.#clearDelay()
      const endedMs = performance.now()
      this.#timing.noteBatch(endedMs - startedMs, this.#queue.size, endedMs)
      const failed = this.#queue.finish(batch, this.#failed)
      for (const pending of batch) this.#failed.delete(pending)
      for (const size = Math.ceil(failed.length / PIECES); failed.length > 0;) this.#pieces.push(failed.splice(0, size))
      this.#goOn()
    }
  }

  #goOn(): void {
    if (this.#queue.size > 0) this.#schedule()
    else this.#onIdle?.()
  }

  /**
   * Commits the rows of the batch whose callers still wait. Afterwards, each row's caller has a result or an error, or
   * the row is in `#failed` for a retry.
   * @param way how to send the rows. If this is `copy` but COPY is unsuitable, they are sent as an array
   * @returns how the rows were finally sent, or null if they got no outcome
   */
  async #commit(batch: Pending[], way: Way): Promise<Way | null> {
    const { pool, copyPolicy } = this.#options
    while (!batch.every((pending) => pending.answered)) {
      let rows: Pending[] = []
      try {
        const session = await pool.acquire()
        // Drop the rows that timed out while waiting for a connection. Their clients got a 503, so they must not be
        // written.
        rows = batch.filter((pending) => !pending.answered)
        if (rows.length === 0) {
          pool.release(session)
          break
        }
        const mutations = rows.map(({ mutation }) => mutation)
        const turns = turnsOf(rows)
        if (way === 'copy' && (turns !== undefined || !copyPolicy.wantsCopy(mutations, performance.now())))
          way = 'array'
        const outcome = await this.#attempt(session, rows, { mutations, turns }, way)
        if (outcome !== null) {
          this.#answer(rows, outcome)
          return way
        }
      } catch (error) {
        if (AnvilError.is(error)) {
          // MetadataUnavailable means that no connection was available in time. Retry with the rows that have not timed
          // out.
          if (error.kind !== 'MetadataUnavailable') throw error
        } else if (!isTransient(error) && !isReadOnly(error)) {
          if (way !== 'copy') {
            await this.#isolate(rows, error)
            return way
          }
          this.#options.logger.debug({ err: error, rows: rows.length }, 'a COPY failed, sending its rows as an array')
          copyPolicy.noteFailure(rows[0]!.mutation.program, performance.now())
          way = 'fallback'
          continue
        }
      }
      await sleep(RETRY_MS)
      if (rows.length > 0) {
        for (const row of rows) this.#failed.add(row)
        break
      }
    }
    return null
  }

  /**
   * Sends the rows to Postgres once, releases the connection, and returns the outcome of the batch. Returns null if the
   * batch was not committed, or if its callers were already given an error.
   */
  async #attempt(
    session: Session,
    rows: Pending[],
    { mutations, turns }: Pick<Batch, 'mutations' | 'turns'>,
    way: Way,
  ): Promise<BatchOutcome | null> {
    const { pool, ledger, logger, copyPolicy } = this.#options
    const batchId = ledger.newId()
    const acknowledged = ledger.takeAcknowledged(ACKNOWLEDGED_AT_ONCE)
    const batch = { id: batchId, acknowledged, mutations, turns }
    session.takeUnreplicated()
    try {
      const answer = await (way === 'copy'
        ? sendByCopy(session, batch, copyPolicy.expectsListeners(mutations))
        : sendArray(session, batch))
      ledger.acknowledge([batchId])
      if (session.takeUnreplicated()) throw unavailable(null, UNREPLICATED)
      copyPolicy.noteAnswer(mutations, way, answer, performance.now())
      return answer
    } catch (error) {
      if (AnvilError.is(error)) {
        for (const pending of rows) this.#fail(pending, error)
        return null
      }
      ledger.acknowledge(acknowledged)
      if (!(error instanceof ConnectionLost)) {
        if (isReadOnly(error)) session.destroy()
        throw error
      }
      logger.warn({ err: error, batchId, rows: rows.length }, 'connection lost during a commit, settling its outcome')
      return await this.#settle(rows, batchId, session.backend)
    } finally {
      pool.release(session)
    }
  }

  /**
   * Finds out whether a batch was committed, after the connection was lost before Postgres answered. Returns the
   * batch's outcome, or null if it was not committed. Keeps asking until it knows, because until then the batch could
   * still commit and overwrite newer objects.
   * @throws AnvilError only if no caller waits for these rows any more, so that none of them is sent again
   */
  async #settle(rows: Pending[], batchId: string, backend: Backend): Promise<BatchOutcome | null> {
    for (;;) {
      try {
        const settlement = await this.#options.ledger.settle(batchId, backend)
        return settlement.committed ? settlement.outcome : null
      } catch (error) {
        const isAwaited = rows.some(({ answered }) => !answered)
        if (AnvilError.is(error, 'MetadataUnavailable')) {
          // Give up if no caller waits and `close` was called. The batch may still commit later. That is harmless,
          // because this writer accepts no newer writes that the batch could overwrite.
          if (this.#closed && !isAwaited) throw error
        } else if (isAwaited) await sleep(SETTLE_RETRY_MS)
        // No caller waits any more. Give up, because a permanent error would otherwise block the writer for ever.
        else throw new AnvilError('Internal', 'the metadata database refuses to settle a commit', { cause: error })
      }
    }
  }

  /** Finds the row that made Postgres refuse a batch, by committing each half separately. Only that row fails. */
  async #isolate(rows: Pending[], error: unknown): Promise<void> {
    const firsts = firstOfKeys(rows)
    if (firsts.length < rows.length) {
      // The later mutations of a key wait for another batch. In different halves, they could overtake the first one.
      for (const row of new Set(rows).difference(new Set(firsts))) this.#failed.add(row)
      await this.#commit(firsts, 'array')
      return
    }
    if (rows.length > 1) {
      const middle = rows.length >> 1
      await this.#commit(rows.slice(0, middle), 'array')
      await this.#commit(rows.slice(middle), 'array')
      return
    }
    const pending = rows[0]!
    try {
      if (isUniqueViolation(error, 'blobs_pkey') && (await this.#options.holds(pending.mutation))) {
        const { record } = pending.mutation
        return this.#answer(rows, { modifiedMs: record?.modifiedMs ?? 0, ords: [], codes: [], values: [] })
      }
    } catch (unknown) {
      return this.#fail(pending, unknown)
    }
    this.#options.logger.error(
      { err: error, bucketId: pending.mutation.bucketId },
      'a mutation was refused by the database',
    )
    this.#fail(pending, new AnvilError('Internal', 'the metadata database refused the row', { cause: error }))
  }

  #answer(rows: Pending[], outcome: BatchOutcome): void {
    const results = resultsOf(rows.length, outcome)
    rows.forEach((pending, ord) => {
      const result = results[ord]!
      const blob = newBlobOf(pending.mutation)
      if (!isRefused(result.code) && blob !== null) this.#options.onCommitted(blob.pgId, blob.size)
      if (this.#close(pending)) pending.resolve(result)
    })
  }

  #fail(pending: Pending, error: unknown): void {
    if (this.#close(pending)) pending.reject(error)
  }

  #close(pending: Pending): boolean {
    if (pending.answered) return false
    pending.answered = true
    clearTimeout(pending.timer)
    return true
  }

  #expire(pending: Pending): void {
    this.#fail(pending, unavailable(null, 'the metadata database did not commit in time'))
    this.#queue.cancel(pending)
    this.#goOn()
  }
}

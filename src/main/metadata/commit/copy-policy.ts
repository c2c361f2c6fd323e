/**
 * Decides which batches are sent with Postgres' COPY, which is faster but fails if a key exists. A failed COPY wastes
 * work and logs an error in Postgres. So after a failure, batches are sent the slower way for a while, as an array
 * parameter (batch.ts). Postgres' answers to those batches show whether COPY would work again.
 */
import type { BucketId } from '../../../shared/ids.ts'
import type { Hints } from './batch.ts'
import { COPY_PROGRAMS, isInsert } from './copy-batch.ts'
import type { Mutation } from './mutation.ts'
import type { ProgramName } from './programs.ts'

/** How a batch was sent to Postgres. `fallback` means that its COPY failed, and it was then sent as an array. */
export type Way = 'copy' | 'array' | 'fallback'

export interface CopyOptions {
  /**
   * The minimum number of rows for a COPY. For smaller batches, starting a COPY costs more than it saves. @default 2
   */
  minRows?: number
  /** After the first failed COPY, batches are sent without COPY for this long. @default 1 s */
  pauseMs?: number
}

/** The longest time for which COPY is not used. Each further failure doubles the pause, up to this limit. */
export const MAX_PAUSE_MS = 300_000
/** After this many rows were written by COPY without a failure, the back-off is reset to its shortest pause. */
export const ROWS_TO_RESET = 10_000

interface Pause {
  /** How long COPY was paused after its last failure. If this is 0, the next failure starts with the shortest pause. */
  durationMs: number
  untilMs: number
  /** How many rows were written with COPY since the last failed COPY. */
  copiedRows: number
}

/** Decides whether a batch is sent by COPY, and backs off after failures. All times are from the monotonic clock. */
export class CopyPolicy {
  readonly #minRows: number
  readonly #firstPauseMs: number
  /** The back-off state of COPY, kept separately for each program (kind of write). */
  readonly #pauses = new Map<ProgramName, Pause>(
    COPY_PROGRAMS.map((program) => [program, { durationMs: 0, untilMs: 0, copiedRows: 0 }]),
  )
  /**
   * The buckets that probably need an event for each write, for example for notifications or replication. Postgres says
   * with each commit whether the batch needed events. We remember that here, because a COPY must decide in advance
   * whether to include the step that queues events.
   */
  readonly #listenedTo = new Set<BucketId>()

  constructor({ minRows = 2, pauseMs = 1000 }: CopyOptions = {}) {
    this.#minRows = minRows
    this.#firstPauseMs = pauseMs
  }

  wantsCopy(mutations: readonly Mutation[], nowMs: number): boolean {
    if (mutations.length < this.#minRows) return false
    const pause = this.#pauses.get(mutations[0]!.program)
    return pause !== undefined && nowMs >= pause.untilMs && mutations.every(isInsert)
  }

  /**
   * Guesses whether this batch must queue events, for example for notifications. A wrong `false` loses no event: the
   * COPY then fails, and the batch is sent again as an array.
   */
  expectsListeners(mutations: readonly Mutation[]): boolean {
    return mutations.some(({ bucketId, origin }) => origin !== undefined || this.#listenedTo.has(bucketId))
  }

  noteFailure(program: ProgramName, nowMs: number): void {
    const pause = this.#pauses.get(program)!
    pause.copiedRows = 0
    // A failure during a pause comes from a batch that was sent before the pause began. Do not double the pause for it.
    if (nowMs < pause.untilMs) return
    pause.durationMs = Math.min(Math.max(pause.durationMs * 2, this.#firstPauseMs), MAX_PAUSE_MS)
    pause.untilMs = nowMs + pause.durationMs
  }

  noteAnswer(mutations: readonly Mutation[], way: Way, { hasListeners, fitsCopy }: Hints, nowMs: number): void {
    const pause = this.#pauses.get(mutations[0]!.program)
    if (pause === undefined) return
    if (way === 'copy') pause.copiedRows += mutations.length
    if (pause.copiedRows >= ROWS_TO_RESET) pause.durationMs = 0
    // COPY is paused, and it would have failed for this batch too. So extend the pause. Otherwise, a long run of
    // overwrites would cause a failed COPY at the end of each pause.
    if (!fitsCopy && nowMs < pause.untilMs) pause.untilMs = Math.max(pause.untilMs, nowMs + this.#firstPauseMs)
    if (hasListeners) for (const { bucketId } of mutations) this.#listenedTo.add(bucketId)
    else if (this.#listenedTo.size > 0) for (const { bucketId } of mutations) this.#listenedTo.delete(bucketId)
  }
}

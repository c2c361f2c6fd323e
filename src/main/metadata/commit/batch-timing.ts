/**
 * Decides when the next batch starts. A commit costs its flushes and its statements, however few rows it has, so it
 * pays to wait for rows that are about to come. All times are from the monotonic clock.
 */

/** While one batch runs, another starts only if OVERLAP_ROWS rows are waiting, or the oldest has waited OVERLAP_MS. */
const OVERLAP_ROWS = 32
const OVERLAP_MS = 15
/** With fewer writers than this, a batch never waits for more. */
const LEAST_WRITERS = 4
/** The weight of the newest commit in the average duration. */
const SMOOTHING = 1 / 8
/** How many commit times a batch waits for the writers of the last one. They need about that long to come back. */
const RETURN_COMMITS = 2

export class BatchTiming {
  /** The average duration of a commit. Most of it is the time of its flushes. */
  #commitMs = 0
  #endedMs = -Infinity
  /** How many mutations were under way when the last batch ended, with those of that batch. */
  #writers = 0

  noteBatch(durationMs: number, writers: number, nowMs: number): void {
    this.#commitMs += (Math.min(durationMs, OVERLAP_MS) - this.#commitMs) * SMOOTHING
    this.#endedMs = nowMs
    this.#writers = writers
  }

  /**
   * Returns how long the next batch should wait for more rows. 0 or less means that it starts now.
   * @param ready the rows that it would have, and since when the oldest has waited
   * @param queued all mutations, also those of other kinds and those in running batches
   */
  delayMs(ready: { rows: number; sinceMs: number }, queued: number, isBusy: boolean, nowMs: number): number {
    if (ready.rows >= OVERLAP_ROWS) return 0
    if (isBusy) return ready.sinceMs + OVERLAP_MS - nowMs
    // The writers of the last batch have just got their responses, and many will write again at once. Wait for them. A
    // client that stays alone is the only writer, so it does not wait.
    if (this.#writers < LEAST_WRITERS || queued >= Math.min(this.#writers, OVERLAP_ROWS)) return 0
    return this.#endedMs + Math.min(this.#commitMs * RETURN_COMMITS, OVERLAP_MS) - nowMs
  }
}

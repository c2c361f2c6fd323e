/**
 * Estimates the space that drives will soon get back: that of old full copies, which this node has re-encoded but which
 * are not removed yet. Re-encoding counts this space as free. Otherwise it would see no progress, and would continue
 * until its new shards had filled the drives.
 */
import type { DriveId } from '../../../shared/ids.ts'

/** An estimate of how long it takes until the space of an unused shard is free again on its drive. */
const COLLECTED_WITHIN_MS = 3_600_000
/** Freed bytes are added up in periods of this length, which keeps the list short. */
const PERIOD_MS = 300_000

export class ReleasedSpace {
  readonly #deletedBeforeMs: () => number
  /** The bytes that were freed on each drive, by period. The oldest period comes first. */
  #periods: { sinceMs: number; bytes: Map<DriveId, number> }[] = []

  /** @param deletedBeforeMs shards that became unused after this time are kept, because a restore may need them */
  constructor(deletedBeforeMs: () => number = () => Infinity) {
    this.#deletedBeforeMs = deletedBeforeMs
  }

  /** Records that each of these drives will get `bytes` back when its unused shards are removed. */
  add(drives: readonly DriveId[], bytes: number): void {
    let period = this.#periods.at(-1)
    if (period === undefined || Date.now() - period.sinceMs > PERIOD_MS)
      this.#periods.push((period = { sinceMs: Date.now(), bytes: new Map() }))
    for (const driveId of drives) period.bytes.set(driveId, (period.bytes.get(driveId) ?? 0) + bytes)
  }

  /**
   * Drops old periods. Their shards should be removed by now, so the drives already report that space as free.
   * @param heldSinceMs shards that became unused after this time are kept for an export
   */
  async expire(heldSinceMs: () => Promise<number>): Promise<void> {
    if (this.#periods.length === 0) return
    const collectedBeforeMs = Math.min(Date.now(), this.#deletedBeforeMs(), await heldSinceMs()) - COLLECTED_WITHIN_MS
    this.#periods = this.#periods.filter(({ sinceMs }) => sinceMs > collectedBeforeMs)
  }

  bytesOn(driveId: DriveId): number {
    return this.#periods.reduce((sum, { bytes }) => sum + (bytes.get(driveId) ?? 0), 0)
  }
}

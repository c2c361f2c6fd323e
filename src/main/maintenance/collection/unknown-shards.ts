/** Remembers which drives keep shards of placement groups that the database has never known, so that the status says so. */
import type { DriveId } from '../../../shared/ids.ts'

export class UnknownShards {
  /** When the newest such shard of each drive was written. */
  readonly #writtenMs = new Map<DriveId, number>()

  found(driveId: DriveId, writtenMs: number): void {
    this.#writtenMs.set(driveId, Math.max(writtenMs, this.#writtenMs.get(driveId) ?? 0))
  }

  /** Forgets the shards that are older than an operator's confirmation, because orphan collection removes those. */
  confirmed(confirmedMs: number): void {
    for (const [driveId, writtenMs] of this.#writtenMs) if (writtenMs < confirmedMs) this.#writtenMs.delete(driveId)
  }

  /** One line for each of these drives that keeps such shards. */
  reasons(drives: readonly DriveId[]): string[] {
    return drives
      .filter((driveId) => this.#writtenMs.has(driveId))
      .map((driveId) => `drive ${driveId} keeps data that the database has never known: was the database restored?`)
  }
}

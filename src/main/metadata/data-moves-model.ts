/** How far the work is that writes data again. */
import type { DriveId } from '../../shared/ids.ts'

/** Data moves until all drives are about equally full. */
export interface Rebalancing {
  /** Since it began, by the database's clock. */
  elapsedMs: number
  /** What had to move at least for all drives to be equally full, when it began. */
  leastBytes: number
  movedBytes: number
  /** For people; '' while it goes on. */
  waitsFor: string
}

/** Data that is protected less than it could be is written again. */
export interface RepairProgress {
  /** When it began, and how long ago, by the database's clock. */
  sinceMs: number
  elapsedMs: number
  doneBytes: number
  /** Approximately. */
  leftBytes: number
  /** For people; '' while it goes on. */
  waitsFor: string
}

/** The placement groups that a node works on: those whose numbers are at least `from` and below `to` (maintenance/shares.ts). */
export interface GroupShare {
  from: number
  to: number
}

/** Groups with data that protect less than new groups. */
export interface WeakGroups {
  groups: number
  bytes: number
  /** Drives that were declared lost, and that such a group still names. */
  lostDrives: DriveId[]
}

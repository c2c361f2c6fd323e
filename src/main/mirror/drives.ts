/**
 * The metadata mirror is the copy of the embedded Postgres on the drives: its backups and its write-ahead log (WAL).
 * This file decides which drives hold the mirror, and how long deleted data stays on the drives for a restore.
 */
import { statSync } from 'node:fs'
import type { DriveId } from '../../shared/ids.ts'
import { MIB } from '../../shared/limits.ts'
import { reserveBytes, type LocalDrive } from '../cluster/drives/local-drives.ts'
import type { PlacementDrive } from '../placement/erasure-code.ts'
import type { PlacementGroups } from '../placement/groups.ts'

export interface MirrorDriveOptions {
  stateDir: string
  drives(): readonly LocalDrive[]
  /** Returns the drives that may store backups: those that are online or full, and are not being emptied by a drain. */
  placeable(): readonly PlacementDrive[]
  /**
   * How many drives should hold a copy of the Postgres write-ahead log (WAL). null means automatic: the number of
   * parity shards plus one. If the node's only drive is on the same disk as the state folder, automatic means 0.
   */
  copies: number | null
  undeleteMs: number
}

export interface MirrorDrives {
  /** The drives of this node that are online or full. */
  open(): LocalDrive[]
  /** The ids of the drives that are online or full. Drives on the same disk as the state folder come last. */
  readable(): DriveId[]
  /**
   * Returns the drives that may store the Postgres write-ahead log (WAL) and the list of backups. Drives that an
   * operator is emptying (draining) are included only if there are no others.
   */
  walDrives(): DriveId[]
  isOnStateDisk(drive: LocalDrive): boolean
  /** Returns how many drives should hold a copy of the Postgres write-ahead log (WAL). 0 turns the mirror off. */
  wanted(): number
  /**
   * Returns the earliest time to which a restore must be possible. Data that was deleted after that time must stay on
   * the drives.
   */
  restorableSinceMs(): number
}

/**
 * A drive counts as nearly full this many bytes before it would refuse data. The margin is larger than one segment file
 * (a file that holds many shards), because a drive allocates such a file in one step.
 */
const LARGE_SHARD_BYTES = 128 * MIB

export function mirrorDrives(options: MirrorDriveOptions, groups: Pick<PlacementGroups, 'codeOf'>): MirrorDrives {
  const stateDisk = statSync(options.stateDir).dev
  /**
   * Remembers for each drive path whether it is on the same disk as the state folder. `stat` is called only once for
   * each path, because it would block this thread if the disk hangs later.
   */
  const disks = new Map<string, boolean>()
  const isOnStateDisk = ({ path }: LocalDrive): boolean => {
    if (!disks.has(path)) disks.set(path, statSync(path, { throwIfNoEntry: false })?.dev === stateDisk)
    return disks.get(path)!
  }
  const open = (): LocalDrive[] => options.drives().filter(({ state }) => state === 'online' || state === 'full')
  const readable = (): DriveId[] =>
    open()
      .toSorted((a, b) => Number(isOnStateDisk(a)) - Number(isOnStateDisk(b)))
      .map(({ driveId }) => driveId!)
  const walDrives = (): DriveId[] => {
    const drained = new Set(
      open()
        .filter((drive) => drive.drained)
        .map(({ driveId }) => driveId!),
    )
    const all = readable()
    return drained.size === all.length ? all : all.filter((driveId) => !drained.has(driveId))
  }
  /**
   * Whether any drive is full or nearly full. The state `full` alone is not enough: a drive keeps some space free
   * (`reserveBytes`), and so already refuses large shards before it reaches that state.
   */
  const isSpaceShort = (): boolean =>
    open().some(
      ({ state, freeBytes, totalBytes }) =>
        state === 'full' || freeBytes < 1.25 * reserveBytes(totalBytes) + LARGE_SHARD_BYTES,
    )
  const wanted = (): number => {
    if (options.copies !== null) return options.copies
    // Keep no mirror if the only drive is on the same disk as the database, because both would be lost together.
    // Otherwise, use one more drive than the erasure code has parity shards (`m`). Full drives count here too, because
    // they still accept the WAL.
    return options.drives().length < 2 && open().every(isOnStateDisk)
      ? 0
      : (groups.codeOf(options.placeable())?.m ?? 0) + 1
  }
  let lastShortMs = 0
  /**
   * Returns the earliest time to which a restore must be possible. Data that was deleted after that time stays on the
   * drives. While a drive is nearly full, the result is the current time, so that all deleted data can be removed. Free
   * space matters more than the ability to restore an earlier moment.
   */
  const restorableSinceMs = (): number => {
    if (isSpaceShort()) lastShortMs = Date.now()
    return wanted() === 0 ? Date.now() : Math.max(lastShortMs, Date.now() - options.undeleteMs)
  }
  return { open, readable, walDrives, isOnStateDisk, wanted, restorableSinceMs }
}

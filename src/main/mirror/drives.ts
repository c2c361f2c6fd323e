/** Decides which drives of this node hold the mirror. */
import { statSync } from 'node:fs'
import type { DriveId } from '../../shared/ids.ts'
import type { LocalDrive } from '../cluster/drives/local-drives.ts'

export type HostDrive = Pick<LocalDrive, 'path' | 'driveId' | 'state' | 'drained'>

export interface MirrorDrives {
  /** All drives of this node, also those that are away. */
  all(): readonly HostDrive[]
  /** The drives of this node that are online or full. */
  open(): HostDrive[]
  /** The ids of the drives that are online or full. Drives on the same disk as the state folder come last. */
  readable(): DriveId[]
  /**
   * Returns the drives that may store the Postgres write-ahead log (WAL) and the list of backups. Drives that an
   * operator is emptying (draining) are included only if there are no others.
   */
  walDrives(): DriveId[]
  isOnStateDisk(drive: HostDrive): boolean
}

export function mirrorDrives(stateDir: string, all: () => readonly HostDrive[]): MirrorDrives {
  const stateDisk = statSync(stateDir).dev
  /**
   * Remembers for each drive path whether it is on the same disk as the state folder. `stat` is called only once for
   * each path, because it would block this thread if the disk hangs later.
   */
  const disks = new Map<string, boolean>()
  const isOnStateDisk = ({ path }: HostDrive): boolean => {
    if (!disks.has(path)) disks.set(path, statSync(path, { throwIfNoEntry: false })?.dev === stateDisk)
    return disks.get(path)!
  }
  const open = (): HostDrive[] => all().filter(({ state }) => state === 'online' || state === 'full')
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
    const usable = readable()
    return drained.size === usable.length ? usable : usable.filter((driveId) => !drained.has(driveId))
  }
  return { all, open, readable, walDrives, isOnStateDisk }
}

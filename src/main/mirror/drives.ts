/** Decides which drives of this node hold the mirror. */
import { statSync } from 'node:fs'
import type { DriveId } from '../../shared/ids.ts'
import { monotonicMs } from '../../shared/monotonic.ts'
import type { LocalDrive } from '../cluster/drives/local-drives.ts'

export type HostDrive = Pick<LocalDrive, 'path' | 'driveId' | 'state' | 'drained' | 'kind'>

export interface MirrorDrives {
  /** All drives of this node, also those that are away. */
  all(): readonly HostDrive[]
  /** The drives of this node that are online or full. */
  open(): HostDrive[]
  /** The ids of the drives that are online or full. Drives on the same disk as the state folder come last, and SSDs come first if they are preferred. */
  readable(): DriveId[]
  /**
   * Returns the drives that may store the Postgres write-ahead log (WAL) and the list of backups. Drives that an
   * operator is emptying (draining) are included only if there are no others.
   */
  walDrives(): DriveId[]
  /** Like `walDrives`, but without the spinning disks among `holders` if enough SSDs can take their place. */
  candidates(log: number, holders: readonly { driveId: string }[], copies: number): DriveId[]
  /** Whether the mirror goes to SSDs, which it does once a storage class names a kind of drive. */
  prefersSsd(): boolean
  isOnStateDisk(drive: HostDrive): boolean
}

/** Each change of the log's drives costs a backup. So an SSD that keeps failing gets the log again only after this time. */
const SSD_RETRY_MS = 600_000

export function mirrorDrives(
  stateDir: string,
  all: () => readonly HostDrive[],
  prefersSsd: () => boolean,
): MirrorDrives {
  const stateDisk = statSync(stateDir).dev
  /**
   * Remembers for each drive whether it is on the same disk as the state folder. `stat` is called only once for
   * each drive, because it would block this thread if the disk hangs later.
   */
  const disks = new Map<DriveId | null, boolean>()
  const isOnStateDisk = ({ path, driveId }: HostDrive): boolean => {
    if (!disks.has(driveId)) disks.set(driveId, statSync(path, { throwIfNoEntry: false })?.dev === stateDisk)
    return disks.get(driveId)!
  }
  const open = (): HostDrive[] => all().filter(({ state }) => state === 'online' || state === 'full')
  const isSlow = ({ kind }: HostDrive): boolean => prefersSsd() && kind !== 'ssd'
  const readable = (): DriveId[] =>
    open()
      .toSorted((a, b) => Number(isOnStateDisk(a)) - Number(isOnStateDisk(b)) || Number(isSlow(a)) - Number(isSlow(b)))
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
  /** For each log: the spinning disks that were last told to give it up. */
  const leaving = new Map<number, { drives: string[]; sinceMs: number }>()
  const candidates: MirrorDrives['candidates'] = (log, holders, copies) => {
    const usable = walDrives()
    const slow = new Set<string | null>(
      open()
        .filter(isSlow)
        .map(({ driveId }) => driveId),
    )
    const held = holders.map(({ driveId }) => driveId).filter((driveId) => slow.has(driveId))
    if (usable.slice(0, copies).some((driveId) => slow.has(driveId))) return usable
    let last = leaving.get(log)
    if (held.length > 0 && monotonicMs() - (last?.sinceMs ?? -Infinity) > SSD_RETRY_MS)
      leaving.set(log, (last = { drives: held, sinceMs: monotonicMs() }))
    if (last === undefined) return usable
    // A disk that has given the log up is a spare again.
    last.drives = last.drives.filter((driveId) => held.includes(driveId))
    return usable.filter((driveId) => !last.drives.includes(driveId))
  }
  return { all, open, readable, walDrives, candidates, prefersSsd, isOnStateDisk }
}

/** What the drives of this host hold, from counters in memory. */
import { spaceOf } from '../../../shared/file-systems.ts'
import type { DriveStats } from '../../../shared/native.ts'
import type { LocalDrive } from '../../cluster/drives/local-drives.ts'

/** Nodes send this to each other. A later version may add fields, and must keep these. */
export interface HostSpace {
  /** Shards and their headers. It includes `logBytes`, the log of Postgres. */
  liveBytes: number
  logBytes: number
  deadBytes: number
  aheadBytes: number
  indexBytes: number
  /** What the file systems of the drives use besides these, and their size. */
  otherBytes: number
  totalBytes: number
}

export function hostSpace(drives: readonly LocalDrive[], stats: readonly DriveStats[], logBytes: number): HostSpace {
  const open = stats.flatMap((one) => {
    const drive = drives.find(({ driveId }) => driveId === one.driveId)
    return drive === undefined || one.state === 'gone' ? [] : { ...one, fileSystem: drive.fileSystem }
  })
  const sum = (field: 'liveBytes' | 'deadBytes' | 'aheadBytes' | 'indexBytes'): number =>
    open.reduce((all, drive) => all + drive[field], 0)
  const own = {
    liveBytes: sum('liveBytes'),
    deadBytes: sum('deadBytes'),
    aheadBytes: sum('aheadBytes'),
    indexBytes: sum('indexBytes'),
  }
  const { used, total } = spaceOf([{ drives: open }])
  // A file system that compresses may use less than the files hold.
  const otherBytes = Math.max(0, used - Object.values(own).reduce((all, bytes) => all + bytes))
  return { ...own, logBytes: Math.min(logBytes, own.liveBytes), otherBytes, totalBytes: total }
}

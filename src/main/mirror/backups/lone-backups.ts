/** Decides when the drives of a host that is alone with the embedded Postgres lack a part of its log. */
import type { DriveId } from '../../../shared/ids.ts'
import type { Native } from '../../../shared/native.ts'
import type { LogPlace, WalStatus } from '../../../shared/native/wal.ts'
import { WAL_SEGMENT_BYTES } from './backup-list.ts'
import { logPlaceOf, type DamagedWal } from './damaged-wal.ts'
import type { BackupServer } from './metadata-backups.ts'
import { hasGap, originOf, type StoredBackup } from './stored-backups.ts'

export interface LoneLogState {
  native: Pick<Native, 'driveMark' | 'deleteShards'>
  status: WalStatus
  drives: DriveId[]
  /** How many drives should hold the log. */
  copies: number
  damagedWal: DamagedWal
}

export function loneCoverage(state: LoneLogState): Pick<BackupServer, 'copies' | 'end' | 'lack' | 'safe'> {
  const { native, status, drives, copies, damagedWal } = state
  // Damage that is reported during a backup may concern that backup, so it waits for the next round.
  const damaged = damagedWal.list()
  return {
    copies,
    end: status,
    lack(newest) {
      const { start, storedMs } = newest
      if (damaged.some((record) => mayNeed(newest, logPlaceOf(record)!)))
        return 'a copy of the log since the newest one is damaged'
      if (status.wholeSince > start.position || hasGap(native, drives, storedMs))
        return 'the log after the newest one has gaps'
      const holders = status.copies.filter(({ since }) => since <= start.position)
      return holders.length < Math.min(copies, drives.length) ? 'other drives hold the log since the newest one' : null
    },
    safe: () => damagedWal.remove(native, damaged, drives),
  }
}

/**
 * Whether a restore from `backup` may read the WAL record that begins at `at`. It reads the whole file in which the
 * backup starts, and a record from the file before can reach into that one.
 */
function mayNeed(backup: StoredBackup, at: LogPlace): boolean {
  const { timeline, position } = backup.start
  if (at.log !== originOf(backup).log || at.timeline < timeline) return false
  return (
    at.timeline > timeline ||
    Math.floor(at.position / WAL_SEGMENT_BYTES) >= Math.floor(position / WAL_SEGMENT_BYTES) - 1
  )
}

/** Estimates how much of the servers' logs the drives of this node hold, without listing them. */
import { WAL_SEGMENT_BYTES } from '../backups/backup-list.ts'
import { originOf } from '../backups/stored-backups.ts'
import type { MirrorLogs } from './logs.ts'
import type { ServerWatch } from './server-watch.ts'

export function storedLogBytes({ regional, global, list }: MirrorLogs): number {
  const bytesOf = ({ receiver }: ServerWatch): number => {
    const status = receiver.status()
    if (status === null) return 0
    // The log before the oldest backup was removed, in whole files.
    const oldest = list.stored.findLast((backup) => originOf(backup).log === receiver.log)?.start.position ?? 0
    const kept = oldest - (oldest % WAL_SEGMENT_BYTES)
    return status.copies.reduce((sum, { since }) => sum + Math.max(0, status.position - Math.max(since, kept)), 0)
  }
  return bytesOf(regional) + bytesOf(global)
}

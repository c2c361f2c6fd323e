/** Adds the log to a base backup that was unpacked into a scratch server, and lets Postgres replay it. */
import { closeSync, ftruncateSync, writeSync } from 'node:fs'
import type { LogPlace } from '../../../shared/native/wal.ts'
import type { Fork } from '../../config/metadata-place.ts'
import type { Side } from '../../metadata/transfer/tables.ts'
import type { ScratchServer } from '../../postgres/embedded/scratch-server.ts'
import { EMBEDDED_DATABASES } from '../../postgres/embedded/supervisor.ts'
import { historyText, timelineAt } from '../log/timelines.ts'
import { WAL_SEGMENT_BYTES } from './backup-list.ts'
import { isOfGlobal, originOf, type StoredBackup } from './stored-backups.ts'

/**
 * Writes the log from the backup's start to its first gap as Postgres' segment files. Returns where it ends.
 * @param read returns the next part of the log, which is empty at a gap and at the end
 * @param path the failovers since the backup
 */
export async function writeLog(
  server: ScratchServer,
  backup: StoredBackup,
  read: (from: LogPlace) => Promise<Buffer>,
  path: readonly Fork[] = [],
): Promise<number> {
  const { timeline: first, position } = backup.start
  if (path.length > 0) server.write(historyFile(path.at(-1)!.timeline), historyText(path))
  // Postgres looks for the segment with a fork under the new timeline.
  const timelineOf = (start: number): number => timelineAt(first, path, start + WAL_SEGMENT_BYTES - 1).timeline
  for (let end = position - (position % WAL_SEGMENT_BYTES); ;) {
    const { timeline, until } = timelineAt(first, path, end)
    const from = { log: originOf(backup).log, timeline, position: end }
    let bytes = await read(from)
    // The new timeline has a copy of that segment's beginning, which the receivers of the old one may lack.
    if (bytes.length === 0 && until - (end - (end % WAL_SEGMENT_BYTES)) < WAL_SEGMENT_BYTES)
      bytes = await read({ ...from, timeline: timelineAt(first, path, until).timeline })
    bytes = bytes.subarray(0, Math.min(bytes.length, until - end))
    if (bytes.length === 0) return end
    writeSegments(server, timelineOf, end, bytes)
    end += bytes.length
  }
}

/**
 * Writes a piece of the log into Postgres' segment files.
 * @param timelineOf gets the position at which a segment starts
 */
export function writeSegments(
  server: ScratchServer,
  timelineOf: (start: number) => number,
  position: number,
  bytes: Buffer,
): void {
  for (let done = 0; done < bytes.length;) {
    const offset = (position + done) % WAL_SEGMENT_BYTES
    const start = position + done - offset
    const file = server.open(`pg_wal/${segmentName(timelineOf(start), start)}`)
    try {
      // Postgres requires the full size.
      ftruncateSync(file, WAL_SEGMENT_BYTES)
      done += writeSync(file, bytes, done, Math.min(bytes.length - done, WAL_SEGMENT_BYTES - offset), offset)
    } finally {
      closeSync(file)
    }
  }
}

/** The name of the file with this position of the log. */
export const segmentName = (timeline: number, position: number): string =>
  [timeline, position / 2 ** 32, (position % 2 ** 32) / WAL_SEGMENT_BYTES].map((word) => hex(Math.floor(word))).join('')

export const historyFile = (timeline: number): string => `pg_wal/${hex(timeline)}.history`

/** Postgres takes the next timeline that has no history file. So this makes an empty one for each number in between. */
export function reserveTimelines(server: ScratchServer, present: number, next: number): void {
  for (let used = present + 1; used < next; used++) closeSync(server.open(historyFile(used)))
}

/**
 * Resolves when the server has replayed the log, and takes writes.
 * @param settings further settings of Postgres, such as a recovery target
 * @throws AdminError with the end of Postgres' log
 */
export function startRecovery(
  server: ScratchServer,
  backup: StoredBackup,
  settings: Record<string, string>,
  signal?: AbortSignal,
): Promise<void> {
  const { own } = originOf(backup)
  const database = databaseOf(backup, isOfGlobal(backup) ? 'global' : 'regional')
  server.write('recovery.signal', '')
  return server.start({
    ...(own === null ? {} : { login: { user: own.user, database }, locales: own.locales }),
    signal,
    // All of the log is in pg_wal, so nothing is fetched. Nobody can connect before the recovery has ended.
    settings: () => ({
      restore_command: 'false',
      hot_standby: 'off',
      recovery_target_timeline: 'current',
      recovery_target_action: 'promote',
      ...settings,
    }),
  })
}

/** The name of one of Anvil's databases in a backup. */
export const databaseOf = (backup: StoredBackup, side: Side): string =>
  (originOf(backup).own?.databases ?? EMBEDDED_DATABASES)[side]

/** A 32-bit number as it stands in the names of Postgres' WAL files. */
const hex = (word: number): string => word.toString(16).toUpperCase().padStart(8, '0')

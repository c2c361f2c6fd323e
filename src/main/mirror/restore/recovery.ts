/** Recovers one Postgres server from a base backup and the log after it, in a folder of its own. */
import type { ClientConfig } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import { nativeErrorKind, type Native } from '../../../shared/native.ts'
import type { Side } from '../../metadata/transfer/tables.ts'
import { ScratchServer } from '../../postgres/embedded/scratch-server.ts'
import { databaseOf, reserveTimelines, startRecovery, writeLog } from '../backups/recovery-folder.ts'
import { originOf, readStoredBackup, type StoredBackup } from '../backups/stored-backups.ts'
import { forksFrom, isEndOfLog } from '../log/timelines.ts'
import type { ReplayingStandby } from '../standby/replaying-standby.ts'
import type { RestoreHosts } from './hosts.ts'

export interface RecoveryOptions {
  stateDir: string
  hosts: RestoreHosts
  /** From `hosts.reachDrives`. */
  native: Native
  /** Changes after this moment are left out. With null, everything is restored. */
  until: Date | null
  /** Called with the reason when a backup or a drive cannot be used. */
  warn(line: string): void
  /** The restore writes its progress into this object. */
  progress: { now: string }
}

export interface Recovered {
  /** It runs. It takes writes, unless it is that of a `standby` which is not promoted yet. */
  server: ScratchServer
  standby?: ReplayingStandby
  backup: StoredBackup
  /** Whether the server has all of the log that the hosts hold. */
  isLogWhole: boolean
  /** The timelines from the backup to the end of the log. Failovers have begun all but the first. */
  replayed: number[]
  /** The server's new timeline. */
  timeline: number
  config(side: Side): ClientConfig
}

/** Nothing was committed after the moment that the operator has asked for. */
export class NothingLater extends AdminError {}
class IncompleteLog extends Error {}

/**
 * Uses the first of the backups that can be read. Returns null if there is none.
 * @throws AdminError if the backups do not cover `until`, or if Postgres does not start
 */
export async function recover(options: RecoveryOptions, backups: readonly StoredBackup[]): Promise<Recovered | null> {
  const { until, warn } = options
  const usable = backups.filter(({ storedMs }) => until === null || storedMs <= until.getTime())
  if (backups.length > 0 && usable.length === 0)
    throw new AdminError(
      `--to is too early: the oldest moment that can be restored is ${new Date(backups.at(-1)!.storedMs).toISOString()}`,
    )
  for (const backup of usable) {
    if (backup.defect !== undefined)
      warn(`the log after the backup of ${new Date(backup.storedMs).toISOString()} may end early: ${backup.defect}`)
    const server = new ScratchServer(options.stateDir)
    try {
      return await recoverFrom(options, backup, server)
    } catch (error) {
      await server.remove()
      const { message, code } = error as NodeJS.ErrnoException
      if (until !== null && message.includes('before configured recovery target'))
        throw new NothingLater(`nothing was changed after ${until.toISOString()}: restore without --to`)
      if (!(error instanceof IncompleteLog) && nativeErrorKind(error) === null && code?.startsWith('Z') !== true)
        throw error
      warn(`the backup of ${new Date(backup.storedMs).toISOString()} cannot be used: ${message}`)
    }
  }
  return null
}

async function recoverFrom(options: RecoveryOptions, backup: StoredBackup, server: ScratchServer): Promise<Recovered> {
  const { hosts, native, until, warn, progress } = options
  const { log } = originOf(backup)
  const tar = async function* (): AsyncGenerator<Buffer, void> {
    let read = 0
    for await (const chunk of readStoredBackup(native, backup)) {
      read += chunk.length
      progress.now =
        `unpacked ${Math.floor((read / backup.bytes) * 100)} % ` +
        `of the backup of ${new Date(backup.storedMs).toISOString()}`
      yield chunk
    }
  }
  await server.unpack(tar())
  progress.now = 'reading the log behind the backup'
  const ends = [...hosts.endsOf(log).values()].flat()
  const path = forksFrom(backup.start.timeline, hosts.place, ends, until?.getTime())
  const replayed = [backup.start, ...path].map((one) => one.timeline)
  const timeline = replayed.at(-1)!
  const end = await writeLog(server, backup, (from) => hosts.readLog(from), path)
  if (end < backup.end.position)
    throw new IncompleteLog('parts of the log after it are missing on the drives that are there')
  const isLogWhole = backup.defect === undefined && isEndOfLog({ timeline, position: end }, hosts.place, ends)
  const next = await hosts.nextTimeline(log, timeline, warn)
  reserveTimelines(server, timeline, next)
  // A restore may have converted the operator's server since the backup.
  const isConverted = path.some(({ converted }) => converted !== undefined && end > converted.position)
  const opened: StoredBackup = isConverted
    ? { ...backup, origin: { ...originOf(backup), holds: 'both', own: null } }
    : backup
  if (isConverted) server.alteredSettings = ''
  progress.now = 'Postgres applies the log'
  const target = until?.toISOString().replace('T', ' ').replace('Z', '+00')
  await startRecovery(server, opened, {
    ...(path.length === 0 ? {} : { recovery_target_timeline: String(timeline) }),
    ...(target === undefined ? {} : { recovery_target_time: target }),
  })
  return {
    server,
    backup: opened,
    isLogWhole,
    replayed,
    timeline: next,
    config: (side) => server.config(databaseOf(opened, side)),
  }
}

/**
 * A standby of the operator's regional server. It begins with a backup of the mirror, and replays the mirror's log. So it
 * is a restore that has not ended, and the server knows nothing of it.
 */
import { open, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { ClientConfig } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import type { LogPlace } from '../../../shared/native/wal.ts'
import { withClient } from '../../postgres/connection.ts'
import { limitsOfPrimary } from '../../postgres/embedded/data-folder.ts'
import { segmentName, writeLog } from '../backups/recovery-folder.ts'
import { originOf, readStoredBackup, type StoredBackup } from '../backups/stored-backups.ts'
import type { MirrorHost } from '../host.ts'
import {
  forgetStopped,
  hasAllFiles,
  hasLogBytes,
  higherLimits,
  readStopped,
  removeStandby,
  requireRoom,
  tailBefore,
  type Limits,
  type StandbyOrigin,
} from './standby-folder.ts'
import { StandbyServer, START_MS } from './standby-server.ts'

const SETTINGS = {
  recovery_target_timeline: 'current',
  shared_buffers: '32MB',
  // A recycled segment could replace one that the node has just begun to write.
  wal_recycle: 'off',
  // The slots of a promotion begin at the last checkpoint of the operator's server, which may be far back.
  max_slot_wal_keep_size: -1,
  // Otherwise, Postgres logs some lines each time that it reaches the end of the log.
  log_min_messages: 'fatal',
}

export class ReplayingStandby extends StandbyServer {
  readonly origin: StandbyOrigin
  /** A superuser of the operator's server. The standby asks for no passwords. */
  superuser = ''
  #limits: Limits = {}

  private constructor(stateDir: string, origin: StandbyOrigin) {
    super(stateDir, origin.timeline)
    this.origin = origin
  }

  /** Replaces the standby's folder with the backup, and starts the server. @throws Error */
  static async build(
    { config: { stateDir }, native }: Pick<MirrorHost, 'config' | 'native'>,
    backup: StoredBackup,
    read: (from: LogPlace) => Promise<Buffer>,
    signal: AbortSignal,
  ): Promise<ReplayingStandby> {
    await removeStandby(stateDir)
    requireRoom(stateDir, backup.bytes + backup.end.position - backup.start.position)
    const standby = new ReplayingStandby(stateDir, standbyOriginOf(backup))
    return standby.#removedOnFailure(async () => {
      await standby.postgres.unpack(readStoredBackup(native, backup), signal)
      const end = await writeLog(standby.postgres, backup, (from) => {
        signal.throwIfAborted()
        return from.position < backup.end.position ? read(from) : Promise.resolve(Buffer.alloc(0))
      })
      if (end < backup.end.position) throw new AdminError('the mirror lacks a part of the log of its newest backup')
      await standby.#start({}, signal)
    })
  }

  /** Starts the standby that was stopped cleanly in this state folder. Returns null if there is none. @throws Error */
  static async resume(stateDir: string, signal: AbortSignal): Promise<ReplayingStandby | null> {
    const stopped = readStopped(stateDir)
    if (stopped?.origin === undefined || !hasAllFiles(stateDir, stopped)) return null
    forgetStopped(stateDir)
    const standby = new ReplayingStandby(stateDir, stopped.origin)
    return standby.#removedOnFailure(async () => {
      await standby.#start(stopped.limits, signal)
      await standby.replay(stopped.position, signal)
    })
  }

  /** Whether the standby replays the same log as a restore from this backup would. */
  isOf(backup: StoredBackup): boolean {
    return backup.defect === undefined && isDeepStrictEqual(this.origin, standbyOriginOf(backup))
  }

  /**
   * The server and the drives may have been put back from a snapshot while the standby was stopped.
   * @throws AdminError unless the mirror has the last bytes that the standby has applied
   */
  async requireHistoryOf(read: (from: LogPlace) => Promise<Buffer>): Promise<void> {
    const { log, timeline } = this.origin
    const { position, length } = tailBefore(await this.replayed())
    let bytes = Buffer.alloc(0)
    while (bytes.length < length) {
      const more = await read({ log, timeline, position: position + bytes.length })
      if (more.length === 0) break
      bytes = Buffer.concat([bytes, more.subarray(0, length - bytes.length)])
    }
    if (bytes.length < length || !(await hasLogBytes(this.stateDir, segmentName(timeline, position), position, bytes)))
      throw new AdminError('the mirror does not have the log that the standby has applied')
  }

  protected get connection(): ClientConfig {
    return { ...this.postgres.config(this.origin.own!.databases.regional), user: this.superuser }
  }

  /** Postgres does not flush segments that it has not written, but its next start needs them. */
  protected async stopped(): Promise<{ limits: Limits; origin: StandbyOrigin }> {
    const folder = join(this.postgres.folder, 'pg_wal')
    for (const name of [...(await readdir(folder)), '.']) {
      await using file = await open(join(folder, name))
      await file.sync()
    }
    return { limits: this.#limits, origin: this.origin }
  }

  async #start(earlierLimits: Limits, cancel: AbortSignal): Promise<void> {
    const { user, databases, locales } = this.origin.own!
    this.#limits = higherLimits(limitsOfPrimary(this.postgres.folder), earlierLimits)
    this.postgres.write('standby.signal', '')
    await this.postgres.start({
      login: { user, database: databases.regional },
      locales,
      signal: AbortSignal.any([cancel, AbortSignal.timeout(START_MS)]),
      settings: () => ({ ...SETTINGS, ...this.#limits }),
    })
    const { rows } = await withClient(this.postgres.config(databases.regional), (client) =>
      client.query<{ rolname: string }>('SELECT rolname FROM pg_roles WHERE rolsuper AND rolcanlogin ORDER BY oid'),
    )
    if (rows.length === 0) throw new AdminError('the server has no superuser that may log in')
    this.superuser = rows[0]!.rolname
  }

  async #removedOnFailure(work: () => Promise<void>): Promise<this> {
    try {
      await work()
      return this
    } catch (error) {
      await this.remove()
      throw error
    }
  }
}

const standbyOriginOf = (backup: StoredBackup): StandbyOrigin => ({
  ...originOf(backup),
  systemId: backup.systemId,
  timeline: backup.start.timeline,
})

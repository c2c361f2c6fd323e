/** Recovers the region's servers for a restore: from this node's standby if it has one, and otherwise from backups. */
import { AdminError } from '../../../shared/admin-error.ts'
import type { DriveId } from '../../../shared/ids.ts'
import type { Native } from '../../../shared/native.ts'
import type { Side } from '../../metadata/transfer/tables.ts'
import { withClient } from '../../postgres/connection.ts'
import type { ScratchServer } from '../../postgres/embedded/scratch-server.ts'
import { migrate, MIGRATIONS } from '../../postgres/migrate.ts'
import { databaseOf } from '../backups/recovery-folder.ts'
import { isOfGlobal, originOf, storedBackups, storedBackupsOf, type StoredBackup } from '../backups/stored-backups.ts'
import { applyRest } from '../log/host-logs.ts'
import { readRoster } from '../log/roster-table.ts'
import { makeRoomForRestore } from '../standby/standby-folder.ts'
import type { RecoveredServers } from './match-rows.ts'
import { NothingLater, recover, type Recovered, type RecoveryOptions } from './recovery.ts'
import type { RestoreContext } from './restore.ts'

/** @param scratch gets the servers that the caller must remove @throws AdminError */
export async function recoverServers(
  context: RestoreContext,
  options: RecoveryOptions,
  scratch: ScratchServer[],
): Promise<RecoveredServers> {
  const { native, hosts, warn } = options
  const backups = storedBackups(
    native,
    hosts.drives.filter((driveId) => isReadable(native, driveId, warn)),
  )
  const open = async (
    side: Side,
    from: StoredBackup[],
    until = options.until,
  ): Promise<RecoveredServers['regional']> => {
    const recovered = await recover({ ...options, until }, from)
    if (recovered === null)
      throw new AdminError(
        `no backup of the ${side === 'global' ? 'global database' : 'metadata'} that can be read was found on the drives: ` +
          (backups.length === 0 && hosts.drives.length === 1
            ? 'a node whose only drive is on the disk of its state folder keeps no mirror. If that was so, only an export ' +
              '(`anvil admin metadata import`) or a copy of the state folder helps. Otherwise, are drives missing?'
            : 'are drives missing?'),
      )
    scratch.push(recovered.server)
    await makeWritable(recovered)
    return { ...recovered, roster: await withClient(recovered.config(side), (client) => readRoster(client, side)) }
  }
  const ofRegional = backups.filter((one) => !isOfGlobal(one))
  const caughtUp = await fromStandby(context, options, ofRegional[0]).catch((error: Error) => {
    warn(`the standby of this host cannot be used, so a backup is unpacked: ${error.message.split('\n')[0]}`)
    return null
  })
  if (caughtUp === null) await makeRoomForRestore(options.stateDir)
  const regional = caughtUp ?? (await open('regional', ofRegional))
  if (regional.roster.moved_to !== null)
    throw new AdminError(
      `the metadata has moved to ${regional.roster.moved_to}: restore those servers with their own tools`,
    )
  const ofGlobal = backups.filter(isOfGlobal)
  if (originOf(regional.backup).holds === 'both') return { regional, global: regional }
  if (ofGlobal.length === 0) return { regional, global: null }
  const global = await open('global', ofGlobal).catch((error: unknown) => {
    if (error instanceof NothingLater) return open('global', ofGlobal, null)
    throw error
  })
  return { regional, global }
}

/** Returns null if this node has no standby that leads to the same result as the newest backup. @throws Error */
async function fromStandby(
  context: RestoreContext,
  { hosts, until, warn, progress }: RecoveryOptions,
  backup: StoredBackup | undefined,
): Promise<RecoveredServers['regional'] | null> {
  if (until !== null || backup === undefined || hosts.place.host !== null) return null
  progress.now = 'the standby applies the rest of the log'
  const standby = await context.standby.lend()
  if (standby?.isOf(backup) !== true || standby.isDamaged) return null
  await standby.requireHistoryOf((from) => hosts.readLog(from))
  const { log, timeline } = standby.origin
  await applyRest(context.node, standby, { log, ends: hosts.endsOf(log), place: hosts.place })
  if ((await standby.replayed()) < backup.end.position) throw new AdminError('it ends before the newest backup')
  const config: Recovered['config'] = (side) => standby.postgres.config(databaseOf(backup, side))
  return {
    server: standby.postgres,
    standby,
    backup,
    config,
    isLogWhole: true,
    replayed: [timeline],
    timeline: await hosts.nextTimeline(log, timeline, warn),
    roster: await withClient(config('regional'), (client) => readRoster(client, 'regional')),
  }
}

/** Lets the databases take writes again after a move that was cut off, and brings an embedded one to this version. */
export async function makeWritable({ backup, config }: Recovered): Promise<void> {
  const { holds, own } = originOf(backup)
  for (const side of holds === 'both' ? (['global', 'regional'] as const) : [holds]) {
    await withClient(config(side), async (client) => {
      const { rowCount } = await client.query(`SELECT WHERE current_setting('default_transaction_read_only')::bool`)
      if (rowCount === 0) return
      await client.query('SET default_transaction_read_only = off')
      await client.query(
        `ALTER DATABASE ${client.escapeIdentifier(client.database!)} RESET default_transaction_read_only`,
      )
    })
    if (own === null) await migrate(config(side), MIGRATIONS[side])
  }
}

function isReadable(native: Native, driveId: DriveId, warn: (line: string) => void): boolean {
  try {
    storedBackupsOf(native, driveId)
    return true
  } catch (error) {
    warn(`the list of backups on drive ${driveId} cannot be read: ${(error as Error).message}`)
    return false
  }
}

/** Compares the recovered databases with the drives, and makes their rows match what the drives hold. */
import type { BucketId, DriveId } from '../../../shared/ids.ts'
import { DriveStamps } from '../../maintenance/collection/drive-stamps.ts'
import type { ObjectMetadata } from '../../metadata/contract.ts'
import { openObjectMetadata } from '../../metadata/index.ts'
import { objectsOfBlobs } from '../../metadata/storage/objects-of-blobs.ts'
import { lastValues } from '../../metadata/transfer/export.ts'
import { raiseSequences } from '../../metadata/transfer/load.ts'
import type { Side } from '../../metadata/transfer/tables.ts'
import { withClient } from '../../postgres/connection.ts'
import { hasGap, originOf } from '../backups/stored-backups.ts'
import type { Roster } from '../log/roster.ts'
import { quiet } from '../place/settled.ts'
import { adoptMovedShards } from './moved-shards.ts'
import type { Recovered, RecoveryOptions } from './recovery.ts'
import { unreadableBlobs } from './unreadable-blobs.ts'
import { evidenceOf, hasItsEnd, isWitnessed } from './wholeness.ts'

export interface MatchOptions extends RecoveryOptions {
  /**
   * Called with the names (`bucket/key`) of restored objects that cannot be read. Their data has been deleted since the
   * restored moment, or is on drives that are missing.
   */
  unreadable(names: readonly string[]): void
}

/** The recovered servers, with their rosters. `global` is `regional` if one server has both, or null if it is not mirrored. */
export interface RecoveredServers {
  regional: Recovered & { roster: Roster }
  global: (Recovered & { roster: Roster }) | null
}

export interface Matched {
  /** How many drives the restored database lists that were not found. */
  missingDrives: number
  /**
   * Whether every acknowledged commit was restored. If not, the drives may hold data that the database no longer knows.
   * The nodes then delete no shards until an operator allows it (`anvil admin removal confirm`).
   */
  isWhole: boolean
  /** When the last commit was made that the restored database has, at the earliest. */
  untilMs: number
  /**
   * How many entries in the drive lists of placement groups the restore has corrected. If shards moved after the
   * restored moment, the restored list still names their old drive.
   */
  adopted: number
  objects: number
  /** How many restored objects cannot be read, because their data is gone. */
  unreadable: number
}

export async function matchRowsToDrives(options: MatchOptions, servers: RecoveredServers): Promise<Matched> {
  const { native, hosts, until } = options
  const { regional, global } = servers
  const { drives } = hosts
  const metadata = await openObjectMetadata({ connection: regional.config('regional'), logger: quiet })
  try {
    const known = (await metadata.drives.list()).filter(({ state }) => state !== 'lost')
    const stamps = new DriveStamps({
      native,
      logger: quiet,
      table: metadata.stamps,
      database: 0,
      isEmbedded: true,
      drives: () => drives,
    })
    const { isBehind, neededEpoch } = await stamps.compare(drives)
    // The drives hold two histories if a node ran on an older state folder while the newer drives were not mounted.
    if (until === null && isBehind)
      options.warn(
        'the drives have seen changes that the restored database lacks. If some drives come from a snapshot, ' +
          'do not start the node yet: restore again, without those drives in ANVIL_DATA_DIRS',
      )
    if (neededEpoch !== null) await metadata.stamps.beginEpoch(neededEpoch)
    const missingDrives = known.filter(({ driveId }) => !drives.includes(driveId)).length
    const isAlone = (await metadata.nodes.list()).length <= 1
    const hasEverything = ({ isLogWhole, backup, replayed, roster }: RecoveredServers['regional']): boolean => {
      const { log, own } = originOf(backup)
      if (!isLogWhole || roster.epoch < hosts.place.epoch) return false
      if (own === null && isAlone && roster.members.length <= 1)
        return (
          hasItsEnd({ present: drives.length, missing: missingDrives }, backup.copies) &&
          !hasGap(native, drives, backup.storedMs)
        )
      const evidence = [...hosts.endsOf(log)].map(([nodeId, ends]) => ({
        ...evidenceOf(nodeId, known, hosts.drivesOf(nodeId)),
        hasLog: ends.some(({ timeline }) => replayed.includes(timeline)),
      }))
      return isWitnessed(roster, evidence)
    }
    const isWhole = until === null && !isBehind && [regional, global ?? regional].every(hasEverything)
    // The drives may hold data with ids that were assigned after the restored moment. They must not be used again.
    if (!isWhole) for (const side of ['regional', 'global'] as const) await skipIds(servers[side], side)
    const adopted = isWhole ? 0 : await adoptMovedShards({ native, metadata, drives })
    const unreadable = isWhole ? 0 : await listUnreadable(options, servers, metadata, drives)
    const { objects } = await metadata.counts()
    return { missingDrives, isWhole, untilMs: await lastCommitMs(regional), adopted, objects, unreadable }
  } finally {
    await metadata.close()
  }
}

async function skipIds(server: Recovered | null, side: Side): Promise<void> {
  if (server !== null)
    await withClient(server.config(side), async (client) =>
      raiseSequences(client, side, await lastValues(client, side)),
    )
}

async function lastCommitMs(regional: Recovered): Promise<number> {
  const { rows } = await withClient(regional.config('regional'), (client) =>
    client.query<{ at: Date | null }>('SELECT pg_last_xact_replay_timestamp() AS at'),
  )
  return rows[0]!.at?.getTime() ?? regional.backup.storedMs
}

/** Reports all objects that cannot be read, and returns how many there are. */
async function listUnreadable(
  { native, unreadable }: MatchOptions,
  { regional, global }: RecoveredServers,
  metadata: ObjectMetadata,
  drives: DriveId[],
): Promise<number> {
  const sql = 'SELECT id, name FROM buckets'
  const named =
    global && (await withClient(global.config('global'), (client) => client.query<{ id: BucketId; name: string }>(sql)))
  const buckets = new Map(named?.rows.map(({ id, name }) => [id, name]))
  let count = 0
  await withClient(regional.config('regional'), async (client) => {
    for await (const objects of objectsOfBlobs(client, unreadableBlobs({ native, metadata, drives }))) {
      unreadable(
        objects.map(
          ({ bucketId, key, version }) =>
            `${buckets.get(bucketId) ?? bucketId}/${key}${version === null ? '' : `?versionId=${version}`}`,
        ),
      )
      count += objects.length
    }
  })
  return count
}

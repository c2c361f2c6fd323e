/**
 * Restores a lost embedded Postgres from the drives. It uses the newest backup, and then replays the write-ahead log
 * (WAL) that was written after the backup. This brings back every acknowledged commit. It can also restore the state of
 * an earlier moment, for example after somebody deleted too much.
 */
import { AdminError } from '../../../shared/admin-error.ts'
import type { BucketId, DriveId } from '../../../shared/ids.ts'
import { nativeErrorKind, type Native } from '../../../shared/native.ts'
import { adoptMovedShards } from './moved-shards.ts'
import { DriveStamps } from '../../maintenance/collection/drive-stamps.ts'
import { RemovalGuard } from '../../maintenance/collection/removal-guard.ts'
import {
  hasGap,
  readStoredBackup,
  storedBackups,
  storedBackupsOf,
  type StoredBackup,
} from '../backups/stored-backups.ts'
import { unreadableBlobs } from './unreadable-blobs.ts'
import type { ObjectMetadata } from '../../metadata/contract.ts'
import { openObjectMetadata } from '../../metadata/index.ts'
import { objectsOfBlobs } from '../../metadata/storage/objects-of-blobs.ts'
import { raiseSequences } from '../../metadata/transfer/load.ts'
import { lastValues } from '../../metadata/transfer/export.ts'
import { SIDES } from '../../metadata/transfer/tables.ts'
import { withClient } from '../../postgres/connection.ts'
import { migrate, MIGRATIONS } from '../../postgres/migrate.ts'
import type { Logger } from '../../../shared/logger.ts'
import { finishRestore, removeDatabase, restoreFiles } from '../../postgres/embedded/restored-files.ts'
import { EMBEDDED_DATABASES, startEmbeddedPostgres, type EmbeddedPostgres } from '../../postgres/embedded/supervisor.ts'

export interface RestoreOptions {
  native: Native
  /** The open drives. They all belong to the same deployment. */
  drives: readonly DriveId[]
  /** The state folder. It must not have a database. */
  stateDir: string
  /** The point in time to restore. Later changes are left out. With null, all changes are restored. */
  until: Date | null
  logger: Logger
  /** Called with the reason when a backup, or a drive's list of backups, cannot be used. */
  warn(line: string): void
  /**
   * Called with the names (`bucket/key`) of restored objects that cannot be read. Their data has been deleted since the
   * restored moment, or is on drives that are missing.
   */
  unreadable(names: readonly string[]): void
  /** The restore writes its progress into this object. */
  progress: { now: string }
}

export interface Restored {
  /** The drives that the restored database lists, but that were not found on this host. */
  missing: DriveId[]
  /**
   * Whether every acknowledged commit was restored. If not, the drives may hold data that the database no longer knows.
   * The node then deletes no shards until an operator allows it (`anvil admin removal confirm`).
   */
  isWhole: boolean
  /**
   * How many entries in the drive lists of placement groups the restore has corrected. If shards moved after the
   * restored moment, the restored list still names their old drive.
   */
  adopted: number
  objects: number
  /** How many restored objects cannot be read, because their data is gone. */
  unreadable: number
}

/**
 * The name of a small record ("mark") on each drive, which holds the highest Postgres timeline number used so far.
 * Postgres starts a new timeline (a branch of its log) with each restore, and no number may be used twice.
 */
const TIMELINE_MARK = 'metadata-timeline'

const quiet = { debug() {}, info() {}, warn() {}, error() {} }

/**
 * Restores the database. Returns null if the drives have no readable backup.
 * @throws AdminError if the backups do not cover `until`; Error if Postgres cannot be started from the backup
 */
export async function restoreEmbedded(options: RestoreOptions): Promise<Restored | null> {
  const { native, drives, stateDir, until, logger, warn, progress } = options
  const known = storedBackups(
    native,
    drives.filter((driveId) => isReadable(options, driveId)),
  )
  const usable = known.filter(({ storedMs }) => until === null || storedMs <= until.getTime())
  if (known.length > 0 && usable.length === 0)
    throw new AdminError(
      `--to is too early: the oldest moment that can be restored is ${new Date(known.at(-1)!.storedMs).toISOString()}`,
    )
  for (const backup of usable) {
    const next =
      Math.max(
        backup.start.timeline,
        ...drives.map((driveId) => Number(native.driveMark(driveId, TIMELINE_MARK) ?? 0)),
      ) + 1
    const usedTimelines = Array.from(
      { length: next - backup.start.timeline - 1 },
      (_, i) => backup.start.timeline + 1 + i,
    )
    let isLogWhole = false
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
    const writeWal = async (folder: string): Promise<void> => {
      progress.now = 'reading the log behind the backup'
      const { end, whole } = await native.writeWalSegments(folder, backup.start.timeline, backup.start.position)
      if (end < backup.end.position)
        throw new IncompleteLog('parts of the log after it are missing on the drives that are there')
      isLogWhole = whole
    }
    // Record the new Postgres timeline number on the drives before using it. Even a failed restore can leave WAL with
    // this number on the drives, so the next restore must choose a higher one.
    await noteTimeline(options, next)
    try {
      await restoreFiles(stateDir, { tar: tar(), writeWal, until, usedTimelines })
    } catch (error) {
      const isDamaged =
        error instanceof IncompleteLog ||
        nativeErrorKind(error) !== null ||
        (error as NodeJS.ErrnoException).code?.startsWith('Z') === true
      if (!isDamaged) throw error
      warn(`the backup of ${new Date(backup.storedMs).toISOString()} cannot be used: ${(error as Error).message}`)
      continue
    }
    progress.now = 'Postgres applies the log'
    const postgres = await startEmbeddedPostgres({ stateDir, logger }).catch(async (error: Error) => {
      await removeDatabase(stateDir) // A new restore needs a state folder without a database.
      if (until === null || !error.message.includes('before configured recovery target')) throw error
      throw new AdminError(`nothing was changed after ${until.toISOString()}: restore without --to`)
    })
    try {
      progress.now = 'comparing the database with the drives'
      // `finishRestore` marks the database files as complete, so call it last. If the restore is interrupted before
      // that, no node will start on the half-restored database.
      const restored = await matchRowsToDrives(options, postgres, backup, isLogWhole)
      finishRestore(stateDir)
      return restored
    } finally {
      await postgres.stop()
    }
  }
  return null
}

class IncompleteLog extends Error {}

/** Makes the rows of the restored database match what the drives hold. */
async function matchRowsToDrives(
  options: RestoreOptions,
  postgres: EmbeddedPostgres,
  { copies, storedMs }: StoredBackup,
  isLogWhole: boolean,
): Promise<Restored> {
  const { native, drives, until } = options
  const connection = postgres.clientConfig(EMBEDDED_DATABASES.regional)
  // An earlier version may have written the mirror.
  await migrate(connection, MIGRATIONS.regional)
  // The restored rows say that nodes hold leases, but the processes that held them have ended. Clear these leases.
  await withClient(connection, (client) => client.query('UPDATE nodes SET process_id = NULL, lease_until_ms = 0'))
  const metadata = await openObjectMetadata({ connection, logger: quiet })
  try {
    const missing = (await metadata.drives.list())
      .filter(({ driveId, state }) => state !== 'lost' && !drives.includes(driveId))
      .map(({ driveId }) => driveId)
    const stamps = new DriveStamps({
      ...options,
      table: metadata.stamps,
      database: 0,
      isEmbedded: true,
      drives: () => [...drives],
    })
    const { isBehind, neededEpoch } = await stamps.compare(drives)
    // The drives hold two histories if a node ran on an older state folder while the newer drives were not mounted.
    if (until === null && isBehind)
      options.warn(
        'the drives have seen changes that the restored database lacks. If some drives come from a snapshot, ' +
          'do not start the node yet: restore again, without those drives in ANVIL_DATA_DIRS',
      )
    if (neededEpoch !== null) await metadata.stamps.beginEpoch(neededEpoch)
    // Decide whether the restore has every acknowledged commit. Each commit's WAL was written to `copies` drives. Two
    // conditions on the drives follow:
    // - Fewer than `copies` drives may be missing. Then at least one present drive has the end of the WAL.
    // - At least `copies` drives must be present. With fewer, all present drives could have been offline while the
    //   missing drives received the WAL.
    const isWhole =
      until === null &&
      isLogWhole &&
      !isBehind &&
      missing.length < copies &&
      drives.length >= copies &&
      !hasGap(native, drives, storedMs)
    // Advance the id sequences of the databases. The drives may hold data with ids that were assigned after the
    // restored moment, and those ids must not be used again.
    if (!isWhole) {
      for (const side of SIDES) {
        await withClient(postgres.clientConfig(EMBEDDED_DATABASES[side]), async (client) =>
          raiseSequences(client, side, await lastValues(client, side)),
        )
      }
    }
    const adopted = isWhole ? 0 : await adoptMovedShards({ native, metadata, drives })
    if (isWhole) await new RemovalGuard({ native, metadata, drives: () => [...drives] }).confirm()
    const unreadable = isWhole ? 0 : await listUnreadable(options, postgres, metadata)
    const { objects } = await metadata.counts()
    return { missing, isWhole, adopted, objects, unreadable }
  } finally {
    await metadata.close()
  }
}

/** Reports all objects that cannot be read, and returns how many there are. */
async function listUnreadable(
  { native, drives, unreadable }: RestoreOptions,
  postgres: EmbeddedPostgres,
  metadata: ObjectMetadata,
): Promise<number> {
  let count = 0
  await withClient(postgres.clientConfig(EMBEDDED_DATABASES.global), (directory) =>
    withClient(postgres.clientConfig(EMBEDDED_DATABASES.regional), async (client) => {
      for await (const objects of objectsOfBlobs(client, unreadableBlobs({ native, metadata, drives }))) {
        const { rows } = await directory.query<{ id: BucketId; name: string }>(
          'SELECT id, name FROM buckets WHERE id = ANY($1)',
          [[...new Set(objects.map(({ bucketId }) => bucketId))]],
        )
        const buckets = new Map(rows.map(({ id, name }) => [id, name]))
        unreadable(
          objects.map(
            ({ bucketId, key, version }) =>
              `${buckets.get(bucketId) ?? bucketId}/${key}${version === null ? '' : `?versionId=${version}`}`,
          ),
        )
        count += objects.length
      }
    }),
  )
  return count
}

/**
 * Records the new Postgres timeline on every drive. A failure on one drive is only a warning, because the other drives
 * have the record.
 */
async function noteTimeline({ native, drives, warn }: RestoreOptions, timeline: number): Promise<void> {
  for (const driveId of drives) {
    await native
      .setDriveMark(driveId, TIMELINE_MARK, String(timeline))
      .catch((error: Error) => warn(`drive ${driveId} cannot be marked: ${error.message}`))
  }
}

function isReadable({ native, warn }: RestoreOptions, driveId: DriveId): boolean {
  try {
    storedBackupsOf(native, driveId)
    return true
  } catch (error) {
    warn(`the list of backups on drive ${driveId} cannot be read: ${(error as Error).message}`)
    return false
  }
}

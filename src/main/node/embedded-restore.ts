/**
 * Restores a lost embedded Postgres from the newest backup on the drives and the WAL after it, with every commit that
 * was answered. It can also restore an earlier moment, for when somebody deleted too much.
 */
import type { BucketId, DriveId } from '../../shared/ids.ts'
import { nativeErrorKind, type Native } from '../../shared/native.ts'
import { adoptMovedShards } from '../maintenance/backups/moved-shards.ts'
import { RemovalGuard } from '../maintenance/collection/removal-guard.ts'
import {
  hasGap,
  readStoredBackup,
  storedBackups,
  storedBackupsOf,
  type StoredBackup,
} from '../maintenance/backups/stored-backups.ts'
import { unreadableBlobs } from '../maintenance/backups/unreadable-blobs.ts'
import type { ObjectMetadata } from '../metadata/contract.ts'
import { openObjectMetadata } from '../metadata/index.ts'
import { objectsOfBlobs } from '../metadata/storage/objects-of-blobs.ts'
import { raiseSequences } from '../metadata/transfer/load.ts'
import { lastValues } from '../metadata/transfer/export.ts'
import { SIDES } from '../metadata/transfer/tables.ts'
import { withClient } from '../postgres/connection.ts'
import type { Logger } from '../../shared/logger.ts'
import { finishRestore, removeDatabase, restoreFiles } from '../postgres/embedded/restored-files.ts'
import { EMBEDDED_DATABASES, startEmbeddedPostgres, type EmbeddedPostgres } from '../postgres/embedded/supervisor.ts'

export interface RestoreOptions {
  native: Native
  /** Open drives, all of one deployment. */
  drives: readonly DriveId[]
  /** The state folder. It must not have a database. */
  stateDir: string
  /** Changes after this moment are left out. Null: everything is brought back. */
  until: Date | null
  logger: Logger
  /** Called with the reason when a backup, or a drive's list of backups, cannot be used. */
  warn(line: string): void
  /** Called with objects, as `bucket/key`, whose data has been removed since that moment or is on missing drives. */
  unreadable(names: readonly string[]): void
  /** The restore writes its progress into this object. */
  progress: { now: string }
}

export interface Restored {
  /** Drives that the database knows and that are not open now. */
  missing: DriveId[]
  /** Every commit that was answered is there, and removal may go on. */
  isWhole: boolean
  /** Members of placement groups that were replaced by the drives that hold their shards. */
  adopted: number
  objects: number
  /** How many objects were reported to `unreadable`. */
  unreadable: number
}

/** The newest timeline that a restore has begun. */
const TIMELINE_MARK = 'metadata-timeline'

const quiet = { debug() {}, info() {}, warn() {}, error() {} }

/** Null: no drive knows of a backup that can be read. @throws Error when the database cannot be brought up from it */
export async function restoreEmbedded(options: RestoreOptions): Promise<Restored | null> {
  const { native, drives, stateDir, until, logger, warn, progress } = options
  const known = storedBackups(
    native,
    drives.filter((driveId) => isReadable(options, driveId)),
  )
  const usable = known.filter(({ storedMs }) => until === null || storedMs <= until.getTime())
  if (known.length > 0 && usable.length === 0)
    throw new Error(`the oldest moment that can be restored is ${new Date(known.at(-1)!.storedMs).toISOString()}`)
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
    // Note the timeline before it is used: a restore that is interrupted or fails leaves records of it on the drives.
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
      await removeDatabase(stateDir) // so that the restore can be repeated
      if (until === null || !error.message.includes('before configured recovery target')) throw error
      throw new Error(`nothing was changed after ${until.toISOString()}: restore without --to`)
    })
    try {
      progress.now = 'comparing the database with the drives'
      // Only now is it a database: an interrupted restore must not be taken for one.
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

/** Makes the rows match what the drives hold. */
async function matchRowsToDrives(
  options: RestoreOptions,
  postgres: EmbeddedPostgres,
  { copies, storedMs }: StoredBackup,
  isLast: boolean,
): Promise<Restored> {
  const { native, drives, until } = options
  const connection = postgres.clientConfig(EMBEDDED_DATABASES.regional)
  // No process that held a lease at that time still runs.
  await withClient(connection, (client) => client.query('UPDATE nodes SET process_id = NULL, lease_until_ms = 0'))
  const metadata = await openObjectMetadata({ connection, logger: quiet })
  try {
    const missing = (await metadata.drives.list())
      .filter(({ driveId, state }) => state !== 'lost' && !drives.includes(driveId))
      .map(({ driveId }) => driveId)
    // `copies` drives at a time hold the log. If fewer than that are missing, one that holds it to its end is here.
    // That is not certain if fewer than `copies` drives are here: they may all have been away while the missing ones
    // took the log.
    const isWhole =
      until === null &&
      isLast &&
      missing.length < copies &&
      drives.length >= copies &&
      !hasGap(native, drives, storedMs)
    // The drives may hold ids that were given after the restored moment.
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

/** A drive that cannot note it does not stop the restore, since the other drives do. */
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

/**
 * Stores base backups of the embedded Postgres on the drives, like any object. The drives also hold Postgres'
 * write-ahead log (WAL). A backup plus the WAL since its start restores the database up to its last commit.
 *
 * A new backup is made when the WAL since the newest backup has grown larger than that backup. A backup is also made at
 * once if too few drives hold that WAL, because a restore from the new backup does not need the older WAL. WAL from
 * before the oldest backup is removed.
 */
import { pipeline } from 'node:stream/promises'
import { Readable } from 'node:stream'
import { constants, createZstdCompress } from 'node:zlib'
import { SYSTEM_BUCKET, type DriveId } from '../../../shared/ids.ts'
import { MIB } from '../../../shared/limits.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Damage, Native } from '../../../shared/native.ts'
import type { WalPlace } from '../../../shared/native/wal.ts'
import type { BlobLayout, MetadataPart } from '../../metadata/contract.ts'
import { count, type BackgroundTask } from '../../tasks/background.ts'
import { DamagedWal, walPlaceOf } from './damaged-wal.ts'
import {
  hasGap,
  LaterMark,
  rememberBackups,
  withDriveTimeout,
  storedBackups,
  storedBackupsOf,
  type StoredBackup,
  type StoredBlob,
} from './stored-backups.ts'

export interface MetadataBackupOptions {
  native: Pick<Native, 'driveMark' | 'setDriveMark' | 'walStatus' | 'trimWal' | 'deleteShards'>
  metadata: MetadataPart<{ database: 'identity'; blobs: 'kept' | 'drop'; groups: 'get' }>
  logger: Logger
  /** Drives that are online. */
  drives(): DriveId[]
  /** How many drives should hold the WAL. */
  copies(): number
  source: BackupSource
  /** Returns the earliest time to which the database must stay restorable. Backups and WAL are kept for that. */
  restorableSinceMs(): number
  /** Wall clock in milliseconds. @default Date.now */
  now?: () => number
}

/** Reads a backup from Postgres, and stores its bytes. */
export interface BackupSource {
  /** Makes a base backup, and gives `work` its tar file and the range of the WAL that the backup needs. */
  withBackup<T>(
    work: (backup: { start: WalPlace; tar: AsyncIterable<Buffer>; end: Promise<WalPlace> }) => Promise<T>,
  ): Promise<T>
  /** Stores the bytes as blobs. Resolves when the blobs are durable and their rows are committed (`keepBlob`). */
  write(bytes: AsyncIterable<Buffer>): Promise<BlobLayout[]>
}

export interface MetadataBackups {
  task: BackgroundTask
  /** Refreshes `stored` from the list of backups that each drive keeps. */
  look(): Promise<void>
  /** Stores a backup now if one is needed: for example, if there is none, or much WAL was written since the last. */
  ensure(): Promise<void>
  /** Stores a backup now in any case. */
  store(): Promise<StoredBackup>
  /** Call this for each damaged shard. If it is WAL that the newest backup needs, a new backup becomes due. */
  damaged(damage: Damage): void
  /** The backups that are stored on the drives, newest first. */
  readonly stored: readonly StoredBackup[]
}

const LOOK_MS = 5_000
const RETRY_MS = 30_000
/** The WAL must grow by at least this much before its size is a reason for a new backup. */
const MIN_WAL_BYTES = 256 * MIB

export function metadataBackups({
  native,
  metadata,
  logger,
  drives,
  copies,
  source,
  restorableSinceMs,
  now = Date.now,
}: MetadataBackupOptions): MetadataBackups {
  let stored: StoredBackup[] = []
  let notBeforeMs = 0
  const damagedWal = new DamagedWal()
  // Only one backup runs at a time, whether the task, the start of the node or an operator asks for it.
  let turn: Promise<unknown> = Promise.resolve()
  const inTurn = <T>(work: () => Promise<T>): Promise<T> => {
    const mine = turn.then(work)
    turn = mine.catch(() => {}) // the caller gets the error, and the next backup can begin
    return mine
  }

  /** Drives whose list of backups cannot be read. Each of them is logged only once. */
  const told = new Set<DriveId>()
  /**
   * Returns the error if a drive's list of backups cannot be read, or else null. Such an error is only logged, because
   * the other drives have the same list.
   */
  const unreadable = (driveId: DriveId): Error | null => {
    try {
      storedBackupsOf(native, driveId)
      told.delete(driveId)
      return null
    } catch (error) {
      if (!told.has(driveId))
        logger.warn({ err: error, drive: driveId }, 'the list of metadata backups on a drive cannot be read')
      told.add(driveId)
      return error as Error
    }
  }

  /**
   * Writes the list of backups to all online drives. A backup counts only when at least one drive lists it.
   * @throws Error if no drive could store the list
   */
  const remember = async (backups: StoredBackup[]): Promise<void> => {
    const failed: Error[] = []
    const online = drives()
    for (const driveId of online) {
      const why = unreadable(driveId)
      if (why instanceof LaterMark) {
        failed.push(why)
        continue
      }
      await withDriveTimeout(rememberBackups(native, driveId, backups)).catch((error: Error) => {
        failed.push(error)
        logger.warn({ err: error, drive: driveId }, 'a drive could not note where the backup of the metadata is')
      })
    }
    if (failed.length === online.length)
      throw failed[0] ?? new Error('no drive is online that could note where the backup of the metadata is')
    stored = backups
  }

  /**
   * Each drive stores a list of the backups, which says where their blobs are. This function merges these lists, and
   * writes the result back with the present location of each blob, because blobs may be re-encoded or moved. It also
   * deletes the blobs of backups that are no longer kept.
   */
  const look = async (): Promise<void> => {
    if (drives().length === 0) return
    // A drive that has come back may list newer backups than the others.
    const known = kept(
      storedBackups(
        native,
        drives().filter((driveId) => unreadable(driveId) === null),
        stored,
      ),
      restorableSinceMs(),
    )
    const rows = new Map((await metadata.blobs.kept(SYSTEM_BUCKET)).map((row) => [row.blobId, row]))
    const ids = known.flatMap(({ blobs }) => blobs.map(({ blobId }) => blobId))
    // Delete blobs that belong to no known backup, but only those older than the newest known blob (ids sort by time).
    // A newer blob may belong to a backup that is recorded only on drives that are offline now.
    const newest = ids.toSorted().at(-1) ?? ''
    for (const blobId of rows.keys())
      if (!ids.includes(blobId) && blobId < newest) await metadata.blobs.drop(SYSTEM_BUCKET, blobId)
    await remember(
      await Promise.all(
        known.map(async (one) => {
          const blobs = await Promise.all(
            one.blobs.map(async (blob) => {
              const row = rows.get(blob.blobId)
              return row === undefined ? blob : placed(metadata, row)
            }),
          )
          return JSON.stringify(blobs) === JSON.stringify(one.blobs) ? one : { ...one, blobs, placedMs: now() }
        }),
      ),
    )
  }

  /** Returns the reason why a new backup is needed, or null if none is needed now. */
  const need = async (): Promise<string | null> => {
    const { error, timeline, position, wholeSince, copies: active } = native.walStatus()
    // The node is starting, and does not know yet how much of the WAL the drives hold.
    if (timeline === 0 && error === '') return null
    const { systemId } = await metadata.database.identity()
    const newest = stored.find((one) => one.systemId === systemId && one.start.timeline === timeline)
    if (newest === undefined) return 'there is none of this database'
    const { start } = newest
    if (wholeSince > start.position || hasGap(native, drives(), newest.storedMs))
      return 'the log after the newest one has gaps'
    if (active.filter(({ since }) => since <= start.position).length < Math.min(copies(), drives().length))
      return 'other drives hold the log since the newest one'
    return position - start.position > Math.max(MIN_WAL_BYTES, newest.bytes)
      ? 'the log since the newest one is larger than that backup'
      : null
  }

  const store = async (why: string): Promise<StoredBackup> => {
    const { systemId } = await metadata.database.identity()
    const made = await source.withBackup(async ({ start, tar, end }) => {
      let bytes = 0
      const counted = async function* (): AsyncGenerator<Buffer> {
        for await (const chunk of tar) {
          bytes += chunk.length
          yield chunk
        }
      }
      const packed = createZstdCompress({ params: { [constants.ZSTD_c_compressionLevel]: 1 } })
      const piped = pipeline(Readable.from(counted()), packed)
      piped.catch(() => {}) // the stream below fails with the same error
      const layouts = await source.write(packed)
      await piped
      const blobs = await Promise.all(layouts.map((layout) => placed(metadata, layout)))
      return { systemId, copies: copies(), start, end: await end, bytes, storedMs: now(), placedMs: now(), blobs }
    })
    const all = [made, ...stored]
    const keep = kept(all, restorableSinceMs())
    await remember(keep)
    for (const { blobId } of all.filter((one) => !keep.includes(one)).flatMap(({ blobs }) => blobs))
      await metadata.blobs.drop(SYSTEM_BUCKET, blobId)
    const oldest = keep.at(-1)!.start
    await native.trimWal(oldest.timeline, oldest.position - (oldest.position % WAL_SEGMENT_BYTES))
    logger.info({ bytes: made.bytes, why }, 'a backup of the metadata is stored on the drives')
    return made
  }

  const ensure = async (): Promise<number> => {
    await look()
    // Damage that is reported during the backup may concern that backup, so it waits for the next round.
    const damaged = damagedWal.list()
    const isHurt = damaged.some((record) => mayNeed(stored[0], walPlaceOf(record)))
    const why = isHurt ? 'a copy of the log since the newest one is damaged' : await need()
    const bytes = why === null ? 0 : (await store(why)).bytes
    await damagedWal.remove(native, damaged, drives())
    return bytes
  }

  return {
    get stored() {
      return stored
    },
    damaged: (damage) => damagedWal.add(damage),
    look: () => inTurn(look),
    ensure: async () => void (await inTurn(ensure)),
    store: () =>
      inTurn(async () => {
        await look()
        return store('an operator has asked for it')
      }),
    task: {
      name: 'metadata backup',
      idleMs: LOOK_MS,
      round: (progress) =>
        inTurn(async () => {
          if (now() < notBeforeMs || copies() === 0) return false
          notBeforeMs = now() + RETRY_MS
          const bytes = await ensure()
          if (bytes > 0) {
            count(progress, 'stored')
            count(progress, 'bytes', bytes)
          }
          notBeforeMs = 0
          return false
        }),
    },
  }
}

/** The size of a WAL file. Postgres reads each file from its beginning, so the WAL is trimmed in whole files. */
const WAL_SEGMENT_BYTES = 16 * MIB

/**
 * Whether a restore from `backup` may read the WAL record that begins at `at`. It reads the whole file in which the
 * backup starts, and a record from the file before can reach into that one.
 */
const mayNeed = (backup: StoredBackup | undefined, at: WalPlace): boolean =>
  backup === undefined ||
  at.timeline > backup.start.timeline ||
  (at.timeline === backup.start.timeline &&
    Math.floor(at.position / WAL_SEGMENT_BYTES) >= Math.floor(backup.start.position / WAL_SEGMENT_BYTES) - 1)

/**
 * Chooses the backups to keep, newest first. The newest two are kept, because one may be damaged. So is the last backup
 * before `sinceMs`, or the oldest backup if there is none: with the WAL that follows it, any later moment can be
 * restored.
 */
function kept(backups: readonly StoredBackup[], sinceMs: number): StoredBackup[] {
  const oldest = backups.find(({ storedMs }) => storedMs <= sinceMs) ?? backups.at(-1)
  return backups.filter((one, i) => i < 2 || one === oldest)
}

async function placed(
  metadata: MetadataPart<{ groups: 'get' }>,
  { blobId, pgId, size, stripeBytes }: BlobLayout,
): Promise<StoredBlob> {
  const group = await metadata.groups.get(pgId)
  if (group === null) throw new Error(`placement group ${pgId} is not known`)
  const { k, m, members, generation } = group
  return { blobId, size, stripeBytes, group: { pgId, generation, k, m, members: [...members] } }
}

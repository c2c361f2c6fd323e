/**
 * The metadata mirror protects the embedded Postgres, which keeps all metadata on one disk. The mirror stores backups
 * of Postgres and its write-ahead log (WAL) on the drives. Every commit waits until its WAL is on the drives
 * (rule `metadata-copies`). If the disk of Postgres is lost, embedded-restore.ts uses the mirror to bring back every
 * acknowledged write.
 */
import type { DriveId } from '../../shared/ids.ts'
import { GIB } from '../../shared/limits.ts'
import type { Logger } from '../../shared/logger.ts'
import type { Native } from '../../shared/native.ts'
import type { StorageRuntime } from '../node/threads/runtime.ts'
import { AdminError } from '../../shared/admin-error.ts'
import { metadataBackups, type MetadataBackups } from './backups/metadata-backups.ts'
import { noteGap } from './backups/stored-backups.ts'
import { writeSystemBlobs } from '../objects/system-blobs.ts'
import { withBaseBackup } from './backups/base-backup.ts'
import { DATABASE_USER, STANDBY } from '../postgres/embedded/settings.ts'
import type { EmbeddedPostgres } from '../postgres/embedded/supervisor.ts'
import { recoveryKey } from '../secrets/recovery-kit.ts'
import { mirrorDrives, type MirrorDriveOptions, type MirrorDrives } from './drives.ts'
import { caughtUp, walWatch } from './log/lone-log.ts'

export interface MetadataMirrorOptions extends MirrorDriveOptions {
  native: Native
  postgres: EmbeddedPostgres
  storage: StorageRuntime
  logger: Logger
}

export interface MirrorStatus {
  wanted: number
  /** The drives that hold the complete Postgres write-ahead log (WAL) since the newest backup. */
  drives: DriveId[]
  /**
   * Whether at least one of `drives` is on another disk than the state folder. If not, one disk failure loses both the
   * database and its mirror.
   */
  onOtherDisks: boolean
  /**
   * `restorableSinceMs` is the oldest moment that can be restored, and `backupMs` is the time of the newest backup.
   * Both are null while there is no backup.
   */
  restorableSinceMs: number | null
  backupMs: number | null
}

export interface MetadataMirror {
  /**
   * The recovery key, which decrypts the copy of the node's secrets on the drives. It is set only if the key was
   * generated during this start, so that the node prints it once. Otherwise it is null.
   */
  readonly newRecoveryKey: string | null
  backups: MetadataBackups
  /**
   * Starts to copy the metadata to the drives. From then on, a commit is acknowledged only when it is on the drives. If
   * the copying cannot start, the node still runs, and `warning()` reports the problem.
   */
  start(): Promise<void>
  status(): MirrorStatus
  /**
   * Returns a warning text if metadata would be lost together with the disk of the state folder. Otherwise returns ''.
   */
  warning(): string
  /**
   * Whether enough drives hold the Postgres write-ahead log (WAL). Enough means the configured number of copies, or all
   * usable drives if there are fewer.
   */
  isMirrored(): boolean
  /**
   * Returns the earliest time to which a restore must be possible. Data that was deleted after that time stays on the
   * drives.
   */
  restorableSinceMs(): number
  /**
   * Returns the reason why shards of deleted objects must not be removed now, or '' if removing them is safe. It is
   * unsafe while the mirror does not work, because a restore could bring the deleted objects back.
   */
  removalRisk(): string
  /** Stops the mirror. Call it before the drives are closed. */
  stop(): Promise<void>
}

/** The maximum size of one blob of a backup. A larger backup is split into several blobs. */
const MAX_BLOB_BYTES = 4 * GIB
/** The speed limit for reading the database during a backup, so that the disk stays fast enough for requests. */
const MAX_RATE_KBPS = 200 * 1024

export function metadataMirror(options: MetadataMirrorOptions): MetadataMirror {
  const { native, postgres, storage, stateDir, logger } = options
  const drives = mirrorDrives(options, storage.groups)
  const { open, readable, walDrives, isOnStateDisk, wanted, restorableSinceMs } = drives
  const backups = baseBackups(options, drives)
  /** Whether `start` has finished. */
  let started = false
  let newRecoveryKey: string | null = null
  const wal = walWatch(options, drives, () => started)

  /** Returns the drives that hold the complete Postgres write-ahead log (WAL) since the newest backup. */
  const held = (): DriveId[] => {
    const [newest] = backups.stored
    const { copies, timeline } = native.walStatus()
    if (newest === undefined || newest.start.timeline !== timeline) return []
    return copies.filter(({ since }) => since <= newest.start.position).map(({ driveId }) => driveId as DriveId)
  }

  const warning = (): string => {
    if (!started || wanted() === 0 || (wal.commitsWait() && held().length > 0)) return ''
    return 'there is only one copy of the metadata, on the disk of ANVIL_STATE_DIR: no drive holds its log and a backup'
  }

  return {
    backups,
    get newRecoveryKey() {
      return newRecoveryKey
    },
    async start() {
      if (wanted() === 0) {
        // The mirror is turned off, but the drives may still hold an older mirror. Record on them that it is incomplete
        // from now on, so that a restore knows that commits are missing.
        await noteGap(native, readable())
        started = true
        return
      }
      native.setWalDrives(walDrives(), wanted())
      const { key, isNew } = recoveryKey(stateDir)
      if (isNew) newRecoveryKey = key
      try {
        await backups.look()
        native.startWal({
          socket: postgres.socket,
          user: DATABASE_USER,
          slot: STANDBY,
          backup: backups.stored[0]?.start,
        })
        await caughtUp(options)
        await wal.check()
        await backups.ensure()
      } catch (error) {
        // Log the error, but continue without a working mirror. The cause may be full drives, and the node must start
        // even then, so that users can delete objects to free space.
        logger.error(
          { err: error },
          'there is only one copy of the metadata for now: its log or a backup could not be written to the drives',
        )
        await noteGap(native, readable())
      }
      started = true
      wal.watch()
    },
    status: () => ({
      wanted: wanted(),
      drives: held(),
      onOtherDisks: open().some((drive) => held().includes(drive.driveId!) && !isOnStateDisk(drive)),
      restorableSinceMs: backups.stored.at(-1)?.storedMs ?? null,
      backupMs: backups.stored[0]?.storedMs ?? null,
    }),
    warning,
    isMirrored: () => started && held().length >= Math.min(wanted(), walDrives().length),
    restorableSinceMs,
    removalRisk() {
      if (!started) return 'the node is starting, and the drives do not hold the metadata yet'
      // If a drive is full, allow the removal of shards even without a working mirror. Otherwise no space could ever be
      // freed on that drive.
      return open().some(({ state }) => state === 'full') ? '' : warning()
    },
    stop: () => wal.stop(),
  }
}

function baseBackups(
  options: MetadataMirrorOptions,
  { wanted, walDrives, restorableSinceMs }: MirrorDrives,
): MetadataBackups {
  const { native, postgres, storage, logger } = options
  const { metadata, groups } = storage
  const server = postgres.clientConfig('postgres')
  return metadataBackups({
    native,
    metadata,
    logger,
    copies: wanted,
    drives: walDrives,
    restorableSinceMs,
    source: {
      withBackup: (work) => withBaseBackup(server, MAX_RATE_KBPS, work),
      write: (bytes) =>
        writeSystemBlobs({ native, groups, metadata, drives: options.placeable, maxBlobBytes: MAX_BLOB_BYTES }, bytes),
    },
  })
}

/**
 * Stores a backup on the drives now, for `anvil admin metadata store-export`.
 * @param mirror null if the node does not use the embedded Postgres
 */
export async function storeBackup(mirror: MetadataMirror | null): Promise<{ exportedMs: number; bytes: number }> {
  if (mirror === null)
    throw new AdminError(
      'this node uses a Postgres of your own: back that up with its own tools, or use `anvil admin metadata export`',
    )
  if (mirror.status().wanted === 0) {
    throw new AdminError(
      'this node keeps no copies of its metadata on the drives: ' +
        'set ANVIL_METADATA_COPIES, or use `anvil admin metadata export`',
    )
  }
  const { storedMs, bytes } = await mirror.backups.store()
  return { exportedMs: storedMs, bytes }
}

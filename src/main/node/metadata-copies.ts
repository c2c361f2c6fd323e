/**
 * The metadata mirror. The embedded Postgres holds the metadata on one disk. So the drives hold base backups and the
 * WAL, and every commit waits for the WAL to reach them (rule `metadata-copies`). Together they bring back every
 * acknowledged write (embedded-restore.ts).
 */
import type { DriveId } from '../../shared/ids.ts'
import { GIB } from '../../shared/limits.ts'
import type { Logger } from '../../shared/logger.ts'
import type { Native } from '../../shared/native.ts'
import type { StorageRuntime } from './threads/runtime.ts'
import { AdminError } from '../../shared/admin-error.ts'
import { metadataBackups, type MetadataBackups } from '../maintenance/backups/metadata-backups.ts'
import { noteGap } from '../maintenance/backups/stored-backups.ts'
import { writeSystemBlobs } from '../objects/system-blobs.ts'
import { withBaseBackup } from '../postgres/embedded/base-backup.ts'
import { DATABASE_USER, STANDBY } from '../postgres/embedded/settings.ts'
import type { EmbeddedPostgres } from '../postgres/embedded/supervisor.ts'
import { recoveryKey } from '../secrets/recovery-kit.ts'
import { mirrorDrives, type MirrorDriveOptions, type MirrorDrives } from './mirror/drives.ts'
import { caughtUp, walWatch } from './mirror/wal.ts'

export interface MetadataMirrorOptions extends MirrorDriveOptions {
  native: Native
  postgres: EmbeddedPostgres
  storage: StorageRuntime
  logger: Logger
}

export interface CopiesStatus {
  wanted: number
  /** Drives that hold all of the WAL since the newest backup. */
  drives: DriveId[]
  /** false: all of them are on the disk of the state folder, and are lost with it. */
  onOtherDisks: boolean
  /** The oldest moment that can be restored, and the time of the newest backup; null while there is no backup. */
  restorableSinceMs: number | null
  backupMs: number | null
}

export interface MetadataMirror {
  /** The recovery key, if this start made it. It is shown once. */
  readonly newRecoveryKey: string | null
  backups: MetadataBackups
  /** After this, commits are on the drives before they are answered. If that was not possible, `warning` says so. */
  start(): Promise<void>
  status(): CopiesStatus
  /** Why the loss of the state folder's disk could lose metadata; '' if it could not. */
  warning(): string
  /** Whether the drives that are not drained hold the WAL as often as wanted, or all of them do. */
  isMirrored(): boolean
  /** Any moment after this can be restored. What was deleted later stays on the drives. */
  restorableSinceMs(): number
  /** Why a commit that a removal relies on could still be lost; '' if it could not. */
  removalRisk(): string
  /** Call it before the drives are closed. */
  stop(): Promise<void>
}

/** Largest blob of a backup; a larger backup has several blobs. */
const MAX_BLOB_BYTES = 4 * GIB
/** A backup reads the database no faster than this, to leave the disk to requests. */
const MAX_RATE_KBPS = 200 * 1024

export function metadataMirror(options: MetadataMirrorOptions): MetadataMirror {
  const { native, postgres, storage, stateDir, logger } = options
  const drives = mirrorDrives(options, storage.groups)
  const { open, readable, lasting, isOnStateDisk, wanted, restorableSinceMs } = drives
  const backups = baseBackups(options, drives)
  /** Whether the node serves requests. */
  let started = false
  let newRecoveryKey: string | null = null
  const wal = walWatch(options, drives, () => started)

  /** Drives that hold all of the WAL since the newest backup. */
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
        // The drives may hold an older mirror.
        await noteGap(native, readable())
        started = true
        return
      }
      native.setWalDrives(lasting(), wanted())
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
        await wal.look()
        await backups.ensure()
      } catch (error) {
        // A node must start even if its drives are full. Otherwise nobody could delete anything.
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
    isMirrored: () => started && held().length >= Math.min(wanted(), lasting().length),
    restorableSinceMs,
    removalRisk() {
      if (!started) return 'the node is starting, and the drives do not hold the metadata yet'
      // Otherwise, nothing could ever be deleted from a full drive.
      return open().some(({ state }) => state === 'full') ? '' : warning()
    },
    stop: () => wal.stop(),
  }
}

function baseBackups(
  options: MetadataMirrorOptions,
  { wanted, lasting, restorableSinceMs }: MirrorDrives,
): MetadataBackups {
  const { native, postgres, storage, logger } = options
  const { metadata, groups } = storage
  const server = postgres.clientConfig('postgres')
  return metadataBackups({
    native,
    metadata,
    logger,
    copies: wanted,
    drives: lasting,
    restorableSinceMs,
    source: {
      withBackup: (work) => withBaseBackup(server, MAX_RATE_KBPS, work),
      write: (bytes) =>
        writeSystemBlobs({ native, groups, metadata, drives: options.placeable, maxBlobBytes: MAX_BLOB_BYTES }, bytes),
    },
  })
}

/** For `anvil admin metadata store-export`. @param mirror null if the Postgres is not the embedded one */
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

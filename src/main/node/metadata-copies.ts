/**
 * The embedded Postgres holds one copy of the metadata, on one disk. This file keeps further copies on the drives: base
 * backups and the WAL, which every commit waits for (rule `metadata-copies`). Together they bring back every
 * acknowledged write (embedded-restore.ts).
 */
import { statSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { DriveId } from '../../shared/ids.ts'
import { GIB, MIB } from '../../shared/limits.ts'
import type { Logger } from '../../shared/logger.ts'
import type { Native } from '../../shared/native.ts'
import { reserveBytes, type LocalDrive } from '../cluster/drives/local-drives.ts'
import type { StorageRuntime } from './threads/runtime.ts'
import { AdminError } from '../../shared/admin-error.ts'
import { metadataBackups, type MetadataBackups } from '../maintenance/backups/metadata-backups.ts'
import { noteGap } from '../maintenance/backups/stored-backups.ts'
import { writeSystemBlobs } from '../objects/system-blobs.ts'
import type { PlacementDrive } from '../placement/erasure-code.ts'
import { withBaseBackup } from '../postgres/embedded/base-backup.ts'
import { withClient } from '../postgres/connection.ts'
import { DATABASE_USER, STANDBY } from '../postgres/embedded/settings.ts'
import type { EmbeddedPostgres } from '../postgres/embedded/supervisor.ts'
import { recoveryKey, storeRecoveryKit } from '../secrets/recovery-kit.ts'

export interface MetadataMirrorOptions {
  native: Native
  postgres: EmbeddedPostgres
  storage: StorageRuntime
  stateDir: string
  drives(): readonly LocalDrive[]
  /** Drives that backups may be written to: online or full, and not drained. */
  placeable(): readonly PlacementDrive[]
  /** How many drives hold the WAL. null: one more than may be lost, if there are at least two drives. */
  copies: number | null
  undeleteMs: number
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
  /** Why a commit that a removal rests on may still be lost; '' if it may not. */
  removalRisk(): string
  /** Call it before the drives are closed. */
  stop(): Promise<void>
}

/** Largest blob of a backup; a larger backup has several blobs. */
const MAX_BLOB_BYTES = 4 * GIB
/** A backup reads the database no faster than this, to leave the disk to requests. */
const MAX_RATE_KBPS = 200 * 1024
/** More than a new segment of a drive's log. */
const LARGE_SHARD_BYTES = 128 * MIB
const LOOK_MS = 250
/** After the standby has been away for this long, commits no longer wait for it. */
const AWAY_MS = 1000
const START_MS = 60_000

export function metadataMirror(options: MetadataMirrorOptions): MetadataMirror {
  const { native, postgres, storage, stateDir, logger } = options
  const { metadata, groups } = storage
  const stateDisk = statSync(stateDir).dev
  /** Looked up once for each drive, because a disk that hangs later would not answer. */
  const disks = new Map<string, boolean>()
  const isOnStateDisk = ({ path }: LocalDrive): boolean => {
    if (!disks.has(path)) disks.set(path, statSync(path, { throwIfNoEntry: false })?.dev === stateDisk)
    return disks.get(path)!
  }
  const open = (): LocalDrive[] => options.drives().filter(({ state }) => state === 'online' || state === 'full')
  const readable = (): DriveId[] =>
    open()
      .toSorted((a, b) => Number(isOnStateDisk(a)) - Number(isOnStateDisk(b)))
      .map(({ driveId }) => driveId!)
  /** Drives for the WAL and the list of backups: the drained ones only while there is no other. */
  const lasting = (): DriveId[] => {
    const drained = new Set(
      open()
        .filter((drive) => drive.drained)
        .map(({ driveId }) => driveId!),
    )
    const all = readable()
    return drained.size === all.length ? all : all.filter((driveId) => !drained.has(driveId))
  }
  /** Before a drive is full, it refuses shards that are larger than what is left above its reserve. */
  const isSpaceShort = (): boolean =>
    open().some(
      ({ state, freeBytes, totalBytes }) =>
        state === 'full' || freeBytes < 1.25 * reserveBytes(totalBytes) + LARGE_SHARD_BYTES,
    )
  const wanted = (): number => {
    if (options.copies !== null) return options.copies
    // a copy on the same disk as the database protects against nothing; full drives take the log, too
    return options.drives().length < 2 && open().every(isOnStateDisk)
      ? 0
      : (groups.codeOf(options.placeable())?.m ?? 0) + 1
  }
  let lastShortMs = 0
  /**
   * When space is short, everything that was deleted until then may be removed: free space is worth more than a way
   * back.
   */
  const restorableSinceMs = (): number => {
    if (isSpaceShort()) lastShortMs = Date.now()
    return wanted() === 0 ? Date.now() : Math.max(lastShortMs, Date.now() - options.undeleteMs)
  }
  const server = postgres.clientConfig('postgres')
  const backups = metadataBackups({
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

  /** Requests are served. */
  let started = false
  let newRecoveryKey: string | null = null
  /** Whether Postgres was told that commits wait for the drives. null: not known. */
  let commitsWait: boolean | null = false
  let timer: NodeJS.Timeout | null = null
  let looking: Promise<void> = Promise.resolve()
  let goneSinceMs: number | null = null
  let kitsOn = ''

  /** Drives that hold all of the WAL since the newest backup. */
  const held = (): DriveId[] => {
    const [newest] = backups.stored
    const { copies, timeline } = native.walStatus()
    if (newest === undefined || newest.start.timeline !== timeline) return []
    return copies.filter(({ since }) => since <= newest.start.position).map(({ driveId }) => driveId as DriveId)
  }
  const look = async (): Promise<void> => {
    native.setWalDrives(lasting(), wanted())
    await tellPostgres()
    const drives = readable().join()
    if (started && drives !== kitsOn) {
      await storeRecoveryKit(native, stateDir, readable())
      kitsOn = drives
    }
  }
  /**
   * Commits wait for the drives only while the WAL reaches them. Before commits go on without, the drives are told that
   * some will be missing.
   */
  const tellPostgres = async (): Promise<void> => {
    const { error, copies } = native.walStatus()
    // While the server is down it answers no commit. When it is back, its commits wait as before.
    const gone = error !== '' && (await answers())
    goneSinceMs = gone ? (goneSinceMs ?? performance.now()) : null
    const should = goneSinceMs === null || (commitsWait === true && performance.now() - goneSinceMs < AWAY_MS)
    if (started && (!should || copies.length === 0)) await noteGap(native, readable())
    if (should === commitsWait) return
    if (!should)
      logger.error(
        { error },
        'the log of the metadata does not reach the drives: there is only one copy of the metadata for now',
      )
    commitsWait = null
    await postgres.commitsWait(should)
    commitsWait = should
  }
  const answers = (): Promise<boolean> =>
    withClient(server, (client) => client.query('SELECT')).then(
      () => true,
      () => false,
    )
  const watch = (): void => {
    timer = setTimeout(() => {
      looking = look()
        .catch((error: unknown) =>
          logger.debug({ err: error }, 'the copies of the metadata could not be checked, trying again'),
        )
        .finally(() => {
          if (timer !== null) watch()
        })
    }, LOOK_MS)
  }
  /** Waits until everything that was committed so far is on the drives. @throws Error */
  const caughtUp = async (): Promise<void> => {
    const { rows } = await withClient(server, (client) =>
      client.query<{ position: string }>(`SELECT pg_wal_lsn_diff(pg_current_wal_flush_lsn(), '0/0')::text AS position`),
    )
    for (const deadlineMs = performance.now() + START_MS; ;) {
      const { error, position } = native.walStatus()
      if (error === '' && position >= Number(rows[0]!.position)) return
      if (performance.now() > deadlineMs)
        throw new Error(`the log of the embedded Postgres does not reach the drives: ${error || 'it takes too long'}`)
      await sleep(5)
    }
  }

  const warning = (): string => {
    if (!started || wanted() === 0 || (commitsWait === true && held().length > 0)) return ''
    return 'there is only one copy of the metadata, on the disk of ANVIL_STATE_DIR: no drive holds its log and a backup'
  }

  return {
    backups,
    get newRecoveryKey() {
      return newRecoveryKey
    },
    async start() {
      if (wanted() === 0) {
        // The drives may hold older copies.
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
        await caughtUp()
        await look()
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
      watch()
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
    async stop() {
      if (timer !== null) clearTimeout(timer)
      timer = null
      await looking
      if (commitsWait !== false) await postgres.commitsWait(false)
      native.stopWal()
    },
  }
}

/** For `anvil admin metadata store-export`. @param copies null if the Postgres is not the embedded one */
export async function storeBackup(copies: MetadataMirror | null): Promise<{ exportedMs: number; bytes: number }> {
  if (copies === null)
    throw new AdminError(
      'this node uses a Postgres of your own: back that up with its own tools, or use `anvil admin metadata export`',
    )
  if (copies.status().wanted === 0) {
    throw new AdminError(
      'this node keeps no copies of its metadata on the drives: set ANVIL_METADATA_COPIES, or use `anvil admin metadata export`',
    )
  }
  const { storedMs, bytes } = await copies.backups.store()
  return { exportedMs: storedMs, bytes }
}

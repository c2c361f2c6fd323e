/**
 * Finds, creates, opens and watches the drives of this host, and reports which of them take new shards. The addon
 * stores the shards (docs/internals/drive-store.md).
 *
 * Rules:
 * - A node starts with the drives that it has, and looks for the others until they come back (test/e2e/drives/lost-and-corrupt-drives.test.ts).
 * - An empty folder at a known path is taken for an unmounted disk. It gets a new drive only if an operator says so
 *   (known-drives.ts, test/e2e/drives/lost-and-corrupt-drives.test.ts).
 * - A disk that hangs delays no other drive (test/e2e/drives/hung-drive.test.ts).
 */
import { EventEmitter } from 'node:events'
import { stat, statfs } from 'node:fs/promises'
import { waitAtMost } from '../../../shared/concurrency/timeout.ts'
import { bytesOf } from '../../../shared/file-systems.ts'
import { randomId, type DeploymentId, type DriveId, type NodeId } from '../../../shared/ids.ts'
import { BACKGROUND_END_MS, DRIVES_SEEN_BY_ALL, GIB, MIB } from '../../../shared/limits.ts'
import type { Logger } from '../../../shared/logger.ts'
import { nativeErrorKind, type DriveStats, type Native } from '../../../shared/native.ts'
import type { DriveShare } from '../../../shared/native/drives.ts'
import { lookOnNews, type RegionNews } from '../../../shared/region-news.ts'
import type { DriveKind } from '../../../shared/s3/storage-classes.ts'
import { command } from '../../../shared/text/command.ts'
import type { DriveRecord, MetadataPart } from '../../metadata/contract.ts'
import { detectKind } from './drive-kind.ts'
import type { EarlyDrives } from './early-drives.ts'
import { folderVerdict } from './folder-verdict.ts'
import { KnownDrives } from './known-drives.ts'

export type DriveState = 'online' | 'full' | 'hung' | 'failed' | 'offline'

/** The current state of the drive in one folder. */
export interface LocalDrive {
  path: string
  driveId: DriveId | null
  state: DriveState
  /** Why the drive is not online, as one line for operators. */
  reason: string
  /** Whether an operator has started a drain of this drive. The drive can still be read, but gets no new shards. */
  drained: boolean
  totalBytes: number
  freeBytes: number
  /** The device number of the drive's file system. It is '' until the drive is opened. */
  fileSystem: string
  /** What an operator has set, or else what the kernel says. It is not known until the drive is opened. */
  kind?: DriveKind
}

export interface LocalDrivesOptions {
  native: Native
  metadata: MetadataPart<{ drives: 'register' | 'list' | 'outOfUse' }>
  logger: Logger
  stateDir: string
  paths: readonly string[]
  /** What each drive may use if the node has these folders. @default the addon's defaults */
  share?: (paths: readonly string[]) => DriveShare
  /** Says why no drive beyond DRIVES_SEEN_BY_ALL may be created now, or '' if one may. */
  whyNoFurtherDrives?(): Promise<string>
  deploymentId: DeploymentId
  nodeId: NodeId
  /**
   * Signals that something in the region may have changed (../region-watch.ts). The database is then queried for
   * drained or replaced drives, and otherwise only rarely. Without this option, it is polled every OUT_OF_USE_EVERY_MS.
   */
  news?: RegionNews
  /** The drives that were opened before the node had a database. They stay open while the database is away. */
  early?: Pick<EarlyDrives, 'offer' | 'release' | 'close'>
  /** Called when a drive is open, before it is used. If this throws, the drive stays offline. */
  admit?(driveId: DriveId): Promise<void>
}

/** What a round of checks has read once for all drives. */
interface Seen {
  stats: ReadonlyMap<string, DriveStats>
  known(): KnownDrives
}

/** How often the states of the drives are read, and missing drives are looked for. */
const WATCH_MS = 1000
/** The shortest pause between two queries for drives that operators have drained or replaced. */
const OUT_OF_USE_EVERY_MS = 2000

/**
 * Returns the space on a drive that shards must leave free. It is 5 % of the file system, at least 1 GiB and at most 20
 * GiB. On a small file system, it is capped at 10 %.
 */
export const reserveBytes = (totalBytes: number): number =>
  Math.min(Math.floor(totalBytes / 10), Math.min(20 * GIB, Math.max(GIB, Math.floor(totalBytes / 20))))

/** It is larger than one segment file (a file that holds many shards), because a drive allocates that in one step. */
const LARGE_SHARD_BYTES = 128 * MIB

/** Whether a drive has hardly more free space than its reserve. It refuses large shards before its state is `full`. */
export const isNearlyFull = ({ freeBytes, totalBytes }: { freeBytes: number; totalBytes: number }): boolean =>
  freeBytes < 1.25 * reserveBytes(totalBytes) + LARGE_SHARD_BYTES

/**
 * The drives of this node. When the state of a drive changes, it emits `state` and `change`. It emits `online` when a
 * drive becomes usable, and `created` for a new drive.
 */
export class LocalDrives extends EventEmitter<{
  change: []
  /** The free space of all drives has been read again. That happens every second. */
  measured: []
  state: [LocalDrive]
  online: [DriveId]
  created: [DriveId, path: string]
}> {
  readonly #options: LocalDrivesOptions
  readonly #drives = new Map<string, LocalDrive>()
  #everTwoDrives = false
  #timer: NodeJS.Timeout | null = null
  #drained: ReadonlySet<DriveId> = new Set()
  /** The drives that an operator has declared lost, and that this node has already removed from drives.json. */
  #lost: ReadonlySet<DriveId> = new Set()
  #outOfUsePolling: { stop(): void } | null = null
  /** The running check of each drive, by path. The checks are separate, so a hung disk delays no other drive. */
  readonly #checks = new Map<string, Promise<void>>()
  /** The folder that is being removed. It gets no new drive meanwhile. */
  #leaving: string | null = null
  /** The running query for the region's drives. Drives that open together share it. */
  #listing: Promise<DriveRecord[]> | null = null

  constructor(options: LocalDrivesOptions) {
    super()
    this.#options = options
    for (const path of options.paths) this.#drives.set(path, unopened(path))
  }

  /** Tries to open each drive once. May be called again after an error. @throws AnvilError MetadataUnavailable */
  async start(): Promise<void> {
    // Query the database first. If it is down, the start fails before any drive is opened.
    this.#recoverKnownDrives(await this.#countDrives())
    await this.#readOutOfUse()
    await Promise.all(this.all.map((drive) => this.#check(drive)))
    this.#readStates(this.#stats())
    if (this.readable.length > 0) this.#warnOfUnlisted()
    this.#timer ??= setInterval(() => {
      const stats = this.#stats()
      // All checks of this round share one reading of drives.json.
      let known: KnownDrives | undefined
      const seen = { stats, known: () => (known ??= KnownDrives.load(this.#options.stateDir)) }
      for (const drive of this.all) if (drive.path !== this.#leaving) void this.#check(drive, seen)
      this.#readStates(stats)
    }, WATCH_MS)
    this.#outOfUsePolling ??= lookOnNews({
      news: this.#options.news,
      everyMs: () => OUT_OF_USE_EVERY_MS,
      look: () => this.#pollOutOfUse(),
    })
  }

  /**
   * Opens or creates the drive in a further folder. If that fails, the folder is not added, and the result has no
   * `driveId`, but a `reason`.
   */
  async add(path: string): Promise<LocalDrive> {
    const drive = unopened(path)
    await this.#check(drive)
    return drive
  }

  /** Closes and forgets the drive in a folder, unless `giveUp` throws. While that runs, the folder is left alone. */
  async remove(path: string, giveUp: () => Promise<void>): Promise<void> {
    this.#leaving = path
    try {
      await this.#checks.get(path)
      await giveUp()
      const drive = this.#drives.get(path)
      this.#drives.delete(path)
      KnownDrives.load(this.#options.stateDir).forget(path)
      this.emit('change')
      if (drive !== undefined && isOpen(drive)) await this.#options.native.closeDrive(drive.driveId!)
      await this.#options.early?.close(path)
    } finally {
      this.#leaving = null
    }
  }

  async #pollOutOfUse(): Promise<boolean> {
    try {
      await this.#readOutOfUse()
      return true
    } catch (error) {
      this.#options.logger.debug(
        { err: error },
        'the database could not be asked which drives are out of use, trying again',
      )
      return false
    }
  }

  async #readOutOfUse(): Promise<void> {
    const { metadata, nodeId, stateDir } = this.#options
    const { drained, lost, kinds } = await metadata.drives.outOfUse(nodeId)
    // When a drained drive is declared lost, it stays open for a moment. Keep it marked as drained, so that it gets no
    // new shards in that moment.
    this.#drained = new Set([...drained, ...lost.filter((driveId) => this.#drained.has(driveId))])
    for (const drive of this.all) {
      this.#noteDrained(drive)
      this.#noteKind(drive, kinds)
    }
    const fresh = lost.filter((driveId) => !this.#lost.has(driveId))
    if (fresh.length > 0) {
      // Remove the lost drives from drives.json, so that new drives can be created in their folders.
      const known = KnownDrives.load(stateDir)
      for (const { path, driveId } of known.all) if (fresh.includes(driveId)) known.forget(path)
    }
    this.#lost = new Set(lost)
  }

  #noteDrained(drive: LocalDrive): void {
    const drained = drive.driveId !== null && this.#drained.has(drive.driveId)
    if (drive.drained === drained) return
    drive.drained = drained
    this.#options.logger.info(
      { drive: drive.driveId, path: drive.path },
      drained ? 'drive is drained: it takes no new shards' : 'drive takes new shards again',
    )
    this.emit('change')
  }

  #noteKind(drive: LocalDrive, kinds: ReadonlyMap<DriveId, DriveKind>): void {
    const kind = drive.driveId === null ? undefined : kinds.get(drive.driveId)
    if (kind === undefined || drive.kind === kind) return
    drive.kind = kind
    this.emit('change')
  }

  /** Warns of known drives that are not in ANVIL_DATA_DIRS. An operator who edits the list may leave one out. */
  #warnOfUnlisted(): void {
    const { stateDir, logger } = this.#options
    for (const { path, driveId } of KnownDrives.load(stateDir).all) {
      if (this.#drives.has(path)) continue
      logger.warn(
        { path, drive: driveId },
        `the drive at ${path} is not in ANVIL_DATA_DIRS, so its data is missing: add its folder, ` +
          `or run ${command`anvil admin drive replace ${path}`} if it is gone for good`,
      )
    }
  }

  async stop(): Promise<void> {
    if (this.#timer !== null) clearInterval(this.#timer)
    this.#timer = null
    this.#outOfUsePolling?.stop()
    await waitAtMost(BACKGROUND_END_MS, Promise.all(this.#checks.values()))
    await Promise.all(this.all.filter(isOpen).map((drive) => this.#options.native.closeDrive(drive.driveId!)))
  }

  get all(): readonly LocalDrive[] {
    return [...this.#drives.values()]
  }

  /** Ids of the drives that can be read (online or full). */
  get readable(): DriveId[] {
    return this.all.filter((drive) => drive.state === 'online' || drive.state === 'full').map((drive) => drive.driveId!)
  }

  /** Whether the region has ever had at least two drives, according to the last database query. */
  get everTwoDrives(): boolean {
    return this.#everTwoDrives
  }

  /** Checks one drive, and opens it if it is offline. If a check is already running, returns that check. */
  #check(drive: LocalDrive, seen?: Seen): Promise<void> {
    const running =
      this.#checks.get(drive.path) ??
      this.#inspect(drive, seen)
        .catch((error: unknown) =>
          this.#options.logger.error(
            { err: error, path: drive.path },
            'the state of a drive could not be read, trying again',
          ),
        )
        .finally(() => this.#checks.delete(drive.path))
    this.#checks.set(drive.path, running)
    return running
  }

  async #inspect(drive: LocalDrive, seen: Seen | undefined): Promise<void> {
    if (seen !== undefined && drive.driveId !== null) {
      if (isOpen(drive) && seen.stats.get(drive.driveId)?.state === 'gone') await this.#closeVanished(drive)
      if (seen.known().at(drive.path) === undefined) await this.#closeReplaced(drive)
    }
    if (drive.state === 'offline') await this.#tryOpen(drive)
  }

  /**
   * Closes an open drive whose folder has disappeared. Writes to its open files would still succeed, but the written
   * data could never be read again.
   */
  async #closeVanished(drive: LocalDrive): Promise<void> {
    this.#set(drive, 'offline', 'its folder is gone: was the disk unmounted?')
    await this.#options.native.closeDrive(drive.driveId!)
  }

  /** Closes a drive that an operator has declared lost, so that its path may get a new drive. */
  async #closeReplaced(drive: LocalDrive): Promise<void> {
    const { native, logger } = this.#options
    logger.warn({ path: drive.path, drive: drive.driveId }, 'drive was declared gone for good')
    if (isOpen(drive)) await native.closeDrive(drive.driveId!)
    this.#set(drive, 'offline', 'declared gone for good')
    drive.driveId = null
  }

  /** Returns the drives of the region. */
  async #countDrives(): Promise<DriveRecord[]> {
    const registered = await this.#options.metadata.drives.list()
    this.#everTwoDrives = registered.length >= 2
    return registered
  }

  /** Fills a lost drives.json from the database, so that the folder of an unmounted disk gets no new drive. */
  #recoverKnownDrives(registered: readonly DriveRecord[]): void {
    const { stateDir, nodeId } = this.#options
    KnownDrives.recover(
      stateDir,
      registered.filter((drive) => drive.nodeId === nodeId && drive.state === 'active'),
    )
  }

  async #tryOpen(drive: LocalDrive): Promise<void> {
    const { native, deploymentId, logger, early } = this.#options
    try {
      const offered = await early?.offer(drive.path)
      const expected = await this.#prepare(drive)
      const taken = offered?.driveId === expected ? offered : null
      if (taken === null) await early?.close(drive.path)
      if (expected === null) return
      const { totalBytes, freeBytes } = bytesOf(await statfs(drive.path))
      drive.fileSystem = String((await stat(drive.path)).dev)
      const info =
        taken ??
        (await native.openDrive({
          path: drive.path,
          deploymentId,
          driveId: expected,
          reserveBytes: reserveBytes(totalBytes),
          ...this.#options.share?.([...new Set([...this.#drives.keys(), drive.path])]),
        }))
      const driveId = info.driveId as DriveId
      try {
        await this.#options.admit?.(driveId)
        await this.#register(drive, driveId, totalBytes)
      } catch (error) {
        // Close the drive again. An open drive holds a lock, which would make the next attempt to open it fail.
        if (taken === null) await native.closeDrive(driveId)
        throw error
      }
      early?.release(drive.path)
      drive.driveId = driveId
      drive.totalBytes = totalBytes
      drive.freeBytes = freeBytes
      this.#drives.set(drive.path, drive)
      this.#noteDrained(drive)
      this.#set(drive, 'online', '')
      logger.info(
        {
          drive: drive.driveId,
          path: drive.path,
          io: info.io,
          recoveredRecords: info.recoveredRecords,
          recoveryMs: info.recoveryMs,
        },
        'drive online',
      )
      this.emit('online', drive.driveId)
    } catch (error) {
      this.#set(drive, 'offline', describe(error))
    }
  }

  /** Records a drive in drives.json and in the database. This must happen before the drive takes its first shard. */
  async #register(drive: LocalDrive, driveId: DriveId, totalBytes: number): Promise<void> {
    const { path, fileSystem } = drive
    const { metadata, nodeId, stateDir } = this.#options
    KnownDrives.load(stateDir).remember(path, driveId)
    const kind = await detectKind(path)
    drive.kind = (await metadata.drives.register({ driveId, nodeId, path, totalBytes, fileSystem, kind })) ?? kind
    if (!this.#everTwoDrives) await this.#countDrives()
  }

  /**
   * Returns the id of the drive to open in this folder, or null if the drive must stay offline. If the folder is empty
   * or missing, and no drive is known at its path, creates a new drive there.
   */
  async #prepare(drive: LocalDrive): Promise<DriveId | null> {
    const { native, metadata, deploymentId, nodeId, stateDir, logger } = this.#options
    const { path } = drive
    const known = KnownDrives.load(stateDir)
    const registered = (): Promise<DriveRecord[]> =>
      (this.#listing ??= metadata.drives.list().finally(() => (this.#listing = null)))
    const verdict = await folderVerdict(path, await native.probeDrive(path), {
      deploymentId,
      nodeId,
      known,
      registered,
    })
    if (verdict.does === 'open') return verdict.driveId
    if (verdict.does === 'refuse') return this.#offline(drive, verdict.reason)
    // The drives that exist count first, and then the other folders in their order.
    const paths = new Set([...known.all.map((one) => one.path), ...this.#drives.keys(), path])
    const obstacle = [...paths].indexOf(path) < DRIVES_SEEN_BY_ALL ? '' : await this.#options.whyNoFurtherDrives?.()
    if (obstacle) return this.#offline(drive, obstacle)
    const driveId = randomId<DriveId>()
    await native.createDrive(path, deploymentId, driveId)
    logger.info({ drive: driveId, path }, 'new drive')
    this.emit('created', driveId, path)
    return driveId
  }

  #offline(drive: LocalDrive, reason: string): null {
    this.#set(drive, 'offline', reason)
    return null
  }

  #stats(): Seen['stats'] {
    return new Map(this.#options.native.driveStats().map((entry) => [entry.driveId, entry]))
  }

  #readStates(stats: Seen['stats']): void {
    for (const drive of this.#drives.values()) {
      const entry = drive.driveId === null ? undefined : stats.get(drive.driveId)
      if (entry === undefined || entry.state === 'gone' || drive.state === 'offline') continue
      drive.freeBytes = entry.freeBytes
      drive.totalBytes = entry.totalBytes
      const isBack = isUnusable(drive.state) && !isUnusable(entry.state)
      this.#set(drive, entry.state, entry.reason)
      if (!isBack) continue
      this.#options.logger.info({ drive: drive.driveId, path: drive.path }, 'drive online again')
      this.emit('online', drive.driveId!)
    }
    this.emit('measured')
  }

  #set(drive: LocalDrive, state: DriveState, reason: string): void {
    if (drive.state === state && drive.reason === reason) return
    drive.state = state
    drive.reason = reason
    // A folder that could not be added is no drive of this node. Only the operator who has tried gets the reason.
    if (!this.#drives.has(drive.path)) return
    if (state !== 'online')
      this.#options.logger.error(
        { path: drive.path, drive: drive.driveId, state },
        `drive ${drive.path} is ${state}${reason === '' ? '' : `: ${reason}`}`,
      )
    this.emit('state', drive)
    this.emit('change')
  }
}

const unopened = (path: string): LocalDrive => ({
  path,
  driveId: null,
  state: 'offline',
  reason: 'not opened yet',
  drained: false,
  totalBytes: 0,
  freeBytes: 0,
  fileSystem: '',
})

const isOpen = (drive: LocalDrive): boolean => drive.driveId !== null && drive.state !== 'offline'

/**
 * Whether a drive is open but cannot be used now. The node does not reopen such a drive, because the drive may recover
 * by itself.
 */
const isUnusable = (state: DriveState): boolean => state === 'failed' || state === 'hung'

function describe(error: unknown): string {
  const text = error instanceof Error ? error.message.replace(/^\[\w+\]\s*/, '') : String(error)
  const kind = nativeErrorKind(error)
  return kind === 'DriveLocked' ? `is in use by another Anvil: ${text}` : text
}

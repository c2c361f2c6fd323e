/**
 * The metadata mirror of a running node: its backups, its status, and what it asks of garbage collection. README.md has
 * the overview.
 */
import { AdminError } from '../../shared/admin-error.ts'
import type { DeploymentId, DriveId, NodeId } from '../../shared/ids.ts'
import { GIB, MIB } from '../../shared/limits.ts'
import type { Damage } from '../../shared/native.ts'
import { callKind } from '../cluster/calls.ts'
import type { ReachableDrive } from '../cluster/cluster-drives.ts'
import { reserveBytes } from '../cluster/drives/local-drives.ts'
import type { ObjectMetadata } from '../metadata/contract.ts'
import { writeSystemBlobs } from '../objects/system-blobs.ts'
import type { PlacementGroups } from '../placement/groups.ts'
import { withClient } from '../postgres/connection.ts'
import { STANDBY } from '../postgres/embedded/settings.ts'
import { recoveryKey } from '../secrets/recovery-kit.ts'
import type { BackgroundTask } from '../tasks/background.ts'
import { MAX_RATE_KBPS, withBaseBackup } from './backups/base-backup.ts'
import { clusterServer, identityOf } from './backups/cluster-backups.ts'
import { DamagedWal } from './backups/damaged-wal.ts'
import { loneCoverage } from './backups/lone-backups.ts'
import { metadataBackups, type BackupServer, type MetadataBackups } from './backups/metadata-backups.ts'
import { replayTask, type HeldLog } from './backups/replay-task.ts'
import { newestOf, noteGap, sinceLastDefect, type BackupOrigin } from './backups/stored-backups.ts'
import type { MirrorHost } from './host.ts'
import type { ClusterPlan } from './log/keeper.ts'
import type { MirrorLogs } from './log/logs.ts'
import { loneLog, type LoneLog } from './log/lone-log.ts'
import { hostsWithoutSsds, mirrorSize } from './log/quorum.ts'
import { caughtUp } from './log/receiver.ts'
import { setsOf } from './log/roster.ts'
import { readRoster } from './log/roster-table.ts'
import { loginOf } from './log/server-facts.ts'
import { isHeldSinceConversion } from './log/timelines.ts'
import type { DatabasePlace } from './place/database-place.ts'
import type { StandbyReport, Standbys } from './standby/standbys.ts'
import { clusterVerdicts, replayedMs, withReplay, type DatabaseVerdict, type Verdicts } from './verdicts.ts'

export interface MetadataMirrorOptions {
  node: MirrorHost
  place: DatabasePlace
  logs: MirrorLogs
  standbys: Pick<Standbys, 'report' | 'refresh'>
  deploymentId: DeploymentId
  metadata: ObjectMetadata
  groups: PlacementGroups
  /** The drives of the region that can be read. */
  reachable(): readonly ReachableDrive[]
  /** The nodes that are alive and are not stopping, with the ids of their processes. */
  running(): ClusterPlan['candidates']
}

/** The mirror on this node's own drives. */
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
  /** When a test replay has shown that the mirror can be restored. null if none has done so recently. */
  replayedMs: number | null
  /** Why the last test replay has failed, or ''. */
  replayFailure: string
  /** For scripts of the first release. A node without the embedded Postgres has no such status. */
  embedded: true
  /**
   * The backups, newest first, as the first release showed its exports. null if the mirror is turned off. `periodMs` is
   * 0, because every commit is copied at once.
   */
  exports: { periodMs: 0; stored: { id: string; exportedMs: number; storedMs: number; bytes: number }[] } | null
}

/** `host` is null for the operator's server. */
export type Primary = StandbyReport & { host: NodeId | null }

/** Stores a backup now, if the node is the one that makes them. */
const STORE = callKind<null, { exportedMs: number; bytes: number } | null>('mirror/store', 24 * 3_600_000)

/** The maximum size of one blob of a backup. A larger backup is split into several blobs. */
const MAX_BLOB_BYTES = 4 * GIB
/**
 * A drive counts as nearly full this many bytes before it would refuse data. The margin is larger than one segment file
 * (a file that holds many shards), because a drive allocates such a file in one step.
 */
const LARGE_SHARD_BYTES = 128 * MIB
/** How old the last look at the servers may be for a status. */
const FRESH_MS = { mirrored: 1000, unmirrored: 10_000 }
const ONE_COPY =
  'there is only one copy of the metadata, on the disk of ANVIL_STATE_DIR: no drive holds its log and a backup'

export class MetadataMirror {
  readonly backups: MetadataBackups
  readonly tasks: readonly BackgroundTask[]
  /** The recovery key, if this start has generated it. The node then prints it once. */
  newRecoveryKey: string | null = null
  readonly #options: MetadataMirrorOptions
  readonly #lone: LoneLog
  readonly #damagedWal = new DamagedWal()
  /** The embedded Postgres, while no watch looks at it. */
  #embedded: { origin: BackupOrigin; systemId: string } | null = null
  #hasPeers = false
  #isStarted = false
  /** Whether the embedded Postgres has started without a mirror. */
  #isSkipped = false
  #lateStart: Promise<void> = Promise.resolve()
  #lastShortMs = 0

  constructor(options: MetadataMirrorOptions) {
    const { node, place, logs, metadata, groups, deploymentId } = options
    const { native, logger } = node
    this.#options = options
    this.#lone = loneLog({
      node,
      postgres: () => (this.#wanted() === 0 ? null : place.embedded),
      receiver: logs.regional.receiver,
      commits: logs.regional.machine.lone,
      chooseDrives: () => this.#chooseDrives(),
      isStarted: () => this.#isStarted,
    })
    const drives = (): ReachableDrive[] => this.#usable()
    this.backups = metadataBackups({
      metadata,
      logger,
      list: logs.list,
      servers: () => this.#servers(),
      restorableSinceMs: () => this.restorableSinceMs(),
      write: (bytes) => writeSystemBlobs({ native, groups, metadata, drives, maxBlobBytes: MAX_BLOB_BYTES }, bytes),
    })
    this.tasks = [this.backups.task, replayTask({ node, logs, backups: this.backups, held: () => this.#heldLogs() })]
    logs.late = { deploymentId, plan: () => this.#plan(), loneCopies: () => this.#wanted() }
    node.calls.handle(STORE, async () => {
      const made = this.#servers().length === 0 ? [] : await this.backups.store()
      if (made.length === 0) return null
      return { exportedMs: made[0]!.storedMs, bytes: made.reduce((sum, { bytes }) => sum + bytes, 0) }
    })
  }

  /**
   * Call this when the node has found its peers. From then on, a commit of an embedded Postgres is acknowledged only
   * when it is on the drives. If that cannot begin, the node still runs, and `verdicts()` reports the problem.
   */
  async start(): Promise<void> {
    const { node, place, logs } = this.#options
    this.#hasPeers = true
    if (place.host === null || node.cluster.content !== null) await logs.look()
    if (place.embedded !== null) await this.#startEmbedded()
    this.#isStarted = true
    if (place.host !== null) this.#lone.watch()
  }

  /**
   * Call this when the running node has got a further drive. A node that had too few drives for a mirror starts it now.
   * @returns whether it has done so
   */
  async driveAdded(): Promise<boolean> {
    if (!this.#isSkipped || this.#options.logs.isWatching || this.#wanted() === 0) return false
    this.#isSkipped = this.#isStarted = false
    this.#lateStart = this.#lone.stop().then(() => this.start())
    await this.#lateStart
    return true
  }

  /** Stops the mirror. Call it before the drives are closed. */
  async stop(): Promise<void> {
    this.#isSkipped = false
    // The caller of `driveAdded` gets the error of a late start.
    await Promise.allSettled([this.#lateStart])
    await this.#lone.stop()
    await this.#options.logs.each((watch) => watch.leave())
  }

  /** The state of the mirror on this node's drives, or null if this node does not run the embedded Postgres. */
  status(): MirrorStatus | null {
    const { node, place, logs } = this.#options
    if (place.embedded === null) return null
    const held = this.#held()
    const wanted = this.#isAlone() ? this.#wanted() : logs.regional.state!.roster.drives_per_host
    const stored = logs.list.stored.map(({ blobs, storedMs, bytes }) => ({
      id: blobs[0]?.blobId ?? '',
      exportedMs: storedMs,
      storedMs,
      bytes,
    }))
    return {
      wanted,
      drives: held,
      onOtherDisks: node.drives.open().some((one) => held.includes(one.driveId!) && !node.drives.isOnStateDisk(one)),
      restorableSinceMs: sinceLastDefect(logs.list.stored).at(-1)?.storedMs ?? null,
      backupMs: logs.list.stored[0]?.storedMs ?? null,
      replayedMs: held.length === 0 ? null : replayedMs(logs.list.stored[0], node.config),
      replayFailure: logs.list.stored[0]?.replay?.failure ?? '',
      embedded: true,
      exports: wanted === 0 ? null : { periodMs: 0, stored },
    }
  }

  /** Looks at the servers, unless the last look is recent. */
  async refresh(): Promise<void> {
    const { logs, standbys } = this.#options
    const { state, lookedMs, failure } = logs.regional
    const freshMs = FRESH_MS[state === null ? 'unmirrored' : 'mirrored']
    const isStale = logs.isWatching && failure === '' && performance.now() - lookedMs > freshMs
    await Promise.all([isStale ? logs.look() : null, standbys.refresh()])
  }

  /** Asks which hosts have a standby of the operator's server. */
  async refreshRestoreHosts(): Promise<void> {
    if (this.#options.place.host === null) await this.#options.standbys.refresh()
  }

  /** Where the regional database runs, and its standbys. null if it can have none. */
  primary(): Primary | null {
    const { node, place, standbys } = this.#options
    const mayHaveStandbys = place.host === null ? this.#isOn() : node.cluster.nodeIds.length > 0
    return mayHaveStandbys ? { host: place.host, ...standbys.report } : null
  }

  /** What protects each database, as of the last look. */
  verdicts(): Verdicts {
    const { node, place, logs, reachable } = this.#options
    if (!this.#isAlone()) return clusterVerdicts({ node, place, logs, drives: reachable() })
    const drives = this.#lone.commitsWait() ? this.#held().length : 0
    const lone: DatabaseVerdict = {
      protection: drives === 0 ? 'one copy' : `mirrored on ${drives} of this host's drives`,
      hostsMayFail: 0,
      warning: this.#isStarted && this.#wanted() > 0 && drives === 0 ? ONE_COPY : '',
    }
    const others = this.#options.running().length > 1
    const warning = lone.warning || (others ? 'the metadata is on one host only: its loss would lose every object' : '')
    const regional = withReplay({ ...lone, warning, weakness: this.#loneWeakness() }, 'the metadata', {
      newest: logs.list.stored[0],
      isHeld: drives > 0,
      config: node.config,
    })
    return { regional, global: { ...lone, protection: regional.protection, warning: '' } }
  }

  /** Why a mirrored database cannot be used now, or ''. */
  obstacle(): string {
    const { logs, node } = this.#options
    return logs.regional.state !== null || node.cluster.lockedBy !== null ? logs.obstacle : ''
  }

  /** Whether the mirror needs no drained drive. */
  isMirrored(): boolean {
    const { node, logs } = this.#options
    if (!this.#isStarted) return false
    if (this.#isAlone()) return this.#held().length >= Math.min(this.#wanted(), node.drives.walDrives().length)
    const unfit = this.#plan()!.unfit
    const { regional, global } = this.verdicts()
    const isOnDrained = logs.mirrored.some(({ state }) => state!.roster.members.some((one) => unfit.has(one)))
    return !this.#isOn() || (!isOnDrained && regional.warning === '' && global.warning === '')
  }

  /**
   * Returns the earliest time to which a restore must be possible. Data that was deleted after that time stays on the
   * drives. While a drive is nearly full, the result is the current time, so that all deleted data can be removed. Free
   * space matters more than the ability to restore an earlier moment.
   */
  restorableSinceMs(): number {
    const { node, place, reachable } = this.#options
    if (!this.#isOn()) return place.host === null ? Number.MAX_SAFE_INTEGER : Date.now()
    // The state `full` alone is not enough: a drive already refuses large shards before it reaches that state.
    const isShort = ({ state, freeBytes, totalBytes }: ReachableDrive): boolean =>
      state === 'full' || freeBytes < 1.25 * reserveBytes(totalBytes) + LARGE_SHARD_BYTES
    if (reachable().some(isShort)) this.#lastShortMs = Date.now()
    return Math.max(this.#lastShortMs, Date.now() - node.config.undeleteMs)
  }

  /**
   * Returns the reason why shards of deleted objects must not be removed now, or '' if removing them is safe. It is
   * unsafe while the mirror does not work, because a restore could bring the deleted objects back.
   */
  removalRisk(): string {
    const { place, logs, reachable } = this.#options
    if (!this.#isStarted)
      return place.host === null ? '' : 'the node is starting, and the drives do not hold the metadata yet'
    // If a drive is full, allow the removal of shards even without a working mirror. Otherwise no space could ever be
    // freed on that drive.
    if (!this.#isOn() || reachable().some(({ state }) => state === 'full')) return ''
    if (this.#isAlone()) return this.verdicts().regional.warning === ONE_COPY ? ONE_COPY : ''
    const { regional } = logs
    return regional.state?.roster.members.some((one) => regional.isLive(one)) ? '' : 'no node receives the metadata'
  }

  /** Call this for each damaged shard. If it is WAL that the newest backup needs, a new backup becomes due. */
  damaged(damage: Damage): void {
    if (this.#isAlone()) this.#damagedWal.add(damage)
    else for (const { receiver } of this.#options.logs.mirrored) receiver.damaged(damage)
  }

  /** Stores a backup on the drives now, for `anvil admin metadata store-export`. @throws AdminError */
  async storeBackup(): Promise<{ exportedMs: number; bytes: number }> {
    const { node, place, logs } = this.#options
    await this.refresh()
    if (!this.#isOn())
      throw new AdminError(
        place.host === null && logs.regional.state === null
          ? 'this node uses a Postgres of your own: back that up with its own tools, or use `anvil admin metadata export`'
          : 'this node keeps no copies of its metadata on the drives: ' +
              'set ANVIL_METADATA_COPIES, or use `anvil admin metadata export`',
      )
    for (const nodeId of place.host === null ? [node.nodeId, ...logs.regional.state!.roster.members] : [place.host]) {
      const made = await node.calls.call(nodeId, STORE, null)
      if (made !== null) return made
    }
    throw new AdminError('no node makes backups of the metadata at the moment: try again')
  }

  async #startEmbedded(): Promise<void> {
    const { node, place, logs, metadata } = this.#options
    const { native, config, drives, logger } = node
    // The mirror is turned off, but the drives may still hold an older mirror. Record on them that it is incomplete
    // from now on, so that a restore knows that commits are missing.
    this.#isSkipped = this.#wanted() === 0
    if (this.#isSkipped) return noteGap(native, drives.readable())
    const { key, isNew } = recoveryKey(config.stateDir)
    if (isNew) this.newRecoveryKey = key
    try {
      if (!logs.isWatching) {
        const [roster, login] = await withClient(
          place.servers.regional,
          async (client) => [await readRoster(client, 'regional'), loginOf(client, false)] as const,
        )
        const { log_id: log, epoch } = roster
        const { systemId } = await metadata.database.identity()
        this.#embedded = { systemId, origin: { log, holds: 'both', epoch, own: null } }
        logs.list.stored = logs.list.merged()
        this.#chooseDrives()
        await logs.regional.receiver.run({
          ...login,
          log,
          slot: STANDBY,
          backup: newestOf(logs.list.stored, log)?.start,
        })
      }
      await caughtUp(place.servers.regional, logs.regional.receiver)
      await this.#lone.check()
      if (!isHeldSinceConversion(place.current, logs.regional.receiver.status())) await this.backups.ensure()
    } catch (error) {
      // Log the error, but continue without a working mirror. The cause may be full drives, and the node must start
      // even then, so that users can delete objects to free space.
      logger.error(
        { err: error },
        'there is only one copy of the metadata for now: its log or a backup could not be written to the drives',
      )
      await noteGap(native, drives.readable())
    }
  }

  #chooseDrives(): void {
    const { node, logs } = this.#options
    if (logs.isWatching || this.#embedded === null) return
    const [{ log }, copies] = [this.#embedded.origin, this.#wanted()]
    const holders = logs.regional.receiver.status()?.copies ?? []
    node.native.setWalDrives(log, node.drives.candidates(log, holders, copies), copies, true)
  }

  /** Whether this node runs the embedded Postgres, and no commit waits for another host. */
  #isAlone(): boolean {
    const { node, place, logs } = this.#options
    const { state } = logs.regional
    return (
      place.embedded !== null &&
      (state === null ||
        setsOf(state.roster)
          .flat()
          .every((one) => one === node.nodeId))
    )
  }

  #loneWeakness(): string {
    if (!this.#isStarted) return ''
    if (this.#wanted() === 0)
      return this.#options.node.config.metadataCopies === 0
        ? 'the metadata has only one copy, because the mirror is off (ANVIL_METADATA_COPIES)'
        : 'the metadata has only one copy and no mirror, because the only drive is on the disk of ANVIL_STATE_DIR'
    return this.status()!.onOtherDisks ? '' : 'the metadata and all its mirrors are on the disk of ANVIL_STATE_DIR'
  }

  #isOn(): boolean {
    return this.#isAlone() ? this.#wanted() > 0 : (this.#options.logs.regional.state?.roster.wanted_quorum ?? 0) > 0
  }

  /** How many drives of this host should hold the log while it is alone. 0 turns the mirror off. */
  #wanted(): number {
    const { node, groups } = this.#options
    const { config, drives, cluster } = node
    if (config.metadataCopies !== null) return config.metadataCopies
    // Keep no mirror if the only drive is on the same disk as the database, because both would be lost together.
    // Otherwise, use one more drive than the erasure code has parity shards (`m`). Full drives count here too, because
    // they still accept the WAL. A mirror that runs goes on when drives are removed.
    const isPointless =
      this.#embedded === null &&
      cluster.content === null &&
      drives.all().length < 2 &&
      drives.open().every(drives.isOnStateDisk)
    return isPointless ? 0 : (groups.codeOf(this.#usable())?.m ?? 0) + 1
  }

  /** The drives that may store backups: those that are online or full, and are not being emptied by a drain. */
  #usable(): ReachableDrive[] {
    return this.#options.reachable().filter(({ state }) => state !== 'drained')
  }

  /** This node's drives that hold the complete log since the newest backup. */
  #held(): DriveId[] {
    const { logs } = this.#options
    const status = logs.regional.receiver.status()
    const [newest] = logs.list.stored
    if (status === null || newest?.start.timeline !== status.timeline || newest.defect !== undefined) return []
    return status.copies.filter(({ since }) => since <= newest.start.position).map(({ driveId }) => driveId as DriveId)
  }

  #heldLogs(): HeldLog[] {
    const { node, place, logs } = this.#options
    if (!this.#isStarted || !this.#isOn() || this.obstacle() !== '') return []
    if (this.#isAlone())
      return this.#held().length === 0 ? [] : [{ source: logs.regional, newest: logs.list.stored[0]!, rank: 0 }]
    const verdicts = this.verdicts()
    return logs.mirrored.flatMap((watch) => {
      // The host of the database has enough to do.
      const holders = (verdicts[watch.side].receivers ?? []).toSorted(
        (a, b) => Number(a === place.host) - Number(b === place.host),
      )
      const rank = holders.indexOf(node.nodeId)
      return rank < 0 ? [] : [{ source: watch, newest: newestOf(logs.regional.backups, watch.log)!, rank }]
    })
  }

  #plan(): ClusterPlan | null {
    const { node, groups, running } = this.#options
    if (!this.#hasPeers) return null
    const usable = this.#usable()
    const fit = new Set(usable.map(({ nodeId }) => nodeId))
    const drained = this.#options.reachable().filter(({ nodeId }) => !fit.has(nodeId))
    const size = mirrorSize(usable, groups.codeOf(usable), node.config.metadataCopies)
    return {
      size,
      slow: node.drives.prefersSsd() ? hostsWithoutSsds(usable, size) : new Set(),
      candidates: running().filter(({ nodeId }) => fit.has(nodeId)),
      unfit: new Set(drained.map(({ nodeId }) => nodeId)),
    }
  }

  #servers(): BackupServer[] {
    const { node, place, logs } = this.#options
    const { regional } = logs
    if (!this.#isOn() || (logs.isWatching && (!regional.isKeeper || logs.obstacle !== ''))) return []
    if (!this.#isAlone()) return logs.mirrored.flatMap((watch) => clusterServer(this.#options, watch))
    const status = regional.receiver.status()
    // The node is starting, and does not know yet how much of the WAL the drives hold.
    if (status === null || status.timeline === 0) return []
    const state = {
      ...node,
      status,
      drives: node.drives.walDrives(),
      copies: this.#wanted(),
      damagedWal: this.#damagedWal,
    }
    return [
      {
        ...(regional.state === null ? this.#embedded! : identityOf(this.#options, regional)),
        ...loneCoverage(state),
        withBackup: (work) => withBaseBackup(place.servers.regional, MAX_RATE_KBPS, work),
      },
    ]
  }
}

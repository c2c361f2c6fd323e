/**
 * Maintenance: all background work of a node, started and stopped together. docs/internals/maintenance.md explains each
 * task.
 *
 *     repair/       data that could be protected better: damaged and missing shards, lost drives, scrubbing
 *     check/        the check of the whole region that an operator begins
 *     collection/   data that nobody needs: garbage, orphans, expired objects and uploads, empty placement groups
 *     backups/      backups of the embedded Postgres on the drives, and what a restore needs
 *     inventories/  lists of what buckets hold, written into other buckets
 *     replication/  sends objects to the stores that their buckets are replicated to
 *     notifications/  sends events of objects to the targets that their buckets name
 *
 * Rules:
 * - Every removal asks the removal guard first (rule `lesser-database`,
 *   test/integration/maintenance/removal-guard.test.ts).
 * - Two nodes that do the same work at once lose nothing (rule `safe-twice`,
 *   test/integration/maintenance/races.test.ts). So sharing out the work (shares.ts, one-at-a-time.ts) saves effort,
 *   and safety does not depend on it.
 * - A node that is away for a while costs no placement group, and no data moves (rule `away-is-not-gone`,
 *   groups-upkeep.test.ts there).
 * - Only a closed group that nothing names is deleted (rule `empty-groups`, empty-groups.test.ts there).
 * - A notification is sent at least once, those of a key in their order, and no target waits for another
 *   (test/e2e/notifications.test.ts).
 * - One tenant's failing or huge work does not stop that of others (tenant-turns.ts,
 *   test/integration/maintenance/tenant-shares.test.ts).
 * - A round that fails is tried again and never ends the node (background.ts).
 *
 * To add a task: a function in one of the folders that returns a `BackgroundTask`, and a line in `tasks` below. Keep a
 * round short, since a stop waits for it, and count what it does with `count`. Wrap it in `alone` if one node is
 * enough. If it removes anything, read docs/internals/durability.md first.
 */
import { databaseOf, type DriveId, type PgId } from '../../shared/ids.ts'
import type { Journal } from '../../shared/journal.ts'
import type { Logger } from '../../shared/logger.ts'
import type { RegionNews } from '../../shared/region-news.ts'
import type { Damage, Native } from '../../shared/native.ts'
import type { NotificationTarget } from '../../shared/s3/notification-target.ts'
import type { Directory } from '../directory/contract.ts'
import type { ObjectMetadata } from '../metadata/contract.ts'
import type { ObjectStore } from '../objects/contract.ts'
import type { Importer } from '../features/imports/contract.ts'
import type { ReplicaTargets } from '../features/replication/contract.ts'
import type { PlacementGroups } from '../placement/groups.ts'
import { type BackgroundTask, BackgroundWork, pauseAmong, type TaskStatus } from '../tasks/background.ts'
import { bucketImports } from '../features/imports/task.ts'
import { bucketMoves, type BucketMoveOptions } from './moves/bucket-moves.ts'
import { bucketSizes } from './bucket-sizes.ts'
import { bucketDeletions } from './collection/bucket-deletions.ts'
import type { ClusterView } from '../tasks/cluster-view.ts'
import { regionCheck } from './check/region-check.ts'
import { compaction, scrubbing, type Scrubbing } from './repair/drive-upkeep.ts'
import { uploadExpiry } from './collection/expired-uploads.ts'
import { garbageCollection } from './collection/gc.ts'
import { groupUpkeep } from './collection/groups-upkeep.ts'
import { lifecycle } from '../features/lifecycle/task.ts'
import { drains } from './moves/drains.ts'
import { inventories } from '../features/inventories/task.ts'
import { inventory, type Inventory } from './repair/missing-shards.ts'
import { type MoveOptions, moveShards, shardMoves } from './moves/moves.ts'
import { delivery } from '../features/notifications/task.ts'
import { senderTo } from '../features/notifications/sender.ts'
import { waitingNotifications } from '../features/notifications/waiting.ts'
import { MoveFigures, type MovingData } from './moves/move-figures.ts'
import { Pace, type WrittenAhead } from '../tasks/pace.ts'
import { repairProgress } from './repair/repair-progress.ts'
import { oneAtATime } from '../tasks/one-at-a-time.ts'
import { orphanCollection } from './collection/orphans.ts'
import { rebalancing } from './moves/rebalancing.ts'
import { reencoding } from './moves/reencoding.ts'
import { RemovalGuard } from './collection/removal-guard.ts'
import { DamageReports, shardRepair } from './repair/repair.ts'
import { usableDrives } from './repair/usable-drives.ts'
import { remembered } from '../tasks/remembered.ts'
import { remoteOwners } from '../features/other-stores/remote-owners.ts'
import { replication, type ReplicationLag } from '../features/replication/task.ts'
import { strayQueues } from '../features/replication/stray-queues.ts'
import { ownPartition } from '../tasks/partitions.ts'

/** Within this time, orphan collection has usually checked all drives. */
const ORPHANS_FOUND_MS = 300_000

const STATES_TTL_MS = 4000

export interface MaintenanceOptions {
  native: Native
  /**
   * Which of the region's databases `metadata` is. Each has background work of its own, which leaves alone what belongs
   * to others. What concerns drives alone is done with that of the first. @default 0
   */
  database?: number
  /** What this host has written for repair, drains and rebalancing, whichever database the work is for. */
  written?: WrittenAhead
  metadata: ObjectMetadata
  directory: Directory
  store: ObjectStore
  importer: Importer
  replicaTargets: ReplicaTargets
  region: string
  groups: PlacementGroups
  logger: Logger
  journal: Journal
  cluster: ClusterView
  /** Tells when the region has no work. @default background work never rests */
  news?: RegionNews
  inUse(): Promise<ReadonlySet<PgId>>
  /** Renews this node's lease now, because background work waits for what nodes publish with it. */
  publishNow(): void
  /** Called when placement groups were sealed: no thread may begin uploads in them. */
  groupsSealed(ids: ReadonlySet<PgId>): void
  /** Called with how far the slots of a large cluster have taken turns. */
  turned(turns: number): void
  /** Called when this node has changed a group's row, to tell the others. */
  groupChanged(pgId: PgId): void
  /** Moves buckets between the databases of the region. Set for the first database only. @default no bucket moves */
  bucketMoves?: Pick<BucketMoveOptions, 'directory' | 'databases'>
  /** Backups of the embedded Postgres on the drives; null if the operator runs the Postgres servers. */
  backups: BackgroundTask | null
  notificationTargets: readonly NotificationTarget[]
  /** Notifications that may wait for a target. */
  notificationsKept: number
  /** Data that was deleted later than this is kept for now. undefined: nothing is kept. */
  deletedBeforeMs?: () => number
  /** Why removals must wait: a commit that they rely on could still be lost. '' if it could not. */
  atRisk?: () => string
  /** Whether the drives that are not drained hold enough copies of the embedded Postgres. @default always */
  metadataIsCopied?: () => boolean
  periods: MaintenancePeriods
  /**
   * Drives are evened out when they are further apart than this share of their size. 0: only when an operator wants it.
   */
  rebalanceAt: number
}

export interface MaintenancePeriods {
  /**
   * Within this time, every live byte is read and verified once, and every drive is asked for the shards that it should
   * have.
   */
  scrubMs: number
  /** Younger records are not suspected to be orphans. */
  orphanAgeMs: number
  /** How long a node or drive must have been gone before its data is rebuilt elsewhere. */
  repairDelayMs: number
  /** A day of lifecycle rules and inventories. */
  lifecycleDayMs: number
}

export interface Maintenance {
  /**
   * Starts the tasks. Call it after the node has found its peers: until then, it takes all placement groups for its own
   * share.
   */
  start(): void
  status(): {
    tasks: readonly TaskStatus[]
    damage: Record<string, number>
    removalPaused: string
    moving: MovingData[]
    replicating: readonly ReplicationLag[]
  }
  /** Reasons why data cannot be protected better, a line each for people. */
  warnings(): string[]
  /** Call this for each damaged shard of this database that is found. */
  damaged(one: Damage): void
  /** Call this when a drive has come online. Work that waits for it starts now. */
  driveOnline(): void
  scrubNow(): void
  /** Starts the next round of every task now. */
  runNow(): void
  confirmRemoval(): Promise<void>
  stop(): Promise<void>
}

export function createMaintenance(options: MaintenanceOptions): Maintenance {
  const {
    native,
    database = 0,
    written,
    metadata,
    directory,
    store,
    importer,
    replicaTargets,
    region,
    groups,
    logger,
    journal,
    cluster,
    news,
    inUse,
    publishNow,
    groupsSealed,
    turned,
    groupChanged,
    backups,
    notificationTargets,
    notificationsKept,
    deletedBeforeMs,
    atRisk,
    metadataIsCopied = () => true,
    periods,
    rebalanceAt,
  } = options
  const drives = (): DriveId[] => cluster.local()
  const reachable = (): DriveId[] => cluster.reachable()
  const nodes = (): number => cluster.nodes().length
  const delayMs = periods.repairDelayMs
  const alone = (task: BackgroundTask, able?: () => boolean): BackgroundTask =>
    oneAtATime(task, { metadata, holder: cluster.processId, able, nodes })
  const work = new BackgroundWork(logger, nodes, news)
  const isOwn = ({ pgId }: { pgId: number }): boolean => databaseOf(pgId) === database
  /** Only the buckets of this database. */
  const ownBuckets: Pick<Directory, 'configuredBuckets' | 'bucket' | 'bucketWithId' | 'configureBucket'> = {
    configuredBuckets: async (...asked) =>
      (await directory.configuredBuckets(...asked)).filter(({ databaseNumber }) => databaseNumber === database),
    bucket: (name) => directory.bucket(name),
    async bucketWithId(id) {
      const bucket = await directory.bucketWithId(id)
      return (bucket?.database?.number ?? 0) === database ? bucket : null
    },
    configureBucket: (...change) => directory.configureBucket(...change),
  }
  const guard = new RemovalGuard({ native, database, metadata, drives, atRisk, journal })
  const damage = new DamageReports(metadata, logger)

  const scrub = scrubbing({ native, drives, periodMs: periods.scrubMs })
  const missed = inventory({
    native,
    database,
    metadata,
    drives,
    periodMs: periods.scrubMs,
    report: (one) => damage.add(one),
  })
  const pace = new Pace(metadata, { ahead: written, nodes })
  const figures = new MoveFigures()
  const repair = shardRepair({
    native,
    metadata,
    groups,
    logger,
    drives: reachable,
    share: () => ownPartition(cluster),
    pace,
  })
  // Moves, re-encoding and their progress read the same rows every few seconds. An old identity is safe: if the
  // database has changed since, the work fails.
  const ttlMs = (): number => pauseAmong(nodes(), STATES_TTL_MS)
  const withStates = {
    ...metadata,
    database: { identity: remembered(ttlMs, () => metadata.database.identity()) },
    nodes: { list: remembered(ttlMs, () => metadata.nodes.list()) },
    drives: { list: remembered(ttlMs, () => metadata.drives.list()) },
  }
  const reencode = reencoding({ native, metadata: withStates, groups, cluster, logger, delayMs, pace })
  const moving: MoveOptions = {
    native,
    metadata: withStates,
    groups,
    cluster,
    logger,
    delayMs,
    pace,
    moved: groupChanged,
    noRoom: (pgId) => reencode.noRoom.has(pgId),
  }
  const moves = shardMoves(moving)
  const repairing = repairProgress({
    metadata: withStates,
    groups,
    cluster,
    journal,
    figures,
    delayMs,
    noRoom: reencode.noRoom,
  })
  const waiting = waitingNotifications({
    metadata,
    directory,
    region,
    targets: notificationTargets,
    limit: notificationsKept,
    logger,
  })
  const replicating = replication({
    metadata,
    directory: {
      configuredBuckets: (...asked) => ownBuckets.configuredBuckets(...asked),
      bucketWithId: (id) => directory.bucketWithId(id),
    },
    region,
    store,
    importer,
    replicaTargets,
    holder: cluster.processId,
    logger,
  })
  const tasks = [
    groupUpkeep({
      metadata,
      groups,
      cluster,
      journal,
      delayMs: periods.repairDelayMs,
      inUse,
      groupsSealed,
      turned,
      changed: groupChanged,
      database: () => guard.database(),
      emptyForMs: periods.orphanAgeMs + ORPHANS_FOUND_MS,
    }),
    usableDrives({ metadata, cluster, delayMs, journal }),
    repair,
    moves,
    reencode,
    alone(
      drains({
        metadata,
        groups,
        cluster,
        logger,
        journal,
        figures,
        delayMs,
        noRoom: repairing.noRoom,
        metadataIsCopied,
      }),
      () => drives().length > 0,
    ),
    repairing,
    alone(
      rebalancing({ metadata, groups, cluster, logger, journal, figures, delayMs, beginAt: rebalanceAt }),
      () => drives().length > 0,
    ),
    alone(
      garbageCollection({ native, metadata, groups, guard, logger, drives: reachable, deletedBeforeMs }),
      () => drives().length > 0,
    ),
    orphanCollection({
      native,
      metadata,
      groups,
      guard,
      drives,
      reachable,
      isOwn,
      nodes,
      minAgeMs: periods.orphanAgeMs,
      processId: cluster.processId,
      deletedBeforeMs,
      takeBack: async (move, progress, signal) =>
        moveShards(moving, move, await metadata.database.identity(), progress, signal),
    }),
    ...(database === 0 ? [compaction({ native, drives }), scrub] : []),
    missed,
    regionCheck({ native, metadata, cluster, journal, isOwn, scrub: () => hurry(scrub) }),
    alone(uploadExpiry(metadata)),
    alone(lifecycle({ metadata, directory: ownBuckets, region, logger, dayMs: periods.lifecycleDayMs })),
    alone(inventories({ metadata, directory: ownBuckets, store, region, logger, dayMs: periods.lifecycleDayMs })),
    alone(bucketDeletions(metadata, directory)),
    alone(strayQueues({ metadata, directory })),
    bucketImports({ metadata, directory: ownBuckets, region, importer, cluster, logger, journal }),
    ...(database === 0 ? [alone(remoteOwners({ directory, region, importer, replicaTargets, logger }))] : []),
    ...(options.bucketMoves === undefined
      ? []
      : [alone(bucketMoves({ ...options.bucketMoves, native, region, pace, logger, journal }))]),
    alone(bucketSizes({ metadata, directory, region, database })),
    ...(backups === null ? [] : [backups]),
    ...notificationTargets.map((target) =>
      delivery({ metadata, directory, region, target, logger, holder: cluster.processId, sender: senderTo(target) }),
    ),
    waiting,
    replicating,
  ]
  function hurry(task: Scrubbing | Inventory): void {
    task.hurry()
    work.wake(task.name)
  }

  return {
    start: () => tasks.forEach((task) => work.start(task)),
    status: () => ({
      tasks: work.status,
      damage: { ...damage.counters },
      removalPaused: guard.reason,
      moving: figures.all,
      replicating: replicating.lags(),
    }),
    warnings: () => [...repairing.warnings(), ...waiting.warnings(), ...replicating.warnings()],
    damaged: (one) => damage.add(one),
    driveOnline() {
      repair.retryAll()
      work.wake(repair.name)
      work.wake('placement groups')
      work.wake('re-encoding')
    },
    scrubNow() {
      for (const task of [scrub, missed]) hurry(task)
    },
    runNow() {
      publishNow()
      for (const task of tasks) work.wake(task.name)
    },
    confirmRemoval: () => guard.confirm(),
    async stop() {
      await work.stop()
      await damage.stop()
      // So another node can take over at once. If the database is away, the leases end by themselves.
      if (metadata.health().state === 'ok') await metadata.leases.release(cluster.processId)
    },
  }
}

/** The tasks that care for the data of one database of the region. README.md has the overview and the rules. */
import { databaseOf, type DriveId, type PgId } from '../../shared/ids.ts'
import type { Damage, Native } from '../../shared/native.ts'
import type { Directory } from '../directory/contract.ts'
import type { PlacementPlan } from '../placement/erasure-code.ts'
import type { PlacementGroups } from '../placement/groups.ts'
import { type BackgroundTask, type BackgroundWork, pauseAmong, type TaskStatus } from '../tasks/background.ts'
import { underLease, type TaskContext } from '../tasks/context.ts'
import { Pace, type WrittenAhead } from '../tasks/pace.ts'
import { ownPartition } from '../tasks/partitions.ts'
import { remembered } from '../tasks/remembered.ts'
import { bucketSizes } from './bucket-sizes.ts'
import { regionCheck } from './check/region-check.ts'
import { bucketDeletions } from './collection/bucket-deletions.ts'
import { uploadExpiry } from './collection/expired-uploads.ts'
import { failoverWatch } from './collection/failover-watch.ts'
import { garbageCollection } from './collection/gc.ts'
import { groupUpkeep } from './collection/groups-upkeep.ts'
import { endHoldsIfFull, type HoldLimitOptions } from './collection/hold-limit.ts'
import { orphanCollection } from './collection/orphans.ts'
import { UnknownShards } from './collection/unknown-shards.ts'
import { NO_DRIVE, RemovalGuard, type RemovalGuardOptions } from './collection/removal-guard.ts'
import { bucketMoves, type BucketMoveOptions } from './moves/bucket-moves.ts'
import { drains } from './moves/drains.ts'
import { MoveFigures, type MovingData } from './moves/move-figures.ts'
import { type MoveOptions, moveShards, shardMoves } from './moves/moves.ts'
import { rebalancing } from './moves/rebalancing.ts'
import { reencoding } from './moves/reencoding.ts'
import { DriveSituations } from './repair/drive-situation.ts'
import { compaction, scrubbing, type Scrubbing } from './repair/drive-upkeep.ts'
import { missingShardSearch, type MissingShardSearch } from './repair/missing-shards.ts'
import { repairProgress } from './repair/repair-progress.ts'
import { DamageReports, shardRepair } from './repair/repair.ts'
import { usableDrives } from './repair/usable-drives.ts'

/** The time in which orphan collection usually checks all drives once. Empty groups are kept at least this long. */
const ORPHANS_FOUND_MS = 300_000
/** How long the lists of nodes and drives are cached for moves, re-encoding and the progress of repair. */
const STATES_TTL_MS = 4000

export interface MaintenanceContext extends TaskContext {
  native: Native
  directory: Directory
  groups: PlacementGroups
  /** The scheduler that runs all background tasks of this database. Used to wake tasks and to read their status. */
  work: Pick<BackgroundWork, 'wake' | 'status'>
  /**
   * Counts the bytes that this host writes for repair, drains and rebalancing, to limit their rate. The tasks of all
   * databases share this one counter.
   */
  written: WrittenAhead
  /** Options for the task that moves buckets between a region's databases. Only database 0 runs it; others get null. */
  bucketMoves: Pick<BucketMoveOptions, 'directory' | 'databases'> | null
  /** See `MirrorLimits`. null except for database 0, because only that one can be the embedded Postgres. */
  mirror: MirrorLimits | null
  stamps?: RemovalGuardOptions['stamps']
  announcedDrives: HoldLimitOptions['announcedDrives']
}

/**
 * The metadata mirror keeps backups and the write-ahead log of the embedded Postgres on the drives. These functions
 * tell maintenance when removals and drains must wait, so that a restore from the mirror stays possible.
 */
export interface MirrorLimits {
  /** Returns a time. Data that was deleted after that time is kept for now, because a restore may need it. */
  deletedBeforeMs(): number
  /** Returns a reason if recent commits could still be lost, so that removals must wait. Otherwise ''. */
  atRisk(): string
  /** Whether enough drives that are not drained hold the mirror. */
  isMirrored(): boolean
}

/** How maintenance and the rest of the node tell each other about placement groups. */
export interface GroupHooks {
  /** The groups that uploads on this node write to now. */
  inUse(): Promise<ReadonlySet<PgId>>
  /** Called when groups were sealed: no thread may begin uploads in them. */
  sealed(ids: ReadonlySet<PgId>): void
  /**
   * Called with a region-wide counter that grows as groups fill up. In a large cluster, placement uses the counter to
   * rotate new blobs over the drives (placement/slots.ts).
   */
  turned(turns: number): void
  /** Called when this node has changed a group's row, so that other threads and nodes can be told. */
  changed(pgId: PgId): void
}

export interface MaintenanceSettings {
  /**
   * The period of the regular checks. In each period, all stored data is read and verified once, and every drive is
   * searched for missing shards.
   */
  scrubPeriodMs: number
  /** Orphan collection checks only shards that are older than this. */
  orphanAgeMs: number
  /** How long a node or drive must have been gone before its data is rebuilt elsewhere. */
  repairDelayMs: number
  /**
   * Rebalancing starts by itself when the used fractions of the fullest and the emptiest drive differ by more than
   * this. With 0, only an operator can start it.
   */
  rebalanceAt: number
}

export interface Maintenance {
  /** The background tasks. They are not running yet: the caller must start them. */
  tasks: {
    /** Tasks that protect, move, check and remove shards. */
    shards: BackgroundTask[]
    /** Tasks that finish the deletion of buckets. */
    deletedBuckets: BackgroundTask[]
    /** Tasks that move and measure buckets. */
    buckets: BackgroundTask[]
  }
  /** The state of background work, for operators. `tasks` includes the tasks of features, not only maintenance. */
  status(): {
    tasks: readonly TaskStatus[]
    damage: Record<string, number>
    removalPaused: string
    moving: MovingData[]
  }
  /** Lines for the health checks: work that lacks free space, restored databases, and why the region removes no data. */
  problems(): { room: string[]; restored: string[]; paused: string[] }
  /** If the removal is paused, looks whether it still has to be. */
  reviewPause(): Promise<void>
  /** The code that a storage class would get if all temporarily absent drives were back. */
  usualCode(storageClass: string): Promise<PlacementPlan | null>
  /** Call this for each damaged shard of this database that is found. */
  damaged(one: Damage): void
  /** Call this when a drive has come online. Work that waits for it starts now. */
  driveOnline(): void
  scrubNow(): void
  confirmRemoval(): Promise<void>
  /** Call this after the tasks have stopped. */
  stop(): Promise<void>
}

export function createMaintenance(
  context: MaintenanceContext,
  hooks: GroupHooks,
  settings: MaintenanceSettings,
): Maintenance {
  const { native, database, metadata, directory, groups, cluster, logger, journal, work, mirror, stamps } = context
  const drives = (): DriveId[] => cluster.local()
  const guard = new RemovalGuard({ native, database, metadata, drives, atRisk: mirror?.atRisk, stamps, journal })
  const unknown = new UnknownShards()
  const damage = new DamageReports(metadata, logger)
  const pace = new Pace(metadata, { ahead: context.written, nodes: () => cluster.nodes().length })
  const periodMs = settings.scrubPeriodMs
  const scrub = scrubbing({ native, drives, periodMs })
  const search = missingShardSearch({ native, database, metadata, drives, periodMs, report: (one) => damage.add(one) })
  const repair = shardRepair({
    native,
    metadata,
    groups,
    logger,
    drives: () => cluster.reachable(),
    partition: () => ownPartition(cluster),
    pace,
  })
  const moves = moveTasks(context, hooks, settings, pace)
  const situations = new DriveSituations({ metadata, groups, cluster, delayMs: settings.repairDelayMs })
  const usualSlots = remembered(STATES_TTL_MS, () => situations.usualSlots())
  const hurry = (task: Scrubbing | MissingShardSearch): void => {
    task.hurry()
    work.wake(task.name)
  }

  return {
    tasks: {
      shards: [
        groupTask(context, hooks, settings, guard),
        usableDrives({ metadata, cluster, delayMs: settings.repairDelayMs, journal }),
        repair,
        ...moves.tasks,
        ...collectionTasks(context, settings, guard, moves.options, unknown),
        // The embedded Postgres has no standby that could be promoted.
        ...(stamps === undefined || (database === 0 && stamps.own.isEmbedded)
          ? []
          : [failoverWatch({ metadata, guard, stamps: stamps.own, cluster, journal })]),
        ...(database === 0 ? [compaction({ native, drives }), scrub] : []),
        search,
        regionCheck({
          native,
          metadata,
          cluster,
          journal,
          isOwn: belongsTo(database),
          doubt: () => guard.doubt(),
          scrub: () => hurry(scrub),
        }),
        underLease(context, uploadExpiry(metadata)),
      ],
      deletedBuckets: [underLease(context, bucketDeletions(metadata, directory))],
      buckets: bucketTasks(context, pace),
    },
    status: () => ({
      tasks: work.status,
      damage: { ...damage.counters },
      removalPaused: guard.reason,
      moving: moves.figures.all,
    }),
    problems: () => ({
      room: moves.warnings(),
      restored: [stamps?.own, stamps?.global].flatMap((one) => one?.warning || []),
      paused: guard.reason === '' || guard.reason === NO_DRIVE ? unknown.reasons(drives()) : [guard.reason],
    }),
    async reviewPause() {
      if (guard.reason !== '' && drives().length > 0) await guard.database()
      if (unknown.reasons(drives()).length > 0) unknown.confirmed(await metadata.deletedGroups.confirmedMs())
    },
    usualCode: async (storageClass) => (await usualSlots()).of(storageClass).plan,
    damaged: (one) => damage.add(one),
    driveOnline() {
      repair.retryAll()
      work.wake(repair.name)
      work.wake('placement groups')
      work.wake('re-encoding')
    },
    scrubNow() {
      for (const task of [scrub, search]) hurry(task)
    },
    async confirmRemoval() {
      await guard.confirm()
      await metadata.deletedGroups.confirmUnknown()
    },
    stop: () => damage.stop(),
  }
}

/** Creates the task that seals, closes and deletes placement groups. */
function groupTask(
  { metadata, groups, cluster, journal }: MaintenanceContext,
  { inUse, sealed, turned, changed }: GroupHooks,
  { repairDelayMs, orphanAgeMs }: MaintenanceSettings,
  guard: RemovalGuard,
): BackgroundTask {
  return groupUpkeep({
    metadata,
    groups,
    cluster,
    journal,
    delayMs: repairDelayMs,
    inUse,
    groupsSealed: sealed,
    turned,
    changed,
    database: () => guard.database(),
    emptyForMs: orphanAgeMs + ORPHANS_FOUND_MS,
  })
}

interface MoveTasks {
  tasks: BackgroundTask[]
  /** The options for `moveShards`. Orphan collection needs them to reverse a move. */
  options: MoveOptions
  figures: MoveFigures
  warnings(): string[]
}

/** Creates the tasks that move shards off lost, drained or overfull drives, and that re-encode data. */
function moveTasks(
  context: MaintenanceContext,
  hooks: GroupHooks,
  { repairDelayMs: delayMs, rebalanceAt }: MaintenanceSettings,
  pace: Pace,
): MoveTasks {
  const { native, metadata, groups, cluster, logger, journal, mirror } = context
  const hasDrives = (): boolean => cluster.local().length > 0
  const figures = new MoveFigures()
  // Cache the rows that moves, re-encoding and repair progress all read every few seconds. The database's identity
  // (Postgres' system id and timeline) changes with a restore or failover. Caching it is still safe: the transactions
  // that rely on it check it again, and fail if it has changed.
  const ttlMs = (): number => pauseAmong(cluster.nodes().length, STATES_TTL_MS)
  const cached = {
    ...metadata,
    database: { identity: remembered(ttlMs, () => metadata.database.identity()) },
    nodes: { list: remembered(ttlMs, () => metadata.nodes.list()) },
    drives: { list: remembered(ttlMs, () => metadata.drives.list()) },
  }
  const moving = { native, metadata: cached, groups, cluster, logger, delayMs, pace }
  const reencode = reencoding({ ...moving, deletedBeforeMs: mirror?.deletedBeforeMs })
  const options: MoveOptions = { ...moving, moved: hooks.changed, noRoom: (pgId) => reencode.noRoom.has(pgId) }
  const progress = repairProgress({
    metadata: cached,
    groups,
    cluster,
    journal,
    figures,
    delayMs,
    noRoom: reencode.noRoom,
  })
  const planning = { metadata, groups, cluster, logger, journal, figures, delayMs }
  const metadataIsMirrored = (): boolean => mirror?.isMirrored() ?? true
  return {
    tasks: [
      shardMoves(options),
      reencode,
      underLease(context, drains({ ...planning, noRoom: progress.noRoom, metadataIsMirrored }), hasDrives),
      progress,
      underLease(context, rebalancing({ ...planning, beginAt: rebalanceAt }), hasDrives),
    ],
    options,
    figures,
    warnings: () => [...progress.warnings(), ...reencode.warnings()],
  }
}

/** Creates the tasks that remove shards which no object needs. */
function collectionTasks(
  context: MaintenanceContext,
  { orphanAgeMs }: MaintenanceSettings,
  guard: RemovalGuard,
  moving: MoveOptions,
  unknown: UnknownShards,
): BackgroundTask[] {
  const { native, database, metadata, groups, cluster, logger, mirror } = context
  const reachable = (): DriveId[] => cluster.reachable()
  const removing = { native, metadata, groups, guard, deletedBeforeMs: mirror?.deletedBeforeMs }
  return [
    underLease(
      context,
      garbageCollection({ ...removing, logger, drives: reachable, limitHolds: () => endHoldsIfFull(context) }),
      () => cluster.local().length > 0,
    ),
    orphanCollection({
      ...removing,
      drives: () => cluster.local(),
      reachable,
      unknown,
      isOwn: belongsTo(database),
      nodes: () => cluster.nodes().length,
      minAgeMs: orphanAgeMs,
      processId: cluster.processId,
      takeBack: async (move, progress, signal) =>
        moveShards(moving, move, await metadata.database.identity(), progress, signal),
    }),
  ]
}

function bucketTasks(context: MaintenanceContext, pace: Pace): BackgroundTask[] {
  const { native, region, database, metadata, directory, logger, journal, bucketMoves: places } = context
  return [
    ...(places === null ? [] : [bucketMoves({ ...places, native, region, pace, logger, journal })]),
    bucketSizes({ metadata, directory, region, database }),
  ].map((task) => underLease(context, task))
}

const belongsTo =
  (database: number) =>
  ({ pgId }: { pgId: number }): boolean =>
    databaseOf(pgId) === database

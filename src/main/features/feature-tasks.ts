/** The background tasks of all features, for one database of the region. node/background-work.ts runs them. */
import type { NotificationTarget } from '../../shared/s3/notification-target.ts'
import type { Directory } from '../directory/contract.ts'
import type { ObjectStore } from '../objects/contract.ts'
import type { BackgroundTask } from '../tasks/background.ts'
import { underLease, type TaskContext } from '../tasks/context.ts'
import { Pace, type WrittenAhead } from '../tasks/pace.ts'
import type { Importer } from './imports/contract.ts'
import { bucketImports } from './imports/task.ts'
import { inventories } from './inventories/task.ts'
import { lifecycle } from './lifecycle/task.ts'
import { transitions, type TransitionOptions } from './lifecycle/transition-task.ts'
import { abandonedFeeds } from './listening/task.ts'
import { senderTo } from './notifications/sender.ts'
import { delivery } from './notifications/task.ts'
import { waitingNotifications } from './notifications/waiting.ts'
import { remoteOwners } from './other-stores/remote-owners.ts'
import type { ReplicaTargets } from './replication/contract.ts'
import { strayQueues } from './replication/stray-queues.ts'
import { replication, type ReplicationLag } from './replication/task.ts'

/** The stores through which the features read and write objects. */
export interface FeatureStores {
  directory: Directory
  /** Asks the global database. False if it was restored, and no operator has confirmed that yet. */
  isDirectoryConfirmed(): Promise<boolean>
  store: ObjectStore
  importer: Importer
  replicaTargets: ReplicaTargets
}

export interface FeatureContext extends TaskContext, Pick<TransitionOptions, 'usualCode'> {
  /** The bytes that this host writes for background work, which share one rate. */
  written: WrittenAhead
}

export interface FeatureSettings {
  notificationTargets: readonly NotificationTarget[]
  /** The most notifications that may be queued for one target. Beyond this limit, the oldest ones are deleted. */
  notificationsKept: number
  /** The length of a "day" for lifecycle rules and inventories. It can be shortened for tests. */
  lifecycleDayMs: number
}

export interface FeatureTasks {
  tasks: {
    /** Tasks that visit each bucket on a schedule. */
    scheduled: BackgroundTask[]
    /**
     * Tasks that concern other S3 stores. They run imports, delete unused replication queues, and find out who owns the
     * remote buckets.
     */
    otherStores: BackgroundTask[]
    /** Tasks that send changes of objects to notification targets and replication destinations. */
    events: BackgroundTask[]
  }
  replicationLags(): readonly ReplicationLag[]
  /** Returns the problems that an operator should look at, one line for each. */
  warnings(): string[]
}

export function featureTasks(context: FeatureContext, stores: FeatureStores, settings: FeatureSettings): FeatureTasks {
  const { region, database, metadata, cluster, logger, journal } = context
  const { directory, store, importer, replicaTargets } = stores
  const { notificationTargets: targets, notificationsKept: limit, lifecycleDayMs: dayMs } = settings
  const holder = cluster.processId
  const ownBuckets = bucketsIn(database, directory)
  const ruled = { metadata, directory: confirmedOnly(ownBuckets, stores), region, logger, dayMs }
  const pace = new Pace(metadata, { ahead: context.written, nodes: () => cluster.nodes().length })
  const waiting = waitingNotifications({ metadata, directory, region, targets, limit, logger })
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
    holder,
    logger,
  })
  return {
    tasks: {
      scheduled: [
        underLease(context, lifecycle({ ...ruled, store })),
        underLease(
          context,
          transitions({ ...ruled, store, pace, usualCode: context.usualCode }),
          () => store.knownClasses().length > 0,
        ),
        underLease(context, inventories({ metadata, directory: ownBuckets, store, region, logger, dayMs })),
      ],
      otherStores: [
        underLease(context, strayQueues({ metadata, directory: confirmedOnly(directory, stores) })),
        bucketImports({ metadata, directory: ownBuckets, region, importer, cluster, logger, journal }),
        ...(database === 0
          ? [underLease(context, remoteOwners({ directory, region, importer, replicaTargets, logger }))]
          : []),
      ],
      events: [
        ...targets.map((target) =>
          delivery({ metadata, directory, region, target, logger, holder, sender: senderTo(target) }),
        ),
        waiting,
        underLease(context, abandonedFeeds(metadata)),
        replicating,
      ],
    },
    replicationLags: () => replicating.lags(),
    warnings: () => [...waiting.warnings(), ...replicating.warnings()],
  }
}

/**
 * Returns a view of the directory (the global database) that is limited to one regional database. Each regional
 * database has its own background tasks, which must work only on its buckets. So listings and lookups by id return only
 * those buckets. A lookup by name still finds any bucket.
 */
function bucketsIn(
  database: number,
  directory: Directory,
): Pick<Directory, 'configuredBuckets' | 'bucket' | 'bucketWithId' | 'configureBucket'> {
  return {
    configuredBuckets: async (...asked) =>
      (await directory.configuredBuckets(...asked)).filter(({ databaseNumber }) => databaseNumber === database),
    bucket: (name) => directory.bucket(name),
    async bucketWithId(id) {
      const bucket = await directory.bucketWithId(id)
      return (bucket?.database?.number ?? 0) === database ? bucket : null
    },
    configureBucket: (...change) => directory.configureBucket(...change),
  }
}

/**
 * A view for tasks that delete what a bucket's rules say. An older global database may have rules that were changed
 * since, so the view finds no bucket by id until an operator has confirmed the database (rule `drive-stamps`).
 */
function confirmedOnly(directory: RuleSource, stores: FeatureStores): RuleSource {
  return {
    configuredBuckets: (...asked) => directory.configuredBuckets(...asked),
    async bucketWithId(id) {
      const bucket = await directory.bucketWithId(id)
      return (await stores.isDirectoryConfirmed()) ? bucket : null
    },
  }
}

type RuleSource = Pick<Directory, 'configuredBuckets' | 'bucketWithId'>

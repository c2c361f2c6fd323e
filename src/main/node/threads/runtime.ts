/**
 * Everything that one gateway thread needs: connections to both databases, placement, the object store, the S3 server.
 * README.md says on which threads it runs.
 */
import type { ClientConfig } from 'pg'
import { openFilesBudget } from '../../config/open-files.ts'
import { databaseRoomCheck } from '../../postgres/embedded/room.ts'
import type { DatabaseGate } from '../../postgres/database-gate.ts'
import { AnvilError } from '../../../shared/errors.ts'
import { databaseOf, type PgId } from '../../../shared/ids.ts'
import { DIRECTORY_CONNECTIONS, MAX_ACCESS_LOG_BYTES, MAX_UNSENT_BYTES } from '../../../shared/limits.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Native } from '../../../shared/native.ts'
import { regionForClients } from '../../../shared/s3/region.ts'
import type { TraceBatch, TraceRequest } from '../../../shared/trace/lines.ts'
import { withMethods } from '../../../shared/with-methods.ts'
import { GRPC_CONNECTIONS } from '../../config/connections.ts'
import type { Config } from '../../config/contract.ts'
import type { Bucket, DatabaseLink, Directory } from '../../directory/contract.ts'
import { connectionOf, openDirectory, type CachedDirectory } from '../../directory/index.ts'
import { createGateway, type Gateway, type Probe, type GatewayOptions } from '../../gateway/index.ts'
import { followingMoves } from '../../metadata/region/moved-buckets.ts'
import { objectMetadata, openObjectMetadata, type MetadataOptions } from '../../metadata/index.ts'
import type { ObjectMetadata } from '../../metadata/contract.ts'
import {
  createThreadMetrics,
  isTraffic,
  type MetricValues,
  type ThreadMetrics,
} from '../../observability/thread-metrics.ts'
import type { TraceTap } from '../../observability/trace-tap.ts'
import type { Tracer } from '../../observability/tracing.ts'
import type { TrafficCounts } from '../../observability/traffic.ts'
import type { ClusterEvent } from '../../cluster/membership/contract.ts'
import { RunningReads } from '../../objects/running-reads.ts'
import type { ObjectStore } from '../../objects/contract.ts'
import { gatewayFeatures } from '../../features/gateway-features.ts'
import type { RegionFigures, RegionStatus } from '../../features/minio-admin/call.ts'
import type { Importer } from '../../features/imports/contract.ts'
import { ImportCopier } from '../../features/imports/copy.ts'
import { importedStore } from '../../features/imports/imported-store.ts'
import { withCurrentKey } from '../../objects/current-key.ts'
import { lastBucketId } from '../../objects/last-bucket-id.ts'
import { AnvilObjectStore } from '../../objects/store.ts'
import { PlacementGroups, type DriveView } from '../../placement/groups.ts'
import { describe } from '../../postgres/connection.ts'
import type { Expectation, ExpectingConfig } from '../../postgres/expected-deployment.ts'
import { whileAway } from '../../postgres/while-away.ts'
import { importSources } from '../../features/imports/import-source.ts'
import type { ReplicaTargets } from '../../features/replication/contract.ts'
import { replicaTargets } from '../../features/replication/replica-target.ts'
import { createNodeKeyring, type NodeKeyring } from '../../secrets/node-keyring.ts'
import type { GatewayReport } from './messages.ts'

/**
 * If looking up an access key or a bucket takes less time than this, it was probably a cache hit. Such a lookup is not
 * recorded in request traces.
 */
const CACHED_MS = 0.5
/**
 * How often a gateway thread polls the global database for changes. This is only a fallback: the main thread tells the
 * thread about each change at once.
 */
const THREAD_POLL_MS = 300_000

export interface GatewayInput {
  config: Config
  global: ExpectingConfig
  regional: ExpectingConfig
  /** The shared memory of the main thread's keyring. @default this is the main thread */
  keyMemory?: SharedArrayBuffer
}

/** The services and shared state that a gateway gets from the thread in which it runs. */
export interface GatewayHost {
  /** Name of the thread, for its metrics. */
  thread: string
  native: Native
  logger: Logger
  /** The tracer, or null if requests are not traced. */
  tracer: Tracer | null
  /** Takes this thread's lines of the live trace. */
  tap: TraceTap
  /** Memory that all gateways of the process share, to limit the request rates of access keys. */
  rates: SharedArrayBuffer
  gate: DatabaseGate
  view(): DriveView
  probe: Probe
  /** Returns the nodes and drives of the region. It may query the database. */
  status(): Promise<RegionStatus>
  /** Returns the next lines of the live trace of the whole region. */
  takeTrace(request: TraceRequest): Promise<TraceBatch>
  /** Call it when this thread has changed something that other threads and nodes may have cached. */
  changed(event: ClusterEvent): void
}

/** One thread's access to the metadata and the placement groups of one regional database. */
export interface RegionalStorage {
  metadata: ObjectMetadata
  groups: PlacementGroups
}

/** What one thread needs to read and write objects. `metadata` and `groups` are those of REGIONAL_DATABASE_URL. */
export interface StorageRuntime extends RegionalStorage {
  directory: CachedDirectory
  /**
   * Returns the metadata and placement groups of the regional database that holds a bucket. For any database but the
   * first, these objects are created on first use, and connect on their first query.
   */
  of(bucket: Pick<Bucket, 'database'>): RegionalStorage
  /** The databases that this thread has needed so far, by number. */
  readonly databases: ReadonlyMap<number, RegionalStorage>
  keys: NodeKeyring
  metrics: ThreadMetrics
  /** Updates this thread's caches after another thread or node has changed a user, bucket or placement group. */
  hear(event: ClusterEvent): Promise<void>
  close(): Promise<void>
}

export interface GatewayRuntime extends Pick<Gateway, 'serve' | 'listen' | 'drain'> {
  report(): GatewayReport
  metrics(): Promise<MetricValues>
  traffic(): TrafficCounts
}

type StorageHost = Pick<
  GatewayHost,
  'native' | 'logger' | 'tracer' | 'tap' | 'view' | 'thread' | 'changed' | 'gate'
> & {
  databaseAdded?(): void
  pollPauseMs?(): number
  nodes?(): number
}

/**
 * Opens the database connections and caches that one thread needs to read and write objects. If the regional database
 * is down, waits for it until `signal` aborts. Does not wait for the global database.
 */
export async function openStorageRuntime(
  input: GatewayInput,
  host: StorageHost,
  signal?: AbortSignal,
): Promise<StorageRuntime> {
  const { config } = input
  const { logger } = host
  const keys = createNodeKeyring(config.encryptionKeys, input.keyMemory)
  const metrics = createThreadMetrics(host.thread)
  const common: Omit<MetadataOptions, 'connection'> = {
    logger,
    requestsOnly: host.thread !== 'main',
    onBatch: metrics.batch,
    onRoundTrip: metrics.roundTrip,
    onDiskFull: () => host.gate.hitFullDisk(),
    nodes: () => host.nodes?.() ?? 1,
    connections: connectionsOf(host.thread, config) - DIRECTORY_CONNECTIONS,
  }
  const metadata = await whileMetadataAway(input.regional, logger, signal, () =>
    openObjectMetadata({ ...common, connection: input.regional }),
  )
  const directory = await openDirectory({
    database: input.global,
    keyring: keys,
    cacheTtlMs: config.metadataCacheTtlMs,
    logger,
    region: regionForClients(config.region),
    oidcIssuers: config.oidcIssuers,
    onOwnChange: (change) => host.changed(change),
    onDatabase: () => host.databaseAdded?.(),
    pollPauseMs: host.pollPauseMs ?? (() => THREAD_POLL_MS),
  }).catch(async (error: unknown) => {
    await metadata.close()
    throw error
  })
  const { expects } = input.regional
  const { databases, further } = regionalStorages({ config, host, directory, keys, metadata, common, expects })
  const first = databases.get(0)!
  return {
    ...first,
    databases,
    of: ({ database }) => (database === undefined ? first : further(database)),
    directory,
    keys,
    metrics,
    async hear(event) {
      if (event.kind === 'region') return
      if (event.kind !== 'group') return directory.invalidate(event)
      try {
        await databases.get(databaseOf(event.pgId))?.groups.changed(event.pgId)
      } catch (error) {
        // The cached placement group is now outdated, but that is safe. Drives refuse requests that use an outdated
        // group, and after such a refusal we read the group again.
        logger.debug({ err: error, pg: event.pgId }, 'a placement group that has changed could not be read again')
      }
    },
    async close() {
      await directory.close()
      await Promise.all([...databases.values()].map((each) => each.metadata.close()))
    },
  }
}

const connectionsOf = (thread: string, { databaseConnections: { main, gateway } }: Config): number =>
  ({ main, grpc: GRPC_CONNECTIONS })[thread] ?? gateway

interface RegionalComponents {
  config: Config
  host: StorageHost
  directory: CachedDirectory
  keys: NodeKeyring
  /** The first database of the region. */
  metadata: ObjectMetadata
  /** The options that all databases of the region are opened with. */
  common: Omit<MetadataOptions, 'connection'>
  /** The deployment that all databases of the region must hold. */
  expects: Expectation | undefined
}

/**
 * Creates this thread's access to the regional databases. `databases` holds the open ones by number. `further` returns
 * the access to an additional database, and creates it on first use.
 */
function regionalStorages({ config, host, directory, keys, metadata, common, expects }: RegionalComponents): {
  databases: Map<number, RegionalStorage>
  further: (link: DatabaseLink) => RegionalStorage
} {
  const { native, logger } = host
  const own = new Map([[0, metadata]])
  const metadataIn = async (number: number): Promise<ObjectMetadata> => {
    if (!own.has(number)) {
      const listed = (await directory.databases(config.region)).find((one) => one.number === number)
      if (listed?.link == null) throw new AnvilError('MetadataUnavailable', `the region has no database ${number}`)
      further(listed.link)
    }
    return own.get(number)!
  }
  const storageIn = (of: ObjectMetadata, number: number): RegionalStorage => {
    const following = tracedMetadata(withCurrentKey(followingMoves(of, { number, metadataIn }), keys), host)
    return {
      metadata: following,
      groups: new PlacementGroups({
        metadata: following,
        native,
        view: () => host.view(),
        erasureCode: config.erasureCode,
        allowUnprotectedWrites: config.allowUnprotectedWrites,
        fullCopies: { maxBytes: config.fullCopyBytes, metadata: following },
        sealed: (pgId) => host.changed({ kind: 'group', pgId }),
      }),
    }
  }
  const databases = new Map([[0, storageIn(metadata, 0)]])
  const further = (link: DatabaseLink): RegionalStorage => {
    const known = databases.get(link.number)
    if (known !== undefined) return known
    const connection: ExpectingConfig = { ...connectionOf(keys, config.region, link), expects }
    const opened = objectMetadata({ ...common, logger: loggerOf(logger, link.number), connection })
    own.set(link.number, opened)
    const storage = storageIn(opened, link.number)
    databases.set(link.number, storage)
    return storage
  }
  return { databases, further }
}

/** Wraps the tables for objects, so that their calls count in the live trace, and make spans if there is a tracer. */
function tracedMetadata(metadata: ObjectMetadata, { tracer, tap }: StorageHost): ObjectMetadata {
  const traced = <Name extends 'objects' | 'versions' | 'uploads' | 'parts' | 'blobs'>(
    name: Name,
  ): ObjectMetadata[Name] => tap.timed(tracer?.traced(name, metadata[name]) ?? metadata[name])
  return {
    ...metadata,
    objects: traced('objects'),
    versions: traced('versions'),
    uploads: traced('uploads'),
    parts: traced('parts'),
    blobs: traced('blobs'),
    buckets: tap.timed(metadata.buckets),
  }
}

/** The same for the global database. */
function tracedDirectory(directory: Directory, { tracer, tap }: GatewayHost): Directory {
  const methods = ['caller', 'session', 'bucket']
  return tap.timed(
    tracer?.traced('directory', directory, { methods, leastMs: CACHED_MS, spanNames: { caller: 'app' } }) ?? directory,
    [...methods, 'iam', 'iamSteps', 'audit', 'listBuckets', 'createBucket', 'removeBucket', 'configureBucket'],
  )
}

/** A logger that adds the number of the database to each line. */
export function loggerOf(logger: Logger, database: number): Logger {
  const at =
    (level: keyof Logger) =>
    (fields: object, message: string): void =>
      logger[level]({ ...fields, database }, `database ${database}: ${message}`)
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}

/**
 * Returns how many requests wait for a database connection. With several regional databases, it is the highest count of
 * any one of them. A database that is down is ignored, because its waiting requests do not slow down the others.
 */
function waiting({ databases, metadata }: StorageRuntime): number {
  if (databases.size === 1) return metadata.waiting()
  return Math.max(
    ...[...databases.values()].map((each) => (each.metadata.health().state === 'ok' ? each.metadata.waiting() : 0)),
  )
}

/** Runs one step of the node's start, and retries it for as long as the regional database is unreachable. */
export const whileMetadataAway = <T>(
  regional: ClientConfig,
  logger: Logger,
  signal: AbortSignal | undefined,
  step: () => Promise<T>,
): Promise<T> =>
  whileAway(
    { what: describe(regional), isAway: (error) => AnvilError.is(error, 'MetadataUnavailable'), logger, signal },
    step,
  )

export function openStore(
  { etag, stateDir, globalDatabaseUrl }: Config,
  storage: StorageRuntime,
  { native, gate, logger }: Pick<GatewayHost, 'native' | 'gate' | 'logger'>,
  runningReads: RunningReads,
): { store: ObjectStore; importer: Importer; replicaTargets: ReplicaTargets } {
  const { metadata, directory, groups, keys } = storage
  const shared = {
    native,
    etag,
    keys,
    requireDatabaseRoom: globalDatabaseUrl === null ? databaseRoomCheck(stateDir, gate) : undefined,
    groupsIn: (database: number) => storage.databases.get(database)!.groups,
  }
  const importer = new ImportCopier(importSources(keys), (bucket) => ({ ...shared, ...storage.of(bucket) }))
  const own = new AnvilObjectStore({
    ...shared,
    metadata,
    directory,
    groups,
    runningReads,
    lastBucketId: () => lastBucketId(storage.databases),
    storageOf: (bucket) => storage.of(bucket),
    bringSource: async ({ bucket, key }) => {
      if (await importer.isThere(bucket, key)) await importer.bring(bucket, key)
    },
  })
  const imported = new WeakMap<Bucket, ObjectStore>()
  const store = withMethods<ObjectStore>(own, {
    of(bucket) {
      const inner = own.of(bucket)
      if (bucket.configuration.import === undefined) return inner
      let known = imported.get(bucket)
      if (known === undefined)
        imported.set(bucket, (known = importedStore(inner, bucket, storage.of(bucket).metadata, importer)))
      return known
    },
  })
  return { store, importer, replicaTargets: replicaTargets(keys, logger) }
}

const regionFigures = ({ region }: Config, storage: StorageRuntime, host: GatewayHost): RegionFigures => ({
  region,
  status: () => host.status(),
  takeTrace: (request) => host.takeTrace(request),
  async usage(buckets) {
    const counted = await Promise.all(
      [...Map.groupBy(buckets, (bucket) => storage.of(bucket))].map(([{ metadata }, some]) =>
        metadata.buckets.stored(some.map(({ id }) => id)),
      ),
    )
    return new Map(counted.flatMap((usage) => [...usage]))
  },
})

/** Makes the gateway of one port. With the default options, it serves the S3 port. */
export function createGatewayRuntime(
  config: Config,
  storage: StorageRuntime,
  host: GatewayHost,
  {
    front,
    answers = config.iam === null ? 'S3, IAM and STS' : 'S3 and STS',
    listen = config.http,
    patienceMs,
    // Each thread gets an equal part of the limit, because the kernel spreads connections evenly over the threads.
    connections = Math.ceil(openFilesBudget(config).s3Connections / Math.max(1, config.gatewayThreads)),
  }: Partial<Pick<GatewayOptions, 'front' | 'answers' | 'listen' | 'patienceMs'> & { connections: number }> = {},
): GatewayRuntime {
  const { native, logger, tracer, tap } = host
  const runningReads = new RunningReads()
  const { store } = openStore(config, storage, host, runningReads)
  const gateway = createGateway({
    front,
    answers,
    store,
    logger,
    tracer,
    tap,
    region: config.region,
    directory: tracedDirectory(storage.directory, host),
    listen,
    patienceMs,
    tls: config.tls,
    s3Domain: config.s3Domain,
    websiteDomain: config.websiteDomain,
    defaultObjectOwnership: config.defaultObjectOwnership,
    ignoreAcls: config.ignoreAcls,
    corsOrigins: config.corsOrigins,
    dummyRoles: config.dummyRoles,
    listMilliseconds: config.listMilliseconds,
    optionalDigests: config.optionalDigests,
    countLimits: { maxBuckets: config.maxBuckets, maxOpenUploads: config.maxOpenUploads },
    signatureV2: config.signatureV2,
    plaintextTokens: config.plaintextTokens,
    lifecycleDayMs: config.lifecycleDayMs,
    notificationTargets: config.notificationTargets,
    features: gatewayFeatures({
      accessLog: {
        intervalMs: config.accessLogIntervalMs,
        maxBytes: Math.floor(MAX_ACCESS_LOG_BYTES / Math.max(1, config.gatewayThreads)),
      },
      onLogLines: storage.metrics.logLines,
      figures: regionFigures(config, storage, host),
    }),
    probe: host.probe,
    onRequest: (figures) => {
      if (isTraffic(figures.operation)) native.clientAsked()
      storage.metrics.request(figures)
    },
    onLimited: storage.metrics.limited,
    onConnection: storage.metrics.connection,
    onListening: (port) => {
      native.limitUnsent(port, MAX_UNSENT_BYTES)
    },
    limits: {
      connections: Math.min(connections, config.maxConnections),
      minBodyBytesPerSec: config.minBodyBytesPerSec,
      trustedProxies: config.trustedProxies,
    },
    waiting: () => waiting(storage),
    requireLease: () => host.gate.requireOpen(),
    rates: host.rates,
    intake: {
      pressure: () => native.memoryPressure(),
      take: (bytes) => native.takeMemory(bytes),
      free: (bytes) => {
        native.giveMemory(bytes)
      },
    },
  })
  const inUse = (): PgId[] => [...storage.databases.values()].flatMap(({ groups }) => groups.inUse)
  return {
    report: () => ({ inUse: new Set(inUse()), oldestReadMs: runningReads.oldestMs() }),
    metrics: () => storage.metrics.values(),
    traffic: () => storage.metrics.traffic(),
    listen: () => gateway.listen(),
    serve: (open, token) => gateway.serve(open, token),
    drain: (ms) => gateway.drain(ms),
  }
}

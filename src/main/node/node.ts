/**
 * Node: starts one node, keeps it running, and ends it in order. This is the only room that knows all the others.
 *
 * `start` builds the parts one after the other, from those that nobody else sees (databases, drives) to those that
 * peers and clients see. Each part is registered with `began`, so that a stop, or a start that fails, ends them in the
 * reverse order.
 *
 * Beside it: peers.ts makes the node a member of its cluster, lease.ts keeps its lease in the database,
 * metadata-copies.ts and embedded-restore.ts look after the embedded Postgres, health.ts, metrics.ts and
 * cluster-status.ts say how the node is.
 *
 * Rules:
 * - Two processes of one node never run at the same time: the lease decides (lease.test.ts).
 * - SIGTERM lets running requests end and leaves nothing running (test/e2e/sigterm.test.ts).
 * - A database that goes away during the start is waited for (test/e2e/start-waits.test.ts).
 *
 * To add a part: start it where everything that it needs exists, and wrap it in `began`. Give it only what it uses.
 */
import { randomUUID } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { loadNative } from '../../shared/load-native.ts'
import { DRAIN_MS } from '../../shared/limits.ts'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Native } from '../../shared/native.ts'
import { openGrpc, openMetrics, requireFreePort } from './addresses.ts'
import { openAdminSocket } from './admin-socket.ts'
import type { Config } from '../config/contract.ts'
import { prepareDatabases, type PreparedDatabases } from '../directory/index.ts'
import { nextEvents } from '../grpc/cluster-service.ts'
import { databaseOf, type NodeId } from '../../shared/ids.ts'
import { LocalDrives } from '../cluster/drives/local-drives.ts'
import { RegionWatch } from '../cluster/region-watch.ts'
import { untilTurn } from '../cluster/turns.ts'
import { anyPort, rateLimitMemory } from '../gateway/index.ts'
import {
  mainThreadGateways,
  threadGateways,
  withOtherPorts,
  type Gateways,
  type ThreadListeners,
} from './threads/gateways.ts'
import type { NodeView } from './threads/messages.ts'
import { clusterStatusSource } from './cluster-status.ts'
import {
  createGatewayRuntime,
  openStorageRuntime,
  openStore,
  whileMetadataAway,
  type GatewayHost,
  type RegionalStorage,
  type StorageRuntime,
} from './threads/runtime.ts'
import { type HealthInput, NodeHealth } from './health.ts'
import { ConsoleSite } from './console-site.ts'
import { checkHost } from './host-checks.ts'
import type { ClusterDrives } from '../cluster/cluster-drives.ts'
import { Redundancy } from '../cluster/redundancy.ts'
import { RegionRedundancy } from '../cluster/redundancy-figure.ts'
import { fileSystemWarnings } from '../../shared/file-systems.ts'
import type { ClusterEvent, Membership } from '../cluster/membership/contract.ts'
import { FurtherDatabases, statusOfAll } from './further-databases.ts'
import { createMaintenance, type Maintenance, type MaintenanceOptions } from '../maintenance/maintenance.ts'
import { ownPartition } from '../tasks/partitions.ts'
import { wholeRegion, type RegionMetadata } from '../metadata/region/whole-region.ts'
import { metadataCopies, type MetadataCopies, storeBackup } from './metadata-copies.ts'
import { loadIdentity } from './node-id.ts'
import { NodeLease, type NodeLeaseOptions } from './lease.ts'
import { nodeMetrics } from './metrics.ts'
import type { Logger } from '../../shared/logger.ts'
import { startSpanExporter } from '../observability/span-exporter.ts'
import { createTracer } from '../observability/tracing.ts'
import { RunningReads } from '../objects/running-reads.ts'
import { createFirstBuckets } from './first-buckets.ts'
import { noteDrives, noteMembers } from './happenings.ts'
import { RegionJournal } from './journal.ts'
import { lossWarnings } from '../placement/loss-risk.ts'
import { joinPeers, openPeerPort, type Peers } from './peers.ts'
import { releaseMemoryWhenIdle } from './release-memory.ts'
import { requireNotRemoved } from './removed-node.ts'
import { RegionTraffic } from './region-traffic.ts'
import { StartError } from './start-error.ts'
import { VERSION } from './version.ts'
import { startWorkerPool } from './worker-pool.ts'

export interface NodeOptions {
  initCluster: boolean
  logger: Logger
  /** Ends the waiting for databases during the start. */
  signal?: AbortSignal
}

export interface RunningNode {
  port: number
  /** null if this node serves no console. */
  consolePort: number | null
  databases: PreparedDatabases
  /** Opens the copy of the node's secrets on the drives. Only set by the start that made it. */
  newRecoveryKey: string | null
  /** Resolves with the exit code when the node has ended by itself (not by `stop`). */
  failed: Promise<Error>
  /** SIGTERM: no new requests, running ones end up to a limit, then everything that was started is stopped. */
  stop(): Promise<void>
}

export { StartError } from './start-error.ts'

/** How often health is looked at: for gateways in other threads, and for new warnings. */
const VIEW_MS = 500
/** How often one of the nodes looks for changes in the global database. */
const DIRECTORY_POLL_MS = 1000
/** How long each part may take to stop. */
const LATE_STOP_MS = 10_000

/** @throws StartError, or what a part of the node throws; everything started so far is stopped then */
export async function startNode(config: Config, options: NodeOptions): Promise<RunningNode> {
  const { logger } = options
  // The parts that run, to be stopped in the reverse order.
  const started: { name: string; stop: () => Promise<unknown> }[] = []
  const began = <T>(name: string, part: T, stop: (part: T) => Promise<unknown>): T => {
    started.push({ name, stop: () => stop(part) })
    return part
  }
  const stopAll = async (): Promise<void> => {
    for (let part = started.pop(); part !== undefined; part = started.pop()) {
      const { name } = part
      const late = sleep(LATE_STOP_MS, 'late', { ref: false })
      try {
        // What was acknowledged is durable, so nothing is lost if a part is left behind. The databases come last and
        // have a limit of their own.
        if ((await Promise.race([part.stop(), ...(started.length > 0 ? [late] : [])])) === 'late')
          logger.error({ part: name }, `${name} did not stop within ${LATE_STOP_MS / 1000} s, and is left behind`)
      } catch (error) {
        logger.error({ err: error, part: name }, `${name} did not stop cleanly`)
      }
    }
  }
  try {
    return await start(config, options, began, stopAll)
  } catch (error) {
    await stopAll()
    throw error
  }
}

type Began = <T>(name: string, part: T, stop: (part: T) => Promise<unknown>) => T

async function start(
  config: Config,
  options: NodeOptions,
  began: Began,
  stopAll: () => Promise<void>,
): Promise<RunningNode> {
  const { logger } = options
  mkdirSync(config.stateDir, { recursive: true })
  const findings = checkHost(config.stateDir)
  for (const warning of findings.warnings) logger.warn({}, warning)
  if (findings.mistakes.length > 0) throw new StartError(findings.mistakes)

  const identity = await loadIdentity(config.stateDir)
  const { nodeId } = identity
  const processId = randomUUID()
  let fail: (error: Error) => void = () => {}
  const failed = new Promise<Error>((resolve) => {
    fail = resolve
  })
  const native = openNative(config, logger)
  const databases = began('databases', await prepareDatabases(config, options), (part) => part.stop())
  const tracer = createTracer(config.tracing, native)
  if (tracer !== null)
    began('traces', startSpanExporter({ nodeId, version: VERSION, logFilter: config.rustLog }, logger), (part) =>
      part.stop(),
    )
  let peers: Peers | null = null
  let gateways: Gateways | null = null
  /** Nodes that answer, in the order of their ids. */
  const nodes = (): NodeId[] => (peers === null ? [nodeId] : answeringNodes(peers))
  const view = () => peers?.drives.view() ?? { version: 0, drives: [], everTwoDrives: false }
  const hear = (event: ClusterEvent): void => {
    void storage.hear(event)
    gateways?.hear(event)
  }
  const changed = (event: ClusterEvent): void => {
    peers?.membership.broadcast(event)
    hear(event)
  }
  let further: FurtherDatabases | null = null
  const databaseAdded = (): void => void further?.look()
  const storageInput = { config, global: databases.global, regional: databases.regional }
  const storage = began(
    'storage',
    await openStorageRuntime(
      storageInput,
      {
        thread: 'main',
        native,
        logger,
        tracer,
        view,
        changed,
        databaseAdded,
        nodes: () => nodes().length,
        pollPauseMs: () => untilTurn({ self: nodeId, nodes: nodes() }, DIRECTORY_POLL_MS),
      },
      options.signal,
    ),
    (part) => part.close(),
  )
  const region = wholeRegion(storage.databases, { tolerant: true })
  // If a database goes away while the node starts, the start waits for it.
  const waiting = <T>(step: () => Promise<T>): Promise<T> =>
    whileMetadataAway(databases.regional, logger, options.signal, step)
  await waiting(() => storage.metadata.database.claim(databases.deploymentId, config.region))
  await waiting(() => requireNotRemoved(storage.metadata, nodeId, config.stateDir))
  const journal = began('journal', new RegionJournal({ metadata: storage.metadata, nodeId, logger }), (part) =>
    part.stop(),
  )
  const workers = began('worker pool', startWorkerPool(native, config.workers, logger), (part) => part.close())

  const watch = began(
    'region watch',
    new RegionWatch({
      databases: () => [...storage.databases.values()].map(({ metadata: own }) => own),
      self: nodeId,
      nodes,
      drives: () => peers?.drives.reachable.length ?? 0,
      tell: (state) => peers?.membership.broadcast({ kind: 'region', key: state }),
      logger,
    }),
    (part) => Promise.resolve(part.stop()),
  )
  const drives = began(
    'drives',
    new LocalDrives({
      news: watch,
      native,
      metadata: storage.metadata,
      logger,
      stateDir: config.stateDir,
      paths: config.dataDirs,
      deploymentId: databases.deploymentId,
      nodeId,
    }),
    (part) => part.stop(),
  )
  noteDrives(drives, journal)
  await waiting(() => drives.start())

  const peerOptions = { config, identity, processId, deploymentId: databases.deploymentId, plane: native, logger }
  const peerPort = began('peer port', await openPeerPort(peerOptions), (part) => part.close())
  const report: NodeLeaseOptions['report'] = async () => gateways?.report() ?? { oldestReadMs: null, inUse: new Set() }
  const leaseIn = (number: number, { metadata, groups }: RegionalStorage, reported = report, log = logger): NodeLease =>
    new NodeLease({
      metadata,
      logger: log,
      stateDir: config.stateDir,
      node: {
        nodeId,
        addrs: peerPort.publicAddrs,
        grpcAddr: config.publicGrpcAddr,
        zone: config.zone,
        version: VERSION,
      },
      processId,
      report: async () => {
        const { oldestReadMs, inUse } = await reported()
        return { oldestReadMs, inUse: new Set([...inUse].filter((pgId) => databaseOf(pgId) === number)) }
      },
      wanted: () => groups.wanted(),
      nodes: () => nodes().length,
      quiet: () => watch.quiet,
      onLost: (why) => {
        journal.note({ kind: 'node-stopped', text: `node ${nodeId} has lost its lease: ${why.message}` })
        fail(why)
      },
    })
  const lease = began('lease', leaseIn(0, storage), (part) => part.stop())
  const isKnown = (await waiting(() => storage.metadata.nodes.registrations([nodeId], 0))).registered.length > 0
  await waiting(() => lease.start())
  const name = `node ${nodeId} (${peerPort.publicAddrs[0]})`
  journal.note({
    kind: isKnown ? 'node-started' : 'node-joined',
    details: { version: VERSION, zone: config.zone },
    text: `${name} ${isKnown ? 'has started' : 'is new in the region'}, with version ${VERSION}${config.zone === '' ? '' : ` in zone ${config.zone}`}`,
  })
  const joined = (peers = began(
    'peers',
    await joinPeers({ ...peerOptions, port: peerPort, local: drives, metadata: storage.metadata, news: watch }),
    (part) => part.close(),
  ))
  const { membership, transport, drives: cluster } = joined
  membership.on('event', (event) => (event.kind === 'region' ? watch.hear(event.key) : hear(event)))
  // The node that is gone may have led background work.
  membership.on('state', ({ state }) => {
    if (state === 'dead' || state === 'left') watch.changed()
  })
  cluster.on('change', () => watch.changed())
  noteMembers(membership, journal)

  const readable = () => cluster.reachable
  const redundancy: RegionRedundancy = new RegionRedundancy({
    metadata: region,
    readable,
    code: () => storage.groups.code,
    risk: () => risks.risk,
  })
  const risks = began(
    'redundancy',
    new Redundancy({
      metadata: region,
      readable,
      self: nodeId,
      nodes,
      share: () => ownPartition({ self: nodeId, nodes }),
      logger,
      refresh: async () => (await redundancy.refresh()).incomplete > 0,
    }),
    (part) => part.stop(),
  )
  let draining = false
  let metadata: MetadataCopies | null = null
  const health = new NodeHealth(
    () => ({
      version: VERSION,
      draining,
      ...databaseHealth(storage),
      code: storage.groups.code,
      drives: drives.all,
      readable: cluster.reachable.length > 0,
      absentMembers: absentMembers(joined),
      redundancy: redundancy.last,
      lossWarnings: [
        ...lossWarnings({
          plan: storage.groups.code,
          placeable: view().drives,
          risk: redundancy.risk,
          nameOf: nodeName(membership),
          refusesUnprotected: view().everTwoDrives && !config.allowUnprotectedWrites,
        }),
        ...fileSystemWarnings(drives.all.filter(({ state }) => state !== 'offline')),
        ...new Set([...(further?.maintenance.values() ?? [])].flatMap((part) => part.warnings())),
        ...(metadata === null || metadata.warning() === '' ? [] : [metadata.warning()]),
      ],
    }),
    logger,
  )
  const host: GatewayHost = {
    thread: 'main',
    native,
    logger,
    tracer,
    rates: rateLimitMemory(),
    view,
    changed,
    health: () => health.live(),
    ready: () => health.readiness(),
  }
  const http =
    config.gatewayThreads > 0 && config.http.port === 0
      ? { ...config.http, port: await anyPort(config.http.host) }
      : config.http
  const s3 = await openGateways(
    { ...config, http },
    databases,
    storage,
    host,
    { onFailure: fail, onChange: changed },
    options.signal,
  )
  const consoleSite = config.console === null ? null : new ConsoleSite(config, config.console, storage, host)
  const iam =
    config.iam === null
      ? null
      : createGatewayRuntime({ ...config, http: config.iam, s3Domain: null, websiteDomain: null }, storage, host, {
          answers: 'IAM and STS',
        })
  const serving = (gateways = began(
    'gateways',
    withOtherPorts(
      s3,
      [consoleSite?.runtime, iam].filter((one) => one != null),
    ),
    async (part) => {
      draining = true
      await part.drain(DRAIN_MS)
      await part.close()
    },
  ))
  began(
    'gateway view',
    watchView(serving, [drives, cluster], () => ({ drives: view(), ...health.look() })),
    (part) => part.stop(),
  )

  const { embedded } = databases
  const copies = (metadata =
    embedded === null
      ? null
      : began(
          'copies of the metadata',
          metadataCopies({
            native,
            postgres: embedded,
            storage,
            stateDir: config.stateDir,
            drives: () => drives.all,
            placeable: () => cluster.reachable.filter(({ state }) => state !== 'drained'),
            copies: config.metadataCopies,
            undeleteMs: config.undeleteMs,
            logger,
          }),
          (part) => part.stop(),
        ))
  const common: Omit<MaintenanceOptions, 'metadata' | 'groups' | 'publishNow' | 'turned' | 'backups'> = {
    native,
    directory: storage.directory,
    region: config.region,
    logger,
    journal,
    written: { bytes: 0, sinceMs: 0 },
    // For what the node itself writes into buckets. The gateways have their own.
    ...openStore(config, storage, native, new RunningReads()),
    cluster: {
      processId,
      self: nodeId,
      local: () => drives.readable,
      reachable: () => cluster.reachable.map((drive) => drive.driveId),
      placeable: () => view().drives,
      freeBytes: (driveId) => cluster.reachable.find((drive) => drive.driveId === driveId)?.freeBytes ?? 0,
      nodes,
      isGone: (id) =>
        ['dead', 'left', undefined].includes(membership.members.find((member) => member.nodeId === id)?.state),
    },
    inUse: async () => (await serving.report()).inUse,
    groupsSealed: (ids) => serving.sealed(ids),
    news: watch,
    groupChanged: (pgId) => changed({ kind: 'group', pgId }),
    notificationTargets: config.notificationTargets,
    notificationsKept: config.notificationsKept,
    periods: {
      scrubMs: config.scrubPeriodMs,
      orphanAgeMs: config.orphanAgeMs,
      repairDelayMs: config.repairDelayMs,
      lifecycleDayMs: config.lifecycleDayMs,
    },
    rebalanceAt: config.rebalanceAt,
  }
  // Full groups of every database advance the turns of the slots.
  const turns = new Map<number, number>()
  const turned =
    (database: number) =>
    (now: number): void => {
      turns.set(database, now)
      cluster.setTurns([...turns.values()].reduce((sum, one) => sum + one))
    }
  const first = began(
    'background work',
    createMaintenance({
      ...common,
      metadata: storage.metadata,
      groups: storage.groups,
      publishNow: () => lease.renewNow(),
      turned: turned(0),
      bucketMoves: { directory: storage.directory, databases: storage.databases },
      backups: copies?.backups.task ?? null,
      deletedBeforeMs: () => copies?.restorableSinceMs() ?? Number.MAX_SAFE_INTEGER,
      atRisk: () => copies?.removalRisk() ?? '',
      metadataIsCopied: () => copies?.isCopied() ?? true,
    }),
    (part) => part.stop(),
  )
  const others = (further = began(
    'further databases',
    new FurtherDatabases({
      storage,
      region: config.region,
      deploymentId: databases.deploymentId,
      nodeId,
      processId,
      drives,
      logger,
      report,
      first,
      lease: leaseIn,
      maintenance: (database, { metadata: own, groups }, furtherLease, log) =>
        createMaintenance({
          ...common,
          database,
          metadata: own,
          groups,
          logger: log,
          publishNow: () => furtherLease.renewNow(),
          turned: turned(database),
          backups: null,
        }),
    }),
    (part) => part.stop(),
  ))
  native.setDamageListener((one) => others.damaged(one))
  drives.on('online', () => others.driveOnline())

  const traffic = began(
    'traffic',
    new RegionTraffic({
      transport,
      logger,
      others: () =>
        membership.members.filter(({ self, state }) => !self && state === 'alive').map(({ nodeId: other }) => other),
      // Without gateway threads, the main thread's counts are already in `serving`.
      counts: async () => [
        ...(await serving.traffic()),
        ...(config.gatewayThreads === 0 ? [] : [storage.metrics.traffic()]),
      ],
    }),
    (part) => part.stop(),
  )
  await traffic.start()
  const status = clusterStatusSource({
    deploymentId: databases.deploymentId,
    region: config.region,
    nodeId,
    embedded: config.globalDatabaseUrl === null,
    metadata: region,
    globalHealth: () => storage.directory.health(),
    members: () => membership.members,
    problems: () => membership.problems,
    placeable: () => view().drives,
    code: () => storage.groups.code,
    redundancy,
    repairDelayMs: config.repairDelayMs,
    warnings: () => health.report.warnings,
  })
  const grpc = began('gRPC', await openGrpc(config, storage, status, logger), async (part) => {
    part.setServing(false)
    await part.close()
  })

  const metrics = nodeMetrics({
    version: VERSION,
    engine: () => native.stats(),
    drives: () => native.driveStats(),
    paths: () => drives.all,
    peers: () => native.planeStats(),
    // Gossip remembers a removed node for a day. The metrics leave it out, because it is not missing.
    members: () => membership.members.filter((member) => member.self || joined.isRegistered(member.nodeId)),
    control: () => ({ transport: transport.stats(), health: membership.health }),
    // Without gateway threads, the main thread's metrics are already in `serving`.
    threads: async () =>
      config.gatewayThreads === 0 ? serving.metrics() : [...(await serving.metrics()), await storage.metrics.values()],
    risk: () => redundancy.risk,
    redundancy: () => redundancy.last,
    background: () => statusOfAll(others.maintenance),
    poolQueue: () => workers.pool.queueSize,
    databases: () => ({
      global: storage.directory.health().state === 'ok',
      ...Object.fromEntries(
        [...storage.databases].map(([number, { metadata: own }]) => [
          number === 0 ? 'regional' : `regional-${number}`,
          own.health().state === 'ok',
        ]),
      ),
    }),
  })
  began('metrics', await openMetrics(config, metrics, logger), (part) => part.close())

  const events = (query: URLSearchParams) =>
    nextEvents(storage.metadata, { youngerThanMs: Number(query.get('younger')), afterId: Number(query.get('after')) })
  began(
    'admin socket',
    await openAdminSocket(
      config.stateDir,
      {
        ...adminRoutes(native, drives, storage, region, others, health, joined, copies),
        'GET /cluster': status,
        'GET /events': events,
      },
      logger,
    ),
    (part) => part.close(),
  )
  if (config.iam !== null) await requireFreePort('PUBLIC_IAM_ADDR', config.iam)
  await iam?.listen()
  await requireFreePort('HTTP_BIND_ADDR', http)
  await waiting(() => joined.waitForOthers())
  risks.start()
  first.start()
  if (copies !== null) await copies.start()
  await others.start()
  await waiting(() => createFirstBuckets(config, storage.directory, common.store, logger))
  let port = 0
  const consolePort =
    (await consoleSite?.listen({
      status,
      traffic: (afterMs) => traffic.after(afterMs),
      background: () => statusOfAll(others.maintenance),
      s3Port: () => port,
    })) ?? null
  // The S3 port opens last, because clients take an open port as a sign that the node is ready.
  port = (await serving.listen()).port
  began('memory', releaseMemoryWhenIdle(logger), (part) => Promise.resolve(part.stop()))
  // Requests end first, although other parts were started after the gateways.
  const stop = async (): Promise<void> => {
    draining = true
    journal.note({ kind: 'node-stopped', text: `${name} stops` })
    grpc.setServing(false)
    // After the goodbye, the others write nothing new to these drives. The shard plane serves them until it stops.
    await Promise.all([joined.leave(), serving.drain(DRAIN_MS)])
    await stopAll()
  }
  return { port, consolePort, databases, newRecoveryKey: copies?.newRecoveryKey ?? null, failed, stop }
}

function openNative(config: Config, logger: Logger): Native {
  const native = loadNative()
  native.init({
    memoryLimitBytes: config.memoryLimitBytes,
    logFilter: config.rustLog,
    runtimeThreads: Math.max(2, availableParallelism()),
  })
  native.setLogger(({ level, target, message, requestId }) =>
    logger[level === 'trace' ? 'debug' : level]({ target, requestId }, message),
  )
  logger.debug({ features: native.features() }, 'addon loaded')
  return native
}

/** If one of several databases is away, only its buckets are unavailable. */
function databaseHealth({ databases }: StorageRuntime): Pick<HealthInput, 'metadata' | 'databasesAway'> {
  const all = [...databases].map(([number, { metadata }]) => ({ number, health: metadata.health() }))
  const away = all.filter(({ health }) => health.state === 'away')
  if (away.length === all.length) return { metadata: all[0]!.health, databasesAway: [] }
  return {
    metadata: { state: 'ok', reason: '' },
    databasesAway: away.map(
      ({ number, health }) => `database ${number} of the region is away, and its buckets with it: ${health.reason}`,
    ),
  }
}

const answeringNodes = ({ membership, drives }: Peers): NodeId[] =>
  membership.members
    .filter((member) => member.state === 'alive' && drives.answers(member.nodeId))
    .map((member) => member.nodeId)

/** Members that should be there and do not answer. A node that said goodbye or was removed is not missed. */
function absentMembers({ membership, drives, isRegistered }: Peers): string[] {
  const name = nodeName(membership)
  return membership.members.flatMap(({ nodeId, state }) => {
    if (state === 'dead' && !isRegistered(nodeId)) return []
    if (state === 'dead') return [`${name(nodeId)} is dead`]
    if (state === 'suspect') return [`${name(nodeId)} is suspected to be dead`]
    return state === 'alive' && !drives.answers(nodeId)
      ? [`${name(nodeId)} is alive, but its shard plane does not answer`]
      : []
  })
}

/** A node's id and address, for people. */
const nodeName =
  (membership: Membership) =>
  (nodeId: string): string => {
    const [, , host] = membership.members.find((member) => member.nodeId === nodeId)?.addrs[0]?.split('/') ?? []
    return host === undefined ? `node ${nodeId}` : `node ${nodeId} (${host})`
  }

async function openGateways(
  config: Config,
  databases: PreparedDatabases,
  storage: StorageRuntime,
  host: GatewayHost,
  listeners: ThreadListeners,
  signal: AbortSignal | undefined,
): Promise<Gateways> {
  if (config.gatewayThreads === 0) return mainThreadGateways(createGatewayRuntime(config, storage, host))
  const view: NodeView = { drives: host.view(), health: host.health(), ready: host.ready() }
  return threadGateways(
    config.gatewayThreads,
    { config, global: databases.global, regional: databases.regional, view, rates: host.rates },
    listeners,
    signal,
  )
}

/** Keeps the gateways' view of drives and health up to date. */
function watchView(
  gateways: Gateways,
  sources: readonly (LocalDrives | ClusterDrives)[],
  view: () => NodeView,
): { stop(): Promise<void> } {
  const update = (): void => gateways.update(view())
  // The view may have changed while the threads started.
  update()
  for (const source of sources) source.on('change', update)
  const timer = setInterval(update, VIEW_MS)
  return {
    stop: () => {
      clearInterval(timer)
      for (const source of sources) source.off('change', update)
      return Promise.resolve()
    },
  }
}

function adminRoutes(
  native: Native,
  drives: LocalDrives,
  storage: StorageRuntime,
  region: RegionMetadata,
  databases: FurtherDatabases,
  health: NodeHealth,
  { membership, drives: cluster }: Peers,
  copies: MetadataCopies | null,
) {
  /** Does the work for every database, also if it fails for one of them. */
  const all = async (work: (part: Maintenance) => Promise<void> | void): Promise<void> => {
    const done = await Promise.allSettled([...databases.maintenance.values()].map(async (part) => work(part)))
    for (const one of done) if (one.status === 'rejected') throw one.reason
  }
  return {
    'GET /status': async () => ({
      health: health.report,
      drives: drives.all,
      cluster: {
        code: health.report.code,
        placeable: cluster.view().drives.length,
        members: membership.members.map(({ nodeId, state, addrs, processId }) => ({ nodeId, state, addrs, processId })),
        problems: membership.problems,
      },
      driveStats: native.driveStats(),
      engine: native.stats(),
      metadata: await region.counts(),
      background: statusOfAll(databases.maintenance),
      metadataCopies: copies?.status() ?? null,
    }),
    // A command on this host has changed apps or buckets. Tells all nodes of the region.
    'POST /directory-changed': async () => void (await storage.directory.refresh()),
    'POST /metadata/export': () => storeBackup(copies),
    'POST /scrub': () => all((part) => part.scrubNow()),
    'POST /run-now': () => all((part) => part.runNow()),
    'POST /removal/confirm': () => all((part) => part.confirmRemoval()),
  }
}

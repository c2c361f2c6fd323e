/** All metrics of a node: the sum of the metrics of its threads, and the metrics of the process as a whole. */
import { AggregatorRegistry, collectDefaultMetrics, Counter, Gauge, Registry } from 'prom-client'
import type { DriveStats, EngineStats } from '../../shared/native.ts'
import type { PlanePeerStats } from '../../shared/native/plane.ts'
import type { TaskStatus } from '../tasks/background.ts'
import type { MovingData } from '../maintenance/moves/move-figures.ts'
import type { ReplicationLag } from '../features/replication/task.ts'
import type { Member } from '../cluster/membership/contract.ts'
import type { TransportStats } from '../cluster/transport/contract.ts'
import type { RedundancyFigure } from '../health/redundancy-figure.ts'
import type { Verdict } from '../health/verdict.ts'
import type { LossRisk } from '../placement/loss-risk.ts'
import { threadCpuClock } from '../observability/thread-cpu.ts'
import type { MetricValues } from '../observability/thread-metrics.ts'
import { spaceMetrics, type SpaceMetricsSources } from './space/space-metrics.ts'

export interface NodeMetricsSources extends SpaceMetricsSources {
  version: string
  commit: string
  health(): { verdict: Verdict; isReady: boolean }
  /** The metrics of each thread that serves requests. */
  threads(): Promise<MetricValues[]>
  engine(): EngineStats
  drives(): readonly DriveStats[]
  /** The drives of ANVIL_DATA_DIRS, including drives that are gone. */
  paths(): readonly { path: string; driveId: string | null; state: string }[]
  peers(): readonly PlanePeerStats[]
  members(): readonly Member[]
  /**
   * Returns the statistics of the connections that carry gossip between nodes, and this node's own gossip health score.
   * A score of 0 means healthy (see `Membership.health`).
   */
  control(): { transport: TransportStats; health: number }
  background(): {
    tasks: readonly TaskStatus[]
    damage: Record<string, number>
    moving: readonly MovingData[]
    replicating: readonly ReplicationLag[]
  }
  /** How many tasks wait for a worker of the pool. */
  poolQueue(): number
  databases(): Record<string, boolean>
  /** Returns how many placement groups are unreadable or at risk of data loss. `LossRisk` explains the three counts. */
  risk(): Pick<LossRisk, 'unreadable' | 'nextDrive' | 'unprotected'>
  redundancy(): Pick<RedundancyFigure, 'blobs' | 'incomplete'>
}

type Labels = Record<string, string>
/**
 * Replaces all values of one Prometheus metric. Each entry is a set of labels and its value. A set of labels that is
 * not in the list disappears from the metric.
 */
type SetAll = (values: readonly (readonly [Labels, number])[]) => void
/** Reads the current values from one part of the node, and updates that part's metrics. */
type Refresh = () => void
/** Describes one metric: its name, its help text, and how to get its value. */
type Field<T> = readonly [name: string, help: string, value: (figures: T) => number]

/**
 * The longest possible timer interval. Passing it to prom-client in effect turns off its sampling of the event loop,
 * which would wake this thread 100 times a second. `anvil_event_loop_lag_seconds` already measures the lag.
 */
const MAX_TIMER_MS = 2 ** 31 - 1
const PROM_CLIENT_LAG = ['min', 'max', 'mean', 'stddev', 'p50', 'p90', 'p99'].map(
  (figure) => `nodejs_eventloop_lag_${figure}_seconds`,
)

/**
 * Returns a function that renders the current text of `/metrics`.
 * @param registry receives the metrics of the process as a whole
 */
export function nodeMetrics(sources: NodeMetricsSources, registry = new Registry()): () => Promise<string> {
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: MAX_TIMER_MS })
  for (const name of PROM_CLIENT_LAG) registry.removeSingleMetric(name)
  settableGauge(registry, 'anvil_build_info', 'Always 1. The labels are the version and the commit of this node', [
    'version',
    'commit',
  ])([[{ version: sources.version, commit: sources.commit }, 1]])
  const refreshes = [
    health(registry, sources),
    threads(registry),
    engine(registry, sources),
    drives(registry, sources),
    peers(registry, sources),
    control(registry, sources),
    background(registry, sources),
    redundancy(registry, sources),
  ]
  const refreshSpace = spaceMetrics(registry, sources)
  return async () => {
    await refreshSpace()
    for (const refresh of refreshes) refresh()
    const all = [...(await sources.threads()), await registry.getMetricsAsJSON()]
    return AggregatorRegistry.aggregate(all).metrics()
  }
}

/**
 * Creates a Prometheus counter, and returns a function that sets its totals. Use it for values that other code counts.
 */
function settableCounter(registry: Registry, name: string, help: string, labelNames: string[] = []): SetAll {
  const counter = new Counter({ name, help, labelNames, registers: [registry] })
  return (values) => {
    counter.reset()
    for (const [labels, value] of values) counter.inc(labels, value)
  }
}

function settableGauge(registry: Registry, name: string, help: string, labelNames: string[] = []): SetAll {
  const gauge = new Gauge({ name, help, labelNames, registers: [registry] })
  return (values) => {
    gauge.reset()
    for (const [labels, value] of values) gauge.set(labels, value)
  }
}

/**
 * Creates gauges and counters for a list of similar items, such as drives. Returns a function that sets all of them
 * from such a list. `labels` gives the labels that identify one item.
 */
function table<T>(
  registry: Registry,
  labelNames: string[],
  labels: (figures: T) => Labels,
  gauges: readonly Field<T>[],
  counters: readonly Field<T>[],
): (all: readonly T[]) => void {
  const columns = [
    ...gauges.map(([name, help, value]) => ({ set: settableGauge(registry, name, help, labelNames), value })),
    ...counters.map(([name, help, value]) => ({ set: settableCounter(registry, name, help, labelNames), value })),
  ]
  return (all) => {
    for (const { set, value } of columns) set(all.map((figures) => [labels(figures), value(figures)]))
  }
}

const VERDICTS = ['ok', 'warning', 'critical']

function health(registry: Registry, sources: NodeMetricsSources): Refresh {
  const status = settableGauge(
    registry,
    'anvil_health_status',
    'The verdict of the health checks: 0 ok, 1 warning, 2 critical',
  )
  const failing = settableGauge(
    registry,
    'anvil_health_check',
    '1 for each health check that fails, and for each node or drive that it names. Absent while the check passes',
    ['check', 'severity', 'subject'],
  )
  const ready = settableGauge(registry, 'anvil_ready', '1 if `/-/readyz` answers 200, 0 if not')
  return () => {
    const { verdict, isReady } = sources.health()
    status([[{}, VERDICTS.indexOf(verdict.status)]])
    ready([[{}, Number(isReady)]])
    failing(
      verdict.checks.flatMap(({ name: check, severity, subjects }) =>
        (subjects.length === 0 ? ['cluster'] : subjects).map((subject) => [{ check, severity, subject }, 1] as const),
      ),
    )
  }
}

function threads(registry: Registry): Refresh {
  const seconds = settableCounter(
    registry,
    'anvil_thread_cpu_seconds_total',
    'CPU time of the threads with this name, user and system together',
    ['thread'],
  )
  const read = threadCpuClock()
  return () => seconds([...read()].map(([thread, value]) => [{ thread }, value]))
}

const ENGINE_GAUGES: readonly Field<EngineStats>[] = [
  ['anvil_body_memory_bytes', 'Memory that running uploads and downloads use', (stats) => stats.memoryUsedBytes],
  [
    'anvil_body_memory_limit_bytes',
    'The most memory that uploads and downloads may use (ANVIL_MEMORY_LIMIT)',
    (stats) => stats.memoryLimitBytes,
  ],
  ['anvil_uploads', 'Uploads that run now', (stats) => stats.uploads],
  ['anvil_reads', 'Reads that run now', (stats) => stats.reads],
  ['anvil_jobs_queued', 'Pieces of uploads that wait to be hashed and encoded', (stats) => stats.jobsQueued],
  [
    'anvil_hash_lanes',
    'How many uploads are hashed side by side, on average since the start',
    (stats) => stats.hashLanes,
  ],
]
const ENGINE_COUNTERS: readonly Field<EngineStats>[] = [
  ['anvil_jobs_total', 'Pieces of uploads that were hashed and encoded', (stats) => stats.jobsRun],
  ['anvil_hashed_bytes_total', 'Bytes hashed', (stats) => stats.hashedBytes],
  [
    'anvil_moves_rested_seconds_total',
    'How long repair, drains and rebalancing have rested because clients were active. ' +
      'Data that moves at the same time is added up',
    (stats) => stats.restedMs / 1000,
  ],
  [
    'anvil_degraded_reads_total',
    'Reads that needed parity, because a data shard was missing or slow',
    (stats) => stats.degradedReads,
  ],
]

function engine(registry: Registry, { engine: stats, poolQueue, databases }: NodeMetricsSources): Refresh {
  const figures = table<EngineStats>(registry, [], () => ({}), ENGINE_GAUGES, ENGINE_COUNTERS)
  const queue = settableGauge(registry, 'anvil_worker_tasks_queued', 'Tasks that wait for a worker thread')
  const up = settableGauge(
    registry,
    'anvil_database_up',
    '1 if the database answers, 0 if not. `regional-1` is the first further database of the region',
    ['database'],
  )
  return () => {
    figures([stats()])
    queue([[{}, poolQueue()]])
    up(Object.entries(databases()).map(([database, answers]) => [{ database }, Number(answers)]))
  }
}

const DRIVE_GAUGES: readonly Field<DriveStats>[] = [
  ['anvil_drive_bytes', 'Size of the file system', (stats) => stats.totalBytes],
  ['anvil_drive_free_bytes', 'Free bytes of the file system', (stats) => stats.freeBytes],
  ['anvil_drive_live_bytes', 'Bytes of shards that are in use', (stats) => stats.liveBytes],
  ['anvil_drive_dead_bytes', 'Bytes of deleted shards, whose space compaction will free', (stats) => stats.deadBytes],
  ['anvil_drive_shards', 'Shards that are in use', (stats) => stats.shards],
  ['anvil_drive_queue_depth', 'Reads and writes that wait for the drive', (stats) => stats.queueDepth],
  [
    'anvil_drive_fsync_p50_seconds',
    'Time that half of the recent flushes (fdatasync) took at most',
    (stats) => stats.fsyncP50Ms / 1000,
  ],
  [
    'anvil_drive_fsync_p99_seconds',
    'Time that 99 % of the recent flushes (fdatasync) took at most',
    (stats) => stats.fsyncP99Ms / 1000,
  ],
]
const DRIVE_COUNTERS: readonly Field<DriveStats>[] = [
  ['anvil_drive_writes_total', 'Writes', (stats) => stats.writes],
  ['anvil_drive_written_bytes_total', 'Bytes written', (stats) => stats.writtenBytes],
  ['anvil_drive_reads_total', 'Reads', (stats) => stats.reads],
  ['anvil_drive_read_bytes_total', 'Bytes read', (stats) => stats.readBytes],
  ['anvil_drive_fsyncs_total', 'Flushes (fdatasync)', (stats) => stats.fsyncs],
  ['anvil_drive_io_errors_total', 'Reads and writes that failed', (stats) => stats.ioErrors],
  ['anvil_drive_crc_errors_total', 'Blocks with a wrong checksum', (stats) => stats.crcErrors],
]

function drives(registry: Registry, { drives: stats, paths }: NodeMetricsSources): Refresh {
  const online = settableGauge(
    registry,
    'anvil_drive_online',
    '1 if the drive works, even if it is full. 0 if it is hung, failed or gone',
    ['drive', 'path'],
  )
  const figures = table<DriveStats>(
    registry,
    ['drive', 'path'],
    ({ driveId, path }) => ({ drive: driveId, path }),
    DRIVE_GAUGES,
    DRIVE_COUNTERS,
  )
  return () => {
    figures(stats())
    online(
      paths().map(({ path, driveId, state }) => [
        { drive: driveId ?? '', path },
        Number(state === 'online' || state === 'full'),
      ]),
    )
  }
}

const PEER_GAUGES: readonly Field<PlanePeerStats>[] = [
  [
    'anvil_peer_answering',
    '1 if the other node answers requests for shards, 0 if not',
    (stats) => Number(stats.answering),
  ],
  ['anvil_peer_connections', 'Connections for shards to the other node', (stats) => stats.connections],
  ['anvil_peer_rtt_seconds', 'Round-trip time to the other node', (stats) => stats.rttMs / 1000],
  ['anvil_peer_mtu_bytes', 'Size of the largest packet that reaches the other node', (stats) => stats.mtu],
]
const PEER_COUNTERS: readonly Field<PlanePeerStats>[] = [
  [
    'anvil_peer_sent_bytes_total',
    'Bytes sent to the other node with shards and requests for them',
    (stats) => stats.sentBytes,
  ],
  [
    'anvil_peer_received_bytes_total',
    'Bytes received from the other node with shards and requests for them',
    (stats) => stats.receivedBytes,
  ],
  ['anvil_peer_requests_total', 'Requests for shards to the other node', (stats) => stats.requests],
  ['anvil_peer_failures_total', 'Requests for shards to the other node that failed', (stats) => stats.failures],
]
const MEMBER_STATES = ['alive', 'suspect', 'dead', 'left'] as const

function peers(registry: Registry, { peers: stats, members }: NodeMetricsSources): Refresh {
  const figures = table<PlanePeerStats>(
    registry,
    ['peer'],
    ({ nodeId }) => ({ peer: nodeId }),
    PEER_GAUGES,
    PEER_COUNTERS,
  )
  const states = settableGauge(
    registry,
    'anvil_members',
    'Nodes of the region by state, as this node sees them: alive, suspect, dead or left',
    ['state'],
  )
  return () => {
    figures(stats())
    const all = members()
    states(MEMBER_STATES.map((state) => [{ state }, all.filter((member) => member.state === state).length]))
  }
}

const CONTROL_GAUGES: readonly Field<TransportStats>[] = [
  ['anvil_gossip_peers', 'Other nodes that are connected for gossip', (stats) => stats.peers],
]
const CONTROL_COUNTERS: readonly Field<TransportStats>[] = [
  ['anvil_gossip_sent_bytes_total', 'Bytes sent to other nodes, without shards', (stats) => stats.sentBytes],
  [
    'anvil_gossip_received_bytes_total',
    'Bytes received from other nodes, without shards',
    (stats) => stats.receivedBytes,
  ],
  ['anvil_gossip_sent_packets_total', 'Gossip packets sent', (stats) => stats.sentPackets],
  ['anvil_gossip_received_packets_total', 'Gossip packets received', (stats) => stats.receivedPackets],
  [
    'anvil_gossip_dropped_packets_total',
    'Gossip packets that a slow or absent node did not take in time',
    (stats) => stats.droppedPackets,
  ],
  ['anvil_gossip_requests_total', 'Requests to other nodes, without those for shards', (stats) => stats.requests],
  [
    'anvil_gossip_failed_requests_total',
    'Requests to other nodes that failed, without those for shards',
    (stats) => stats.failedRequests,
  ],
  ['anvil_gossip_dials_total', 'Attempts to connect to another node', (stats) => stats.dials],
  ['anvil_gossip_failed_dials_total', 'Attempts to connect to another node that failed', (stats) => stats.failedDials],
  [
    'anvil_gossip_partings_total',
    'Unused connections to other nodes that were closed because there were too many',
    (stats) => stats.partings,
  ],
]

function control(registry: Registry, { control: read }: NodeMetricsSources): Refresh {
  const figures = table<TransportStats>(registry, [], () => ({}), CONTROL_GAUGES, CONTROL_COUNTERS)
  const localHealth = settableGauge(
    registry,
    'anvil_gossip_health',
    '0 if this node gets its answers in time. The higher, the longer it waits before it suspects others',
  )
  return () => {
    const { transport, health } = read()
    figures([transport])
    localHealth([[{}, health]])
  }
}

const MOVING_GAUGES: readonly Field<MovingData>[] = [
  [
    'anvil_moving_done_bytes',
    'Bytes that this work (repair, drain or rebalancing) has written since it began',
    ({ doneBytes }) => doneBytes,
  ],
  ['anvil_moving_left_bytes', 'Bytes that this work has left, approximately', ({ leftBytes }) => leftBytes],
  [
    'anvil_moving_bytes_per_second',
    'Average speed of this work since it began',
    ({ doneBytes, elapsedMs }) => (doneBytes * 1000) / Math.max(1, elapsedMs),
  ],
  [
    'anvil_moving_left_seconds',
    'Time left at the average speed. +Inf if nothing was written yet',
    ({ doneBytes, leftBytes, elapsedMs }) => (leftBytes === 0 ? 0 : (leftBytes * elapsedMs) / 1000 / doneBytes),
  ],
  [
    'anvil_moving_waiting',
    '1 if this work waits for something. `anvil cluster status` says for what',
    ({ waitsFor }) => Number(waitsFor !== ''),
  ],
]

const REPLICATION_GAUGES: readonly Field<ReplicationLag>[] = [
  [
    'anvil_replication_waiting',
    'Changes that wait for the destination, counted up to 100,000',
    ({ waiting }) => waiting,
  ],
  [
    'anvil_replication_lag_seconds',
    'How long the oldest change has waited for the destination',
    ({ lagMs }) => lagMs / 1000,
  ],
]

function background(registry: Registry, { background: work }: NodeMetricsSources): Refresh {
  const done = settableCounter(
    registry,
    'anvil_background_total',
    'What background work has done since the start, as in `anvil admin background`',
    ['task', 'what'],
  )
  const failures = settableCounter(
    registry,
    'anvil_background_failures_total',
    'Rounds of background work that failed',
    ['task'],
  )
  const moving = table<MovingData>(registry, ['work'], ({ work: name }) => ({ work: name }), MOVING_GAUGES, [])
  const replicating = table<ReplicationLag>(
    registry,
    ['bucket', 'destination'],
    ({ bucket, destination }) => ({ bucket, destination }),
    REPLICATION_GAUGES,
    [],
  )
  const found = settableCounter(
    registry,
    'anvil_damaged_shards_total',
    'Damaged shards that reads and scrubbing have found: with a wrong checksum (crc), missing, or unreadable (io)',
    ['reason'],
  )
  return () => {
    const { tasks, damage, moving: figures, replicating: lags } = work()
    moving(figures)
    replicating(lags)
    done(
      tasks.flatMap((task) =>
        Object.entries(task.counters).map(([what, value]) => [{ task: task.name, what }, value] as const),
      ),
    )
    failures(tasks.map((task) => [{ task: task.name }, task.failures]))
    found(Object.entries(damage).map(([reason, value]) => [{ reason }, value]))
  }
}

function redundancy(registry: Registry, { risk, redundancy: figure }: NodeMetricsSources): Refresh {
  const groups = settableGauge(
    registry,
    'anvil_groups_at_risk',
    'Placement groups in danger. unreadable: they have objects that cannot be read now. ' +
      'next-drive: they can spare no further drive. unprotected: they have no parity',
    ['risk'],
  )
  const incomplete = settableGauge(
    registry,
    'anvil_groups_incomplete',
    'Placement groups with data that lack a member, because its drive is away',
    [],
  )
  const objects = settableGauge(
    registry,
    'anvil_objects_below_full',
    'Objects and parts that are protected less than new ones. Above 10,000 it is an estimate',
    [],
  )
  return () => {
    incomplete([[{}, figure().incomplete]])
    objects([[{}, figure().blobs]])
    const { unreadable, nextDrive, unprotected } = risk()
    groups([
      [{ risk: 'unreadable' }, unreadable],
      [{ risk: 'next-drive' }, nextDrive],
      [{ risk: 'unprotected' }, unprotected],
    ])
  }
}

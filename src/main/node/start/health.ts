/** Step 5 of a node's start: gives the health checks their facts. `serve` in node.ts starts them. */
import { AnvilError } from '../../../shared/errors.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import { PLAIN_LAYOUT, usesKinds } from '../../../shared/s3/storage-classes.ts'
import { isDatabaseFull } from '../../postgres/embedded/room.ts'
import { unseenDrives } from '../../cluster/unseen-drives.ts'
import { OwnChecks, type OwnFacts } from '../../health/checks/own.ts'
import type { LiveFacts } from '../../health/facts.ts'
import { Redundancy } from '../../health/group-risks.ts'
import { HealthMonitor } from '../../health/monitor.ts'
import { RegionRedundancy } from '../../health/redundancy-figure.ts'
import { StopQuestions } from '../../health/stop-questions.ts'
import type { ClassFloor } from '../../metadata/contract.ts'
import type { RegionSlots } from '../../placement/class-slots.ts'
import { ownPartition } from '../../tasks/partitions.ts'
import { statusOfAll } from '../background-work.ts'
import { addressesFixedBy } from '../own-addresses.ts'
import type { StorageRuntime } from '../threads/runtime.ts'
import type { NodeCluster } from './cluster.ts'
import type { NodeProcess } from './process.ts'
import type { NodeStation } from './station.ts'
import type { NodeStorage } from './storage.ts'

export interface NodeCondition {
  health: HealthMonitor
  stops: StopQuestions
  redundancy: RegionRedundancy
  /** The background check that finds placement groups whose data is at risk. */
  risks: Redundancy
}

/** Failed requests count for this long. The traffic is counted in steps of ten seconds. */
const RECENT_TRAFFIC_MS = 15_000

export function watchHealth(
  node: NodeProcess,
  { mirrorParts }: NodeStation,
  { storage, region }: NodeStorage,
  cluster: NodeCluster,
): NodeCondition {
  const { logger, parts, nodeId: self, nodes } = node
  const readable = (): LiveFacts['reachable'] => cluster.peers.drives.reachable
  const partition = (): ReturnType<typeof ownPartition> => ownPartition({ self, nodes })
  const risks = parts.add(
    'redundancy',
    new Redundancy({ metadata: region, readable, self, nodes, partition, logger }),
    (part) => part.stop(),
  )
  const redundancy = new RegionRedundancy({
    metadata: region,
    readable,
    code: () => storage.groups.slots.plain.plan,
    floors: () => classFloors(storage.groups.slots),
    risk: () => risks.risk,
  })
  const own = new OwnChecks()
  const health = parts.add(
    'health',
    new HealthMonitor({
      self,
      logger,
      metadata: region,
      redundancy,
      risks,
      calls: mirrorParts.node.calls,
      isQuiet: () => cluster.watch.quiet,
      live: () => liveFacts(node, storage, cluster, own),
      refreshLive: () => refreshLive(node),
      refreshInOutage: async () => node.state.mirror?.refreshRestoreHosts(),
    }),
    (part) => Promise.resolve(part.stop()),
  )
  node.state.health = health
  const stops = new StopQuestions(health, {
    metadata: region,
    codeOf: (drives) => storage.groups.codeOf(drives),
    notServing: (nodeIds) => health.notServing(nodeIds),
  })
  return { health, stops, redundancy, risks }
}

/** Says the same as `aimOf` in placement/class-aim.ts. */
const classFloors = (slots: RegionSlots): ClassFloor[] =>
  slots.input.classes.flatMap(({ name, sinceMs }) => {
    const { plan, isOnKind, parity } = slots.of(name)
    if (plan === null) return []
    const code = isOnKind ? plan : { k: 1, m: Math.min(plan.m, parity) }
    return { name, code, sinceMs, oldCode: { k: 1, m: Math.min(plan.m, slots.plain.plan!.m) } }
  })

function liveFacts(node: NodeProcess, storage: StorageRuntime, cluster: NodeCluster, own: OwnChecks): LiveFacts {
  const { config, gate, state, view } = node
  const { membership, drives } = cluster.peers
  const away = [...storage.databases]
    .map(([number, { metadata }]) => ({ number, ...metadata.health() }))
    .filter((database) => database.state === 'away')
  const failure = away.length === storage.databases.size ? away[0]!.reason : gate.refusal()
  const obstacle = state.mirror?.obstacle() ?? ''
  const slow = cluster.slowness.look()
  const global = storage.directory.health()
  const { slots } = storage.groups
  const lines: OwnFacts['lines'] = {
    'further-database-away':
      failure === ''
        ? away.map(
            ({ number, reason }) => `database ${number} of the region is away, and its buckets with it: ${reason}`,
          )
        : [],
    'global-database-away': global.state === 'away' && failure === '' ? [global.reason] : [],
    'drives-unseen': unseenDrives(membership.self.drives.length, membership.members),
    'metadata-blocked': failure === '' ? [obstacle] : [],
    'metadata-full': gate.hasHitFullDisk ? ['Postgres refuses writes, because its disk is full'] : [],
  }
  return {
    members: membership.members,
    problems: membership.problems,
    answers: (nodeId) => drives.answers(nodeId),
    reachable: drives.reachable,
    placeable: view().drives,
    code: storage.groups.code,
    unmetClasses: slots.all
      .filter(({ obstacle, layout }) => obstacle !== '' && layout !== PLAIN_LAYOUT)
      .map(({ name, layout: { kind }, obstacle, isOnKind, plan }) => ({ name, kind, obstacle, isOnKind, plan })),
    usesKinds: usesKinds(slots.input.classes),
    refusesUnprotected: view().everTwoDrives && !config.allowUnprotectedWrites,
    // The mirror's reason says more, and what to do.
    databaseAway: failure && (obstacle || failure),
    fullDatabaseHost: fullDatabaseHost(node),
    protection: state.mirror?.verdicts() ?? null,
    standbys: state.mirror?.primary() ?? null,
    isServing: state.isServing,
    isStopping: state.draining,
    addressFixedBy: addressesFixedBy(config),
    slowDrives: slow.drives,
    // Without the database, all background work fails for that one reason.
    own: own.findings(
      { ...ownFacts(node, cluster, lines), slowLinks: slow.links, ...(failure === '' ? {} : { tasks: [] }) },
      monotonicMs(),
    ),
  }
}

function fullDatabaseHost({ config, gate, state, nodeId, logger }: NodeProcess): LiveFacts['fullDatabaseHost'] {
  try {
    const isFull = config.globalDatabaseUrl === null && isDatabaseFull(config.stateDir, gate)
    return isFull ? (state.mirror?.primary()?.host ?? nodeId) : null
  } catch (error) {
    logger.debug({ err: error }, 'the free space of the state folder is not known')
    return null
  }
}

function ownFacts(
  { native, state }: NodeProcess,
  { drives }: NodeCluster,
  lines: OwnFacts['lines'],
): Omit<OwnFacts, 'slowLinks'> {
  const work = state.further?.work ?? new Map<number, never>()
  const problems = [...work.values()].map((part) => part.problems())
  return {
    drives: drives.all,
    driveStats: native.driveStats(),
    tasks: statusOfAll(work).tasks,
    traffic: state.traffic?.ownAfter(Date.now() - RECENT_TRAFFIC_MS) ?? { requests: 0, errors: 0 },
    removalPauses: problems.flatMap(({ paused }) => paused),
    lines: {
      ...lines,
      'database-restored': problems.flatMap(({ restored }) => restored),
      'no-room': problems.flatMap(({ room }) => room),
      'events-waiting': problems.flatMap(({ queues }) => queues),
      'encryption-key': [state.keyWatch?.warning ?? ''],
    },
  }
}

async function refreshLive({ state, logger }: NodeProcess): Promise<void> {
  const reviews = [...(state.further?.work.values() ?? [])].map((part) => part.reviewPause())
  for (const done of await Promise.allSettled([state.mirror?.refresh(), ...reviews]))
    if (done.status === 'rejected' && !AnvilError.is(done.reason, 'MetadataUnavailable'))
      logger.warn({ err: done.reason }, 'the health checks could not look at the mirror or the removal')
}

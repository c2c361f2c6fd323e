/**
 * Builds the status of the cluster as this node sees it. It has two sources. The gossip protocol reports the nodes that
 * it knows ("members"), and their current state. The database adds all other registered nodes, and the drives.
 */
import { waitAtMost } from '../../shared/concurrency/timeout.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { DriveId, NodeId } from '../../shared/ids.ts'
import type { Names } from '../../shared/text/names.ts'
import { windowName, type RateWindow } from '../../shared/rate-window.ts'
import type { Member, PeerProblem } from '../cluster/membership/contract.ts'
import { isInMaintenance, refusesWrites, type HealthFacts } from '../health/facts.ts'
import type { HealthMonitor, HealthNow } from '../health/monitor.ts'
import { currentProblems, isAbout, isRefusal } from '../health/peer-problems.ts'
import { hasDatabase } from '../health/probes.ts'
import { repairWaitsFor } from '../health/redundancy-figure.ts'
import { survivesLossOf, warningsOf } from '../health/verdict.ts'
import type {
  DriveRecord,
  FullCopyBytes,
  NodeRecord,
  MetadataPart,
  ObjectMetadata,
  Rebalancing,
  RepairProgress,
} from '../metadata/contract.ts'
import type { MetadataMirror, Primary } from '../mirror/mirror.ts'
import type { DatabaseVerdict } from '../mirror/verdicts.ts'
import type { ErasureCode } from '../placement/erasure-code.ts'
import type { ClusterStatus } from '../grpc/generated/anvil/v1/ClusterStatus.ts'
import type { Database } from '../grpc/generated/anvil/v1/Database.ts'
import type { Drive } from '../grpc/generated/anvil/v1/Drive.ts'
import type { Node } from '../grpc/generated/anvil/v1/Node.ts'

export interface ClusterStatusInput {
  deploymentId: string
  region: string
  /** Whether the databases are in the embedded Postgres of a node. */
  embedded: boolean
  health: Pick<HealthMonitor, 'refresh' | 'now'>
  mirror: Pick<MetadataMirror, 'verdicts' | 'primary'>
  /** Why this node does not use a database that answers, or ''. */
  refusal(): string
  metadata: MetadataPart<{
    dataMoves: 'rate' | 'rates' | 'rebalancing' | 'repair'
    repairs: 'backlog'
    groups: 'fullCopyBytes'
  }> &
    Pick<ObjectMetadata, 'health'>
  globalHealth(): { state: 'ok' | 'away'; reason: string }
  /** ANVIL_REPAIR_DELAY_SECS, in milliseconds. */
  repairDelayMs: number
  /** A code that would fit the drives of STANDARD better. @default none */
  betterCode?(): ErasureCode | null
  /** Returns the largest packet size, in bytes, that works on the network path to each connected node. */
  packetBytes(): readonly number[]
}

type Registered = readonly NodeRecord[]

/** How long the figures of the background work are cached. */
const DATABASE_CACHE_MS = 2000
/** How long the status waits for the database. Commits that wait for a lost host can use up all connections. */
const DATABASE_TIMEOUT_MS = 5000

interface DatabasePart {
  backlog: { shards: number }
  rebalancing: Rebalancing | null
  repair: RepairProgress | null
  moveRate: number | null
  windows: readonly RateWindow[]
  fullCopies: FullCopyBytes
}

/** Returns a function that gives the current status. While the database is down, its last answer is used. */
export function clusterStatusSource(input: ClusterStatusInput): () => Promise<ClusterStatus> {
  const { metadata, health } = input
  let known: DatabasePart = {
    backlog: { shards: 0 },
    rebalancing: null,
    repair: null,
    moveRate: null,
    windows: [],
    fullCopies: { bytes: 0, storedBytes: 0 },
  }
  let cachedAtMs = -Infinity
  let asking: Promise<void> | null = null
  const ask = async (): Promise<void> => {
    const [backlog, rebalancing, repair, moveRate, { windows }, fullCopies] = await Promise.all([
      metadata.repairs.backlog(),
      metadata.dataMoves.rebalancing(),
      metadata.dataMoves.repair(),
      metadata.dataMoves.rate(),
      metadata.dataMoves.rates(),
      metadata.groups.fullCopyBytes(),
    ])
    known = { backlog, rebalancing, repair, moveRate, windows, fullCopies }
    cachedAtMs = performance.now()
  }
  const refresh = async (): Promise<void> => {
    if (performance.now() - cachedAtMs <= DATABASE_CACHE_MS || !hasDatabase(health.now().facts)) return
    asking ??= ask().finally(() => {
      asking = null
    })
    try {
      await waitAtMost(DATABASE_TIMEOUT_MS, asking)
    } catch (error) {
      // The health checks say that the database is down or slow.
      if (metadata.health().state === 'ok' && !AnvilError.is(error, 'MetadataUnavailable')) throw error
    }
  }
  return async () => {
    await Promise.all([refresh(), health.refresh()])
    return assemble(input, known, health.now())
  }
}

function assemble(
  input: ClusterStatusInput,
  { backlog, rebalancing, repair, moveRate, windows, fullCopies }: DatabasePart,
  now: HealthNow,
): ClusterStatus {
  const { metadata } = input
  const { facts, findings, verdict, names } = now
  const { nodes, figure: weak } = facts
  const code = refusesWrites(facts.code, facts.refusesUnprotected) ? null : facts.code
  const better = input.betterCode?.() ?? null
  const packetBytes = input.packetBytes()
  const survives = survivesLossOf(facts)
  const verdicts = input.mirror.verdicts()
  const primary = input.mirror.primary()
  const database = (health: ReturnType<ObjectMetadata['health']>, one: DatabaseVerdict): Database => ({
    state: health.state,
    reason: names.inText(health.reason),
    embedded: input.embedded,
    protection: names.inText(one.protection),
    hostsMayFail: one.hostsMayFail ?? -1,
    unprotected: one.isUnprotected === true,
  })
  const refusal = metadata.health().state === 'ok' ? input.refusal() : ''
  const problems = currentProblems(facts)
  const waitsFor = repairWaitsFor({
    figure: weak,
    nodes,
    code,
    isRepairing: repair !== null,
    delayMs: input.repairDelayMs,
  })
  return {
    deploymentId: input.deploymentId,
    region: input.region,
    nodeId: facts.self,
    health: verdict,
    nodes: shownNodes(now, input.region, problems).map((node) => ({
      ...node,
      databaseRole: roleOf(node.id as NodeId, primary),
    })),
    redundancy: {
      code: code === null ? '' : `${code.k}+${code.m}`,
      betterCode: better === null ? '' : `${better.k}+${better.m}`,
      objectsBelowFull: weak.blobs,
      shardsToRepair: backlog.shards,
      groupsBelowFull: weak.groups,
      bytesBelowFull: weak.bytes,
      groupsUnreadable: weak.unreadable + weak.damage.risk.unreadable,
      fullCopyBytes: fullCopies.bytes,
      fullCopyStoredBytes: fullCopies.storedBytes,
      repairWaitsFor: names.inText(waitsFor || (repair?.waitsFor ?? '')),
      singleDriveAtRisk: !survives.drive,
      singleNodeAtRisk: !survives.node,
      singleZoneAtRisk: !survives.zone,
    },
    metadata: {
      global: database(input.globalHealth(), verdicts.global),
      regional: database(refusal === '' ? metadata.health() : { state: 'away', reason: refusal }, verdicts.regional),
      standbys: standbyLines(primary).map((line) => names.inText(line)),
    },
    warnings: warningsOf(findings, facts.self),
    problems,
    rebalancing:
      rebalancing === null
        ? null
        : {
            leastBytes: rebalancing.leastBytes,
            movedBytes: rebalancing.movedBytes,
            bytesPerSecond: perSecond(rebalancing.movedBytes, rebalancing.elapsedMs),
            waitsFor: names.inText(rebalancing.waitsFor),
          },
    repair:
      repair === null
        ? null
        : {
            doneBytes: repair.doneBytes,
            leftBytes: repair.leftBytes,
            bytesPerSecond: perSecond(repair.doneBytes, repair.elapsedMs),
            waitsFor: names.inText(repair.waitsFor),
          },
    moveRate: moveRate ?? 0,
    rateWindows: windows.map((window) => ({ hours: windowName(window), rate: window.rate ?? 0 })),
    smallestPacketBytes: packetBytes.length === 0 ? 0 : Math.min(...packetBytes),
    largestPacketBytes: Math.max(0, ...packetBytes),
  }
}

function roleOf(nodeId: NodeId, primary: Primary | null): string {
  if (primary?.host === nodeId) return 'primary'
  return primary?.ready.includes(nodeId) === true ? 'standby' : ''
}

function standbyLines(primary: Primary | null): string[] {
  if (primary === null) return []
  const { host, ready, problems, failoverObstacle } = primary
  if (primary.isFailoverDue === true) return [`node ${host} does not answer, so a standby should take over now`]
  const takers = ready.toSorted().map((nodeId) => `node ${nodeId}`)
  if (host === null)
    return [
      ready.length === 0
        ? 'none is ready: a restore takes longer, the larger the database is'
        : `if the database is lost, run \`anvil admin metadata restore\` on ${takers.join(' or ')}, where a standby is ready`,
      ...problems,
    ]
  return [
    ready.length === 0
      ? `none is ready: S3 is down while node ${host} is stopped`
      : `when node ${host} stops, ${takers.join(' or ')} takes the database over`,
    ...problems,
    failoverObstacle === ''
      ? `a failover is possible: if node ${host} is lost, a standby takes over by itself`
      : `no failover is possible now (${failoverObstacle}): if node ${host} is lost, run \`anvil admin metadata restore\``,
  ]
}

function shownNodes({ facts, names }: HealthNow, region: string, problems: readonly PeerProblem[]): Node[] {
  const { members, nodes, drives, figure } = facts
  // A drive that an operator has replaced or removed has the state `lost`. Show such a drive only while its data is
  // being rebuilt, or while its node still reports it.
  const announced = members.filter(isLive).flatMap((member) => member.drives.map(({ driveId }) => driveId))
  const needed = new Set([...announced, ...figure.lostDrives])
  const shownDrives = drives.filter(({ driveId, state }) => state !== 'lost' || needed.has(driveId))
  const known = new Set([...nodes, ...shownDrives].map(({ nodeId }) => nodeId))
  // Hide nodes that gossip still remembers, but that are neither alive nor in the database. If `nodes` is empty, the
  // database has not answered yet, so hide nothing.
  const shownMembers = members.filter(
    (member) => member.self || isLive(member) || known.has(member.nodeId) || nodes.length === 0,
  )
  const paused = new Set<string>(nodes.filter(isInMaintenance).map(({ nodeId }) => nodeId))
  return nodesOf(shownMembers, nodes, shownDrives, region, problems).map((node) => ({
    ...node,
    ...reachOf(node, facts, names),
    name: names.node(node.id!),
    inMaintenance: paused.has(node.id!),
  }))
}

/** Gossip reaches a node through others, too. Its drives can only be used on a direct connection. */
function reachOf(node: Node, { silent, reports }: HealthFacts, names: Names): Pick<Node, 'drives' | 'unreachable'> {
  const nodeId = node.id as NodeId
  const isSilent = silent.has(nodeId)
  const drives = node.drives!.map(({ drain, ...drive }) => ({
    ...drive,
    state: isSilent && drive.state !== 'lost' ? 'offline' : drive.state,
    drain: drain == null ? null : { ...drain, waitsFor: names.inText(drain.waitsFor!) },
  }))
  return {
    drives,
    unreachable: isSilent && node.state !== 'refused' && (node.state === 'alive' || reports.has(nodeId)),
  }
}

const perSecond = (bytes: number, elapsedMs: number): number => Math.round((bytes * 1000) / Math.max(elapsedMs, 1))

function nodesOf(
  members: readonly Member[],
  registered: Registered,
  drives: readonly DriveRecord[],
  region: string,
  problems: readonly PeerProblem[],
): Node[] {
  const records = new Map(registered.map((record) => [record.nodeId, record]))
  const memberIds = new Set<string>(members.map((member) => member.nodeId))
  const byNode = Map.groupBy(drives, ({ nodeId }) => nodeId)
  const others = [
    ...members
      .filter(({ self }) => !self)
      .map((member) => memberNode(member, records.get(member.nodeId), byNode, problems)),
    ...registered
      .filter(({ nodeId }) => !memberIds.has(nodeId))
      .map((record) => registeredNode(record, byNode, region, problems)),
  ]
  const refusing = others.find(({ state }) => state === 'refused')
  // `refusing` is a node with which the connection was refused, for example because of a wrong cluster secret. If this
  // node also has no live peer at all, its own settings are probably the wrong ones. So show this node as `refused`.
  const isAlone = refusing !== undefined && members.every((member) => member.self || !isLive(member))
  const own = members
    .filter(({ self }) => self)
    .map((member) => {
      const node = memberNode(member, records.get(member.nodeId), byNode, problems)
      return isAlone
        ? { ...node, state: 'refused', problem: `is no member of the cluster: node ${refusing.id} ${refusing.problem}` }
        : node
    })
  return [...own, ...others].sort((a, b) => (a.id! < b.id! ? -1 : 1))
}

type DrivesByNode = ReadonlyMap<NodeId, readonly DriveRecord[]>

const STATE_BY_LEASE = { held: 'suspect', expired: 'dead', released: 'left' } as const

function registeredNode(
  { nodeId, zone, addrs, grpcAddr, version, lease }: NodeRecord,
  drives: DrivesByNode,
  region: string,
  problems: readonly PeerProblem[],
): Node {
  const problem = lease === 'held' ? problemWith(nodeId, addrs, problems) : undefined
  const state = problem !== undefined && isRefusal(problem) ? 'refused' : STATE_BY_LEASE[lease]
  return {
    id: nodeId,
    region,
    zone,
    addrs,
    grpcAddr,
    version,
    state,
    changedMs: 0,
    drives: drivesOf(nodeId, drives, new Map()),
    problem: problem?.text ?? '',
  }
}

function memberNode(
  member: Member,
  record: NodeRecord | undefined,
  registered: DrivesByNode,
  problems: readonly PeerProblem[],
): Node {
  const { nodeId, region, zone, addrs, grpcAddr, version, state, changedMs, drives } = member
  const announced = new Map(drives.map((drive) => [drive.driveId, drive]))
  const problem = problemWith(nodeId, addrs, problems)
  const isRefused = problem !== undefined && isRefusal(problem)
  return {
    id: nodeId,
    region,
    zone,
    addrs,
    grpcAddr,
    version,
    changedMs,
    // A node that still holds its lease in the database is running, even if gossip reports it as dead. If its
    // connection was refused, `refused` describes its state better than `dead`.
    state: state === 'dead' && isRefused && record?.lease === 'held' ? 'refused' : state,
    drives: drivesOf(nodeId, registered, isLive(member) ? announced : new Map()),
    // Show any connection problem of a live node. For a node that is dead or has left, "unreachable" is no news, so
    // show its problem only if the connection was refused.
    problem: isRefused || (isLive(member) && problem !== undefined) ? problem.text : '',
  }
}

const isLive = ({ state }: Member): boolean => state === 'alive' || state === 'suspect'

/**
 * Returns the connection problem that was reported for a node, under its id or one of its addresses. If there are
 * several, a refused connection is returned first.
 */
function problemWith(
  nodeId: NodeId,
  addrs: readonly string[],
  problems: readonly PeerProblem[],
): PeerProblem | undefined {
  const mine = problems.filter((problem) => isAbout(problem, { nodeId, addrs }))
  return mine.find(isRefusal) ?? mine[0]
}

function drivesOf(
  nodeId: NodeId,
  registered: DrivesByNode,
  announced: ReadonlyMap<DriveId, Member['drives'][number]>,
): Drive[] {
  const mine = registered.get(nodeId) ?? []
  const known = new Set(mine.map((drive) => drive.driveId))
  // Also show the drives that the node has announced by gossip, but that are not yet in the cached list from the
  // database.
  const fresh = [...announced.values()]
    .filter((drive) => !known.has(drive.driveId))
    .map(({ driveId, state, totalBytes, freeBytes, kind = '' }) => ({
      id: driveId,
      kind,
      state,
      path: '',
      fileSystem: '',
      totalBytes,
      freeBytes,
      drain: null,
    }))
  return mine
    .map((record): Drive => {
      const { driveId, path, fileSystem, totalBytes, state } = record
      const now = announced.get(driveId)
      const kind = now?.kind ?? record.kind ?? ''
      if (state === 'lost') return { id: driveId, state: 'lost', kind, path, fileSystem, totalBytes, freeBytes: -1 }
      const drain = drainOf(record)
      if (now === undefined)
        return { id: driveId, state: 'offline', kind, path, fileSystem, totalBytes, freeBytes: -1, drain }
      return {
        id: driveId,
        state: now.state,
        kind,
        path,
        fileSystem,
        totalBytes: now.totalBytes,
        freeBytes: now.freeBytes,
        drain,
      }
    })
    .concat(fresh)
}

function drainOf({ drain }: DriveRecord): Drive['drain'] {
  if (drain === null) return null
  const { state, bytes, leftBytes, elapsedMs, waitsFor } = drain
  const isEmpty = state === 'empty'
  return {
    empty: isEmpty,
    totalBytes: bytes,
    leftBytes,
    bytesPerSecond: isEmpty ? 0 : perSecond(bytes - leftBytes, elapsedMs),
    waitsFor,
  }
}

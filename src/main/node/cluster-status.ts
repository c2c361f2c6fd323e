/**
 * Builds the status of the cluster as this node sees it. It has two sources. The gossip protocol reports the nodes that
 * it knows ("members"), and their current state. The database adds all other registered nodes, and the drives.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { AnvilError } from '../../shared/errors.ts'
import { fileSystemWarnings } from '../../shared/file-systems.ts'
import type { DriveId, NodeId } from '../../shared/ids.ts'
import { windowName, type RateWindow } from '../../shared/rate-window.ts'
import { repairWaitsFor, type RegionRedundancy } from '../health/redundancy-figure.ts'
import type { Member } from '../cluster/membership/contract.ts'
import type {
  DriveRecord,
  FullCopyBytes,
  NodeRecord,
  MetadataPart,
  ObjectMetadata,
  Rebalancing,
  RepairProgress,
} from '../metadata/contract.ts'
import type { MetadataMirror } from '../mirror/mirror.ts'
import type { DatabaseVerdict } from '../mirror/verdicts.ts'
import type { PlacementDrive, PlacementPlan } from '../placement/erasure-code.ts'
import type { ClusterStatus } from '../grpc/generated/anvil/v1/ClusterStatus.ts'
import type { Database } from '../grpc/generated/anvil/v1/Database.ts'
import type { Drive } from '../grpc/generated/anvil/v1/Drive.ts'
import type { Node } from '../grpc/generated/anvil/v1/Node.ts'
import type { PeerProblem } from '../cluster/membership/contract.ts'

export interface ClusterStatusInput {
  deploymentId: string
  region: string
  nodeId: NodeId
  /** Whether the databases are in the embedded Postgres of a node. */
  embedded: boolean
  mirror: Pick<MetadataMirror, 'refresh' | 'verdicts'>
  /** Why this node does not use a database that answers, or ''. */
  refusal(): string
  metadata: MetadataPart<{
    nodes: 'list'
    drives: 'list'
    dataMoves: 'rate' | 'rates' | 'rebalancing' | 'repair'
    repairs: 'backlog'
    groups: 'fullCopyBytes'
  }> &
    Pick<ObjectMetadata, 'health'>
  globalHealth(): { state: 'ok' | 'away'; reason: string }
  members(): readonly Member[]
  problems(): readonly PeerProblem[]
  /** The drives that take new shards now. */
  placeable(): readonly PlacementDrive[]
  /** The erasure code of new objects, or null if writes are refused. */
  code(): PlacementPlan | null
  redundancy: Pick<RegionRedundancy, 'refresh' | 'last' | 'risk'>
  /** ANVIL_REPAIR_DELAY_SECS, in milliseconds. */
  repairDelayMs: number
  warnings(): readonly string[]
  /** Returns the largest packet size, in bytes, that works on the network path to each connected node. */
  packetBytes(): readonly number[]
}

type Registered = NodeRecord[]

/**
 * How long the part of the status that comes from the database is cached. A change of the available drives also
 * refreshes it. The part that comes from gossip is never cached.
 */
const DATABASE_CACHE_MS = 2000
/** How long the status waits for the database. Commits that wait for a lost host can use up all connections. */
const DATABASE_TIMEOUT_MS = 5000
const STALE = 'the database is too busy to answer: the drives and the redundancy are shown as last known'
const MAX_FILE_SYSTEM_WARNINGS = 10

interface DatabasePart {
  nodes: NodeRecord[]
  drives: DriveRecord[]
  backlog: { shards: number }
  rebalancing: Rebalancing | null
  repair: RepairProgress | null
  moveRate: number | null
  windows: readonly RateWindow[]
  fullCopies: FullCopyBytes
}

/** Returns a function that gives the current status. While the database is down, its last answer is used. */
export function clusterStatusSource(input: ClusterStatusInput): () => Promise<ClusterStatus> {
  const { metadata } = input
  let known: DatabasePart = {
    nodes: [],
    drives: [],
    backlog: { shards: 0 },
    rebalancing: null,
    repair: null,
    moveRate: null,
    windows: [],
    fullCopies: { bytes: 0, storedBytes: 0 },
  }
  let cachedAtMs = -Infinity
  let cachedKey = ''
  let asking: Promise<void> | null = null
  const ask = async (present: ReadonlySet<DriveId>, code: PlacementPlan | null): Promise<void> => {
    const [nodes, drives, backlog, rebalancing, repair, moveRate, { windows }, fullCopies] = await Promise.all([
      metadata.nodes.list(),
      metadata.drives.list(),
      metadata.repairs.backlog(),
      metadata.dataMoves.rebalancing(),
      metadata.dataMoves.repair(),
      metadata.dataMoves.rate(),
      metadata.dataMoves.rates(),
      metadata.groups.fullCopyBytes(),
    ])
    await input.redundancy.refresh()
    known = { nodes, drives, backlog, rebalancing, repair, moveRate, windows, fullCopies }
    cachedAtMs = performance.now()
    cachedKey = cacheKey(present, code)
  }
  /** Returns false if the database has not answered in time. */
  const refresh = async (): Promise<boolean> => {
    const [present, code] = [presentDrives(input), input.code()]
    const isFresh = performance.now() - cachedAtMs <= DATABASE_CACHE_MS && cacheKey(present, code) === cachedKey
    if (isFresh || metadata.health().state !== 'ok') return true
    asking ??= ask(present, code).finally(() => {
      asking = null
    })
    try {
      return await Promise.race([asking.then(() => true), sleep(DATABASE_TIMEOUT_MS, false, { ref: false })])
    } catch (error) {
      // If the database is down, the status has the cached data, and shows that the database is down.
      if (metadata.health().state !== 'ok') return true
      if (error instanceof AnvilError && error.kind === 'MetadataUnavailable') return false
      throw error
    }
  }
  return async () => {
    const [hasAnswered] = await Promise.all([refresh(), input.mirror.refresh()])
    const status = assemble(input, known)
    return hasAnswered ? status : { ...status, warnings: [...status.warnings!, STALE] }
  }
}

/**
 * Returns the ids of the drives that are reachable now. These are the drives that accept new data, plus the drives of
 * running nodes that accept none because they are full or being emptied.
 */
const presentDrives = (input: ClusterStatusInput): Set<DriveId> =>
  new Set(
    [
      ...input.placeable(),
      ...input
        .members()
        .filter(isLive)
        .flatMap((member) => member.drives.filter(({ state }) => state !== 'online')),
    ].map(({ driveId }) => driveId as DriveId),
  )

const cacheKey = (present: ReadonlySet<DriveId>, code: PlacementPlan | null): string =>
  `${code?.k}+${code?.m} ${[...present].join()}`

function assemble(
  input: ClusterStatusInput,
  { nodes, drives, backlog, rebalancing, repair, moveRate, windows, fullCopies }: DatabasePart,
): ClusterStatus {
  const { metadata } = input
  const members = input.members()
  const placeable = input.placeable()
  const code = input.code()
  const packetBytes = input.packetBytes()
  const { last: weak, risk } = input.redundancy
  const needsEachDrive = risk.unreadable > 0 || risk.nextDrive > 0 || risk.unprotected > 0
  const verdicts = input.mirror.verdicts()
  const needsDatabaseHost = Object.values(verdicts).some(({ hostsMayFail }) => hostsMayFail === 0)
  const needsSomeNode = needsEachDrive || needsDatabaseHost || Object.keys(risk.nodes).length > 0
  const database = (health: ReturnType<ObjectMetadata['health']>, verdict: DatabaseVerdict): Database => ({
    ...health,
    embedded: input.embedded,
    protection: verdict.protection,
    hostsMayFail: verdict.hostsMayFail ?? -1,
    unprotected: verdict.isUnprotected === true,
  })
  const refusal = metadata.health().state === 'ok' ? input.refusal() : ''
  // A drive that an operator has replaced or removed has the state `lost`. Show such a drive only while its data is
  // being rebuilt, or while its node still reports it.
  const needed = new Set([...presentDrives(input), ...weak.lostDrives])
  const shownDrives = drives.filter(({ driveId, state }) => state !== 'lost' || needed.has(driveId))
  const shownNodes = new Set([...nodes, ...shownDrives].map(({ nodeId }) => nodeId))
  // Hide nodes that gossip still remembers, but that are neither alive nor in the database. If `nodes` is empty, the
  // database has not answered yet, so hide nothing.
  const shownMembers = members.filter(
    (member) => member.self || isLive(member) || shownNodes.has(member.nodeId) || nodes.length === 0,
  )
  return {
    deploymentId: input.deploymentId,
    region: input.region,
    nodeId: input.nodeId,
    nodes: nodesOf(shownMembers, nodes, shownDrives, input.region, input.problems()),
    redundancy: {
      code: code === null ? '' : `${code.k}+${code.m}`,
      objectsBelowFull: weak.blobs,
      shardsToRepair: backlog.shards,
      groupsBelowFull: weak.groups,
      bytesBelowFull: weak.bytes,
      groupsUnreadable: weak.unreadable,
      fullCopyBytes: fullCopies.bytes,
      fullCopyStoredBytes: fullCopies.storedBytes,
      repairWaitsFor:
        repairWaitsFor({ figure: weak, nodes, code, isRepairing: repair !== null, delayMs: input.repairDelayMs }) ||
        (repair?.waitsFor ?? ''),
      singleDriveAtRisk: code === null || code.m === 0 || needsEachDrive,
      singleNodeAtRisk: code === null || code.keeps === 'drive' || needsSomeNode,
      singleZoneAtRisk:
        code === null ||
        code.keeps === 'drive' ||
        (placeable.some(({ zone }) => zone !== '') && code.keeps !== 'zone') ||
        needsSomeNode ||
        Object.keys(risk.zones).length > 0,
    },
    metadata: {
      global: database(input.globalHealth(), verdicts.global),
      regional: database(refusal === '' ? metadata.health() : { state: 'away', reason: refusal }, verdicts.regional),
    },
    warnings: [...input.warnings(), ...sharedOnOtherHosts(drives, input.nodeId)],
    problems: input.problems().map(({ peer, kind, text, sinceMs }) => ({ peer, kind, text, sinceMs })),
    rebalancing:
      rebalancing === null
        ? null
        : {
            leastBytes: rebalancing.leastBytes,
            movedBytes: rebalancing.movedBytes,
            bytesPerSecond: perSecond(rebalancing.movedBytes, rebalancing.elapsedMs),
            waitsFor: rebalancing.waitsFor,
          },
    repair:
      repair === null
        ? null
        : {
            doneBytes: repair.doneBytes,
            leftBytes: repair.leftBytes,
            bytesPerSecond: perSecond(repair.doneBytes, repair.elapsedMs),
            waitsFor: repair.waitsFor,
          },
    moveRate: moveRate ?? 0,
    rateWindows: windows.map((window) => ({ hours: windowName(window), rate: window.rate ?? 0 })),
    smallestPacketBytes: packetBytes.length === 0 ? 0 : Math.min(...packetBytes),
    largestPacketBytes: Math.max(0, ...packetBytes),
  }
}

/**
 * Returns a warning for each file system that several drives of another node share, up to MAX_FILE_SYSTEM_WARNINGS.
 * This node's own drives are left out, because its health report already has their warnings.
 */
const sharedOnOtherHosts = (drives: readonly DriveRecord[], self: NodeId): string[] =>
  [
    ...Map.groupBy(
      drives.filter(({ nodeId, state, awayMs }) => nodeId !== self && state === 'active' && awayMs === null),
      ({ nodeId }) => nodeId,
    ),
  ]
    .flatMap(([nodeId, its]) => fileSystemWarnings(its, `node ${nodeId}`))
    .slice(0, MAX_FILE_SYSTEM_WARNINGS)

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
/**
 * The kinds of connection problems that count as a refusal: the other node is reachable, but is not accepted as a
 * member of the cluster.
 */
const REFUSALS = new Set<PeerProblem['kind']>([
  'wrong-secret',
  'wrong-deployment',
  'wrong-region',
  'unregistered',
  'removed',
  'duplicate-node',
  'protocol',
])

function registeredNode(
  { nodeId, zone, addrs, grpcAddr, version, lease }: NodeRecord,
  drives: DrivesByNode,
  region: string,
  problems: readonly PeerProblem[],
): Node {
  const problem = lease === 'held' ? problemWith(nodeId, addrs, problems) : undefined
  const state = problem !== undefined && REFUSALS.has(problem.kind) ? 'refused' : STATE_BY_LEASE[lease]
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
  const isRefused = problem !== undefined && REFUSALS.has(problem.kind)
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
 * several, a refused connection (REFUSALS) is returned first.
 */
function problemWith(
  nodeId: NodeId,
  addrs: readonly string[],
  problems: readonly PeerProblem[],
): PeerProblem | undefined {
  const forms = new Set<string>([nodeId, ...addrs, ...addrs.map((addr) => `${addr}/p2p/${nodeId}`)])
  const mine = problems.filter(({ peer }) => forms.has(peer))
  return mine.find(({ kind }) => REFUSALS.has(kind)) ?? mine[0]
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
    .map(({ driveId, state, totalBytes, freeBytes }) => ({
      id: driveId,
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
      if (state === 'lost') return { id: driveId, state: 'lost', path, fileSystem, totalBytes, freeBytes: -1 }
      const drain = drainOf(record)
      if (now === undefined)
        return { id: driveId, state: 'offline', path, fileSystem, totalBytes, freeBytes: -1, drain }
      return {
        id: driveId,
        state: now.state,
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

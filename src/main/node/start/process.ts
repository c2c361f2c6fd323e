/** Step 1 of a node's start: checks the host, and loads the node's identity and the Rust addon. */
import { randomUUID } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { DatabaseGate } from '../../postgres/database-gate.ts'
import type { NodeId } from '../../../shared/ids.ts'
import { loadNative } from '../../../shared/load-native.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Native } from '../../../shared/native.ts'
import type { LocalDrives } from '../../cluster/drives/local-drives.ts'
import type { Config } from '../../config/contract.ts'
import type { KeyWatch } from '../../directory/encryption-keys/key-watch.ts'
import { uwsOrigin } from '../../gateway/index.ts'
import type { FurtherDatabases } from '../further-databases.ts'
import { checkHost } from '../host-checks.ts'
import type { MetadataMirror } from '../../mirror/mirror.ts'
import { loadIdentity } from '../node-id.ts'
import type { Peers } from '../peers.ts'
import type { RegionTraffic } from '../region-traffic.ts'
import { StartError } from '../start-error.ts'
import { mendStateModes } from '../state-modes.ts'
import type { Gateways } from '../threads/gateways.ts'
import type { StatusSource } from '../../grpc/cluster-service.ts'
import type { GatewayHost } from '../threads/runtime.ts'
import type { Inquiries } from './inquiries.ts'
import type { StartedParts } from './started-parts.ts'
import type { HealthMonitor } from '../../health/monitor.ts'

/** The context that every later step of a node's start receives. */
export interface NodeProcess {
  config: Config
  /** The settings that are set, without their secrets. */
  harmlessSettings: Readonly<Record<string, string>>
  logger: Logger
  /** Aborting this signal cancels the start of the node while it is waiting for a database. */
  signal: AbortSignal | undefined
  parts: StartedParts
  identity: Awaited<ReturnType<typeof loadIdentity>>
  nodeId: NodeId
  /** A random id that is new with each start. Leases are held under this id. */
  processId: string
  native: Native
  gate: DatabaseGate
  state: NodeState
  /**
   * Returns the sorted ids of the reachable nodes, including this one. Until this node has joined the cluster, the list
   * has only its own id.
   */
  nodes(): NodeId[]
  /**
   * Returns the drives of the cluster that accept new shards. The list is empty until this node has joined the cluster.
   */
  view: GatewayHost['view']
  /** Ends the node after an error that it cannot recover from. */
  fail(error: Error): void
  /** Resolves when `fail` is called. */
  failed: Promise<Error>
}

/**
 * The parts of the node that are created late in its start, but are used by callbacks that are created earlier. Each
 * part is null until it is created.
 */
export interface NodeState {
  drives: LocalDrives | null
  peers: Peers | null
  gateways: Gateways | null
  mirror: MetadataMirror | null
  further: FurtherDatabases | null
  keyWatch: KeyWatch | null
  health: HealthMonitor | null
  status: StatusSource | null
  traffic: RegionTraffic | null
  inquiries: Inquiries | null
  /** True once the port for S3 is open. */
  isServing: boolean
  /** True once the node is stopping and takes no new requests. */
  draining: boolean
}

/**
 * Checks the host, and loads the node's identity and the Rust addon.
 * @throws StartError if the host is unsuitable
 */
export async function prepareProcess(
  config: Config,
  {
    logger,
    signal,
    harmlessSettings = {},
  }: Pick<NodeProcess, 'logger'> & Partial<Pick<NodeProcess, 'signal' | 'harmlessSettings'>>,
  parts: StartedParts,
): Promise<NodeProcess> {
  mkdirSync(config.stateDir, { recursive: true })
  const findings = checkHost(config)
  for (const warning of findings.warnings) logger.warn({}, warning)
  if (findings.mistakes.length > 0) throw new StartError(findings.mistakes)
  mendStateModes(config.stateDir, logger)
  logger.info(...uwsOrigin())

  const identity = await loadIdentity(config.stateDir)
  const { nodeId } = identity
  const processId = randomUUID()
  let fail: (error: Error) => void = () => {}
  const failed = new Promise<Error>((resolve) => {
    fail = resolve
  })
  const native = openNative(config, logger)
  const state: NodeState = {
    drives: null,
    peers: null,
    gateways: null,
    mirror: null,
    further: null,
    keyWatch: null,
    health: null,
    status: null,
    traffic: null,
    inquiries: null,
    isServing: false,
    draining: false,
  }
  return {
    config,
    harmlessSettings,
    logger,
    signal,
    parts,
    identity,
    nodeId,
    processId,
    native,
    gate: new DatabaseGate(),
    state,
    nodes: () => (state.peers === null ? [nodeId] : answeringNodes(state.peers)),
    view: () => state.peers?.drives.view() ?? { version: 0, drives: [], everTwoDrives: false },
    fail,
    failed,
  }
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

const answeringNodes = ({ membership, drives }: Peers): NodeId[] =>
  membership.members
    .filter((member) => member.state === 'alive' && drives.answers(member.nodeId))
    .map((member) => member.nodeId)

/**
 * Step 6 of a node's start: creates the gateways for S3, the console, IAM and gRPC. Their ports stay
 * closed until `serve` in node.ts opens them, or for gRPC, until step 7.
 */
import { openFilesBudget } from '../../config/open-files.ts'
import { DRAIN_MS } from '../../../shared/limits.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { ClusterDrives } from '../../cluster/cluster-drives.ts'
import type { LocalDrives } from '../../cluster/drives/local-drives.ts'
import type { Config } from '../../config/contract.ts'
import { anyPort, rateLimitMemory } from '../../gateway/index.ts'
import { ConsoleSite } from '../console-site.ts'
import { mainThreadGateways, threadGateways, withOtherPorts, type Gateways } from '../threads/gateways.ts'
import type { MainThread, NodeView, ThreadData } from '../threads/messages.ts'
import { createGatewayRuntime, type GatewayHost, type GatewayRuntime } from '../threads/runtime.ts'
import type { NodeCluster } from './cluster.ts'
import type { NodeCondition } from './health.ts'
import type { NodeProcess } from './process.ts'
import type { NodeStation } from './station.ts'
import type { NodeStorage } from './storage.ts'

/**
 * How often the node's health is checked. Each check sends the result to the gateway threads, and logs what has changed.
 */
const VIEW_MS = 500

export interface NodeGateways {
  /** All gateways of the node behind one interface. Its `listen` opens only the S3 port. */
  gateways: Gateways
  /** The address of the S3 port. */
  http: Config['http']
  consoleSite: ConsoleSite | null
  /** The gateway of the IAM port, or null if IAM has no port of its own. */
  iam: GatewayRuntime | null
}

export async function createGateways(
  { config, logger, signal, parts, native, gate, state, view, fail }: NodeProcess,
  { grpc }: NodeStation,
  { databases, tracer, tap, storage, changed }: NodeStorage,
  { drives, peers }: NodeCluster,
  { health, stops }: NodeCondition,
): Promise<NodeGateways> {
  const host: GatewayHost = {
    thread: 'main',
    native,
    logger,
    tracer,
    tap,
    rates: rateLimitMemory(),
    gate,
    view,
    changed,
    probe: (name) => (name === 'stop' ? stops.probe() : health.probes[name]),
    // The status source exists before any port is open. Its answer has every field, although the generated gRPC type
    // marks them as optional.
    status: () => state.status!() as ReturnType<GatewayHost['status']>,
    takeTrace: (request) => state.inquiries!.takeTrace(request),
  }
  const http =
    config.gatewayThreads > 0 && config.http.port === 0
      ? { ...config.http, port: await anyPort(config.http.host) }
      : config.http
  const data: Omit<ThreadData, 'thread'> = {
    config: { ...config, http },
    global: databases.global,
    regional: databases.regional,
    view: { drives: host.view(), probes: health.probes },
    rates: host.rates,
    keyMemory: storage.keys.memory,
    gate: gate.memory,
  }
  const main: MainThread = {
    status: () => host.status(),
    stopProbe: () => stops.probe(),
    mayStop: (name) => stops.ask(name),
    isRemoved: async (nodeId) => (await peers.registered.refusal(nodeId as NodeId))?.kind === 'removed',
    takeTrace: (request) => host.takeTrace(request),
    report: () => state.inquiries!.report(),
    caller: (accessKey) => storage.directory.caller(accessKey),
    events: (...args) => storage.metadata.journal.list(...args),
  }
  const listeners = { onFailure: fail, onChange: changed, main }
  const s3 =
    config.gatewayThreads === 0
      ? mainThreadGateways(createGatewayRuntime(config, storage, host))
      : await threadGateways(config.gatewayThreads, data, listeners, signal)
  const consoleSite = config.console === null ? null : new ConsoleSite(config, config.console, storage, host)
  const iam =
    config.iam === null
      ? null
      : createGatewayRuntime({ ...config, http: config.iam, s3Domain: null, websiteDomain: null }, storage, host, {
          answers: 'IAM and STS',
          connections: openFilesBudget(config).portConnections,
        })
  const others = [consoleSite?.runtime, iam].filter((one) => one != null)
  const gateways = parts.add('gateways', withOtherPorts(s3, grpc, others), async (part) => {
    state.draining = true
    await part.drain(DRAIN_MS)
    await part.close()
  })
  state.gateways = gateways
  await grpc.begin(data, listeners)
  parts.add(
    'gateway view',
    watchView(gateways, [drives, peers.drives], () => ({ drives: view(), probes: health.look() })),
    (part) => part.stop(),
  )
  return { gateways, http, consoleSite, iam }
}

/**
 * Sends the current state of the drives and of the node's health to the gateways. It does so after each change of a
 * drive, and every VIEW_MS.
 */
function watchView(
  gateways: Gateways,
  sources: readonly (LocalDrives | ClusterDrives)[],
  view: () => NodeView,
): { stop(): Promise<void> } {
  const update = (): void => gateways.update(view())
  // Send the view once now, because drives or health may have changed while the gateway threads were starting.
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

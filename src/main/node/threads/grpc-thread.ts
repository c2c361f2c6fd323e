/**
 * The main file of the gRPC thread. It serves the gRPC port, so that no call and no byte of an object delays gossip.
 * Many nodes never get a call for an object. So the thread loads its gateway and opens its databases at the first one.
 */
import { openFilesBudget } from '../../config/open-files.ts'
import { AnvilError } from '../../../shared/errors.ts'
import { type GrpcServer, startGrpcServer } from '../../grpc/server.ts'
import type { GatewayRuntime } from './runtime.ts'
import { answerMessages, host, input, onMainThread, type ThreadWork } from './thread-host.ts'

/** How long a call waits for a regional database that is down, if the thread has not connected to it yet. */
const OPEN_MS = 5000
/** gRPC keeps its connections alive by itself. So a slow copy never needs to send its status early. */
const NEVER_MS = 2 ** 31 - 1

const { config } = input
let server: GrpcServer | null = null
let opened: ReturnType<ThreadWork['opened']> = null
let opening: Promise<GatewayRuntime> | null = null
let refusal: string | null = 'this node is starting'

async function open(): Promise<GatewayRuntime> {
  const { createGatewayRuntime, openStorageRuntime } = await import('./runtime.ts')
  const signal = AbortSignal.timeout(OPEN_MS)
  const storage = await openStorageRuntime(input, host, signal).catch((cause: unknown) => {
    opening = null
    throw signal.aborted ? new AnvilError('MetadataUnavailable', 'the database cannot be reached', { cause }) : cause
  })
  opened = { storage, runtime: createGatewayRuntime(config, storage, host, { listen: null, patienceMs: NEVER_MS }) }
  return opened.runtime
}

/** Refuses new calls, and waits for the gateway if it is being opened. If that fails, the waiting calls get the error. */
async function stopServing(): Promise<void> {
  refusal = 'this node is shutting down'
  server?.setServing('none')
  await Promise.allSettled([opening])
}

answerMessages({
  opened: () => opened,
  async listen() {
    server = await startGrpcServer({
      ...config,
      listen: config.grpc,
      connections: openFilesBudget(config).grpcConnections,
      logger: host.logger,
      status: onMainThread('status'),
      mayStop: onMainThread('mayStop'),
      isRemoved: onMainThread('isRemoved'),
      inquiries: { takeTrace: onMainThread('takeTrace'), report: onMainThread('report') },
      directory: { caller: onMainThread('caller') },
      metadata: { journal: { list: onMainThread('events') } },
      gateway: () =>
        refusal === null ? (opening ??= open()) : Promise.reject(new AnvilError('ShuttingDown', refusal)),
    })
    return server.port
  },
  serve() {
    refusal = null
    server?.setServing('all')
  },
  async drain(ms) {
    await stopServing()
    await opened?.runtime.drain(ms)
  },
  async close() {
    await stopServing()
    await server?.close()
    await opened?.storage.close()
  },
})

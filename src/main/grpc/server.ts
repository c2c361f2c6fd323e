/** The gRPC server on GRPC_BIND_ADDR. README.md has the overview and the rules. */
import { experimental, Server, ServerCredentials } from '@grpc/grpc-js'
import { HealthImplementation } from 'grpc-health-check'
import { MAX_GRPC_CALLS_PER_CONNECTION, MAX_GRPC_REQUEST_BYTES } from '../../shared/limits.ts'
import type { Directory } from '../directory/contract.ts'
import { Proxies } from '../gateway/http/proxies.ts'
import { authService } from './auth-service.ts'
import { bucketService } from './bucket-service.ts'
import { type Peer, peerOf } from './caller.ts'
import { Challenges } from './challenges.ts'
import { clusterService, type ClusterServiceOptions } from './cluster-service.ts'
import { listen } from './connections.ts'
import { withFewFields } from './decoding.ts'
import { objectService } from './object-service.ts'
import { addReflection } from './reflection.ts'
import { type GatewaySource, s3Calls } from './s3/s3-calls.ts'
import { AuthService, BucketService, ClusterService, ObjectService } from './services.ts'
import { TlsFiles } from './tls-files.ts'
import { adjustStreams, limitTransfers } from './transfers.ts'

export interface GrpcServerOptions extends Pick<
  ClusterServiceOptions,
  'status' | 'mayStop' | 'isRemoved' | 'metadata' | 'inquiries' | 'jwtSecret' | 'logger'
> {
  listen: { host: string; port: number }
  /** The most open connections. @default MAX_GRPC_CONNECTIONS */
  connections?: number
  tls: { certFile: string; keyFile: string } | null
  gateway: GatewaySource
  trustedProxies: readonly string[]
  plaintextTokens: boolean
  directory: Pick<Directory, 'caller'>
}

export interface GrpcServer {
  port: number
  /** Sets the answer to health checks. BucketService and ObjectService begin to serve later than the other services. */
  setServing(services: 'none' | 'all but objects' | 'all'): void
  /**
   * Stops the server. Running calls get CLOSE_MS to finish. After that, the remaining calls and streams are cancelled.
   */
  close(): Promise<void>
}

const CLOSE_MS = 2000

/** Starts the server. @throws Error if it cannot listen on the address, or the TLS files cannot be used */
export async function startGrpcServer(options: GrpcServerOptions): Promise<GrpcServer> {
  const { listen: address, directory, metadata, jwtSecret, status, mayStop, isRemoved, inquiries, logger } = options
  const proxies = new Proxies(options.trustedProxies)
  const server = new Server({
    'grpc.max_receive_message_length': MAX_GRPC_REQUEST_BYTES,
    'grpc.max_concurrent_streams': MAX_GRPC_CALLS_PER_CONNECTION,
    'grpc.keepalive_time_ms': 30_000,
    'grpc.keepalive_timeout_ms': 10_000,
    'grpc.max_connection_idle_ms': 300_000,
    interceptors: [limitTransfers(proxies)],
  })
  const health = new HealthImplementation()
  health.addToServer(server)
  addReflection(server)
  const authority = { challenges: new Challenges(), jwtSecret, hasTls: options.tls !== null }
  const mayCarryToken = (call: Peer): boolean =>
    options.plaintextTokens || proxies.isConfidential(peerOf(call, authority.hasTls))
  const s3 = s3Calls(options.gateway, authority.hasTls)
  server.addService(withFewFields(BucketService.service), bucketService(s3, logger))
  server.addService(withFewFields(ObjectService.service), objectService(s3, logger))
  server.addService(AuthService.service, authService({ directory, logger, mayCarryToken, ...authority }))
  server.addService(
    ClusterService.service,
    clusterService({ status, mayStop, isRemoved, metadata, inquiries, logger, ...authority }),
  )
  const setServing: GrpcServer['setServing'] = (services) => {
    for (const service of ['', 'anvil.v1.AuthService', 'anvil.v1.ClusterService'])
      health.setStatus(service, services === 'none' ? 'NOT_SERVING' : 'SERVING')
    for (const service of ['anvil.v1.BucketService', 'anvil.v1.ObjectService'])
      health.setStatus(service, services === 'all' ? 'SERVING' : 'NOT_SERVING')
  }
  setServing('all but objects')

  const tls = options.tls === null ? null : await TlsFiles.open(options.tls, logger)
  const credentials =
    tls === null
      ? ServerCredentials.createInsecure()
      : experimental.createCertificateProviderServerCredentials(tls, null, false)
  try {
    const connections = await listen(
      address,
      server.createConnectionInjector(credentials),
      proxies,
      options.connections,
    )
    adjustStreams()
    const stop = async (): Promise<void> => {
      connections.close()
      await close(server)
      tls?.close()
    }
    return { port: connections.port, setServing, close: stop }
  } catch (error) {
    tls?.close()
    throw error
  }
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => {
      server.forceShutdown()
      resolve()
    }, CLOSE_MS)
    server.tryShutdown(() => {
      clearTimeout(timer)
      resolve()
    })
  })
}

/** Opens the port of the console. If the address is taken, the node runs without a console. */
import { fileURLToPath } from 'node:url'
import { openFilesBudget } from '../config/open-files.ts'
import type { Logger } from '../../shared/logger.ts'
import type { Config } from '../config/contract.ts'
import type { ClusterSource } from '../api/routes/index.ts'
import { createConsole } from '../api/server.ts'
import { assertPortFree, type Front } from '../gateway/index.ts'
import { createGatewayRuntime, type GatewayHost, type GatewayRuntime, type StorageRuntime } from './threads/runtime.ts'
import type { StatusSource } from '../grpc/cluster-service.ts'
import { wholeRegion } from '../metadata/region/whole-region.ts'
import type { OperatedRegion } from '../admin/region.ts'

/** `vite build` writes the browser app into this folder. */
const FILES = fileURLToPath(new URL('../../../dist/console', import.meta.url))

/** The functions from which the console gets its data about the region. */
export interface ConsoleSources extends Pick<ClusterSource, 'traffic' | 'background' | 'scrubbing' | 'invite'> {
  status: StatusSource
  s3Port(): number
  /** The URL at which others reach gRPC on this host now. */
  grpcAddr(): string
}

export class ConsoleSite {
  /** The console's port has its own gateway (HTTP server for S3 requests). This one always runs on the main thread. */
  readonly runtime: GatewayRuntime
  readonly #address: { host: string; port: number }
  readonly #config: Config
  readonly #storage: StorageRuntime
  readonly #logger: Logger
  #front: Front | null = null

  constructor(config: Config, address: { host: string; port: number }, storage: StorageRuntime, host: GatewayHost) {
    this.#address = address
    this.#config = config
    this.#storage = storage
    this.#logger = host.logger
    this.runtime = createGatewayRuntime(
      { ...config, http: address, s3Domain: null, websiteDomain: null },
      storage,
      host,
      {
        front: (request, context) => this.#front!(request, context),
        answers: 'S3, IAM and STS',
        connections: openFilesBudget(config).portConnections,
      },
    )
  }

  /** Opens the console's port. Resolves with its number, or with null if the address cannot be used. */
  async listen(sources: ConsoleSources): Promise<number | null> {
    this.#front = this.#console(sources)
    const { host, port } = this.#address
    try {
      await assertPortFree(this.#address)
      return (await this.runtime.listen()).port
    } catch (error) {
      this.#logger.warn(
        { error: (error as Error).message },
        `there is no console on this node: ANVIL_CONSOLE_BIND_ADDR is ${host}:${port}, ` +
          `and this node cannot listen there alone. Choose another address, or \`none\``,
      )
      return null
    }
  }

  #console({ status, s3Port, grpcAddr, ...figures }: ConsoleSources): Front {
    const { tls, oidcClients, erasureCode } = this.#config
    const { directory, keys, metadata, databases } = this.#storage
    // The cast is safe: the status always has every field, although the generated gRPC type marks them as optional.
    const complete = status as ClusterSource['status'] & OperatedRegion['status']
    return createConsole({
      directory,
      keyring: keys,
      logger: this.#logger,
      filesDir: FILES,
      oidcClients,
      s3Endpoint: () => `${tls === null ? 'http' : 'https'}://${new URL(grpcAddr()).hostname}:${s3Port()}`,
      cluster: {
        ...figures,
        status: complete,
        journal: metadata.journal,
        region: { metadata: wholeRegion(databases), each: databases, erasureCode, status: complete },
      },
    })
  }
}

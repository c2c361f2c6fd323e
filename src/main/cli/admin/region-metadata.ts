/** Opens the metadata of this region for one `anvil admin` command. */
import type { Client, ClientConfig } from 'pg'
import type { ObjectMetadata } from '../../metadata/contract.ts'
import { wholeRegion, type RegionMetadata } from '../../metadata/region/whole-region.ts'
import { withClient } from '../../postgres/connection.ts'
import { createKeyring, type Keyring } from '../../secrets/keyring.ts'
import { furtherConnections } from '../../admin/connections.ts'
import type { EachDatabase, OperatedDirectory, OperatedRegion } from '../../admin/region.ts'
import { type AdminDatabases, withDatabases } from './databases.ts'
import type { ClusterClient } from '../cluster/grpc-client.ts'
import { operatorName } from '../operator.ts'
import { ownNodeId } from './named.ts'

/** The options that select the node to which a command sends its gRPC requests. */
export interface NodeAddress {
  host?: string
  tlsCa?: string
}

export const ANSWER_MS = 10_000

/**
 * Runs `work` with one interface to all databases of the region. All databases must be reachable, because each holds a
 * part of the metadata.
 */
export const withMetadata = <T>(work: (metadata: RegionMetadata, stateDir: string) => Promise<T>): Promise<T> =>
  withDatabases((databases) => withRegion(databases, (metadata) => work(metadata, databases.config.stateDir)))

/**
 * Like `withMetadata`, runs `work` with the databases of the region. In addition, `work` gets a gRPC client, with which
 * it can ask a running node for the current status of the cluster.
 */
export const withOperatedRegion = <T>(
  { host, tlsCa }: NodeAddress,
  work: (region: OperatedRegion, client: ClusterClient, stateDir: string) => Promise<T>,
): Promise<T> =>
  withDatabases((databases) =>
    withRegion(databases, async (metadata, each) => {
      const { config } = databases
      const { clusterClient } = await import('../cluster/grpc-client.ts')
      const client = clusterClient({
        url: host ?? config.publicGrpcAddr,
        jwtSecret: config.jwtSecret,
        caFile: tlsCa,
        nodeId: await ownNodeId(config.stateDir),
      })
      try {
        return await work(
          {
            metadata,
            each,
            erasureCode: config.erasureCode,
            by: operatorName(),
            status: () => client.status(ANSWER_MS),
          },
          client,
          config.stateDir,
        )
      } finally {
        client.close()
      }
    }),
  )

/**
 * Opens the databases of the region and runs `work`. Its first argument combines all databases behind one interface.
 * Its second argument has each database separately, by number.
 */
export async function withRegion<T>(
  databases: AdminDatabases,
  work: (metadata: RegionMetadata, each: EachDatabase) => Promise<T>,
): Promise<T> {
  // Import this module only when needed, because it is slow to load. `--help` and shell completion do not need it.
  const { openObjectMetadata } = await import('../../metadata/index.ts')
  const opened = new Map<number, { metadata: ObjectMetadata }>()
  const quiet = { debug() {}, info() {}, warn() {}, error() {} }
  try {
    for (const [number, connection] of await connectionsOf(databases))
      opened.set(number, { metadata: await openObjectMetadata({ connection, logger: quiet, tidyEveryMs: 0 }) })
    return await work(wholeRegion(opened), opened)
  } finally {
    await Promise.all([...opened.values()].map(({ metadata }) => metadata.close()))
  }
}

/** Returns the connection settings of each database of the region, by its number. */
export async function connectionsOf({
  config,
  global,
  regional,
  embedded,
}: AdminDatabases): Promise<Map<number, ClientConfig>> {
  if (embedded) return new Map([[0, regional]])
  const further = await withClient(global, (client) =>
    furtherConnections(client, createKeyring(config.encryptionKeys), config.region),
  )
  return new Map([[0, regional], ...further])
}

/**
 * Builds the context object that the functions in src/main/admin need to change the global database. The three
 * parameters are the ones that `withDirectory` passes to its callback.
 */
export const operatedDirectory = (client: Client, keyring: Keyring, databases: AdminDatabases): OperatedDirectory => ({
  client,
  keyring,
  region: databases.config.region,
  by: operatorName(),
  withRegion: (work) => withRegion(databases, work),
})

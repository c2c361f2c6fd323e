/** The metadata of this region for one `anvil admin` command. */
import type { ClientConfig } from 'pg'
import { connectionOf, selectDatabases } from '../../directory/regional-databases.ts'
import type { ObjectMetadata } from '../../metadata/contract.ts'
import { wholeRegion, type RegionMetadata } from '../../metadata/region/whole-region.ts'
import { withClient } from '../../postgres/connection.ts'
import { createKeyring } from '../../secrets/keyring.ts'
import type { OperatedRegion } from '../../admin/region.ts'
import { type AdminDatabases, withDatabases } from './databases.ts'
import type { ClusterClient } from '../cluster/grpc-client.ts'
import { operatorName } from '../operator.ts'

/** The node to ask. */
export interface NodeAddress {
  host?: string
  tlsCa?: string
}

export const ANSWER_MS = 10_000

/** All databases of the region as one. Each must answer, because each decides by itself what its data needs. */
export const withMetadata = <T>(work: (metadata: RegionMetadata, stateDir: string) => Promise<T>): Promise<T> =>
  withDatabases((databases) => withRegion(databases, (metadata) => work(metadata, databases.config.stateDir)))

/** Runs `work` for a change that depends on the state of the region. A node must answer. */
export const withOperatedRegion = <T>(
  { host, tlsCa }: NodeAddress,
  work: (region: OperatedRegion, client: ClusterClient, stateDir: string) => Promise<T>,
): Promise<T> =>
  withDatabases((databases) =>
    withRegion(databases, async (metadata, each) => {
      const { config } = databases
      const { clusterClient } = await import('../cluster/grpc-client.ts')
      const client = await clusterClient({
        url: host ?? config.publicGrpcAddr,
        jwtSecret: config.jwtSecret,
        caFile: tlsCa,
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

/** @param work also gets each of them by its number */
export async function withRegion<T>(
  databases: AdminDatabases,
  work: (metadata: RegionMetadata, each: ReadonlyMap<number, { metadata: ObjectMetadata }>) => Promise<T>,
): Promise<T> {
  // This module takes long to load. `anvil admin --help` and the completion do not need it.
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

/** The databases of the region by their numbers. */
export async function connectionsOf({
  config,
  global,
  regional,
  embedded,
}: AdminDatabases): Promise<Map<number, ClientConfig>> {
  const all = new Map([[0, regional]])
  if (embedded) return all
  const listed = await withClient(global, async (client) => {
    // Before the first start, and before `anvil admin migrate` of this version, there is none.
    const {
      rows: [found],
    } = await client.query<{ known: boolean }>("SELECT to_regclass('regional_databases') IS NOT NULL AS known")
    return found!.known ? selectDatabases(client, config.region) : []
  })
  for (const { number, link } of listed)
    if (link !== null) all.set(number, connectionOf(createKeyring(config.encryptionKeys), config.region, link))
  return all
}

/** Step 3 of a node's start: prepares the databases, and opens tracing, the main thread's storage and the journal. */
import type { ClusterEvent } from '../../cluster/membership/contract.ts'
import { untilTurn } from '../../cluster/turns.ts'
import { prepareDatabases, type PreparedDatabases, type PrepareOptions } from '../../directory/index.ts'
import { wholeRegion, type RegionMetadata } from '../../metadata/region/whole-region.ts'
import { startSpanExporter } from '../../observability/span-exporter.ts'
import { TraceTap } from '../../observability/trace-tap.ts'
import { createTracer } from '../../observability/tracing.ts'
import { RegionJournal } from '../journal.ts'
import { requireNotRemoved } from '../removed-node.ts'
import { openStorageRuntime, whileMetadataAway, type GatewayHost, type StorageRuntime } from '../threads/runtime.ts'
import { VERSION } from '../version.ts'
import { ownedFolders } from './owned-folders.ts'
import type { NodeProcess } from './process.ts'
import type { NodeStation } from './station.ts'

/** How often one of the nodes looks for changes in the global database. */
const DIRECTORY_POLL_MS = 1000

export interface NodeStorage {
  databases: PreparedDatabases
  tracer: GatewayHost['tracer']
  tap: TraceTap
  storage: StorageRuntime
  /** All databases of the region behind one interface. */
  region: RegionMetadata
  journal: RegionJournal
  /**
   * Tells all threads of this node that a user, bucket or placement group has changed, so that they update their
   * caches.
   */
  hear(event: ClusterEvent): void
  /** Announces a change that this node has made, to its own threads and to all other nodes. */
  changed(event: ClusterEvent): void
  /** Runs a step of the start that needs the regional database. Retries it while the database is down. */
  retrying<T>(step: () => Promise<T>): Promise<T>
}

/**
 * Opens the databases, and the parts of the node that depend only on them.
 * @param options the options of `startNode`
 */
export async function openStorage(
  { config, logger, signal, parts, nodeId, native, gate, state, nodes, view }: NodeProcess,
  { mirrorParts: { place } }: NodeStation,
  options: PrepareOptions,
): Promise<NodeStorage> {
  const servers = { ...place.servers, isEmbedded: place.host !== null }
  const databases = await prepareDatabases(config, servers, { ...options, ownedFolders: ownedFolders(config) })
  const tracer = createTracer(config.tracing, native)
  if (tracer !== null)
    parts.add('traces', startSpanExporter({ nodeId, version: VERSION, logFilter: config.rustLog }, logger), (part) =>
      part.stop(),
    )
  const tap = new TraceTap()
  const hear = (event: ClusterEvent): void => {
    void storage.hear(event)
    state.gateways?.hear(event)
  }
  const changed = (event: ClusterEvent): void => {
    state.peers?.membership.broadcast(event)
    hear(event)
  }
  const databaseAdded = (): void => {
    void state.further?.look()
    state.keyWatch?.look()
  }
  const storageInput = { config, global: databases.global, regional: databases.regional }
  const storage = parts.add(
    'storage',
    await openStorageRuntime(
      storageInput,
      {
        thread: 'main',
        native,
        gate,
        logger,
        tracer,
        tap,
        view,
        changed,
        databaseAdded,
        nodes: () => nodes().length,
        pollPauseMs: () => untilTurn({ self: nodeId, nodes: nodes() }, DIRECTORY_POLL_MS),
      },
      signal,
    ),
    (part) => part.close(),
  )
  const region = wholeRegion(storage.databases, { tolerant: true })
  const retrying = <T>(step: () => Promise<T>): Promise<T> =>
    whileMetadataAway(databases.regional, logger, signal, step)
  await retrying(() => storage.metadata.database.claim(databases.deploymentId, config.region))
  await retrying(() => requireNotRemoved(storage.metadata, nodeId, config.stateDir))
  const journal = parts.add('journal', new RegionJournal({ metadata: storage.metadata, nodeId, logger }), (part) =>
    part.stop(),
  )
  return { databases, tracer, tap, storage, region, journal, hear, changed, retrying }
}

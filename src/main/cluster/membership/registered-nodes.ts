/**
 * Tells which nodes may be peers: only those that are registered in the regional database. Knowing the cluster secret
 * is not enough. While the database is unreachable, nodes that are already known stay peers.
 */
import { EventEmitter } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { waitAtMost } from '../../../shared/concurrency/timeout.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { NodeRecord, MetadataPart } from '../../metadata/contract.ts'
import type { Logger } from '../../../shared/logger.ts'
import { lookOnNews, type RegionNews } from '../../../shared/region-news.ts'
import { PeerRefusal } from '../transport/contract.ts'
import { MAX_NODES_PER_QUERY, REGISTRATION_PAUSE_MS, REGISTRATION_TIMEOUT_MS } from '../transport/limits.ts'

export interface RegisteredNodesOptions {
  metadata: MetadataPart<{ nodes: 'list' | 'registrations' }>
  logger: Logger
  /**
   * Signals that something in the region may have changed (../region-watch.ts). The database is then queried for
   * removed nodes, and otherwise only rarely. Without this option, it is polled all the time.
   */
  news?: RegionNews
}

/** The shortest pause between two queries for removed nodes. */
const REMOVALS_EVERY_MS = 3_000
/**
 * The pause between queries is at least this time multiplied by the number of nodes. So all nodes together send at most
 * 100 queries a second.
 */
const REMOVALS_PER_NODE_MS = 10
/**
 * Each query asks for the removals since the previous query, plus this overlap. The overlap catches a removal whose
 * transaction committed late.
 */
const OVERLAP_MS = 60_000

/** A cache of the registered nodes. Emits `change` when it learns that a node is registered, or was removed. */
export class RegisteredNodes extends EventEmitter<{ change: [nodeId: NodeId, registered: boolean] }> {
  readonly #options: RegisteredNodesOptions
  /** For each known node: true if it may be a peer, false if it was removed. */
  readonly #known = new Map<NodeId, boolean>()
  readonly #pending = new Set<NodeId>()
  #next: Promise<void> | null = null
  #pause: Promise<unknown> = Promise.resolve()
  #answeredMs = performance.now()
  #away = false
  readonly #polling: { stop(): void }

  constructor(options: RegisteredNodesOptions) {
    super()
    this.#options = options
    this.#polling = lookOnNews({
      news: options.news,
      everyMs: () => Math.max(REMOVALS_EVERY_MS, this.#known.size * REMOVALS_PER_NODE_MS),
      look: async () => {
        await this.#nextQuery()
        return !this.#away
      },
    })
  }

  stop(): void {
    this.#polling.stop()
    // Remove the listeners, so that a query that is still running cannot notify them after the stop.
    this.removeAllListeners()
  }

  /** All registered nodes, read from the database now. @throws AnvilError MetadataUnavailable */
  async nodes(): Promise<NodeRecord[]> {
    const nodes = await this.#options.metadata.nodes.list()
    // Add only nodes that are not cached yet. A cached node may have been removed after this list was read, and must
    // stay removed.
    for (const { nodeId } of nodes) if (!this.#known.has(nodeId)) this.#learn(nodeId, true)
    return nodes
  }

  /**
   * Whether a node is known to be registered. For an unknown node, it returns false and starts a lookup, which emits
   * `change` if the node is registered.
   */
  has(nodeId: NodeId): boolean {
    const known = this.#known.get(nodeId)
    if (known === undefined) void this.#lookUp(nodeId)
    return known === true
  }

  /** Returns the reason why a node may not be a peer, or null if the node is allowed. */
  async refusal(nodeId: NodeId): Promise<PeerRefusal | null> {
    if (!this.#known.has(nodeId)) await waitAtMost(REGISTRATION_TIMEOUT_MS, this.#lookUp(nodeId))
    const known = this.#known.get(nodeId)
    if (known === true) return null
    if (known === false) return new PeerRefusal('removed', 'was removed from the cluster')
    return new PeerRefusal(
      'unregistered',
      this.#away
        ? 'is not known yet, and the regional database is away, so this node cannot check whether it is registered'
        : 'is not registered in the regional database of this node',
    )
  }

  async #lookUp(nodeId: NodeId): Promise<void> {
    if (this.#pending.size >= MAX_NODES_PER_QUERY) return
    this.#pending.add(nodeId)
    await this.#nextQuery()
  }

  /** Resolves after the next query. Queries run one at a time, and each covers all nodes that wait for a lookup. */
  #nextQuery(): Promise<void> {
    if (this.#next === null) {
      this.#next = this.#pause.then(() => this.#ask())
      this.#pause = this.#next.then(() => sleep(REGISTRATION_PAUSE_MS, undefined, { ref: false }))
    }
    return this.#next
  }

  async #ask(): Promise<void> {
    // Also query the nodes that are known as removed, because an operator can undo a removal.
    const asked = [
      ...this.#pending,
      ...[...this.#known].flatMap(([nodeId, isRegistered]) => (isRegistered ? [] : nodeId)),
    ]
    this.#pending.clear()
    this.#next = null
    const askedMs = performance.now()
    try {
      const { registered, removed } = await this.#options.metadata.nodes.registrations(
        asked,
        Math.ceil(askedMs - this.#answeredMs) + OVERLAP_MS,
      )
      this.#answeredMs = askedMs
      this.#away = false
      for (const nodeId of registered) this.#learn(nodeId, true)
      for (const nodeId of removed) this.#learn(nodeId, false)
    } catch (error) {
      if (!this.#away)
        this.#options.logger.warn(
          { err: error },
          'the database does not answer which nodes are registered: known nodes stay peers, new ones wait',
        )
      this.#away = true
    }
  }

  #learn(nodeId: NodeId, registered: boolean): void {
    if (this.#known.get(nodeId) === registered) return
    this.#known.set(nodeId, registered)
    this.emit('change', nodeId, registered)
  }
}

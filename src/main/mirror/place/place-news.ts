/**
 * Spreads the place of the metadata. Whoever changes it tells all nodes. A node that has missed that asks the others:
 * at its start, while its database does not work, when a node appears, and now and then.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { NodeId } from '../../../shared/ids.ts'
import { callKind } from '../../cluster/calls.ts'
import { isLater, type Place } from '../../config/metadata-place.ts'
import type { MirrorHost } from '../host.ts'
import type { DatabasePlace } from './database-place.ts'

interface News {
  /** null if the node does not use the place that it knows. */
  place: Place | null
  addrs: readonly string[]
  /** The addresses of the node that runs the database, if that is another one. */
  hostAddrs: readonly string[]
}

/** Both sides tell what they know. */
const EXCHANGE = callKind<News, News>('mirror/place')

const ASK_EVERY_MS = 2000
/** While the database works, a random node is asked this often, because any other exchange may have failed. */
const ASK_ANYWAY_MS = 10_000
const ASKED_AT_ONCE = 4
const ASKED_AT_START = 32
/** The shard plane dials this many addresses of a node. */
const TRIED_ADDRESSES = 8
/** The time for an answer to leave, before the news makes this process start again. */
const ANSWER_MS = 50

export class PlaceNews {
  /** Whether the database works. Until the node knows better, it does not. */
  isWorking: () => boolean = () => false
  /** This node's addresses. */
  addrs: readonly string[] = []
  readonly #node: MirrorHost
  readonly #place: DatabasePlace
  readonly #returned = new Set<NodeId>()
  #askedMs = performance.now()
  #timer: NodeJS.Timeout | null = null

  constructor(node: MirrorHost, place: DatabasePlace) {
    this.#node = node
    this.#place = place
    node.calls.handle(EXCHANGE, (news, from) => {
      void sleep(ANSWER_MS).then(() => this.#hear(from, news))
      return this.#news()
    })
  }

  /** From now on, asks the other nodes whenever there is a reason. Call it when the shard plane runs. */
  start(): void {
    this.#timer ??= setInterval(() => {
      if (performance.now() - this.#askedMs > ASK_ANYWAY_MS) {
        this.#askedMs = performance.now()
        for (const nodeId of this.#some(1)) this.#returned.add(nodeId)
      }
      const returned = [...this.#returned].slice(0, ASKED_AT_ONCE)
      for (const nodeId of returned) this.#returned.delete(nodeId)
      void this.exchange(this.isWorking() ? returned : this.#some(ASKED_AT_ONCE))
    }, ASK_EVERY_MS).unref()
  }

  stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer)
  }

  /** Call this before a database is started or used. */
  async ask(): Promise<void> {
    await this.exchange(this.#some(ASKED_AT_START))
  }

  /** Call this when a node is alive that was dead or unknown. Either side may have missed a restore. */
  returned(nodeId: NodeId): void {
    this.#returned.add(nodeId)
  }

  /** Tells all nodes the new addresses of this one. They may need them to reach the database, or its mirror. */
  moved(addrs: readonly string[]): void {
    this.addrs = addrs
    void this.exchange()
  }

  /** Resolves with the nodes that have answered. */
  async exchange(nodes: readonly NodeId[] = this.#node.cluster.nodeIds): Promise<NodeId[]> {
    const answers = await this.#node.calls.callEach(nodes, EXCHANGE, this.#news())
    for (const [from, news] of answers) await this.#hear(from, news)
    return [...answers.keys()]
  }

  #some(count: number): NodeId[] {
    const ranked = this.#node.cluster.nodeIds.map((nodeId) => ({ nodeId, rank: Math.random() }))
    return ranked
      .toSorted((a, b) => a.rank - b.rank)
      .slice(0, count)
      .map(({ nodeId }) => nodeId)
  }

  #news(): News {
    const { current, isOverridden } = this.#place
    const hostAddrs = current.host === null ? [] : this.#node.cluster.addrsOf(current.host)
    return { place: isOverridden ? null : current, addrs: this.addrs, hostAddrs }
  }

  async #hear(from: NodeId, { place, addrs, hostAddrs }: News): Promise<void> {
    const { cluster, nodeId, logger } = this.#node
    try {
      if (addrs.length > 0) cluster.setNodes({ [from]: addrs })
      if (place?.host === this.#place.host && !this.isWorking()) this.#alsoTry(hostAddrs)
      if (place === null || !isLater(place, this.#place.current)) return
      const { host } = place
      if (host !== null && host !== nodeId && cluster.addrsOf(host).length === 0)
        cluster.setNodes({ [host]: hostAddrs })
      await this.#place.adopt(place)
    } catch (error) {
      logger.error({ err: error }, 'this node could not go over to the new place of the metadata')
    }
  }

  /**
   * The node that runs the database may have got new addresses while this one was off. The known ones stay, because
   * the sender's may be the older ones.
   */
  #alsoTry(hostAddrs: readonly string[]): void {
    const { cluster, nodeId } = this.#node
    const { host } = this.#place
    if (host === null || host === nodeId || hostAddrs.length === 0) return
    const all = new Set([...cluster.addrsOf(host), ...hostAddrs])
    cluster.setNodes({ [host]: [...all].slice(-TRIED_ADDRESSES) })
  }
}

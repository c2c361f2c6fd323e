/** Where to search for other nodes: BOOTSTRAP_ADDRS, and the addresses of the nodes in the regional database. */
import type { NodeId } from '../../../shared/ids.ts'
import type { NodeRecord } from '../../metadata/contract.ts'
import type { Logger } from '../../../shared/logger.ts'
import { randomPauseMs } from '../../../shared/random-pause.ts'
import { isDnsaddr, resolveDnsaddr } from '../transport/dnsaddr.ts'

export interface SeedsOptions {
  /** This node itself is left out. */
  nodeId: NodeId
  bootstrapAddrs: readonly string[]
  /** Resolves a `/dnsaddr/…` among them. @default resolveDnsaddr */
  resolveList?(addr: string): Promise<string[]>
  /** Called after each attempt to resolve one: null, or why it failed. */
  resolved(addr: string, failure: unknown): void
  /** The nodes in the regional database. If it rejects, it is called again later. */
  knownNodes(): Promise<Pick<NodeRecord, 'nodeId' | 'addrs' | 'leaseUntilMs'>[]>
  /** The list has changed. */
  found(addrs: string[]): void
  /** How many other living members this node knows. Without any, it asks every two seconds. */
  others(): number
  logger: Logger
}

const ALONE_EVERY_MS = 2_000
const EVERY_MS = 60_000
/** All nodes together ask this often at most, on average, because each answer has the rows of all nodes. */
const ASKED_PER_SECOND = 1
/**
 * How many nodes of the database are tried, those with the youngest leases first. The others are found through them.
 */
const MAX_KNOWN_NODES = 64

export class Seeds {
  readonly #options: SeedsOptions
  /** Addresses that turned out to be this node's own. */
  readonly #own = new Set<string>()
  #registered: string[] = []
  /** The last addresses of each `/dnsaddr/…`. */
  readonly #listed = new Map<string, readonly string[]>()
  #last = ''
  #timer: NodeJS.Timeout | null = null
  #askedMs = -Infinity
  /** Chosen anew for each pause. */
  #random = 0
  #asking = false
  #failed = false

  constructor(options: SeedsOptions) {
    this.#options = options
  }

  start(): void {
    this.#tell()
    void this.#ask()
    this.#timer = setInterval(() => {
      const others = this.#options.others()
      const pauseMs =
        others === 0
          ? 0
          : randomPauseMs({ nodes: others, perSecond: ASKED_PER_SECOND, leastMs: EVERY_MS, random: this.#random })
      if (performance.now() - this.#askedMs >= pauseMs) void this.#ask()
    }, ALONE_EVERY_MS)
  }

  stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer)
  }

  /** This address is the node's own. It is not tried again. */
  isOwn(addr: string): void {
    this.#own.add(addr)
    this.#tell()
  }

  async #ask(): Promise<void> {
    if (this.#asking) return
    this.#asking = true
    this.#askedMs = performance.now()
    this.#random = Math.random()
    await Promise.all(this.#options.bootstrapAddrs.filter(isDnsaddr).map((addr) => this.#resolve(addr)))
    try {
      const nodes = await this.#options.knownNodes()
      const others = nodes
        .filter(({ nodeId }) => nodeId !== this.#options.nodeId)
        .toSorted((a, b) => b.leaseUntilMs - a.leaseUntilMs)
      this.#registered = others
        .slice(0, MAX_KNOWN_NODES)
        .flatMap(({ nodeId, addrs }) => addrs.map((addr) => `${addr.replace(/\/p2p\/.*$/, '')}/p2p/${nodeId}`))
      this.#failed = false
      this.#tell()
    } catch (error) {
      if (!this.#failed)
        this.#options.logger.warn({ err: error }, 'the database does not say where the other nodes are, asking again')
      this.#failed = true
    } finally {
      this.#asking = false
    }
  }

  async #resolve(addr: string): Promise<void> {
    try {
      this.#listed.set(addr, await (this.#options.resolveList ?? resolveDnsaddr)(addr))
      this.#options.resolved(addr, null)
      this.#tell()
    } catch (error) {
      // The earlier addresses are still tried.
      this.#options.resolved(addr, error)
    }
  }

  #tell(): void {
    const bootstrap = this.#options.bootstrapAddrs.flatMap((addr) =>
      isDnsaddr(addr) ? (this.#listed.get(addr) ?? []) : [addr],
    )
    const addrs = [...new Set([...bootstrap, ...this.#registered])].filter((addr) => !this.#own.has(addr))
    const text = addrs.join(' ')
    if (text === this.#last) return
    this.#last = text
    this.#options.found(addrs)
  }
}

/**
 * Holds this node's lease in the regional database. The lease shows that the node is running, and is renewed every few
 * seconds. Each renewal also stores which reads and uploads are running on the node. Other nodes need this information
 * before they delete shards, or stop writes to a placement group.
 */
import type { PgId } from '../../shared/ids.ts'
import type { Logger } from '../../shared/logger.ts'
import { monotonicMs } from '../../shared/monotonic.ts'
import type { NodeRegistration, MetadataPart } from '../metadata/contract.ts'
import { requireNotRemoved, removedNode } from './removed-node.ts'
import { rememberProcess } from './snapshots/earlier-processes.ts'

const RENEW_MS = 5_000
/**
 * The limit for lease renewals per second, for all nodes together. To stay below it, the nodes of a large cluster renew
 * less often and have longer leases. With up to 1500 nodes, each node still renews often enough that its database
 * connection is not closed as idle.
 */
const RENEWALS_PER_SECOND = 50
/** The duration of a lease, as a multiple of the pause between renewals. */
const LEASE_PERIODS = 6

/** The duration of a lease in a region with so many nodes. */
export const leaseMsAmong = (nodes: number): number =>
  Math.max(RENEW_MS, (nodes * 1000) / RENEWALS_PER_SECOND) * LEASE_PERIODS

export interface NodeLeaseOptions {
  metadata: MetadataPart<{ nodes: 'register' | 'registrations' | 'renewLease' | 'takeOverLease' | 'releaseLease' }>
  /** The state folder. The lease of an earlier process that it lists is taken over at once. */
  stateDir: string
  logger: Logger
  /** If its addresses change, the next renewal stores them. */
  node: NodeRegistration
  /** A random id that distinguishes this process from another process with the same node key. */
  processId: string
  /**
   * Returns when the oldest running read of this process started (by `monotonicMs`, or null if no read runs), and the
   * placement groups that have a running upload.
   */
  report(): Promise<{ oldestReadMs: number | null; inUse: ReadonlySet<PgId> }>
  /**
   * Returns the ids of the placement groups in which this node wants to store new objects. It returns the same Set
   * object until the content changes, so that a renewal can detect a change with `===`.
   */
  wanted(): ReadonlySet<number>
  /** Returns the number of nodes in the region. The more nodes, the less often each one renews its lease. @default 1 */
  nodes?(): number
  /**
   * Whether the region is idle, which means that its nodes have no background work now. The lease is then renewed less
   * often.
   * @default false
   */
  quiet?(): boolean
  /**
   * Called when this process must stop, because another process runs with the same node id or an operator has removed
   * the node.
   */
  onLost(why: Error): void
  /** Called after each renewal, with the time that is left of the lease. */
  onRenewed?(leftMs: number): void
  /** Called after a renewal that came too late. Other nodes have not waited for this one meanwhile. */
  onLapsed?(): void
}

export class NodeLease {
  readonly #options: NodeLeaseOptions
  #timer: NodeJS.Timeout | null = null
  #renewing: Promise<void> = Promise.resolve()
  #stopped = false
  /** The ids of this node's processes that have ended. */
  #earlier: string[] = []
  /** The current pause between two renewals. */
  #pauseMs = RENEW_MS
  /**
   * The set of placement groups (from `options.wanted`) that was last written to the database, or null before the first
   * renewal. A renewal writes the set again only if it has changed.
   */
  #wanted: ReadonlySet<number> | null = null
  /** The registration that the database has, as JSON. */
  #registered = ''
  /** The earliest time at which the lease may end, by both clocks. The monotonic one stops while a host is suspended. */
  #ends = { monotonicMs: Infinity, wallMs: Infinity }

  constructor(options: NodeLeaseOptions) {
    this.#options = options
  }

  /**
   * Registers the node, takes its lease, and keeps renewing it. After a failure, it may be called again.
   * @throws Error if another live process holds the lease of this node, StartError if the node was removed
   */
  async start(): Promise<void> {
    const { node, stateDir } = this.#options
    if (!(await this.#register())) throw removedNode(node.nodeId, stateDir)
    this.#earlier = rememberProcess(stateDir, this.#options.processId)
    if (!(await this.#takeOver()))
      throw new Error(`another process runs as node ${node.nodeId}: was ${stateDir} copied to another host?`)
    this.#schedule()
  }

  /** Stops renewing the lease, so that it expires. */
  abandon(): void {
    this.#stopped = true
    if (this.#timer !== null) clearTimeout(this.#timer)
  }

  async stop(): Promise<void> {
    this.abandon()
    await this.#renewing
    await this.#options.metadata.nodes.releaseLease(this.#options.node.nodeId, this.#options.processId)
  }

  /** Returns false if the node was removed. */
  async #register(): Promise<boolean> {
    const node = { ...this.#options.node }
    const isRegistered = await this.#options.metadata.nodes.register(node, RENEW_MS * LEASE_PERIODS)
    this.#registered = JSON.stringify(node)
    return isRegistered
  }

  async #takeOver(): Promise<boolean> {
    const { metadata, node, processId } = this.#options
    await metadata.nodes.takeOverLease(node.nodeId, this.#earlier, processId)
    return this.#renew()
  }

  async #renew(): Promise<boolean> {
    const { metadata, node } = this.#options
    // Each renewal stores when this node's oldest running read began. If the threads report no read, `askedMs` is
    // stored instead. Take that time before asking the threads, because a read that begins meanwhile may be missing
    // from their report.
    const askedMs = monotonicMs()
    const { oldestReadMs, inUse } = await this.#options.report()
    const wallMs = (monotonic: number): number => Date.now() - (monotonicMs() - monotonic)
    const wanted = this.#options.wanted()
    this.#pauseMs = leaseMsAmong(this.#options.nodes?.() ?? 1) / LEASE_PERIODS
    const held = await metadata.nodes.renewLease(
      node.nodeId,
      this.#options.processId,
      this.#pauseMs * LEASE_PERIODS,
      wallMs(oldestReadMs ?? askedMs),
      {
        askedMs: wallMs(askedMs),
        inUse: [...inUse],
        wanted: wanted === this.#wanted ? null : [...wanted],
      },
    )
    if (!held) return false
    this.#wanted = wanted
    if (monotonicMs() > this.#ends.monotonicMs || Date.now() > this.#ends.wallMs) this.#options.onLapsed?.()
    const endsMs = askedMs + this.#pauseMs * LEASE_PERIODS
    this.#ends = { monotonicMs: endsMs, wallMs: wallMs(endsMs) }
    this.#options.onRenewed?.(endsMs - monotonicMs())
    return JSON.stringify(node) === this.#registered || this.#register()
  }

  async #lossReason(): Promise<Error> {
    const { metadata, node, stateDir } = this.#options
    try {
      await requireNotRemoved(metadata, node.nodeId, stateDir)
      if ((await metadata.nodes.registrations([node.nodeId], 0)).registered.length === 0)
        return new Error(
          'the regional database does not know this node any more: was it restored? Start the node again',
        )
    } catch (error) {
      return error as Error
    }
    return new Error('another process runs with the identity of this node, so this one stops')
  }

  /**
   * Renews the lease now, without waiting for the timer. The renewal also stores this node's running reads and uploads,
   * so the other nodes see them sooner.
   */
  renewNow(): void {
    // Do nothing if a renewal is already running (the timer is then null), or if the lease has been stopped.
    if (this.#timer === null || this.#stopped) return
    clearTimeout(this.#timer)
    this.#renewAndSchedule()
  }

  /**
   * Schedules the next renewal of the lease. While the region is idle, every second renewal is skipped, because no
   * background task needs fresh data from this node. In a large cluster, the pause between renewals is already long, so
   * none is skipped.
   * @param maySkip whether the next renewal may be skipped
   */
  #schedule(maySkip = true): void {
    this.#timer = setTimeout(() => {
      if (maySkip && this.#pauseMs === RENEW_MS && this.#options.quiet?.() === true) this.#schedule(false)
      else this.#renewAndSchedule()
    }, this.#pauseMs)
  }

  #renewAndSchedule(): void {
    this.#timer = null
    let maySkip = true
    this.#renewing = this.#renew()
      // In a restored database, an earlier process may hold the lease again.
      .then((held) => held || this.#takeOver())
      .then(
        async (held) => {
          if (!held && !this.#stopped) this.#options.onLost(await this.#lossReason())
        },
        (error: unknown) => {
          maySkip = false
          this.#options.logger.warn({ err: error }, 'the lease of this node could not be renewed, trying again')
        },
      )
      .finally(() => {
        if (!this.#stopped) this.#schedule(maySkip)
      })
  }
}

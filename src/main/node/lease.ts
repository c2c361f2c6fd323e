/**
 * Keeps this node's lease in the regional database, and publishes with it what other nodes must know before they
 * remove, seal or close.
 */
import { join } from 'node:path'
import type { PgId } from '../../shared/ids.ts'
import type { Logger } from '../../shared/logger.ts'
import { monotonicMs } from '../../shared/monotonic.ts'
import type { NodeRegistration, MetadataPart } from '../metadata/contract.ts'
import { requireNotRemoved, removedNode } from './removed-node.ts'
import { readPrivateFile, writePrivateFile } from '../secrets/private-file.ts'

const RENEW_MS = 5_000
/**
 * All nodes together renew their leases at most this often. So the leases of a large cluster last longer, and cost the
 * database no more. Up to 1500 nodes, the pause is shorter than the time after which idle connections are closed.
 */
const RENEWALS_PER_SECOND = 50
/** A lease outlasts this many pauses between renewals. */
const LEASE_PERIODS = 6
/** Earlier processes that ended before they had the lease. */
const MAX_EARLIER_PROCESSES = 8

export interface NodeLeaseOptions {
  metadata: MetadataPart<{ nodes: 'register' | 'registrations' | 'renewLease' | 'takeOverLease' | 'releaseLease' }>
  /**
   * This process holds the lock of this folder. So every earlier process that used it is dead, and its lease may be
   * taken over at once.
   */
  stateDir: string
  logger: Logger
  node: NodeRegistration
  /** Random: tells this process from another one with the same node key. */
  processId: string
  /**
   * When the oldest running read of this process started (`monotonicMs`; null: none runs), and the groups with an
   * upload.
   */
  report(): Promise<{ oldestReadMs: number | null; inUse: ReadonlySet<PgId> }>
  /** The placement groups that this node's slots want. The same object as long as nothing changes. */
  wanted(): ReadonlySet<number>
  /** How many nodes have leases. @default 1 */
  nodes?(): number
  /** Whether the region has no work for its nodes now. @default false */
  quiet?(): boolean
  /** Called when this process must end: another running process has this node's identity, or the node was removed. */
  onLost(why: Error): void
}

export class NodeLease {
  readonly #options: NodeLeaseOptions
  #timer: NodeJS.Timeout | null = null
  #renewing: Promise<void> = Promise.resolve()
  #stopped = false
  /** The pause after the last renewal. */
  #pauseMs = RENEW_MS
  /** The last published value. null: nothing was published yet. */
  #wanted: ReadonlySet<number> | null = null

  constructor(options: NodeLeaseOptions) {
    this.#options = options
  }

  /**
   * If this fails, it may be called again.
   * @throws Error when another live process holds the lease of this node, StartError when it was removed
   */
  async start(): Promise<void> {
    const { metadata, node, stateDir } = this.#options
    if (!(await metadata.nodes.register(node, RENEW_MS * LEASE_PERIODS))) throw removedNode(node.nodeId, stateDir)
    await metadata.nodes.takeOverLease(
      node.nodeId,
      this.#rememberProcess(join(stateDir, 'processes')),
      this.#options.processId,
    )
    if (!(await this.#renew()))
      throw new Error(`another process runs as node ${node.nodeId}: was ${stateDir} copied to another host?`)
    this.#schedule()
  }

  /**
   * Notes this process in a file of the state folder and returns the earlier ones. Noted before the lease is taken, so
   * that a crash in between leaves no lease of a process that the file does not know.
   */
  #rememberProcess(file: string): string[] {
    const earlier = (readPrivateFile(file) ?? '')
      .split('\n')
      .filter((id) => id !== '' && id !== this.#options.processId)
      .slice(0, MAX_EARLIER_PROCESSES)
    writePrivateFile(file, `${[this.#options.processId, ...earlier].join('\n')}\n`)
    return earlier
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

  async #renew(): Promise<boolean> {
    const { metadata, node } = this.#options
    // The answers lack reads that begin while the threads are being asked. So if no read runs, the oldest one is as old
    // as the question.
    const askedMs = monotonicMs()
    const { oldestReadMs, inUse } = await this.#options.report()
    const wallMs = (monotonic: number): number => Date.now() - (monotonicMs() - monotonic)
    const wanted = this.#options.wanted()
    this.#pauseMs = Math.max(RENEW_MS, ((this.#options.nodes?.() ?? 1) * 1000) / RENEWALS_PER_SECOND)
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
    if (held) this.#wanted = wanted
    return held
  }

  async #whyLost(): Promise<Error> {
    const { metadata, node, stateDir } = this.#options
    try {
      await requireNotRemoved(metadata, node.nodeId, stateDir)
    } catch (error) {
      return error as Error
    }
    return new Error('another process runs with the identity of this node, so this one stops')
  }

  /** Renews the lease now, so that the others see at once what this node publishes. */
  renewNow(): void {
    // Only if no renewal is running.
    if (this.#timer === null || this.#stopped) return
    clearTimeout(this.#timer)
    this.#renewInTurn()
  }

  /**
   * @param mayRest whether the next renewal may be left out. In a quiet region, every other one is, because nobody
   *   waits for what this node publishes. In a large cluster, the pause is long anyway.
   */
  #schedule(mayRest = true): void {
    this.#timer = setTimeout(() => {
      if (mayRest && this.#pauseMs === RENEW_MS && this.#options.quiet?.() === true) this.#schedule(false)
      else this.#renewInTurn()
    }, this.#pauseMs)
  }

  #renewInTurn(): void {
    this.#timer = null
    let mayRest = true
    this.#renewing = this.#renew()
      .then(
        async (held) => {
          if (!held && !this.#stopped) this.#options.onLost(await this.#whyLost())
        },
        (error: unknown) => {
          mayRest = false
          this.#options.logger.warn({ err: error }, 'the lease of this node could not be renewed, trying again')
        },
      )
      .finally(() => {
        if (!this.#stopped) this.#schedule(mayRest)
      })
  }
}

/**
 * Each node calls the host of the embedded Postgres a few times a second. That renews the primary's lease in both
 * directions (log/primary-lease.ts), and tells the node when the primary has gone silent.
 */
import { randomUUID } from 'node:crypto'
import type { NodeId } from '../../../shared/ids.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import { callKind } from '../../cluster/calls.ts'
import type { Fence } from '../../cluster/known-cluster.ts'
import { termOf } from '../../config/metadata-place.ts'
import type { MirrorParts } from '../host.ts'
import { leaseClockMs } from '../log/lease-clock.ts'
import { PRIMARY_LEASE_MS } from '../log/primary-lease.ts'
import { hasItsEnd } from '../restore/wholeness.ts'
import type { VoterState } from './own-voter.ts'

interface Timestamp {
  /** Names the process and the place, because only those can use the timestamp. */
  lease: string
  atMs: number
}

export interface Heartbeat {
  /** The last timestamp of the host that this node has accepted. */
  grant: Timestamp | null
  /** The last fence that the node has accepted. */
  fence: Fence | null
  /** Whether the node has enough of its drives to prove how far it has confirmed the log. */
  isWitness: boolean
  voter: VoterState | null
}

interface Answer {
  epoch: number
  term: number
  timestamp: Timestamp
  /** For how long the node may serve, from the moment at which it has called. */
  leftMs: number
  successors: NodeId[] | null
}

export interface HeartbeatOptions {
  voter(): VoterState | null
  /** On the host: the standbys that are ready, the furthest first. null if failovers are off. */
  successors(): NodeId[] | null
}

/** The answer is null unless the node runs the database, and Postgres answers. */
const HEARTBEAT = callKind<Heartbeat, Answer | null>('failover/heartbeat', PRIMARY_LEASE_MS)

const EVERY_MS = 400
/** A host that answers but has no lease yet is about to get one, as after a handover. */
const EAGER_MS = 100
/** The host gives up its lease when its Postgres has not answered, or has not written its log, for this long. */
export const POSTGRES_SILENT_MS = 5000
/** A stall of this process counts as at most so much silence of the primary. */
const STALL_MS = 1000
/** A node counts as running for this long after a heartbeat. */
const HEARD_MS = 3000
/** The host counts as unreachable when no call has been answered for this long. */
const UNREACHABLE_MS = 1000

export class Heartbeats {
  /** What the host has last said. */
  successors: NodeId[] | null = null
  /** When the primary has last answered. */
  answeredMs = performance.now()
  readonly #parts: MirrorParts
  readonly #options: HeartbeatOptions
  readonly #process = randomUUID()
  readonly #heard = new Map<NodeId, Heartbeat & { atMs: number }>()
  #timer: NodeJS.Timeout | undefined
  #grant: Timestamp | null = null
  /** An earlier process of this node may have granted the lease just now. */
  #grantedMs = performance.now()
  #silence = { ms: 0, countedMs: performance.now(), of: '' }
  #isEager = false
  /** The oldest call to the host since its last answer of any kind. */
  #unanswered: { host: NodeId; sinceMs: number } | null = null

  constructor(parts: MirrorParts, options: HeartbeatOptions) {
    this.#parts = parts
    this.#options = options
    parts.node.calls.handle(HEARTBEAT, (beat, from) => this.#answer(beat, from))
  }

  /** Sends a heartbeat now, and then again and again. Call it when the shard plane runs. */
  start(): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.start(), this.#isEager ? EAGER_MS : EVERY_MS).unref()
    this.#isEager = false
    const { host, current } = this.#parts.place
    this.#countSilence()
    if (host !== null && current.isLeased === true) void this.#call(host)
  }

  stop(): void {
    clearTimeout(this.#timer)
  }

  /** For how long the primary of the present place has not answered. */
  get silentMs(): number {
    this.#countSilence()
    return this.#silence.ms
  }

  /** Whether `nodeId` is the host, and does not even answer that its Postgres is away. */
  isUnreachable(nodeId: NodeId): boolean {
    return this.#unanswered?.host === nodeId && performance.now() - this.#unanswered.sinceMs > UNREACHABLE_MS
  }

  /** How long ago this node has last granted a lease, at least. */
  get grantedAgoMs(): number {
    return performance.now() - this.#grantedMs
  }

  /** On the host: the last heartbeat of each running node. */
  get running(): Map<NodeId, Heartbeat> {
    return new Map([...this.#heard].filter(([, { atMs }]) => performance.now() - atMs < HEARD_MS))
  }

  /** On the host: whether its Postgres runs, answers and writes. */
  get isPostgresAlive(): boolean {
    const { node, place, logs } = this.#parts
    return place.host === node.nodeId && performance.now() - logs.regional.workedMs < POSTGRES_SILENT_MS
  }

  #countSilence(): void {
    const { current } = this.#parts.place
    const [nowMs, of] = [performance.now(), `${termOf(current)} ${current.host}`]
    const addedMs = Math.min(STALL_MS, nowMs - this.#silence.countedMs)
    this.#silence = { ms: of === this.#silence.of ? this.#silence.ms + addedMs : 0, countedMs: nowMs, of }
  }

  async #call(host: NodeId): Promise<void> {
    const { node, place } = this.#parts
    const asked = { monotonicMs: monotonicMs(), wallMs: Date.now() }
    const beat = {
      grant: this.#grant,
      fence: node.cluster.fence,
      isWitness: this.#isWitness(),
      voter: this.#options.voter(),
    }
    if (this.#unanswered?.host !== host) this.#unanswered = { host, sinceMs: performance.now() }
    // A call that fails counts as silence.
    const answer = await node.calls.call(host, HEARTBEAT, beat).catch(() => undefined)
    if (answer === undefined) return
    if (this.#unanswered?.host === host) this.#unanswered = null
    const { current } = place
    this.#isEager =
      answer === null ? this.#silence.ms < PRIMARY_LEASE_MS : answer.leftMs === 0 && !this.#hasGranted(answer)
    if (answer?.epoch !== current.epoch || answer.term !== termOf(current) || host !== place.host) return
    this.#countSilence()
    this.#silence.ms = 0
    this.answeredMs = performance.now()
    this.successors = answer.successors
    node.gate.primaryLeaseRenewed(asked, answer.leftMs)
    if (place.isFenced || node.cluster.lockedBy !== null) return
    this.#grant = answer.timestamp
    this.#grantedMs = performance.now()
  }

  #hasGranted({ timestamp }: Answer): boolean {
    return timestamp.lease === this.#grant?.lease && this.#parts.node.gate.refusal() === ''
  }

  #isWitness(): boolean {
    const { node, logs } = this.#parts
    const [all, present] = [node.drives.all().length, node.drives.open().length]
    const copies = Math.min(all, logs.regional.state?.roster.drives_per_host ?? 1)
    return hasItsEnd({ present, missing: all - present }, copies)
  }

  #answer(beat: Heartbeat, from: NodeId): Answer | null {
    const { node, place, logs } = this.#parts
    this.#heard.set(from, { ...beat, atMs: performance.now() })
    if (!this.isPostgresAlive || node.cluster.lockedBy !== null) return null
    const { current } = place
    const timestamp = { lease: `${this.#process} ${termOf(current)} ${current.turn}`, atMs: leaseClockMs() }
    const lease = logs.regional.machine.leaseIn(current, timestamp.atMs)
    if (beat.grant?.lease === timestamp.lease) lease.granted(from, beat.grant.atMs)
    const leftMs = lease.issue(timestamp.atMs)
    return { epoch: current.epoch, term: termOf(current), timestamp, leftMs, successors: this.#options.successors() }
  }
}

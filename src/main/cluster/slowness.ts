/**
 * Finds drives and links that are many times slower than their peers.
 *
 * A drive is measured on its own host, by the time of its system calls. A link is measured by QUIC's round trips, which
 * touch no drive. So neither is blamed for the other. While nothing is slow, no message is sent.
 */
import type { NodeId } from '../../shared/ids.ts'
import type { DriveStats } from '../../shared/native.ts'
import type { PlanePeerStats } from '../../shared/native/plane.ts'
import { callKind, type NodeCalls } from './calls.ts'
import type { Member } from './membership/contract.ts'
import { median, Streaks, type Times } from './slow-streaks.ts'

export interface SlowParts {
  /** Drives of any host. `ms` is the time for one access. */
  drives: ({ driveId: string } & Times)[]
  /** Links from this node. `ms` is the time for a round trip. */
  links: ({ nodeId: string } & Times)[]
}

export interface SlownessOptions {
  drives(): Pick<DriveStats, 'driveId' | 'busyMs' | 'accesses'>[]
  links(): Pick<PlanePeerStats, 'nodeId' | 'answering' | 'rttMs'>[]
  members(): readonly Pick<Member, 'nodeId' | 'zone' | 'state' | 'self'>[]
  calls: Pick<NodeCalls, 'handle' | 'callEach'>
  /** A monotonic clock. @default performance.now */
  nowMs?(): number
}

/** A part is slow if it takes this many times as long as the median of its peers, and longer than its floor. */
const RATIO = 5
/** A healthy spinning disk needs 5 to 25 ms for an access, whatever its load. */
const DRIVE_FLOOR_MS = 60
const LINK_FLOOR_MS = 100
/** Looks that come sooner measure nothing new. */
const LEAST_PAUSE_MS = 1500
/** How many nodes are asked for the times of their drives, and how many links are probed, in one look. */
const ASKED_NODES = 3
const PROBED_LINKS = 8
/** A node repeats the news of its slow drives this often. It is rarer in a large cluster. */
const TELL_EVERY_MS = 10_000
const TELL_MS_PER_NODE = 100

/** Returns the last time for one access of each drive of the node. It also serves as the probe of a link. */
const DRIVE_TIMES = callKind<null, number[]>('slowness/times')
const SLOW_DRIVES = callKind<{ drives: SlowParts['drives']; validMs: number }, null>('slowness/drives')

export class Slowness {
  readonly #options: SlownessOptions
  readonly #nowMs: () => number
  readonly #drives = new Streaks()
  readonly #links = new Streaks()
  /** The counters of each drive at the last look, and its last time for one access. */
  #counted = new Map<string, { busyMs: number; accesses: number; ms: number | null }>()
  #timesOfOthers: number[] = []
  /** The shortest round trip that each link has had. */
  #bestMs = new Map<string, number>()
  /** The last probe of each link that seems slow. */
  readonly #probedMs = new Map<string, number>()
  readonly #heard = new Map<NodeId, { drives: SlowParts['drives']; untilMs: number }>()
  #told = { ids: '', atMs: -Infinity }
  #lookedMs = -Infinity

  constructor(options: SlownessOptions) {
    this.#options = options
    this.#nowMs = options.nowMs ?? (() => performance.now())
    options.calls.handle(DRIVE_TIMES, () => this.#ownTimes())
    options.calls.handle(SLOW_DRIVES, ({ drives, validMs }, from) => {
      this.#heard.set(from, { drives, untilMs: this.#nowMs() + validMs })
      return null
    })
  }

  /** Measures, and returns what is slow now. Call it about every 2 s. It waits for nothing. */
  look(): SlowParts {
    const nowMs = this.#nowMs()
    if (nowMs - this.#lookedMs >= LEAST_PAUSE_MS) {
      this.#lookedMs = nowMs
      this.#measureDrives(nowMs)
      this.#measureLinks(nowMs)
    }
    const own = this.#drives.slow(nowMs).map(({ id, ...times }) => ({ driveId: id, ...times }))
    this.#tell(own, nowMs)
    for (const [nodeId, { untilMs }] of this.#heard) if (untilMs < nowMs) this.#heard.delete(nodeId)
    return {
      drives: [...own, ...[...this.#heard.values()].flatMap(({ drives }) => drives)],
      links: this.#links.slow(nowMs).map(({ id, ...times }) => ({ nodeId: id, ...times })),
    }
  }

  #measureDrives(nowMs: number): void {
    const before = this.#counted
    const fresh = new Map<string, number>()
    this.#counted = new Map()
    for (const { driveId, busyMs, accesses } of this.#options.drives()) {
      const last = before.get(driveId)
      if (last !== undefined && accesses > last.accesses)
        fresh.set(driveId, (busyMs - last.busyMs) / (accesses - last.accesses))
      this.#counted.set(driveId, { busyMs, accesses, ms: fresh.get(driveId) ?? last?.ms ?? null })
    }
    for (const [driveId, ms] of fresh) {
      const usualMs = median([...this.#ownTimes(driveId), ...this.#timesOfOthers])
      if (usualMs !== null)
        this.#drives.note(driveId, isSlow(ms, usualMs, DRIVE_FLOOR_MS) ? { ms, usualMs } : null, nowMs)
    }
    if ([...fresh.values()].some((ms) => ms >= DRIVE_FLOOR_MS)) void this.#askOthers()
  }

  #ownTimes(except = ''): number[] {
    return [...this.#counted].flatMap(([driveId, { ms }]) => (driveId === except || ms === null ? [] : ms))
  }

  async #askOthers(): Promise<void> {
    const others = this.#others()
    const first = Math.floor(Math.random() * others.length)
    const asked = [...others.slice(first), ...others.slice(0, first)].slice(0, ASKED_NODES)
    const times = [...(await this.#options.calls.callEach(asked, DRIVE_TIMES, null)).values()].flat()
    if (times.length > 0) this.#timesOfOthers = times
  }

  #tell(drives: SlowParts['drives'], nowMs: number): void {
    const ids = drives.map(({ driveId }) => driveId).join()
    if (ids === '' && this.#told.ids === '') return
    const others = this.#others()
    const everyMs = Math.max(TELL_EVERY_MS, others.length * TELL_MS_PER_NODE)
    if (ids === this.#told.ids && nowMs - this.#told.atMs < everyMs) return
    this.#told = { ids, atMs: nowMs }
    void this.#options.calls.callEach(others, SLOW_DRIVES, { drives, validMs: 2.5 * everyMs })
  }

  #measureLinks(nowMs: number): void {
    const zones = new Map<string, string>(this.#options.members().map(({ nodeId, zone }) => [nodeId, zone]))
    const links = this.#options.links().filter(({ answering }) => answering)
    const best = this.#bestMs
    this.#bestMs = new Map(links.map(({ nodeId, rttMs }) => [nodeId, Math.min(rttMs, best.get(nodeId) ?? rttMs)]))
    const byZone = Map.groupBy(links, ({ nodeId }) => zones.get(nodeId))
    const usualByZone = new Map([...byZone].map(([zone, its]) => [zone, median(its.map(({ rttMs }) => rttMs))!]))
    let probes = 0
    for (const { nodeId, rttMs } of links) {
      // Another zone may be far away. So compare within the peer's zone, and its only link with its own past.
      const zone = zones.get(nodeId)
      const usualMs = byZone.get(zone)!.length > 1 ? usualByZone.get(zone)! : this.#bestMs.get(nodeId)!
      // QUIC's average stays high for long after one stall. A link is not slower than a probe that has just crossed it.
      const ms = Math.min(rttMs, this.#probedMs.get(nodeId) ?? Infinity)
      this.#links.note(nodeId, isSlow(ms, usualMs, LINK_FLOOR_MS) ? { ms, usualMs } : null, nowMs)
      if (!isSlow(rttMs, usualMs, LINK_FLOOR_MS)) this.#probedMs.delete(nodeId)
      else if (probes++ < PROBED_LINKS) void this.#probe(nodeId as NodeId)
    }
  }

  /** A node of an earlier version refuses the call. That takes a round trip, too. */
  async #probe(nodeId: NodeId): Promise<void> {
    const beganMs = this.#nowMs()
    await this.#options.calls.callEach([nodeId], DRIVE_TIMES, null)
    this.#probedMs.set(nodeId, this.#nowMs() - beganMs)
  }

  #others(): NodeId[] {
    return this.#options.members().flatMap(({ nodeId, state, self }) => (self || state !== 'alive' ? [] : nodeId))
  }
}

const isSlow = (ms: number, usualMs: number, floorMs: number): boolean => ms >= floorMs && ms >= RATIO * usualMs

/** The first steps of a node that wants the database: it asks the others, gets a term, and fences them. */
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { LogPlace } from '../../../shared/native/wal.ts'
import type { Fence } from '../../cluster/known-cluster.ts'
import { isLater, termOf, type Fork, type Place } from '../../config/metadata-place.ts'
import type { MirrorParts } from '../host.ts'
import type { PrimaryFence } from '../place/switchover.ts'
import type { OwnVoter } from './own-voter.ts'
import { FENCE, VIEW, type FencedHost, type NodeView } from './participant.ts'
import { nextClaim, placeOfTerm, primaryLeaseLeftMs, stopsAll, type Claim } from './rules.ts'

/** The attempt is not needed, or not yet. It has changed nothing. */
export class Deferred extends AdminError {}
/** Another node is taking the database over, or has done so. */
export class Overtaken extends Deferred {}

/** When enough nodes have answered, the others get this much longer. */
const STRAGGLERS_MS = 100

export class Candidate implements PrimaryFence {
  /** The place that this attempt replaces. */
  readonly before: Place
  /** The nodes that have answered `ask`. */
  readonly views = new Map<NodeId, NodeView>()
  readonly fenced = new Map<NodeId, FencedHost>()
  readonly #parts: MirrorParts
  readonly #voter: OwnVoter
  #fence: Fence | null = null
  #leaseEndMs = Number.POSITIVE_INFINITY

  constructor(parts: MirrorParts, voter: OwnVoter) {
    this.#parts = parts
    this.#voter = voter
    this.before = parts.place.current
  }

  /** Use it only after `fence`. A standby that is promoted gets the term as its timeline. */
  get term(): number {
    return this.#fence!.term
  }

  /** Where the log ends on each fenced host. */
  get ends(): Map<NodeId, LogPlace[]> {
    return new Map([...this.fenced].map(([nodeId, { ends }]) => [nodeId, ends]))
  }

  /** Asks all nodes, but does not wait for the dead ones. @throws Deferred if one knows another place */
  async ask(rosters: readonly NodeId[][][]): Promise<void> {
    const { node, news } = this.#parts
    const { calls, cluster, nodeId } = node
    const views = new Map<NodeId, NodeView>()
    const enough = Promise.withResolvers<void>()
    const asking = [nodeId, ...cluster.nodeIds].map(async (one) => {
      for (const [from, view] of await calls.callEach([one], VIEW, null)) views.set(from, view)
      if (rosters.some((sets) => stopsAll(views.keys(), sets))) setTimeout(enough.resolve, STRAGGLERS_MS)
    })
    await Promise.race([Promise.all(asking), enough.promise])
    for (const [one, view] of views) this.views.set(one, view)
    const differing = [...this.views].filter(
      ([, { place }]) => isLater(place, this.before) || isLater(this.before, place),
    )
    // The news may start this process again, which waits for the attempt. So the attempt must not wait for the news.
    if (differing.length > 0) void news.exchange(differing.map(([one]) => one))
    if (differing.some(([, { place }]) => isLater(place, this.before)))
      throw new Overtaken('the metadata has a new place')
    if (this.#parts.place.current !== this.before) throw new Overtaken('the metadata has a new place')
  }

  /**
   * Gets a term from the Raft group, and fences the nodes that have answered.
   * @param has the end of the candidate's log
   * @throws Deferred if another candidate is at work, or if the group has no leader
   */
  async fence(has: LogPlace): Promise<void> {
    const { calls, nodeId } = this.#parts.node
    const { before } = this
    const term = await this.#claim(has.timeline)
    this.#fence = { epoch: before.epoch, term, by: nodeId }
    const fenced = await calls.callEach([...this.views.keys()], FENCE, { replaced: before, term, has })
    for (const [one, host] of fenced) this.fenced.set(one, host)
    this.requireCurrent()
    const leftMs = primaryLeaseLeftMs([...fenced.values()].map(({ grantedAgoMs }) => grantedAgoMs))
    this.#leaseEndMs = performance.now() + leftMs
  }

  leaseLeftMs(): number {
    return Math.max(0, this.#leaseEndMs - performance.now())
  }

  /** @throws AdminError if a restore or another candidate has overruled this one */
  requireCurrent(): void {
    const { node, place } = this.#parts
    const { lockedBy, fence } = node.cluster
    if (lockedBy !== null) throw new AdminError('a restore has begun meanwhile')
    if (
      place.current !== this.before ||
      fence?.term !== this.term ||
      fence.by !== node.nodeId ||
      fence.isLifted === true
    )
      throw new AdminError('another failover has begun meanwhile')
  }

  /** @param fork null if this node goes on with its own database */
  nextPlace(fork: Fork | null): Place {
    return placeOfTerm(this.before, this.#fence!, fork)
  }

  async #claim(timeline: number): Promise<number> {
    const { calls, nodeId } = this.#parts.node
    const { before } = this
    const lastText = await this.#swap('', '')
    const last = lastText === '' ? { term: 0, candidate: null } : (JSON.parse(lastText) as Claim)
    if (last.candidate !== null && last.candidate !== nodeId && last.term > termOf(before)) {
      const rival = (await calls.callEach([last.candidate], VIEW, null)).get(last.candidate)
      if (rival !== undefined && (rival.isCandidate || isLater(rival.place, before)))
        throw new Overtaken(`node ${last.candidate} takes the database over`)
    }
    const views = [...this.views.values()]
    const used = Math.max(timeline, ...views.map(({ usedTimeline }) => usedTimeline))
    const claim = nextClaim(
      last,
      nodeId,
      before,
      used,
      views.flatMap(({ fence }) => fence ?? []),
    )
    const text = JSON.stringify(claim)
    if ((await this.#swap(lastText, text)) !== text) throw new Overtaken('another node has got the next term')
    return claim.term
  }

  /** An election may be under way, so a failure is no reason to back off. */
  #swap(expected: string, next: string): Promise<string> {
    return this.#voter.swap([...this.views.keys()], expected, next).catch((cause: unknown) => {
      throw new Deferred('more than half of the voters must answer', 'Refused', { cause })
    })
  }
}

/**
 * The host of the embedded Postgres prepares failovers, and says whether one is possible. First, every node must obey the
 * primary's lease. Then the host founds the Raft group, and keeps its voters up to date.
 */
import type { NodeId } from '../../../shared/ids.ts'
import type { Place } from '../../config/metadata-place.ts'
import type { MirrorParts } from '../host.ts'
import { setsOf } from '../log/roster.ts'
import type { Heartbeats } from './heartbeats.ts'
import type { OwnVoter, VoterState } from './own-voter.ts'
import { VIEW } from './participant.ts'
import { stopsAll, stopsRivals } from './rules.ts'
import { chooseVoters, isMajority } from './voters.ts'

export interface ReadinessOptions {
  heartbeats: Heartbeats
  voter: OwnVoter
  /** Whether a handover or a stop is under way. The place must not change then. */
  isLeaving(): boolean
}

const LEAST_HOSTS = 3
/** A group that has had no leader for this long, although most of the roster runs, is replaced. */
const LEADERLESS_MS = 15_000
/** How often nodes are asked again that did not answer. */
const ASK_MS = 5000

export class Readiness {
  readonly #parts: MirrorParts
  readonly #options: ReadinessOptions
  /** The nodes that keep failovers from being turned on. */
  #awaited: NodeId[] = []
  #askMs = 0
  #ledMs = performance.now()

  constructor(parts: MirrorParts, options: ReadinessOptions) {
    this.#parts = parts
    this.#options = options
  }

  /** Takes the next step, if this node runs the database. @throws Error */
  async step(): Promise<void> {
    const { node, place, logs } = this.#parts
    const { heartbeats, voter } = this.#options
    const { state } = logs.regional
    const leader = this.#leader()
    const isWorking = heartbeats.isPostgresAlive && state !== null
    if (!isWorking || leader !== null || !stopsRivals(heartbeats.running.keys(), setsOf(state.roster)))
      this.#ledMs = performance.now()
    if (!isWorking || !this.#mayChangePlace()) return
    if (place.current.group === undefined) return this.#turnOn()
    if (leader === null) return performance.now() - this.#ledMs > LEADERLESS_MS ? this.#found() : undefined
    const heard = this.#voters().map(([, { id }]) => id)
    const voters = chooseVoters(leader.sets.at(-1)!, heard, [node.nodeId, ...node.cluster.nodeIds])
    if (leader.sets.length > 1 || voters.join() !== leader.sets[0]!.toSorted().join())
      await voter.setVoters(leader.nodeId, voters)
  }

  /** Why the loss of this host would not be followed by a failover, or ''. @param ready the standbys */
  obstacle(ready: readonly NodeId[]): string {
    const { node, place, logs } = this.#parts
    const { regional } = logs
    if (node.config.standbys === 0) return 'ANVIL_STANDBYS is 0'
    if (node.cluster.nodeIds.length + 1 < LEAST_HOSTS) return 'it takes three hosts'
    if (place.current.group === undefined && this.#awaited.length > 0)
      return `node ${this.#awaited[0]} does not answer, or runs an earlier version`
    if (ready.length === 0) return 'no standby is ready'
    const others = this.#voters().filter(([nodeId]) => nodeId !== node.nodeId)
    const ids = others.map(([, { id }]) => id)
    if (!isMajority(ids, this.#leader()?.sets ?? [])) return 'too few other hosts run, or they have only just started'
    const witnesses = [...this.#options.heartbeats.running]
      .filter(([nodeId, { isWitness }]) => isWitness && nodeId !== node.nodeId && regional.isLive(nodeId))
      .map(([nodeId]) => nodeId)
    return stopsAll(witnesses, setsOf(regional.state!.roster)) ? '' : 'too few other hosts have all of the log'
  }

  async #turnOn(): Promise<void> {
    const { node, place, logs } = this.#parts
    const { calls, cluster, config } = node
    const isWanted = config.standbys > 0 && logs.regional.state!.roster.members.length >= LEAST_HOSTS
    if (!isWanted || logs.obstacle !== '' || performance.now() < this.#askMs) return
    const views = await calls.callEach(cluster.nodeIds, VIEW, null)
    this.#awaited = cluster.nodeIds.filter((nodeId) => !views.has(nodeId))
    if (this.#awaited.length > 0) this.#askMs = performance.now() + ASK_MS
    else if (place.current.isLeased !== true) this.#change({ isLeased: true })
    else if ([...views.values()].every((view) => view.place.isLeased === true)) await this.#found()
    else await this.#parts.news.exchange()
  }

  #found(): Promise<void> {
    this.#ledMs = performance.now()
    return this.#options.voter.found((group) => this.#change({ group }))
  }

  #change(change: Partial<Place>): void {
    const { node, place, news } = this.#parts
    if (!this.#mayChangePlace()) return
    place.keep({ ...place.current, ...change, turn: place.current.turn + 1 })
    if (change.isLeased === true)
      node.logger.info(
        {},
        'all nodes support automatic failover. Versions without it cannot run in this cluster any more',
      )
    void news.exchange()
  }

  #mayChangePlace(): boolean {
    const { node, place } = this.#parts
    const isHost = place.embedded !== null && place.host === node.nodeId && !place.isOutdated
    return isHost && node.cluster.lockedBy === null && !this.#options.isLeaving()
  }

  /** The running nodes that have a voter of the place's group. */
  #voters(): [NodeId, VoterState][] {
    const { heartbeats, voter } = this.#options
    return [...heartbeats.running].flatMap(([nodeId, beat]): [NodeId, VoterState][] =>
      beat.voter?.group === voter.group ? [[nodeId, beat.voter]] : [],
    )
  }

  #leader(): (VoterState & { nodeId: NodeId }) | null {
    const found = this.#voters().find(([, { isLeader }]) => isLeader)
    return found === undefined ? null : { ...found[1], nodeId: found[0] }
  }
}

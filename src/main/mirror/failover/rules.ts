/** The decisions of a failover (rule `one-term`). Pure. test/model/src/terms.rs and test/sim/mirror check them. */
import type { NodeId } from '../../../shared/ids.ts'
import type { Fence } from '../../cluster/known-cluster.ts'
import { isLater, termOf, type Fork, type Place } from '../../config/metadata-place.ts'
import { PRIMARY_LEASE_MS } from '../log/primary-lease.ts'
import { receiverName, stopsServer, type StandbySetting } from '../log/quorum.ts'
import type { Roster } from '../log/roster.ts'

/** What a node has stored. */
export interface Standing {
  place: Place
  fence: Fence | null
  lockedBy: NodeId | null
}

/** The value of the Raft group: the last term that was given out, and to whom. */
export interface Claim {
  term: number
  candidate: NodeId | null
}

/** A standby begins a failover when the primary has been silent for this long. */
export const SUSPECT_MS = PRIMARY_LEASE_MS
/** Other nodes agree a little earlier, because they may have had their last answer later. */
const AGREE_MS = SUSPECT_MS - 1000
/** For clocks that run at different speeds. */
const LEASE_MARGIN_MS = PRIMARY_LEASE_MS / 10
/** The place keeps so many forks. Each failover is followed by a backup, which needs none of the earlier ones. */
const KEPT_FORKS = 32

/** Whether a node with this fence must neither confirm commits of the place's database nor grant its lease. */
export const isFencedFrom = (place: Place, fence: Fence | null): boolean =>
  fence !== null && fence.epoch === place.epoch && fence.term > termOf(place) && fence.isLifted !== true

/** Whether more than half of each set of the roster have not heard from the primary either. */
export function isSuspected(sets: readonly NodeId[][], silentMs: ReadonlyMap<NodeId, number>): boolean {
  const silent = [...silentMs].filter(([, ms]) => ms >= AGREE_MS).map(([nodeId]) => nodeId)
  return stopsAll(silent, sets)
}

export const stopsAll = (nodes: Iterable<NodeId>, sets: readonly NodeId[][]): boolean => {
  const hosts = new Set(nodes)
  return sets.length > 0 && sets.every((members) => stopsServer(hosts, members))
}

/** Whether the host may go on with its database after it has fenced these nodes. No failover stops a roster of one. */
export const stopsRivals = (nodes: Iterable<NodeId>, sets: readonly NodeId[][]): boolean => {
  const hosts = new Set(nodes)
  return sets.every((members) => members.length <= 1 || stopsServer(hosts, members))
}

/**
 * The claim that a candidate asks the Raft group for. It keeps its term for another attempt, unless that is overruled.
 * @param used the highest timeline that the candidate knows to be used
 * @param fences those of the nodes that have answered. A group that was founded anew does not know their terms
 */
export function nextClaim(last: Claim, self: NodeId, place: Place, used: number, fences: readonly Fence[]): Claim {
  const promised = fences.filter(({ epoch }) => epoch === place.epoch).map(({ term, by }) => term - Number(by === self))
  const taken = Math.max(used, termOf(place), ...promised)
  return {
    term: last.candidate === self && last.term > taken ? last.term : Math.max(last.term, taken) + 1,
    candidate: self,
  }
}

/**
 * Why a node refuses a candidate's fence, or null if it accepts.
 * @param replaced the place that the candidate replaces
 */
export function fenceRefusal(
  own: Standing,
  replaced: Place,
  wanted: Fence,
): 'outdated' | 'locked' | 'overruled' | null {
  if (isLater(own.place, replaced) || own.place.epoch !== replaced.epoch) return 'outdated'
  if (own.lockedBy !== null) return 'locked'
  const { fence } = own
  if (fence === null || fence.epoch !== wanted.epoch || fence.term < wanted.term) return null
  return fence.term === wanted.term && fence.by === wanted.by ? null : 'overruled'
}

/** A standby may have gone beyond a fork that it has not followed. */
export const isOnTimelineOf = ({ forks = [] }: Place, timeline: number): boolean =>
  timeline >= (forks.at(-1)?.timeline ?? 0)

/**
 * How long a node may still serve from the old primary.
 * @param grantedAgoMs for each fenced node, how long ago it has last granted the lease, at least
 */
export const primaryLeaseLeftMs = (grantedAgoMs: readonly number[]): number =>
  Math.max(0, PRIMARY_LEASE_MS + LEASE_MARGIN_MS - Math.min(...grantedAgoMs))

/** Whom the first commit of the new primary waits for. The previous members have not confirmed a change for certain. */
export function firstSetting({ members, previous }: Roster, host: NodeId): StandbySetting {
  const names = (previous ?? members).map((nodeId) => receiverName(nodeId, host))
  return { quorum: Math.floor(names.length / 2) + 1, names }
}

/** @param fork null if the host goes on with its own database */
export const placeOfTerm = (before: Place, { term, by }: Fence, fork: Fork | null): Place => ({
  ...before,
  term,
  turn: before.turn + 1,
  host: by,
  // A standby may lack the commits since a resumption, so `succeeds` must not hold for the resumed database.
  resumedMs: fork === null ? before.resumedMs : undefined,
  forks: [...(before.forks ?? []), ...(fork === null ? [] : [fork])].slice(-KEPT_FORKS),
})

/** Whether failovers have led from the database of `own` to that of `later`, which so has all its acknowledged commits. */
export function succeeds(later: Place, own: Place): boolean {
  const [forks, last] = [later.forks ?? [], own.forks?.at(-1)]
  const at = forks.findIndex(({ timeline, position }) => timeline === last?.timeline && position === last.position)
  const isContinued = (last === undefined || at >= 0) && forks.length > at + 1
  return isContinued && later.epoch === own.epoch && later.resumedMs === own.resumedMs
}

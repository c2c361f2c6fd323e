/** Follows a log across the timelines that failovers have begun. Pure. */
import type { WalPlace, WalStatus } from '../../../shared/native/wal.ts'
import { termOf, type Fork, type Place } from '../../config/metadata-place.ts'

/**
 * Returns the forks that lead from `timeline` to the end of the log. A fork is left out if no drive has anything behind
 * it: its primary has then committed nothing.
 * @param ends where the timelines of the log end on the drives
 * @param untilMs the moment to restore. The path ends before a later conversion
 */
export function forksFrom(
  timeline: number,
  { forks = [] }: Place,
  ends: readonly WalPlace[],
  untilMs = Infinity,
): Fork[] {
  const path: Fork[] = []
  for (const fork of forks)
    if (fork.parent === (path.at(-1)?.timeline ?? timeline) && (fork.converted?.atMs ?? 0) <= untilMs) path.push(fork)
  const isUsed = (fork: Fork): boolean =>
    ends.some((end) => end.timeline === fork.timeline && end.position > (fork.converted ?? fork).position)
  return path.slice(0, path.findLastIndex(isUsed) + 1)
}

/** The timeline that holds the byte at `position`, and the position of the next fork. */
export function timelineAt(
  first: number,
  path: readonly Fork[],
  position: number,
): { timeline: number; until: number } {
  return {
    timeline: path.findLast((fork) => fork.position <= position)?.timeline ?? first,
    until: path.find((fork) => fork.position > position)?.position ?? Infinity,
  }
}

/** Whether the drives hold nothing behind `reached` that a client may have been told of. */
export function isEndOfLog(reached: WalPlace, place: Place, ends: readonly WalPlace[]): boolean {
  const { forks = [] } = place
  return ends.every(({ timeline, position }) => {
    if (timeline <= reached.timeline) return timeline < reached.timeline || position <= reached.position
    const fork = forks.find((one) => one.timeline === timeline)
    // A new timeline begins with a copy of the segment with the fork.
    if (fork !== undefined) return position <= fork.position
    // A later term has overruled the failover of this timeline, before its first commit.
    return place.host !== null && timeline < termOf(place) && reached.timeline >= (forks[0]?.parent ?? 0)
  })
}

/**
 * Whether a receiver's drives have the whole log since a restore has converted the operator's server. The backup of that
 * server can then restore every commit, so the node need not wait for a new one.
 */
export function isHeldSinceConversion({ forks = [] }: Place, status: WalStatus | null): boolean {
  const fork = forks.find(({ timeline, converted }) => converted !== undefined && timeline === status?.timeline)
  return fork !== undefined && status!.copies.length > 0 && status!.copies.every(({ since }) => since <= fork.position)
}

/** The content of Postgres' history file for the last timeline of `path`. */
export const historyText = (path: readonly Fork[]): string =>
  path.map(({ parent, position }) => `${parent}\t${lsnText(position)}\tfailover\n`).join('')

/** The last fork in a history file, or null if it has none. */
export function lastForkIn(history: string): Omit<Fork, 'timeline'> | null {
  const [, parent, high, low] = [...history.matchAll(/^(\d+)\t(\w+)\/(\w+)\t/gm)].at(-1) ?? []
  if (parent === undefined) return null
  return { parent: Number(parent), position: Number.parseInt(high!, 16) * 2 ** 32 + Number.parseInt(low!, 16) }
}

export const lsnText = (position: number): string =>
  `${Math.floor(position / 2 ** 32).toString(16)}/${(position % 2 ** 32).toString(16)}`

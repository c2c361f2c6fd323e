/**
 * Decides whether a node that cannot serve should leave the load balancer (rule `best-node-stays`). It leaves only for a node that
 * has shown, since the trouble began, that it serves better. So the best node always stays.
 */
import type { Standing } from './facts.ts'

/** What a node tells a peer that asks it directly. */
export interface PeerStanding {
  /**
   * How long ago its last query began that got an answer. A node without a database passes on what it has heard of
   * others, or null.
   */
  answeredAgoMs: number | null
  isServing: boolean
}

/** One sighting may come from a node that shares the fault, and has not noticed it yet. */
const SIGHTINGS = 2
/** An answer of the database that is older than this does not show that it still answers. */
const RECENT_MS = 10_000

export class Readiness {
  #sightings = 0
  #troubleSinceMs: number | null = null
  #heardMs = Number.NEGATIVE_INFINITY

  get givesWay(): boolean {
    return this.#sightings >= SIGHTINGS
  }

  /** How long ago a peer was known to have the database, or null if that is long ago. */
  heardAgoMs(nowMs: number): number | null {
    return nowMs - this.#heardMs < RECENT_MS ? nowMs - this.#heardMs : null
  }

  /** Call it regularly. */
  note(canServe: boolean, nowMs: number): void {
    this.#troubleSinceMs = canServe ? null : (this.#troubleSinceMs ?? nowMs)
    if (canServe) this.#sightings = 0
  }

  /** @param others the reports of the other nodes. `isRenewed` is false for one that was read before */
  seeReports(own: Standing, others: readonly (Standing & { isRenewed: boolean })[]): void {
    const better = own.canServe ? [] : others.filter((other) => servesBetter(other, own))
    if (better.length === 0) this.#sightings = 0
    else if (better.some(({ isRenewed }) => isRenewed)) this.#sightings++
  }

  /**
   * @param answers what some peers say. If none has answered, this node is probably the one that is cut off
   * @param askedMs when they were asked. With a later time, news would get younger as the nodes pass it on
   */
  seePeers(answers: readonly Pick<PeerStanding, 'answeredAgoMs'>[], askedMs: number): void {
    if (this.#troubleSinceMs === null) return
    for (const { answeredAgoMs } of answers)
      this.#heardMs = Math.max(this.#heardMs, askedMs - (answeredAgoMs ?? Infinity))
    const isOutdone = this.#heardMs > this.#troubleSinceMs && this.heardAgoMs(askedMs) !== null
    this.#sightings = answers.length === 0 || isOutdone ? this.#sightings + 1 : 0
  }
}

const servesBetter = (one: Standing, other: Standing): boolean =>
  one.canServe || (other.databasesAway - one.databasesAway || one.drives - other.drives) > 0

/**
 * Decides whether a node that cannot serve should leave the load balancer (rule `best-node-stays`). It leaves only for a node that
 * has shown, since the trouble began, that it serves better. So the best node always stays.
 */
import type { Standing } from './facts.ts'

/** What a node tells a peer that has no database. */
export interface DatabaseStanding {
  /** How long ago its last query began that got an answer. null if it has no database either. */
  answeredAgoMs: number | null
}

/** One sighting may come from a node that shares the fault, and has not noticed it yet. */
const SIGHTINGS = 2

export class Readiness {
  #sightings = 0
  #troubleSinceMs: number | null = null

  get givesWay(): boolean {
    return this.#sightings >= SIGHTINGS
  }

  /** Call it regularly. */
  note(canServe: boolean, nowMs: number): void {
    this.#troubleSinceMs = canServe ? null : (this.#troubleSinceMs ?? nowMs)
    if (canServe) this.#sightings = 0
  }

  /** @param others the reports of the other nodes. `isRenewed` is false for one that was read before */
  seeReports(own: Standing, others: readonly (Standing & { isRenewed: boolean })[]): void {
    const better = own.canServe ? [] : others.filter(({ canServe, drives }) => canServe || drives > own.drives)
    if (better.length === 0) this.#sightings = 0
    else if (better.some(({ isRenewed }) => isRenewed)) this.#sightings++
  }

  /** @param answers what some peers say. If none has answered, this node is probably the one that is cut off */
  seePeers(answers: readonly DatabaseStanding[], nowMs: number): void {
    if (this.#troubleSinceMs === null) return
    const troubleMs = nowMs - this.#troubleSinceMs
    const isBetter = ({ answeredAgoMs }: DatabaseStanding): boolean =>
      answeredAgoMs !== null && answeredAgoMs < troubleMs
    this.#sightings = answers.length === 0 || answers.some(isBetter) ? this.#sightings + 1 : 0
  }
}

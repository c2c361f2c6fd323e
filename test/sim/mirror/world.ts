/** The clock, the network and the processes of a simulated cluster. */
import type { Claim } from '../../../src/main/mirror/failover/rules.ts'
import { Random } from '../../chaos/random.ts'
import type { Commit, Database } from './database.ts'
import type { Host } from './host.ts'

/** It yields the milliseconds that it waits. */
export type Work<Result = void> = Generator<number, Result, void>

export interface Process {
  host: Host
  work: Work
  wakeMs: number
}

export const TICK_MS = 100
/** Shorter than a real lease, so that a run has time for several restores. */
export const LEASE_MS = 5000

export class World {
  readonly random: Random
  readonly nodes: Host[] = []
  /** In the order in which they were made. */
  readonly databases: Database[] = []
  /** By epoch: the last write that a client was told of. */
  readonly acknowledged = new Map<number, { position: number; commit: Commit }>()
  /** By epoch: the database that a restore has opened in its place. */
  readonly successors = new Map<number, Database>()
  /** The value of the Raft group. */
  claim: Claim = { term: 0, candidate: null }
  readonly story: string[] = []
  readonly counts: Record<string, number> = {}
  nowMs = 0
  #processes: Process[] = []

  constructor(seed: number) {
    this.random = new Random(seed)
  }

  spawn(host: Host, work: Work): Process {
    const process = { host, work, wakeMs: this.nowMs }
    this.#processes.push(process)
    return process
  }

  kill(host: Host): void {
    for (const process of this.#processes) if (process.host === host) process.wakeMs = Infinity
  }

  tick(): void {
    this.nowMs += TICK_MS
    for (const database of this.databases) database.tick()
    this.#processes = this.#processes.filter(({ wakeMs }) => wakeMs < Infinity)
    const due = this.#processes.filter(({ host, wakeMs }) => wakeMs <= this.nowMs && host.isAwake)
    for (const process of this.random.some(due, due.length)) {
      if (process.wakeMs === Infinity) continue
      const { done, value } = process.work.next()
      if (process.wakeMs < Infinity) process.wakeMs = done === true ? Infinity : this.nowMs + value
    }
  }

  reaches(from: Host, to: Host): boolean {
    return from.isAwake && to.isAwake && from.side === to.side
  }

  /** The time of a message. Some are slow, so that a fault can come between any two steps. */
  *delay(): Work {
    if (this.random.chance(0.3)) yield this.random.chance(0.05) ? 1000 : TICK_MS
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1
  }

  say(line: string): void {
    this.story.push(`${(this.nowMs / 1000).toFixed(1)} s: ${line}`)
  }

  /** @throws Error with all that has happened */
  require(holds: boolean, violation: string): void {
    if (!holds) throw new Error(`${violation}\n${this.story.join('\n')}`)
  }
}

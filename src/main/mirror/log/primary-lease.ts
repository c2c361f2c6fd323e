/**
 * The lease of the embedded Postgres' host (rule `primary-lease`). It is part of the state machine (machine.ts). Pure.
 *
 * The host puts a timestamp into each answer to a heartbeat, and the node returns it with its next one. That is a grant:
 * a failover that fences this node waits until the lease of that timestamp is over.
 */
import type { NodeId } from '../../../shared/ids.ts'
import { setsOf, type ServerState } from './roster.ts'

export const PRIMARY_LEASE_MS = 4000

export class PrimaryLease {
  /** The latest timestamp that each node has returned. */
  readonly #grants = new Map<NodeId, number>()
  /** null until the receivers have confirmed a commit of this run of the server. */
  #sets: NodeId[][] | null = null
  /** No node may serve beyond this time. An earlier host or process may have allowed a whole lease. */
  #issuedUntilMs: number

  constructor(nowMs: number) {
    this.#issuedUntilMs = nowMs + PRIMARY_LEASE_MS
  }

  /** Call this with each look of the keeper. After a crash, Postgres shows commits that a failover would lose. */
  see({ roster, serverStart }: ServerState): void {
    this.#sets = roster.server_start === serverStart ? setsOf(roster) : null
  }

  granted(nodeId: NodeId, timestampMs: number): void {
    this.#grants.set(nodeId, Math.max(timestampMs, this.#grants.get(nodeId) ?? -Infinity))
  }

  /** Returns for how long a node may serve from now on. */
  issue(nowMs: number): number {
    if (this.#sets === null) return 0
    const untilMs = Math.min(nowMs + PRIMARY_LEASE_MS, ...this.#sets.map((members) => this.#endOf(members)))
    this.#issuedUntilMs = Math.max(this.#issuedUntilMs, untilMs)
    return Math.max(0, untilMs - nowMs)
  }

  /** Whether a failover that fences only these members would wait for all that was issued. */
  isCoveredBy(members: readonly NodeId[]): boolean {
    return this.#endOf(members) >= this.#issuedUntilMs
  }

  /** Half of the members are enough, because a failover needs more than half. It cannot stop a roster of one. */
  #endOf(members: readonly NodeId[]): number {
    if (members.length <= 1) return Infinity
    const latestFirst = members.flatMap((nodeId) => this.#grants.get(nodeId) ?? []).toSorted((a, b) => b - a)
    return (latestFirst[Math.ceil(members.length / 2) - 1] ?? -Infinity) + PRIMARY_LEASE_MS
  }
}

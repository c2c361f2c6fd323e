/**
 * Uses a lease to run a background task on only one node of the region at a time. This only avoids duplicate work: the
 * task must stay correct if two nodes run it at once.
 */
import { monotonicMs } from '../../shared/monotonic.ts'
import type { MetadataPart } from '../metadata/contract.ts'
import type { BackgroundTask } from './background.ts'

/** The duration of the lease. If its holder dies, another node can take over the task after this time. */
const LEASE_MS = 20_000
/** The lease is renewed this often, so that a long round keeps it. */
const RENEW_MS = 5000
/** The average time between two attempts to take the lease, counted over all nodes that do not hold it. */
const SOMEBODY_ASKS_MS = 2000

export interface LeaseHolder {
  metadata: MetadataPart<{ leases: 'take' }>
  /** The id of this process. */
  holder: string
  /** Whether this process can do the work now. If not, it does not try to take the lease. @default always true */
  able?: (() => boolean) | undefined
  /**
   * Returns how many nodes compete for the lease. With more nodes, each tries less often.
   * @default each node tries in every round
   */
  nodes?: (() => number) | undefined
}

/** Makes the rounds of a task run only while this process has the lease with the task's name. */
export function oneAtATime(
  task: BackgroundTask,
  { metadata, holder, able = () => true, nodes = () => 0 }: LeaseHolder,
): BackgroundTask {
  let leads = false
  let askAgainMs = -Infinity
  return {
    ...task,
    get idleMs() {
      return task.idleMs
    },
    get rest() {
      return task.rest ?? 0
    },
    leads: () => leads,
    // A node without the lease need not poll for it while nothing changes in the region. If the lease holder dies or
    // stops, the cluster's membership changes, and that wakes the task on the other nodes.
    waitsForNews: () => !leads || task.waitsForNews?.() === true,
    async round(progress, signal) {
      const asks = able() && monotonicMs() >= askAgainMs
      leads = asks && (await metadata.leases.take(task.name, holder, LEASE_MS))
      if (!leads) {
        if (asks) askAgainMs = monotonicMs() + (0.5 + Math.random()) * SOMEBODY_ASKS_MS * nodes()
        progress.now = 'another node does it'
        return false
      }
      // Ignore a failed renewal. At worst the lease expires and a second node does the same work, which is safe.
      const renewal = setInterval(
        () => void metadata.leases.take(task.name, holder, LEASE_MS).catch(() => false),
        RENEW_MS,
      )
      try {
        return await task.round(progress, signal)
      } finally {
        clearInterval(renewal)
      }
    },
  }
}

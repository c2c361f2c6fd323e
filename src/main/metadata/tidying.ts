/** Runs the cleanup of the metadata in the background. Each thread tidies its own rows, and one node all the others. */
import { randomUUID } from 'node:crypto'
import { randomPauseMs } from '../../shared/random-pause.ts'
import type { Leases } from './region/leases.ts'
import type { MetadataOptions } from './options.ts'

/** One node tidies for the whole region while it renews this lease. */
const TIDY_LEASE_MS = 60_000
/** All other nodes together ask for the lease at most this often, on average. */
const TIDY_ASKS_PER_SECOND = 1

export interface TidySteps {
  /** What only this thread knows. */
  own(): Promise<void>
  /** What concerns the whole database. */
  forAll(): Promise<void>
}

export interface Tidying {
  /** Runs all steps now, without the lease. */
  now(): Promise<void>
  /** Starts no further run. */
  stop(): void
  /** Resolves when no run is under way. */
  ended(): Promise<void>
}

export function startTidying(steps: TidySteps, leases: Leases, options: MetadataOptions): Tidying {
  const { logger, tidyEveryMs = 10_000, requestsOnly = false } = options
  const holder = randomUUID()
  let othersTidyUntilMs = -Infinity
  const tidyInTurn = async (): Promise<void> => {
    await steps.own()
    if (requestsOnly || performance.now() < othersTidyUntilMs) return
    if (await leases.take('tidying', holder, TIDY_LEASE_MS)) await steps.forAll()
    else
      othersTidyUntilMs =
        performance.now() +
        randomPauseMs({ nodes: options.nodes?.() ?? 1, perSecond: TIDY_ASKS_PER_SECOND, leastMs: TIDY_LEASE_MS })
  }
  let tidying: Promise<void> | null = null
  const timer =
    tidyEveryMs === 0
      ? null
      : setInterval(() => {
          tidying ??= tidyInTurn()
            .catch((error: unknown) => logger.warn({ err: error }, 'tidying the metadata failed, it runs again later'))
            .finally(() => (tidying = null))
        }, tidyEveryMs)
  timer?.unref()

  return {
    async now() {
      await steps.own()
      if (!requestsOnly) await steps.forAll()
    },
    stop() {
      if (timer !== null) clearInterval(timer)
    },
    async ended() {
      await tidying
    },
  }
}

/**
 * Limits how fast this node writes for repair, drains and rebalancing, and counts the bytes written for repair.
 * Operators can set a rate, and change it at any time. Without a rate, the Rust addon pauses after each stripe while
 * clients are active (native/engine/src/clients.rs).
 */
import { setTimeout as timer } from 'node:timers/promises'
import { monotonicMs } from '../../shared/monotonic.ts'
import type { MetadataPart } from '../metadata/contract.ts'

/** How often the rate limit is read from the database, also while a write is waiting for its turn. */
const LOOK_MS = 1000
/**
 * How many times per second all nodes together may read the rate limit from the database. Nodes also add their repaired
 * bytes to a counter there. That is limited in the same way, because all nodes update the same row.
 */
const LOOKS_PER_SECOND = 100
/**
 * Writes may be this far ahead of the rate limit without waiting. Otherwise each small shard would need its own timer.
 */
const AHEAD_MS = 100

interface Clock {
  nowMs(): number
  sleep(ms: number): Promise<unknown>
}

const REAL: Clock = { nowMs: monotonicMs, sleep: (ms) => timer(ms, undefined, { ref: false }) }

/** The state of the rate limiter (a leaky bucket). At the time `sinceMs`, writes were `bytes` ahead of the rate. */
export interface WrittenAhead {
  bytes: number
  sinceMs: number
}

/**
 * The kind of a write. `planned` is a drain or rebalancing. `urgent` is the repair of data that would be lost if one
 * more drive failed.
 */
export type PacedWork = 'planned' | 'repair' | 'urgent'

export interface PaceOptions {
  clock?: Clock
  /** The state of the rate limiter. Pass the same object to all `Pace` instances that must share one limit. */
  ahead?: WrittenAhead | undefined
  /** How many nodes move data. @default 1 */
  nodes?(): number
}

export class Pace {
  readonly #metadata: MetadataPart<{ dataMoves: 'rate' | 'noteRepaired' }>
  readonly #clock: Clock
  readonly #ahead: WrittenAhead
  readonly #nodes: () => number
  /** The rate limit in bytes per second, or null for no limit. */
  #rate: number | null = null
  #reading: Promise<number | null> = Promise.resolve(null)
  #readMs = -Infinity
  /** Bytes that repair has written, and that are not saved in the database yet. */
  #repaired = 0

  constructor(
    metadata: MetadataPart<{ dataMoves: 'rate' | 'noteRepaired' }>,
    { clock = REAL, ahead = { bytes: 0, sinceMs: 0 }, nodes = () => 1 }: PaceOptions = {},
  ) {
    this.#ahead = ahead
    this.#nodes = nodes
    this.#metadata = metadata
    this.#clock = clock
  }

  /**
   * Waits until the rate limit allows writing `bytes`. Returns true if the write must also slow down while clients are
   * active: that is the case if no rate is set and the work is not urgent. Pass the result to the addon as `givesWay`.
   */
  async take(bytes: number, work: PacedWork = 'planned'): Promise<boolean> {
    await this.#take(bytes)
    return this.#rate === null && work !== 'urgent'
  }

  /** Counts a write for the progress of repair. Call it only after success, or retries would look like progress. */
  wrote(bytes: number, work: PacedWork): void {
    if (work !== 'planned') this.#count(bytes)
  }

  #lookMs(): number {
    return Math.max(LOOK_MS, (this.#nodes() * 1000) / LOOKS_PER_SECOND)
  }

  #count(bytes: number): void {
    const isNew = this.#repaired === 0
    this.#repaired += bytes
    if (!isNew) return
    setTimeout(() => {
      const written = this.#repaired
      this.#repaired = 0
      // If the save fails, add the bytes back to the counter, so that the next save includes them.
      this.#metadata.dataMoves.noteRepaired(written).catch(() => this.#count(written))
    }, this.#lookMs()).unref()
  }

  async #take(bytes: number): Promise<void> {
    for (;;) {
      if (this.#clock.nowMs() - this.#readMs >= this.#lookMs()) {
        this.#readMs = this.#clock.nowMs()
        this.#reading = this.#metadata.dataMoves.rate().catch((error: unknown) => {
          this.#readMs = -Infinity
          throw error
        })
      }
      // Concurrent calls all wait for the same query, so none of them writes before the rate limit is known.
      this.#rate = await this.#reading
      const now = this.#clock.nowMs()
      if (this.#rate === null) {
        this.#ahead.bytes = 0
        return
      }
      this.#ahead.bytes = Math.max(0, this.#ahead.bytes - (this.#rate * (now - this.#ahead.sinceMs)) / 1000)
      this.#ahead.sinceMs = now
      const aheadMs = (this.#ahead.bytes / this.#rate) * 1000
      if (aheadMs <= AHEAD_MS) {
        this.#ahead.bytes += bytes
        return
      }
      await this.#clock.sleep(Math.min(LOOK_MS, Math.ceil(aheadMs - AHEAD_MS)))
    }
  }
}

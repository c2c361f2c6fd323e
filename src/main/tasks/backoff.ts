/** Remembers which keys have failed, and when each may be retried. */
import { BoundedMap } from '../../shared/cache/bounded-map.ts'
import { pauseAfter, type Pauses } from '../../shared/backoff.ts'

const DEFAULT_PAUSES: Pauses = { firstMs: 5_000, longestMs: 10 * 60_000 }
/**
 * The most keys that are remembered. Beyond that, the oldest key is forgotten, so it may be retried before its back-off
 * ends.
 */
const MAX_REMEMBERED = 100_000

/** Keeps a separate back-off for each key. It reads no clock: the methods take the current time as an argument. */
export class Backoff<Key> {
  readonly #failures = new BoundedMap<Key, { count: number; dueMs: number }>(MAX_REMEMBERED)
  readonly #pauses: Pauses

  constructor(pauses = DEFAULT_PAUSES) {
    this.#pauses = pauses
  }

  /** How many keys have failed and not succeeded since. */
  get size(): number {
    return this.#failures.size
  }

  /** Whether the key has failed and not succeeded since. */
  has(key: Key): boolean {
    return this.#failures.has(key)
  }

  /** The keys that have failed and not succeeded since. */
  keys(): Key[] {
    return [...this.#failures.keys()]
  }

  /** Returns the keys whose back-off has not ended yet. */
  pausing(nowMs: number): Key[] {
    return [...this.#failures].flatMap(([key, { dueMs }]) => (dueMs > nowMs ? [key] : []))
  }

  isDue(key: Key, nowMs: number): boolean {
    const failure = this.#failures.get(key)
    return failure === undefined || failure.dueMs <= nowMs
  }

  /** Records a failure of the key, and starts its next back-off. Returns how many times in a row it has failed. */
  failed(key: Key, nowMs: number): number {
    const count = (this.#failures.get(key)?.count ?? 0) + 1
    this.#failures.set(key, { count, dueMs: nowMs + pauseAfter(count, this.#pauses) })
    return count
  }

  done(key: Key): void {
    this.#failures.delete(key)
  }

  /** Forgets the keys whose back-off ended at or before `atMs`. */
  forgetDue(atMs: number): void {
    for (const [key, { dueMs }] of this.#failures) if (dueMs <= atMs) this.#failures.delete(key)
  }

  /** Ends the back-off of all keys. Call it when the cause of the failures may be gone. */
  reset(): void {
    for (const failure of this.#failures.values()) failure.dueMs = 0
  }
}

/**
 * The keys of a queue whose changes have failed. Each has a back-off of its own, so that the other keys do not wait.
 */

const FIRST_PAUSE_MS = 1000
const LONGEST_PAUSE_MS = 60_000
/** Each look at the queue names all keys that pause. With more, the whole queue pauses. */
const MOST_REFUSED = 20_000

export class RefusedKeys {
  readonly #keys = new Map<string, { failures: number; dueMs: number }>()

  get size(): number {
    return this.#keys.size
  }

  /** @returns false if there is no room for the key */
  failed(key: string, nowMs: number): boolean {
    const failures = this.#keys.get(key)?.failures ?? 0
    if (failures === 0 && this.#keys.size >= MOST_REFUSED) return false
    this.#keys.set(key, {
      failures: failures + 1,
      dueMs: nowMs + Math.min(LONGEST_PAUSE_MS, FIRST_PAUSE_MS * 2 ** failures),
    })
    return true
  }

  has(key: string): boolean {
    return this.#keys.has(key)
  }

  forget(key: string): void {
    this.#keys.delete(key)
  }

  /** Forgets keys that were due at this time and were not tried since. Another node has sent their changes. */
  forgetDue(sinceMs: number): void {
    for (const [key, { dueMs }] of this.#keys) if (dueMs <= sinceMs) this.#keys.delete(key)
  }

  all(): string[] {
    return [...this.#keys.keys()]
  }

  pausing(nowMs: number): string[] {
    return [...this.#keys].flatMap(([key, { dueMs }]) => (dueMs > nowMs ? [key] : []))
  }
}

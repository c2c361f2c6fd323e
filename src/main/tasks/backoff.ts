/**
 * Decides when to retry things that have failed. Each failure doubles the pause, up to a limit. The caller passes the
 * time.
 */
const FIRST_MS = 5_000
const LONGEST_MS = 10 * 60_000
/** Beyond this number, the oldest entries are forgotten, and so retried a little early. */
const MAX_REMEMBERED = 100_000

export class Backoff<Key> {
  readonly #failures = new Map<Key, { count: number; dueMs: number }>()

  /** How many things have failed and not succeeded since. */
  get size(): number {
    return this.#failures.size
  }

  isDue(key: Key, nowMs: number): boolean {
    const failure = this.#failures.get(key)
    return failure === undefined || failure.dueMs <= nowMs
  }

  /** @returns how often it has failed now */
  failed(key: Key, nowMs: number): number {
    const count = (this.#failures.get(key)?.count ?? 0) + 1
    this.#failures.delete(key)
    this.#failures.set(key, { count, dueMs: nowMs + Math.min(LONGEST_MS, FIRST_MS * 2 ** (count - 1)) })
    if (this.#failures.size > MAX_REMEMBERED) this.#failures.delete(this.#failures.keys().next().value as Key)
    return count
  }

  done(key: Key): void {
    this.#failures.delete(key)
  }

  /** Makes everything due now, because the reason for the failures may be gone. */
  reset(): void {
    for (const failure of this.#failures.values()) failure.dueMs = 0
  }
}

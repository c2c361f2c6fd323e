/**
 * Limits how often this node dials addresses that mDNS has found. The limit is needed because mDNS repeats its
 * announcements, and because anybody on the network can announce addresses.
 */
import { BoundedMap } from '../../../shared/cache/bounded-map.ts'

/** The minimum time between two attempts to dial the same address. */
const RETRY_MS = 30_000
/** At most MAX_NEW addresses are dialled in each window of NEW_EVERY_MS. */
const MAX_NEW = 32
const NEW_EVERY_MS = 10_000
const MAX_REMEMBERED = 1024

export class Discoveries {
  #triedMs = new BoundedMap<string, number>(MAX_REMEMBERED)
  #window = { sinceMs: -Infinity, count: 0 }

  /** Whether to try this address now. */
  admits(addr: string, nowMs: number): boolean {
    const tried = this.#triedMs.get(addr)
    if (tried !== undefined && nowMs - tried < RETRY_MS) return false
    if (nowMs - this.#window.sinceMs >= NEW_EVERY_MS) this.#window = { sinceMs: nowMs, count: 0 }
    if (this.#window.count++ >= MAX_NEW) return false
    this.#triedMs.set(addr, nowMs)
    return true
  }
}

/**
 * Tells whether a client sends or reads a body fast enough. Only the time counts in which this node waits for the
 * client, not the time in which it holds the client back or is busy itself.
 */
import { BODY_WINDOW_MS } from '../../../shared/limits.ts'

/**
 * A longer gap between two checks means that this process has stalled. The excess does not count against the client.
 */
const LONGEST_STEP_MS = 10_000

export class Pace {
  readonly #now: () => number
  readonly #minBytesPerSec: number
  /** Time has been counted up to here. null while this node does not wait for the client. */
  #countedMs: number | null = null
  #windowMs = 0
  #windowBytes = 0

  constructor(now: () => number, minBytesPerSec: number) {
    this.#now = now
    this.#minBytesPerSec = minBytesPerSec
  }

  /** This node waits for the client from now on. */
  wait(): void {
    this.#countedMs ??= this.#now()
  }

  /** This node does not wait for the client any more. */
  rest(): void {
    this.#count()
    this.#countedMs = null
  }

  moved(bytes: number): void {
    this.#windowBytes += bytes
  }

  /** Whether the client was too slow in the window that has just ended. Call it every few seconds. */
  tooSlow(): boolean {
    this.#count()
    if (this.#windowMs < BODY_WINDOW_MS) return false
    const slow = this.#windowBytes < Math.max(1, (this.#minBytesPerSec * this.#windowMs) / 1000)
    this.#windowMs = 0
    this.#windowBytes = 0
    return slow
  }

  #count(): void {
    if (this.#countedMs === null) return
    const nowMs = this.#now()
    const stepMs = Math.min(Math.max(0, nowMs - this.#countedMs), LONGEST_STEP_MS)
    this.#countedMs = nowMs
    this.#windowMs += stepMs
  }
}

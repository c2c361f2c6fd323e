/** Divides the time of one request among the things that it waits for. Only the live trace uses it. */
import type { TimeSpent } from '../../shared/trace/lines.ts'

type Wait = 'metadata' | 'storage'

export class RequestClock {
  /** When the answer began, counted from the start. 0 until then. */
  firstByteMs = 0
  readonly #spent: TimeSpent = { metadataMs: 0, receiveMs: 0, storageMs: 0, sendMs: 0 }
  readonly #waits: Record<Wait, number> = { metadata: 0, storage: 0 }
  readonly #receivedAfterMs: () => number
  readonly #now: () => number
  readonly #startedMs: number
  /** Up to here the time is divided, counted from the start. */
  #countedMs = 0

  /** @param receivedAfterMs when the last byte of the request arrived, counted from the start. Infinity until then */
  constructor(receivedAfterMs: () => number, now = (): number => performance.now()) {
    this.#receivedAfterMs = receivedAfterMs
    this.#now = now
    this.#startedMs = now()
  }

  /** Counts the time until `work` has ended. Waits that overlap count once. */
  async during<Result>(wait: Wait, work: Promise<Result>): Promise<Result> {
    this.#count()
    this.#waits[wait]++
    try {
      return await work
    } finally {
      this.#count()
      this.#waits[wait]--
    }
  }

  answered(): void {
    this.#count()
    this.firstByteMs = this.#countedMs
  }

  read(): { durationMs: number; spent: TimeSpent } {
    this.#count()
    return { durationMs: this.#countedMs, spent: { ...this.#spent } }
  }

  #count(): void {
    const spent = this.#spent
    const fromMs = this.#countedMs
    this.#countedMs = this.#now() - this.#startedMs
    const ms = this.#countedMs - fromMs
    if (this.#waits.metadata > 0) spent.metadataMs += ms
    else if (this.#waits.storage > 0) spent.storageMs += ms
    else if (this.firstByteMs > 0) spent.sendMs += ms
    else {
      const receiveMs = Math.min(ms, Math.max(0, this.#receivedAfterMs() - fromMs))
      spent.receiveMs += receiveMs
      spent.storageMs += ms - receiveMs
    }
  }
}

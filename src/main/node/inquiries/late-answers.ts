/**
 * Keeps the calls that were not answered in time, so that the next caller gets their answers. An answer to the trace
 * has lines that the node has already forgotten, and a busy node is the one whose lines an operator wants.
 */
import { within } from '../../../shared/concurrency/timeout.ts'

export class LateAnswers {
  readonly #calls = new Map<string, { answer: Promise<unknown>; expiry: NodeJS.Timeout }>()
  readonly #patienceMs: number
  readonly #keptMs: number

  /** @param keptMs for how long after its start a call is kept */
  constructor(patienceMs: number, keptMs: number) {
    this.#patienceMs = patienceMs
    this.#keptMs = keptMs
  }

  /** Waits for the open call of this key, or makes a new one. @throws Error if it fails or is late */
  async wait<Answer>(key: string, call: () => Promise<Answer>): Promise<Answer> {
    const calls = this.#calls
    const open = calls.get(key) ?? { answer: call(), expiry: setTimeout(() => calls.delete(key), this.#keptMs).unref() }
    calls.set(key, open)
    await within(this.#patienceMs, Promise.allSettled([open.answer]))
    clearTimeout(open.expiry)
    calls.delete(key)
    return open.answer as Promise<Answer>
  }
}

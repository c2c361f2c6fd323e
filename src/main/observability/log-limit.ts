/**
 * Limits how often a warning or an error is repeated in the log. Clients can cause some of them any number of times.
 */
import { LOG_BURST_LINES, LOG_REPEAT_MS } from '../../shared/limits.ts'

/** Beyond this number, further kinds of lines share one limit. */
const MOST_KINDS = 1000

/** What follows the first colon is a detail. Lines about a further database begin with its number and a colon. */
const KIND = /^(?:database \d+: )?[^:]*/

interface Kind {
  /** Each line moves this time forward by LOG_REPEAT_MS. */
  usedUntilMs: number
  leftOut: number
}

export class LogLimit {
  readonly #kinds = new Map<string, Kind>()

  /**
   * Lines are of one kind if their messages are the same up to the first colon, and they are about the same tenant.
   * @returns null if the line must be left out; otherwise how many of its kind were left out before it
   */
  admit(message: string, tenantId: number | undefined, nowMs: number): number | null {
    const kind = this.#kindOf(`${tenantId} ${KIND.exec(message)![0]}`, nowMs)
    const untilMs = Math.max(kind.usedUntilMs, nowMs) + LOG_REPEAT_MS
    if (untilMs > nowMs + LOG_BURST_LINES * LOG_REPEAT_MS) {
      kind.leftOut++
      return null
    }
    const { leftOut } = kind
    kind.usedUntilMs = untilMs
    kind.leftOut = 0
    return leftOut
  }

  #kindOf(name: string, nowMs: number): Kind {
    const known = this.#kinds.get(name)
    if (known !== undefined) return known
    if (this.#kinds.size >= MOST_KINDS) {
      for (const [old, { usedUntilMs }] of this.#kinds) if (usedUntilMs < nowMs) this.#kinds.delete(old)
    }
    const used = this.#kinds.size < MOST_KINDS ? name : ''
    const kind = this.#kinds.get(used) ?? { usedUntilMs: nowMs, leftOut: 0 }
    this.#kinds.set(used, kind)
    return kind
  }
}

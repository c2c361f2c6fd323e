/** Tells from successive looks at a server which receivers keep up with its log. Pure. */
import type { ServerState } from './roster.ts'

/** A receiver that confirms nothing for this long, although the log has more, counts as away. */
const STALL_MS = 2000

interface Seen {
  position: number
  /** When the receiver last had the whole log, or got further. */
  advancedMs: number
  isStreaming: boolean
}

export class Liveness {
  readonly #seen = new Map<string, Seen>()
  readonly #liveMs = new Map<string, number>()
  #sinceMs = 0
  #nowMs = 0
  #serverStart = ''

  /** @param gapMs how long ago the last look may be. After a longer time, what was seen before says nothing */
  see({ streaming, catchingUp, flushed, serverStart }: ServerState, nowMs: number, gapMs: number): void {
    if (nowMs - this.#nowMs > gapMs || serverStart !== this.#serverStart) {
      this.#seen.clear()
      this.#liveMs.clear()
      this.#sinceMs = nowMs
    }
    this.#nowMs = nowMs
    this.#serverStart = serverStart
    const positions = { ...catchingUp, ...streaming }
    for (const name of this.#seen.keys()) if (!(name in positions)) this.#seen.delete(name)
    for (const [name, position] of Object.entries(positions)) {
      const before = this.#seen.get(name)
      const advancedMs = before?.position === position && position < flushed ? before.advancedMs : nowMs
      this.#seen.set(name, { position, advancedMs, isStreaming: name in streaming })
      if (this.isLive(name)) this.#liveMs.set(name, advancedMs)
    }
  }

  /** Whether the receiver confirms commits. */
  isLive(name: string): boolean {
    return this.#seen.get(name)?.isStreaming === true && this.advances(name)
  }

  /** Whether the receiver confirms commits, or is catching up. */
  advances(name: string): boolean {
    return this.#nowMs - (this.#seen.get(name)?.advancedMs ?? -Infinity) < STALL_MS
  }

  /** For how long the receiver has not confirmed commits, as far as this node has watched. */
  awayMs(name: string): number {
    return this.isLive(name) ? 0 : this.#nowMs - (this.#liveMs.get(name) ?? this.#sinceMs)
  }
}

/**
 * The reads that run now in this process. The node publishes with its lease when the oldest one began, and blobs that
 * lost their last reference since then are kept (rule `running-reads`). So a read is registered before it looks up its
 * row.
 */
import { monotonicMs } from '../../shared/monotonic.ts'

const MAX_READ_MS = 24 * 3600_000

export interface RunningRead {
  /** Called when the read has run for 24 h: it must end then. Set once there is something to close. */
  close: () => void
  /** Idempotent. */
  end(): void
}

export class RunningReads {
  readonly #reads = new Map<number, { startedMs: number; read: RunningRead }>()
  #next = 1

  start(): RunningRead {
    const id = this.#next++
    const read = { close: () => {}, end: () => void this.#reads.delete(id) }
    this.#reads.set(id, { startedMs: monotonicMs(), read })
    return read
  }

  get count(): number {
    return this.#reads.size
  }

  /** When the oldest running read started (`monotonicMs`), or null. Ends those that are over their time. */
  oldestMs(nowMs = monotonicMs()): number | null {
    // insertion order is order of start
    for (const { startedMs, read } of this.#reads.values()) {
      if (nowMs - startedMs <= MAX_READ_MS) return startedMs
      read.close()
    }
    return null
  }
}

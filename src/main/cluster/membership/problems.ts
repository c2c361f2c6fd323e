/**
 * Keeps the reasons why peers are unreachable or were rejected, for `anvil cluster status`. Logs a line when a problem
 * appears, and when it is cleared.
 */
import { BoundedMap } from '../../../shared/cache/bounded-map.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { PeerProblem } from './contract.ts'

/**
 * The maximum number of problems that are kept. Any unknown node can cause a problem, so the list needs a limit. When
 * it is full, a new problem replaces the oldest.
 */
const MAX_PROBLEMS = 64
/** A problem is forgotten if it was not reported again for this long. */
const FORGET_MS = 15 * 60_000
/** The maximum number of log lines per minute. Further lines are only counted. */
const MAX_LINES = 20
const LINES_EVERY_MS = 60_000

/**
 * Problems of these kinds are kept until the node restarts. Their addresses are never dialled again, so they would not
 * be reported a second time.
 */
const PERMANENT_KINDS = new Set<PeerProblem['kind']>(['own-address'])

interface Known extends PeerProblem {
  seenMs: number
}

export class Problems {
  readonly #logger: Logger
  readonly #nowMs: () => number
  #known = new BoundedMap<string, Known>(MAX_PROBLEMS)
  #lines = { sinceMs: 0, count: 0, suppressed: 0 }

  constructor(logger: Logger, nowMs: () => number = Date.now) {
    this.#logger = logger
    this.#nowMs = nowMs
  }

  /** The current problems, oldest first. */
  get list(): PeerProblem[] {
    this.#forget()
    return [...this.#known.values()].map(({ peer, kind, text, sinceMs }) => ({ peer, kind, text, sinceMs }))
  }

  has(peer: string, kind: PeerProblem['kind']): boolean {
    return this.#known.has(`${kind} ${peer}`)
  }

  report(peer: string, kind: PeerProblem['kind'], text: string): void {
    this.#forget()
    const nowMs = this.#nowMs()
    const key = `${kind} ${peer}`
    const known = this.#known.get(key)
    if (known !== undefined) {
      known.seenMs = nowMs
      known.text = text
      return
    }
    this.#known.set(key, { peer, kind, text, sinceMs: nowMs, seenMs: nowMs })
    this.#log(() => this.#logger.warn({ peer, problem: kind }, `peer ${peer}: ${text}`))
  }

  /** Clears the peer's problems of the given kinds. With no kinds, clears all its problems but the permanent ones. */
  clear(peer: string, ...kinds: PeerProblem['kind'][]): void {
    for (const [key, problem] of this.#known) {
      if (
        problem.peer !== peer ||
        (kinds.length === 0 ? PERMANENT_KINDS.has(problem.kind) : !kinds.includes(problem.kind))
      )
        continue
      this.#known.delete(key)
      this.#log(() =>
        this.#logger.info({ peer, problem: problem.kind }, `peer ${peer}: no longer a problem: ${problem.text}`),
      )
    }
  }

  #forget(): void {
    const oldestMs = this.#nowMs() - FORGET_MS
    for (const [key, { kind, seenMs }] of this.#known)
      if (seenMs < oldestMs && !PERMANENT_KINDS.has(kind)) this.#known.delete(key)
  }

  /** Logs a line, with a rate limit, so that a flood of unknown nodes cannot fill the log. */
  #log(line: () => void): void {
    const nowMs = this.#nowMs()
    if (nowMs - this.#lines.sinceMs >= LINES_EVERY_MS) {
      if (this.#lines.suppressed > 0)
        this.#logger.warn({}, `${this.#lines.suppressed} more lines about problems with peers were left out`)
      this.#lines = { sinceMs: nowMs, count: 0, suppressed: 0 }
    }
    if (this.#lines.count++ < MAX_LINES) line()
    else this.#lines.suppressed++
  }
}

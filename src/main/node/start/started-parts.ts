/** The running parts of a node. They stop in the reverse order of their start, also after a failed start. */
import { withTimeout } from '../../../shared/concurrency/timeout.ts'
import type { Logger } from '../../../shared/logger.ts'

/** How long each part may take to stop. */
const STOP_TIMEOUT_MS = 10_000

export class StartedParts {
  readonly #started: { name: string; stop: () => Promise<unknown> }[] = []
  readonly #logger: Logger

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /** Registers a part and the function that stops it. Returns `part`. */
  add<Part>(name: string, part: Part, stop: (part: Part) => Promise<unknown>): Part {
    this.#started.push({ name, stop: () => stop(part) })
    return part
  }

  /** Stops all parts. If a part fails to stop or takes too long, this is logged, and the others are still stopped. */
  async stopAll(): Promise<void> {
    const started = this.#started
    const logger = this.#logger
    for (let part = started.pop(); part !== undefined; part = started.pop()) {
      const { name } = part
      try {
        // Wait for each part for at most STOP_TIMEOUT_MS. Giving up is safe, because acknowledged data is already
        // durable. The databases stop last, and get no timeout here because they have their own.
        const timeoutMs = started.length > 0 ? STOP_TIMEOUT_MS : Infinity
        if ((await withTimeout(timeoutMs, Promise.resolve(part.stop()), () => 'late')) === 'late')
          logger.error({ part: name }, `${name} did not stop within ${STOP_TIMEOUT_MS / 1000} s, and is left behind`)
      } catch (error) {
        logger.error({ err: error, part: name }, `${name} did not stop cleanly`)
      }
    }
  }
}

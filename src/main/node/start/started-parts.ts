/** The parts of a node that run. They stop in the reverse order of their start, also after a start that failed. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Logger } from '../../../shared/logger.ts'

/** How long each part may take to stop. */
const LATE_STOP_MS = 10_000

export class StartedParts {
  readonly #started: { name: string; stop: () => Promise<unknown> }[] = []
  readonly #logger: Logger

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /** @returns `part` */
  add<Part>(name: string, part: Part, stop: (part: Part) => Promise<unknown>): Part {
    this.#started.push({ name, stop: () => stop(part) })
    return part
  }

  /** A part that fails to stop, or takes too long, is logged. The other parts are still stopped. */
  async stopAll(): Promise<void> {
    const started = this.#started
    const logger = this.#logger
    for (let part = started.pop(); part !== undefined; part = started.pop()) {
      const { name } = part
      const late = sleep(LATE_STOP_MS, 'late', { ref: false })
      try {
        // What was acknowledged is durable, so nothing is lost if a part is left behind. The databases come last and
        // have a limit of their own.
        if ((await Promise.race([part.stop(), ...(started.length > 0 ? [late] : [])])) === 'late')
          logger.error({ part: name }, `${name} did not stop within ${LATE_STOP_MS / 1000} s, and is left behind`)
      } catch (error) {
        logger.error({ err: error, part: name }, `${name} did not stop cleanly`)
      }
    }
  }
}

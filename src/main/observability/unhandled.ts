import type { Logger } from '../../shared/logger.ts'

/**
 * An unhandled rejection is a bug in one request or one round of background work. It is logged as an error, and the
 * process goes on, so that other requests do not suffer. Call this in each thread.
 */
export function reportUnhandledRejections(logger: Logger): void {
  process.on('unhandledRejection', (reason) => {
    logger.error({ err: reason }, 'unhandled rejection: this is a bug in Anvil')
  })
}

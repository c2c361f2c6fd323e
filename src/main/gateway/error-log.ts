/** Writes the errors of requests to the log of the node. */
import type { Logger } from '../../shared/logger.ts'
import type { S3Error } from '../s3/errors.ts'
import type { ClientRequest } from './client-request.ts'

/** At most one refused request per interval is logged as a warning, so that clients cannot flood the log. */
const WARN_EVERY_MS = 1000

export class ErrorLog {
  readonly #logger: Logger
  #warnedMs = Number.NEGATIVE_INFINITY

  constructor(logger: Logger) {
    this.#logger = logger
  }

  report({ requestId, operation, channel, resource }: ClientRequest, error: S3Error): void {
    const fields = {
      requestId,
      operation,
      method: channel.head.method,
      resource,
      code: error.code,
      status: error.status,
    }
    const nowMs = performance.now()
    if (error.status === 500) this.#logger.error({ ...fields, err: error.cause ?? error }, 'a request failed')
    else if (error.status > 500 && error.status !== 501 && nowMs - this.#warnedMs >= WARN_EVERY_MS) {
      this.#warnedMs = nowMs
      this.#logger.warn({ ...fields, reason: error.message, err: error.cause }, 'a request was refused')
    } else this.#logger.debug({ ...fields, reason: error.message }, 'a request was refused')
  }
}

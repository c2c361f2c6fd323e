import { AnvilError } from './errors.ts'

/** A command of an operator cannot be done. The message says why, in one line. */
export class AdminError extends Error {
  override readonly name = 'AdminError'
  /** NeedsForce: the operator can accept the reason, and repeat the command with its option `force`. */
  readonly code: 'Refused' | 'NeedsForce'

  constructor(message: string, code: AdminError['code'] = 'Refused') {
    super(message)
    this.code = code
  }
}

/** For the `catch` of a promise. @throws AdminError with the message of an AnvilError; any other error unchanged */
export function tellOperator(error: unknown): never {
  throw AnvilError.is(error) ? new AdminError(error.message) : error
}

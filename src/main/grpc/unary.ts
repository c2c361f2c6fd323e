/** Turns an async function into the handler of a gRPC call with one answer. A rejection becomes a gRPC error. */
import type { sendUnaryData } from '@grpc/grpc-js'
import type { Logger } from '../../shared/logger.ts'
import { toServiceError } from './errors.ts'

export function unary<Call, Answer>(
  logger: Logger,
  work: (call: Call) => Promise<NoInfer<Answer>>,
): (call: Call, send: sendUnaryData<Answer>) => void {
  return (call, send) =>
    void work(call).then(
      (answer) => send(null, answer),
      (error: unknown) => send(toServiceError(error, logger)),
    )
}

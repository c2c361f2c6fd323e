/** Turns an async function into the handler of a gRPC call with one answer. A rejection becomes a gRPC error. */
import type { sendUnaryData } from '@grpc/grpc-js'
import type { Logger } from '../../shared/logger.ts'
import { toServiceError } from './errors.ts'

export function unary<Call, Answer>(
  logger: Logger,
  work: (call: Call) => Promise<NoInfer<Answer>>,
): (call: Call, send: sendUnaryData<Answer>) => void {
  const answer = async (call: Call): Promise<Parameters<sendUnaryData<Answer>>> => {
    try {
      return [null, await work(call)]
    } catch (error) {
      return [toServiceError(error, logger)]
    }
  }
  return (call, send) => void answer(call).then((answered) => send(...answered))
}

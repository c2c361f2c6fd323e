/**
 * Sends the answer of an operation that may take minutes: a copy or CompleteMultipartUpload. If the operation ends
 * within a few seconds, the answer is an ordinary one. Otherwise status 200 is sent early, followed by spaces that keep
 * the connection open. If the operation then fails, the body is an <Error> document. S3 does the same, so SDKs check
 * for such errors.
 */
import { waitAtMost } from '../../../shared/concurrency/timeout.ts'
import { type Answer, XML_TYPE, xmlAnswer } from '../http/answer.ts'
import { XML_DECLARATION } from '../../s3/xml/writer.ts'
import type { Call } from './operation.ts'

export interface LateResult {
  /** The whole XML document, including its `<?xml` declaration. */
  document: string
  headers?: [string, string][]
}

export async function answerWhenDone(call: Call, work: Promise<LateResult>): Promise<Answer> {
  const result = await waitAtMost(call.patienceMs, work)
  if (result !== undefined) return xmlAnswer(result.document, result.headers)
  const rest = work.then(
    ({ document }) => document.slice(XML_DECLARATION.length),
    (error: unknown) => call.lateErrorXml(error),
  )
  return { status: 200, headers: [], body: { kind: 'late', opening: XML_DECLARATION, rest, contentType: XML_TYPE } }
}

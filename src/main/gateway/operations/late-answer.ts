/**
 * Answers of operations that may take minutes: copies and CompleteMultipartUpload. If the result is there within some
 * seconds, the answer is an ordinary one. If not, the status 200 is sent, and then white space, which keeps the
 * connection open. If the operation then fails, the document is an <Error>. S3 does the same, so SDKs look for it.
 */
import { type Answer, XML_TYPE, xmlAnswer } from '../http/answer.ts'
import { XML_DECLARATION } from '../../s3/xml/writer.ts'
import type { Call } from './operation.ts'

export interface LateResult {
  /** A whole document, declaration included. */
  document: string
  headers?: [string, string][]
}

export async function answerWhenDone(call: Call, work: Promise<LateResult>): Promise<Answer> {
  const { promise: late, resolve } = Promise.withResolvers<null>()
  const timer = setTimeout(resolve, call.patienceMs, null)
  try {
    const result = await Promise.race([work, late])
    if (result !== null) return xmlAnswer(result.document, result.headers)
  } finally {
    clearTimeout(timer)
  }
  const rest = work.then(
    ({ document }) => document.slice(XML_DECLARATION.length),
    (error: unknown) => call.lateErrorXml(error),
  )
  return { status: 200, headers: [], body: { kind: 'late', opening: XML_DECLARATION, rest, contentType: XML_TYPE } }
}

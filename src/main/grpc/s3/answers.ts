/** Translates S3's answers into the messages and errors of gRPC. */
import { Metadata } from '@grpc/grpc-js'
import { parseHttpDate, parseIsoDate } from '../../../shared/dates.ts'
import { CHECKSUM_ALGORITHMS } from '../../../shared/s3/checksums.ts'
import { type Answer, objectBytesOf } from '../../gateway/http/answer.ts'
import { unquote } from '../../gateway/request/conditions.ts'
import { findText, parseAnswer } from '../../s3/answer-document.ts'
import { decodeWord, META_PREFIX } from '../../s3/object-headers.ts'
import type { XmlElement } from '../../s3/xml/reader.ts'
import { codeOf, RpcError } from '../errors.ts'
import type { Checksum } from '../generated/anvil/v1/Checksum.ts'
import type { ObjectInfo } from '../generated/anvil/v1/ObjectInfo.ts'
import type { WriteResult } from '../generated/anvil/v1/WriteResult.ts'

export const documentOf = ({ body }: Answer): Promise<XmlElement> => parseAnswer(body.kind === 'text' ? body.text : '')

export const textOf = (element: XmlElement, name: string): string => findText(element, name) ?? ''
export const timeOf = (element: XmlElement, name: string): number => parseIsoDate(textOf(element, name)) ?? 0
export const etagOf = (element: XmlElement): string => unquote(textOf(element, 'ETag'))

/** The headers of an answer. `take` removes one, so that `rest` has only those that no field has taken. */
export class AnswerHeaders {
  readonly #all: Map<string, string>

  constructor({ headers }: Answer) {
    this.#all = new Map(headers.map(([name, value]) => [name.toLowerCase(), value]))
  }

  take(name: string): string {
    const value = this.#all.get(name) ?? ''
    this.#all.delete(name)
    return value
  }

  takeMetadata(): Record<string, string> {
    const names = [...this.#all.keys()].filter((name) => name.startsWith(META_PREFIX))
    return Object.fromEntries(names.map((name) => [name.slice(META_PREFIX.length), decodeWord(this.take(name))]))
  }

  takeChecksum(): Checksum | null {
    return checksumBy((algorithm) => this.take(`x-amz-checksum-${algorithm.toLowerCase()}`))
  }

  rest(): Record<string, string> {
    return Object.fromEntries(this.#all)
  }
}

const ALGORITHMS = CHECKSUM_ALGORITHMS.map((algorithm) => algorithm.toUpperCase())

const checksumBy = (valueOf: (algorithm: string) => string): Checksum | null =>
  ALGORITHMS.map((algorithm) => ({ algorithm, value: valueOf(algorithm) })).find(({ value }) => value !== '') ?? null

export const checksumOf = (element: XmlElement): Checksum | null =>
  checksumBy((algorithm) => textOf(element, `Checksum${algorithm}`))

export function infoOf(answer: Answer): ObjectInfo {
  const headers = new AnswerHeaders(answer)
  return {
    size: objectBytesOf(answer)!,
    etag: unquote(headers.take('etag')),
    versionId: headers.take('x-amz-version-id'),
    modifiedMs: parseHttpDate(headers.take('last-modified')) ?? 0,
    attributes: { contentType: headers.take('content-type'), metadata: headers.takeMetadata() },
    checksum: headers.takeChecksum(),
    headers: headers.rest(),
  }
}

/** An upload has its ETag and checksum in the headers. A copy and a multipart upload have them in the document. */
export async function resultOf(answer: Answer): Promise<WriteResult> {
  const [headers, document] = [new AnswerHeaders(answer), await documentOf(answer)]
  return {
    etag: unquote(headers.take('etag')) || etagOf(document),
    versionId: headers.take('x-amz-version-id'),
    checksum: headers.takeChecksum() ?? checksumOf(document),
    headers: headers.rest(),
  }
}

/** The error's metadata has S3's error code, and the x-amz-* headers of the answer. */
export async function errorOf(answer: Answer): Promise<RpcError> {
  const document = await documentOf(answer)
  const code = answer.status === 304 ? 'NotModified' : textOf(document, 'Code')
  const metadata = new Metadata()
  metadata.set('anvil-error-code', code)
  for (const [name, value] of answer.headers)
    if (name.startsWith('x-amz-') && /^[ -~]*$/.test(value)) metadata.set(name, value)
  const message = `${code}: ${textOf(document, 'Message') || 'The object has not changed.'}`
  return new RpcError(codeOf({ code, status: answer.status }), message, metadata)
}

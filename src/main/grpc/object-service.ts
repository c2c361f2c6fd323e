/** ObjectService: translates its calls into S3's operations on objects and multipart uploads. */
import type { ServerReadableStream, ServerUnaryCall, ServerWritableStream } from '@grpc/grpc-js'
import { assert } from '../../shared/errors.ts'
import type { Logger } from '../../shared/logger.ts'
import { findElements } from '../s3/answer-document.ts'
import { decodeQueryPart, uriEncode } from '../s3/percent.ts'
import { element, parent, s3Document } from '../s3/xml/writer.ts'
import { toServiceError } from './errors.ts'
import type { CopyObjectRequest__Output } from './generated/anvil/v1/CopyObjectRequest.ts'
import type { GetObjectRequest__Output } from './generated/anvil/v1/GetObjectRequest.ts'
import type { GetObjectResponse } from './generated/anvil/v1/GetObjectResponse.ts'
import type { ListObjectsRequest__Output } from './generated/anvil/v1/ListObjectsRequest.ts'
import type { ListObjectsResponse } from './generated/anvil/v1/ListObjectsResponse.ts'
import type { ListPartsRequest__Output } from './generated/anvil/v1/ListPartsRequest.ts'
import type { ListPartsResponse } from './generated/anvil/v1/ListPartsResponse.ts'
import type { ObjectServiceHandlers } from './generated/anvil/v1/ObjectService.ts'
import type { Part__Output } from './generated/anvil/v1/Part.ts'
import type { UploadPartRequest__Output } from './generated/anvil/v1/UploadPartRequest.ts'
import type { UploadPartResponse } from './generated/anvil/v1/UploadPartResponse.ts'
import { AnswerHeaders, checksumOf, documentOf, etagOf, infoOf, resultOf, textOf, timeOf } from './s3/answers.ts'
import { conditionHeaders, type Header, invalid, isGiven } from './s3/request.ts'
import type { CallS3 } from './s3/s3-calls.ts'
import { readUpload } from './s3/upload-stream.ts'
import { unary } from './unary.ts'

const WITH_CHECKSUM: Header = ['x-amz-checksum-mode', 'ENABLED']

export const objectService = (s3: CallS3, logger: Logger): ObjectServiceHandlers => ({
  PutObject: unary(logger, async (call) => {
    const { start, chunks } = await readUpload(call)
    return {
      result: await resultOf(await s3(call, { method: 'PUT', fields: start, headers: [lengthOf(start)] }, chunks)),
    }
  }),
  // Report an error with `emit`, which sends it to the client as the gRPC status.
  GetObject: (call) =>
    void getObject(s3, call).catch((error: unknown) => call.emit('error', toServiceError(error, logger))),
  HeadObject: unary(logger, async (call) => ({
    info: infoOf(await s3(call, { method: 'HEAD', fields: call.request, headers: [WITH_CHECKSUM] })),
  })),
  DeleteObject: unary(logger, async (call) => {
    const headers = new AnswerHeaders(await s3(call, { method: 'DELETE', fields: call.request }))
    return { versionId: headers.take('x-amz-version-id'), deleteMarker: headers.take('x-amz-delete-marker') === 'true' }
  }),
  CopyObject: unary(logger, async (call) => ({
    result: await resultOf(await s3(call, { method: 'PUT', fields: call.request, headers: copyHeaders(call.request) })),
  })),
  ListObjects: unary(logger, (call) => listObjects(s3, call)),
  CreateMultipartUpload: unary(logger, async (call) => {
    const headers: Header[] = [['x-amz-checksum-algorithm', call.request.checksumAlgorithm || undefined]]
    const answer = await s3(call, { method: 'POST', fields: call.request, query: { uploads: 'true' }, headers })
    return { uploadId: textOf(await documentOf(answer), 'UploadId') }
  }),
  UploadPart: unary(logger, (call) => uploadPart(s3, call)),
  ListParts: unary(logger, (call) => listParts(s3, call)),
  CompleteMultipartUpload: unary(logger, async (call) => {
    const document = s3Document('CompleteMultipartUpload', call.request.parts.map(partXml).join(''))
    return { result: await resultOf(await s3(call, { method: 'POST', fields: call.request, document })) }
  }),
  AbortMultipartUpload: unary(logger, (call) => s3(call, { method: 'DELETE', fields: call.request }).then(() => ({}))),
})

const lengthOf = ({ size }: { size?: number }): Header =>
  size === undefined ? ['transfer-encoding', 'chunked'] : ['content-length', String(size)]

async function getObject(
  s3: CallS3,
  call: ServerWritableStream<GetObjectRequest__Output, GetObjectResponse>,
): Promise<void> {
  const headers: Header[] = [WITH_CHECKSUM, ['range', rangeOf(call.request)]]
  const { channel, ...answer } = await s3(call, { method: 'GET', fields: call.request, headers })
  try {
    assert(answer.body.kind === 'source', 'GetObject answers with bytes')
    let info: GetObjectResponse['info'] = infoOf(answer)
    await channel.send(answer.body.length, (data, sent) => {
      call.write({ info, data }, sent)
      info = null
    })
    call.end()
  } finally {
    channel.end()
  }
}

function rangeOf({ offset, length }: GetObjectRequest__Output): string | undefined {
  if (offset < 0 && length > 0) throw invalid('a negative offset cannot have a length')
  if (offset < 0) return `bytes=${offset}`
  return offset + length === 0 ? undefined : `bytes=${offset}-${length === 0 ? '' : offset + length - 1}`
}

function copyHeaders(request: CopyObjectRequest__Output): Header[] {
  const { sourceBucket, sourceKey, sourceVersionId, sourceConditions, attributes } = request
  if (sourceBucket.includes('/')) throw invalid('source_bucket cannot have a slash')
  const version = sourceVersionId === '' ? '' : `?versionId=${sourceVersionId}`
  return [
    ['x-amz-copy-source', `/${uriEncode(sourceBucket)}/${uriEncode(sourceKey)}${version}`],
    ['x-amz-metadata-directive', attributes === null ? undefined : 'REPLACE'],
    ...conditionHeaders(sourceConditions, 'x-amz-copy-source-'),
  ]
}

async function listObjects(
  s3: CallS3,
  call: ServerUnaryCall<ListObjectsRequest__Output, unknown>,
): Promise<ListObjectsResponse> {
  const { prefix, delimiter, startAfter, pageSize, pageToken } = call.request
  const paging = { 'start-after': startAfter, 'max-keys': pageSize, 'continuation-token': pageToken }
  const query = { 'list-type': 2, 'encoding-type': 'url', prefix, delimiter, ...paging }
  const page = await documentOf(await s3(call, { method: 'GET', fields: call.request, query }))
  return {
    objects: findElements(page, 'Contents').map((object) => ({
      key: decodeQueryPart(textOf(object, 'Key')),
      size: Number(textOf(object, 'Size')),
      etag: etagOf(object),
      modifiedMs: timeOf(object, 'LastModified'),
    })),
    prefixes: findElements(page, 'CommonPrefixes').map((common) => decodeQueryPart(textOf(common, 'Prefix'))),
    nextPageToken: textOf(page, 'NextContinuationToken'),
  }
}

async function uploadPart(
  s3: CallS3,
  call: ServerReadableStream<UploadPartRequest__Output, unknown>,
): Promise<UploadPartResponse> {
  const { start, chunks } = await readUpload(call)
  const { partNumber } = start
  const query = { partNumber: String(partNumber) }
  const answer = await s3(call, { method: 'PUT', fields: start, query, headers: [lengthOf(start)] }, chunks)
  const { etag, checksum } = await resultOf(answer)
  return { part: { partNumber, etag, checksum, size: answer.channel.receivedBytes } }
}

async function listParts(
  s3: CallS3,
  call: ServerUnaryCall<ListPartsRequest__Output, unknown>,
): Promise<ListPartsResponse> {
  const query = { 'max-parts': call.request.pageSize, 'part-number-marker': call.request.pageToken }
  const page = await documentOf(await s3(call, { method: 'GET', fields: call.request, query }))
  return {
    parts: findElements(page, 'Part').map((part) => ({
      partNumber: Number(textOf(part, 'PartNumber')),
      etag: etagOf(part),
      checksum: checksumOf(part),
      size: Number(textOf(part, 'Size')),
    })),
    nextPageToken: textOf(page, 'IsTruncated') === 'true' ? textOf(page, 'NextPartNumberMarker') : '',
  }
}

const partXml = ({ partNumber, etag, checksum }: Part__Output): string =>
  parent(
    'Part',
    element('PartNumber', partNumber) +
      element('ETag', etag) +
      (isGiven(checksum) ? element(`Checksum${checksum.algorithm.toUpperCase()}`, checksum.value) : ''),
  )

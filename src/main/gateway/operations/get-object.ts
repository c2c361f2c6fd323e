/** GetObject and HeadObject: https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html */
import type { HeadRequest, HeadResult } from '../../objects/contract.ts'
import { MAX_PARTS } from '../../../shared/limits.ts'
import type { S3Action } from '../../access/index.ts'
import { invalidRequest } from '../../s3/errors.ts'
import { actionOn } from '../permissions/intent.ts'
import { checksumHeaders } from '../request/checksum.ts'
import { parseReadConditions } from '../request/conditions.ts'
import { parseCustomerKey } from '../request/encryption.ts'
import { lockHeaders } from '../../s3/object-headers.ts'
import { parsePartNumber, parseRange } from '../request/range.ts'
import { expirationHeader, hidingMissing, recordHeaders, replicationHeader, versionHeader } from './object-answer.ts'
import type { Call, Operation } from './operation.ts'

export const getObject: Operation = {
  name: 'GetObject',
  carriesBytes: true,
  access: 's3:GetObject',
  versionAccess: 's3:GetObjectVersion',
  async run(call) {
    const overrides = responseOverrides(call)
    const result = await call.store.getObject(readRequest(call)).catch(hidingMissing(call, call.bucket, call.key))
    try {
      call.permissions.confirm(call.intent, result.record)
    } catch (error) {
      result.body.close()
      throw error
    }
    return {
      status: result.partial ? 206 : 200,
      headers: replaced(resultHeaders(call, result), overrides),
      body: { kind: 'source', source: result.body, length: result.end - result.start },
    }
  },
}

export const headObject: Operation = {
  name: 'HeadObject',
  access: 's3:GetObject',
  versionAccess: 's3:GetObjectVersion',
  async run(call) {
    const overrides = responseOverrides(call)
    const result = await call.store.headObject(readRequest(call)).catch(hidingMissing(call, call.bucket, call.key))
    call.permissions.confirm(call.intent, result.record)
    return {
      status: result.partial ? 206 : 200,
      headers: replaced(resultHeaders(call, result), overrides),
      body: { kind: 'head', length: result.end - result.start },
    }
  },
}

function readRequest(call: Call): HeadRequest {
  const { headers, query } = call
  const partNumber = query.get('partNumber')
  const rangeHeader = headers.get('range')
  if (partNumber !== undefined && rangeHeader !== undefined)
    throw invalidRequest('Cannot specify both Range header and partNumber query parameter')
  return {
    bucket: call.bucket,
    key: call.key,
    versionId: call.versionId,
    conditions: parseReadConditions(headers),
    range:
      partNumber === undefined
        ? parseRange(rangeHeader)
        : { kind: 'part', partNumber: parsePartNumber(partNumber, MAX_PARTS) },
    readKey: parseCustomerKey(call.head),
    requestId: call.tracedId,
  }
}

function resultHeaders(call: Call, { record, start, end, partial, partCount }: HeadResult): [string, string][] {
  const allows = (action: S3Action): boolean => call.permissions.allows({ ...call.intent, action }, record)
  const headers = recordHeaders(record)
  headers.push(
    ...versionHeader(call.bucket, record.versionId),
    ...lockHeaders({
      retention: record.retention !== null && allows('s3:GetObjectRetention') ? record.retention : null,
      legalHold: record.legalHold && allows('s3:GetObjectLegalHold'),
    }),
  )
  if (partial) headers.push(['Content-Range', `bytes ${start}-${end - 1}/${record.size}`])
  // The checksum is that of the whole object. A client would compare it with the checksum of the part.
  if (end - start === record.size && call.headers.get('x-amz-checksum-mode')?.toUpperCase() === 'ENABLED')
    headers.push(...checksumHeaders(record.checksum))
  // Only current versions expire.
  if (call.versionId === undefined) headers.push(...expirationHeader(call, record))
  headers.push(...replicationHeader(call, record))
  const tagCount = Object.keys(record.tags).length
  if (
    tagCount > 0 &&
    allows(actionOn(call.bucket, call.versionId, 's3:GetObjectTagging', 's3:GetObjectVersionTagging'))
  ) {
    headers.push(['x-amz-tagging-count', String(tagCount)])
  }
  if (partCount !== null && call.query.has('partNumber')) headers.push(['x-amz-mp-parts-count', String(partCount)])
  return headers
}

const overridable: Record<string, string> = {
  'response-content-type': 'Content-Type',
  'response-content-language': 'Content-Language',
  'response-expires': 'Expires',
  'response-cache-control': 'Cache-Control',
  'response-content-disposition': 'Content-Disposition',
  'response-content-encoding': 'Content-Encoding',
}

/**
 * Anonymous callers may not override headers, or a link could make a public object look like something else.
 * @throws S3Error InvalidRequest
 */
function responseOverrides(call: Call): [string, string][] {
  if (call.query.entries.length === 0) return []
  const overrides = Object.entries(overridable).flatMap(([parameter, header]): [string, string][] => {
    const value = call.query.get(parameter)
    return value === undefined || value === '' ? [] : [[header, value]]
  })
  if (overrides.length > 0 && call.authentication.app === null) {
    throw invalidRequest('Request specific response headers cannot be used for anonymous GET requests.')
  }
  return overrides
}

const replaced = (headers: [string, string][], overrides: [string, string][]): [string, string][] =>
  overrides.length === 0
    ? headers
    : [...headers.filter(([name]) => !overrides.some(([other]) => other === name)), ...overrides]

/** Objects that have every attribute, and how a client reads each attribute. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import type { ObjectRecord } from '../../../../src/main/metadata/contract.ts'
import { MIB } from '../../../../src/shared/limits.ts'
import type { NodeProcess } from '../../../support/node-process.ts'
import { type RawAnswer, type SignedRequest, signedRequest } from '../../../support/raw-http.ts'

export interface Folder {
  node: NodeProcess
  bucket: string
  /** It is unique on its node. */
  prefix: string
}

export const KMS_KEY = 'own'
const PART_BYTES = 5 * MIB
const SSE = 'x-amz-server-side-encryption'
const CONTENT = {
  'content-type': 'text/x-sample',
  'content-encoding': 'br',
  'content-language': 'de',
  'content-disposition': 'attachment',
  'cache-control': 'max-age=7',
  expires: 'Thu, 01 Jan 2099 00:00:00 GMT',
}
const LOCK = {
  'x-amz-object-lock-mode': 'GOVERNANCE',
  'x-amz-object-lock-retain-until-date': '2099-01-01T00:00:00Z',
  'x-amz-object-lock-legal-hold': 'ON',
}

/** The bytes of a sample are its name, `times` times. */
export const SAMPLES = { whole: { times: 30_000 }, parts: { times: MIB + 1 }, kms: { times: 50_000 } }
export type Sample = keyof typeof SAMPLES
export const SAMPLE_NAMES = Object.keys(SAMPLES) as Sample[]
export const bytesOf = (sample: Sample): Buffer => Buffer.from(sample.repeat(SAMPLES[sample].times))
export const checksumOf = (body: Buffer): Record<string, string> => ({
  'x-amz-checksum-sha256': hash('sha256', body, 'base64'),
})

export function headersOf(sample: Sample, hasLock: boolean): Record<string, string> {
  if (sample === 'parts') return settingsOf(hasLock)
  const kms = { [SSE]: 'aws:kms', [`${SSE}-aws-kms-key-id`]: KMS_KEY }
  return { ...settingsOf(hasLock), ...(sample === 'kms' ? kms : { [SSE]: 'AES256' }) }
}

const settingsOf = (hasLock: boolean): Record<string, string> => ({
  ...CONTENT,
  ...(hasLock ? LOCK : {}),
  'x-amz-meta-colour': 'blue',
  'x-amz-website-redirect-location': '/elsewhere',
  'x-amz-tagging': 'kind=sample',
  'x-amz-storage-class': 'STANDARD_IA',
  'x-amz-acl': 'authenticated-read',
})

/** Sends a request that must succeed. */
export async function send(node: NodeProcess, request: SignedRequest): Promise<RawAnswer> {
  const answer = await signedRequest(node.port, node.credentials, request)
  if (answer.status >= 300) assert.fail(`${request.method} ${request.path}: ${answer.status} ${answer.text}`)
  return answer
}

export const pathOf = ({ bucket, prefix }: Folder, sample: Sample): string => `/${bucket}/${prefix}${sample}`

export async function writeSample(folder: Folder, sample: Sample, hasLock: boolean): Promise<void> {
  const [{ node }, path, body, headers] = [folder, pathOf(folder, sample), bytesOf(sample), headersOf(sample, hasLock)]
  if (sample !== 'parts')
    return void (await send(node, { method: 'PUT', path, body, headers: { ...headers, ...checksumOf(body) } }))
  headers['x-amz-checksum-algorithm'] = 'SHA256'
  const begun = await send(node, { method: 'POST', path, query: { uploads: '' }, headers })
  const uploadId = /<UploadId>(\w+)</.exec(begun.text)![1]!
  let parts = ''
  for (const [at, part] of [body.subarray(0, PART_BYTES), body.subarray(PART_BYTES)].entries()) {
    const query = { uploadId, partNumber: String(at + 1) }
    const sent = await send(node, { method: 'PUT', path, query, body: part, headers: checksumOf(part) })
    parts += `<Part><PartNumber>${at + 1}</PartNumber><ETag>${sent.headers.etag}</ETag></Part>`
  }
  const list = Buffer.from(`<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`)
  await send(node, { method: 'POST', path, query: { uploadId }, body: list })
}

export interface Seen {
  digest: string
  headers: IncomingHttpHeaders
  firstPart: IncomingHttpHeaders
  tags: string
  acl: string
  modifiedMs: number
}

export async function look(folder: Folder, sample: Sample): Promise<Seen> {
  const [{ node }, path] = [folder, pathOf(folder, sample)]
  const { body, headers } = await send(node, { method: 'GET', path, headers: { 'x-amz-checksum-mode': 'ENABLED' } })
  // S3 tells only seconds, in which a new time could look like the old one.
  const [row] = await node.sql<{ ms: string }>('SELECT modified_ms AS ms FROM objects WHERE key = $1', [
    folder.prefix + sample,
  ])
  return {
    digest: hash('sha256', body),
    headers,
    firstPart: (await send(node, { method: 'HEAD', path, query: { partNumber: '1' } })).headers,
    tags: (await send(node, { method: 'GET', path, query: { tagging: '' } })).text,
    acl: (await send(node, { method: 'GET', path, query: { acl: '' } })).text,
    modifiedMs: Number(row!.ms),
  }
}

interface Attribute {
  samples: readonly Sample[]
  /** Returns its values. One that the object lacks is undefined. */
  of(seen: Seen): unknown[]
}

const inHeaders = (samples: readonly Sample[], ...names: string[]): Attribute => ({
  samples,
  of: ({ headers }) => names.map((name) => headers[name]),
})

/** By the names of the table's rows. */
export const ATTRIBUTES = {
  bytes: { samples: SAMPLE_NAMES, of: ({ digest }) => [digest] },
  ETag: inHeaders(['whole'], 'etag'),
  'ETag of a multipart object': inHeaders(['parts'], 'etag'),
  parts: {
    samples: ['parts'],
    of: ({ firstPart }) => [firstPart['x-amz-mp-parts-count'], firstPart['content-length']],
  },
  checksum: inHeaders(['whole', 'kms'], 'x-amz-checksum-sha256'),
  'composite checksum': inHeaders(['parts'], 'x-amz-checksum-sha256'),
  'content headers': inHeaders(SAMPLE_NAMES, ...Object.keys(CONTENT)),
  'user metadata': inHeaders(SAMPLE_NAMES, 'x-amz-meta-colour'),
  redirect: inHeaders(SAMPLE_NAMES, 'x-amz-website-redirect-location'),
  tags: { samples: SAMPLE_NAMES, of: ({ tags }) => [/<Tag>.*<\/Tag>/.exec(tags)?.[0]] },
  'storage class': inHeaders(SAMPLE_NAMES, 'x-amz-storage-class'),
  'SSE-S3': inHeaders(['whole'], SSE),
  'SSE-KMS': inHeaders(['kms'], SSE),
  'KMS key': inHeaders(['kms'], `${SSE}-aws-kms-key-id`),
  retention: inHeaders(SAMPLE_NAMES, 'x-amz-object-lock-mode', 'x-amz-object-lock-retain-until-date'),
  'legal hold': inHeaders(SAMPLE_NAMES, 'x-amz-object-lock-legal-hold'),
  ACL: { samples: SAMPLE_NAMES, of: ({ acl }) => [/AuthenticatedUsers.*?<\/Grant>/.exec(acl)?.[0]] },
  time: { samples: SAMPLE_NAMES, of: ({ modifiedMs }) => [modifiedMs] },
  'version id': inHeaders(SAMPLE_NAMES, 'x-amz-version-id'),
} satisfies Record<string, Attribute>

/** A new field of the object's row does not compile until it has a row in the table. */
export const FIELDS: Record<
  Exclude<keyof ObjectRecord, 'bucketId' | 'key' | 'replication'>,
  keyof typeof ATTRIBUTES
> = {
  body: 'parts',
  size: 'bytes',
  etag: 'ETag',
  checksum: 'checksum',
  headers: 'content headers',
  userMetadata: 'user metadata',
  tags: 'tags',
  storageClass: 'storage class',
  encryption: 'SSE-S3',
  retention: 'retention',
  legalHold: 'legal hold',
  acl: 'ACL',
  modifiedMs: 'time',
  versionId: 'version id',
  sourceTimes: 'time',
}

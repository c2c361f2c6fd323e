/**
 * Sends a request that is written for S3 as the gRPC call that means the same, and returns the answer in S3's form. So
 * the tests of permissions and of histories run through gRPC without a second copy of their cases.
 */
import { type ServiceError, status } from '@grpc/grpc-js'
import type { ObjectInfo__Output } from '../../src/main/grpc/generated/anvil/v1/ObjectInfo.ts'
import type { WriteResult__Output } from '../../src/main/grpc/generated/anvil/v1/WriteResult.ts'
import type { Call } from '../chaos/client.ts'
import type { GrpcClient } from './grpc-client.ts'
import type { RawAnswer } from './raw-http.ts'

type Texts = Record<string, string>

/** The fields of a request. A call takes those that its message has. */
type Fields = ReturnType<typeof fieldsOf>

interface Rpc {
  /** The method, the target, and the parameters and headers that choose the operation. */
  request: string
  /** The further parameters of S3 that the message has a field for. */
  parameters?: string[]
  send(client: GrpcClient, fields: Fields, call: Call): Promise<{ headers?: Texts; body?: Buffer | string }>
}

const META = 'x-amz-meta-'

const RPCS: Record<string, Rpc> = {
  CreateBucket: { request: 'PUT bucket', send: (client, fields) => client.call('CreateBucket', withoutDigest(fields)) },
  DeleteBucket: { request: 'DELETE bucket', send: (client, fields) => client.call('DeleteBucket', fields) },
  ListBuckets: {
    request: 'GET service',
    parameters: ['prefix'],
    send: async (client, fields) => ({
      body: xmlOf('Bucket', (await client.call('ListBuckets', fields)).buckets, { Name: 'name' }),
    }),
  },
  ListObjects: {
    request: 'GET bucket list-type',
    parameters: ['prefix'],
    send: async (client, fields) => ({
      body: xmlOf('Contents', (await client.call('ListObjects', fields)).objects, { Key: 'key', ...ETAG_AND_SIZE }),
    }),
  },
  PutObject: {
    request: 'PUT key',
    send: async (client, fields, { body = '' }) => written(await client.put(fields, body)),
  },
  GetObject: {
    request: 'GET key',
    parameters: ['versionId'],
    async send(client, fields) {
      const { info, body } = await client.get(fields)
      const range = `bytes ${fields.offset}-${fields.offset + body.length - 1}/${info.size}`
      return { headers: { ...described(info), ...(fields.length === 0 ? {} : { 'content-range': range }) }, body }
    },
  },
  HeadObject: {
    request: 'HEAD key',
    parameters: ['versionId'],
    async send(client, fields) {
      const { info } = await client.call('HeadObject', fields)
      return { headers: { ...described(info), 'content-length': String(info.size) } }
    },
  },
  DeleteObject: {
    request: 'DELETE key',
    parameters: ['versionId'],
    send: async (client, fields) => ({ headers: versionOf(await client.call('DeleteObject', fields)) }),
  },
  CopyObject: {
    request: 'PUT key x-amz-copy-source',
    async send(client, fields, { headers = {} }) {
      const [path = '', query] = headers['x-amz-copy-source']!.split('?')
      const [sourceBucket, sourceKey] = namesOf(path)
      const source = { sourceBucket, sourceKey, sourceVersionId: new URLSearchParams(query).get('versionId') ?? '' }
      const attributes = headers['x-amz-metadata-directive'] === 'REPLACE' ? fields.attributes : null
      return written((await client.call('CopyObject', { ...fields, ...source, attributes })).result)
    },
  },
  CreateMultipartUpload: {
    request: 'POST key uploads',
    send: async (client, fields) => ({
      body: xmlOf('Result', [await client.call('CreateMultipartUpload', fields)], { UploadId: 'uploadId' }),
    }),
  },
  UploadPart: {
    request: 'PUT key partNumber uploadId',
    send: async (client, fields, { body = '' }) => ({
      headers: { etag: `"${(await client.putPart(fields, body)).etag}"` },
    }),
  },
  ListParts: {
    request: 'GET key uploadId',
    send: async (client, fields) => ({
      body: xmlOf('Part', (await client.call('ListParts', fields)).parts, ETAG_AND_SIZE),
    }),
  },
  CompleteMultipartUpload: {
    request: 'POST key uploadId',
    async send(client, fields, { body = '' }) {
      const found = String(body).matchAll(/<PartNumber>(\d+)<\/PartNumber><ETag>(.*?)<\/ETag>/g)
      const parts = [...found].map(([, number, etag]) => ({ partNumber: Number(number), etag: unquoted(etag) }))
      return written((await client.call('CompleteMultipartUpload', { ...withoutDigest(fields), parts })).result)
    },
  },
  AbortMultipartUpload: {
    request: 'DELETE key uploadId',
    send: (client, fields) => client.call('AbortMultipartUpload', fields),
  },
}

/** The name of the gRPC method for this request, or undefined if only S3 has the operation. */
export function rpcOf({ method, path, query = {}, headers = {} }: Call): string | undefined {
  const [bucket, key] = namesOf(path)
  const target = key !== '' ? 'key' : bucket !== '' ? 'bucket' : 'service'
  const given = [...Object.keys(query).sort(), ...('x-amz-copy-source' in headers ? ['x-amz-copy-source'] : [])]
  return Object.entries(RPCS).find(
    ([, { request, parameters = [] }]) =>
      request === [method, target, ...given.filter((name) => !parameters.includes(name))].join(' '),
  )?.[0]
}

/** An error that does not come from S3's gateway, such as a lost connection, has the status 500 and no code. */
export async function sendOverGrpc(client: GrpcClient, call: Call): Promise<RawAnswer> {
  const rpc = rpcOf(call)
  if (rpc === undefined) throw new Error(`gRPC has no call for ${JSON.stringify({ ...call, body: undefined })}`)
  try {
    const { headers = {}, body = '' } = await RPCS[rpc]!.send(client, fieldsOf(call), call)
    return { status: 200, code: '', headers, body: Buffer.from(body), text: String(body) }
  } catch (error) {
    const { code: grpcCode, metadata, message } = error as ServiceError
    if (metadata === undefined) throw error
    const code = metadata.get('anvil-error-code').join()
    const httpStatus = code === '' ? 500 : (HTTP_STATUS[grpcCode] ?? 500)
    return { status: httpStatus, code, headers: {}, body: Buffer.from(message), text: message }
  }
}

const HTTP_STATUS: Partial<Record<status, number>> = {
  [status.INVALID_ARGUMENT]: 400,
  [status.UNAUTHENTICATED]: 401,
  [status.PERMISSION_DENIED]: 403,
  [status.NOT_FOUND]: 404,
  [status.ALREADY_EXISTS]: 409,
  [status.ABORTED]: 409,
  [status.FAILED_PRECONDITION]: 412,
  [status.OUT_OF_RANGE]: 416,
  [status.RESOURCE_EXHAUSTED]: 503,
  [status.UNAVAILABLE]: 503,
}

function fieldsOf({ path, query = {}, headers = {}, body }: Call) {
  const [bucket, key] = namesOf(path)
  const { 'if-match': ifMatch, 'if-none-match': ifNoneMatch, range = '', ...others } = headers
  const [, first = 0, last = -1] = /^bytes=(\d+)-(\d+)$/.exec(range) ?? []
  const named = Object.entries(others).filter(([name]) => !/^x-amz-(copy-source|metadata-directive)$/.test(name))
  const metadata = named.flatMap(([name, value]) => (name.startsWith(META) ? [[name.slice(META.length), value]] : []))
  return {
    ...query,
    bucket,
    key,
    partNumber: Number(query['partNumber'] ?? 0),
    // About half of the uploads leave their size out. An append must have it.
    size:
      body !== undefined && body.length % 2 === 1 && !('x-amz-write-offset-bytes' in headers)
        ? undefined
        : (body?.length ?? 0),
    offset: Number(first),
    length: Number(last) + 1 - Number(first),
    conditions: { ifMatch: unquoted(ifMatch), ifNoneMatch: unquoted(ifNoneMatch) },
    attributes: { metadata: Object.fromEntries(metadata) as Texts },
    headers: Object.fromEntries(named.filter(([name]) => !name.startsWith(META))),
  }
}

/** The digest is that of S3's XML document, which gRPC does not send. */
function withoutDigest(fields: Fields): Fields {
  return {
    ...fields,
    headers: Object.fromEntries(Object.entries(fields.headers).filter(([name]) => name !== 'content-md5')),
  }
}

function namesOf(path: string): [bucket: string, key: string] {
  const [bucket = '', ...key] = path.replace(/^\//, '').split('/').map(decodeURIComponent)
  return [bucket, key.join('/')]
}

const unquoted = (etag: string | undefined): string | undefined => etag?.replace(/"|&quot;/g, '')

const versionOf = ({ versionId }: { versionId: string }): Texts =>
  versionId === '' ? {} : { 'x-amz-version-id': versionId }

const written = (result: WriteResult__Output | ObjectInfo__Output): { headers: Texts } => ({
  headers: { ...result.headers, ...versionOf(result), etag: `"${result.etag}"` },
})

const described = (info: ObjectInfo__Output): Texts => ({
  ...written(info).headers,
  ...Object.fromEntries(Object.entries(info.attributes!.metadata).map(([name, value]) => [META + name, value])),
})

const ETAG_AND_SIZE = { ETag: 'etag', Size: 'size' }

/** @param elements the field of an item for each element */
const xmlOf = (name: string, items: Record<string, string | number>[], elements: Texts): string =>
  items
    .map((item) => Object.entries(elements).map(([element, field]) => `<${element}>${item[field]}</${element}>`))
    .map((inner) => `<${name}>${inner.join('')}</${name}>`)
    .join('')

/** Operations as S3 requests, and their answers as what was told. */
import type { Answer, Call } from '../chaos/client.ts'
import { md5, md5Base64 } from '../support/bytes.ts'
import { s3Path } from '../support/sigv4.ts'
import { bytesOf } from './content.ts'
import type { Condition, Name, Operation, Told } from './operations.ts'

/** Where a round takes place. */
export interface Place {
  bucket: string
  /** Of all its keys. */
  prefix: string
}

/** An upload whose parts are there. */
export interface Upload {
  key: string
  uploadId: string
  etags: string[]
}

export const LABEL = 'x-amz-meta-label'
export const CLASS = 'x-amz-storage-class'
/** Retentions end so many days after this time. */
const RETENTION_MS = Date.UTC(2100, 0, 1)
const DAY_MS = 86_400_000

export const withDigest = (text: string): Pick<Call, 'body' | 'headers'> => ({
  body: Buffer.from(text),
  headers: { 'content-md5': md5Base64(Buffer.from(text)) },
})

export const textOf = (xml: string, name: string): string | undefined =>
  new RegExp(`<${name}>([^<]*)</${name}>`).exec(xml)?.[1]

/** Leaves out what is not given. */
export const given = (fields: Record<string, string | false | undefined>): Record<string, string> =>
  Object.fromEntries(Object.entries(fields).filter((field): field is [string, string] => typeof field[1] === 'string'))

const conditionOf = ({ ifMatch, ifNoneMatch }: Condition) =>
  given({ 'if-match': ifMatch, 'if-none-match': ifNoneMatch === true ? '*' : ifNoneMatch })
const rangeOf = (range?: readonly [number, number]): string | undefined => range && `bytes=${range[0]}-${range[1] - 1}`

/** @param upload of a part copy or a completion */
export function requestOf({ bucket, prefix }: Place, operation: Operation, upload?: Upload): Call {
  const pathOf = (key: string): string => s3Path(bucket, prefix + key)
  const sourceOf = ({ key, versionId }: Name): string =>
    pathOf(key) + (versionId === undefined ? '' : `?versionId=${versionId}`)
  const on = (method: string, { key, versionId }: Name, subresource?: string): Call => ({
    method,
    path: pathOf(key),
    query: given({ versionId, ...(subresource === undefined ? {} : { [subresource]: '' }) }),
  })
  const headers = given({
    ...('condition' in operation ? conditionOf(operation.condition) : {}),
    'x-amz-server-side-encryption': 'encrypted' in operation && operation.encrypted && 'AES256',
    'x-amz-bypass-governance-retention': 'bypass' in operation && operation.bypass && 'true',
    [CLASS]: (operation.kind === 'put' || operation.kind === 'copy') && operation.storageClass,
  })
  const document = (text: string): Pick<Call, 'body' | 'headers'> => ({
    ...withDigest(text),
    headers: { ...withDigest(text).headers, ...headers },
  })
  switch (operation.kind) {
    case 'put':
      return {
        ...on('PUT', operation),
        body: bytesOf(operation.content),
        headers: { ...headers, [LABEL]: operation.label, 'x-amz-tagging': operation.tags },
      }
    case 'append':
      return {
        ...on('PUT', operation),
        body: bytesOf(operation.content),
        headers: { 'x-amz-write-offset-bytes': String(operation.offset) },
      }
    case 'copy': {
      const metadata = given({
        [LABEL]: operation.label,
        'x-amz-metadata-directive': operation.label !== undefined && 'REPLACE',
      })
      return {
        ...on('PUT', operation),
        headers: { ...headers, ...metadata, 'x-amz-copy-source': sourceOf(operation.source) },
      }
    }
    case 'copyPart':
      return {
        method: 'PUT',
        path: pathOf(upload!.key),
        query: { uploadId: upload!.uploadId, partNumber: String(upload!.etags.length + 1) },
        headers: given({
          'x-amz-copy-source': sourceOf(operation.source),
          'x-amz-copy-source-range': rangeOf(operation.range),
        }),
      }
    case 'complete': {
      const parts = upload!.etags.map((etag, i) => `<Part><PartNumber>${i + 1}</PartNumber><ETag>${etag}</ETag></Part>`)
      const text = `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`
      return { ...on('POST', operation), query: { uploadId: upload!.uploadId }, ...document(text) }
    }
    case 'rename':
      return {
        ...on('PUT', operation, 'renameObject'),
        headers: { ...headers, 'x-amz-rename-source': pathOf(operation.from) },
      }
    case 'tag': {
      const tags = [...new URLSearchParams(operation.tags)].map(
        ([key, value]) => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`,
      )
      return tags.length === 0
        ? on('DELETE', operation, 'tagging')
        : { ...on('PUT', operation, 'tagging'), ...document(`<Tagging><TagSet>${tags.join('')}</TagSet></Tagging>`) }
    }
    case 'retain': {
      const until = new Date(RETENTION_MS + operation.retention * DAY_MS).toISOString()
      const inner =
        operation.retention === 0 ? '' : `<Mode>GOVERNANCE</Mode><RetainUntilDate>${until}</RetainUntilDate>`
      return { ...on('PUT', operation, 'retention'), ...document(`<Retention>${inner}</Retention>`) }
    }
    case 'hold':
      return {
        ...on('PUT', operation, 'legal-hold'),
        ...document(`<LegalHold><Status>${operation.hold ? 'ON' : 'OFF'}</Status></LegalHold>`),
      }
    case 'delete':
      return { ...on('DELETE', operation), headers }
    case 'versioning':
      return {
        method: 'PUT',
        path: s3Path(bucket),
        query: { versioning: '' },
        ...document(`<VersioningConfiguration><Status>${operation.status}</Status></VersioningConfiguration>`),
      }
    case 'get':
      if (operation.by === 'head') return on('HEAD', operation)
      if (operation.by === 'listing')
        return { method: 'GET', path: s3Path(bucket), query: { 'list-type': '2', prefix: prefix + operation.key } }
      return { ...on('GET', operation), headers: given({ range: rangeOf(operation.range) }) }
    case 'getTags':
      return on('GET', operation, 'tagging')
    case 'listVersions':
      return { method: 'GET', path: s3Path(bucket), query: { versions: '', prefix: prefix + operation.key } }
  }
}

const unquoted = (etag: string | undefined): string | undefined => etag?.replace(/"|&quot;/g, '')

/** null if the answer says nothing about the outcome. */
export function toldBy({ status, code, headers, body, whole }: Answer, operation: Operation): Told | null {
  if (status === 0 || status >= 500 || !whole) return null
  const by = operation.kind === 'get' ? operation.by : undefined
  // S3 answers a HEAD without a document, and so without a code.
  if (by === 'head' && status === 404) return { code: code || 'NoSuchKey' }
  if (status >= 300) return { code: code || String(status) }
  const header = (name: string): string | undefined => headers[name] as string | undefined
  const text = operation.kind === 'get' && by !== 'listing' ? '' : body.toString()
  // A long operation sends 200 first, and its error and no headers later.
  const lateCode = textOf(text, 'Code')
  if (lateCode !== undefined) return /^(SlowDown|ServiceUnavailable)$/.test(lateCode) ? null : { code: lateCode }
  const versionId = header('x-amz-version-id') ?? (header('transfer-encoding') === undefined ? 'null' : undefined)
  const etag = unquoted(header('etag') ?? textOf(text, 'ETag'))
  switch (operation.kind) {
    case 'get': {
      if (by === 'listing')
        return etag === undefined
          ? { code: 'NoSuchKey' }
          : { code: '', etag, size: Number(textOf(text, 'Size')), storageClass: textOf(text, 'StorageClass') }
      const until = header('x-amz-object-lock-retain-until-date')
      return {
        code: '',
        versionId,
        etag,
        digest: by === 'head' ? undefined : md5(body),
        label: header(LABEL) ?? '',
        size: Number(
          by === 'head' ? header('content-length') : (header('content-range')?.split('/')[1] ?? body.length),
        ),
        retention: until === undefined ? 0 : (Date.parse(until) - RETENTION_MS) / DAY_MS,
        hold: header('x-amz-object-lock-legal-hold') === 'ON',
        storageClass: header(CLASS) ?? 'STANDARD',
      }
    }
    case 'getTags':
      return {
        code: '',
        versionId,
        tags: [...text.matchAll(/<Key>(.*?)<\/Key><Value>(.*?)<\/Value>/g)]
          .map(([, key, value]) => `${key}=${value}`)
          .join('&'),
      }
    case 'listVersions':
      return {
        code: '',
        versions: [...text.matchAll(/<(Version|DeleteMarker)>(.*?)<\/\1>/g)].map(([, kind, inner = '']) => ({
          versionId: textOf(inner, 'VersionId')!,
          ...(kind === 'Version'
            ? {
                etag: unquoted(textOf(inner, 'ETag')),
                size: Number(textOf(inner, 'Size')),
                storageClass: textOf(inner, 'StorageClass'),
              }
            : {}),
        })),
      }
    case 'copyPart':
      return { code: '', digest: etag }
    case 'append':
      return { code: '', versionId, etag, size: Number(header('x-amz-object-size')) }
    default:
      return { code: '', versionId, etag }
  }
}

/** Converts between the columns of Postgres rows and the record types of ../model.ts. */
import type { BlobId, BucketId, PgId, UploadId } from '../../../shared/ids.ts'
import type { ObjectAcl } from '../../../shared/s3/acl.ts'
import type { ChecksumAlgorithm, ChecksumType } from '../../../shared/s3/checksums.ts'
import type {
  Body,
  BodyHead,
  Checksum,
  Encryption,
  ObjectPart,
  ObjectRecord,
  PartRecord,
  Retention,
  SourceTimes,
  StoredHeaders,
  UploadRecord,
} from '../contract.ts'

export const BODY_INLINE = 0
export const BODY_BLOB = 1
export const BODY_PARTS = 2

const STANDARD = 'STANDARD'
export const NOT_ENCRYPTED: Encryption = { kind: 'none' }

export const storageClassColumn = (storageClass: string): string | null =>
  storageClass === STANDARD ? null : storageClass
export const storageClassOf = (column: string | null): string => column ?? STANDARD

/**
 * Encodes a checksum as `algorithm:type:value`. The type is F for a full-object checksum, and C for a composite one.
 */
export const checksumColumn = (checksum: Checksum | null): string | null =>
  checksum === null ? null : `${checksum.algorithm}:${checksum.type === 'COMPOSITE' ? 'C' : 'F'}:${checksum.value}`

export function checksumOf(column: string | null): Checksum | null {
  if (column === null) return null
  const colon = column.indexOf(':')
  const type = column[colon + 1] === 'C' ? 'COMPOSITE' : 'FULL_OBJECT'
  return { algorithm: column.slice(0, colon) as ChecksumAlgorithm, type, value: column.slice(colon + 3) }
}

export const encryptionColumn = (encryption: Encryption): string | null =>
  encryption.kind === 'none' ? null : JSON.stringify(encryption)
export const encryptionOf = (column: string | null): Encryption =>
  column === null ? NOT_ENCRYPTED : (JSON.parse(column) as Encryption)

/** The JSON in the column `attributes`. Empty members are left out. If all are empty, the column is NULL. */
interface Attributes {
  h?: StoredHeaders
  u?: Record<string, string>
  e?: Encryption
  a?: ObjectAcl
  p?: NonNullable<ObjectRecord['replication']>
  m?: SourceTimes
  /**
   * Only uploads use `c`, `t`, `r` and `l`: the checksum, tags, retention and legal hold from CreateMultipartUpload.
   */
  c?: { algorithm: ChecksumAlgorithm | null; type: ChecksumType | null }
  t?: Record<string, string>
  r?: Retention
  l?: true
  /** Only for the upload of a replica. */
  v?: NonNullable<UploadRecord['replica']>
}

function isEmpty(object: object): boolean {
  for (const _ in object) return false
  return true
}

type WithAttributes = Pick<
  ObjectRecord,
  'headers' | 'userMetadata' | 'encryption' | 'acl' | 'replication' | 'sourceTimes'
>

function attributes({ headers, userMetadata, encryption, acl, replication, sourceTimes }: WithAttributes): Attributes {
  const attributes: Attributes = {}
  if (!isEmpty(headers)) attributes.h = headers
  if (!isEmpty(userMetadata)) attributes.u = userMetadata
  if (encryption.kind !== 'none') attributes.e = encryption
  if (acl !== undefined) attributes.a = acl
  if (replication !== undefined) attributes.p = replication
  if (sourceTimes !== undefined) attributes.m = sourceTimes
  return attributes
}

const jsonColumn = (value: object): string | null => (isEmpty(value) ? null : JSON.stringify(value))
export const attributesColumn = (record: WithAttributes): string | null => jsonColumn(attributes(record))
export const markerAttributesColumn = (m: SourceTimes | undefined): string | null =>
  m === undefined ? null : JSON.stringify({ m } satisfies Attributes)
export const tagsColumn = (tags: Record<string, string>): string | null => jsonColumn(tags)
export const tagsOf = (column: string | null): Record<string, string> =>
  column === null ? {} : (JSON.parse(column) as Record<string, string>)

export const attributesOf = (column: string | null): Attributes =>
  column === null ? {} : (JSON.parse(column) as Attributes)

// The values of the column `body` in the tables `objects` and `parts`.
const BODY_NUMBERS = { inline: BODY_INLINE, blob: BODY_BLOB, parts: BODY_PARTS }
export const bodyNumber = (body: BodyHead): number => BODY_NUMBERS[body.kind]
export const contentId = (body: BodyHead): string =>
  body.kind === 'inline' ? body.blobId : body.kind === 'blob' ? body.blob.blobId : body.uploadId
export const groupHint = (body: BodyHead): number | null => (body.kind === 'blob' ? body.blob.pgId : null)
export const stripeBytes = (body: BodyHead): number | null => (body.kind === 'blob' ? body.blob.stripeBytes : null)
export const partCount = (body: BodyHead): number | null => (body.kind === 'parts' ? body.partCount : null)
export const inlineData = (body: Body): Buffer | null => (body.kind === 'inline' ? body.data : null)

/** Builds the description of a body from its columns. The bytes of an inline body are not included. */
export function bodyOf(
  body: number,
  content: string,
  size: number,
  pgId: number | null,
  stripe: number | null,
  parts: number | null,
): BodyHead {
  if (body === BODY_INLINE) return { kind: 'inline', blobId: content as BlobId }
  if (body === BODY_PARTS) return { kind: 'parts', uploadId: content as UploadId, partCount: parts ?? 0 }
  return {
    kind: 'blob',
    blob: { blobId: content as BlobId, pgId: (pgId ?? 0) as PgId, size, stripeBytes: stripe ?? 0 },
  }
}

export const withData = (body: BodyHead, data: Buffer | null): Body =>
  body.kind === 'inline' ? { kind: 'inline', blobId: body.blobId, data: data ?? Buffer.alloc(0) } : body

export const PART_COLUMNS =
  'part_number, size, etag, checksum, modified_ms, body, blob_id, pg_id, stripe_bytes, data, start'
/** Like PART_COLUMNS, without the bytes of inline parts. */
export const PART_HEAD_COLUMNS = PART_COLUMNS.replace('data', 'NULL::bytea')
/** The columns of a new part. The database sets `modified_ms`. */
export const WRITTEN_PART_COLUMNS =
  'bucket_id, upload_id, part_number, size, body, blob_id, pg_id, stripe_bytes, encrypted, etag, checksum, data'
export type PartRow = [
  partNumber: number,
  size: number,
  etag: string,
  checksum: string | null,
  modifiedMs: number,
  body: number,
  blobId: string,
  pgId: number | null,
  stripeBytes: number | null,
  data: Buffer | null,
  start: number | null,
]

/** Encodes the checksum of a part as `algorithm:value`. */
export const partChecksumColumn = (checksum: PartRecord['checksum']): string | null =>
  checksum === null ? null : `${checksum.algorithm}:${checksum.value}`

export function partOf(row: PartRow): PartRecord {
  const [partNumber, size, etag, checksum, modifiedMs, body, blobId, pgId, stripe, data] = row
  const [algorithm, value] = (checksum ?? '').split(':') as [ChecksumAlgorithm, string]
  return {
    partNumber,
    size,
    etag,
    checksum: checksum === null ? null : { algorithm, value },
    modifiedMs,
    body: withData(bodyOf(body, blobId, size, pgId, stripe, null), data) as PartRecord['body'],
  }
}

export const objectPartOf = (row: PartRow): ObjectPart => ({ ...partOf(row), offset: row[10] ?? 0 })

export const UPLOAD_COLUMNS = 'upload_id, key, initiator, started_ms, storage_class, attributes'
export type UploadRow = [
  uploadId: string,
  key: string,
  initiator: string,
  startedMs: number,
  storageClass: string | null,
  attributes: string | null,
]

export function uploadAttributesColumn(upload: UploadRecord): string | null {
  const all = attributes(upload)
  const { checksumAlgorithm: algorithm, checksumType: type } = upload
  if (algorithm !== null || type !== null) all.c = { algorithm, type }
  if (!isEmpty(upload.tags)) all.t = upload.tags
  if (upload.retention !== null) all.r = upload.retention
  if (upload.legalHold) all.l = true
  if (upload.replica !== undefined) all.v = upload.replica
  return jsonColumn(all)
}

export function uploadOf(bucketId: BucketId, row: UploadRow): UploadRecord {
  const [uploadId, key, initiator, startedMs, storageClass, attributes] = row
  const { h, u, e, a, c, t, r, l, v } = attributesOf(attributes)
  return {
    bucketId,
    uploadId: uploadId as UploadId,
    key,
    initiator,
    startedMs,
    storageClass: storageClassOf(storageClass),
    headers: h ?? {},
    userMetadata: u ?? {},
    tags: t ?? {},
    retention: r ?? null,
    legalHold: l ?? false,
    ...(a === undefined ? {} : { acl: a }),
    ...(v === undefined ? {} : { replica: v }),
    checksumAlgorithm: c?.algorithm ?? null,
    checksumType: c?.type ?? null,
    encryption: e ?? NOT_ENCRYPTED,
  }
}

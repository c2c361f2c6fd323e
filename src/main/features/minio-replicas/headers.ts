/** Parses what the requests of MinIO's replication say about a version. README.md shows these requests. */
import { parseIsoDate } from '../../../shared/dates.ts'
import { CHECKSUMS } from '../../../shared/s3/checksums.ts'
import { STANDARD } from '../../../shared/s3/storage-classes.ts'
import { RequestHeaders } from '../../gateway/http/headers.ts'
import { type NewObject, parseNewObject } from '../../gateway/operations/new-object.ts'
import type { Call } from '../../gateway/operations/operation.ts'
import { isReplicaEtag, MAX_AHEAD_MS } from '../../gateway/operations/replica.ts'
import { headerChecksum } from '../../gateway/request/checksum.ts'
import { parseVersionLock } from '../../gateway/request/object-lock.ts'
import { parseTaggingHeader } from '../../gateway/request/tags.ts'
import type { SourceTimes } from '../../metadata/contract.ts'
import type { CreateUploadRequest, VersionLock } from '../../objects/contract.ts'
import { invalidArgument, notImplemented } from '../../s3/errors.ts'
import { LEGAL_HOLD, LOCK_MODE, LOCK_UNTIL } from '../../s3/object-headers.ts'

export const REQUEST_HEADER = 'x-minio-source-replication-request'
const MODIFIED_HEADER = 'x-minio-source-mtime'
const ETAG_HEADER = 'x-minio-source-etag'
/** For each setting of a version: a header that has it, and the header that says when it was made. */
const SETTINGS = {
  tagsUs: ['x-amz-tagging', 'x-minio-source-replication-tagging-timestamp'],
  retentionUs: [LOCK_MODE, 'x-minio-source-replication-retention-timestamp'],
  legalHoldUs: [LEGAL_HOLD, 'x-minio-source-replication-legalhold-timestamp'],
} as const
/** A part of the names of the headers with the sealed key of an SSE-C object. */
const SEALED_KEY = 'x-minio-replication-server-side-encryption'
/** A version may have a retention that has ended. */
const ANY_DATE_MS = -Infinity

/** Returns the time of the version in MinIO. @throws S3Error InvalidArgument */
export function modifiedOf(call: Call): { modifiedMs: number; nanos: number } {
  const { ms, nanos } = timeIn(call, MODIFIED_HEADER)
  return { modifiedMs: ms, nanos }
}

/** Returns the ETag of the version in MinIO, or '' if the request has none. @throws S3Error InvalidArgument */
export function etagOf({ headers }: Call): string {
  const etag = headers.get(ETAG_HEADER) ?? ''
  if (!isReplicaEtag(etag)) throw invalidArgument('The ETag of the replica is invalid', ETAG_HEADER, etag)
  return etag
}

/**
 * Returns the times of the settings that the request has. One that comes without a time is as old as the version.
 * @throws S3Error InvalidArgument
 */
export function timesOfSettings(call: Call): SourceTimes {
  const times: SourceTimes = {}
  for (const [field, [setting, time]] of Object.entries(SETTINGS)) {
    if (!call.headers.has(setting)) continue
    const header = [time, MODIFIED_HEADER].find((name) => call.headers.has(name))
    const { ms, nanos } = header === undefined ? { ms: 0, nanos: 0 } : timeIn(call, header)
    times[field as keyof typeof SETTINGS] = ms * 1000 + Math.floor(nanos / 1000)
  }
  return times
}

/** Like `parseNewObject`, for a version that MinIO sends. @throws S3Error */
export function parseReplica(call: Call): NewObject {
  // MinIO sends the encrypted bytes of such an object, which would be stored as if they were its content.
  if (call.headers.names().some((name) => name.includes(SEALED_KEY)))
    throw notImplemented('the replication of objects with SSE-C from MinIO')
  const { object, settings } = parseNewObject(call, parseTaggingHeader(call.headers), ANY_DATE_MS)
  // MinIO names STANDARD for each object that was written without a class.
  if (settings.storageClass === STANDARD) {
    object.storageClass = call.bucket.configuration.storageClass ?? STANDARD
    settings.storageClass = undefined
  }
  if (object.encryption.kind === 'kms' && object.encryption.key !== undefined) {
    // MinIO's ARN of a key has no region and no account.
    const key = object.encryption.key.replace(/^arn:aws:kms:(?=[^:]+$)/, '')
    settings.encryption = object.encryption = { ...object.encryption, key }
  }
  return { object, settings }
}

/**
 * Returns which checksum an upload must get. MinIO sends the checksum of the whole object already when it creates the
 * upload. Its header for the type can be wrong, but only a composite checksum ends in the number of parts.
 * @throws S3Error InvalidRequest
 */
export function checksumOfUpload({ headers }: Call): Pick<CreateUploadRequest, 'checksumAlgorithm' | 'checksumType'> {
  const given = headerChecksum(headers)
  if (given === null) return { checksumAlgorithm: null, checksumType: null }
  const { multipart } = CHECKSUMS[given.algorithm]
  const type = given.value.includes('-') ? 'COMPOSITE' : 'FULL_OBJECT'
  return { checksumAlgorithm: given.algorithm, checksumType: multipart.includes(type) ? type : multipart[0] }
}

/** MinIO's copy of a multipart object has no parts, but keeps their composite checksum. The body cannot match that. */
export const withoutCompositeChecksum = ({ headers }: Call): RequestHeaders =>
  RequestHeaders.of(
    headers
      .names()
      .flatMap((name) => headers.all(name).map((value) => [name, value] as const))
      .filter(([name, value]) => !name.startsWith('x-amz-checksum-') || !/-\d+$|^COMPOSITE$/.test(value)),
  )

/** Parses the lock in a later change of a version. A removed retention comes as empty headers. @throws S3Error */
export function parseChangedLock({ headers }: Call): VersionLock {
  const given = [LOCK_MODE, LOCK_UNTIL, LEGAL_HOLD]
    .map((name) => [name, headers.get(name)] as const)
    .filter((header): header is [string, string] => header[1] !== undefined)
    .filter(([name, value]) => value !== '' || name === LEGAL_HOLD)
  return parseVersionLock(RequestHeaders.of(given), ANY_DATE_MS) ?? { retention: null, legalHold: false }
}

/** Parses a time of RFC 3339 into milliseconds since 1970, and the nanoseconds beyond them. */
function timeIn(call: Call, header: string): { ms: number; nanos: number } {
  const text = call.headers.get(header) ?? ''
  const ms = text.includes('T') ? parseIsoDate(text) : null
  if (ms === null || ms < 0 || ms > call.now() + MAX_AHEAD_MS)
    throw invalidArgument('The time of the replica is missing, invalid or in the future', header, text)
  return { ms, nanos: Number((/\.\d{3}(\d{1,6})/.exec(text)?.[1] ?? '').padEnd(6, '0')) }
}

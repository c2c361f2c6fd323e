/** Parses the metadata of an object from the response headers of another S3 store. */
import { isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { CHECKSUM_ALGORITHMS, CHECKSUMS } from '../../../shared/s3/checksums.ts'
import { parseHttpDate, parseIsoDate } from '../../../shared/dates.ts'
import { AnvilError } from '../../../shared/errors.ts'
import { isId128, type VersionId } from '../../../shared/ids.ts'
import type { Checksum, Retention, StoredHeaders } from '../../metadata/contract.ts'
import type { SourceObject } from '../imports/contract.ts'
import { hidesMd5, md5Of } from '../../s3/client.ts'
import { LEGAL_HOLD, LOCK_MODE, LOCK_UNTIL, META_PREFIX } from '../../s3/object-headers.ts'

export const unquoted = (etag = ''): string => etag.replace(/^W\//, '').replaceAll('"', '')
/**
 * Returns the storage class for the copy of an object. The archive classes become STANDARD, because the copy in Anvil
 * can be read at once.
 */
export const readableClass = (name = 'STANDARD'): string =>
  name === '' || name === 'GLACIER' || name === 'DEEP_ARCHIVE' ? 'STANDARD' : name

const STORED: readonly (keyof StoredHeaders)[] = [
  'content-type',
  'cache-control',
  'content-disposition',
  'content-encoding',
  'content-language',
  'expires',
  'x-amz-website-redirect-location',
]

/**
 * Decodes a header value as UTF-8, which most clients use. Node.js has decoded it as Latin-1, and that result is kept
 * if the bytes are not valid UTF-8.
 */
function textOf(header: string | string[] | undefined): string | undefined {
  if (header === undefined) return undefined
  const bytes = Buffer.from(String(header), 'latin1')
  return isUtf8(bytes) ? bytes.toString() : String(header)
}

/**
 * Converts a version id of another store into a version id of Anvil. Ids of MinIO and Anvil already have 128 bits, and
 * keep their value. Other ids are hashed, so that the same id always gives the same result.
 */
export function versionIdOf(name: string): VersionId | null {
  const plain = name.replaceAll('-', '').toLowerCase()
  return name === 'null' || name === '' ? null : ((isId128(plain) ? plain : hash('md5', name)) as VersionId)
}

/**
 * Builds the metadata of an object from response headers. `size` and `modifiedMs` are NaN if their headers are missing.
 */
export function objectOf(headers: IncomingHttpHeaders): SourceObject {
  return {
    size: Number(/\/(\d+)$/.exec(headers['content-range'] ?? '')?.[1] ?? headers['content-length']),
    etag: unquoted(headers.etag),
    md5: md5Of(headers),
    hidesMd5: hidesMd5(headers),
    encryptedBy: encryptionOf(headers),
    versionId: versionIdOf(String(headers['x-amz-version-id'] ?? '')),
    modifiedMs: parseHttpDate(headers['last-modified'] ?? '') ?? Number.NaN,
    storageClass: readableClass(textOf(headers['x-amz-storage-class'])),
    headers: Object.fromEntries(
      STORED.flatMap((name) => (headers[name] === undefined ? [] : [[name, textOf(headers[name])]])),
    ),
    userMetadata: Object.fromEntries(
      Object.entries(headers).flatMap(([name, value]) =>
        name.startsWith(META_PREFIX) ? [[name.slice(META_PREFIX.length), textOf(value) ?? '']] : [],
      ),
    ),
    isTagged: Number(headers['x-amz-tagging-count'] ?? 0) > 0,
    retention: retentionOf(headers),
    legalHold: headers[LEGAL_HOLD] === 'ON',
    checksum: checksumOf(headers),
  }
}

function encryptionOf(headers: IncomingHttpHeaders): SourceObject['encryptedBy'] {
  const name = String(headers['x-amz-server-side-encryption'] ?? '')
  return name === '' ? null : name.includes('kms') ? 'kms' : 's3'
}

function retentionOf(headers: IncomingHttpHeaders): Retention | null {
  const mode = headers[LOCK_MODE]
  if (mode !== 'GOVERNANCE' && mode !== 'COMPLIANCE') return null
  const until = String(headers[LOCK_UNTIL])
  const untilMs = parseIsoDate(until) ?? parseHttpDate(until)
  if (untilMs === null)
    throw new AnvilError(
      'SourceUnavailable',
      `the other store gives ${until} as the end of a retention, which is no date`,
    )
  return { mode, untilMs }
}

function checksumOf(headers: IncomingHttpHeaders): Checksum | null {
  for (const algorithm of CHECKSUM_ALGORITHMS) {
    const value = headers[`x-amz-checksum-${algorithm}`]
    if (typeof value !== 'string') continue
    const type = headers['x-amz-checksum-type']
    if (type === 'COMPOSITE' || value.includes('-')) return { algorithm, value, type: 'COMPOSITE' }
    // Some stores, such as Garage, do not say whether the checksum of a multipart object is composite or covers the
    // whole object. Such a checksum cannot be verified, so ignore it.
    const isUnclear =
      type === undefined && /-\d+$/.test(unquoted(headers.etag)) && CHECKSUMS[algorithm].multipart.includes('COMPOSITE')
    return isUnclear ? null : { algorithm, value, type: 'FULL_OBJECT' }
  }
  return null
}

/** Parses the request headers that are stored with an object: content headers, user metadata and storage class. */
import type { StoredHeaders } from '../../metadata/contract.ts'
import type { ObjectAttributes } from '../../objects/contract.ts'
import { MAX_USER_METADATA_BYTES } from '../../../shared/limits.ts'
import { STANDARD, STORAGE_CLASSES } from '../../../shared/s3/storage-classes.ts'
import { S3Error } from '../../s3/errors.ts'
import type { RequestHeaders } from '../http/headers.ts'
import { META_PREFIX } from '../../s3/object-headers.ts'

export const DEFAULT_CONTENT_TYPE = 'binary/octet-stream'

const storedHeaderNames = [
  'content-type',
  'cache-control',
  'content-disposition',
  'content-language',
  'expires',
  'x-amz-website-redirect-location',
] as const

/**
 * Parses the metadata to store with a new object.
 *
 * @throws S3Error MetadataTooLarge, InvalidStorageClass, InvalidRedirectLocation
 */
export function parseAttributes(headers: RequestHeaders, defaultClass = STANDARD): ObjectAttributes {
  return {
    headers: parseStoredHeaders(headers),
    userMetadata: parseUserMetadata(headers),
    storageClass: parseStorageClass(headers) ?? defaultClass,
  }
}

/** Picks the headers that are stored with an object, such as Content-Type. @throws S3Error InvalidRedirectLocation */
export function parseStoredHeaders(headers: RequestHeaders): StoredHeaders {
  const stored: StoredHeaders = {}
  for (const name of storedHeaderNames) {
    const value = headers.get(name)
    if (value !== undefined && value !== '') stored[name] = value
  }
  const location = stored['x-amz-website-redirect-location']
  if (location !== undefined && !/^(\/|https?:\/\/)/.test(location)) {
    throw new S3Error(
      'InvalidRedirectLocation',
      400,
      "The website redirect location must have a prefix of 'http://' or 'https://' or '/'.",
    )
  }
  const codings = headers.get('content-encoding')
  if (codings === undefined) return stored
  // Do not store `aws-chunked`. It describes how this request is framed, not how the object is encoded. The other
  // codings keep their spaces.
  const encoding = codings
    .split(',')
    .filter((part) => !['', 'aws-chunked'].includes(part.trim().toLowerCase()))
    .join(',')
    .trim()
  if (encoding !== '') stored['content-encoding'] = encoding
  return stored
}

function parseUserMetadata(headers: RequestHeaders): Record<string, string> {
  const metadata: [string, string][] = []
  let size = 0
  for (const header of headers.names()) {
    if (!header.startsWith(META_PREFIX)) continue
    const name = header.slice(META_PREFIX.length)
    if (name === '') continue
    const value = headers.get(header)!
    size += Buffer.byteLength(name) + Buffer.byteLength(value)
    metadata.push([name, value])
  }
  if (size > MAX_USER_METADATA_BYTES) {
    throw new S3Error('MetadataTooLarge', 400, 'Your metadata headers exceed the maximum allowed metadata size', {
      elements: [
        ['Size', String(size)],
        ['MaxSizeAllowed', String(MAX_USER_METADATA_BYTES)],
      ],
    })
  }
  return metadata.length === 0 ? {} : Object.fromEntries(metadata)
}

/**
 * Returns the storage class that the request asks for, or null if it names none.
 * @throws S3Error InvalidStorageClass
 */
export function parseStorageClass(headers: RequestHeaders): string | null {
  const text = headers.get('x-amz-storage-class')
  if (text === undefined) return null
  if (!STORAGE_CLASSES.includes(text)) {
    throw new S3Error('InvalidStorageClass', 400, 'The storage class you specified is not valid', {
      elements: [['StorageClassRequested', text]],
    })
  }
  return text
}

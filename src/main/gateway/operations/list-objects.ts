/** ListObjects and ListObjectsV2: https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html */
import type { ListEntry, ListPage } from '../../metadata/contract.ts'
import { MAX_LIST_KEYS } from '../../../shared/limits.ts'
import { eachInSlices, TimeSlices } from '../../../shared/time-slices.ts'
import { canonicalIdOf } from '../../access/index.ts'
import { invalidArgument } from '../../s3/errors.ts'
import { type Answer, xmlAnswer } from '../http/answer.ts'
import { algorithmName } from '../request/checksum.ts'
import { parseTags } from '../request/tags.ts'
import { element, escapeText, parent, s3Document } from '../../s3/xml/writer.ts'
import { decodeToken, encodeToken } from './continuation-token.ts'
import { listEncoding } from './list-encoding.ts'
import { listedMetadata } from './list-metadata.ts'
import type { Call, Operation, Plan } from './operation.ts'

export const listObjects: Operation = {
  name: 'ListObjects',
  access: 's3:ListBucket',
  plan: planListing('max-keys', async (call) => {
    const marker = call.query.get('marker') ?? ''
    const { prefix, delimiter, maxKeys, encode, encodingType } = listing(call)
    const page = await list(call, marker)
    const last = page.entries.at(-1)
    return xmlAnswer(
      s3Document(
        'ListBucketResult',
        element('Name', call.bucketName) +
          element('Prefix', encode(prefix)) +
          element('Marker', encode(marker)) +
          // As on S3, NextMarker is sent only with a delimiter. Otherwise the client continues from the last key.
          (page.truncated && delimiter !== '' && last !== undefined
            ? element('NextMarker', encode(nameOf(last)))
            : '') +
          element('MaxKeys', maxKeys) +
          (delimiter === '' ? '' : element('Delimiter', encode(delimiter))) +
          element('EncodingType', encodingType) +
          element('IsTruncated', page.truncated) +
          (await entriesXml(call, page, encode, true)),
      ),
    )
  }),
}

export const listObjectsV2: Operation = {
  name: 'ListObjectsV2',
  access: 's3:ListBucket',
  plan: planListing('max-keys', async (call) => {
    const token = call.query.get('continuation-token')
    const startAfter = call.query.get('start-after') ?? ''
    const after = token === undefined || token === '' ? startAfter : decodeToken(token, call.bucket.id)
    const { prefix, delimiter, maxKeys, encode, encodingType } = listing(call)
    const page = (await listTagged(call, after)) ?? (await list(call, after))
    const last = page.searched?.last ?? page.entries.map(nameOf).at(-1)
    return xmlAnswer(
      s3Document(
        'ListBucketResult',
        element('Name', call.bucketName) +
          element('Prefix', encode(prefix)) +
          element('ContinuationToken', token) +
          (page.truncated && last !== undefined
            ? element('NextContinuationToken', encodeToken(last, call.bucket.id))
            : '') +
          (startAfter === '' ? '' : element('StartAfter', encode(startAfter))) +
          element('SearchedKeys', page.searched?.keys) +
          element('KeyCount', page.entries.length) +
          element('MaxKeys', maxKeys) +
          (delimiter === '' ? '' : element('Delimiter', encode(delimiter))) +
          element('EncodingType', encodingType) +
          element('IsTruncated', page.truncated) +
          (await entriesXml(call, page, encode, call.query.get('fetch-owner') === 'true')),
      ),
    )
  }),
}

/**
 * Makes the `plan` method of a listing operation. The method extracts the prefix, the delimiter and the page size from
 * the query, because the conditions of policies can test them.
 * @param limit the query parameter for the condition key `s3:max-keys`, or null if the listing has none
 */
export function planListing(limit: 'max-keys' | null, run: (call: Call) => Promise<Answer>): (call: Call) => Plan {
  return (call) => {
    const { query } = call
    const maxKeys = limit !== null && query.get(limit) ? query.count(limit, Number.POSITIVE_INFINITY) : undefined
    return {
      does: { listing: { prefix: query.get('prefix'), delimiter: query.get('delimiter'), maxKeys } },
      run: () => run(call),
    }
  }
}

function listing(call: Call): {
  prefix: string
  delimiter: string
  maxKeys: number
  encode: (text: string) => string
  encodingType: 'url' | null
} {
  return {
    prefix: call.query.get('prefix') ?? '',
    delimiter: call.query.get('delimiter') ?? '',
    maxKeys: call.query.count('max-keys', MAX_LIST_KEYS),
    ...listEncoding(call.query),
  }
}

async function list(call: Call, after: string): Promise<ListPage> {
  const { prefix, delimiter, maxKeys } = listing(call)
  if (maxKeys === 0) return { entries: [], truncated: false }
  return call.store.listObjects({ bucketId: call.bucket.id, prefix, delimiter, after, limit: maxKeys })
}

/**
 * A query parameter that makes a listing return only objects with certain tags. It is an extension of Anvil. Its value
 * has the same form as the header `x-amz-tagging`.
 */
const TAGS = 'x-anvil-tagging'

/**
 * Finds objects by their tags, and leaves out objects whose tags the caller may not read. Returns null if the request
 * names no tags.
 * @throws S3Error InvalidArgument, InvalidTag
 */
async function listTagged(call: Call, after: string): Promise<ListPage | null> {
  const tags = parseTags(call.query.get(TAGS) ?? '', TAGS)
  const { prefix, delimiter, maxKeys } = listing(call)
  if (Object.keys(tags).length === 0 || maxKeys === 0) return null
  if (delimiter !== '') throw invalidArgument('A search by tags has no delimiter.', 'delimiter', delimiter)
  // Ask the store for MAX_LIST_KEYS, even if the client wants fewer. With a smaller limit, the search would stop at an
  // object that has the tags, and the continuation token would contain that object's key. The caller would learn that
  // the object has these tags, even without permission to read them.
  const page = await call.store.listObjects({
    bucketId: call.bucket.id,
    prefix,
    delimiter,
    after,
    limit: MAX_LIST_KEYS,
    tags,
  })
  const readable = await withReadableTags(call, page.entries)
  const entries = readable.slice(0, maxKeys)
  return entries.length === readable.length
    ? { ...page, entries }
    : { entries, truncated: true, searched: { ...page.searched!, last: nameOf(entries.at(-1)!) } }
}

/**
 * How many objects of a listing get their permission checked at the same time. With a larger number, more checks share
 * one database query for tags, but other requests on this thread wait longer.
 */
const DECIDED_TOGETHER = 4

async function withReadableTags({ bucket, permissions }: Call, entries: readonly ListEntry[]): Promise<ListEntry[]> {
  const readable: ListEntry[] = []
  const slices = new TimeSlices()
  for (let at = 0; at < entries.length; at += DECIDED_TOGETHER) {
    await slices.pause()
    const some = entries.slice(at, at + DECIDED_TOGETHER)
    const allowed = await Promise.all(
      some.map(async (entry) => permissions.decide({ action: 's3:GetObjectTagging', bucket, key: nameOf(entry) })),
    )
    readable.push(...some.filter((_, i) => allowed[i]))
  }
  return readable
}

export const nameOf = (entry: ListEntry): string => (entry.kind === 'object' ? entry.key : entry.prefix)

async function entriesXml(
  call: Call,
  page: ListPage,
  encode: (text: string) => string,
  withOwner: boolean,
): Promise<string> {
  const { listedTime } = call
  const owner = withOwner ? ownerXml(call) : ''
  const metadata = await listedMetadata(call, page.entries)
  // Each row is built with one template string. Calling `element` for each field was several times slower.
  let contents = ''
  let prefixes = ''
  await eachInSlices(page.entries, (entry) => {
    if (entry.kind === 'prefix')
      prefixes += `<CommonPrefixes><Prefix>${escapeText(encode(entry.prefix))}</Prefix></CommonPrefixes>`
    else {
      const { key, modifiedMs, etag, checksum, size, storageClass } = entry
      contents += `<Contents><Key>${escapeText(encode(key))}</Key><LastModified>${listedTime(modifiedMs)}</LastModified><ETag>&quot;${escapeText(etag)}&quot;</ETag>${
        checksum === null
          ? ''
          : `<ChecksumAlgorithm>${algorithmName(checksum.algorithm)}</ChecksumAlgorithm><ChecksumType>${checksum.type}</ChecksumType>`
      }<Size>${size}</Size>${owner}<StorageClass>${escapeText(storageClass)}</StorageClass>${metadata?.get(entry) ?? ''}</Contents>`
    }
  })
  return contents + prefixes
}

export const ownerXml = (call: Call, name = 'Owner'): string =>
  parent(
    name,
    element('ID', canonicalIdOf(call.bucket.tenantId)) + element('DisplayName', `tenant-${call.bucket.tenantId}`),
  )

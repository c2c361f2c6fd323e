/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectVersions.html */
import type { VersionEntry, VersionPage } from '../../metadata/contract.ts'
import { MAX_LIST_KEYS } from '../../../shared/limits.ts'
import { mapInSlices } from '../../../shared/time-slices.ts'
import { invalidArgument } from '../../s3/errors.ts'
import { xmlAnswer } from '../http/answer.ts'
import { algorithmName } from '../request/checksum.ts'
import { parseVersionId, versionText } from '../request/version-id.ts'
import { element, parent, s3Document } from '../../s3/xml/writer.ts'
import { listEncoding } from './list-encoding.ts'
import { listedMetadata } from './list-metadata.ts'
import { ownerXml, planListing } from './list-objects.ts'
import { quoted } from './object-answer.ts'
import type { Call, Operation } from './operation.ts'

export const listObjectVersions: Operation = {
  name: 'ListObjectVersions',
  access: 's3:ListBucketVersions',
  plan: planListing('max-keys', async (call) => {
    const { query, bucket } = call
    const prefix = query.get('prefix') ?? ''
    const delimiter = query.get('delimiter') ?? ''
    const keyMarker = query.get('key-marker') ?? ''
    const versionMarker = query.get('version-id-marker') ?? ''
    if (versionMarker !== '' && keyMarker === '')
      throw invalidArgument(
        'A version-id marker cannot be specified without a key marker.',
        'version-id-marker',
        versionMarker,
      )
    const limit = query.count('max-keys', MAX_LIST_KEYS)
    const { encode, encodingType } = listEncoding(query)
    const versionAfter = versionMarker === '' ? undefined : parseVersionId(versionMarker)
    const page: VersionPage =
      limit === 0
        ? { entries: [], truncated: false }
        : await call.store.listVersions({
            bucketId: bucket.id,
            prefix,
            delimiter,
            keyAfter: keyMarker,
            versionAfter,
            limit,
          })
    const entries = page.truncated ? withUsableMarker(page.entries) : page.entries
    const last = entries.at(-1)
    const next =
      !page.truncated || last === undefined
        ? ''
        : last.kind === 'prefix'
          ? element('NextKeyMarker', encode(last.prefix))
          : element('NextKeyMarker', encode(last.key)) + element('NextVersionIdMarker', versionText(last.versionId))
    const owner = ownerXml(call)
    const metadata = await listedMetadata(call, entries)
    return xmlAnswer(
      s3Document(
        'ListVersionsResult',
        element('Name', call.bucketName) +
          element('Prefix', encode(prefix)) +
          element('KeyMarker', encode(keyMarker)) +
          element('VersionIdMarker', versionMarker) +
          next +
          element('MaxKeys', limit) +
          (delimiter === '' ? '' : element('Delimiter', encode(delimiter))) +
          element('EncodingType', encodingType) +
          element('IsTruncated', page.truncated) +
          (await mapInSlices(entries, (entry) => entryXml(call, entry, encode, owner, metadata?.get(entry)))).join(''),
      ),
    )
  }),
}

function entryXml(
  call: Call,
  entry: VersionEntry,
  encode: (text: string) => string,
  owner: string,
  metadata = '',
): string {
  if (entry.kind === 'prefix') return parent('CommonPrefixes', element('Prefix', encode(entry.prefix)))
  const shared =
    element('Key', encode(entry.key)) +
    element('VersionId', versionText(entry.versionId)) +
    element('IsLatest', entry.isLatest) +
    element('LastModified', call.listedTime(entry.modifiedMs))
  if (entry.kind === 'marker') return parent('DeleteMarker', shared + owner)
  return parent(
    'Version',
    shared +
      element('ETag', quoted(entry.etag)) +
      (entry.checksum === null
        ? ''
        : element('ChecksumAlgorithm', algorithmName(entry.checksum.algorithm)) +
          element('ChecksumType', entry.checksum.type)) +
      element('Size', entry.size) +
      element('StorageClass', entry.storageClass) +
      owner +
      metadata,
  )
}

/**
 * Leaves a noncurrent version `null` at the end of a page to the next one. If the client deleted it, its id would not
 * say where the listing goes on.
 */
function withUsableMarker(entries: VersionPage['entries']): VersionPage['entries'] {
  const last = entries.at(-1)
  const isUnusable = last !== undefined && last.kind !== 'prefix' && last.versionId === null && !last.isLatest
  return isUnusable && entries.length > 1 ? entries.slice(0, -1) : entries
}

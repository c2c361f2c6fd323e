/** Copies objects from the old store of an import. Clients that wait for the same object share one copy. */
import { AnvilError } from '../../../shared/errors.ts'
import { MAX_BLOB_BYTES } from '../../../shared/limits.ts'
import type { Bucket } from '../../directory/contract.ts'
import type { ObjectRecord } from '../../metadata/contract.ts'
import { DEFAULT_CHECKSUM } from '../assemble.ts'
import { fullObject, openBody } from '../body-writer.ts'
import type { Tags } from '../contract.ts'
import { newDataKey } from '../encryption.ts'
import type { MultipartOptions } from '../multipart.ts'
import type { Importer, SourceBody, SourceOf } from './contract.ts'
import { copyParts, fill, type CopiedObject } from './copy-parts.ts'

export class ImportCopier implements Importer {
  readonly sourceOf: SourceOf
  readonly #storageOf: (bucket: Bucket) => MultipartOptions
  readonly #running = new Map<string, Promise<number | null>>()

  constructor(sourceOf: SourceOf, storageOf: (bucket: Bucket) => MultipartOptions) {
    this.sourceOf = sourceOf
    this.#storageOf = storageOf
  }

  async isThere(bucket: Bucket, key: string): Promise<boolean> {
    return ['pending', 'unlisted'].includes(await this.#storageOf(bucket).metadata.imports.look(bucket.id, key))
  }

  bring(bucket: Bucket, key: string): Promise<number | null> {
    const name = `${bucket.id}/${key}`
    let copy = this.#running.get(name)
    if (copy === undefined) {
      copy = this.#bring(bucket, key).catch((error: unknown) => {
        // BadDigest would tell a client that its own request was wrong.
        throw AnvilError.is(error, 'BadDigest') ? new AnvilError('SourceUnavailable', `the old store has sent bytes of ${key} that do not match its ETag or checksum`, { cause: error }) : error
      }).finally(() => this.#running.delete(name))
      this.#running.set(name, copy)
    }
    return copy
  }

  async settle(bucket: Bucket, key: string): Promise<void> {
    const { imports } = this.#storageOf(bucket).metadata
    if ((await imports.look(bucket.id, key)) === 'settled') return
    if (bucket.configuration.versioning === undefined) await imports.settle(bucket.id, [key])
    else await this.bring(bucket, key)
  }

  async #bring(bucket: Bucket, key: string): Promise<number | null> {
    const options = this.#storageOf(bucket)
    const { imports } = options.metadata
    const object = { options, source: this.sourceOf(bucket), bucket, key }
    let bytes: number | null = null
    if (bucket.configuration.import?.versions === true) {
      // Copy the newest version first, because each copy becomes the oldest version of its key here.
      const versions = await object.source.versions(key)
      for (const { name, id: versionId, isDeleteMarker, modifiedMs } of versions) {
        if (isDeleteMarker) await imports.adopt({ bucketId: bucket.id, key, modifiedMs, versionId }, null, [])
        else bytes = (bytes ?? 0) + ((await copyObject({ ...object, version: name, versionId }, versions.length === 1)) ?? 0)
      }
    } else bytes = await copyObject({ ...object, version: undefined, versionId: null }, true)
    // Without versions, the copy itself has settled its key.
    if (bytes === null || bucket.configuration.versioning !== undefined) await imports.settle(bucket.id, [key])
    return bytes
  }
}

/**
 * @param isOnly whether the old store has no other version
 * @returns the number of copied bytes; null if the old store no longer has the object, or the key was copied or changed here before
 */
async function copyObject(copied: CopiedObject, isOnly: boolean): Promise<number | null> {
  const { options: { metadata }, source, bucket, key, version } = copied
  const found = await source.read(key, { version })
  if (found === null) return null
  try {
    const { object } = found
    // In a bucket without Object Lock, nobody could remove a retention or a legal hold.
    if ((object.retention !== null || object.legalHold) && !(await metadata.buckets.versions(bucket.id)).objectLock) Object.assign(object, { retention: null, legalHold: false })
    const tags = object.isTagged ? await source.tags(key, version) : {}
    // If the copy has the same parts, the ETags can be compared. In a bucket with versions, the copy may have to become an older version, and a multipart upload cannot.
    const wanted = bucket.configuration.versioning === undefined && /-([2-9]|\d\d+)$/.test(object.etag)
    const partCount = wanted ? await source.partCount(key, version) : null
    if (partCount === null && object.size <= MAX_BLOB_BYTES) return (await write(copied, found, tags)) ? object.size : null
    found.close()
    const tooLarge = new AnvilError('SourceUnavailable', `${key} has more than 5 GiB and several versions, which cannot be copied`)
    if (!isOnly) throw tooLarge
    if (await copyParts(copied, object, tags, partCount)) return object.size
    // If the key is not settled, a client has written or deleted it. Then the copy would have to become an older version.
    if (bucket.configuration.versioning !== undefined && (await metadata.imports.look(bucket.id, key)) !== 'settled') throw tooLarge
    return null
  } finally {
    found.close()
  }
}

/** The addon compares the bytes with the ETag and the checksum of the old store before anything is committed. */
async function write({ options, bucket, key, versionId }: CopiedObject, found: SourceBody, tags: Tags): Promise<boolean> {
  const { etagIsMd5, isTagged: _isTagged, checksum, ...object } = found.object
  const { dataKey, encryption } = newDataKey({ kind: 'bucket-default' }, bucket, options.keys)
  const writer = await openBody(options, { bucketId: bucket.id, dataKey, encryption: encryption.kind }, {
    contentLength: object.size, awsChunked: null, expectSha256: '', expectMd5: etagIsMd5 ? object.etag : '',
    checksum: checksum?.type === 'FULL_OBJECT' ? { algorithm: checksum.algorithm, expected: checksum.value, trailer: false } : DEFAULT_CHECKSUM,
  })
  await fill(writer, found)
  return writer.commit((written) => {
    const record: ObjectRecord = { ...object, bucketId: bucket.id, key, versionId, tags, checksum: fullObject(written.checksum), encryption, body: written.body }
    return options.metadata.imports.adopt({ bucketId: bucket.id, key, modifiedMs: object.modifiedMs, versionId }, record, written.missing)
  })
}

/**
 * Copies objects into Anvil from the S3 store that a bucket imports (the "old store"). If several requests need the
 * same object at the same time, it is copied only once.
 */
import { AnvilError } from '../../../shared/errors.ts'
import { MAX_BLOB_BYTES } from '../../../shared/limits.ts'
import type { Bucket } from '../../directory/contract.ts'
import type { ImportedKey, ObjectRecord } from '../../metadata/contract.ts'
import { DEFAULT_CHECKSUM } from '../../objects/assemble.ts'
import { fullObject, openBody } from '../../objects/body-writer.ts'
import type { Tags } from '../../objects/contract.ts'
import { newDataKey } from '../../objects/encryption.ts'
import type { MultipartOptions } from '../../objects/multipart.ts'
import { versionIdOf } from '../other-stores/remote-object.ts'
import { type Importer, OLDER_VERSION, type SourceBody, type SourceOf, type SourceVersion } from './contract.ts'
import { copyParts, encryptionOfCopy, fill, type CopiedObject } from './copy-parts.ts'

export class ImportCopier implements Importer {
  readonly sourceOf: SourceOf
  readonly #storageOf: (bucket: Bucket) => MultipartOptions
  readonly #running = new Map<string, Promise<number | null>>()

  constructor(sourceOf: SourceOf, storageOf: (bucket: Bucket) => MultipartOptions) {
    this.sourceOf = sourceOf
    this.#storageOf = storageOf
  }

  async isThere(bucket: Bucket, key: string): Promise<boolean> {
    const state = await this.#storageOf(bucket).metadata.imports.look(bucket.id, key)
    if (state === 'unlisted' && (await this.sourceOf(bucket).isAlias(key))) {
      throw new AnvilError(
        'SourceUnavailable',
        `the old store may take ${key} for another key; its list will tell, which is being read`,
      )
    }
    return state === 'pending' || state === 'unlisted'
  }

  bring(bucket: Bucket, key: string, listedEtag?: string | null): Promise<number | null> {
    const name = `${bucket.id}/${key}`
    let copy = this.#running.get(name)
    if (copy === undefined) {
      copy = this.#bring(bucket, key, listedEtag)
        .catch((error: unknown) => {
          // A client's request may be waiting for this copy. The error BadDigest would tell the client that its own
          // data was damaged, but the fault is in the old store. So report SourceUnavailable instead.
          throw AnvilError.is(error, 'BadDigest')
            ? new AnvilError(
                'SourceUnavailable',
                `the old store has sent bytes of ${key} that do not match its ETag or checksum`,
                { cause: error },
              )
            : error
        })
        .finally(() => this.#running.delete(name))
      this.#running.set(name, copy)
    }
    return copy
  }

  async settle(bucket: Bucket, key: string): Promise<void> {
    const { imports } = this.#storageOf(bucket).metadata
    if (bucket.configuration.versioning !== undefined && (await this.isThere(bucket, key)))
      await this.bring(bucket, key)
    if ((await imports.look(bucket.id, key)) !== 'settled') await imports.settle(bucket.id, [key])
  }

  markWrittenBack(bucket: Bucket, key: string): Promise<void> {
    return this.#storageOf(bucket).metadata.imports.markWrittenBack(bucket.id, key)
  }

  /**
   * Copies one key from the old store, and marks it as done ("settled"), so that it is not copied again. If the old
   * store has listed the key but cannot find the object, the reason is recorded (`giveUp`). A key that is neither
   * listed nor found stays unmarked, because the object may appear in the old store later.
   */
  async #bring(bucket: Bucket, key: string, listedEtag: string | null | undefined): Promise<number | null> {
    const options = this.#storageOf(bucket)
    const { imports } = options.metadata
    const object = { options, source: this.sourceOf(bucket), bucket, key }
    const withVersions = bucket.configuration.import?.versions === true
    // The database has a row for each key of the old store, with the ETag, size and time from its listing. The
    // comparison at the end of the import needs these values for the object that was really copied. But the row may be
    // outdated or still missing, so `found` saves them.
    // If the import copies versions, `found` does not overwrite an existing row. An earlier attempt may have copied the
    // version that the row describes, and that version then stays the current one in Anvil.
    const found = async (current: ImportedKey['current']): Promise<void> => {
      if ((current?.etag ?? null) !== listedEtag) await imports.add(bucket.id, [{ key, current }], !withVersions)
    }
    const { bytes, absent } = await (withVersions ? copyVersions(object, found) : copyCurrent(object, found))
    if (absent !== null)
      await imports.giveUp(bucket.id, key, `the old store lists ${absent}, but says that it does not have it`)
    // Mark the key as done, so that it is not copied again. This call is not needed after a successful copy into a
    // bucket without versioning, because the commit of that copy also marks the key.
    else if (bytes === null || bucket.configuration.versioning !== undefined) await imports.settle(bucket.id, [key])
    return bytes
  }
}

type CopiedKey = Omit<CopiedObject, 'version' | 'versionId'>
type Found = (current: ImportedKey['current']) => Promise<void>

interface Outcome {
  /** The number of copied bytes, or null if nothing was copied. */
  bytes: number | null
  /**
   * If the old store lists an object or version but cannot deliver it, this text names it for the error message. It is
   * null if nothing is missing.
   */
  absent: string | null
}

async function copyCurrent(copied: CopiedKey, found: Found): Promise<Outcome> {
  const body = await copied.source.read(copied.key)
  if (body === null) return { bytes: null, absent: 'the object' }
  try {
    await found(body.object)
    return { bytes: await copyObject({ ...copied, version: undefined, versionId: null }, body, true), absent: null }
  } finally {
    body.close()
  }
}

/**
 * Copies all versions and delete markers of one key. The newest is copied first, because Anvil inserts each copied
 * version as the oldest version of its key.
 */
async function copyVersions(copied: CopiedKey, found: Found): Promise<Outcome> {
  const {
    options: {
      metadata: { imports },
    },
    source,
    bucket,
    key,
  } = copied
  const versions = await historyOf(copied)
  if (versions.length === 0) return { bytes: null, absent: 'the object' }
  await found(versions[0]!.current)
  let bytes: number | null = null
  let absent: string | null = null
  for (const version of versions) {
    const { name, id: versionId, isDeleteMarker, modifiedMs } = version
    if (isDeleteMarker) {
      await imports.adopt({ bucketId: bucket.id, key, modifiedMs, versionId }, null, [])
      continue
    }
    const read = (): Promise<SourceBody | null> => source.read(key, { version: name })
    // If the old store does not find an older version, ask once more right now. There is no later chance. The end of
    // the import (comparison.ts) retries a key only if none of its versions was copied.
    const body = (await read()) ?? (version === versions[0] ? null : await read())
    if (body === null) {
      // Skip this version if the old store no longer lists it, because then somebody has just deleted it. Also skip it
      // if `absent` already names another missing version, because only the first one is reported.
      if (absent !== null || !(await source.versions(key)).some((one) => one.name === name)) continue
      // If the newest version cannot be read, copy nothing. Otherwise, an older version would permanently become the
      // current version in Anvil.
      if (version === versions[0]) return { bytes: null, absent: `the current version ${name}` }
      absent = `${OLDER_VERSION} ${name}`
      continue
    }
    // Prefer the modification time from the listing, which has milliseconds. The response header has only seconds,
    // which is too coarse to put replicated versions in the right order.
    if (Math.abs(modifiedMs - body.object.modifiedMs) < 1000) body.object.modifiedMs = modifiedMs
    bytes =
      (bytes ?? 0) +
      ((await copyObject({ ...copied, version: name, versionId }, body, versions.length === 1).finally(() =>
        body.close(),
      )) ?? 0)
  }
  return { bytes, absent }
}

/**
 * The versions of a key, the newest first. Some stores have no delete markers: a deleted object just has no latest
 * version. Such a key gets a marker, because its newest version would otherwise become the current one in Anvil.
 */
async function historyOf({ source, key }: CopiedKey): Promise<SourceVersion[]> {
  const versions = await source.versions(key)
  const [newest] = versions
  if (newest === undefined || newest.isDeleteMarker || newest.current !== null) return versions
  // A store may also fail to mark the latest version of an object that exists.
  if ((await source.head(key)) !== null) return versions
  // Each attempt must give the marker the same id, so that it is written only once.
  const name = `deleted after ${newest.name}`
  const marker = { name, id: versionIdOf(name), isDeleteMarker: true, modifiedMs: newest.modifiedMs + 1, current: null }
  return [marker, ...versions]
}

/**
 * Copies one version of an object into Anvil, either in one piece or as a multipart upload.
 * @param isOnly true if this is the only version of the key in the old store
 * @returns the number of copied bytes, or null if Anvil already has a copy or a client's change of this key
 */
async function copyObject(copied: CopiedObject, found: SourceBody, isOnly: boolean): Promise<number | null> {
  const {
    options: { metadata },
    source,
    bucket,
    key,
    version,
  } = copied
  const { object } = found
  // If the bucket in Anvil has no Object Lock, copy the object without its retention and legal hold. In such a bucket,
  // nobody could ever remove them.
  if ((object.retention !== null || object.legalHold) && !(await metadata.buckets.versions(bucket.id)).objectLock)
    Object.assign(object, { retention: null, legalHold: false })
  const tags =
    object.isTagged && bucket.configuration.import?.withoutTags !== true ? await source.tags(key, version) : {}
  // An ETag that ends in `-N` belongs to an object with N parts. Copy such an object with the same parts, so that its
  // ETag can be verified. Do not do this in a bucket with versioning: there, the copy may have to be stored as an older
  // version, and a multipart upload cannot create one.
  const wanted = bucket.configuration.versioning === undefined && /-([2-9]|\d\d+)$/.test(object.etag)
  const partCount = wanted ? await source.partCount(key, version) : null
  if (partCount === null && object.size <= MAX_BLOB_BYTES)
    return (await write(copied, found, tags)) ? object.size : null
  found.close()
  const tooLarge = new AnvilError(
    'SourceUnavailable',
    `${key} has more than 5 GiB and several versions, which cannot be copied`,
  )
  if (!isOnly) throw tooLarge
  if (await copyParts(copied, object, tags, partCount)) return object.size
  // The copy was refused, because a client has written or deleted the key meanwhile. Without versioning, the old object
  // is no longer needed. With versioning, it must be kept as an older version, but a multipart upload cannot create
  // one. So fail, unless the import has already finished with this key.
  if (bucket.configuration.versioning !== undefined && (await metadata.imports.look(bucket.id, key)) !== 'settled')
    throw tooLarge
  return null
}

/**
 * Stores a body from the old store as one object, without a multipart upload. Before the commit, the Rust addon
 * verifies the bytes against the old store's checksum, or else against the MD5 in its ETag.
 * @returns false if the copy was refused, because Anvil already has a copy or a client's change of this key
 */
async function write(
  { options, bucket, key, versionId }: CopiedObject,
  found: SourceBody,
  tags: Tags,
): Promise<boolean> {
  const { md5, hidesMd5: _hidesMd5, encryptedBy, isTagged: _isTagged, checksum, ...object } = found.object
  const { dataKey, encryption } = newDataKey(encryptionOfCopy(bucket, encryptedBy), bucket, options.keys)
  const isWhole = checksum?.type === 'FULL_OBJECT'
  const writer = await openBody(
    options,
    { bucketId: bucket.id, dataKey, encryption: encryption.kind, storageClass: object.storageClass },
    {
      contentLength: object.size,
      awsChunked: null,
      expectSha256: '',
      expectMd5: isWhole ? '' : (md5 ?? ''),
      checksum: isWhole
        ? { algorithm: checksum.algorithm, expected: checksum.value, trailer: false }
        : DEFAULT_CHECKSUM,
    },
  )
  await fill(writer, found.chunks)
  return writer.commit((written) => {
    const record: ObjectRecord = {
      ...object,
      bucketId: bucket.id,
      key,
      versionId,
      tags,
      checksum: fullObject(written.checksum),
      encryption,
      body: written.body,
    }
    return options.metadata.imports.adopt(
      { bucketId: bucket.id, key, modifiedMs: object.modifiedMs, versionId },
      record,
      written.missing,
    )
  })
}

/**
 * Wraps the object store for a bucket that is being imported from another S3 store, the "old store"
 * (docs/internals/bucket-imports.md). Each request looks for the object in Anvil first, and asks the old store only if
 * the object is missing.
 */
import { AnvilError } from '../../../shared/errors.ts'
import type { BlobId } from '../../../shared/ids.ts'
import { MIB } from '../../../shared/limits.ts'
import { comparesEtags, preconditionFailed } from '../../../shared/s3/write-condition.ts'
import { withMethods } from '../../../shared/with-methods.ts'
import type { Bucket } from '../../directory/contract.ts'
import type {
  DeleteCondition,
  MetadataPart,
  ObjectHead,
  VersionEntry,
  VersionListRequest,
  VersionPage,
  WriteCondition,
} from '../../metadata/contract.ts'
import { checkReadConditions, rangeToRead } from '../../objects/conditions.ts'
import type { GetResult, HeadRequest, HeadResult, ObjectStore } from '../../objects/contract.ts'
import { resolveRange } from '../../objects/range.ts'
import type { Importer, ImportSource, SourceObject } from './contract.ts'
import { merge, mergedListing } from './merged-listing.ts'
import { RemoteBody } from './remote-body.ts'

type Metadata = MetadataPart<{ imports: 'settle' | 'settleDeleted' | 'known' | 'list' }>

/**
 * A GET of an object that is not copied yet works in one of two ways. Up to this size, the object is copied first, and
 * then read from Anvil. A larger object is streamed from the old store to the client, and copied in the background.
 * Streaming is also used if the import copies versions, because a key may have many.
 */
const COPY_FIRST_BYTES = 8 * MIB

/** The context that `reads` and `writes` below share. `inner` is the normal object store, without the import. */
interface ImportingBucket {
  inner: ObjectStore
  bucket: Bucket
  importer: Importer
  /**
   * Returns the client for the old store. Call it only when that store is needed, because it throws if the secret key
   * for that store cannot be decrypted. Objects that are already copied must stay readable in that case.
   */
  source: () => ImportSource
  /** Whether the old store may have an object for this key that is not copied into Anvil yet. */
  isThere: (key: string) => Promise<boolean>
  /** Copies the object from the old store into Anvil. Does nothing if the key needs no copy. */
  bring: (key: string) => Promise<void>
  /** Runs `work`. If it fails because the object is not in Anvil yet, copies the object and runs `work` again. */
  withObject: <Answer>(key: string, work: () => Promise<Answer>) => Promise<Answer>
}

export function importedStore(inner: ObjectStore, bucket: Bucket, metadata: Metadata, importer: Importer): ObjectStore {
  const source = (): ImportSource => importer.sourceOf(bucket)
  const isThere = (key: string): Promise<boolean> => importer.isThere(bucket, key)
  const bring = async (key: string): Promise<void> => {
    if (await isThere(key)) await importer.bring(bucket, key)
  }
  const withObject = <Answer>(key: string, work: () => Promise<Answer>): Promise<Answer> =>
    work().catch(async (error: unknown) => {
      if (!isMissing(error)) throw error
      await bring(key)
      return work()
    })
  const importing = { inner, bucket, importer, source, isThere, bring, withObject }
  return withMethods(inner, {
    ...reads(importing),
    ...writes(importing, metadata),
    listObjects: (request) => mergedListing(metadata, source, request, () => inner.listObjects(request)),
    listVersions: (request) => listVersions(metadata, inner, request),
  })
}

function reads({ inner, bucket, importer, source, isThere, withObject }: ImportingBucket): Partial<ObjectStore> {
  /**
   * Answers a read request from Anvil by calling `work`. If the object is not in Anvil yet, either copies it and calls
   * `work` again, or answers from the old store.
   * @param copies whether a small object is copied first
   * @param remote answers the request from the old store
   */
  async function orRemote<Answer>(
    request: HeadRequest,
    work: () => Promise<Answer>,
    copies: boolean,
    remote: (object: SourceObject) => Promise<Answer> | Answer,
  ): Promise<Answer> {
    try {
      return await work()
    } catch (error) {
      if (!isMissing(error)) throw error
      // The old store has nothing left to copy for this key. But another node may have finished the copy just after
      // `work` failed, so look in Anvil once more.
      if (!(await isThere(request.key))) return work()
      const object = request.versionId === undefined ? await source().head(request.key) : null
      // Copy the object first, and then answer from Anvil, in these cases:
      // - The request names a version, or the old store no longer has the object. `bring` handles both.
      // - The request has a part number or an SSE-C key, which only Anvil's own store (`inner`) can check.
      // - The request is a GET of a small object.
      if (
        object === null ||
        request.range.kind === 'part' ||
        request.readKey !== null ||
        (copies && object.size <= COPY_FIRST_BYTES && bucket.configuration.import?.versions !== true)
      ) {
        await importer.bring(bucket, request.key)
        return work()
      }
      return remote(object)
    }
  }

  const headOf = (request: HeadRequest, object: SourceObject): HeadResult => {
    checkReadConditions(request.conditions, object.etag, object.modifiedMs, object.headers)
    const asked = rangeToRead(request, object)
    const range = asked.kind === 'part' ? { kind: 'whole' as const } : asked
    return { record: recordOf(bucket, request.key, object, {}), ...resolveRange(range, object.size), partCount: null }
  }

  return {
    headObject: (request) =>
      orRemote(
        request,
        () => inner.headObject(request),
        false,
        (object) => headOf(request, object),
      ),
    getObject: (request) =>
      orRemote<GetResult>(
        request,
        () => inner.getObject(request),
        true,
        async (object) => {
          const head = headOf(request, object)
          const body = new RemoteBody(source(), request.key, { etag: object.etag, first: head.start, end: head.end })
          await body.ready()
          // Start the copy without waiting. If it fails, the import's background task retries it and records the error.
          importer.bring(bucket, request.key).catch(() => null)
          return { ...head, body }
        },
      ),
    describeObject: (name) =>
      inner.describeObject(name).catch(async (error: unknown) => {
        if (!isMissing(error)) throw error
        const object = name.versionId === undefined && (await isThere(name.key)) ? await source().head(name.key) : null
        return object === null
          ? withObject(name.key, () => inner.describeObject(name))
          : recordOf(
              bucket,
              name.key,
              object,
              object.isTagged && bucket.configuration.import?.withoutTags !== true ? await source().tags(name.key) : {},
            )
      }),
  }
}

function writes(
  { inner, bucket, source, isThere, bring, withObject }: ImportingBucket,
  { imports }: Metadata,
): Partial<ObjectStore> {
  const hasVersions = bucket.configuration.versioning !== undefined
  const bringAll = async (keys: readonly string[]): Promise<void> => void (await Promise.all(keys.map(bring)))
  /**
   * Whether the object is missing in Anvil, but may exist in the old store. It is false for a key that a client has
   * deleted in Anvil, even if the key's older versions are still to be copied.
   */
  const isOnlyThere = async (key: string): Promise<boolean> => {
    const isHere = await inner.describeObject({ bucket, key }).then(
      () => true,
      (error: unknown) => {
        if (AnvilError.is(error, 'NoSuchKey')) return !isMissing(error)
        throw error
      },
    )
    return !isHere && isThere(key)
  }
  /**
   * Whether a write with `If-None-Match: *` must fail, because the old store has an object with this key that is not
   * copied yet.
   */
  const isTakenThere = async (key: string, { ifNoneMatch }: WriteCondition): Promise<boolean> =>
    ifNoneMatch === '*' && (await isOnlyThere(key)) && (await source().head(key)) !== null
  /**
   * Prepares a conditional write: copies the existing object from the old store, so that Anvil's own store (`inner`)
   * can check the condition. We cannot reject the request here, because other errors must be reported before a failed
   * condition. Examples are a missing copy source or a wrong part, and only `inner` detects them.
   */
  const bringForCondition = async (key: string, condition: WriteCondition): Promise<void> => {
    if (needsObject(condition) || (await isTakenThere(key, condition))) await bring(key)
  }

  return {
    async putObject(request) {
      const { key, condition, writeOffset } = request
      if (writeOffset !== undefined || needsObject(condition)) await bring(key)
      // For a PUT, a failed condition is reported before any other error. So reject the request right here, without
      // copying the existing object.
      else if (await isTakenThere(key, condition)) throw preconditionFailed('If-None-Match')
      return inner.putObject(request)
    },
    async completeUpload(request) {
      await bringForCondition(request.key, request.condition)
      return inner.completeUpload(request)
    },
    async copyObject(request) {
      await bringForCondition(request.key, request.condition)
      return inner.copyObject(request)
    },
    async deleteObject(bucketId, key, condition, version, origin) {
      if (version !== undefined || isConditional(condition)) await bring(key)
      if (!hasVersions) await imports.settleDeleted(bucket.id, [key])
      return inner.deleteObject(bucketId, key, condition, version, origin)
    },
    async deleteObjects(bucketId, requests, origin) {
      await bringAll(
        requests.filter((request) => request.version !== undefined || isConditional(request)).map(({ key }) => key),
      )
      if (!hasVersions)
        await imports.settleDeleted(
          bucket.id,
          requests.map(({ key }) => key),
        )
      return inner.deleteObjects(bucketId, requests, origin)
    },
    async renameObject(request) {
      await bringAll([request.from, request.to])
      await imports.settle(bucket.id, [request.from])
      return inner.renameObject(request)
    },
    setObjectTags: (name, tags) => withObject(name.key, () => inner.setObjectTags(name, tags)),
    setObjectAcl: (name, acl) => withObject(name.key, () => inner.setObjectAcl(name, acl)),
    setRetention: (name, retention, bypass) => withObject(name.key, () => inner.setRetention(name, retention, bypass)),
    updateReplica: (update) => withObject(update.key, () => inner.updateReplica(update)),
    setLegalHold: (name, legalHold) => withObject(name.key, () => inner.setLegalHold(name, legalHold)),
  }
}

/**
 * Whether an error means that Anvil does not have the object, so that the old store should be asked. It is false for a
 * key with a delete marker, because a client has deleted that object in Anvil.
 */
const isMissing = (error: unknown): boolean =>
  (AnvilError.is(error, 'NoSuchKey') && error.details['deleteMarker'] === undefined) ||
  AnvilError.is(error, 'NoSuchVersion')

/** Whether the commit can decide the condition only if the existing object is in Anvil. */
const needsObject = (condition: WriteCondition): boolean => condition.ifMatch !== undefined || comparesEtags(condition)

const isConditional = ({ ifMatch, ifSize, ifModifiedMs }: DeleteCondition): boolean =>
  ifMatch !== undefined || ifSize !== undefined || ifModifiedMs !== undefined

/** Builds Anvil's metadata record for an object that is still only in the old store. `body` is only a placeholder. */
const recordOf = (
  bucket: Bucket,
  key: string,
  { md5: _md5, hidesMd5: _hidesMd5, encryptedBy: _encryptedBy, isTagged: _isTagged, ...object }: SourceObject,
  tags: Record<string, string>,
): ObjectHead => ({
  ...object,
  bucketId: bucket.id,
  key,
  versionId: bucket.configuration.import?.versions === true ? object.versionId : null,
  tags,
  encryption: { kind: 'none' },
  body: { kind: 'inline', blobId: '' as BlobId },
})

/**
 * Lists the versions in a bucket during an import. An object that is not copied yet appears with a single version, even
 * if the old store has more.
 */
async function listVersions(
  { imports }: Metadata,
  inner: ObjectStore,
  request: VersionListRequest,
): Promise<VersionPage> {
  const { bucketId, prefix, delimiter, keyAfter, limit } = request
  const { entries, truncated } = await imports.list({ bucketId, prefix, delimiter, after: keyAfter, limit })
  const pending = entries.map((entry): VersionEntry =>
    entry.kind === 'prefix' ? entry : { ...entry, kind: 'version', versionId: null, isLatest: true },
  )
  return merge(await inner.listVersions(request), { entries: pending, truncated }, limit)
}

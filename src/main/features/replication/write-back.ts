/**
 * Sends changes to the old store of an import, so that clients can go back to that store
 * (docs/internals/bucket-imports.md). Replication rules are for new versions and delete markers. The old store gets
 * everything that changes which object clients read, also from buckets without versions.
 */
import { newVersionId, type VersionId } from '../../../shared/ids.ts'
import type { Bucket } from '../../directory/contract.ts'
import type { ObjectEvent, ObjectHead } from '../../metadata/contract.ts'
import type { ObjectStore } from '../../objects/contract.ts'
import type { Importer } from '../imports/contract.ts'
import type { ReplicaTarget } from './contract.ts'
import { count, type Progress } from '../../tasks/background.ts'
import { reading, unlessGone } from './read-object.ts'

export interface WriteBackOptions {
  bucket: Bucket
  /** The store that has the objects of the bucket. */
  store: ObjectStore
  importer: Pick<Importer, 'settle'>
  target: ReplicaTarget
}

/**
 * @returns UNSENT if nobody but the client can read the object (SSE-C)
 * @throws Error if the old store does not accept the change. The change must then stay in the queue, so that the
 *   operator sees that it is missing there.
 */
export async function writeBack(
  { bucket, store, importer, target }: WriteBackOptions,
  { kind, key, versionId, etag, timeMs }: ObjectEvent,
  progress: Progress,
  signal: AbortSignal,
): Promise<'UNSENT' | null> {
  // Settle the key first. Otherwise the import could copy this change back from the old store.
  if (bucket.configuration.import !== undefined) await importer.settle(bucket, key)
  const hasVersions = bucket.configuration.versioning !== undefined
  const find = (id?: VersionId | null): Promise<ObjectHead | null> =>
    unlessGone(() => store.describeObject({ bucket, key, ...(id === undefined ? {} : { versionId: id }) }))
  const changed = (what: string, refusal: string | null): void => {
    if (refusal !== null) throw new Error(refusal)
    count(progress, what)
  }
  /** @param changes what is different in the old store */
  const put = async (object: ObjectHead, changes: Partial<ObjectHead> = {}): Promise<'UNSENT' | null> => {
    if (object.encryption.kind === 'c') return 'UNSENT'
    await unlessGone(async () =>
      changed(
        'objects',
        await target.put({ object: { ...object, ...changes }, rule: {}, read: reading(store, bucket, object, signal) }),
      ),
    )
    return null
  }
  switch (kind) {
    case 'put':
    case 'post':
    case 'copy':
    case 'complete': {
      const object = await find(hasVersions ? versionId : undefined)
      // An object that was replaced is not sent. A later change sends the new one. Times cannot tell this: a renamed
      // object keeps its time, which may be that of the old store's clock.
      return object !== null && (hasVersions || object.etag === etag) ? put(object) : null
    }
    case 'tags': {
      const object = await find()
      // Other stores do not know the ids of versions, so only the current object gets its new tags.
      if (object === null || object.versionId !== versionId) return null
      if (object.encryption.kind === 'c') return 'UNSENT'
      changed('tags', await target.setTags({ ...object, versionId: null }))
      return null
    }
    case 'deleteMarker':
    case 'expireMarker':
      if ((await find()) === null)
        changed('delete markers', await target.markDeleted(key, { versionId, modifiedMs: timeMs }))
      return null
    case 'delete':
    case 'expire': {
      // A lifecycle rule has deleted an older version. Clients still read the same object.
      if (kind === 'expire' && hasVersions) return null
      const object = await find()
      // Use a new version id. The old store already has versions with the old ids, and another Anvil ignores a version
      // whose id it already has.
      const newest = { versionId: newVersionId(), modifiedMs: timeMs }
      if (object === null) changed('delete markers', await target.markDeleted(key, newest))
      if (object === null || !hasVersions) return null
      // The deleted version may have been newer than this object. Now this object is the current one, so the old store
      // needs it.
      if (!(await target.has(object))) return put(object, newest)
      changed('tags', await target.setTags({ ...object, versionId: null }))
      return null
    }
    // Only notification targets get test events.
    case 'test':
      return null
  }
}

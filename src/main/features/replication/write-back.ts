/**
 * Write-back: sends changes to the old store of an import, so that clients can switch back to that store
 * (docs/internals/bucket-imports.md). Replication rules send only new versions and delete markers. Write-back sends
 * every change of a key's current object, and also works for buckets without versioning.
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
  /** Anvil's own object store for this bucket, from which the changed objects are read. */
  store: ObjectStore
  importer: Pick<Importer, 'settle' | 'markWrittenBack'>
  target: ReplicaTarget
}

/**
 * Sends one change to the old store.
 * @returns UNSENT if the object uses SSE-C, so that Anvil cannot read it. Otherwise null
 * @throws Error if the old store does not accept the change. The change then stays in the queue, where the operator can
 * see it
 */
export async function writeBack(
  { bucket, store, importer, target }: WriteBackOptions,
  { kind, key, versionId, etag, timeMs }: ObjectEvent,
  progress: Progress,
  signal: AbortSignal,
): Promise<'UNSENT' | null> {
  const isImporting = bucket.configuration.import !== undefined
  // First mark the key as done ("settled"), so that the running import never copies it again. Otherwise the import
  // could find the change that we are about to send in the old store, and copy it back into Anvil.
  if (isImporting) await importer.settle(bucket, key)
  const hasVersions = bucket.configuration.versioning !== undefined
  const find = (id?: VersionId | null): Promise<ObjectHead | null> =>
    unlessGone(() => store.describeObject({ bucket, key, ...(id === undefined ? {} : { versionId: id }) }))
  const changed = (what: string, refusal: string | null): void => {
    if (refusal !== null) throw new Error(refusal)
    count(progress, what)
  }
  /** Sends an object to the old store. @param changes fields to override in the object that is sent */
  const put = async (object: ObjectHead, changes: Partial<ObjectHead> = {}): Promise<'UNSENT' | null> => {
    if (object.encryption.kind === 'c') return 'UNSENT'
    if (isImporting) await importer.markWrittenBack(bucket, key)
    await unlessGone(async () =>
      changed(
        'objects',
        await target.put({ object: { ...object, ...changes }, rule: {}, read: reading(store, bucket, object, signal) }),
      ),
    )
    return null
  }
  const markDeleted = async (marker: Pick<ObjectHead, 'versionId' | 'modifiedMs'>): Promise<void> => {
    if (isImporting) await importer.markWrittenBack(bucket, key)
    changed('delete markers', await target.markDeleted(key, marker))
  }
  switch (kind) {
    case 'put':
    case 'post':
    case 'copy':
    case 'complete': {
      const object = await find(hasVersions ? versionId : undefined)
      // Without versioning, skip an object that has been overwritten, because a later event sends the new one. Detect
      // this by the ETag. The modification time is not reliable, because a renamed object keeps its old time.
      return object !== null && (hasVersions || object.etag === etag) ? put(object) : null
    }
    case 'tags': {
      const object = await find()
      // Send the tags only if they belong to the current version. The old store does not know our version ids, so we
      // cannot change the tags of an older version there.
      if (object === null || object.versionId !== versionId) return null
      if (object.encryption.kind === 'c') return 'UNSENT'
      changed('tags', await target.setTags({ ...object, versionId: null }))
      return null
    }
    case 'deleteMarker':
    case 'expireMarker':
      if ((await find()) === null) await markDeleted({ versionId, modifiedMs: timeMs })
      return null
    case 'delete':
    case 'expire': {
      // With versioning, `expire` removes only a noncurrent version. The current object is unchanged, so there is
      // nothing to send.
      if (kind === 'expire' && hasVersions) return null
      const object = await find()
      // Send the change under a new version id. If the old store is Anvil too, it would ignore a version whose id it
      // already has.
      const newest = { versionId: newVersionId(), modifiedMs: timeMs }
      if (object === null) await markDeleted(newest)
      if (object === null || !hasVersions) return null
      // Deleting the newest version has made this older version current again. Send it, unless it is already current in
      // the old store.
      if (!(await target.has(object))) return put(object, newest)
      changed('tags', await target.setTags({ ...object, versionId: null }))
      return null
    }
    // A test event is only for notification targets, so there is nothing to send to the old store.
    case 'test':
      return null
  }
}

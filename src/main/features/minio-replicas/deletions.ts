/** The requests with which MinIO sends a delete marker, or removes a version. Without a version id, they are ordinary. */
import { emptyAnswer } from '../../gateway/http/answer.ts'
import { deleteObject } from '../../gateway/operations/delete-object.ts'
import { replicaOrigin } from '../../gateway/operations/event-origin.ts'
import { nullIfMissing } from '../../gateway/operations/object-answer.ts'
import type { Operation } from '../../gateway/operations/operation.ts'
import { versionText } from '../../gateway/request/version-id.ts'
import { invalidRequest } from '../../s3/errors.ts'
import { isTrial, replicatedVersion, TRIAL } from './checks.ts'
import { modifiedOf } from './headers.ts'

/** The version id is that of the new marker. Nothing is removed, so the caller needs no s3:DeleteObjectVersion. */
export const putReplicaMarker: Operation<'PutReplicaMarker'> = {
  name: 'PutReplicaMarker',
  access: 's3:DeleteObject',
  versionAccess: 's3:DeleteObject',
  plan(call) {
    if (isTrial(call)) return TRIAL
    if (call.versionId === undefined) return deleteObject.plan!(call)
    const { bucket, key } = call
    const versionId = replicatedVersion(call)
    const { modifiedMs, nanos } = modifiedOf(call)
    return {
      does: { isReplica: true },
      // Policies must also allow the DeleteObject that has the same effect, which names no version.
      also: [{ action: 's3:DeleteObject', bucket, key }],
      async run() {
        const marker = { versionId, modifiedMs, times: { nanos } }
        const isNew = await call.store.replicateMarker(bucket.id, key, marker, replicaOrigin(call))
        if (!isNew && (await call.store.describeObject(call).catch(nullIfMissing)) !== null)
          throw invalidRequest('The bucket has an object with the version id of this delete marker.')
        return emptyAnswer(204, [
          ['x-amz-version-id', versionText(versionId)],
          ['x-amz-delete-marker', 'true'],
        ])
      },
    }
  },
}

export const deleteReplica: Operation<'DeleteReplica'> = {
  name: 'DeleteReplica',
  access: 's3:DeleteObject',
  versionAccess: 's3:DeleteObjectVersion',
  plan(call) {
    if (isTrial(call)) return TRIAL
    if (call.versionId === undefined) return deleteObject.plan!(call)
    const version = { id: replicatedVersion(call), bypassGovernance: false }
    return {
      does: { isReplica: true },
      async run() {
        await call.store.deleteObject(call.bucket.id, call.key, {}, version, replicaOrigin(call))
        return emptyAnswer(204, [['x-amz-version-id', versionText(version.id)]])
      },
    }
  },
}

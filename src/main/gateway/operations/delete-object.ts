import { notImplemented } from '../../s3/errors.ts'
import { emptyAnswer } from '../http/answer.ts'
import { parseDeleteCondition } from '../request/conditions.ts'
import { versionText } from '../request/version-id.ts'
import { changeOrigin, replicaOrigin } from './event-origin.ts'
import { bypassesGovernance } from './object-lock.ts'
import type { Operation } from './operation.ts'
import { replicaOf } from './replica.ts'

const FORCE_HEADER = 'x-minio-force-delete'

/**
 * DeleteObject. Deleting a missing key is not an error.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObject.html
 */
export const deleteObject: Operation = {
  name: 'DeleteObject',
  access: 's3:DeleteObject',
  versionAccess: 's3:DeleteObjectVersion',
  plan(call) {
    const { bucket, key, versionId } = call
    const replica = versionId === undefined ? replicaOf(call) : undefined
    const condition = parseDeleteCondition(call.headers)
    return {
      does: { condition: { ifMatch: condition.ifMatch }, isReplica: replica !== undefined },
      async run() {
        // With this header, MinIO deletes all keys and versions below the key. Status 204 would claim that.
        if (/^(1|t|true)$/i.test(call.headers.get(FORCE_HEADER) ?? '')) throw notImplemented(FORCE_HEADER)
        if (replica !== undefined && replica.versionId !== null) {
          await call.store.replicateMarker(bucket.id, key, replica, replicaOrigin(call))
          return emptyAnswer(204, [
            ['x-amz-version-id', replica.versionId],
            ['x-amz-delete-marker', 'true'],
          ])
        }
        const named =
          versionId === undefined
            ? undefined
            : { id: versionId, bypassGovernance: bypassesGovernance(call, call.intent) }
        const { version } = await call.store.deleteObject(
          bucket.id,
          key,
          condition,
          named,
          replica === undefined ? changeOrigin(call) : replicaOrigin(call),
        )
        if (version === undefined) return emptyAnswer(204)
        return emptyAnswer(204, [
          ['x-amz-version-id', versionText(version.id)],
          ...(version.isDeleteMarker ? [['x-amz-delete-marker', 'true'] as [string, string]] : []),
        ])
      },
    }
  },
}

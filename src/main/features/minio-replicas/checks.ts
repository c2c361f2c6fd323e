/** What a request of MinIO's replication must fulfil, besides the permissions of its operation. */
import type { VersionId } from '../../../shared/ids.ts'
import type { S3Action } from '../../access/index.ts'
import type { Call, Plan } from '../../gateway/operations/operation.ts'
import { refuseConditions } from '../../gateway/operations/replica.ts'
import type { Intent } from '../../gateway/permissions/intent.ts'
import type { SourceTimes } from '../../metadata/contract.ts'
import type { Tags, VersionLock } from '../../objects/contract.ts'
import { accessDenied, invalidRequest, S3Error } from '../../s3/errors.ts'

/** @throws S3Error AccessDenied, InvalidRequest */
export function checkReplication(call: Call): void {
  // A signature need not cover MinIO's headers, so the holder of a presigned URL could add them.
  if (call.authentication.authType !== 'REST-HEADER')
    throw accessDenied('A replica needs a signature in the Authorization header.')
  refuseConditions(call)
  if (call.bucket.configuration.versioning === undefined)
    throw invalidRequest('Enable the versioning of the bucket before MinIO replicates to it.')
}

/** Checks a request whose route has a version id, and returns that id. @throws S3Error */
export function replicatedVersion(call: Call): VersionId | null {
  checkReplication(call)
  return call.versionId ?? null
}

/**
 * Lists what the caller must be allowed so that the request may change a version that is here already. These are the
 * permissions of the operations that make the same changes.
 */
export function changesOf(
  { bucket, key, versionId }: Call,
  times: SourceTimes,
  tags: Tags,
  lock: VersionLock | undefined,
): Intent[] {
  const change = (action: S3Action, timeUs: number | undefined, details: Partial<Intent>): Intent[] =>
    timeUs === undefined ? [] : [{ action, bucket, key, versionId, ...details }]
  return [
    ...change('s3:PutObjectVersionTagging', times.tagsUs, { tags }),
    ...change('s3:PutObjectRetention', times.retentionUs, { retention: lock?.retention ?? undefined }),
    ...change('s3:PutObjectLegalHold', times.legalHoldUs, { legalHold: lock?.legalHold }),
  ]
}

/** Whether MinIO only tries its permissions with this request. */
export const isTrial = ({ headers }: Call): boolean => headers.has('x-minio-source-replication-check')

/** Changes nothing. MinIO takes this error for a success. */
export const TRIAL: Plan = {
  does: { isReplica: true },
  run: () => Promise.reject(new S3Error('ReplicationPermissionCheck', 400, 'The request is allowed, and was not run.')),
}

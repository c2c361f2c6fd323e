/**
 * An intent describes what a request will do to one bucket or object, after its operation has parsed the request.
 * Permission checks use the intent, and never the raw headers. So a header that the operation ignores cannot satisfy a
 * policy's condition, and a header that the operation obeys is always checked.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html
 */
import type { ObjectOwnership } from '../../../shared/s3/acl.ts'
import type { VersionId } from '../../../shared/ids.ts'
import type { S3Action } from '../../access/index.ts'
import type { Bucket } from '../../directory/contract.ts'
import { comparesEtags } from '../../../shared/s3/write-condition.ts'
import type { Retention, WriteCondition } from '../../metadata/contract.ts'
import type { Tags } from '../../objects/contract.ts'

/**
 * A bucket as permission checks see it. Only the name and the tenant are always present. The other fields are missing
 * if the bucket was not looked up, as in CreateBucket.
 */
export type AccessedBucket = Pick<Bucket, 'name' | 'tenantId'> & Partial<Bucket>

export interface Intent extends Details {
  action: S3Action
  bucket: AccessedBucket
  /** The key of the object. It is absent for actions on a bucket. */
  key?: string
  /** The version that the request names. It is null for S3's `null` version, and absent if none is named. */
  versionId?: VersionId | null
}

export interface Details extends Settings {
  listing?: { prefix?: string; delimiter?: string; maxKeys?: number }
  condition?: WriteCondition
  /**
   * Set only for writes. It is true if this request creates the object, and false for CreateMultipartUpload and for the
   * parts of an upload.
   */
  createsObject?: boolean
  copy?: { source: string; metadataDirective?: string }
  isReplica?: boolean
  /** If true, a statement that withholds a resource also withholds it in any other case. */
  withholdsAnyCase?: boolean
  newBucket?: { ownership?: ObjectOwnership; objectLock: boolean }
  /**
   * Looks up the settings, such as tags and ACL, that the request inherits from its multipart upload or its source
   * object. It is called only if the request would be refused without these settings. The result may list the same
   * settings twice: with and without default values (stored-settings.ts). It is enough if the policies allow one form.
   */
  inherited?: () => Promise<readonly Settings[]>
}

/** The settings that a request asks for on an object or a bucket. A field is absent if it is not asked for. */
export interface Settings {
  tags?: Tags
  acl?: AclSetting
  retention?: Retention
  legalHold?: boolean
  encryption?: { kind: 's3' | 'c' } | { kind: 'kms'; key?: string }
  storageClass?: string
  redirectLocation?: string
}

export interface AclSetting {
  /** The names of the canned ACLs (such as `public-read`) that are equal to this ACL. */
  canned: readonly string[]
  /** If the ACL is not a canned one: its grantees, by the name of their `x-amz-grant-*` header. */
  grants: Readonly<Record<string, string>>
  /** Whether the ACL grants access only to the owners of the object and the bucket. */
  isPrivate: boolean
}

/**
 * Returns a copy of the intent with `details` added. The fields are listed one by one, so that all results have the
 * same hidden class in V8, which is faster. A spread would give them different classes.
 */
export const withDetails = (
  { action, bucket, key, versionId }: Intent,
  details: Details,
): Intent & Record<keyof Intent, unknown> => ({
  action,
  bucket,
  key,
  versionId,
  listing: details.listing,
  condition: details.condition,
  createsObject: details.createsObject,
  copy: details.copy,
  isReplica: details.isReplica,
  withholdsAnyCase: details.withholdsAnyCase,
  newBucket: details.newBucket,
  inherited: details.inherited,
  tags: details.tags,
  acl: details.acl,
  retention: details.retention,
  legalHold: details.legalHold,
  encryption: details.encryption,
  storageClass: details.storageClass,
  redirectLocation: details.redirectLocation,
})

/** One action that the caller must be allowed, for the request to succeed. */
export interface Need {
  intent: Intent
  /**
   * If true, the action needs no Allow statement, and only an explicit Deny refuses it. This is used when a request
   * only asks for a default value. For example, many clients always ask for a private ACL.
   */
  unlessDenied: boolean
}

/** Lists the actions that an intent needs: its main action, and one for each extra, such as setting tags or an ACL. */
export function needsOf(intent: Intent): Need[] {
  const { action, bucket, key, tags, acl, retention, legalHold, condition, isReplica, newBucket } = intent
  const needs: Need[] = [{ intent, unlessDenied: false }]
  const hasTags = tags !== undefined && Object.keys(tags).length > 0
  if (action === 's3:PutObject') {
    if (hasTags) needs.push(further(intent, 's3:PutObjectTagging'))
    if (acl !== undefined) needs.push(further(intent, 's3:PutObjectAcl', acl.isPrivate))
    if (retention !== undefined) needs.push(further(intent, 's3:PutObjectRetention'))
    if (legalHold !== undefined) needs.push(further(intent, 's3:PutObjectLegalHold', !legalHold))
  }
  if (newBucket !== undefined) {
    if (hasTags) needs.push(further(intent, 's3:TagResource'))
    if (acl !== undefined && !acl.isPrivate) needs.push(further(intent, 's3:PutBucketAcl'))
    if (newBucket.ownership !== undefined) needs.push(further(intent, 's3:PutBucketOwnershipControls'))
    if (newBucket.objectLock) {
      needs.push(further(intent, 's3:PutBucketObjectLockConfiguration'))
      needs.push(further(intent, 's3:PutBucketVersioning'))
    }
  }
  if (isReplica === true)
    needs.push(further(intent, action === 's3:PutObject' ? 's3:ReplicateObject' : 's3:ReplicateDelete'))
  // A condition with an ETag needs read permission. Its result reveals whether the object has this ETag, so a caller
  // could use it to test guesses of the content.
  if (condition !== undefined && comparesEtags(condition)) {
    needs.push({ intent: { action: 's3:GetObject', bucket, key }, unlessDenied: false })
  }
  return needs
}

const further = (intent: Intent, action: S3Action, unlessDenied = false): Need => ({
  intent: { ...intent, action },
  unlessDenied,
})

/**
 * Chooses the action to check: `ofVersion` if the request names a version, and otherwise `current`. In a bucket without
 * versioning, the id `null` means the current object. Any other id counts as a version even there, because the cached
 * bucket may not show yet that versioning was enabled.
 */
export const actionOn = (
  { configuration }: AccessedBucket,
  versionId: VersionId | null | undefined,
  current: S3Action,
  ofVersion: S3Action,
): S3Action =>
  versionId === undefined || (versionId === null && configuration?.versioning === undefined) ? current : ofVersion

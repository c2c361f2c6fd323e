/**
 * Decides between the actions that are due for one version. The task that deletes and the task that moves both ask here,
 * so it does not matter which of them comes first.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/lifecycle-conflicts.html
 */
import { daysAgoMs, dueClasses, expirationOf, matchesFilter, type LifecycleRule } from '../../../shared/s3/lifecycle.ts'
import { STORAGE_CLASSES, type StorageClass } from '../../../shared/s3/storage-classes.ts'
import type { BucketVersions, ExpiringVersion, ObjectHead } from '../../metadata/contract.ts'

export interface RuledBucket {
  /** The rules that are enabled. */
  rules: readonly LifecycleRule[]
  versioning: BucketVersions['versioning']
  /** The defined classes, in the order of STORAGE_CLASSES. */
  classes: readonly StorageClass[]
  nowMs: number
  dayMs: number
}

const TIERING = 'INTELLIGENT_TIERING'

/**
 * The class to which a version must move now, or null. That may be its own class, if its bytes can still lie with those
 * of STANDARD.
 * @param version null for the current version
 */
export function dueTransition(bucket: RuledBucket, object: ObjectHead, version: ExpiringVersion | null): string | null {
  if (isDeletedForGood(bucket, object, version)) return null
  const due = dueClasses(bucket.rules, object, version, bucket.nowMs, bucket.dayMs)
  for (const name of STORAGE_CLASSES.slice(0, STORAGE_CLASSES.indexOf(object.storageClass))) due.delete(name)
  // The last class wins. But INTELLIGENT_TIERING gives way only to a class that is due on a later day.
  const tieringMs = bucket.classes.some(({ name }) => name === TIERING) ? due.get(TIERING) : undefined
  const target = bucket.classes.findLast(
    ({ name }) => due.has(name) && (name === TIERING || due.get(name)! > (tieringMs ?? -Infinity)),
  )
  if (target === undefined) return null
  return target.name === object.storageClass && object.modifiedMs >= target.definedMs ? null : target.name
}

/** Whether a rule now removes the version itself, and does not only put a delete marker above it. */
function isDeletedForGood(
  { rules, versioning, nowMs, dayMs }: RuledBucket,
  object: ObjectHead,
  version: ExpiringVersion | null,
): boolean {
  if (version !== null) {
    const isLocked = object.legalHold || (object.retention?.untilMs ?? 0) > nowMs
    return !isLocked && rules.some((rule) => expires(rule, version, (days) => daysAgoMs(days, nowMs, dayMs)))
  }
  // While versioning is suspended, a delete marker replaces the `null` version.
  const isKept = versioning === 'Enabled' || object.versionId !== null
  return !isKept && (expirationOf(rules, object, dayMs)?.atMs ?? Infinity) <= nowMs
}

/**
 * Whether a version has expired under a lifecycle rule. This applies to noncurrent versions, and to a delete marker
 * that is the only version of its key.
 */
export function expires(
  { filter, noncurrent, expiration }: LifecycleRule,
  version: ExpiringVersion,
  ago: (days: number) => number,
): boolean {
  const { noncurrentSinceMs, newerNoncurrent, isOnlyVersion, modifiedMs } = version
  if (!matchesFilter(filter, version)) return false
  if (noncurrentSinceMs !== null)
    return (
      noncurrent !== undefined && noncurrentSinceMs <= ago(noncurrent.days) && newerNoncurrent >= (noncurrent.keep ?? 0)
    )
  return (
    isOnlyVersion &&
    (expiration?.deleteMarkers === true || (expiration?.days !== undefined && modifiedMs <= ago(expiration.days)))
  )
}

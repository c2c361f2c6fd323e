/**
 * Types for imports. An import copies the objects of another S3 store, the "old store", into a bucket
 * (docs/internals/bucket-imports.md).
 */
import type { BucketId, VersionId } from '../../../shared/ids.ts'
import type { ListPage, ListRequest, MissingShard, ObjectRecord } from '../model.ts'

export type ImportPhase = 'listing' | 'copying' | 'comparing' | 'ended'

/** The state of an import, for operators. */
export interface ImportReport {
  /** What the import is doing now, or why it is blocked. */
  now?: string
  /** The total of the objects in the old store's listing. */
  listed?: { objects: number; bytes: number }
  /** The total of the objects that are still to be copied. */
  left?: { objects: number; bytes: number }
  bytesPerSecond?: number
  compared?: ImportComparison
  /** The objects of the old store whose keys are invalid in Anvil. */
  refused?: { objects: number; examples: string[] }
  /**
   * With `--write-back`, clients' changes are also sent to the old store. These changes could not be sent, because only
   * the clients have the objects' encryption keys (SSE-C).
   */
  unsent?: UnsentChanges
}

export interface UnsentChanges {
  changes: number
  /** Some keys of the affected objects. */
  examples: string[]
}

/**
 * The result of comparing the source of an import (the old store) with the bucket. The numbers count objects of the old
 * store.
 */
export interface ImportComparison {
  equal: number
  /** How many objects clients have written or deleted in Anvil. */
  changedHere: number
  /** How many objects changed in the old store after they were copied. */
  changedThere: number
  /** Some keys of objects that have changed in the old store. */
  examples: string[]
  /** How many objects are missing in Anvil, or lack some of their versions. The field is absent if there are none. */
  missing?: number
}

/** A key whose object in Anvil differs from the object in the old store. */
export interface ImportDifference {
  key: string
  /**
   * The kind of the difference:
   * - `impossible`: the key is invalid in Anvil.
   * - `unreadable`: the old store lists the object or one of its versions, but does not find it when it is read.
   * - `refused`: the last attempt to copy the object failed.
   * - `changed`: the object changed in the old store after it was copied.
   * - `unconfirmed`: a multipart object was copied, but the ETag computed from its parts differs from the old store's
   *   ETag. A second read returned the same bytes, so this alone is no failure.
   */
  kind: 'impossible' | 'unreadable' | 'refused' | 'changed' | 'unconfirmed'
  reason: string
}

/** What is known about one key of an import. The import's last phase compares this with the old store's listing. */
export interface ComparedKey {
  /** The ETag that the old store had when the key was copied. Before the copy, it is the ETag that was first seen. */
  listed: string | null
  here: { etag: string; size: number; modifiedMs: number } | null
  /** Whether the object in Anvil is a copy of the listed object. */
  isCopy: boolean
  /** Whether write-back may have replaced or deleted the object in the old store. */
  isWrittenBack: boolean
  /**
   * `pending`: the key is still to be copied. `settled`: nothing more is copied to it. `unknown`: the import has no
   * record of the key, neither from the old store's listing nor from a client's request.
   */
  state: 'unknown' | 'pending' | 'settled'
  /** Why the import gave up on this key, or null if it did not. */
  givenUp: string | null
}

export interface ImportProgress {
  phase: ImportPhase
  /** The old store's continuation token, at which the listing or the comparison resumes. */
  place: string
  report: ImportReport
}

/** A key in the listing of the old store, from which the import copies. */
export interface ImportedKey {
  key: string
  /** The current object, or null if the old store has only older versions of the key. */
  current: { size: number; etag: string; modifiedMs: number; storageClass: string } | null
}

export interface PendingKey {
  key: string
  /** The ETag of the current object, or null if the old store has only older versions of the key. */
  etag: string | null
  size: number
  /** Whether a client has written the key in Anvil. Then nothing needs to be copied. */
  isHere: boolean
  /** Whether the last attempt to copy the key failed. */
  hasFailed: boolean
}

/** The key and version id of an object from another store, and the time when it was written there. */
export interface AdoptedName {
  bucketId: BucketId
  key: string
  modifiedMs: number
  /** The version id. It is null in buckets without versions, and for the `null` version. */
  versionId: VersionId | null
}

export interface ImportTable {
  /** Begins or resumes the import with this id. The state of an earlier import of the bucket is deleted. */
  begin(bucketId: BucketId, importId: string): Promise<ImportProgress>
  /** The progress of all imports, by bucket. */
  progress(): Promise<Map<BucketId, ImportProgress>>
  note(bucketId: BucketId, importId: string, progress: ImportProgress): Promise<void>
  /**
   * Saves a page of the old store's listing as keys to copy. Known keys do not change, unless `isRead` is set.
   * @param isRead true if the objects are about to be copied. Their size, ETag and time then replace the stored values,
   * except for keys that the import has finished with (see `settle`). @default false
   */
  add(bucketId: BucketId, keys: readonly ImportedKey[], isRead?: boolean): Promise<void>
  /**
   * Returns whether a key is still to be copied. `absent` means that the old store does not have the key. `unlisted`
   * means that the listing is incomplete, so the caller must ask the old store.
   */
  look(bucketId: BucketId, key: string): Promise<'pending' | 'settled' | 'absent' | 'unlisted'>
  /** Marks keys as settled: the import copies nothing to them any more. Waits for copies that are being committed. */
  settle(bucketId: BucketId, keys: readonly string[]): Promise<void>
  /** Records that write-back is about to replace or delete a settled key in the old store. */
  markWrittenBack(bucketId: BucketId, key: string): Promise<void>
  /**
   * Stops trying to copy a key, because the old store lists its object but cannot find it. The comparison at the end of
   * the import checks the key again.
   */
  giveUp(bucketId: BucketId, key: string, reason: string): Promise<void>
  /** Undoes `giveUp`, unless a client has deleted the key since. Returns whether the key is pending again. */
  reopen(bucketId: BucketId, key: string): Promise<boolean>
  /**
   * Marks keys that a client deletes as settled, so that the import does not bring them back. If the bucket sends its
   * changes to the old store (`--write-back`), keys that were never copied are also queued for deletion there.
   */
  settleDeleted(bucketId: BucketId, keys: readonly string[]): Promise<void>
  /**
   * Returns those of `keys` that the import has finished with, or that have versions in Anvil. For these keys, listings
   * must not show the objects of the old store.
   */
  known(bucketId: BucketId, keys: readonly string[]): Promise<Set<string>>
  /**
   * Lists the objects that are still to be copied, with prefixes and pages as in the listing of a bucket. `complete` is
   * false until the list of the old store has been read to its end.
   */
  list(request: ListRequest): Promise<ListPage & { complete: boolean }>
  pending(bucketId: BucketId, after: string, limit: number): Promise<PendingKey[]>
  left(bucketId: BucketId): Promise<{ objects: number; bytes: number }>
  noteFailure(bucketId: BucketId, key: string, failure: string): Promise<void>
  /**
   * Adds changes that could not be sent back to the old store to `report.unsent`. `keys` has the key of each change.
   * This also works after the import has ended.
   */
  noteUnsent(bucketId: BucketId, keys: readonly string[]): Promise<void>
  /** Records objects that differ between Anvil and the old store. Only the latest difference of each key is kept. */
  noteDifferences(bucketId: BucketId, differences: readonly ImportDifference[]): Promise<void>
  /** Deletes the findings of the last comparison. Call this before the next comparison begins. */
  forgetCompared(bucketId: BucketId): Promise<void>
  /** Adds the keys that could not be copied to the list of `differences`, which is kept after the import has ended. */
  keepFailures(bucketId: BucketId): Promise<void>
  /**
   * Yields all keys that differ between Anvil and the old store, in pages. While the import runs, these include the
   * keys that could not be copied yet.
   */
  differences(bucketId: BucketId): AsyncIterable<ImportDifference[]>
  /** Counts the keys that could not be copied, and returns the first one with its error. */
  failures(bucketId: BucketId): Promise<{ objects: number; first: { key: string; failure: string } | null }>
  /**
   * Writes an object that an import has copied, or a delete marker if `record` is null. In buckets with versions, it
   * becomes the oldest version of its key. @returns false if the key is settled (see `settle`), or a client has written
   * it
   */
  adopt(name: AdoptedName, record: ObjectRecord | null, missing: MissingShard[]): Promise<boolean>
  compare(bucketId: BucketId, keys: readonly string[]): Promise<Map<string, ComparedKey>>
}

/** Types for buckets that take over the objects of another S3 store (docs/internals/bucket-imports.md). */
import type { BucketId, VersionId } from '../../../shared/ids.ts'
import type { ListPage, ListRequest, MissingShard, ObjectRecord } from '../model.ts'

export type ImportPhase = 'listing' | 'copying' | 'comparing' | 'ended'

/** The state of an import, for operators. */
export interface ImportReport {
  /** What the import does now, or why it does not go on. */
  now?: string
  /** Objects in the list of the old store. */
  listed?: { objects: number; bytes: number }
  /** What is still to be copied. */
  left?: { objects: number; bytes: number }
  bytesPerSecond?: number
  compared?: ImportComparison
  /** Objects of the old store whose keys are not possible in Anvil. */
  refused?: { objects: number; examples: string[] }
  /**
   * Changes that a write-back could not send to the old store, because only clients have the encryption keys of the
   * objects.
   */
  unsent?: UnsentChanges
}

export interface UnsentChanges {
  changes: number
  /** Some keys of the objects. */
  examples: string[]
}

/** The result of comparing the old store with the bucket. The numbers count objects of the old store. */
export interface ImportComparison {
  equal: number
  /** Written or deleted in Anvil by clients. */
  changedHere: number
  /** Changed in the old store after they were copied. */
  changedThere: number
  /** Some keys of objects that have changed in the old store. */
  examples: string[]
  /** Those that are not here, or not with all their versions. Absent: none. */
  missing?: number
}

/** A key of the old store that is not here as it is there. */
export interface ImportDifference {
  key: string
  /**
   * - `impossible`: no object can have this key here.
   * - `unreadable`: the old store lists the object or one of its versions, but says that it does not have it.
   * - `refused`: the last attempt to copy it has failed.
   * - `changed`: it has changed in the old store after it was copied.
   * - `unconfirmed`: it was copied, but its ETag is not made of its parts. This alone does not make an import fail.
   */
  kind: 'impossible' | 'unreadable' | 'refused' | 'changed' | 'unconfirmed'
  reason: string
}

/** What is known of a key of the old store. */
export interface ComparedKey {
  /** Its ETag in the old store when it was copied, or else when it was first seen. */
  listed: string | null
  here: { etag: string; size: number; modifiedMs: number } | null
  /** Whether the object here is the one that was listed. */
  isCopy: boolean
  /** `unknown`: it was neither listed nor asked for. */
  state: 'unknown' | 'pending' | 'settled'
  /** Why it was given up; null if it was not. */
  givenUp: string | null
}

export interface ImportProgress {
  phase: ImportPhase
  /** Where the list or the comparison goes on: a token of the old store. */
  place: string
  report: ImportReport
}

/** A key of the old store. */
export interface ImportedKey {
  key: string
  /** null if the old store has only older versions of the key. */
  current: { size: number; etag: string; modifiedMs: number; storageClass: string } | null
}

export interface PendingKey {
  key: string
  /** null if the old store has only older versions of the key. */
  etag: string | null
  size: number
  /** A client has written the key here, so nothing need be copied. */
  isHere: boolean
  /** The last attempt to copy it has failed. */
  hasFailed: boolean
}

/** The key and version id of an object from another store, and the time when it was written there. */
export interface AdoptedName {
  bucketId: BucketId
  key: string
  modifiedMs: number
  /** Null in buckets without versions, and for the `null` version. */
  versionId: VersionId | null
}

export interface ImportTable {
  /** Begins the import with this id, or goes on with it. An earlier import of the bucket is forgotten. */
  begin(bucketId: BucketId, importId: string): Promise<ImportProgress>
  /** The progress of all imports, by bucket. */
  progress(): Promise<Map<BucketId, ImportProgress>>
  note(bucketId: BucketId, importId: string, progress: ImportProgress): Promise<void>
  /**
   * Adds a page of the old store's list. Keys that are known stay as they are.
   * @param isRead these objects are about to be copied, so they replace what the list has said of pending keys.
   *   @default false
   */
  add(bucketId: BucketId, keys: readonly ImportedKey[], isRead?: boolean): Promise<void>
  /**
   * Whether a key is still to be copied. `absent`: the old store does not have it. `unlisted`: the list has not been
   * read to its end, so ask the old store.
   */
  look(bucketId: BucketId, key: string): Promise<'pending' | 'settled' | 'absent' | 'unlisted'>
  /** Settles keys: from then on, nothing is copied to them. Waits for copies that are being committed. */
  settle(bucketId: BucketId, keys: readonly string[]): Promise<void>
  /** Settles a pending key whose object the old store says it does not have. The comparison looks at it again. */
  giveUp(bucketId: BucketId, key: string, reason: string): Promise<void>
  /**
   * Makes a key that was given up pending again, unless a client has deleted it since.
   * @returns whether it is pending
   */
  reopen(bucketId: BucketId, key: string): Promise<boolean>
  /**
   * Settles keys that a client deletes. If changes are written back to the old store, this also sends deletions of keys
   * that were never copied.
   */
  settleDeleted(bucketId: BucketId, keys: readonly string[]): Promise<void>
  /**
   * Returns the keys that are settled or have versions here. For these keys, listings must not show the objects of the
   * old store.
   */
  known(bucketId: BucketId, keys: readonly string[]): Promise<Set<string>>
  /**
   * Lists the objects that are still to be copied, like a bucket. `complete` is false until the list of the old store
   * has been read to its end.
   */
  list(request: ListRequest): Promise<ListPage & { complete: boolean }>
  pending(bucketId: BucketId, after: string, limit: number): Promise<PendingKey[]>
  left(bucketId: BucketId): Promise<{ objects: number; bytes: number }>
  noteFailure(bucketId: BucketId, key: string, failure: string): Promise<void>
  /** Adds changes to `report.unsent`, also after the end of the import. `keys` has a key for each change. */
  noteUnsent(bucketId: BucketId, keys: readonly string[]): Promise<void>
  /** Adds to the report. A key is named once, with its latest difference. */
  noteDifferences(bucketId: BucketId, differences: readonly ImportDifference[]): Promise<void>
  /** Forgets what a comparison has found, before the next one begins. */
  forgetCompared(bucketId: BucketId): Promise<void>
  /** Keeps the names of the keys that could not be copied, beyond the end of the import. */
  keepFailures(bucketId: BucketId): Promise<void>
  /** All differences, in pages. While the import runs, these include the keys that could not be copied yet. */
  differences(bucketId: BucketId): AsyncIterable<ImportDifference[]>
  /** How many keys could not be copied, and why the first of them could not. */
  failures(bucketId: BucketId): Promise<{ objects: number; first: { key: string; failure: string } | null }>
  /**
   * Writes a copied object, or a delete marker (`record` null). In buckets with versions, it becomes the oldest version
   * of its key.
   * @returns false if the key is settled, or a client has written it
   */
  adopt(name: AdoptedName, record: ObjectRecord | null, missing: MissingShard[]): Promise<boolean>
  compare(bucketId: BucketId, keys: readonly string[]): Promise<Map<string, ComparedKey>>
}

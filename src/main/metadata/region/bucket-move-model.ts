/**
 * Types for moving a bucket to another database. Its rows are copied as JSON, which Postgres itself writes and reads.
 */
import type { BlobId, BucketId } from '../../../shared/ids.ts'
import type { BlobRow, MissingShard } from '../model.ts'

export type MovedTable =
  | 'manifests'
  | 'parts'
  | 'objects'
  | 'object_versions'
  | 'uploads'
  | 'completed_uploads'
  | 'renames'
  | 'removed_replicas'

export interface BucketPage {
  table: MovedTable
  /** The rows, as JSON. */
  rows: string
  /** Keys of all rows that this page replaces, as JSON. If a key has no row in `rows`, the row was deleted. */
  keys: string
  /** The key of the last row. The next page begins after it. */
  last: string[]
}

/** Rows and blobs that have changed since they were copied. */
export interface BucketChanges {
  /** The ids of these changes, to be passed to `forgetChanges`. */
  ids: number[]
  pages: BucketPage[]
  /** New blobs, and blobs whose number of references has changed. */
  blobIds: BlobId[]
}

/**
 * A JSON document with the data that a bucket move copies in one piece, while writes are stopped: the bucket's state,
 * its usage, and its rows in small tables.
 */
export type WholeRows = string & { readonly __brand: 'WholeRows' }

/** What one database knows about the move of a bucket. */
export interface MoveState {
  /** The database that has the bucket, or is about to get it. It is null if this database takes the bucket's writes. */
  movedTo: number | null
  /** The current attempt. */
  moveId: string | null
  /** Changes with each update of the state, even if the update brings earlier values back. */
  version: string
  /** Whether changes are recorded (`track`). This is always so in the old database while its writes are stopped. */
  isTracked: boolean
}

/**
 * The steps of a bucket's move from an old to a new database of the region (docs/internals/bucket-moves.md). `moveId`
 * names an attempt to move the bucket. After a later attempt has taken over, the calls of the earlier attempt change
 * nothing and return false or null.
 */
export interface BucketMoveTable {
  /** Tables that are copied page by page. */
  readonly tables: readonly MovedTable[]
  /** Returns the buckets whose moves still need a cleanup in this database. */
  unfinished(): Promise<BucketId[]>
  /**
   * Prepares the new database. Returns false if it has the bucket already, or if its state has changed since `seen`.
   * @param from the number of the old database
   */
  expect(bucketId: BucketId, moveId: string, from: number, seen: MoveState | null): Promise<boolean>
  /** Begins an attempt in the old database. Returns false if that database does not take the bucket's writes. */
  takeOver(bucketId: BucketId, moveId: string): Promise<boolean>
  /** Returns null if this database does not know the bucket. */
  state(bucketId: BucketId): Promise<MoveState | null>
  /**
   * Keeps all attempts except `moveId` from opening the bucket in the new database. Unlike `expect`, it does not make
   * `moveId` the current attempt. Returns false if the database has the bucket already.
   * @param from the number of the old database
   */
  fence(bucketId: BucketId, moveId: string, from: number): Promise<boolean>
  /** Lets stopped writes continue in the old database. Returns false if its state has changed since `seen` was read. */
  resume(bucketId: BucketId, seen: MoveState): Promise<boolean>
  /** Starts to record every change of the bucket's rows, so that the move can copy rows again that clients change. */
  track(bucketId: BucketId, moveId: string): Promise<boolean>
  /** Stops recording changes, and deletes the recorded ones. */
  untrack(bucketId: BucketId, moveId: string): Promise<boolean>
  /**
   * The last key of the bucket in a table, or null if the table has no rows of the bucket. Copying ends at this key,
   * because writers may add rows after it for ever. Such rows are recorded as changes.
   */
  lastKey(bucketId: BucketId, table: MovedTable | 'blobs'): Promise<string[] | null>
  /** The next rows of a table, or null if there are no more. */
  page(bucketId: BucketId, table: MovedTable, after: string[] | null, upTo: string[]): Promise<BucketPage | null>
  /** Returns the next blobs of the bucket that have references, sorted by id. */
  blobs(bucketId: BucketId, after: BlobId | null, upTo?: string): Promise<BlobRow[]>
  /** The oldest recorded changes, with the rows as they are now. */
  changes(bucketId: BucketId): Promise<BucketChanges>
  forgetChanges(bucketId: BucketId, moveId: string, ids: readonly number[]): Promise<boolean>
  /** Writes a page into the new database. */
  receive(bucketId: BucketId, moveId: string, page: BucketPage): Promise<boolean>
  /**
   * Registers blobs whose shards were written to groups of the new database. Returns the blobs that it refuses, which
   * must be written again to other groups.
   */
  receiveBlobs(
    bucketId: BucketId,
    moveId: string,
    blobs: readonly (BlobRow & { missing: MissingShard[] })[],
  ): Promise<BlobId[] | null>
  /** Sets how many references each blob has. A blob without references becomes garbage. */
  setReferences(bucketId: BucketId, moveId: string, references: ReadonlyMap<BlobId, number>): Promise<boolean>
  /** Deletes all rows of the bucket, except the rows of its blobs. */
  clear(bucketId: BucketId, moveId: string): Promise<boolean>
  /**
   * Stops all writes to the bucket, and returns true when all earlier writes have ended. Returns false if another
   * attempt has taken over, a transaction takes too long, the bucket is being deleted, or too many events are
   * undelivered.
   */
  stop(bucketId: BucketId, moveId: string, to: number): Promise<boolean>
  /** Reads the bucket's state, usage and small tables. Call this only after `stop` has stopped the writes. */
  wholeRows(bucketId: BucketId): Promise<WholeRows>
  /**
   * Ends all open connections to this database. A new connection first reads the list of moved buckets, so every thread
   * learns of the move before it reads again. Returns false if a connection does not end in time.
   */
  disconnectAll(): Promise<boolean>
  /** Makes the new database the owner of the bucket, so that it accepts writes. */
  open(bucketId: BucketId, moveId: string, rows: WholeRows): Promise<boolean>
  /** Records that the move needs no more cleanup in this database. */
  finish(bucketId: BucketId, moveId: string): Promise<void>
}

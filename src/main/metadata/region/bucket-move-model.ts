/**
 * Types for the move of a bucket to another database. Rows are copied as JSON, which Postgres itself writes and reads.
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
  /** Numbers of the changes, for `forgetChanges`. */
  ids: number[]
  pages: BucketPage[]
  /** New blobs, and blobs whose number of references has changed. */
  blobIds: BlobId[]
}

/** A JSON document with the state of a bucket, its usage, and its rows in small tables. */
export type WholeRows = string & { readonly __brand: 'WholeRows' }

/**
 * The steps of a bucket's move from an old to a new database of the region (docs/internals/bucket-moves.md). `moveId`
 * names an attempt to move the bucket. After a later attempt has taken over, the calls of the earlier attempt change
 * nothing and return false or null.
 */
export interface BucketMoveTable {
  /** Tables that are copied page by page. */
  readonly tables: readonly MovedTable[]
  /** Buckets whose moves have left something to remove in this database. */
  unfinished(): Promise<BucketId[]>
  /**
   * Prepares the new database. Returns false if it has the bucket already.
   * @param from the number of the old database
   */
  expect(bucketId: BucketId, moveId: string, from: number): Promise<boolean>
  /**
   * Begins the attempt in the old database. If an earlier attempt has stopped the writers, they go on. Returns false if
   * `stoppedFor` is not right any more.
   * @param stoppedFor the number of the database for which the writers are stopped; null if they are not stopped
   */
  takeOver(bucketId: BucketId, moveId: string, stoppedFor: number | null): Promise<boolean>
  /** Records all changes of the bucket's rows from now on. */
  track(bucketId: BucketId, moveId: string): Promise<boolean>
  /** Records no more changes, and deletes the recorded ones. */
  untrack(bucketId: BucketId, moveId: string): Promise<boolean>
  /**
   * The last key of the bucket in a table, or null if the table has no rows of the bucket. Copying ends at this key,
   * because writers may add rows behind it for ever. Such rows are recorded as changes.
   */
  lastKey(bucketId: BucketId, table: MovedTable | 'blobs'): Promise<string[] | null>
  /** The next rows of a table, or null if there are no more. */
  page(bucketId: BucketId, table: MovedTable, after: string[] | null, upTo: string[]): Promise<BucketPage | null>
  /** Blobs with references, in the order of their ids. */
  blobs(bucketId: BucketId, after: BlobId | null, upTo?: string): Promise<BlobRow[]>
  /** The oldest recorded changes, with the rows as they are now. */
  changes(bucketId: BucketId): Promise<BucketChanges>
  forgetChanges(bucketId: BucketId, ids: readonly number[]): Promise<void>
  /** Writes a page into the new database. */
  receive(bucketId: BucketId, moveId: string, page: BucketPage): Promise<boolean>
  /**
   * Adds blobs that were written into groups of the new database. Returns the blobs that must be written into other
   * groups.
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
   * Refuses writes from now on. When this returns true, all earlier writes have ended. Returns false also if a
   * transaction takes too long, if the bucket is being deleted, or if too many events wait for delivery.
   */
  stop(bucketId: BucketId, moveId: string, to: number): Promise<boolean>
  /** Call this when the writers are stopped. */
  wholeRows(bucketId: BucketId): Promise<WholeRows>
  /**
   * Ends all open connections. So every thread learns which buckets have moved before it reads again. Returns false if
   * a connection does not end in time.
   */
  disconnectAll(): Promise<boolean>
  /** Gives the bucket to the new database. */
  open(bucketId: BucketId, moveId: string, rows: WholeRows): Promise<boolean>
  /** Notes that nothing is left to remove in this database. */
  finish(bucketId: BucketId, moveId: string): Promise<void>
}

/** What listeners of buckets are told. Types only; other folders import them from contract.ts. */
import type { BucketId, VersionId } from '../../../shared/ids.ts'

/** Whose request changed an object. */
export interface EventOrigin {
  principalId: string
  sourceAddress: string
  requestId: string
  /** x-amz-id-2 of the answer. */
  hostId: string
  /** The change came from a bucket that is replicated to this one. */
  isReplica?: true
}

/** What happened to an object. */
export interface ObjectEvent {
  /** Rises with the commits of a key. Between keys it says nothing. */
  eventId: number
  /**
   * `delete`: the object, or the version `versionId`, is gone. `deleteMarker`: the key got one, with this id.
   * `expire…`: the same by a lifecycle rule. `test`: nothing happened, and `key` is empty. `tags`: a version got other
   * tags.
   */
  kind: 'put' | 'copy' | 'complete' | 'delete' | 'post' | 'deleteMarker' | 'expire' | 'expireMarker' | 'test' | 'tags'
  key: string
  /** By the database's clock. */
  timeMs: number
  /** Null after a delete, as the ETag. */
  size: number | null
  etag: string | null
  versionId: VersionId | null
  /** Null: not known, or Anvil itself. */
  origin: EventOrigin | null
}

/** Events of one bucket, which `holder` delivers. */
export interface EventBatch {
  listener: string
  holder: string
  bucketId: BucketId
  events: ObjectEvent[]
}

/**
 * What happened to objects, for those who listen to a bucket (notifications, replication). Each listener gets every
 * event at least once, those of a key in the order of its commits.
 */
export interface EventTable {
  /** From now on every commit in the bucket leaves an event for `listener`. */
  listen(bucketId: BucketId, listener: string): Promise<void>
  /** Ends that, and forgets events that were not delivered. */
  ignore(bucketId: BucketId, listener: string): Promise<void>
  /** Who listens to the bucket. */
  listeners(bucketId: BucketId): Promise<string[]>
  /** The same for all buckets in this database. */
  allListeners(): Promise<{ bucketId: BucketId; listener: string }[]>
  /** Leaves an event of kind `test` for each of them. */
  test(bucketId: BucketId, listeners: string[], origin: EventOrigin): Promise<void>
  /** How many events wait for each listener of any bucket, counted up to `most`. */
  waiting(most: number): Promise<Map<string, number>>
  /**
   * How many events of a bucket wait for one listener, counted up to `most`, and how long the oldest of these events
   * has waited.
   */
  backlog(bucketId: BucketId, listener: string, most: number): Promise<{ events: number; oldestMs: number }>
  /**
   * The keys that have events for a listener, in the order of their bytes.
   * @param among only these keys.
   * @default all
   */
  waitingKeys(bucketId: BucketId, listener: string, among?: readonly string[]): Promise<string[]>
  /** How many events wait for one listener, in each bucket that has any. */
  waitingByBucket(listener: string): Promise<Map<BucketId, number>>
  /**
   * Gives up the oldest events of a listener, so that at most `limit` wait.
   * @param bucketIds only events of these buckets count. @default all
   * @returns how many; GIVEN_UP_AT_ONCE: there may be more
   */
  giveUpOldest(listener: string, limit: number, bucketIds?: readonly BucketId[]): Promise<number>
  /** The buckets whose events `holder` can take now. The one with the oldest event comes first. */
  ready(listener: string, holder: string): Promise<BucketId[]>
  /** Like `take`, for one bucket. */
  takeFrom(
    bucketId: BucketId,
    listener: string,
    holder: string,
    limit: number,
    leaseMs: number,
    without?: readonly string[],
  ): Promise<EventBatch | null>
  /**
   * The oldest events of a bucket, or null if no bucket has any. Nobody else gets events of this bucket until `done`,
   * or until the lease ends. A holder that delivers longer than that may be overtaken: receivers can tell by `eventId`.
   * @param holder one worker, which takes one batch at a time
   * @param without keys whose events are left out
   */
  take(
    listener: string,
    holder: string,
    limit: number,
    leaseMs: number,
    without?: readonly string[],
  ): Promise<EventBatch | null>
  /** Deletes these events, and keeps the lease. */
  delivered(batch: EventBatch): Promise<void>
  /**
   * Deletes the events of the batch, and ends the lease. What could not be delivered is left out, with all later events
   * of its key.
   * @param pauseMs nobody gets events of this bucket for this time. @default 0
   */
  done(batch: EventBatch, pauseMs?: number): Promise<void>
}

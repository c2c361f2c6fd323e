/**
 * Sends the changes of one bucket to one destination (docs/internals/replication.md). A lease ensures that only one
 * node sends them at a time. Several keys are sent in parallel, but the changes of one key are sent in order. Changes
 * that fail stay in the queue.
 */
import { pauseAfter, type Pauses } from '../../../shared/backoff.ts'
import { AnvilError } from '../../../shared/errors.ts'
import type { BucketId } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import { type ReplicationOutcome, replicationRule } from '../../../shared/s3/replication.ts'
import type { Bucket, Directory } from '../../directory/contract.ts'
import type { EventBatch, MetadataPart, ObjectEvent } from '../../metadata/contract.ts'
import type { ObjectStore } from '../../objects/contract.ts'
import type { Importer } from '../imports/contract.ts'
import type { ReplicaTargets } from './contract.ts'
import { count, type Progress } from '../../tasks/background.ts'
import { Backoff } from '../../tasks/backoff.ts'
import {
  consumeEvents,
  KEYS_AT_ONCE,
  RECEIVER_PAUSES,
  type EventConsumer,
  type LeasedEvents,
} from '../../tasks/event-consumers.ts'
import { reading, unlessGone } from './read-object.ts'
import { writeBack } from './write-back.ts'

export interface QueueOptions {
  metadata: MetadataPart<{ events: 'take' | 'delivered' | 'done'; versions: 'setReplication'; imports: 'noteUnsent' }>
  directory: Pick<Directory, 'bucketWithId'>
  store: ObjectStore
  importer: Pick<Importer, 'settle' | 'markWrittenBack'>
  replicaTargets: ReplicaTargets
  /** The id of this process, under which it holds leases. */
  holder: string
  logger: Pick<Logger, 'warn'>
  /** The clock for the back-off of keys and for the age of batches. @default monotonicMs */
  nowMs?: () => number
}

/** The destination of a queue. */
export interface QueueDestination {
  id: string
  /** The name that replication rules use. */
  name: string
  listener: string
}

type Destination = NonNullable<Bucket['configuration']['destinations']>[number]

const BATCH_EVENTS = 500
const LEASE_MS = 20_000
/**
 * The queue is read again at least this often. Each read also renews the lease, which could otherwise expire while a
 * large object is being sent.
 */
const READ_AGAIN_MS = 5000
/**
 * If a change was read from the queue longer ago than this, it must be read again before it is sent. This node's lease
 * on the queue may have expired, and another node may already have sent newer changes of the same key.
 */
const STALE_MS = LEASE_MS / 2
/** While changes are being sent, the queue is polled this often for new changes. */
const LOOK_MS = 250
/**
 * The back-off for retrying an object key whose change could not be sent. Each key has its own back-off, so that the
 * other keys do not wait.
 */
const KEY_PAUSES: Pauses = { firstMs: 1000, longestMs: 60_000 }
/**
 * The most keys that can be in back-off at once. There is a limit, because each query of the queue must list these keys
 * to exclude them. If more keys fail, the whole queue pauses.
 */
const MOST_REFUSED = 20_000
/**
 * While new changes are waiting, one batch retries at most this many failed keys. So the retries cannot occupy all
 * parallel senders.
 */
const RETRIED_KEYS = KEYS_AT_ONCE / 2

const CLIENT_KEY = 'only the client has its encryption key'

/**
 * The kinds of events that create an object. Besides these, delete markers and tag changes are replicated. As on AWS,
 * deletions of versions and deletions by lifecycle rules are not replicated.
 */
const WRITES: readonly ObjectEvent['kind'][] = ['put', 'post', 'copy', 'complete']

/**
 * The result of sending one change. UNSENT occurs only when an import sends changes back to its old store (write-back).
 * It means that the object is encrypted with a client's key (SSE-C), so Anvil cannot read and send it.
 */
type Outcome = ReplicationOutcome | 'UNSENT'

/** The state of one call of `ReplicationQueue.run`. */
interface Run {
  /**
   * The last batch of changes that was read from the queue, or null before the first one. Reading a batch also takes
   * the lease on the queue. So if this is not null, the run must release the lease when it ends.
   */
  held: EventBatch | null
  /** The bucket, as it was when the queue was last read. */
  bucket: Bucket | null
  /**
   * The number of SourceUnavailable errors since the last success. Many of them suggest that the destination is down.
   */
  suspectFailures: number
  isAway: boolean
  failure: Error | null
}

export class ReplicationQueue {
  readonly #options: QueueOptions
  readonly #bucketId: BucketId
  readonly #to: QueueDestination
  #failedRounds = 0
  /** The object keys whose changes could not be sent, each with the time of its next retry. */
  readonly #refused = new Backoff<string>(KEY_PAUSES)
  /** The changes that were handled, but are not yet deleted from the queue in the database. */
  readonly #sent: { event: ObjectEvent; outcome: Outcome | null }[] = []
  /** The last error from sending changes to the destination, or '' if there is none. */
  problem = ''

  constructor(options: QueueOptions, bucketId: BucketId, to: QueueDestination) {
    this.#options = options
    this.#bucketId = bucketId
    this.#to = to
  }

  /**
   * Sends the queued changes to the destination. Returns when the queue is empty, when all remaining changes wait for a
   * retry, or when the destination is down.
   */
  async run(progress: Progress, signal: AbortSignal): Promise<void> {
    const run: Run = { held: null, bucket: null, suspectFailures: 0, isAway: false, failure: null }
    const consumer: EventConsumer = {
      take: (busyKeys) => this.#nextBatch(run, busyKeys, progress, signal),
      refill: { everyMs: READ_AGAIN_MS, pollMs: LOOK_MS },
      failed: (key, error) => this.#failed(run, key, error),
      mustStop: () => this.#isAway(run),
    }
    try {
      await consumeEvents(consumer, signal)
    } finally {
      if (run.held !== null) {
        await this.#save(run.held)
        const pauseMs = run.isAway ? pauseAfter(++this.#failedRounds, RECEIVER_PAUSES) : 0
        await this.#options.metadata.events.done({ ...run.held, events: [] }, pauseMs)
      }
      if (!signal.aborted && (run.failure !== null || this.#refused.size === 0)) this.#note(run.failure)
    }
  }

  /**
   * Saves the results of the changes that were sent so far, and reads the next batch from the queue. Returns null if
   * there is nothing to send.
   */
  async #nextBatch(
    run: Run,
    busyKeys: string[],
    progress: Progress,
    signal: AbortSignal,
  ): Promise<LeasedEvents | null> {
    if (run.held !== null) await this.#save(run.held)
    const takenMs = this.#nowMs()
    const batch = await this.#take(busyKeys, takenMs)
    run.held = batch ?? run.held
    // Read the bucket after the events. So the replication rules that we apply are at least as new as the events.
    const bucket = (run.bucket = batch === null ? null : await this.#options.directory.bucketWithId(this.#bucketId))
    if (batch === null || bucket === null || this.#destinationOf(bucket) === undefined) return null
    return {
      events: batch.events,
      isStale: () => this.#nowMs() > takenMs + STALE_MS,
      send: async (event) => {
        const outcome = await this.#send(bucket, event, progress, signal)
        this.#sent.push({ event, outcome })
        this.#refused.done(event.key)
        this.#failedRounds = run.suspectFailures = 0
      },
    }
  }

  #failed(run: Run, key: string, error: Error): 'go on' {
    run.failure = error
    if (AnvilError.is(error, 'SourceUnavailable')) run.suspectFailures++
    const hasRoom = this.#refused.has(key) || this.#refused.size < MOST_REFUSED
    if (hasRoom) this.#refused.failed(key, this.#nowMs())
    if (!hasRoom || AnvilError.is(error, 'MetadataUnavailable')) run.isAway = true
    return 'go on'
  }

  /**
   * Whether the run should stop because the destination is down. After many failures in a row, it sends a test request
   * to find out.
   */
  async #isAway(run: Run): Promise<boolean> {
    while (!run.isAway && run.suspectFailures >= KEYS_AT_ONCE) {
      run.suspectFailures = 0
      if (!(await this.#answers(run.bucket))) run.isAway = true
    }
    return run.isAway
  }

  /**
   * Takes the next batch from the queue. Changes of keys that have not failed come first. They are followed by changes
   * of failed keys whose back-off has ended.
   */
  async #take(busy: readonly string[], nowMs: number): Promise<EventBatch | null> {
    const {
      metadata: { events },
      holder,
    } = this.#options
    const refused = this.#refused
    const underWay = [...busy, ...this.#sent.map(({ event }) => event.key)]
    const take = (without: string[]): Promise<EventBatch | null> =>
      events.take(this.#to.listener, holder, BATCH_EVENTS, LEASE_MS, [...underWay, ...without])
    const fresh = await take(refused.keys())
    const pausing = refused.pausing(nowMs)
    if (pausing.length === refused.size) return fresh
    const mixed = await take(pausing)
    // If `mixed` is null, some failed keys are due for a retry, but the queue no longer has their changes. Another node
    // must have sent them, so remove those keys from the back-off list.
    if (mixed === null && busy.length === 0) refused.forgetDue(nowMs - KEY_PAUSES.longestMs)
    const due = (mixed?.events ?? []).filter(({ key }) => refused.has(key))
    const keys = new Set([...new Set(due.map(({ key }) => key))].slice(0, fresh === null ? undefined : RETRIED_KEYS))
    const batch = fresh ?? mixed
    return batch && { ...batch, events: [...(fresh?.events ?? []), ...due.filter(({ key }) => keys.has(key))] }
  }

  async #answers(bucket: Bucket | null): Promise<boolean> {
    const destination = bucket === null ? undefined : this.#destinationOf(bucket)
    return destination !== undefined && this.#options.replicaTargets(destination).answers()
  }

  #nowMs(): number {
    return (this.#options.nowMs ?? monotonicMs)()
  }

  #note(failure: Error | null): void {
    const problem = failure?.message ?? ''
    if (problem !== '' && problem !== this.problem)
      this.#options.logger.warn(
        { err: failure, bucketId: this.#bucketId },
        `replication waits and tries again: ${problem}`,
      )
    this.problem = problem
  }

  /**
   * Saves the results of the sent changes, and deletes those changes from the queue. This is done in batches, because
   * that is much faster than one query for each change.
   */
  async #save(batch: EventBatch): Promise<void> {
    const sent = this.#sent.splice(0)
    const { events, versions, imports } = this.#options.metadata
    const having = (outcome: Outcome): ObjectEvent[] =>
      sent.flatMap((one) => (one.outcome === outcome ? [one.event] : []))
    for (const outcome of ['COMPLETED', 'FAILED', 'SKIPPED'] as const) {
      const names = having(outcome)
      if (names.length > 0)
        await unlessGone(() => versions.setReplication(this.#bucketId, names, this.#to.name, outcome))
    }
    const unsent = having('UNSENT')
    if (unsent.length > 0)
      await imports.noteUnsent(
        this.#bucketId,
        unsent.map(({ key }) => key),
      )
    await events.delivered({ ...batch, events: sent.map(({ event }) => event) })
  }

  #destinationOf(bucket: Bucket): Destination | undefined {
    return bucket.configuration.destinations?.find(({ id }) => id === this.#to.id)
  }

  async #send(bucket: Bucket, event: ObjectEvent, progress: Progress, signal: AbortSignal): Promise<Outcome | null> {
    // Do not replicate a change that itself arrived by replication. Otherwise, two buckets that replicate to each other
    // would send it back and forth for ever.
    if (event.origin?.isReplica === true) return null
    const destination = this.#destinationOf(bucket)!
    if (destination.writeBack !== true) return this.#replicate(bucket, destination, event, progress, signal)
    const { store, importer, replicaTargets, logger } = this.#options
    const outcome = await writeBack(
      { bucket, store: store.of(bucket), importer, target: replicaTargets(destination) },
      event,
      progress,
      signal,
    )
    if (outcome === 'UNSENT')
      logger.warn(
        {
          bucket: bucket.name,
          tenantId: bucket.tenantId,
          key: event.key,
          versionId: event.versionId,
          destination: destination.name,
        },
        `an object cannot be sent to the old store: ${CLIENT_KEY}`,
      )
    return outcome
  }

  async #replicate(
    bucket: Bucket,
    destination: Destination,
    { kind, key, versionId, timeMs }: ObjectEvent,
    progress: Progress,
    signal: AbortSignal,
  ): Promise<Outcome | null> {
    const { rules } = bucket.configuration.replication ?? { rules: [] }
    const refused = (what: string, why: string): null => {
      this.#options.logger.warn(
        { bucket: bucket.name, tenantId: bucket.tenantId, key, versionId, destination: destination.name },
        `${what} cannot be replicated: ${why}`,
      )
      return null
    }
    if (kind === 'deleteMarker') {
      if (
        replicationRule(rules, destination.name, { key, tags: {}, encryption: { kind: 'none' } })?.deleteMarkers !==
        true
      )
        return null
      const refusal = await this.#options
        .replicaTargets(destination)
        .markDeleted(key, { versionId, modifiedMs: timeMs })
      if (refusal !== null) return refused('a delete marker', refusal)
      count(progress, 'delete markers')
      return null
    }
    if (kind !== 'tags' && !WRITES.includes(kind)) return null
    const store = this.#options.store.of(bucket)
    return unlessGone(async () => {
      const object = await store.describeObject({ bucket, key, versionId })
      const rule = replicationRule(rules, destination.name, object)
      const outcome = object.replication === 'REPLICA' ? undefined : object.replication?.[destination.name]
      if (rule === undefined) return kind !== 'tags' && outcome === undefined ? 'SKIPPED' : null
      if (kind === 'tags') {
        const refusal = outcome === 'COMPLETED' ? await this.#options.replicaTargets(destination).setTags(object) : null
        return refusal === null ? null : refused('a change of tags', refusal)
      }
      const refusal =
        object.encryption.kind === 'c'
          ? CLIENT_KEY
          : await this.#options
              .replicaTargets(destination)
              .put({ object, rule, read: reading(store, bucket, object, signal) })
      if (refusal !== null) refused('an object', refusal)
      count(progress, refusal === null ? 'objects' : 'refused objects')
      if (refusal === null) count(progress, 'bytes', object.size)
      return refusal === null ? 'COMPLETED' : 'FAILED'
    })
  }
}

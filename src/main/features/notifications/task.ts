/**
 * Sends the events of objects to one target. Each target has a task of its own, so none waits for another.
 *
 * A node takes the oldest events of one bucket under a lease. It sends the events of a key one after the other, and
 * several keys at once. What the target did not take stays in the database, with all later events of the key, and is
 * sent again after a pause. The other keys go on meanwhile (failed-keys.ts). Only a target that is away makes the whole
 * bucket wait. Tenants that share a target take turns.
 */
import type { BucketId, TenantId } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import { listenerOf, mayNotify, type NotificationTarget } from '../../../shared/s3/notification-target.ts'
import type { Bucket, Directory } from '../../directory/contract.ts'
import type { EventBatch, MetadataPart, ObjectEvent } from '../../metadata/contract.ts'
import { count, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import { remembered } from '../../tasks/remembered.ts'
import { type TenantBucket, TenantTurns } from '../../tasks/tenant-turns.ts'
import { FailedKeys, pauseAfter } from './failed-keys.ts'
import { notificationOf } from './notification.ts'
import { Refusal } from './refusal.ts'
import type { Sender } from './sender.ts'

export interface DeliveryOptions {
  metadata: MetadataPart<{ events: 'ready' | 'takeFrom' | 'done' }>
  directory: Pick<Directory, 'bucketWithId' | 'configuredBuckets'>
  region: string
  target: NotificationTarget
  logger: Pick<Logger, 'warn'>
  sender: Sender
  /** The id of this process. */
  holder: string
}

const IDLE_MS = 1000
const BATCH_EVENTS = 200
/** Notifications that are sent at once. */
const LANES = 16
/** How long a target may take to accept one notification. */
const SEND_MS = 10_000
/** After this time no further event of a batch is sent, because the lease must outlast the last one. */
const BATCH_MS = 30_000
const LEASE_MS = 2 * (BATCH_MS + SEND_MS)
/** The pause of a bucket after a failure, unless the target seems to be away. */
const REST_MS = 1000
/** If all events of a bucket are left out, it rests this many times as long as it took to find that out. */
const REST_AFTER_SEARCH = 20
/** Until their tenants are known, new buckets take turns as if they were one tenant's. */
const TENANTS_KNOWN_MS = 5000

export function delivery(options: DeliveryOptions): BackgroundTask {
  const { metadata, directory, region, target, sender, holder, logger } = options
  const listener = listenerOf(target.name)
  const turns = new TenantTurns()
  const tenants = remembered(
    TENANTS_KNOWN_MS,
    async () =>
      new Map((await directory.configuredBuckets(region, 'notification')).map(({ id, tenantId }) => [id, tenantId])),
  )
  const failedKeys = new FailedKeys(BATCH_EVENTS)
  /** Batches in a row for which the target was away. */
  const failures = new Map<BucketId, number>()
  /** Why the target did not accept the last events. Operators see the reason until `endMs`. */
  let problem = { text: '', endMs: 0 }
  /** A round that fails raises the alert, but also pauses the task. So it fails when nothing else is left to send. */
  let unreported: Error | null = null

  return {
    name: `notifications to ${target.name}`,
    idleMs: IDLE_MS,
    async round(progress, signal) {
      let ready = await readyBuckets()
      for (let bucket = turns.next(ready); bucket !== undefined; bucket = turns.next(ready)) {
        const { id } = bucket
        const batch = await take(id)
        if (batch !== null) {
          const isAlone = ready.every(({ tenantId }) => tenantId === bucket.tenantId)
          await turns.run(bucket, () => send(batch, isAlone, progress, signal))
          return true
        }
        // Another node has been faster, or all its events wait for another attempt.
        ready = ready.filter((other) => other.id !== id)
      }
      // After a failure, the events wait longer than this task pauses. Until they are sent again, operators see the
      // reason.
      progress.now = monotonicMs() < problem.endMs ? problem.text : ''
      const failure = unreported
      unreported = null
      if (failure !== null) throw failure
      return false
    },
  }

  async function take(bucketId: BucketId): Promise<EventBatch | null> {
    const beganMs = monotonicMs()
    const without = failedKeys.leftOut(bucketId)
    const batch = await metadata.events.takeFrom(bucketId, listener, holder, BATCH_EVENTS, LEASE_MS, without)
    if (batch === null && without.length > 0) {
      const restMs = Math.min(LEASE_MS, Math.ceil((monotonicMs() - beganMs) * REST_AFTER_SEARCH))
      await metadata.events.done({ listener, holder, bucketId, events: [] }, restMs)
    }
    return batch
  }

  async function readyBuckets(): Promise<TenantBucket[]> {
    const ids = await metadata.events.ready(listener, holder)
    const known = ids.length === 0 ? null : await tenants()
    return ids.map((id) => ({ id, tenantId: known?.get(id) ?? (0 as TenantId) }))
  }

  /**
   * @param isAlone no other tenant has events to send now
   * @throws why the target is away, if nobody else waits. Then the whole task pauses
   */
  async function send(batch: EventBatch, isAlone: boolean, progress: Progress, signal: AbortSignal): Promise<void> {
    const { bucketId } = batch
    progress.now = `${batch.events.length} events of bucket ${bucketId}`
    const { delivered, failure, cause } = await attempt(batch, progress, signal)
    if (failure === null || signal.aborted) {
      failures.delete(bucketId)
      return metadata.events.done({ ...batch, events: delivered })
    }
    const tookNone = delivered.length === 0
    const mustWait = tookNone && cause !== 'keys'
    if (mustWait) failures.set(bucketId, (failures.get(bucketId) ?? 0) + 1)
    else if (!tookNone) failures.delete(bucketId)
    const pauseMs = mustWait ? pauseAfter(failures.get(bucketId)!) : tookNone || cause !== 'keys' ? REST_MS : 0
    const nextMs = Math.max(monotonicMs() + pauseMs, failedKeys.retryMs(bucketId))
    problem = { text: failure.message, endMs: nextMs + 2 * IDLE_MS }
    await metadata.events.done({ ...batch, events: delivered }, pauseMs)
    if (!tookNone) return
    if (isAlone && cause === 'target') throw failure
    if (cause !== 'bucket') unreported = failure
    logger.warn({ target: target.name, bucketId }, `notifications wait: ${problem.text}`)
  }

  async function attempt(batch: EventBatch, progress: Progress, signal: AbortSignal): Promise<Outcome> {
    const outcome: Outcome = { delivered: [], failure: null, cause: 'keys' }
    let bucket: Bucket | null
    try {
      bucket = await directory.bucketWithId(batch.bucketId)
    } catch (error) {
      return { ...outcome, failure: error as Error, cause: 'target' }
    }
    // Rules may be older than the setting. Their events wait, so that nothing is lost until an operator has decided.
    if (bucket !== null && !mayNotify(target, bucket)) {
      const who = `the tenant ${bucket.tenant?.name} of bucket ${bucket.name}`
      const failure = new Error(`${who} may not use this target: see ANVIL_NOTIFY_TENANTS`)
      return { ...outcome, failure, cause: 'bucket' }
    }
    const keys = [...Map.groupBy(batch.events, ({ key }) => key)]
    const endMs = monotonicMs() + BATCH_MS
    const sendAll = async (events: ObjectEvent[]): Promise<void> => {
      for (const event of events) {
        if (signal.aborted || monotonicMs() > endMs) return
        const notification = bucket === null ? null : notificationOf(event, bucket, target.name)
        if (notification !== null) {
          await sender.send(notification, AbortSignal.any([signal, AbortSignal.timeout(SEND_MS)]))
          count(progress, 'sent')
        }
        outcome.delivered.push(event)
        failedKeys.delivered(batch.bucketId, event.key)
      }
    }
    /** Ends when the target does not answer. So a dead target costs one wait. */
    const lane = async (): Promise<void> => {
      for (let next = keys.shift(); next !== undefined; next = keys.shift()) {
        try {
          await sendAll(next[1])
        } catch (error) {
          outcome.failure ??= error as Error
          const added = failedKeys.add(batch.bucketId, next[0])
          if (error instanceof Refusal && added !== 'full') continue
          // A key that fails again tells nothing new about the target.
          if (added !== 'again') outcome.cause = 'target'
          return
        }
      }
    }
    await Promise.all(Array.from({ length: LANES }, lane))
    return outcome
  }
}

interface Outcome {
  delivered: ObjectEvent[]
  /** The first one. */
  failure: Error | null
  /** What the failures are about: some keys, the whole bucket, or everything that goes to the target. */
  cause: 'keys' | 'bucket' | 'target'
}

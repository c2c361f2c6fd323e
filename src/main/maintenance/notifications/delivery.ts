/**
 * Sends the events of objects to one target. Each target has a task of its own, so none waits for another.
 *
 * A node takes the oldest events of one bucket under a lease. It sends the events of a key one after the other, and several keys at once.
 * What the target did not take stays in the database, with all later events of the key, and is sent again after a pause.
 * Tenants that share a target take turns.
 */
import type { BucketId, TenantId } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import { listenerOf, mayNotify, type NotificationTarget } from '../../../shared/notification-target.ts'
import type { Directory } from '../../directory/contract.ts'
import type { EventBatch, MetadataPart, ObjectEvent } from '../../metadata/contract.ts'
import { count, type BackgroundTask, type Progress } from '../background.ts'
import { remembered } from '../remembered.ts'
import { type TenantBucket, TenantTurns } from '../tenant-turns.ts'
import { notificationOf } from './notification.ts'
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
/** The pause of a bucket after a target took some of its events, but not all. */
const REST_MS = 1000
/** The pause after a target took none. Each further failure doubles it. */
const FIRST_PAUSE_MS = 2000
const LONGEST_PAUSE_MS = 60_000
/** Until their tenants are known, new buckets take turns as if they were one tenant's. */
const TENANTS_KNOWN_MS = 5000

export function delivery(options: DeliveryOptions): BackgroundTask {
  const { metadata, directory, region, target, sender, holder, logger } = options
  const listener = listenerOf(target.name)
  const turns = new TenantTurns()
  const tenants = remembered(TENANTS_KNOWN_MS, async () =>
    new Map((await directory.configuredBuckets(region, 'notification')).map(({ id, tenantId }) => [id, tenantId])))
  const failures = new Map<BucketId, number>()
  /** Why the target did not accept the last events. Operators see the reason until `endMs`. */
  let problem = { text: '', endMs: 0 }

  const pauseAfterFailure = (bucketId: BucketId): number => {
    const count = (failures.get(bucketId) ?? 0) + 1
    failures.set(bucketId, count)
    return Math.min(LONGEST_PAUSE_MS, FIRST_PAUSE_MS * 2 ** (count - 1))
  }

  return {
    name: `notifications to ${target.name}`,
    idleMs: IDLE_MS,
    async round(progress, signal) {
      let ready = await readyBuckets()
      for (let bucket = turns.next(ready); bucket !== undefined; bucket = turns.next(ready)) {
        const { id } = bucket
        const batch = await metadata.events.takeFrom(id, listener, holder, BATCH_EVENTS, LEASE_MS)
        if (batch !== null) {
          const isAlone = ready.every(({ tenantId }) => tenantId === bucket.tenantId)
          await turns.run(bucket, () => send(batch, isAlone, progress, signal))
          return true
        }
        // Another node has been faster.
        ready = ready.filter((other) => other.id !== id)
      }
      // After a failure, the events wait longer than this task pauses. Until they are sent again, operators see the reason.
      progress.now = monotonicMs() < problem.endMs ? problem.text : ''
      return false
    },
  }

  async function readyBuckets(): Promise<TenantBucket[]> {
    const ids = await metadata.events.ready(listener, holder)
    const known = ids.length === 0 ? null : await tenants()
    return ids.map((id) => ({ id, tenantId: known?.get(id) ?? (0 as TenantId) }))
  }

  /**
   * @param isAlone no other tenant has events to send now
   * @throws what the target has answered, if it took none of the events and nobody else waits. Then the whole task pauses
   */
  async function send(batch: EventBatch, isAlone: boolean, progress: Progress, signal: AbortSignal): Promise<void> {
    const { bucketId } = batch
    progress.now = `${batch.events.length} events of bucket ${bucketId}`
    const delivered: ObjectEvent[] = []
    const keys = [...Map.groupBy(batch.events, ({ key }) => key).values()]
    const endMs = monotonicMs() + BATCH_MS
    let failure: unknown = null
    let isForbidden = false
    try {
      const bucket = await directory.bucketWithId(bucketId)
      // Rules may be older than the setting. Their events wait, so that nothing is lost until an operator has decided.
      if (bucket !== null && !mayNotify(target, bucket)) {
        isForbidden = true
        throw new Error(`the tenant ${bucket.tenant?.name} of bucket ${bucket.name} may not use this target: see ANVIL_NOTIFY_TENANTS`)
      }
      /** Ends when an event of it fails. So a dead target costs one wait, and a single event that it refuses does not stop the others. */
      const lane = async (): Promise<void> => {
        for (let events = keys.shift(); events !== undefined; events = keys.shift()) {
          for (const event of events) {
            if (signal.aborted || monotonicMs() > endMs) return
            const notification = bucket === null ? null : notificationOf(event, bucket, target.name)
            if (notification !== null) {
              await sender.send(notification, AbortSignal.any([signal, AbortSignal.timeout(SEND_MS)]))
              count(progress, 'sent')
            }
            delivered.push(event)
          }
        }
      }
      const lanes = await Promise.allSettled(Array.from({ length: LANES }, lane))
      failure = lanes.find((result) => result.status === 'rejected')?.reason ?? null
    } catch (error) {
      failure = error
    }
    const failed = failure !== null && !signal.aborted
    const tookNone = failed && delivered.length === 0
    if (!tookNone) failures.delete(bucketId)
    const pauseMs = tookNone ? pauseAfterFailure(bucketId) : failed ? REST_MS : 0
    if (failed) problem = { text: failure instanceof Error ? failure.message : String(failure), endMs: monotonicMs() + pauseMs + 2 * IDLE_MS }
    await metadata.events.done({ ...batch, events: delivered }, pauseMs)
    if (!tookNone) return
    if (isAlone && !isForbidden) throw failure
    logger.warn({ target: target.name, bucketId }, `notifications wait: ${problem.text}`)
  }
}

/** MinIO's ListenBucketNotification and ListenNotification: a GET whose answer tells each event when it happens. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { BucketId } from '../../../shared/ids.ts'
import { MAX_LISTENED_BUCKETS } from '../../../shared/limits.ts'
import type { Bucket } from '../../directory/contract.ts'
import { addressHolder, userHolder } from '../../gateway/holder.ts'
import type { Answer } from '../../gateway/http/answer.ts'
import type { AnyOperation, Call, Plan } from '../../gateway/operations/operation.ts'
import type { Details } from '../../gateway/permissions/intent.ts'
import { accessDenied, invalidRequest } from '../../s3/errors.ts'
import type { EventStream } from './event-stream.ts'
import type { Subscriber } from './feed.ts'
import { type Filter, linesOf, linesOfBucket, parseFilter } from './filter.ts'
import type { Listeners } from './listeners.ts'
import { recheck } from './recheck.ts'

/** How often the permission of a listening client is decided again. */
const RECHECK_MS = 1000
const PING = '{"Records":null}\n'

/** Returns the buckets that a call listens to. @throws S3Error */
type BucketsOf = (call: Call, filter: Filter) => Promise<Bucket[]>

export function listeningOperations(listeners: Listeners): AnyOperation[] {
  const planOf =
    (bucketsOf: BucketsOf) =>
    (call: Call): Plan => {
      const filter = parseFilter(call.query)
      return { does: detailsOf(filter), run: () => listen(listeners, call, filter, bucketsOf) }
    }
  return [
    { name: 'ListenBucketNotification', access: 's3:ListenBucketNotification', plan: planOf(namedBucket) },
    {
      name: 'ListenNotification',
      access: 's3:ListenNotification',
      signed: true,
      withoutBucket: true,
      plan: planOf(bucketsOfTenant),
    },
  ]
}

/** Policies see the prefix as `s3:prefix`, as in a listing. */
const detailsOf = ({ prefix }: Filter): Details => ({ listing: { prefix } })

/** Events show keys, so a Deny of listing also forbids listening. */
const isHidden = ({ permissions }: Call, bucket: Bucket, filter: Filter): boolean =>
  (['s3:ListBucket', 's3:ListenBucketNotification'] as const).some((action) =>
    permissions.denies({ action, bucket, ...detailsOf(filter) }),
  )

const namedBucket: BucketsOf = (call, filter) =>
  isHidden(call, call.bucket, filter) ? Promise.reject(accessDenied()) : Promise.resolve([call.bucket])

const bucketsOfTenant: BucketsOf = async (call, filter) => {
  const { tenantId } = call.caller()
  const listed = await call.directory.listBuckets(tenantId, { limit: MAX_LISTENED_BUCKETS + 1 })
  if (listed.length > MAX_LISTENED_BUCKETS)
    throw invalidRequest(`One request can listen to at most ${MAX_LISTENED_BUCKETS} buckets. Name a bucket.`)
  const buckets: Bucket[] = []
  for (const { name } of listed) {
    const bucket = await call.directory.bucket(name)
    if (bucket?.region !== call.region || bucket.tenantId !== tenantId || isHidden(call, bucket, filter)) continue
    // The gateway has checked the action without a bucket. A policy can still leave this bucket out.
    if (call.permissions.allows({ action: 's3:ListenNotification', bucket, ...detailsOf(filter) })) buckets.push(bucket)
  }
  return buckets
}

async function listen(listeners: Listeners, call: Call, filter: Filter, bucketsOf: BucketsOf): Promise<Answer> {
  // A cookie is checked only when a request begins, so signing out would not end the stream.
  if (call.signatures.caller !== undefined) throw invalidRequest('Listen to events on the S3 port, not on the console.')
  const { caller } = call.authentication
  const stream = listeners.open(caller === null ? addressHolder(call.clientAddress()) : userHolder(caller), {
    text: PING,
    everyMs: filter.pingMs,
  })
  const listening = new Listening(listeners, call, filter, stream)
  try {
    await listening.follow(await bucketsOf(call, filter))
  } catch (error) {
    stream.close()
    throw error
  }
  void listening.keepChecking(bucketsOf)
  return stream.answer()
}

/** The subscriptions of one request. */
class Listening {
  readonly #listeners: Listeners
  readonly #call: Call
  readonly #filter: Filter
  readonly #stream: EventStream
  readonly #followed = new Map<BucketId, { bucket: Bucket; isLost: boolean; leave(): void }>()
  #hasBegun = false

  constructor(listeners: Listeners, call: Call, filter: Filter, stream: EventStream) {
    this.#listeners = listeners
    this.#call = call
    this.#filter = filter
    this.#stream = stream
    stream.closed.addEventListener('abort', () => {
      for (const followed of this.#followed.values()) followed.leave()
    })
  }

  /** Subscribes to these buckets, and leaves all others. */
  async follow(buckets: readonly Bucket[]): Promise<void> {
    const wanted = new Set(buckets.map(({ id }) => id))
    for (const [id, followed] of this.#followed) {
      // The feed also loses a bucket that is deleted. That must not end a stream of all buckets.
      if (wanted.has(id) && followed.isLost) this.#stream.end()
      if (wanted.has(id)) continue
      followed.leave()
      this.#followed.delete(id)
      // A bucket that is only hidden from the caller now has not been removed.
      if ((await this.#call.directory.bucketWithId(id)) === null) this.#tell(followed.bucket, 'Removed')
    }
    for (const bucket of buckets) {
      if (this.#followed.has(bucket.id) || this.#stream.closed.aborted) continue
      if (this.#hasBegun) this.#tell(bucket, 'Created')
      await this.#subscribe(bucket)
    }
    this.#hasBegun = true
  }

  /** Ends the stream as soon as the request would be refused. The client's next request gets the error. */
  async keepChecking(bucketsOf: BucketsOf): Promise<void> {
    const { closed } = this.#stream
    try {
      for (;;) {
        await sleep(RECHECK_MS, null, { signal: closed })
        await this.follow(await bucketsOf(await recheck(this.#call, detailsOf(this.#filter)), this.#filter))
      }
    } catch (error) {
      if (!closed.aborted) this.#call.lateError(error)
      this.#stream.end()
    }
  }

  async #subscribe(bucket: Bucket): Promise<void> {
    const stream = this.#stream
    const feed = this.#listeners.feedOf(bucket, this.#call.store)
    const subscriber: Subscriber = {
      receive: (events) => stream.send(linesOf(this.#filter, bucket, events)),
      lost: () => void (followed.isLost = true),
      report: (error) => void this.#call.lateError(error),
    }
    const leave = (): void => feed.unsubscribe(bucket.id, subscriber)
    const followed = { bucket, isLost: false, leave }
    this.#followed.set(bucket.id, followed)
    await feed.subscribe(bucket.id, subscriber)
    if (stream.closed.aborted) leave()
  }

  #tell(bucket: Bucket, change: 'Created' | 'Removed'): void {
    this.#stream.send(linesOfBucket(this.#filter, bucket, change, this.#call.now()))
  }
}

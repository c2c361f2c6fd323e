/** The listening clients of one gateway. This file limits their number and their memory, and ends them at shutdown. */
import { waitAtMost } from '../../../shared/concurrency/timeout.ts'
import { AnvilError } from '../../../shared/errors.ts'
import {
  MAX_LISTENERS,
  MAX_LISTENERS_PER_CLIENT,
  MAX_LISTENERS_PER_TENANT,
  MAX_UNREAD_EVENT_BYTES,
} from '../../../shared/limits.ts'
import type { Bucket } from '../../directory/contract.ts'
import { groupOf, type Holder } from '../../gateway/holder.ts'
import type { ObjectStore } from '../../objects/contract.ts'
import { EventStream, type Ping } from './event-stream.ts'
import { Feed } from './feed.ts'

/** How long a shutdown waits for the feeds to delete their subscriptions. task.ts deletes any others later. */
const CLOSE_MS = 2000

export class Listeners {
  readonly #streams = new Map<EventStream, Holder>()
  /** The feeds, by the number of their database. */
  readonly #feeds = new Map<number, Feed>()
  #unreadBytes = 0
  #isClosed = false

  /** Makes the stream of a new client. @throws AnvilError SlowDown, ShuttingDown */
  open(holder: Holder, ping: Ping): EventStream {
    if (this.#isClosed) throw new AnvilError('ShuttingDown', 'this node is shutting down')
    const holders = [...this.#streams.values()]
    if (
      holders.length >= MAX_LISTENERS ||
      holders.filter((other) => groupOf(other) === groupOf(holder)).length >= MAX_LISTENERS_PER_TENANT ||
      holders.filter((other) => other === holder).length >= MAX_LISTENERS_PER_CLIENT
    )
      throw new AnvilError('SlowDown', 'too many clients are listening to events')
    const stream = new EventStream(ping, (change) => {
      this.#unreadBytes += change
      if (change > 0) this.#makeRoom()
    })
    this.#streams.set(stream, holder)
    stream.closed.addEventListener('abort', () => this.#streams.delete(stream))
    return stream
  }

  feedOf(bucket: Bucket, store: ObjectStore): Feed {
    const database = bucket.database?.number ?? 0
    if (!this.#feeds.has(database)) this.#feeds.set(database, new Feed(store.of(bucket).eventQueues()))
    return this.#feeds.get(database)!
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const stream of this.#streams.keys()) stream.end()
    const closed = Promise.all(this.#feeds.values().map((feed) => feed.close()))
    await waitAtMost(CLOSE_MS, closed)
  }

  /** While unread events take too much memory, ends the stream that has the most. */
  #makeRoom(): void {
    while (this.#unreadBytes > MAX_UNREAD_EVENT_BYTES)
      this.#streams
        .keys()
        .reduce((most, stream) => (stream.unreadBytes > most.unreadBytes ? stream : most))
        .end()
  }
}

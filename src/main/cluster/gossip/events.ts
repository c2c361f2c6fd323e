/** Spreads cluster events, such as "this bucket has changed", by gossip. Drops duplicates of received events. */
import { BoundedMap } from '../../../shared/cache/bounded-map.ts'
import type { ClusterEvent } from '../membership/contract.ts'
import type { News } from './contract.ts'
import type { Core } from './core.ts'
import { eventNews } from './news-codec.ts'

/** How many past events are remembered. An older event that arrives again is handled twice, which does no harm. */
const MAX_SEEN = 16_384

export class Events {
  private readonly core: Core
  private readonly process: string
  private readonly seen = new BoundedMap<string, true>(MAX_SEEN)
  private lastNumber = 0

  constructor(core: Core, process: string) {
    this.core = core
    this.process = process
  }

  broadcast(event: ClusterEvent): void {
    this.passOn(eventNews(this.core.selfId, this.process, ++this.lastNumber, event) as Extract<News, { kind: 'event' }>)
  }

  heard(news: Extract<News, { kind: 'event' }>): void {
    if (news.origin === this.core.selfId && news.process === this.process) return
    const name = `${news.origin}/${news.process}/${news.number}`
    if (this.seen.has(name)) return
    this.seen.set(name, true)
    this.core.output({ kind: 'event', from: news.origin, event: news.event })
    this.passOn(news)
  }

  /** Queues an event for gossip. It replaces a queued event from the same node about the same subject. */
  private passOn(news: Extract<News, { kind: 'event' }>): void {
    const { event, origin } = news
    this.core.tell(
      `${origin}/${event.kind}/${event.kind === 'group' ? event.pgId : event.kind === 'region' ? '' : event.key}`,
      news,
      () => true,
    )
  }
}

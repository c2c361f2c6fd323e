/**
 * The sequence by which the database gets a new server. A handover, a failover and a restore each begin by fencing the old
 * primary in their own way: with a shutdown, a term, or locks. Then they all run this.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { AdminError } from '../../../shared/admin-error.ts'
import type { Place } from '../../config/metadata-place.ts'
import type { MirrorParts } from '../host.ts'

/** What keeps the old primary from committing. */
export interface PrimaryFence {
  /** @throws AdminError if another switchover has overruled this one */
  requireCurrent(): void
  /** How long a node may still serve from the old primary. */
  leaseLeftMs(): number
}

export interface Successor<Caught, Promoted> {
  /** Gives the new server the end of the log, and checks what it has. The old primary can still go on afterwards. */
  catchUp(): Promise<Caught>
  /** Makes the new server a primary that no node uses yet. */
  promote(caught: Caught): Promise<Promoted>
}

/**
 * The switchover counts when this node has stored the new place, which is when this resolves. `told` resolves later, when
 * the other nodes have heard of it or have not answered. `next` is null on a host without a cluster, which has no place.
 * @throws Error; the place is unchanged then
 */
export async function switchOver<Caught, Promoted extends { next: Place | null }>(
  { place, news }: Pick<MirrorParts, 'place' | 'news'>,
  fence: PrimaryFence,
  successor: Successor<Caught, Promoted>,
): Promise<Promoted & { told: Promise<unknown> }> {
  const caught = await successor.catchUp()
  fence.requireCurrent()
  const promoted = await successor.promote(caught)
  await sleep(fence.leaseLeftMs())
  fence.requireCurrent()
  if (promoted.next === null) return { ...promoted, told: Promise.resolve() }
  if (!place.keep(promoted.next)) throw new AdminError('the metadata has got another place meanwhile')
  return { ...promoted, told: news.exchange() }
}

/**
 * A node spreads new blobs over 256 "lanes" by their ids (slots.ts). This caches the open group of each lane, for one
 * storage class and for either its erasure code or its full copies.
 */
import type { PgId } from '../../shared/ids.ts'
import { monotonicMs } from '../../shared/monotonic.ts'
import type { PlacementGroup } from '../metadata/contract.ts'

/**
 * This many lookups within this time are a burst, for which the groups of all lanes are opened together. A few uploads
 * open only their own groups, because each group must be sealed and deleted again after a change of the drives.
 */
const BURST = { lookups: 6, withinMs: 2000 }

/** Resolves with null if the group cannot be opened now. */
export type GroupLookup = Promise<PlacementGroup | null>

interface Entry {
  /** The code and drives that the group was looked up for. */
  key: string
  group: GroupLookup
  /** null while the lookup runs. */
  id: PgId | null
}

export class LaneCache {
  readonly #entries: (Entry | undefined)[] = []
  #missesMs: number[] = []

  get(lane: number, key: string): GroupLookup | undefined {
    const entry = this.#entries[lane]
    return entry?.key === key ? entry.group : undefined
  }

  /** The id of the lane's group. null while it is looked up, and undefined if the lane has none. */
  idOf(lane: number): PgId | null | undefined {
    return this.#entries[lane]?.id
  }

  /** A lookup that fails or finds no group is dropped again, so that the next upload of the lane retries. */
  set(lane: number, key: string, group: GroupLookup): void {
    const entry: Entry = { key, group, id: null }
    this.#entries[lane] = entry
    const drop = (): void => {
      if (this.#entries[lane] === entry) this.#entries[lane] = undefined
    }
    group.then((found) => (found === null ? drop() : void (entry.id = found.id)), drop)
  }

  /** Drops these groups, or all. Also drops running lookups: they may return a group that has just been sealed. */
  drop(ids?: ReadonlySet<PgId>): void {
    for (const [lane, entry] of this.#entries.entries())
      if (entry !== undefined && (entry.id === null || ids?.has(entry.id) !== false)) this.#entries[lane] = undefined
  }

  /** Counts an upload that found no cached group. Returns true if it completes a burst. */
  countMiss(): boolean {
    const nowMs = monotonicMs()
    const recent = [...this.#missesMs.filter((atMs) => nowMs - atMs < BURST.withinMs), nowMs]
    this.#missesMs = recent.length < BURST.lookups ? recent : []
    return recent.length >= BURST.lookups
  }
}

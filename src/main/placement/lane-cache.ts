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
  /** The groups that were dropped while the lookup ran. It may still return one of them. */
  dropped: ReadonlySet<PgId>[]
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
  set(lane: number, key: string, lookup: GroupLookup): void {
    const dropped: Entry['dropped'] = []
    const group = lookup.then((found) => {
      if (found === null || dropped.some((ids) => ids.has(found.id))) return null
      entry.id = found.id
      return found
    })
    const entry: Entry = { key, group, id: null, dropped }
    this.#entries[lane] = entry
    const drop = (): void => {
      if (this.#entries[lane] === entry) this.#entries[lane] = undefined
    }
    group.then((found) => found ?? drop(), drop)
  }

  /** Drops these groups, or all. */
  drop(ids?: ReadonlySet<PgId>): void {
    for (const [lane, entry] of this.#entries.entries()) {
      if (entry === undefined) continue
      if (ids === undefined || (entry.id !== null && ids.has(entry.id))) this.#entries[lane] = undefined
      else if (entry.id === null) entry.dropped.push(ids)
    }
  }

  /** Counts an upload that found no cached group. Returns true if it completes a burst. */
  countMiss(): boolean {
    const nowMs = monotonicMs()
    const recent = [...this.#missesMs.filter((atMs) => nowMs - atMs < BURST.withinMs), nowMs]
    this.#missesMs = recent.length < BURST.lookups ? recent : []
    return recent.length >= BURST.lookups
  }
}

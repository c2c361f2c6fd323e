/**
 * Chooses the drives for new blobs. No I/O. Each blob is assigned to a "slot", and each slot chooses k + m drives by
 * hashing. The blob goes to a placement group on those drives.
 *
 * Up to 128 drives, there are 256 slots, and each slot chooses among all drives. Above that, there are two slots for
 * each drive. So every drive gets new data, and is in about twelve groups that take new blobs (with 4 + 2), however
 * large the cluster is.
 *
 * Slots are added one by one, as in linear hashing (Litwin, 1980): slot 256 takes over half of the candidate drives of
 * slot 0, slot 257 half of those of slot 1, and so on. All other slots stay as they are. After a split, a slot chooses
 * only among its own candidates (its "cell"), about a hundred drives. So one pass that sorts the drives into cells is
 * enough, and no slot has to rank all drives.
 *
 * Slots whose numbers are equal modulo 256 form a "lane". A node writes to only one slot of each lane. So the number of
 * groups that a node writes to, and reports to the other nodes, does not grow with the cluster.
 *
 * Hashing is uneven: if the slots never changed their drives, some drives would always get far more data than
 * others. So in a large cluster, the slots rotate. A counter (`turns`) grows whenever a group is full, and as it grows,
 * one slot after the other chooses new drives.
 */
import { assert } from '../../shared/errors.ts'
import { MAX_FULL_GROUPS, MAX_PLACEMENT_SLOTS, PG_SEAL_BYTES, PLACEMENT_SLOTS } from '../../shared/limits.ts'
import { boundsOf, type Bounds, type PlacementDrive } from './failure-domains.ts'
import type { PlacementPlan } from './erasure-code.ts'
import { fullCopyMembers } from './full-copies.ts'
import { mix, scoreOf, seedsOf, seedsOfDrives, type Seeds } from './id-hash.ts'
import { ranked, withinBounds } from './rendezvous.ts'

const SLOTS_PER_DRIVE = 2
/**
 * In a large cluster, the slots of each lane (see the top of this file) divide all drives among themselves. There are
 * only this many ways to divide them, and many lanes use the same one. So a drive is in the same cells again and again,
 * and shares placement groups with only a limited number of other drives.
 */
const DIVISIONS = 16
/**
 * The length of one full rotation. The region's counter `turns` grows whenever a placement group is full. When it has
 * grown by this much, every slot has chosen new drives once (see the top of this file).
 */
const TURNS = 2 ** 16
/**
 * Nodes round the rotation counter `turns` down to a multiple of this, so that they nearly always use the same value.
 * With each such step, a 64th of the slots changes to new drives.
 */
const TURNS_PER_STEP = TURNS / 64

/**
 * The erasure code and drives of a placement group. A slot uses a group only if it has chosen the same code and drives.
 */
export interface GroupShape {
  k: number
  m: number
  members: readonly string[]
  /** Whether the group stores small blobs as full copies (full-copies.ts). @default false */
  fullCopies?: boolean
  /** @default STANDARD */
  storageClass?: string
}

export class Slots {
  readonly count: number
  /** `count`, rounded up to a power of two. */
  readonly #size: number
  readonly #drives: readonly PlacementDrive[]
  readonly #plan: PlacementPlan
  readonly #bounds: Bounds
  readonly #turns: number
  readonly #winners = new Map<number, readonly string[]>()
  readonly #fullCopies = new Map<number, readonly string[]>()
  #byId: ReadonlyMap<string, PlacementDrive> | null = null
  /**
   * A cache for large clusters, indexed by division (see DIVISIONS). Each entry has all drives, hashed into 256 lists
   * ("branches"). The candidate drives of a slot are a fixed subset of these lists.
   */
  readonly #branches: PlacementDrive[][][] = []

  constructor(drives: readonly PlacementDrive[], plan: PlacementPlan, turns = 0) {
    this.count = slotCount(drives.length)
    this.#size = 2 ** Math.ceil(Math.log2(this.count))
    this.#drives = drives
    this.#plan = plan
    this.#bounds = boundsOf(drives, plan, plan.keeps)
    this.#turns = turns
  }

  /** Returns the k + m drives that a slot chooses for new blobs. Shard i goes to the i-th drive. */
  winners(slot: number): readonly string[] {
    let winners = this.#winners.get(slot)
    if (winners === undefined) this.#winners.set(slot, (winners = this.#choose(slot)))
    return winners
  }

  /** Returns the 1 + m drives on which a slot stores small blobs, as full copies instead of shards (full-copies.ts). */
  fullCopies(slot: number): readonly string[] {
    let members = this.#fullCopies.get(slot)
    if (members === undefined) {
      const byId = (this.#byId ??= new Map(this.#drives.map((drive) => [drive.driveId, drive])))
      const winners = this.winners(slot).map((driveId) => byId.get(driveId)!)
      this.#fullCopies.set(slot, (members = fullCopyMembers(winners, this.#plan.m)))
    }
    return members
  }

  /**
   * How much the rotation counter `turns` (see the top of this file) grows each time a placement group becomes full.
   * With this value, a slot chooses new drives about once for each group that it fills.
   */
  get turnsPerFullGroup(): number {
    return this.count === PLACEMENT_SLOTS ? 0 : Math.ceil(TURNS / this.count)
  }

  /** The drives that the first 256 slots choose, as a sample of all new groups. */
  sample(): (readonly string[])[] {
    return Array.from({ length: PLACEMENT_SLOTS }, (_, slot) => this.winners(slot))
  }

  /** Returns the numbers of the 256 slots that a node writes to: one from each lane (see the top of this file). */
  ofNode(nodeId: string): number[] {
    const { one } = seedsOf(nodeId)
    return Array.from({ length: PLACEMENT_SLOTS }, (_, lane) => {
      // The hash includes the rotation counter, so over time a node writes to each slot of the lane.
      const branch = mix(one ^ mix(keyOf(lane, this.#turnOf(lane)))) >>> 24
      return this.#slotOf(lane, branch)
    })
  }

  /** Whether any slot of the cluster chooses exactly this code and these drives now. */
  wants({ k, m, members, fullCopies = false }: GroupShape): boolean {
    if (m !== this.#plan.m || (!fullCopies && k !== this.#plan.k)) return false
    const [first, ...others] = members.map(seedsOf)
    for (let lane = 0; lane < PLACEMENT_SLOTS; lane++) {
      const slot = this.#slotOfDrive(first!, lane)
      if (others.some((seeds) => this.#slotOfDrive(seeds, lane) !== slot)) continue
      const wanted = fullCopies ? this.fullCopies(slot) : this.winners(slot)
      if (wanted.every((driveId, i) => driveId === members[i])) return true
    }
    return false
  }

  #choose(slot: number): readonly string[] {
    const lane = slot % PLACEMENT_SLOTS
    const turn = this.#turnOf(slot)
    const within = (drives: readonly PlacementDrive[]): string[] | null =>
      withinBounds(drives, this.#plan, this.#bounds)
    const isSplit = lane + PLACEMENT_SLOTS < this.count
    const winners =
      turn === 0 && !isSplit
        ? within(ranked(slot, this.#drives))
        : // The drives of a split slot may be on too few nodes or in too few zones.
          (within(rankedFor(lane, turn, this.#cell(slot))) ?? within(rankedFor(lane, turn, this.#drives)))
    assert(
      winners !== null,
      `slot ${slot}: ${this.#drives.length} drives cannot keep each ${this.#plan.keeps} with ` +
        `${this.#plan.k}+${this.#plan.m}`,
    )
    return winners
  }

  /** The drives that a slot chooses from. */
  #cell(slot: number): PlacementDrive[] {
    const lane = slot % PLACEMENT_SLOTS
    const branches = (this.#branches[lane % DIVISIONS] ??= this.#divide(lane % DIVISIONS))
    const half = this.#size / 2
    // The slot gets every `step`-th list of drives (branch). When a slot is split in two, each half gets half of the
    // lists, so its step is twice as large.
    const step = (slot >= half || slot + half < this.count ? this.#size : half) / PLACEMENT_SLOTS
    const cell: PlacementDrive[] = []
    for (let branch = Math.floor(slot / PLACEMENT_SLOTS); branch < branches.length; branch += step)
      cell.push(...branches[branch]!)
    return cell
  }

  #divide(division: number): PlacementDrive[][] {
    const branches = Array.from({ length: MAX_PLACEMENT_SLOTS / PLACEMENT_SLOTS }, (): PlacementDrive[] => [])
    for (const [i, { bytes }] of seedsOfDrives(this.#drives).entries())
      branches[bytes[division]!]!.push(this.#drives[i]!)
    return branches
  }

  #slotOfDrive({ bytes }: Seeds, lane: number): number {
    return this.#slotOf(lane, bytes[lane % DIVISIONS]!)
  }

  /**
   * Returns the slot of this lane whose candidate drives include the list number `branch` (see `#branches`). In a
   * smaller cluster that slot may not exist yet. Its drives then still belong to the slot that it will be split from.
   */
  #slotOf(lane: number, branch: number): number {
    const slot = (lane + PLACEMENT_SLOTS * branch) % this.#size
    return slot < this.count ? slot : slot % (this.#size / 2)
  }

  /**
   * Returns how many times the slot has changed to new drives. The multiplication gives each slot its own offset, so
   * that the slots do not all change at the same time.
   */
  #turnOf(slot: number): number {
    return Math.floor((this.#turns + ((slot * 40_503) % TURNS)) / TURNS)
  }
}

/** The k + m drives that one slot chooses. */
export const slotWinners = (slot: number, drives: readonly PlacementDrive[], plan: PlacementPlan): readonly string[] =>
  new Slots(drives, plan).winners(slot)

/** The number of slots for this number of drives. */
export const slotCount = (drives: number): number =>
  Math.min(MAX_PLACEMENT_SLOTS, Math.max(PLACEMENT_SLOTS, drives * SLOTS_PER_DRIVE))

/**
 * The size at which a placement group is full and gets no more data. In a large cluster (above about 1,500 drives of 16
 * TiB), this size grows with the total capacity, so that there are at most MAX_FULL_GROUPS full groups. For example,
 * with 16,000 equal drives and 4 + 2, a full group takes 1 % of each of its drives.
 */
export const fullGroupBytes = (drives: readonly PlacementDrive[]): number =>
  Math.max(PG_SEAL_BYTES, drives.reduce((sum, { totalBytes }) => sum + totalBytes, 0) / MAX_FULL_GROUPS)

export const wholeSteps = (turns: number): number => Math.floor(turns / TURNS_PER_STEP) * TURNS_PER_STEP

/**
 * The hash key for choosing a slot's drives. `turn` is how often the slot has changed its drives (`#turnOf`), so each
 * change gives another key.
 */
const keyOf = (lane: number, turn: number): number => lane + PLACEMENT_SLOTS * turn

const rankedFor = (lane: number, turn: number, drives: readonly PlacementDrive[]): PlacementDrive[] =>
  drives
    .map((drive) => ({ drive, score: scoreOf(drive, seedsOf(drive.driveId), keyOf(lane, turn)) }))
    .sort((a, b) => b.score - a.score || (a.drive.driveId < b.drive.driveId ? -1 : 1))
    .map(({ drive }) => drive)

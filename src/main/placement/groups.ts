/**
 * Chooses the open placement group for each new blob, and caches the groups that this process uses. It tells the addon
 * the drives of a group before the addon reads or writes there. The groups are stored in the regional database.
 *
 * README.md has the overview of this folder, which keeps the rules `kept-domains`, `small-changes`, `one-direction` and
 * `full-copies`.
 */
import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { BoundedMap } from '../../shared/cache/bounded-map.ts'
import { AnvilError } from '../../shared/errors.ts'
import { GENERATION_SPAN, type BlobId, type DriveId, type PgId } from '../../shared/ids.ts'
import { DRIVES_RETRY_MS, DRIVES_WAIT_MS, MIB, PLACEMENT_SLOTS } from '../../shared/limits.ts'
import { monotonicMs } from '../../shared/monotonic.ts'
import { nativeErrorKind, type Native } from '../../shared/native.ts'
import { definitionFor, PLAIN_LAYOUT, STANDARD, type StorageClass } from '../../shared/s3/storage-classes.ts'
import type { MetadataPart, PlacementGroup } from '../metadata/contract.ts'
import { chooseClassPlan } from './class-plan.ts'
import { RegionSlots, type ClassSlots } from './class-slots.ts'
import type { ErasureCode, PlacementDrive, PlacementPlan } from './erasure-code.ts'
import type { DriveSpace } from './full-copies.ts'
import { LaneCache, type GroupLookup } from './lane-cache.ts'
import { ReencodingReserve } from './reencoding-reserve.ts'
import type { GroupShape } from './slots.ts'

/** The drives that new shards may go to, and a number that grows whenever they change. */
export interface DriveView {
  version: number
  drives: readonly PlacementDrive[]
  /**
   * Whether the deployment has ever had two drives. If so, writes are refused when only one drive takes new shards,
   * unless `allowUnprotectedWrites` is set.
   */
  everTwoDrives: boolean
  /** The id of this node. In a large cluster, it decides which slots (slots.ts) the node writes to. @default '' */
  nodeId?: string
  /**
   * A counter of the region that grows as placement groups fill up. A large cluster uses it to rotate the drives that
   * get new blobs (slots.ts). @default 0
   */
  turns?: number
  /** Which drives are too full for full copies of small blobs. @default all drives have plenty of space */
  space?: DriveSpace
  /** The storage classes that operators have defined. @default none */
  classes?: readonly StorageClass[]
}

export interface PlacementOptions {
  metadata: MetadataPart<{ groups: 'open' | 'openMany' | 'get' | 'seal' }>
  native: Pick<Native, 'setPg' | 'forgetPg'>
  view(): DriveView
  erasureCode: 'auto' | ErasureCode
  allowUnprotectedWrites: boolean
  /** The settings for storing small blobs as full copies (full-copies.ts). @default no full copies */
  fullCopies?: {
    /** Blobs of up to this size are stored as full copies. 0: none. */
    maxBytes: number
    metadata: MetadataPart<{ groups: 'openFullCopies' | 'fullCopiesLeft' }>
  }
  /** Called when `retire` has sealed a group, so that other threads and nodes stop using it, too. */
  sealed?: (id: PgId) => void
}

/**
 * A group that an upload uses. Call `release` when the row is committed or the upload has failed, so that the group can
 * be closed.
 */
export interface GroupLease {
  group: PlacementGroup
  release(): void
}

/** The open groups of one storage class. */
interface Lanes {
  coded: LaneCache
  copies: LaneCache
  /** The lane that the small blobs of this moment share, and how much it has taken. */
  shared: { lane: number; blobs: number; bytes: number }
}

/** After this many small blobs or bytes, the next ones share another lane. So a steady load still uses all drives. */
const SHARED_LANE = { blobs: 64, bytes: 2 * MIB }

/** For how many re-encoded blobs the new placement group is cached (see `noteRelocation`). */
const MAX_RELOCATED = 100_000
/**
 * The database opens no group of full copies while a node of an older version runs. After such a refusal, this node
 * waits this long before it tries again.
 */
const OLDER_NODES_RETRY_MS = 30_000

/** The same as `DriveSpace`, with sets in place of lists. */
export interface SpaceOfDrives {
  noNewCopies: ReadonlySet<string>
  needRoom: ReadonlySet<string>
  isNearlyFull: boolean
}

const spaceOf = (space?: DriveSpace): SpaceOfDrives => ({
  noNewCopies: new Set(space?.noNewCopies),
  needRoom: new Set(space?.needRoom),
  isNearlyFull: space?.isNearlyFull ?? false,
})

export class PlacementGroups {
  readonly #options: PlacementOptions
  readonly #lanes = new Map<string, Lanes>()
  /** The `DriveView.version` from which the following fields were computed. They are recomputed when it changes. */
  #viewVersion = -1
  #slots: RegionSlots | undefined
  #wanted: WantedGroups | null = null
  #space = spaceOf()
  /** The database's timeline when a group was last read. */
  #timeline: number | null = null
  #noCopiesBeforeMs = -Infinity
  /** When uploads stop waiting for drives in the present view. null: none has waited yet. */
  #waitEndsMs: number | null = null
  readonly #reserve: ReencodingReserve | null
  /** Cache for `slotsWith`. */
  #slotsWith: { drives: string; slots: RegionSlots } | null = null
  readonly #known = new Map<PgId, PlacementGroup>()
  readonly #loading = new Map<PgId, Promise<PlacementGroup>>()
  readonly #inUse = new Map<PgId, number>()
  readonly #relocated = new BoundedMap<BlobId, PgId>(MAX_RELOCATED)

  constructor(options: PlacementOptions) {
    this.#options = options
    this.#reserve = options.fullCopies === undefined ? null : new ReencodingReserve(options.fullCopies.metadata)
  }

  /**
   * The erasure code for new blobs of STANDARD, and whether it survives the loss of a drive, a node or a zone. It is null if no
   * drive takes new shards.
   */
  get code(): PlacementPlan | null {
    return this.slots.of(STANDARD).plan
  }

  /** Like `code`, but also null if writes are refused because they would have no redundancy. */
  get allowedCode(): PlacementPlan | null {
    const plan = this.code
    return plan === null || this.#refuses(plan) ? null : plan
  }

  /** Which drives are too full for full copies, in the present view. */
  get space(): SpaceOfDrives {
    this.#refreshView()
    return this.#space
  }

  /** Whether the settings of this node ask for full copies. */
  get usesFullCopies(): boolean {
    return (this.#options.fullCopies?.maxBytes ?? 0) > 0
  }

  /**
   * Returns the cached new group of a blob that was re-encoded, or undefined if none is cached. The cache saves a
   * failed read, because the object's row still names the blob's old group.
   */
  relocated(blobId: BlobId): PgId | undefined {
    return this.#relocated.get(blobId)
  }

  /** Caches the new group of a re-encoded blob, so that the next read does not try the old group first. */
  noteRelocation(blobId: BlobId, pgId: PgId): void {
    this.#relocated.set(blobId, pgId)
  }

  /** Groups with an upload of this process. They must not be closed. */
  get inUse(): PgId[] {
    return [...this.#inUse.keys()]
  }

  /**
   * The open group for an upload. A small blob gets a group of full copies if its drives have the space.
   * @param bytes the size of the blob; negative if it is not known yet
   * @throws AnvilError InsufficientRedundancy, InsufficientStorage, MetadataUnavailable
   */
  async takeForUpload(blobId: BlobId, bytes: number, storageClass = STANDARD): Promise<GroupLease> {
    await this.waitForDrives()
    // In a nearly full region, refuse the upload if re-encoding needs the space to shrink full copies. With k = 1, the
    // erasure code is as large as full copies, so there is nothing to shrink.
    if (this.space.isNearlyFull && (this.code?.k ?? 1) > 1) await this.#reserve?.admitUpload()
    return this.takeBySize(blobId, bytes, storageClass, true)
  }

  /**
   * Like `take`, but a small blob gets a group of full copies if its drives have the space.
   * @param opensAhead whether a burst of such calls opens the groups of all lanes
   */
  async takeBySize(blobId: BlobId, bytes: number, storageClass: string, opensAhead = false): Promise<GroupLease> {
    const isSmall = bytes >= 0 && bytes <= (this.#options.fullCopies?.maxBytes ?? 0)
    const group =
      isSmall && this.usesFullCopies
        ? await this.#fullCopiesOf(this.slots.of(storageClass), blobId, bytes, opensAhead)
        : null
    return this.#lease(group ?? (await this.#codedOf(this.slots.of(storageClass), laneOf(blobId), opensAhead)))
  }

  /**
   * Waits while too few drives take new shards, for at most DRIVES_WAIT_MS. A busy node may be suspected for a moment,
   * and a new one does not answer at once. After that time, no call waits again until the view of the drives changes.
   */
  async waitForDrives(): Promise<void> {
    if (this.allowedCode !== null) return
    const deadlineMs = (this.#waitEndsMs ??= monotonicMs() + DRIVES_WAIT_MS)
    while (this.allowedCode === null && monotonicMs() < deadlineMs) await sleep(DRIVES_RETRY_MS)
  }

  /**
   * Returns the open, erasure-coded group to which a new blob should be written.
   * @param drives the drives to choose from; by default, all drives that take new shards
   * @throws AnvilError InsufficientRedundancy, MetadataUnavailable
   */
  async take(blobId: BlobId, storageClass = STANDARD, drives?: readonly PlacementDrive[]): Promise<GroupLease> {
    const lane = laneOf(blobId)
    if (drives === undefined) return this.#lease(await this.#codedOf(this.slots.of(storageClass), lane, false))
    return this.#lease(await this.#openCoded(this.#slotsOf(drives).of(storageClass), lane))
  }

  /**
   * Returns a group, and makes sure that the addon knows its drives. Reads the row only if the group is not cached.
   * @throws AnvilError ShardsUnavailable if there is no such group
   */
  async ensure(id: PgId): Promise<PlacementGroup> {
    return this.#known.get(id) ?? this.reload(id)
  }

  /** Reads the group's row again, and updates the cache and the addon. Returns null if there is no such group. */
  async refresh(id: PgId): Promise<PlacementGroup | null> {
    const group = await this.#options.metadata.groups.get(id)
    return group === null ? null : this.#learn(group)
  }

  /** Reads the group's row again. Call it after changing the row, or when a drive refuses a request with `Moved`. */
  async reload(id: PgId): Promise<PlacementGroup> {
    let loading = this.#loading.get(id)
    if (loading === undefined) {
      loading = this.#load(id).finally(() => this.#loading.delete(id))
      this.#loading.set(id, loading)
    }
    return loading
  }

  /** Returns the erasure code that new groups would get if exactly these drives took new shards. */
  codeOf(drives: readonly PlacementDrive[], storageClass = STANDARD): PlacementPlan | null {
    const layout = definitionFor(this.#options.view().classes ?? [], storageClass) ?? PLAIN_LAYOUT
    return chooseClassPlan(drives, layout, this.#options.erasureCode).plan
  }

  /** The groups that this node wants to keep open. Returns the same object until the view of the drives changes. */
  wanted(): WantedGroups {
    const { all } = this.slots
    return (this.#wanted ??= new Set(all.flatMap((slots) => slots.shapes(this.usesFullCopies)).map(groupDigest)))
  }

  /** The slots (slots.ts) of all storage classes, which choose the drives for new blobs on all nodes. */
  get slots(): RegionSlots {
    this.#refreshView()
    return this.#slots!
  }

  /** Computes the slots as they would be if exactly these drives took new shards. */
  slotsWith(drives: readonly PlacementDrive[]): RegionSlots {
    const { turns, classes } = this.#options.view()
    const asked = JSON.stringify([turns, classes, drives])
    if (this.#slotsWith?.drives !== asked) this.#slotsWith = { drives: asked, slots: this.#slotsOf(drives) }
    return this.#slotsWith.slots
  }

  /** Seals a group, so that no more uploads begin in it. The next upload that would have used it opens a new group. */
  async retire(id: PgId): Promise<void> {
    await this.#options.metadata.groups.seal(id)
    this.leave(new Set([id]))
    this.#options.sealed?.(id)
  }

  /** Drops sealed groups from the cache of open groups, so that no upload begins in them. Without `ids`, drops all. */
  leave(ids?: ReadonlySet<PgId>): void {
    for (const { coded, copies } of this.#lanes.values()) for (const cache of [coded, copies]) cache.drop(ids)
  }

  /**
   * Call it when a write to a group has failed. If a drive knows a newer generation, this node has missed that the group
   * was closed. It may have missed that for other groups, too.
   */
  noteWriteError(error: unknown): void {
    if (nativeErrorKind(error) === 'StaleGeneration') this.leave()
  }

  /** Reads a group's row again, because another node has sealed, closed, moved or deleted it. */
  async changed(id: PgId): Promise<void> {
    this.leave(new Set([id]))
    if (!this.#known.has(id) || (await this.refresh(id)) !== null || this.#inUse.has(id)) return
    // The group has no row any more. Only empty groups are deleted, so no read needs it.
    this.#known.delete(id)
    this.#options.native.forgetPg(id)
  }

  async #load(id: PgId): Promise<PlacementGroup> {
    const group = await this.refresh(id)
    if (group === null) throw new AnvilError('ShardsUnavailable', `placement group ${id} is not known`)
    return group
  }

  #learn(group: PlacementGroup): PlacementGroup {
    const { id, k, m, members, generation } = group
    // After a failover or a restore, the database may not know the groups that the one before it had opened.
    const timeline = Math.floor(generation / GENERATION_SPAN)
    if (timeline !== (this.#timeline ?? timeline)) this.leave()
    this.#timeline = timeline
    this.#options.native.setPg({ pgId: id, k, m, members: [...members], generation })
    this.#known.set(id, group)
    return group
  }

  #refreshView(): void {
    const view = this.#options.view()
    if (view.version === this.#viewVersion) return
    this.#viewVersion = view.version
    this.#slots = this.#slotsOf(view.drives, this.#slots)
    this.#wanted = null
    this.#waitEndsMs = null
    this.#space = spaceOf(view.space)
  }

  #slotsOf(drives: readonly PlacementDrive[], before?: RegionSlots): RegionSlots {
    const { classes = [], nodeId = '', turns = 0 } = this.#options.view()
    return new RegionSlots({ drives, classes, nodeId, turns, defaultCode: this.#options.erasureCode }, before)
  }

  #lanesOf({ name }: ClassSlots): Lanes {
    let lanes = this.#lanes.get(name)
    if (lanes === undefined)
      this.#lanes.set(
        name,
        (lanes = { coded: new LaneCache(), copies: new LaneCache(), shared: { lane: 0, blobs: Infinity, bytes: 0 } }),
      )
    return lanes
  }

  /** Returns the plan if writes are allowed with it. @throws AnvilError InsufficientRedundancy otherwise */
  #allowed(plan: PlacementPlan | null): PlacementPlan {
    if (plan === null) throw new AnvilError('InsufficientRedundancy', 'no drive takes new shards')
    if (this.#refuses(plan)) {
      throw new AnvilError(
        'InsufficientRedundancy',
        'only one drive takes new shards, and this deployment has had more: nothing is written without redundancy',
      )
    }
    return plan
  }

  #refuses(plan: PlacementPlan): boolean {
    return plan.m === 0 && this.#options.view().everTwoDrives && !this.#options.allowUnprotectedWrites
  }

  #lease(group: PlacementGroup): GroupLease {
    this.#inUse.set(group.id, (this.#inUse.get(group.id) ?? 0) + 1)
    let released = false
    return {
      group,
      release: () => {
        if (released) return
        released = true
        const left = this.#inUse.get(group.id)! - 1
        if (left === 0) this.#inUse.delete(group.id)
        else this.#inUse.set(group.id, left)
      },
    }
  }

  /**
   * Returns the lane for a small blob. While other small blobs are being written, it is theirs. One flush of a drive
   * then serves them all, and the other drives need none.
   */
  #sharedLane(lanes: Lanes, blobId: BlobId, bytes: number): number {
    const { shared } = lanes
    const id = lanes.copies.idOf(shared.lane)
    // The id is null while the group is looked up for an upload.
    const isUsed = id === null || (id !== undefined && this.#inUse.has(id))
    if (!isUsed || shared.blobs >= SHARED_LANE.blobs || shared.bytes >= SHARED_LANE.bytes)
      lanes.shared = { lane: laneOf(blobId), blobs: 0, bytes: 0 }
    lanes.shared.blobs++
    lanes.shared.bytes += bytes
    return lanes.shared.lane
  }

  /**
   * Returns the open group in which a small blob is stored as full copies. Returns null if full copies cannot be used
   * now. The caller then uses the erasure code.
   */
  #fullCopiesOf(slots: ClassSlots, blobId: BlobId, bytes: number, opensAhead: boolean): GroupLookup | null {
    this.#allowed(slots.plan)
    const lanes = this.#lanesOf(slots)
    const lane = this.#sharedLane(lanes, blobId, bytes)
    const members = this.#membersOf(slots, true, lane)
    if (members === null || monotonicMs() < this.#noCopiesBeforeMs) return null
    return this.#openOf(slots, lane, { fullCopies: true, opensAhead }, async () => {
      const { groups } = this.#options.fullCopies!.metadata
      const group = await groups.openFullCopies([...members] as PlacementGroup['members'], slots.name)
      if (group !== null) return this.#learn(group)
      this.#noCopiesBeforeMs = monotonicMs() + OLDER_NODES_RETRY_MS
      return null
    })
  }

  async #codedOf(slots: ClassSlots, lane: number, opensAhead: boolean): Promise<PlacementGroup> {
    this.#allowed(slots.plan)
    return (await this.#openOf(slots, lane, { fullCopies: false, opensAhead }, () => this.#openCoded(slots, lane)))!
  }

  async #openCoded(slots: ClassSlots, lane: number): Promise<PlacementGroup> {
    const { k, m } = this.#allowed(slots.plan)
    const members = [...slots.winners(lane)] as PlacementGroup['members']
    return this.#learn(await this.#options.metadata.groups.open(k, m, members, slots.name))
  }

  /** The drives of a lane's group. null if the lane cannot have full copies now. */
  #membersOf(slots: ClassSlots, fullCopies: boolean, lane: number): readonly string[] | null {
    if (!fullCopies) return slots.winners(lane)
    const members = slots.fullCopies(lane)
    if (members === null || this.#space.isNearlyFull) return null
    return members.some((driveId) => this.#space.noNewCopies.has(driveId)) ? null : members
  }

  /** Returns the lane's cached open group. Calls `lookUp` if there is none, or if the lane's drives have changed. */
  async #openOf(
    slots: ClassSlots,
    lane: number,
    { fullCopies, opensAhead }: { fullCopies: boolean; opensAhead: boolean },
    lookUp: () => GroupLookup,
  ): GroupLookup {
    const cache = this.#lanesOf(slots)[fullCopies ? 'copies' : 'coded']
    const key = cacheKey(slots, this.#membersOf(slots, fullCopies, lane)!)
    if (opensAhead && cache.get(lane, key) === undefined && cache.countMiss())
      this.#openAllLanes(slots, fullCopies, cache)
    // If a batch has left the group out, another upload that waited for it may have begun a lookup already.
    for (let waits = 0; waits < 2 && cache.get(lane, key) !== undefined; waits++) {
      const group = await cache.get(lane, key)!
      if (group !== null) return group
    }
    const lookup = lookUp()
    cache.set(lane, key, lookup)
    return lookup
  }

  /** Starts one lookup for all lanes that have no cached group. */
  #openAllLanes(slots: ClassSlots, fullCopies: boolean, cache: LaneCache): void {
    const missing = Array.from({ length: PLACEMENT_SLOTS }).flatMap((_, lane) => {
      const members = this.#membersOf(slots, fullCopies, lane) as readonly DriveId[] | null
      return members === null || cache.get(lane, cacheKey(slots, members)) !== undefined ? [] : { lane, members }
    })
    const { k, m } = slots.plan!
    const memberLists = missing.map(({ members }) => members)
    const opened = this.#options.metadata.groups
      .openMany({ k: fullCopies ? 1 : k, m, fullCopies, storageClass: slots.name, memberLists })
      .then((groups) => new Map(groups.map((group) => [group.members.join(), this.#learn(group)])))
    for (const { lane, members } of missing) {
      const lookup = opened.then((groups) => groups.get(members.join()) ?? null)
      cache.set(lane, cacheKey(slots, members), lookup)
    }
  }
}

/** The parity and the members imply k. */
const cacheKey = ({ plan }: ClassSlots, members: readonly string[]): string => `${plan!.m} ${members.join()}`

const laneOf = (blobId: BlobId): number => Number.parseInt(blobId.slice(24, 28), 16) % PLACEMENT_SLOTS

/**
 * The hashes (`groupDigest`) of the groups that a node wants to keep open for its uploads, at most two for each lane and class.
 * The set is empty if no drive takes new shards.
 */
export type WantedGroups = ReadonlySet<number>

/**
 * Hashes a group's code and ordered drives to one number: the first 52 bits of SHA-256. A collision is harmless: at
 * worst, a group stays open although no node writes to it.
 */
export function groupDigest({ k, m, members, fullCopies = false, storageClass = STANDARD }: GroupShape): number {
  const digest = createHash('sha256')
    .update(storageClass === STANDARD ? '' : `${storageClass} `)
    .update(`${fullCopies ? 'full copies ' : ''}${k}+${m}:${members.join(',')}`)
    .digest()
  return digest.readUIntBE(0, 6) * 16 + (digest[6]! >> 4)
}

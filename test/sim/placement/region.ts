/**
 * A region in memory: hosts with drives, writers that place blobs by the real code, and the placement groups that come
 * of it.
 */
import type { PgId, BlobId, DriveId } from '../../../src/shared/ids.ts'
import { TIB } from '../../../src/shared/limits.ts'
import type { StorageClass } from '../../../src/shared/s3/storage-classes.ts'
import type { PlacementGroup } from '../../../src/main/metadata/contract.ts'
import type { PlacementDrive } from '../../../src/main/placement/erasure-code.ts'
import { PlacementGroups, type DriveView } from '../../../src/main/placement/groups.ts'
import { fullGroupBytes, wholeSteps } from '../../../src/main/placement/slots.ts'

/** The upkeep comes after so many steps of the turns. */
const UPKEEP_EVERY = 8

export interface RegionOptions {
  hosts: number
  drivesPerHost: number
  driveTib: number
  /** So many of a host's drives are SSDs, and the others spinning disks. 0: the drives have no kind. */
  ssdsPerHost: number
  ssdTib: number
  classes: readonly StorageClass[]
  /** How many nodes write. Each has its own cache of open groups. */
  writers: number
  random: () => number
}

const hex = (random: () => number, digits: number): string =>
  Array.from({ length: digits }, () => Math.floor(random() * 16).toString(16)).join('')

export class Region {
  readonly #options: RegionOptions
  readonly groups = new Map<PgId, PlacementGroup>()
  readonly #open = new Map<string, PlacementGroup>()
  readonly writers: PlacementGroups[] = []
  #hosts = 0
  #lastId = 0
  #turns = 0
  #view: DriveView = { version: 0, drives: [], everTwoDrives: true }
  /** How often a writer asked for a group. On a real node, each is a query to the database. */
  asked = 0

  constructor(options: RegionOptions) {
    this.#options = options
    this.join(options.hosts)
    const table = {
      open: (k: number, m: number, members: DriveId[], storageClass = 'STANDARD') =>
        Promise.resolve(this.#find(k, m, members, storageClass)),
      openMany: () => Promise.reject(new Error('only uploads open groups ahead, and the simulation has none')),
      get: (id: PgId) => Promise.resolve(this.groups.get(id) ?? null),
      seal: (id: PgId) => Promise.resolve(this.seal(id)),
    }
    for (let i = 0; i < options.writers; i++) {
      this.writers.push(
        new PlacementGroups({
          metadata: { groups: table },
          native: { setPg() {}, forgetPg() {} },
          view: () => ({ ...this.#view, nodeId: `node${i}`, classes: options.classes }),
          erasureCode: 'auto',
          allowUnprotectedWrites: false,
        }),
      )
    }
  }

  get drives(): readonly PlacementDrive[] {
    return this.#view.drives
  }

  get openGroups(): PlacementGroup[] {
    return [...this.#open.values()]
  }

  join(hosts: number): PlacementDrive[] {
    const { drivesPerHost, driveTib, ssdsPerHost, ssdTib, random } = this.#options
    const joined = Array.from({ length: hosts }, () => {
      const nodeId = `node${this.#hosts++}`
      return Array.from({ length: drivesPerHost }, (_, i): PlacementDrive => ({
        driveId: hex(random, 32),
        nodeId,
        zone: '',
        totalBytes: (i < ssdsPerHost ? ssdTib : driveTib) * TIB,
        ...(ssdsPerHost > 0 && { kind: i < ssdsPerHost ? 'ssd' : 'hdd' }),
      }))
    }).flat()
    this.see([...this.drives, ...joined])
    return joined
  }

  /** From now on, these drives take new shards. */
  see(drives: readonly PlacementDrive[]): void {
    this.#view = {
      version: this.#view.version + 1,
      drives: drives.toSorted((a, b) => (a.driveId < b.driveId ? -1 : 1)),
      everTwoDrives: true,
      turns: wholeSteps(this.#turns),
    }
  }

  /** Writes so many bytes of each class, without parity, from all writers in turn. The classes advance together. */
  async write(bytesOfClasses: ReadonlyMap<string, number>): Promise<void> {
    const { random } = this.#options
    const fullBytes = fullGroupBytes(this.drives)
    const blobBytes = fullBytes / 4
    const classes = [...bytesOfClasses].map(([name, bytes]) => ({ name, bytes, written: 0 }))
    for (let turn = 0; ; turn++) {
      const next = classes.reduce((a, b) => (a.written / a.bytes <= b.written / b.bytes ? a : b))
      if (next.written >= next.bytes) return
      next.written += blobBytes
      const { group, release } = await this.writers[turn % this.writers.length]!.take(
        hex(random, 32) as BlobId,
        next.name,
      )
      release()
      const row = this.groups.get(group.id)!
      row.bytes += blobBytes
      if (row.bytes < fullBytes) continue
      this.seal(row.id)
      this.#turns += this.writers[0]!.slots.plain.slots!.turnsPerFullGroup
      if (wholeSteps(this.#turns) !== this.#view.turns) {
        this.#view = { ...this.#view, version: this.#view.version + 1, turns: wholeSteps(this.#turns) }
        if (this.#view.version % UPKEEP_EVERY === 0) this.#upkeep()
      }
      for (const writer of this.writers) await writer.changed(row.id)
    }
  }

  /**
   * Writes as if all nodes wrote as much: each slot fills a group, and then chooses again. With many drives, this is
   * much faster than `write`.
   */
  fillSlots(bytesOfClasses: ReadonlyMap<string, number>): void {
    const fullBytes = fullGroupBytes(this.drives)
    for (let left = 1; left > 0;) {
      const { slots: all } = this.writers[0]!
      const classes = [...bytesOfClasses].map(([name, bytes]) => {
        const { slots, plan } = all.of(name)
        return { name, slots: slots!, plan: plan!, bytesPerSlot: bytes / slots!.count }
      })
      // Until the groups of the busiest class are full. Those of the other class stay open, unless their slots turn.
      const most = Math.max(...classes.map(({ bytesPerSlot }) => bytesPerSlot))
      const share = Math.min(left, fullBytes / most)
      left -= share
      for (const { name, slots, plan, bytesPerSlot } of classes) {
        for (let slot = 0; slot < slots.count; slot++) {
          const group = this.#find(plan.k, plan.m, [...slots.winners(slot)] as DriveId[], name)
          group.bytes += bytesPerSlot * share
          if (left === 0 || (bytesPerSlot < most && group.bytes < fullBytes)) continue
          this.seal(group.id)
          this.#turns += all.plain.slots!.turnsPerFullGroup
        }
      }
      this.see(this.drives)
      this.#upkeep()
    }
  }

  seal(id: PgId): void {
    const group = this.groups.get(id)!
    group.state = 'sealed'
    this.#open.delete(keyOf(group))
  }

  /** Bytes of shards on each drive. */
  bytesOn(): Map<string, number> {
    const held = new Map<string, number>(this.drives.map(({ driveId }) => [driveId, 0]))
    for (const { members, bytes, k } of this.groups.values())
      for (const id of members) held.set(id, (held.get(id) ?? 0) + bytes / k)
    return held
  }

  /** Seals what no slot wants any more, as groups-upkeep.ts does. */
  #upkeep(): void {
    for (const group of this.openGroups) if (!this.writers[0]!.slots.wants(group)) this.seal(group.id)
  }

  #find(k: number, m: number, members: DriveId[], storageClass: string): PlacementGroup {
    this.asked++
    const open = this.#open.get(keyOf({ k, m, members, storageClass }))
    if (open !== undefined) return open
    const group: PlacementGroup = {
      id: ++this.#lastId as PgId,
      k,
      m,
      members,
      state: 'open',
      generation: 1,
      bytes: 0,
      openedMs: 0,
      incoming: null,
      fullCopies: false,
      storageClass,
    }
    this.groups.set(group.id, group)
    this.#open.set(keyOf(group), group)
    return group
  }
}

const keyOf = ({ k, m, members, storageClass }: Pick<PlacementGroup, 'k' | 'm' | 'members' | 'storageClass'>): string =>
  `${storageClass} ${k}+${m} ${members.join()}`

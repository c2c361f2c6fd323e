/**
 * A region in memory: hosts with drives, writers that place blobs by the real code, and the placement groups that come
 * of it.
 */
import type { PgId, BlobId, DriveId } from '../../../src/shared/ids.ts'
import { TIB } from '../../../src/shared/limits.ts'
import type { PlacementGroup } from '../../../src/main/metadata/contract.ts'
import type { PlacementDrive } from '../../../src/main/placement/erasure-code.ts'
import { PlacementGroups, type DriveView } from '../../../src/main/placement/groups.ts'
import { fullGroupBytes, Slots, wholeSteps } from '../../../src/main/placement/slots.ts'

/** The upkeep comes after so many steps of the turns. */
const UPKEEP_EVERY = 8

export interface RegionOptions {
  hosts: number
  drivesPerHost: number
  driveTib: number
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
      open: (k: number, m: number, members: DriveId[]) => Promise.resolve(this.#find(k, m, members)),
      get: (id: PgId) => Promise.resolve(this.groups.get(id) ?? null),
      seal: (id: PgId) => Promise.resolve(this.seal(id)),
    }
    for (let i = 0; i < options.writers; i++) {
      this.writers.push(
        new PlacementGroups({
          metadata: { groups: table },
          native: { setPg() {}, forgetPg() {} },
          view: () => ({ ...this.#view, nodeId: `node${i}` }),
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
    const { drivesPerHost, driveTib, random } = this.#options
    const joined = Array.from({ length: hosts }, () => {
      const nodeId = `node${this.#hosts++}`
      return Array.from({ length: drivesPerHost }, (): PlacementDrive => ({
        driveId: hex(random, 32),
        nodeId,
        zone: '',
        totalBytes: driveTib * TIB,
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

  /** Writes so many bytes, without parity, from all writers in turn. */
  async write(bytes: number): Promise<void> {
    const { random } = this.#options
    const fullBytes = fullGroupBytes(this.drives)
    const blobBytes = fullBytes / 4
    for (let written = 0, turn = 0; written < bytes; written += blobBytes, turn++) {
      const { group, release } = await this.writers[turn % this.writers.length]!.take(hex(random, 32) as BlobId)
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
  fill(bytes: number): void {
    const plan = this.writers[0]!.code!
    const fullBytes = fullGroupBytes(this.drives)
    for (let left = bytes; left > 0;) {
      const slots = new Slots(this.drives, plan, wholeSteps(this.#turns))
      const written = Math.min(fullBytes, left / slots.count)
      left -= written * slots.count
      for (let slot = 0; slot < slots.count; slot++) {
        const group = this.#find(plan.k, plan.m, [...slots.winners(slot)] as DriveId[])
        group.bytes += written
        if (left > 0) this.seal(group.id)
      }
      if (left > 0) this.#turns += slots.turnsPerFullGroup * slots.count
    }
    this.see(this.drives)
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

  #find(k: number, m: number, members: DriveId[]): PlacementGroup {
    this.asked++
    const open = this.#open.get(keyOf({ k, m, members }))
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
      storageClass: 'STANDARD',
    }
    this.groups.set(group.id, group)
    this.#open.set(keyOf(group), group)
    return group
  }
}

const keyOf = ({ k, m, members }: Pick<PlacementGroup, 'k' | 'm' | 'members'>): string => `${k}+${m} ${members.join()}`

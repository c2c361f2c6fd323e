/** Writes, then lets a host join, another one die, and drains a third one. All decisions are those of the real code. */
import type { PlacementGroup } from '../../../src/main/metadata/contract.ts'
import { balancePlan } from '../../../src/main/placement/balance.ts'
import type { NewGroups } from '../../../src/main/placement/class-aim.ts'
import type { ClassSlots } from '../../../src/main/placement/class-slots.ts'
import { chooseErasureCode, type PlacementDrive } from '../../../src/main/placement/erasure-code.ts'
import type { PlacementGroups } from '../../../src/main/placement/groups.ts'
import { remedyFor, type DriveSituation } from '../../../src/main/placement/remedy.ts'
import type { DriveId } from '../../../src/shared/ids.ts'
import { STANDARD, usesKinds, type DriveKind, type StorageClass } from '../../../src/shared/s3/storage-classes.ts'
import { sourceOf } from '../../support/listed-groups.ts'
import { mulberry32 } from '../../support/random.ts'
import { lossProbability, neighbours, spreadOf, type Spread } from './figures.ts'
import { Region } from './region.ts'

export interface Scenario {
  hosts: number
  drivesPerHost: number
  /** So many of those are SSDs. With any, STANDARD has 4 + 2 on SSDs, and STANDARD_IA 8 + 3 on the other drives. */
  ssdsPerHost: number
  /** On the average drive. SSDs are smaller, and get as full as the others. */
  writtenTib: number
  /** Nodes that write. */
  writers: number
  seed: number
}

interface State {
  spread: Spread
  /** Drives that share a group with a drive. */
  neighbours: number
  /** Members of groups that are of another kind than their class names. */
  strays: number
}

interface Change extends State {
  movedOfLeast: number
}

export interface Outcome {
  kind: DriveKind | null
  written: State & {
    drives: number
    groups: number
    open: number
    openNeighbours: number
    /** null for more than two parity shards. */
    lossProbability: number | null
  }
  joined: Change & { kept: number }
  died: Change
  drained: Change
  cpu: { codeMs: number; wantedMs: number; balanceMs: number; balanceBlocksMs: number; moveMs: number }
}

const DRIVE_TIB = 16
/** With more drives, placing each blob would take hours. */
const MANY_DRIVES = 5000
const SSD_TIB = 4
const ALWAYS = { smallOnSsd: false, sinceMs: 0, definedMs: 0 }
const CLASSES: readonly StorageClass[] = [
  { name: STANDARD, kind: 'ssd', code: { k: 4, m: 2 }, ...ALWAYS },
  { name: 'STANDARD_IA', kind: 'hdd', code: { k: 8, m: 3 }, ...ALWAYS },
]

/** A class and the drives of its kind. Without SSDs, that is STANDARD and all drives. */
interface Tier {
  name: string
  kind: DriveKind | null
}

/** Returns one outcome for each kind of drive. The CPU times are those of the whole region. */
export async function play({
  hosts,
  drivesPerHost,
  ssdsPerHost,
  writtenTib,
  writers,
  seed,
}: Scenario): Promise<Outcome[]> {
  const classes = ssdsPerHost > 0 ? CLASSES : []
  const tiers: readonly Tier[] = ssdsPerHost > 0 ? CLASSES : [{ name: STANDARD, kind: null }]
  const region = new Region({
    hosts,
    drivesPerHost,
    driveTib: DRIVE_TIB,
    ssdsPerHost,
    ssdTib: SSD_TIB,
    classes,
    writers: Math.min(hosts, writers),
    random: mulberry32(seed),
  })
  const written = await write(region, tiers, writtenTib / DRIVE_TIB)
  const { joined, cpu } = await join(region, tiers)
  const died = empty(region, tiers, 'node0', 'gone')
  const drained = empty(region, tiers, 'node1', 'drained')
  return tiers.map(({ kind }, i) => ({
    kind,
    written: written[i]!,
    joined: joined[i]!,
    died: died.changes[i]!,
    drained: drained.changes[i]!,
    cpu: { ...cpu, moveMs: died.moveMs },
  }))
}

/** Fills this share of the drives of each kind. */
async function write(region: Region, tiers: readonly Tier[], share: number): Promise<Outcome['written'][]> {
  const bytes = new Map(
    tiers.map((tier) => {
      const { plan, obstacle } = region.writers[0]!.slots.of(tier.name)
      if (obstacle !== '') throw new Error(`the drives cannot carry ${tier.name}: ${obstacle}`)
      const totalBytes = sum(drivesOf(region, tier).map((drive) => drive.totalBytes))
      return [tier.name, (totalBytes * share * plan!.k) / (plan!.k + plan!.m)]
    }),
  )
  if (region.drives.length > MANY_DRIVES) region.fillSlots(bytes)
  else await region.write(bytes)
  return tiers.map((tier) => {
    const [groups, open] = [ofClass(region.groups.values(), tier), ofClass(region.openGroups, tier)]
    const drives = drivesOf(region, tier).length
    return {
      ...stateOf(region, tier),
      drives,
      groups: groups.length,
      open: open.length,
      openNeighbours: neighbours(open),
      lossProbability: groups.some(({ m }) => m > 2) ? null : lossProbability(groups, drives),
    }
  })
}

/** Adds a host, and evens the drives out. */
async function join(region: Region, tiers: readonly Tier[]) {
  const [writer] = region.writers as [PlacementGroups]
  const before = region.openGroups
  region.join(1)
  const wantedMs = time(() => writer.wanted())
  const codeMs = time(() => chooseErasureCode(region.drives, 'auto'))
  const keptOf = (open: PlacementGroup[]): number => open.filter((one) => writer.slots.wants(one)).length / open.length
  const kept = tiers.map((tier) => keptOf(ofClass(before, tier)))
  const least = tiers.map((tier) => {
    const held = heldBy(region, tier)
    const average = sum(held) / held.length
    return sum(held.map((bytes) => Math.max(0, bytes - average)))
  })
  const source = sourceOf([...region.groups.values()])
  const beganCpu = process.threadCpuUsage()
  const blocked = longestTurn()
  const { moves } = await balancePlan(source, region.drives, byId(region.drives), {
    byKind: usesKinds(writer.slots.input.classes),
  })
  const balanceBlocksMs = blocked()
  const balanceMs = cpuMsSince(beganCpu)
  const groupOf = (pgId: number): PlacementGroup => region.groups.get(pgId as PlacementGroup['id'])!
  for (const { pgId, index, to } of moves) replace(groupOf(pgId), index, to)
  const joined = tiers.map((tier, i) => ({
    ...stateOf(region, tier),
    kept: kept[i]!,
    movedOfLeast:
      sum(moves.map(({ pgId, bytes }) => (groupOf(pgId).storageClass === tier.name ? bytes : 0))) / least[i]!,
  }))
  return { joined, cpu: { codeMs, wantedMs, balanceMs, balanceBlocksMs } }
}

/** Moves what a host holds, as `remedyFor` says. Afterwards, everything is as before. */
function empty(region: Region, tiers: readonly Tier[], nodeId: string, why: 'gone' | 'drained') {
  const before = region.drives
  const leaving = new Set(region.drives.filter((drive) => drive.nodeId === nodeId).map(({ driveId }) => driveId))
  region.see(before.filter(({ driveId }) => !leaving.has(driveId)))
  const { slots } = region.writers[0]!
  const situation: DriveSituation = {
    ...newGroupsOf(slots.plain),
    placeable: region.drives,
    known: byId(before),
    whole: true,
    lost: new Set(),
    gone: why === 'gone' ? leaving : new Set(),
    drained: new Map(why === 'drained' ? [...leaving].map((id) => [id, { weaker: false }]) : []),
    classes: new Map(
      slots.input.classes.map((definition) => {
        const own = slots.of(definition.name)
        const { isCarried, isOnKind, parity } = own
        return [definition.name, { ...newGroupsOf(own), definition, isCarried, isOnKind, parity }]
      }),
    ),
  }
  const needy = [...region.groups.values()].filter(({ members }) => members.some((id) => leaving.has(id)))
  const membersBefore = needy.map(({ members }) => members)
  let [moves, tookMs] = [0, 0]
  const changes = tiers.map((tier): Change => {
    const { k, m } = slots.of(tier.name).plan!
    let [least, moved] = [0, 0]
    tookMs += time(() => {
      for (const group of ofClass(needy, tier)) {
        least += (group.members.filter((id) => leaving.has(id)).length * group.bytes) / group.k
        for (;;) {
          const remedy = remedyFor(group, situation)
          if (remedy.kind === 're-encode') moved += (group.bytes * (k + m)) / k
          if (remedy.kind !== 'move') break
          replace(group, remedy.index, remedy.to)
          moved += group.bytes / group.k
          moves++
        }
      }
    })
    return { ...stateOf(region, tier), movedOfLeast: moved / least }
  })
  for (const [i, group] of needy.entries()) group.members = membersBefore[i]!
  region.see(before)
  return { changes, moveMs: tookMs / Math.max(1, moves) }
}

function stateOf(region: Region, tier: Tier): State {
  const groups = ofClass(region.groups.values(), tier)
  const others = byId(region.drives.filter((drive) => !isOf(drive, tier)))
  return {
    spread: spreadOf(heldBy(region, tier)),
    neighbours: neighbours(groups),
    strays: sum(groups.map(({ members }) => members.filter((id) => others.has(id)).length)),
  }
}

/** The bytes on each drive of the kind. */
function heldBy(region: Region, tier: Tier): number[] {
  const held = region.bytesOn()
  return drivesOf(region, tier).map(({ driveId }) => held.get(driveId)!)
}

const newGroupsOf = ({ plan, survived }: ClassSlots): NewGroups => ({ code: plan, settledCode: plan, fresh: survived })
const isOf = (drive: PlacementDrive, { kind }: Tier): boolean => kind === null || drive.kind === kind
const drivesOf = (region: Region, tier: Tier): PlacementDrive[] => region.drives.filter((drive) => isOf(drive, tier))
const ofClass = (groups: Iterable<PlacementGroup>, { name }: Tier): PlacementGroup[] =>
  [...groups].filter(({ storageClass }) => storageClass === name)
const byId = (drives: readonly PlacementDrive[]) => new Map(drives.map((drive) => [drive.driveId, drive]))
const sum = (values: readonly number[]): number => values.reduce((all, one) => all + one, 0)

/** The shards on the wrong kind, after all steps together. */
export const straysIn = ({ written, joined, died, drained }: Outcome): number =>
  sum([written, joined, died, drained].map(({ strays }) => strays))

function replace(group: PlacementGroup, index: number, to: string): void {
  group.members = group.members.with(index, to as DriveId)
}

function time(work: () => void): number {
  const before = process.threadCpuUsage()
  work()
  return cpuMsSince(before)
}

/**
 * The longest turn of the event loop from now until the answer is called, in CPU time, because other processes may
 * disturb.
 */
function longestTurn(): () => number {
  let [longest, began, ended] = [0, process.threadCpuUsage(), false]
  const look = (): void => {
    longest = Math.max(longest, cpuMsSince(began))
    began = process.threadCpuUsage()
    if (!ended) setImmediate(look)
  }
  setImmediate(look)
  return () => {
    ended = true
    return longest
  }
}

function cpuMsSince(before: NodeJS.CpuUsage): number {
  const { user, system } = process.threadCpuUsage(before)
  return (user + system) / 1000
}

/** Writes, then lets a host join, another one die, and drains a third one. All decisions are those of the real code. */
import type { PlacementGroup } from '../../../src/main/metadata/contract.ts'
import { balancePlan } from '../../../src/main/placement/balance.ts'
import { chooseErasureCode, type PlacementDrive } from '../../../src/main/placement/erasure-code.ts'
import { remedyFor, type DriveSituation } from '../../../src/main/placement/remedy.ts'
import { TIB } from '../../../src/shared/limits.ts'
import type { DriveId } from '../../../src/shared/ids.ts'
import { sourceOf } from '../../support/listed-groups.ts'
import { mulberry32 } from '../../support/random.ts'
import { lossProbability, neighbours, spreadOf, type Spread } from './figures.ts'
import { Region } from './region.ts'

export interface Scenario {
  hosts: number
  drivesPerHost: number
  /** On the average drive. */
  writtenTib: number
  /** Nodes that write. */
  writers: number
  seed: number
}

interface Change {
  movedOfLeast: number
  spread: Spread
  /** Drives that share a group with a drive afterwards. */
  neighbours: number
}

export interface Outcome {
  written: {
    spread: Spread
    groups: number
    open: number
    openNeighbours: number
    neighbours: number
    lossProbability: number
  }
  joined: Change & { kept: number }
  died: Change
  drained: Change
  cpu: { codeMs: number; wantedMs: number; balanceMs: number; balanceBlocksMs: number; moveMs: number }
}

const DRIVE_TIB = 16
/** With more drives, placing each blob would take hours. */
const MANY_DRIVES = 5000

export async function play({ hosts, drivesPerHost, writtenTib, writers, seed }: Scenario): Promise<Outcome> {
  const region = new Region({
    hosts,
    drivesPerHost,
    driveTib: DRIVE_TIB,
    writers: Math.min(hosts, writers),
    random: mulberry32(seed),
  })
  const { k, m } = region.writers[0]!.code!
  const bytes = (hosts * drivesPerHost * writtenTib * TIB * k) / (k + m)
  if (region.drives.length > MANY_DRIVES) region.fill(bytes)
  else await region.write(bytes)
  const groups = [...region.groups.values()]
  const written = {
    spread: spreadOf(region.bytesOn().values()),
    groups: groups.length,
    open: region.openGroups.length,
    openNeighbours: neighbours(region.openGroups),
    neighbours: neighbours(groups),
    lossProbability: lossProbability(groups, region.drives.length),
  }

  const before = region.openGroups
  region.join(1)
  const wantedMs = time(() => region.writers[0]!.wanted())
  const codeMs = time(() => chooseErasureCode(region.drives, 'auto'))
  const kept = before.filter((group) => region.writers[0]!.slots.wants(group)).length / before.length
  const source = sourceOf(groups)
  const beganCpu = process.threadCpuUsage()
  const blocked = longestTurn()
  const { moves, movedBytes, leastBytes } = await balancePlan(
    source,
    region.drives,
    new Map(region.drives.map((drive) => [drive.driveId, drive])),
  )
  const balanceBlocksMs = blocked()
  const balanceMs = cpuMsSince(beganCpu)
  for (const { pgId, index, to } of moves) replace(region.groups.get(pgId as PlacementGroup['id'])!, index, to)
  const joined = {
    kept,
    movedOfLeast: movedBytes / leastBytes,
    spread: spreadOf(region.bytesOn().values()),
    neighbours: neighbours(groups),
  }

  const died = empty(region, 'node0', 'gone')
  const drained = empty(region, 'node1', 'drained')
  return { written, joined, died, drained, cpu: { codeMs, wantedMs, balanceMs, balanceBlocksMs, moveMs: died.moveMs } }
}

/** Moves what a host holds, as `remedyFor` says. Afterwards, everything is as before. */
function empty(region: Region, nodeId: string, why: 'gone' | 'drained'): Change & { moveMs: number } {
  const before = region.drives
  const known = new Map<string, PlacementDrive>(before.map((drive) => [drive.driveId, drive]))
  const leaving = new Set(region.drives.filter((drive) => drive.nodeId === nodeId).map(({ driveId }) => driveId))
  region.see(before.filter(({ driveId }) => !leaving.has(driveId)))
  const [writer] = region.writers as [Region['writers'][0]]
  const code = writer.code!
  const situation: DriveSituation = {
    placeable: region.drives,
    known,
    code,
    settledCode: code,
    whole: true,
    lost: new Set(),
    gone: why === 'gone' ? leaving : new Set(),
    drained: new Map(why === 'drained' ? [...leaving].map((id) => [id, { weaker: false }]) : []),
    fresh: writer.slots.plain.survived,
  }
  let [least, moved, moves] = [0, 0, 0]
  const needy = [...region.groups.values()].filter(({ members }) => members.some((id) => leaving.has(id)))
  const membersBefore = needy.map(({ members }) => members)
  const tookMs = time(() => {
    for (const group of needy) {
      least += (group.members.filter((id) => leaving.has(id)).length * group.bytes) / group.k
      for (;;) {
        const remedy = remedyFor(group, situation)
        if (remedy.kind === 're-encode') moved += (group.bytes * (code.k + code.m)) / code.k
        if (remedy.kind !== 'move') break
        replace(group, remedy.index, remedy.to)
        moved += group.bytes / group.k
        moves++
      }
    }
  })
  const held = region.bytesOn()
  for (const id of leaving) held.delete(id)
  const sharing = neighbours(region.groups.values())
  for (const [i, group] of needy.entries()) group.members = membersBefore[i]!
  region.see(before)
  return {
    movedOfLeast: moved / least,
    spread: spreadOf(held.values()),
    neighbours: sharing,
    moveMs: tookMs / Math.max(1, moves),
  }
}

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

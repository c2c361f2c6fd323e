/** What is measured of a simulated region. Pure. */
import type { PlacementGroup } from '../../../src/main/metadata/contract.ts'

export interface Spread {
  least: number
  median: number
  most: number
  /** Drives that got nothing. */
  none: number
}

/** Of what drives hold, as a share of the average. */
export function spreadOf(bytes: Iterable<number>): Spread {
  const sorted = Float64Array.from(bytes).sort()
  const average = sorted.reduce((sum, one) => sum + one, 0) / sorted.length
  const at = (share: number): number => sorted[Math.floor((sorted.length - 1) * share)]! / average
  return { least: at(0), median: at(0.5), most: at(1), none: sorted.findLastIndex((one) => one === 0) + 1 }
}

/** How many other drives share a group with a drive, on average. */
export function neighbours(groups: Iterable<Pick<PlacementGroup, 'members'>>): number {
  const of = new Map<string, Set<string>>()
  for (const { members } of groups) {
    for (const one of members) {
      const others = of.get(one) ?? new Set<string>()
      of.set(one, others)
      for (const other of members) if (other !== one) others.add(other)
    }
  }
  let sum = 0
  for (const { size } of of.values()) sum += size
  return of.size === 0 ? 0 : sum / of.size
}

/** The probability that the loss of m + 1 random drives loses a group. Codes with one or two parity shards. */
export function lossProbability(groups: readonly Pick<PlacementGroup, 'members' | 'm'>[], drives: number): number {
  const numbers = new Map<string, number>()
  const numberOf = (id: string): number => numbers.get(id) ?? (numbers.set(id, numbers.size), numbers.size - 1)
  const lost = groups.reduce((least, { m }) => Math.min(least, m), Infinity) + 1
  const sets = new Set<number>()
  const span = 2 ** 16
  for (const { members } of groups) {
    const ids = members.map(numberOf).sort((a, b) => a - b)
    for (let a = 0; a < ids.length; a++) {
      for (let b = a + 1; b < ids.length; b++) {
        if (lost === 2) sets.add(ids[a]! * span + ids[b]!)
        else for (let c = b + 1; c < ids.length; c++) sets.add((ids[a]! * span + ids[b]!) * span + ids[c]!)
      }
    }
  }
  return sets.size / (lost === 2 ? (drives * (drives - 1)) / 2 : (drives * (drives - 1) * (drives - 2)) / 6)
}

/** Compares the erasure codes that fit a set of drives, for `anvil admin plan` and the status. Pure. */
import { chooseErasureCode, type ErasureCode, type PlacementPlan } from './erasure-code.ts'
import { fillable, type PlacementDrive } from './failure-domains.ts'
import { leastSurvived, lossesSurvived, type LossesSurvived } from './losses-survived.ts'
import { fullGroupBytes, Slots } from './slots.ts'

export interface Assumptions {
  /** The fraction of all drives that fails in a year. Drives fail independently of each other. */
  yearlyFailures: number
  /** How full the drives are. */
  usedFraction: number
  /** What one drive reads or writes for a rebuild, and what one host receives for it, in bytes per second. */
  driveRate: number
  hostRate: number
  /** How long it takes until a rebuild begins. */
  delayMs: number
}

export interface CodeOption extends PlacementPlan {
  usableBytes: number
  survives: LossesSurvived
  /** Whether the code still fits without the largest host, or without one drive on a single host. */
  hasSpare: boolean
  /** What the rebuild of one drive of average size reads and writes together. */
  rebuildBytes: number
  rebuildMs: number
  /** The probability that failures of drives destroy any data within a year. */
  yearlyRisk: number
}

const codes = (...pairs: [k: number, m: number][]): ErasureCode[] => pairs.map(([k, m]) => ({ k, m }))

const SHOWN = codes([2, 2], [3, 3], [4, 2], [6, 2], [6, 3], [8, 2], [8, 3], [10, 4], [12, 4], [16, 4])
/** The status suggests the last of these that fits. Wider codes save little more, and make each rebuild larger. */
const SUGGESTED = codes([6, 3], [8, 3])
/** Each host rebuilds this many placement groups at once (maintenance/moves), each onto one drive. */
const GROUPS_PER_HOST = 4
/** In a large cluster, a drive shares groups with about this many others (docs/internals/placement.md). */
const MOST_PARTNERS = 170
const YEAR_MS = 365 * 86_400_000

/**
 * Returns the codes that survive the loss of the same domain as the default code, the narrowest first.
 * @param present is among them, whether it fits or not
 * @param reserveOf the part of a drive that takes no shards
 */
export function codeOptions(
  drives: readonly PlacementDrive[],
  present: PlacementPlan,
  assumptions: Assumptions,
  reserveOf: (totalBytes: number) => number,
): CodeOption[] {
  const others = SHOWN.filter(({ k, m }) => k !== present.k || m !== present.m).flatMap(
    (code) => fit(drives, code) ?? [],
  )
  const rawBytes = drives.reduce((sum, { totalBytes }) => sum + totalBytes - reserveOf(totalBytes), 0)
  const known = new Map(drives.map((drive) => [drive.driveId, drive]))
  return [present, ...others]
    .toSorted((a, b) => a.k - b.k || a.m - b.m)
    .map((plan) => {
      const groups = new Slots(drives, plan).sample().map((members) => members.map((driveId) => known.get(driveId)!))
      const usableBytes = rawBytes * efficiency(drives, plan)
      const rebuild = rebuildOf(drives, plan, assumptions)
      return {
        ...plan,
        usableBytes,
        survives: leastSurvived(groups.map((members) => lossesSurvived(plan.k, members)))!,
        hasSpare: hasSpare(drives, plan),
        ...rebuild,
        yearlyRisk: yearlyRisk(drives, plan, usableBytes, rebuild.rebuildMs, assumptions),
      }
    })
}

/**
 * Returns a code that stores at least as much and survives at least as many lost drives as `present`, and is better in
 * one of the two. It also fits while a host is away. Returns null if there is none.
 */
export function betterCode(drives: readonly PlacementDrive[], present: PlacementPlan): ErasureCode | null {
  const best = SUGGESTED.map((code) => fit(drives, code)).findLast((plan) => plan !== null && hasSpare(drives, plan))
  if (best == null || best.m < present.m) return null
  const gain = efficiency(drives, best) / efficiency(drives, present)
  return gain > 1.01 || (gain > 0.99 && best.m > present.m) ? { k: best.k, m: best.m } : null
}

function fit(drives: readonly PlacementDrive[], code: ErasureCode): PlacementPlan | null {
  const plan = chooseErasureCode(drives, code)
  return plan?.k === code.k && plan.m === code.m ? plan : null
}

const efficiency = (drives: readonly PlacementDrive[], plan: PlacementPlan): number =>
  (fillable(drives, plan, plan.keeps) * plan.k) / (plan.k + plan.m)

function hasSpare(drives: readonly PlacementDrive[], plan: PlacementPlan): boolean {
  const hosts = [...Map.groupBy(drives, ({ nodeId }) => nodeId).values()].sort((a, b) => b.length - a.length)
  const rest = hosts.length === 1 ? drives.slice(1) : hosts.slice(1).flat()
  const then = fit(rest, plan)
  return then !== null && (plan.keeps === 'drive' || then.keeps !== 'drive')
}

/** Each lost shard is computed from k others. The slowest of the reading drives, the network and the writers decides. */
function rebuildOf(
  drives: readonly PlacementDrive[],
  { k }: ErasureCode,
  { usedFraction, driveRate, hostRate }: Assumptions,
): Pick<CodeOption, 'rebuildBytes' | 'rebuildMs'> {
  const lostBytes = (usedFraction * drives.reduce((sum, { totalBytes }) => sum + totalBytes, 0)) / drives.length
  const rebuildBytes = (k + 1) * lostBytes
  const partners = Math.max(1, Math.min(drives.length - 1, MOST_PARTNERS))
  const hosts = new Set(drives.map(({ nodeId }) => nodeId)).size
  const working = Math.min(hosts, MOST_PARTNERS)
  const seconds = Math.max(
    rebuildBytes / (partners * driveRate),
    (rebuildBytes * (1 - 1 / hosts)) / (working * hostRate),
    lostBytes / (Math.min(partners, working * GROUPS_PER_HOST) * driveRate),
  )
  return { rebuildBytes, rebuildMs: seconds * 1000 }
}

/** Data is lost if m more drives fail before a rebuild has ended, and one placement group has all m + 1 of them. */
function yearlyRisk(
  drives: readonly PlacementDrive[],
  { k, m }: ErasureCode,
  usableBytes: number,
  rebuildMs: number,
  { yearlyFailures, usedFraction, delayMs }: Assumptions,
): number {
  const count = drives.length
  const failsMeanwhile = (yearlyFailures * (rebuildMs + delayMs)) / YEAR_MS
  const overlaps = count * yearlyFailures * choose(count - 1, m) * failsMeanwhile ** m
  const groups = Math.max(1, (usableBytes * usedFraction * (k + m)) / k / fullGroupBytes(drives))
  const hitsOneGroup = choose(k + m, m + 1) / choose(count, m + 1)
  const hitsAnyGroup = -Math.expm1(groups * Math.log1p(-Math.min(1, hitsOneGroup)))
  return -Math.expm1(-overlaps * hitsAnyGroup)
}

const choose = (n: number, r: number): number => (r === 0 ? 1 : (choose(n, r - 1) * (n - r + 1)) / r)

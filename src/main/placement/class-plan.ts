/** Chooses the drives and the erasure code of a storage class (rule `protection-first`). Pure. */
import { formatCount } from '../../shared/amounts.ts'
import type { ClassLayout } from '../../shared/s3/storage-classes.ts'
import { chooseErasureCode, type ErasureCode, type PlacementPlan } from './erasure-code.ts'
import type { FailureDomain, PlacementDrive } from './failure-domains.ts'

export interface ClassPlan {
  /** The drives that take the new blobs of the class: those of its kind, or all. */
  drives: readonly PlacementDrive[]
  /** null if no drive takes new shards. */
  plan: PlacementPlan | null
  /** False if the drives of the class's kind would protect its blobs less than all drives together. */
  isOnKind: boolean
  /** Whether new blobs get both the kind and the code that the class asks for. */
  isCarried: boolean
}

const DOMAINS: readonly FailureDomain[] = ['drive', 'node', 'zone']
/** How many lost drives the code `auto` survives where there are enough of them. */
const AUTO_PARITY = 2

/**
 * A class stays on its kind while that survives as many lost drives, and the loss of the same domain. If necessary, it
 * gets fewer data shards for that. Otherwise it uses all drives.
 * @param defaultCode ANVIL_ERASURE_CODE
 */
export function chooseClassPlan(
  drives: readonly PlacementDrive[],
  { kind, code }: ClassLayout,
  defaultCode: 'auto' | ErasureCode,
): ClassPlan {
  const planOn = (some: readonly PlacementDrive[]): PlacementPlan | null =>
    code === null ? chooseErasureCode(some, defaultCode) : withParityOf(some, code)
  const result = (some: readonly PlacementDrive[], plan: PlacementPlan | null, isOnKind: boolean): ClassPlan => ({
    drives: some,
    plan,
    isOnKind,
    isCarried: isOnKind && plan !== null && (code === null || (plan.k === code.k && plan.m === code.m)),
  })
  const onAll = planOn(drives)
  if (kind === null || onAll === null) return result(drives, onAll, true)
  const ofKind = drives.filter((drive) => drive.kind === kind)
  const onKind = planOn(ofKind)
  const parity = Math.min(onAll.m, wantedParity({ code }, defaultCode))
  return onKind !== null && protectsLike(onKind, { ...onAll, m: parity })
    ? result(ofKind, onKind, true)
    : result(drives, onAll, false)
}

/**
 * Leaves out the drives that are nearly full, if the others protect as well. So a class leaves its kind before those
 * drives refuse a shard, which would fail uploads until all nodes know.
 */
export function drivesWithRoom(drives: PlacementDrive[], nearlyFull: ReadonlySet<string>): PlacementDrive[] {
  if (nearlyFull.size === 0) return drives
  const others = drives.filter(({ driveId }) => !nearlyFull.has(driveId))
  const [onOthers, onAll] = [chooseErasureCode(others, 'auto'), chooseErasureCode(drives, 'auto')]
  return onOthers !== null && onAll !== null && protectsLike(onOthers, onAll) ? others : drives
}

export const wantedParity = ({ code }: Pick<ClassLayout, 'code'>, defaultCode: 'auto' | ErasureCode): number =>
  code?.m ?? (defaultCode === 'auto' ? AUTO_PARITY : defaultCode.m)

/** Whether a plan survives as many lost drives as another one, and the loss of the same domain. */
export const protectsLike = (one: PlacementPlan, other: PlacementPlan): boolean =>
  one.m >= other.m && DOMAINS.indexOf(one.keeps) >= DOMAINS.indexOf(other.keeps)

/** The widest code up to `code` that has all its parity shards. If none fits, `chooseErasureCode` finds a weaker one. */
function withParityOf(drives: readonly PlacementDrive[], { k, m }: ErasureCode): PlacementPlan | null {
  const widest = chooseErasureCode(drives, { k, m })
  for (let data = Math.min(k, drives.length - m); data >= 1; data--) {
    const plan = data === k ? widest! : chooseErasureCode(drives, { k: data, m })!
    if (plan.k === data && plan.m === m && DOMAINS.indexOf(plan.keeps) >= DOMAINS.indexOf(widest!.keeps)) return plan
  }
  return widest
}

/** Tells operators why these drives cannot carry a class. Returns '' if they can. */
export function classObstacle(
  drives: readonly PlacementDrive[],
  layout: ClassLayout,
  defaultCode: 'auto' | ErasureCode,
): string {
  if (chooseClassPlan(drives, layout, defaultCode).isCarried) return ''
  const { kind, code } = layout
  const ofKind = drives.filter((drive) => kind === null || drive.kind === kind)
  const noun = kind === null ? 'drive' : `${kind} drive`
  const usual = chooseErasureCode(drives, defaultCode)
  const { k, m } = code ?? { k: 1, m: Math.min(usual?.m ?? 0, wantedParity(layout, defaultCode)) }
  const what = code === null ? 'it' : `${k}+${m}`
  if (ofKind.length < k + m)
    return `${what} needs ${formatCount(k + m, noun)}, and ${ofKind.length} ${ofKind.length === 1 ? 'takes' : 'take'} new data`
  const hosts = new Set(ofKind.map(({ nodeId }) => nodeId)).size
  const needed = Math.ceil((k + m) / Math.max(m, 1))
  if (hosts < needed)
    return `${what} needs ${noun}s on ${needed} hosts to survive the loss of one, and they are on ${hosts}`
  const domain = usual?.keeps === 'zone' ? 'zone' : 'host'
  return (
    `${what} survives the loss of a ${domain} only with at most ${m} shards in each, ` +
    `and the ${noun}s are spread too unevenly for that, in number or in size`
  )
}

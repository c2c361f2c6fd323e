/**
 * Failure domains: a drive belongs to a node, and a node to a zone. Computes how many shards of a placement group each
 * node and zone may hold, and how much of the drives can be filled within these limits. Pure.
 */
import type { DriveKind } from '../../shared/s3/storage-classes.ts'

export interface PlacementDrive {
  driveId: string
  nodeId: string
  /** ANVIL_ZONE of the node. '': the node counts as a zone of its own. */
  zone: string
  /** The drive's size. Larger drives are chosen for new data more often, in proportion to their size. */
  totalBytes: number
  /** It is not known while the drive's node runs an earlier version. */
  kind?: DriveKind | undefined
}

export type FailureDomain = 'drive' | 'node' | 'zone'

interface Code {
  k: number
  m: number
}

/**
 * Returns a key for the drive's zone. A node without a zone counts as its own zone. The prefixes make sure that a
 * zone's name never equals a node's id.
 */
export const zoneOf = (drive: Pick<PlacementDrive, 'nodeId' | 'zone'>): string =>
  drive.zone === '' ? `node ${drive.nodeId}` : `zone ${drive.zone}`

/** The weight of a drive is its size, but at least 1, so that nothing is divided by zero. */
export const weightOf = (drive: PlacementDrive): number => Math.max(drive.totalBytes, 1)

/**
 * The failure domains to spread shards over: `node` if there are several nodes, and also `zone` if there are several
 * zones.
 */
export function domainsOf(drives: readonly PlacementDrive[]): FailureDomain[] {
  const nodes = new Set(drives.map((drive) => drive.nodeId)).size
  const zones = new Set(drives.map(zoneOf)).size
  if (nodes < 2) return []
  return zones > 1 && drives.some((drive) => drive.zone !== '') ? ['node', 'zone'] : ['node']
}

/** Caches the results of `tree`, because many codes are tried with the same drives. */
const trees = new WeakMap<readonly PlacementDrive[], PlacementDrive[][][]>()

/** Groups the drives by zone, then by node. They are sorted by id, so that every node computes the same sums. */
function tree(drives: readonly PlacementDrive[]): PlacementDrive[][][] {
  let known = trees.get(drives)
  if (known === undefined) trees.set(drives, (known = grow(drives)))
  return known
}

function grow(drives: readonly PlacementDrive[]): PlacementDrive[][][] {
  const zones = new Map<string, Map<string, PlacementDrive[]>>()
  for (const drive of drives.toSorted((a, b) => (a.driveId < b.driveId ? -1 : 1))) {
    const name = zoneOf(drive)
    let zone = zones.get(name)
    if (zone === undefined) zones.set(name, (zone = new Map()))
    const node = zone.get(drive.nodeId)
    if (node === undefined) zone.set(drive.nodeId, [drive])
    else node.push(drive)
  }
  return [...zones.values()].map((zone) => [...zone.values()])
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)

/**
 * The fraction of the drives' space that this code can fill if no group may have more than m shards on one node (for
 * `domain` node or zone) or in one zone (for `domain` zone).
 *
 * Imagine n groups whose shards have one byte each. A drive can take min(its size, n) of these shards, and a limited
 * node or zone at most m·n. A binary search finds the largest n for which all (k + m)·n shards have a place.
 */
export function fillable(drives: readonly PlacementDrive[], { k, m }: Code, domain: FailureDomain): number {
  const zones = tree(drives)
  const total = sum(drives.map(weightOf))
  const nodeBound = domain === 'drive' ? Infinity : m
  const zoneBound = domain === 'zone' ? m : Infinity
  const places = (groups: number): number =>
    sum(
      zones.map((zone) =>
        Math.min(
          zoneBound * groups,
          sum(
            zone.map((node) =>
              Math.min(nodeBound * groups, sum(node.map((drive) => Math.min(weightOf(drive), groups)))),
            ),
          ),
        ),
      ),
    )
  const fit = (groups: number): boolean => places(groups) >= (k + m) * groups * (1 - 1e-12)
  // A binary search works because `places` is concave: if n groups do not fit, no larger number fits.
  let low = 0
  let high = total / (k + m)
  if (fit(high)) return 1
  for (let i = 0; i < 50; i++) {
    const middle = (low + high) / 2
    if (fit(middle)) low = middle
    else high = middle
  }
  const filled = (low * (k + m)) / total
  return filled < 1e-9 ? 0 : filled
}

/** How many shards of one placement group each node and each zone may hold. */
export interface Bounds {
  node: ReadonlyMap<string, number>
  zone: ReadonlyMap<string, number>
}

/**
 * Computes how many shards of one group each node and each zone may hold. If the data must survive the loss of a node
 * or zone (`keeps`), its limit is m. Otherwise its limit is its share of the k + m shards by capacity, rounded up, but
 * at least m.
 */
export function boundsOf(drives: readonly PlacementDrive[], { k, m }: Code, keeps: FailureDomain): Bounds {
  const total = sum(drives.map(weightOf))
  const bound = (kept: boolean, members: readonly PlacementDrive[]): number =>
    kept ? m : Math.max(m, Math.ceil(((k + m) * sum(members.map(weightOf))) / total - 1e-9))
  const zones = tree(drives)
  return {
    node: new Map(zones.flat().map((node) => [node[0]!.nodeId, bound(keeps !== 'drive', node)])),
    zone: new Map(zones.map((zone) => [zoneOf(zone[0]![0]!), bound(keeps === 'zone', zone.flat())])),
  }
}

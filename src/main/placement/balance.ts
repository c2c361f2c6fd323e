/**
 * Plans which shards to move so that all drives are about equally full. It reads only the groups of the drives that are
 * too full.
 */
import { TimeSlices } from '../../shared/time-slices.ts'
import type { DriveId } from '../../shared/ids.ts'
import type { FillRange } from '../../shared/text/fill-range.ts'
import type { PlacementDrive } from './failure-domains.ts'
import { lossesSurvived, survivesMore } from './losses-survived.ts'

export interface SizedGroup {
  id: number
  k: number
  members: readonly string[]
  /** The bytes of the group's objects, without parity. */
  bytes: number
  incoming: { index: number; drive: string } | null
}

/** The database queries from which the plan gets the placement groups and their sizes. */
export interface GroupSource {
  /** The bytes of the shards on each drive. A move that has begun counts as done. */
  bytesOnDrives(): Promise<ReadonlyMap<string, number>>
  onDrives(driveIds: readonly DriveId[]): Promise<readonly SizedGroup[]>
}

export interface BalanceLimits {
  /** Nothing moves if the used fractions of the fullest and the emptiest drive differ by at most this. @default 0 */
  tolerated?: number
  /** The plan ends after this many moves. @default no limit */
  mostMoves?: number
  /** Whether the drives of each kind are evened out among themselves. @default false */
  byKind?: boolean
  /** Drives that take no new shards because they are full. They only give shards away. @default [] */
  full?: readonly PlacementDrive[]
}

export interface BalanceMove {
  pgId: number
  index: number
  from: string
  to: string
  bytes: number
}

export interface BalancePlan {
  moves: BalanceMove[]
  /** The fewest bytes that must move to make all drives equally full. */
  leastBytes: number
  movedBytes: number
  /**
   * The difference between the fullest and the emptiest drive, as a fraction of what a drive holds on average. `apart`
   * is the value before the moves, and `apartAfter` the value after them.
   */
  apart: number
  apartAfter: number
  /** The difference between the fullest and the emptiest drive before the moves, as a fraction of a drive's size. */
  apartOfSize: number
  /** How full the drives are before the moves, and after them. With several kinds, of the kind that is most uneven. */
  fill: FillRange
  fillAfter: FillRange
  /** The fraction of each drive that objects would fill if all were equally full. */
  evenFill: number
}

/** Drives count as equally full when they differ by at most this fraction of what they hold on average. */
export const EVEN = 0.05

interface Shard {
  group: SizedGroup
  index: number
  bytes: number
}

interface Load {
  drive: PlacementDrive
  bytes: number
  /** The bytes that the drive would hold if all drives were equally full. */
  aim: number
}

/**
 * Plans moves from drives that hold more than their share to drives that hold less. No move takes a drive past its
 * share. So no plan moves more than is needed to make all drives equally full (rule `least-moves`).
 *
 * @param drives drives that take new shards, with a size
 * @param known all drives whose node is known
 */
export async function balancePlan(
  groups: GroupSource,
  drives: readonly PlacementDrive[],
  known: ReadonlyMap<string, PlacementDrive>,
  limits: BalanceLimits = {},
): Promise<BalancePlan> {
  const held = await groups.bytesOnDrives()
  const full = new Set(limits.full)
  const all = [...drives, ...full]
  const kinds = [...Map.groupBy(all, ({ kind }) => kind).values()]
  const plans: BalancePlan[] = []
  for (const some of limits.byKind === true && kinds.length > 1 ? kinds : [all])
    plans.push(await planAmong({ groups, held }, withoutFullTargets(some, full, held), known, limits))
  const most = (field: 'apart' | 'apartAfter' | 'apartOfSize'): number => Math.max(...plans.map((one) => one[field]))
  const { fill, fillAfter, evenFill } = plans.reduce((worst, one) => (one.apart > worst.apart ? one : worst))
  return {
    moves: plans.flatMap(({ moves }) => moves),
    leastBytes: sum(plans, ({ leastBytes }) => leastBytes),
    movedBytes: sum(plans, ({ movedBytes }) => movedBytes),
    apart: most('apart'),
    apartAfter: most('apartAfter'),
    apartOfSize: most('apartOfSize'),
    fill,
    fillAfter,
    evenFill,
  }
}

/** Leaves out the full drives that hold less than their share, because other files fill them. They can take nothing. */
function withoutFullTargets(
  drives: readonly PlacementDrive[],
  full: ReadonlySet<PlacementDrive>,
  held: ReadonlyMap<string, number>,
): readonly PlacementDrive[] {
  const bytesOf = ({ driveId }: PlacementDrive): number => held.get(driveId) ?? 0
  const usedFraction = sum(drives, bytesOf) / sum(drives, ({ totalBytes }) => totalBytes)
  const kept = drives.filter((drive) => !full.has(drive) || bytesOf(drive) > usedFraction * drive.totalBytes)
  return kept.length === drives.length ? drives : withoutFullTargets(kept, full, held)
}

async function planAmong(
  { groups, held }: { groups: GroupSource; held: ReadonlyMap<string, number> },
  drives: readonly PlacementDrive[],
  known: ReadonlyMap<string, PlacementDrive>,
  { tolerated = 0, mostMoves = Infinity }: BalanceLimits,
): Promise<BalancePlan> {
  const all = drives.map((drive): Load => ({ drive, bytes: held.get(drive.driveId) ?? 0, aim: 0 }))
  const [total, size] = [sum(all, ({ bytes }) => bytes), sum(all, ({ drive }) => drive.totalBytes)]
  for (const load of all) load.aim = (total * load.drive.totalBytes) / size
  const order = new Order(all)
  const apart = order.apart
  const plan: BalancePlan = {
    moves: [],
    movedBytes: 0,
    leastBytes: sum(all, ({ bytes, aim }) => Math.max(0, bytes - aim)),
    apart,
    apartAfter: apart,
    apartOfSize: size === 0 ? 0 : (apart * total) / size,
    fill: order.fill,
    fillAfter: order.fill,
    evenFill: size === 0 ? 0 : total / size,
  }
  if (apart <= EVEN || plan.apartOfSize <= tolerated) return plan

  /** Movable shards of each source drive, read when first needed. */
  const shards = new Map<Load, Shard[]>()
  /** By group id: the list of drives that a group will have after the moves that are planned so far. */
  const members = new Map<number, readonly string[]>()
  const slices = new TimeSlices()
  /** Drives that can give nothing away: their shards are too large, or no other drive may take them. */
  const stuck = new Set<Load>()
  while (order.apart > EVEN && plan.moves.length < mostMoves) {
    await slices.pause()
    const from = order.fullest(stuck)
    if (from === null || from.bytes <= from.aim) break
    const left = shards.get(from) ?? (await shardsOn(groups, from.drive.driveId as DriveId))
    shards.set(from, left)
    const move = await largestMove({ from, shards: left, order, members, known, slices })
    if (move === null) {
      stuck.add(from)
      shards.delete(from)
      continue
    }
    const { shard, to } = move
    members.set(
      shard.group.id,
      (members.get(shard.group.id) ?? shard.group.members).with(shard.index, to.drive.driveId),
    )
    order.change(from, -shard.bytes)
    order.change(to, shard.bytes)
    plan.movedBytes += shard.bytes
    plan.moves.push({
      pgId: shard.group.id,
      index: shard.index,
      from: from.drive.driveId,
      to: to.drive.driveId,
      bytes: shard.bytes,
    })
    left.splice(left.indexOf(shard), 1)
  }
  plan.apartAfter = order.apart
  plan.fillAfter = order.fill
  return plan
}

/** The shards that could leave the drive. The largest come first, so that fewer groups move. */
async function shardsOn(groups: GroupSource, driveId: DriveId): Promise<Shard[]> {
  return (await groups.onDrives([driveId]))
    .filter(({ bytes, incoming }) => bytes > 0 && incoming === null)
    .map((group) => ({ group, index: group.members.indexOf(driveId), bytes: group.bytes / group.k }))
    .sort((a, b) => b.bytes - a.bytes || a.group.id - b.group.id)
}

interface MoveSearch {
  from: Load
  /** The shards of `from`, the largest first. */
  shards: readonly Shard[]
  order: Order
  members: ReadonlyMap<number, readonly string[]>
  known: ReadonlyMap<string, PlacementDrive>
  slices: TimeSlices
}

/**
 * Finds the next move off the drive `from`. It tries the target drives from the emptiest on, and takes the largest
 * shard that fits and may move there.
 */
async function largestMove({
  from,
  shards,
  order,
  members,
  known,
  slices,
}: MoveSearch): Promise<{ shard: Shard; to: Load } | null> {
  const surplus = from.bytes - from.aim
  const smallest = shards.at(-1)?.bytes ?? Infinity
  if (smallest > surplus) return null
  for (const to of order.emptiestFirst()) {
    await slices.pause()
    const room = Math.min(surplus, to.aim - to.bytes)
    if (room < smallest) continue
    const shard = shards.find(
      ({ group, index, bytes }) =>
        bytes <= room && mayMove(group.k, members.get(group.id) ?? group.members, index, to.drive, known),
    )
    if (shard !== undefined) return { shard, to }
  }
  return null
}

/** The drives in the order of how full they are. */
class Order {
  readonly #loads: Load[]

  constructor(loads: readonly Load[]) {
    this.#loads = loads.toSorted(byFullness)
  }

  /** The difference in fullness between the fullest and the emptiest drive. */
  get apart(): number {
    return this.#loads.length === 0 ? 0 : fullness(this.#loads.at(-1)!) - fullness(this.#loads[0]!)
  }

  get fill(): FillRange {
    const fillOf = (load?: Load): number =>
      load === undefined || load.bytes === 0 ? 0 : load.bytes / load.drive.totalBytes
    return { least: fillOf(this.#loads[0]), most: fillOf(this.#loads.at(-1)) }
  }

  fullest(except: ReadonlySet<Load>): Load | null {
    return this.#loads.findLast((load) => !except.has(load)) ?? null
  }

  /** Yields the drives that hold less than their fair share (`aim`), the emptiest first. */
  *emptiestFirst(): Generator<Load> {
    for (const load of this.#loads) {
      if (load.bytes >= load.aim) return
      yield load
    }
  }

  change(load: Load, bytes: number): void {
    this.#loads.splice(this.#placeOf(load), 1)
    load.bytes += bytes
    this.#loads.splice(this.#placeOf(load), 0, load)
  }

  /** The index at which the drive is, or must be inserted. */
  #placeOf(load: Load): number {
    let [low, high] = [0, this.#loads.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (byFullness(this.#loads[middle]!, load) < 0) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** Whether the group survives at least as many lost drives, nodes and zones after shard `index` has moved to `to`. */
function mayMove(
  k: number,
  members: readonly string[],
  index: number,
  to: PlacementDrive,
  known: ReadonlyMap<string, PlacementDrive>,
): boolean {
  if (members.includes(to.driveId)) return false
  const places = members.flatMap((driveId) => known.get(driveId) ?? [])
  const [now, then] = [
    lossesSurvived(k, places),
    lossesSurvived(
      k,
      members.with(index, to.driveId).flatMap((driveId) => known.get(driveId) ?? []),
    ),
  ]
  return (
    now !== null &&
    then !== null &&
    !survivesMore(now, then) &&
    then.drives >= now.drives &&
    then.nodes >= now.nodes &&
    then.zones >= now.zones
  )
}

const fullness = ({ bytes, aim }: Load): number => (aim === 0 ? 0 : bytes / aim)

const compare = (a: string, b: string): number => (a < b ? -1 : a === b ? 0 : 1)
const byFullness = (a: Load, b: Load): number => fullness(a) - fullness(b) || compare(a.drive.driveId, b.drive.driveId)

const sum = <T>(values: readonly T[], of: (value: T) => number): number =>
  values.reduce((total, value) => total + of(value), 0)

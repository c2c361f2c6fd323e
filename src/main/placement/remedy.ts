/**
 * Decides whether a placement group needs a move of one shard, re-encoding, or nothing. A group needs one of these if
 * the drives now allow a better erasure code, if some of its drives ("members") are dead or being drained, or if too
 * many of them are on one node or in one zone. It also needs one if it differs from its storage class. No I/O.
 *
 * Data is never rewritten back and forth (rule `one-direction`). A group is re-encoded to a code with more shards only
 * if that code protects better, or if its class names that code. Any other re-encoding must let the data survive more lost drives, nodes or zones, and
 * must not lower any of these three numbers. New groups have the current code and no dead drive, so they need no
 * further change.
 */
import {
  aimOf,
  hasOtherCode,
  isStray,
  kindFor,
  targetOf,
  type ClassSituations,
  type GroupOfClass,
} from './class-aim.ts'
import { isNarrower, type ErasureCode, type PlacementPlan } from './erasure-code.ts'
import type { PlacementDrive } from './failure-domains.ts'
import { lossesSurvived, protectsAsWell, survivesMore, type LossesSurvived } from './losses-survived.ts'
import { replacementFor } from './replacement.ts'

export interface GroupInNeed extends GroupOfClass {
  id: number
}

/** The state of the drives on which the decision is based. */
export interface DriveSituation extends ClassSituations {
  /** Drives that take new shards. */
  placeable: readonly PlacementDrive[]
  /** All drives whose node is known, including absent drives, by id. */
  known: ReadonlyMap<string, PlacementDrive>
  /**
   * Drives that count as gone for good, because they or their nodes have been away for longer than the repair delay.
   */
  gone: ReadonlySet<string>
  /** Drives that an operator has declared lost. */
  lost: ReadonlySet<string>
  /**
   * Drives that are being drained. They can be read, but take no new shards. `weaker`: the operator accepts that data
   * is protected less after the drain.
   */
  drained: ReadonlyMap<string, { weaker: boolean }>
  /** The erasure code that new groups get now, or null if no drive takes new shards. */
  code: ErasureCode | null
  /**
   * The erasure code that new groups would get if all temporarily absent drives were back. While a host reboots, `code`
   * may be weaker than this. Re-encoding checks both codes, so that a reboot does not cause it.
   */
  settledCode: ErasureCode | null
  /** True if all expected drives are present, that is, none is temporarily absent. */
  whole: boolean
  /** How many lost drives, nodes and zones a new group survives at least. null if no group can be opened. */
  fresh: LossesSurvived | null
}

export type Remedy =
  | { kind: 'none' }
  /** Write the blobs again, into the groups that new blobs go to. */
  | { kind: 're-encode' }
  /** Move shard `index` to another drive. */
  | { kind: 'move'; index: number; to: string }
  /**
   * Do nothing yet. Either re-encoding must wait for absent drives that may come back, or a shard must stay on its
   * drained drive because no other place protects the group as well.
   */
  | { kind: 'wait' }

/** Whether the drive is given up: it has been away for too long (`gone`), or an operator has declared it `lost`. */
export const isDead = (driveId: string, { gone, lost }: Pick<DriveSituation, 'gone' | 'lost'>): boolean =>
  gone.has(driveId) || lost.has(driveId)

/** How many more members the group can lose. Repair handles the groups with the lowest number first. */
export const membersToSpare = (
  { m, members }: Pick<GroupInNeed, 'm' | 'members'>,
  situation: Pick<DriveSituation, 'gone' | 'lost'>,
): number => m - members.filter((driveId) => isDead(driveId, situation)).length

/**
 * Decides what to do with a group. A move writes one shard of each blob, while re-encoding writes all shards. So a move
 * is preferred if it protects the data equally well. Re-encoding is better if no drive is free for the shard, or if the
 * only free drives are on nodes or in zones that already hold too many shards.
 *
 * @param noRoom true if re-encoding has failed for lack of space. A move is then preferred, because it needs less.
 */
export function remedyFor(group: GroupInNeed, situation: DriveSituation, noRoom = false): Remedy {
  const { code, settledCode, fresh } = aimOf(group, situation)
  if (!group.members.some((driveId) => isDead(driveId, situation))) {
    const wider = code !== null && settledCode !== null && isBelow(group, code) && isBelow(group, settledCode)
    if (!noRoom && (wider || hasOtherCode(group, situation) || misplaced(group, situation)))
      return { kind: 're-encode' }
    const index = group.members.findIndex((driveId) => situation.drained.has(driveId))
    return index === -1 ? withoutStrays(group, situation, noRoom) : withoutDrained(group, index, situation, noRoom)
  }
  // Nothing can be rebuilt if fewer than k members remain. Only drives that an operator has declared `lost` are ruled
  // out here. A drive that is `gone` has only been away for long, and may still come back.
  if (group.members.filter((driveId) => !situation.lost.has(driveId)).length < group.k) return { kind: 'none' }
  const { first, survived } = afterMoves(group, situation)
  // Re-encoding must read the blobs, which needs at least k members that are not dead.
  const readable = lossesSurvived(group.k, placesOf(group.members, situation)) !== null
  const better = readable && fresh !== null && survived !== null && isWorthReencoding(group, survived, fresh)
  const lasting = code !== null && settledCode !== null && !isNarrower(code, settledCode)
  if (better && lasting && !noRoom) return { kind: 're-encode' }
  if (first !== null) return { kind: 'move', ...first }
  return better && !lasting ? { kind: 'wait' } : { kind: 'none' }
}

/**
 * Whether a group with dead drives should be re-encoded. `survived` is what it would survive after all possible moves,
 * and `fresh` is what a new group survives. Normally, `fresh` must be better. But a group of full copies that cannot
 * replace a dead drive is also re-encoded if both are equal. Otherwise it would be incomplete for ever.
 */
function isWorthReencoding(group: GroupInNeed, survived: LossesSurvived, fresh: LossesSurvived): boolean {
  if (survivesMore(fresh, survived)) return true
  const staysIncomplete = group.fullCopies === true && survived.drives < group.m
  return staysIncomplete && fresh.drives > 0 && protectsAsWell(fresh, survived) && !survivesMore(survived, fresh)
}

/** Whether the group's code is worse than `code`. For full copies, only the number of parity shards (m) counts. */
const isBelow = (group: GroupInNeed, code: ErasureCode): boolean =>
  group.fullCopies === true ? group.m < code.m : isNarrower(group, code)

/**
 * Whether a group of full copies may be converted to the erasure code now, to free space. The current code must take
 * less space. It must also not be weaker than usual just because some drives are full or temporarily absent.
 *
 * @param usual the code that all drives in service (`drivesInService`) would allow, including full and absent ones
 */
export function mayGiveUpCopies(group: GroupInNeed, situation: DriveSituation, usual: PlacementPlan): boolean {
  const { whole } = situation
  const { code, fresh } = targetOf(group, situation)
  if (code === null || code.k === 1 || fresh === null) return false
  const now = lossesSurvived(group.k, placesOf(group.members, situation))
  if (now === null) return false
  const promised = {
    drives: Math.min(now.drives, usual.m),
    nodes: usual.keeps === 'drive' ? 0 : now.nodes,
    zones: usual.keeps === 'zone' ? now.zones : 0,
  }
  return protectsAsWell(fresh, whole ? promised : now)
}

/** The drives that are neither dead nor drained. Full and absent drives are among them. */
export const drivesInService = (situation: DriveSituation): PlacementDrive[] =>
  [...situation.known.values()].filter(({ driveId }) => !isDead(driveId, situation) && !situation.drained.has(driveId))

/**
 * Decides how to get shard `index` off its drive, which is being drained and can still be read: by a move, or by
 * re-encoding the group. The shard stays if both would weaken the group's protection more than the drain allows.
 */
function withoutDrained(group: GroupInNeed, index: number, situation: DriveSituation, noRoom: boolean): Remedy {
  const { drained, whole } = situation
  const { fresh } = aimOf(group, situation)
  const now = protectionToKeep(group, situation)
  const { weaker } = drained.get(group.members[index]!)!
  const suffices = (then: LossesSurvived | null): boolean =>
    then !== null && now !== null && (protectsAsWell(then, now) || (weaker && then.drives > 0))
  const to = newMember(group, index, situation)
  const moved = to === null ? null : lossesSurvived(group.k, placesOf(group.members.with(index, to), situation))
  const reencodes = whole && !noRoom && suffices(targetOf(group, situation).fresh)
  // Skip the move if a new group would survive more losses than this group after the move. The group would then be
  // re-encoded anyway.
  const lasts = moved !== null && (!reencodes || !survivesMore(fresh!, moved))
  if (to !== null && lasts && suffices(moved)) return { kind: 'move', index, to }
  return reencodes ? { kind: 're-encode' } : { kind: 'wait' }
}

/** Decides how to bring shards from another kind of drive to the kind of their class. They stay if that protects less. */
function withoutStrays(group: GroupInNeed, situation: DriveSituation, noRoom: boolean): Remedy {
  if (situation.classes === undefined) return { kind: 'none' }
  const strays = [...group.members.keys()].filter((index) => isStray(group, index, situation))
  const { fresh } = targetOf(group, situation)
  const now = strays.length === 0 ? null : protectionToKeep(group, situation)
  if (now === null || fresh === null) return { kind: 'none' }
  const kind = kindFor(group, strays[0]!, situation)
  const hasDrives = situation.placeable.filter((drive) => drive.kind === kind).length >= group.members.length
  for (const index of hasDrives ? strays : []) {
    const to = newMember(group, index, situation)
    if (to === null || situation.known.get(to)?.kind !== kind) continue
    const moved = lossesSurvived(group.k, placesOf(group.members.with(index, to), situation))
    if (moved !== null && protectsAsWell(moved, now) && !survivesMore(fresh, moved)) return { kind: 'move', index, to }
  }
  return !noRoom && protectsAsWell(fresh, now) ? { kind: 're-encode' } : { kind: 'none' }
}

const newMember = (group: GroupInNeed, index: number, situation: DriveSituation): string | null =>
  replacementFor(group, index, situation.placeable, situation.known, kindFor(group, index, situation))

/**
 * Returns how many losses a group must still survive after a drain: normally as many as now. Full copies may by chance
 * survive more lost nodes or zones than a new group does. A drain need not keep that extra protection, because it might
 * never find drives that provide it.
 */
function protectionToKeep(group: GroupInNeed, situation: DriveSituation): LossesSurvived | null {
  const { whole } = situation
  const { fresh } = aimOf(group, situation)
  const now = lossesSurvived(group.k, placesOf(group.members, situation))
  if (group.fullCopies !== true || !whole || now === null || fresh === null) return now
  return { drives: now.drives, nodes: Math.min(now.nodes, fresh.nodes), zones: Math.min(now.zones, fresh.zones) }
}

/**
 * Whether a new group would survive more losses than this group, although none of its drives is dead. That happens when
 * an operator gives a node another zone, or moves the drives of one host into several hosts.
 */
function misplaced(group: GroupInNeed, situation: DriveSituation): boolean {
  const { whole } = situation
  const { fresh } = aimOf(group, situation)
  const survived = lossesSurvived(group.k, placesOf(group.members, situation))
  return whole && fresh !== null && survived !== null && survivesMore(fresh, survived)
}

/**
 * Returns the group's drives that are not dead. This runs for each group of a large cluster, so it uses a loop:
 * `flatMap` takes twice as long.
 */
function placesOf(members: readonly string[], situation: DriveSituation): PlacementDrive[] {
  const places: PlacementDrive[] = []
  for (const driveId of members) {
    const drive = isDead(driveId, situation) ? undefined : situation.known.get(driveId)
    if (drive !== undefined) places.push(drive)
  }
  return places
}

/**
 * Simulates replacing each dead drive of a group. Returns the first of these moves (null if none is possible), and how
 * many losses the group would survive after all of them.
 */
function afterMoves(
  group: GroupInNeed,
  situation: DriveSituation,
): { first: { index: number; to: string } | null; survived: LossesSurvived | null } {
  const members = [...group.members]
  let first: { index: number; to: string } | null = null
  for (const [index, driveId] of group.members.entries()) {
    if (!isDead(driveId, situation)) continue
    const to = newMember({ ...group, members }, index, situation)
    if (to === null) break
    members[index] = to
    first ??= { index, to }
  }
  return { first, survived: lossesSurvived(group.k, placesOf(members, situation)) }
}

/**
 * What a placement group should be like under the storage classes of its region. Pure.
 *
 * A group follows the definition of its class if it was opened under that definition, or if an operator has asked for a
 * rewrite. Any other group keeps its code and its kinds of drives, as long as it survives as many losses as it would without
 * classes (rule `old-data-stays`).
 */
import { STANDARD, usesKinds, type DriveKind, type StorageClass } from '../../shared/s3/storage-classes.ts'
import type { ErasureCode } from './erasure-code.ts'
import type { PlacementDrive } from './failure-domains.ts'
import { leastSurvived, type LossesSurvived } from './losses-survived.ts'

/** What new groups get. `DriveSituation` explains the fields. */
export interface NewGroups {
  code: ErasureCode | null
  settledCode: ErasureCode | null
  fresh: LossesSurvived | null
}

export interface ClassSituation extends NewGroups {
  definition: StorageClass
  /** Whether new groups get the kind and the code of the definition. */
  isCarried: boolean
  isOnKind: boolean
  /** The parity shards that the definition asks for. */
  parity: number
}

/** Its `NewGroups` are what new groups would get without any definition of a class. */
export interface ClassSituations extends NewGroups {
  /** The defined classes by name. @default none */
  classes?: ReadonlyMap<string, ClassSituation>
  known: ReadonlyMap<string, PlacementDrive>
  whole: boolean
}

export interface GroupOfClass {
  k: number
  m: number
  members: readonly string[]
  /** Whether the group stores small blobs as full copies, so that k = 1 is intended (full-copies.ts). @default false */
  fullCopies?: boolean
  /** @default STANDARD */
  storageClass?: string
  /** @default now */
  openedMs?: number
}

/** What the blobs of a group get if they are re-encoded now. */
export const targetOf = (group: GroupOfClass, situation: ClassSituations): NewGroups =>
  classOf(group, situation) ?? situation

/** The group is re-encoded if it falls short of this. */
export function aimOf(group: GroupOfClass, situation: ClassSituations): NewGroups {
  const own = classOf(group, situation)
  if (own === undefined)
    return (group.storageClass ?? STANDARD) === STANDARD ? situation : onlyParity(situation, Infinity)
  if (!follows(group, own.definition)) {
    const least = (one: ErasureCode | null, other: ErasureCode | null): ErasureCode | null =>
      one && other && { k: 1, m: Math.min(one.m, other.m) }
    return {
      code: least(own.code, situation.code),
      settledCode: least(own.settledCode, situation.settledCode),
      fresh: leastSurvived([own.fresh, situation.fresh]),
    }
  }
  if (own.isOnKind) return own
  // All drives together may allow more than the kind ever did. A group that left the kind for that would free it, and
  // would then be moved back.
  const { fresh, parity } = own
  return {
    ...onlyParity(own, parity),
    fresh: fresh && {
      drives: Math.min(fresh.drives, parity),
      nodes: Math.min(fresh.nodes, 1),
      zones: Math.min(fresh.zones, 1),
    },
  }
}

/** With k = 1, a group falls short only if it has fewer parity shards. */
function onlyParity({ code, settledCode, fresh }: NewGroups, most: number): NewGroups {
  const reduced = (one: ErasureCode | null): ErasureCode | null => one && { k: 1, m: Math.min(one.m, most) }
  return { code: reduced(code), settledCode: reduced(settledCode), fresh }
}

export const hasKinds = ({ classes }: Pick<ClassSituations, 'classes'>): boolean =>
  classes !== undefined && usesKinds([...classes.values()].map(({ definition }) => definition))

/** The kind of drive to which a shard of the group should move. undefined: any. */
export function kindFor(group: GroupOfClass, index: number, situation: ClassSituations): DriveKind | undefined {
  if (!hasKinds(situation)) return undefined
  const definition = classOf(group, situation)?.definition
  return (definition && kindOf(group, definition)) ?? situation.known.get(group.members[index]!)?.kind
}

/** Whether a shard lies on another kind of drive than its class wants, and that kind can take it now. */
export function isStray(group: GroupOfClass, index: number, situation: ClassSituations): boolean {
  const definition = carriedDefinition(group, situation)
  const wanted = definition === null ? null : kindOf(group, definition)
  return wanted !== null && (situation.known.get(group.members[index]!)?.kind ?? wanted) !== wanted
}

/** Whether the class of the group names another code, and the drives can carry that code now. */
export function hasOtherCode(group: GroupOfClass, situation: ClassSituations): boolean {
  const code = carriedDefinition(group, situation)?.code ?? null
  return code !== null && group.fullCopies !== true && (group.k !== code.k || group.m !== code.m)
}

/** The groups of a class that is not defined any more are re-encoded into those of STANDARD. */
const classOf = ({ storageClass = STANDARD }: GroupOfClass, { classes }: ClassSituations): ClassSituation | undefined =>
  classes?.get(storageClass) ?? classes?.get(STANDARD)

const follows = ({ storageClass = STANDARD, openedMs = Infinity }: GroupOfClass, definition: StorageClass): boolean =>
  storageClass === definition.name && openedMs >= definition.sinceMs

/** The full copies of a class with small objects on SSDs may lie on both kinds. */
const kindOf = (group: GroupOfClass, definition: StorageClass): DriveKind | null =>
  follows(group, definition) && !(definition.smallOnSsd && group.fullCopies === true) ? definition.kind : null

function carriedDefinition(group: GroupOfClass, situation: ClassSituations): StorageClass | null {
  const own = classOf(group, situation)
  return own?.isCarried === true && situation.whole && follows(group, own.definition) ? own.definition : null
}

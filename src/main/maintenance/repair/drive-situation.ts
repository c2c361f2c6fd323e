/** Collects the current state of all drives. `remedyFor` uses it to decide whether to move or re-encode a group. */
import type { DriveId } from '../../../shared/ids.ts'
import type { ClassSituation } from '../../placement/class-aim.ts'
import type { RegionSlots } from '../../placement/class-slots.ts'
import type { PlacementDrive } from '../../placement/erasure-code.ts'
import type { PlacementGroups } from '../../placement/groups.ts'
import type { DriveSituation } from '../../placement/remedy.ts'
import { readDriveStates, ExpectedDrives, type AbsenceOptions, type DriveStates } from './absent-drives.ts'

export interface SituationOptions extends AbsenceOptions {
  groups: Pick<PlacementGroups, 'slots' | 'slotsWith'>
}

export interface Situation extends DriveSituation {
  gone: ReadonlySet<DriveId>
  lost: ReadonlySet<DriveId>
  drained: DriveStates['drained']
  /** The drives that are in use and can be read, but take no new shards. */
  full: readonly PlacementDrive[]
  /** Whether a drive that is expected back cannot be read. */
  isDriveAway: boolean
}

export class DriveSituations {
  readonly #options: SituationOptions
  readonly #expected: ExpectedDrives

  constructor(options: SituationOptions) {
    this.#options = options
    this.#expected = new ExpectedDrives(options)
  }

  /** The slots as they would be if all temporarily absent drives were back. */
  async usualSlots(): Promise<RegionSlots> {
    this.#expected.note()
    return this.#options.groups.slotsWith(this.#expected.of(await readDriveStates(this.#options)))
  }

  /**
   * Reads the present state of the drives. Call it regularly, because each call also records which drives take new
   * shards. If a drive of a running node drops out, its time of absence counts from the last such record.
   */
  async now(): Promise<Situation> {
    const { cluster, groups } = this.#options
    this.#expected.note()
    const look = await readDriveStates(this.#options)
    const placeable = new Map(cluster.placeable().map((drive) => [drive.driveId, drive]))
    const expected = this.#expected.of(look)
    const reachable = new Set<string>(cluster.reachable())
    const isFull = ({ driveId }: PlacementDrive): boolean =>
      reachable.has(driveId) && ![placeable, look.lost, look.drained].some((some) => some.has(driveId as DriveId))
    const [now, settled] = [groups.slots, groups.slotsWith(expected)]
    const classes = now.input.classes.map((definition): [string, ClassSituation] => {
      const { plan: code, survived: fresh, isCarried, isOnKind, parity } = now.of(definition.name)
      return [
        definition.name,
        { definition, isCarried, isOnKind, parity, code, fresh, settledCode: settled.of(definition.name).plan },
      ]
    })
    return {
      placeable: [...placeable.values()],
      // If a drive is in both lists, use what its node has announced. That is newer than the row in the database.
      known: new Map<string, PlacementDrive>([
        ...look.known.map((drive) => [drive.driveId, drive] as const),
        ...placeable,
      ]),
      // A drive that takes shards is not gone, even if its registered node is: the disk may be in another host now.
      gone: new Set([...look.gone].filter((driveId) => !placeable.has(driveId))),
      lost: look.lost,
      full: look.known.filter(isFull),
      isDriveAway: expected.some((drive) => !placeable.has(drive.driveId) && !isFull(drive)),
      // A drive may still take shards for a moment after its drain begins. It counts as drained once it has stopped.
      drained: new Map([...look.drained].filter(([driveId]) => !placeable.has(driveId))),
      code: now.plain.plan,
      settledCode: settled.plain.plan,
      whole: expected.length === placeable.size,
      fresh: now.plain.survived,
      ...(classes.length > 0 && { classes: new Map(classes) }),
    }
  }
}

/** Collects the present state of the drives, by which `remedyFor` decides whether groups are moved or re-encoded. */
import type { DriveId } from '../../../shared/ids.ts'
import type { PlacementDrive } from '../../placement/erasure-code.ts'
import type { PlacementGroups } from '../../placement/groups.ts'
import { leastSurvived, lossesSurvived } from '../../placement/losses-survived.ts'
import type { DriveSituation } from '../../placement/remedy.ts'
import { readDriveStates, ExpectedDrives, type AbsenceOptions, type DriveStates } from './absent-drives.ts'

export interface SituationOptions extends AbsenceOptions {
  groups: Pick<PlacementGroups, 'code' | 'codeOf' | 'winners'>
}

export interface Situation extends DriveSituation {
  gone: ReadonlySet<DriveId>
  lost: ReadonlySet<DriveId>
  drained: DriveStates['drained']
}

export class DriveSituations {
  readonly #options: SituationOptions
  readonly #expected: ExpectedDrives

  constructor(options: SituationOptions) {
    this.#options = options
    this.#expected = new ExpectedDrives(options)
  }

  /** Call it now and then. An absent drive of a node that answers counts as away since it was last seen here. */
  async now(): Promise<Situation> {
    const { cluster, groups } = this.#options
    this.#expected.note()
    const look = await readDriveStates(this.#options)
    const placeable = new Map(cluster.placeable().map((drive) => [drive.driveId, drive]))
    const expected = this.#expected.of(look)
    const code = groups.code
    return {
      placeable: [...placeable.values()],
      // For a drive that takes shards, the node's announcement is newer than the database row.
      known: new Map<string, PlacementDrive>([
        ...look.known.map((drive) => [drive.driveId, drive] as const),
        ...placeable,
      ]),
      // A drive that was carried to another host takes shards there, even if its first node is gone.
      gone: new Set([...look.gone].filter((driveId) => !placeable.has(driveId))),
      lost: look.lost,
      // A drive that was marked a moment ago may still take shards. Its groups are looked at again when it does not.
      drained: new Map([...look.drained].filter(([driveId]) => !placeable.has(driveId))),
      code,
      settledCode: groups.codeOf(expected),
      whole: expected.length === placeable.size,
      fresh:
        code === null
          ? null
          : leastSurvived(
              groups.winners().map((members) =>
                lossesSurvived(
                  code.k,
                  members.flatMap((driveId) => placeable.get(driveId) ?? []),
                ),
              ),
            ),
    }
  }
}

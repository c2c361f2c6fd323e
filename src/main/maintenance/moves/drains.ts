/**
 * Watches the drives that are being drained. For each drive, it records how much data is left and what the drain waits
 * for. It ends the drain when no data is left. moves.ts and reencoding.ts move the data.
 */
import type { DriveId, PgId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { MetadataPart } from '../../metadata/contract.ts'
import { remedyFor } from '../../placement/remedy.ts'
import { formatAge, formatBytes } from '../../../shared/amounts.ts'
import { count, type BackgroundTask } from '../../tasks/background.ts'
import { remembered } from '../../tasks/remembered.ts'
import { LostData, type LostDataTables } from '../repair/lost-data.ts'
import type { MoveFigures } from './move-figures.ts'
import { DriveSituations, type Situation, type SituationOptions } from '../repair/drive-situation.ts'

export interface DrainOptions extends SituationOptions {
  metadata: SituationOptions['metadata'] &
    LostDataTables &
    MetadataPart<{ drives: 'groupsOn' | 'noteDrain' | 'finishDrain'; groups: 'get'; repairs: 'beyondRepair' }>
  logger: Logger
  journal?: Journal
  figures?: MoveFigures
  /** Groups whose data could not be re-encoded because a drive had no room. */
  noRoom: ReadonlyMap<PgId, DriveId>
  /** Whether enough other drives hold the backups and log of the embedded Postgres. A drain ends only then. */
  metadataIsMirrored(): boolean
}

const LOOK_MS = 2000
/** How often the repair queue is searched for blobs that cannot be moved. The search reads the whole queue. */
const DAMAGE_LOOK_MS = 15_000

export function drains(options: DrainOptions): BackgroundTask {
  const { metadata, logger, journal, figures } = options
  const situations = new DriveSituations(options)
  const lostData = new LostData(metadata)
  const damagedGroups = remembered(
    DAMAGE_LOOK_MS,
    async () => new Set((await metadata.repairs.beyondRepair()).map(({ pgId }) => pgId)),
  )
  return {
    name: 'drains',
    idleMs: LOOK_MS,
    waitsForNews: () => true,
    async round(progress) {
      const drives = (await metadata.drives.list()).filter(
        ({ state, drain }) => state === 'active' && drain?.state === 'emptying',
      )
      figures?.set(
        'drain',
        drives.length === 0
          ? null
          : {
              doneBytes: sum(drives.map(({ drain }) => drain!.bytes - drain!.leftBytes)),
              leftBytes: sum(drives.map(({ drain }) => drain!.leftBytes)),
              elapsedMs: Math.max(...drives.map(({ drain }) => drain!.elapsedMs)),
              waitsFor: drives.map(({ drain }) => drain!.waitsFor).find((text) => text !== '') ?? '',
            },
      )
      if (drives.length === 0) return false
      const situation = await situations.now()
      for (const { driveId, path, drain } of drives) {
        const left = await metadata.drives.groupsOn(driveId)
        const waitsFor = await reason(options, driveId, left, situation, lostData, await damagedGroups())
        if (left.length === 0 && waitsFor === '' && (await metadata.drives.finishDrain(driveId))) {
          count(progress, 'drives emptied')
          logger.info({ drive: driveId, path }, 'drive is empty and may be removed')
          journal?.note({
            kind: 'drain-ended',
            text:
              `drive ${driveId} (${path}) is empty and may be removed: ` +
              `${formatBytes(drain!.bytes)} moved in ${formatAge(drain!.elapsedMs)}`,
            details: { drive: driveId, bytes: drain!.bytes, ms: drain!.elapsedMs },
          })
          continue
        }
        await metadata.drives.noteDrain(
          driveId,
          Math.ceil(left.reduce((sum, { shardBytes }) => sum + shardBytes, 0)),
          waitsFor,
        )
      }
      return false
    },
  }
}

const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0)

type Left = Awaited<ReturnType<DrainOptions['metadata']['drives']['groupsOn']>>

/** What a drain waits for, as a text for operators; '' if it does not wait. */
async function reason(
  { metadata, cluster, noRoom, metadataIsMirrored }: DrainOptions,
  driveId: DriveId,
  left: Left,
  situation: Situation,
  lostData: LostData,
  damagedGroups: ReadonlySet<PgId>,
): Promise<string> {
  if (!situation.drained.has(driveId))
    return cluster.placeable().some((drive) => drive.driveId === driveId) ? 'its node to take it out of use' : ''
  const closed = left.filter(({ state }) => state === 'closed')
  if (closed.some(({ id }) => damagedGroups.has(id)))
    return 'objects that have too few good shards: `anvil admin fsck` names them'
  if (closed.length > 0 && (await lostData.isLeft(situation))) return 'the repair of what lay on drives that are gone'
  if (closed.length > 0) {
    // Check only one group, because `remedyFor` scans every drive.
    const group = await metadata.groups.get((closed.find(({ id }) => noRoom.has(id)) ?? closed[0]!).id)
    if (group === null || remedyFor(group, situation, noRoom.has(group.id)).kind !== 'wait') return ''
    return noRoom.has(group.id)
      ? `free space on other drives, such as ${noRoom.get(group.id)}`
      : `other drives: those that are there cannot protect ` +
          `${closed.length === 1 ? '1 placement group' : `${closed.length} placement groups`} as well`
  }
  if (left.length > 0) return 'uploads that had begun'
  return metadataIsMirrored() ? '' : 'a copy of the metadata on another drive'
}

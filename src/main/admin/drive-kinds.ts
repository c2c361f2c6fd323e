/** Corrects the kind that the kernel reports for drives. */
import { AdminError } from '../../shared/admin-error.ts'
import { formatCount } from '../../shared/amounts.ts'
import type { DriveId } from '../../shared/ids.ts'
import type { DriveKind } from '../../shared/s3/storage-classes.ts'
import type { DriveRecord } from '../metadata/contract.ts'
import { noteOperator } from './journal.ts'
import type { OperatedRegion } from './region.ts'

/**
 * Returns the changed drives.
 * @param kind null lets the kernel decide again
 * @throws AdminError if a drive is not known. Nothing has changed then
 */
export async function setDriveKind(
  region: Pick<OperatedRegion, 'metadata' | 'by'>,
  driveIds: readonly DriveId[],
  kind: DriveKind | null,
): Promise<DriveRecord[]> {
  const { drives } = region.metadata
  const known = new Set((await drives.list()).map(({ driveId }) => driveId))
  const unknown = driveIds.find((driveId) => !known.has(driveId))
  if (unknown !== undefined)
    throw new AdminError(`there is no drive ${unknown}: \`anvil admin drive list\` shows all of them`)
  await drives.setKind(driveIds, kind)
  const which = driveIds.length === 1 ? `drive ${driveIds[0]}` : formatCount(new Set(driveIds).size, 'drive')
  await noteOperator(region, { kind: 'drive-kind', text: `the kind of ${which} is ${kind ?? 'what the kernel says'}` })
  return (await drives.list()).filter(({ driveId }) => driveIds.includes(driveId))
}

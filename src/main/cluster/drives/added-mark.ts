/**
 * Each drive has a copy of the folders that `anvil admin drive add` has given to its node. So a restore finds those
 * drives even if the state folder is lost.
 */
import type { DriveId } from '../../../shared/ids.ts'
import type { Native } from '../../../shared/native.ts'

const MARK = 'added-drives'

export const addedOn = (native: Pick<Native, 'driveMark'>, driveId: DriveId): string[] =>
  JSON.parse(native.driveMark(driveId, MARK) ?? '[]') as string[]

/** Stores the list on the drive, unless the drive has it already. */
export async function markAdded(
  native: Pick<Native, 'driveMark' | 'setDriveMark'>,
  driveId: DriveId,
  paths: readonly string[],
): Promise<void> {
  const text = JSON.stringify(paths)
  if ((native.driveMark(driveId, MARK) ?? '[]') !== text) await native.setDriveMark(driveId, MARK, text)
}

/** How far the scrubbing of a drive is. The drive keeps that itself, so it outlasts restarts and needs no database. */
import type { DriveId } from '../../../shared/ids.ts'
import type { Native } from '../../../shared/native.ts'

export interface ScrubState {
  /** The bytes that the running pass has verified. null between two passes. */
  scrubbedBytes: number | null
  /** When the last full pass ended, by the clock of the drive's host. null if none is known. */
  lastPassEndedMs: number | null
}

const STATE_MARK = 'scrub-state'

export function readScrubState(native: Pick<Native, 'driveMark'>, driveId: DriveId): ScrubState {
  const text = native.driveMark(driveId, STATE_MARK)
  return text === null ? { scrubbedBytes: 0, lastPassEndedMs: null } : (JSON.parse(text) as ScrubState)
}

export const saveScrubState = (
  native: Pick<Native, 'setDriveMark'>,
  driveId: DriveId,
  state: ScrubState,
): Promise<void> => native.setDriveMark(driveId, STATE_MARK, JSON.stringify(state))

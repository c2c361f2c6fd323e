/** Runs a function for each drive. A failure on one drive does not stop the work on the others. */
import { forEachOf } from '../../shared/concurrency/for-each.ts'
import type { DriveId } from '../../shared/ids.ts'

const DRIVES_PER_TURN = 6

/**
 * How many drives should work at the same time, so that each is busy for at least a sixth of the time. With fewer, work
 * that grows with the data of a drive would take longer the more drives a node has.
 */
export const atOnceAmong = (drives: readonly DriveId[]): number => Math.ceil(drives.length / DRIVES_PER_TURN)

/**
 * Runs `work` for every drive, even after a failure, and for at most `atOnce` drives at the same time.
 * @throws the one error, or an AggregateError of several
 */
export async function eachDrive(
  drives: readonly DriveId[],
  work: (driveId: DriveId) => Promise<void>,
  atOnce = 1,
): Promise<void> {
  const errors: unknown[] = []
  await forEachOf(drives, atOnce, async (driveId) => {
    try {
      await work(driveId)
    } catch (error) {
      errors.push(error)
    }
  })
  if (errors.length === 1) throw errors[0]
  if (errors.length > 1)
    throw new AggregateError(
      errors,
      errors.map((error) => (error instanceof Error ? error.message : String(error))).join('; '),
    )
}

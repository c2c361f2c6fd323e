/** Gathers how far the scrubbing of each drive of the region is. */
import type { DriveId } from '../../../shared/ids.ts'
import type { Native } from '../../../shared/native.ts'
import type { ClusterSource } from '../../api/routes/index.ts'
import { readScrubState } from '../../maintenance/repair/scrub-state.ts'
import type { AllNodes } from './all-nodes.ts'

const TIMEOUT_MS = 2000

export async function offerScrubbing(
  nodes: AllNodes,
  native: Pick<Native, 'driveStats' | 'driveMark'>,
  periodMs: number,
): Promise<ClusterSource['scrubbing']> {
  const ask = await nodes.offer('scrubbing', TIMEOUT_MS, () =>
    native
      .driveStats()
      .filter(({ state }) => state === 'online' || state === 'full')
      .map(({ driveId, path, liveBytes }) => ({
        driveId,
        path,
        bytes: liveBytes,
        ...readScrubState(native, driveId as DriveId),
      })),
  )
  return async () => {
    const { answered, silent } = await ask(null)
    const drives = answered.flatMap(({ host, output }) => output.map((drive) => ({ host, ...drive })))
    return { periodMs, drives, silentNodes: silent }
  }
}

/** Opens the drives of this host for a restore while its node is stopped. */
import { AdminError } from '../../../../shared/admin-error.ts'
import type { DriveId } from '../../../../shared/ids.ts'
import type { Native } from '../../../../shared/native.ts'
import type { DriveShare } from '../../../../shared/native/drives.ts'
import { addedOn } from '../../../cluster/drives/added-mark.ts'
import { addedDrives, keepAddedDrives } from '../../../config/added-drives.ts'
import type { Config } from '../../../config/contract.ts'
import { driveShare } from '../../../config/drive-share.ts'

/**
 * Opens the drives of a stopped node, and returns their ids. A folder without a drive only causes a warning. If the
 * drives know of added drives that the state folder does not list, those are opened and listed again.
 * @throws AdminError if the drives belong to different deployments
 */
export async function openDrives(native: Native, config: Config, warn: (line: string) => void): Promise<DriveId[]> {
  const { dataDirs, stateDir } = config
  const found = await drivesIn(native, dataDirs, warn)
  requireOneDeployment(found)
  const opened = await openEach(native, found, driveShare(config), warn)
  const marked = new Set(opened.flatMap(({ driveId }) => addedOn(native, driveId)))
  const unlisted = [...marked].filter((path) => !dataDirs.includes(path))
  const further = (await drivesIn(native, unlisted, warn)).filter(
    ({ deploymentId, driveId }) =>
      deploymentId === found[0]!.deploymentId && !found.some((one) => one.driveId === driveId),
  )
  opened.push(
    ...(await openEach(native, further, driveShare({ ...config, dataDirs: [...dataDirs, ...unlisted] }), warn)),
  )
  const added = [...marked].filter((path) => [...found, ...further].some((one) => one.path === path))
  if (added.length > 0) keepAddedDrives(stateDir, [...new Set([...addedDrives(stateDir), ...added])])
  return opened.map(({ driveId }) => driveId)
}

interface FoundDrive {
  path: string
  deploymentId: string
  driveId: DriveId
}

async function drivesIn(native: Native, paths: readonly string[], warn: (line: string) => void): Promise<FoundDrive[]> {
  const found = await Promise.all(paths.map(async (path) => ({ path, probe: await native.probeDrive(path) })))
  for (const { path, probe } of found) if (probe.state !== 'drive') warn(`${path} holds no drive (${probe.state})`)
  return found.flatMap(({ path, probe }) =>
    probe.state === 'drive' ? [{ path, deploymentId: probe.deploymentId, driveId: probe.driveId as DriveId }] : [],
  )
}

function requireOneDeployment(drives: readonly FoundDrive[]): void {
  const [first] = drives
  if (first === undefined) throw new AdminError('no drive was found: set ANVIL_DATA_DIRS as the node has it')
  const other = drives.find(({ deploymentId }) => deploymentId !== first.deploymentId)
  if (other !== undefined) {
    throw new AdminError(
      `the drives at ${first.path} and ${other.path} belong to different deployments (${first.deploymentId}, ` +
        `${other.deploymentId}): set ANVIL_DATA_DIRS to the drives of one`,
    )
  }
}

/** Returns the drives that could be opened. */
async function openEach(
  native: Native,
  drives: readonly FoundDrive[],
  share: DriveShare,
  warn: (line: string) => void,
): Promise<FoundDrive[]> {
  const opening = drives.map(async (drive) => {
    try {
      await native.openDrive({ ...drive, reserveBytes: 0, ...share })
      return [drive]
    } catch (error) {
      warn(`the drive at ${drive.path} cannot be opened: ${(error as Error).message}`)
      return []
    }
  })
  return (await Promise.all(opening)).flat()
}

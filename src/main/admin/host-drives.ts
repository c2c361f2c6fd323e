/** Lets a command inspect the drives of its own host, even while the node is stopped. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DriveId } from '../../shared/ids.ts'
import { addedOn } from '../cluster/drives/added-mark.ts'
import { DRIVE_FILE } from '../cluster/drives/drive-file.ts'
import { KnownDrives } from '../cluster/drives/known-drives.ts'
import { addedDrives, keepAddedDrives } from '../config/added-drives.ts'
import type { Config } from '../config/contract.ts'
import { driveShare, type DriveShare } from '../config/drive-share.ts'
import type { RegionMetadata } from '../metadata/region/whole-region.ts'
import { AdminError } from '../../shared/admin-error.ts'
import type { Native } from '../../shared/native.ts'

/**
 * Returns a map from each known drive of this host to whether the drive is present in its folder. Drives that a node
 * has reported as unusable are left out, because reading from their disks could hang.
 */
export async function drivesOfHost(metadata: RegionMetadata, stateDir: string): Promise<Map<DriveId, boolean>> {
  const away = new Set(
    (await metadata.drives.list()).filter(({ awayMs }) => awayMs !== null).map(({ driveId }) => driveId),
  )
  const looked = KnownDrives.load(stateDir).all.filter(({ driveId }) => !away.has(driveId))
  return new Map(looked.map(({ path, driveId }) => [driveId, driveIn(path) === driveId]))
}

/** Reads the id of the drive in a folder. Returns null if the folder has no readable drive. */
export function driveIn(folder: string): DriveId | null {
  try {
    return (JSON.parse(readFileSync(join(folder, DRIVE_FILE), 'utf8')) as { driveId?: DriveId }).driveId ?? null
  } catch (error) {
    if (error instanceof SyntaxError || 'syscall' in (error as Error)) return null
    throw error
  }
}

/**
 * Returns the id of the drive that this host has used at `path`. The id comes from the list of drives in the state
 * folder, so it is found even if the disk is missing.
 * @throws AdminError
 */
export function knownDriveAt(stateDir: string, path: string): DriveId {
  const known = KnownDrives.load(stateDir)
  const driveId = known.at(path)?.driveId
  if (driveId !== undefined) return driveId
  const paths = known.all.map((one) => one.path).join(', ') || 'none'
  throw new AdminError(`this host has no drive at ${path}; it has ${paths}`)
}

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

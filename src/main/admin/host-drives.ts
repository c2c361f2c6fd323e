/** Lets a command inspect the drives of its own host, even while the node is stopped. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DriveId } from '../../shared/ids.ts'
import { DRIVE_FILE } from '../cluster/drives/drive-file.ts'
import { KnownDrives } from '../cluster/drives/known-drives.ts'
import type { RegionMetadata } from '../metadata/region/whole-region.ts'
import { AdminError } from '../../shared/admin-error.ts'

/**
 * Returns a map from each known drive of this host to whether the drive is present in its folder. Drives that a node
 * has reported as unusable are left out, because reading from their disks could hang. So are drives that have
 * moved to another node.
 */
export async function drivesOfHost(
  metadata: RegionMetadata,
  stateDir: string,
  nodeId: string,
): Promise<Map<DriveId, boolean>> {
  const here = (await metadata.drives.list()).filter((drive) => drive.nodeId === nodeId && drive.awayMs === null)
  const looked = KnownDrives.load(stateDir).all.filter(({ driveId }) => here.some((one) => one.driveId === driveId))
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

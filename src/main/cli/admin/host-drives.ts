/** What a command can see of the drives of its own host, also while the node is stopped. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DriveId } from '../../../shared/ids.ts'
import { DRIVE_FILE } from '../../cluster/drives/drive-file.ts'
import { KnownDrives } from '../../cluster/drives/known-drives.ts'
import type { RegionMetadata } from '../../metadata/region/whole-region.ts'

/**
 * Whether each drive of this host is in its folder. It leaves out those that a running node cannot use, because their
 * disks may hang.
 */
export async function drivesOfHost(metadata: RegionMetadata, stateDir: string): Promise<Map<DriveId, boolean>> {
  const away = new Set(
    (await metadata.drives.list()).filter(({ awayMs }) => awayMs !== null).map(({ driveId }) => driveId),
  )
  const looked = KnownDrives.load(stateDir).all.filter(({ driveId }) => !away.has(driveId))
  return new Map(looked.map(({ path, driveId }) => [driveId, driveIn(path) === driveId]))
}

/** The id of the drive in a folder. null: there is none that can be read. */
export function driveIn(folder: string): DriveId | null {
  try {
    return (JSON.parse(readFileSync(join(folder, DRIVE_FILE), 'utf8')) as { driveId?: DriveId }).driveId ?? null
  } catch (error) {
    if (error instanceof SyntaxError || 'syscall' in (error as Error)) return null
    throw error
  }
}

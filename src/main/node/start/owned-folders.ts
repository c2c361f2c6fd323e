/** Finds out whether a starting node has been part of a deployment (rule `own-deployment`). */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { DRIVE_FILE } from '../../cluster/drives/drive-file.ts'
import { KnownDrives } from '../../cluster/drives/known-drives.ts'
import type { Config } from '../../config/contract.ts'
import { hasUsedExternalDatabases } from '../../directory/external-databases.ts'

/** Returns the folders of this node that belong to a deployment. The state folder also knows of unmounted drives. */
export function ownedFolders({ stateDir, dataDirs }: Config): string[] {
  const isStateOwned = hasUsedExternalDatabases(stateDir) || KnownDrives.load(stateDir).all.length > 0
  return [...dataDirs.filter((path) => existsSync(join(path, DRIVE_FILE))), ...(isStateOwned ? [stateDir] : [])]
}

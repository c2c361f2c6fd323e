/** Stops a start that would create an empty database although the drives hold the data of a lost one. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Config } from '../config/contract.ts'
import { AdminError } from '../../shared/admin-error.ts'
import { DRIVE_FILE } from '../cluster/drives/drive-file.ts'
import { hasDatabase } from '../postgres/embedded/restored-files.ts'

/**
 * Call it before anything is created in the state folder.
 * @throws AdminError with the command that restores the database
 */
export function requireNoLostDatabase({ globalDatabaseUrl, stateDir, dataDirs }: Config): void {
  if (globalDatabaseUrl !== null || hasDatabase(stateDir)) return
  const held = dataDirs.filter((path) => existsSync(join(path, DRIVE_FILE)))
  if (held.length === 0) return
  throw new AdminError(
    `${stateDir} (ANVIL_STATE_DIR) has no database, but there is data in ${held.join(', ')}.\n` +
      'To bring the database back from these drives: anvil admin metadata restore. To start with nothing: ' +
      'empty these folders',
  )
}

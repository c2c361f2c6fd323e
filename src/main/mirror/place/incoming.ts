/** A restore, a failover or a handover leaves its database in a folder of its own, until the node has stored the new place. */
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { readPlace, type Place } from '../../config/metadata-place.ts'
import { installDatabase } from '../../postgres/embedded/data-folder.ts'
import { postgresLayout } from '../../postgres/embedded/layout.ts'

const PREFIX = 'incoming-'

/** The folder of the database that this node will run in this place. */
export const incomingFolder = (stateDir: string, { epoch, term, turn }: Place): string =>
  join(postgresLayout(stateDir).home, `${PREFIX}${epoch}-${turn}${term === undefined ? '' : `-${term}`}`)

/** The folder with the database of the stored place, or null if there is none to install. */
export function pendingDatabase(stateDir: string): string | null {
  const kept = readPlace(stateDir)
  const folder = kept === null ? null : incomingFolder(stateDir, kept.place)
  return folder !== null && existsSync(folder) ? folder : null
}

/** Makes that folder the embedded database. The caller must hold the lock of the state folder. */
export async function installPendingDatabase(stateDir: string): Promise<void> {
  const folder = pendingDatabase(stateDir)
  if (folder !== null) await installDatabase(stateDir, folder)
}

/** Removes the databases of places that were never stored. */
export function removeIncoming(stateDir: string): void {
  const { home } = postgresLayout(stateDir)
  const names = existsSync(home) ? readdirSync(home).filter((name) => name.startsWith(PREFIX)) : []
  for (const name of names) rmSync(join(home, name), { recursive: true })
}

/** A restore, a failover or a handover leaves its database in a folder of its own, until the node has stored the new place. */
import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readPlace, type Place } from '../../config/metadata-place.ts'
import { installDatabase } from '../../postgres/embedded/data-folder.ts'
import { postgresLayout } from '../../postgres/embedded/layout.ts'
import type { ScratchServer } from '../../postgres/embedded/scratch-server.ts'
import { syncFolder } from '../../secrets/private-file.ts'

const PREFIX = 'incoming-'

/** The folder of the database that this node will run in this place. */
const incomingFolder = (stateDir: string, { epoch, term, turn }: Place): string =>
  join(postgresLayout(stateDir).home, `${PREFIX}${epoch}-${turn}${term === undefined ? '' : `-${term}`}`)

/**
 * Shuts a standby or a recovered server down, so that its next start is that of a primary.
 * @param settings gets the server's postgresql.auto.conf, and returns the new one
 */
export async function stopAsPrimary(server: ScratchServer, settings: (own: string) => string): Promise<void> {
  await server.stop()
  rmSync(join(server.folder, 'standby.signal'), { force: true })
  server.alteredSettings = settings(server.alteredSettings)
  syncFolder(server.folder)
}

/** Keeps the files of such a server as the database that this node will run in this place. */
export function stageDatabase(stateDir: string, server: ScratchServer, place: Place): void {
  const folder = incomingFolder(stateDir, place)
  rmSync(folder, { recursive: true, force: true })
  renameSync(server.folder, folder)
  syncFolder(dirname(folder))
}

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

/** Removes the databases of places that were never stored. With `afterEpoch`, only those of later restores. */
export function removeIncoming(stateDir: string, afterEpoch = -1): void {
  const { home } = postgresLayout(stateDir)
  const names = existsSync(home) ? readdirSync(home).filter((name) => name.startsWith(PREFIX)) : []
  for (const name of names)
    if (Number.parseInt(name.slice(PREFIX.length), 10) > afterEpoch) rmSync(join(home, name), { recursive: true })
}

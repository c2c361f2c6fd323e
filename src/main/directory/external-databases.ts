/**
 * ANVIL_STATE_DIR/database-servers.json records that this node's metadata is on external Postgres servers. The node
 * then refuses to start without GLOBAL_DATABASE_URL and REGIONAL_DATABASE_URL. Otherwise it would use an outdated or
 * empty embedded Postgres, and two databases would describe the same drives.
 */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import type { ClientConfig } from 'pg'
import { describe } from '../postgres/connection.ts'
import { readPrivateFile, writePrivateFile } from '../secrets/private-file.ts'
import { DeploymentError } from './deployment.ts'

const fileOf = (stateDir: string): string => join(stateDir, 'database-servers.json')

/** Records the servers in the file, durably. The file contains no user names or passwords. */
export function rememberExternalDatabases(
  stateDir: string,
  servers: { global: ClientConfig; regional: ClientConfig },
): void {
  const content = { formatVersion: 1, global: describe(servers.global), regional: describe(servers.regional) }
  const text = `${JSON.stringify(content, null, 2)}\n`
  if (readPrivateFile(fileOf(stateDir)) !== text) writePrivateFile(fileOf(stateDir), text)
}

export const hasUsedExternalDatabases = (stateDir: string): boolean => readPrivateFile(fileOf(stateDir)) !== null

/** Call this when a restore has brought the metadata into an embedded Postgres. */
export const forgetExternalDatabases = (stateDir: string): void => rmSync(fileOf(stateDir), { force: true })

/** Refuses the embedded Postgres if the metadata has moved to external servers. @throws DeploymentError */
export function refuseEmbeddedAfterMove(stateDir: string): void {
  const text = readPrivateFile(fileOf(stateDir))
  if (text === null) return
  let where = 'servers of its own'
  try {
    const { global, regional } = JSON.parse(text) as { global: string; regional: string }
    where = `${global} and ${regional}`
  } catch {
    // The file is damaged, so the message cannot name the servers. The start is still refused, because the file exists.
  }
  throw new DeploymentError(
    `the metadata of this node is on ${where}: set GLOBAL_DATABASE_URL and REGIONAL_DATABASE_URL. ` +
      `The embedded Postgres in ${stateDir} (ANVIL_STATE_DIR) is not used any more; ` +
      `to go back to it in spite of everything written since, remove ${fileOf(stateDir)}`,
  )
}

/**
 * Makes the node's files in the state folder private again. Kubernetes' `fsGroup` opens all files of a volume to a group
 * whenever it mounts the volume. The embedded Postgres mends its own folder (postgres/embedded/layout.ts).
 */
import { join } from 'node:path'
import type { Logger } from '../../shared/logger.ts'
import { makePrivate } from '../secrets/private-file.ts'

/** The files that Anvil creates with mode 0600 and keeps. Other files in the folder may be the operator's. */
const PRIVATE_FILES = [
  'secrets.json',
  'node.key',
  'recovery-key',
  'first-app.json',
  'drives.json',
  'database-servers.json',
  'settings.json',
  'cluster.json',
  'metadata-place.json',
  'voter.json',
  'unreadable-objects.txt',
]

export function mendStateModes(stateDir: string, logger: Logger): void {
  for (const name of PRIVATE_FILES) {
    const path = join(stateDir, name)
    try {
      makePrivate(path)
    } catch (error) {
      // The file may be a read-only mount of a secret. The node can work with it.
      logger.warn(
        { path },
        `other users can read this file, and its mode cannot be changed: ${(error as Error).message}`,
      )
    }
  }
}

/**
 * Keeps an embedded Postgres from serving if it is behind its mirror, as after a snapshot of the state folder was put
 * back. It would hide the newer objects, and mix its log into the only copy of them.
 */
import type { DriveId } from '../../shared/ids.ts'
import type { Logger } from '../../shared/logger.ts'
import type { Native } from '../../shared/native.ts'
import type { Config } from '../config/contract.ts'
import { listsBackups, rememberBackups } from './backups/stored-backups.ts'
import type { DriveStamps } from '../maintenance/collection/drive-stamps.ts'
import { postgresLayout } from '../postgres/embedded/layout.ts'

/**
 * Call this for a drive that has just been opened, before anything is written to it. If the operator has turned the
 * mirror off, the older database counts, and the mirror is removed.
 * @returns lines that say why the node must not run, or null
 */
export async function newerMirrorRefusal(
  { config, native, logger }: { config: Config; native: Native; logger: Logger },
  stamps: DriveStamps,
  driveId: DriveId,
): Promise<string[] | null> {
  // A node may return from the operator's servers to the embedded Postgres. The mirror has none of their changes.
  if (!listsBackups(native, driveId) || !stamps.isFromEmbedded(driveId)) return null
  const { epoch, neededEpoch } = await stamps.compare([driveId])
  if (neededEpoch === null) return null
  if (config.metadataCopies === 0) {
    logger.warn({ drive: driveId }, 'ANVIL_METADATA_COPIES is 0, so the newer metadata on this drive is given up')
    await native.trimWal([])
    await rememberBackups(native, driveId, [])
    return null
  }
  const database = `the database in ${config.stateDir} (ANVIL_STATE_DIR)`
  const restore =
    `move ${postgresLayout(config.stateDir).home} away, ` +
    'and run this with the same settings: anvil admin metadata restore'
  if (neededEpoch === epoch + 1)
    return [
      `${database} is older than its mirror on the drives. Was it put back from a snapshot?`,
      `To bring everything back, ${restore}`,
    ]
  return [
    `${database} is from before a restore. The mirror on the drives has the restored state, and the changes since.`,
    `To go on with that state, ${restore}`,
    'To undo a restore with --to, keep this database and start once with ANVIL_METADATA_COPIES=0. That deletes the mirror.',
  ]
}

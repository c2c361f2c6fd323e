/** Describes a server whose log other hosts receive, for its backups. lone-backups.ts does that for a single host. */
import type { MirrorParts } from '../host.ts'
import { lacksHolders } from '../log/protection.ts'
import type { ServerWatch } from '../log/server-watch.ts'
import { MAX_RATE_KBPS, withBaseBackup } from './base-backup.ts'
import type { BackupServer } from './metadata-backups.ts'

type Parts = Pick<MirrorParts, 'place' | 'logs'>

/** The result is empty while a backup of the server would be of no use. */
export function clusterServer(parts: Parts, watch: ServerWatch): BackupServer[] {
  const state = watch.state!
  const isLive = watch.isLive.bind(watch)
  // A backup is of no use without the log from its start on.
  if (!state.roster.members.some(isLive) || state.roster.invited.length > 0) return []
  if (watch.seenObstacle !== '') return []
  return [
    {
      ...identityOf(parts, watch),
      copies: state.roster.drives_per_host,
      end: { timeline: state.timeline, position: state.flushed },
      lack: (newest) => (lacksHolders(state, isLive, newest) ? 'other hosts hold the log since the newest one' : null),
      withBackup: (work) => withBaseBackup(watch.server, MAX_RATE_KBPS, work),
    },
  ]
}

export function identityOf(
  { place, logs }: Parts,
  { log, side, state, facts }: ServerWatch,
): Pick<BackupServer, 'origin' | 'systemId'> {
  const { systemId, user, locales } = facts!
  const own = place.host === null ? { user, locales, databases: logs.databases } : null
  return { systemId, origin: { log, holds: logs.isOneServer ? 'both' : side, epoch: state!.roster.epoch, own } }
}

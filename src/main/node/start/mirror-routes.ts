/** The `anvil admin metadata` commands that a node runs itself, also while it waits for its database. */
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { Names } from '../../../shared/text/names.ts'
import type { AdminRoutes } from '../admin-socket.ts'
import { leaseMsAmong } from '../lease.ts'
import { VERSION } from '../version.ts'
import type { MirrorParts } from '../../mirror/host.ts'
import { resumeCommits } from '../../mirror/log/resume.ts'
import { MetadataMove, type MoveRequest } from '../../mirror/place/move.ts'
import type { Succession } from '../../mirror/place/succession.ts'
import {
  restoreMetadata,
  type RestoreContext,
  type RestoreProgress,
  type RestoreRequest,
} from '../../mirror/restore/restore.ts'

/** The time for a response to leave, before this process starts again. */
const RESPONSE_MS = 100

export const restoreContext = (parts: MirrorParts, standby: RestoreContext['standby']): RestoreContext => ({
  ...parts,
  standby,
  leaseMs: leaseMsAmong(parts.node.cluster.nodeIds.length + 1),
  version: VERSION,
})

/** @param names the names of the nodes, or null while this node starts */
export function mirrorRoutes(
  parts: MirrorParts,
  { handover, restoreStandby }: Succession,
  names: () => Names | null,
): AdminRoutes {
  const { node, place, logs } = parts
  const move = new MetadataMove(parts, VERSION)
  const resume = resumeCommits(parts)
  let progress: RestoreProgress = { now: '', warnings: [] }
  let running = ''
  /** Runs a command that may give the metadata a new place. */
  const alone = async <T>(name: string, work: () => Promise<T>): Promise<T & RestoreProgress> => {
    if (running !== '') throw new AdminError(`${running} is running on this node already`)
    running = name
    progress = { now: 'starting', warnings: [] }
    try {
      return { ...(await work()), ...progress }
    } catch (error) {
      // The command may have been ended with Ctrl+C.
      node.logger.warn({ reason: (error as Error).message }, `${name} of the metadata has failed`)
      throw error
    } finally {
      if (place.isOutdated) setTimeout(() => void place.restart(), RESPONSE_MS)
      else running = ''
    }
  }
  return {
    'GET /metadata/progress': () => progress,
    'GET /metadata/obstacle': () => ({ obstacle: logs.isWatching ? logs.obstacle : '' }),
    'POST /metadata/restore': (_, request) =>
      alone('a restore', () =>
        restoreMetadata(restoreContext(parts, restoreStandby), request as RestoreRequest, progress),
      ),
    'POST /metadata/move': (_, request) => alone('a move', () => move.to(request as MoveRequest, progress)),
    'POST /metadata/move/cancel': () => alone('a move', () => move.cancel()),
    'POST /metadata/resume': resume,
    'POST /metadata/hand-over': async (query) => {
      const [known, given] = [names(), query.get('to') ?? node.nodeId]
      const isId = given === node.nodeId || node.cluster.nodeIds.includes(given as NodeId)
      const to = (isId || known === null ? given : known.findNode(given)) as NodeId
      const named = (text: string): string => known?.inText(text) ?? text
      const done = await handover.to(to).catch((error: unknown) => {
        node.logger.warn({ reason: (error as Error).message }, 'a handover of the database has failed')
        if (error instanceof AdminError) error.message = named(error.message)
        throw error
      })
      return { to: named(node.calls.nameOf(to)), ...done }
    },
  }
}

/** Reads the log from the drives of the hosts that a restore or a failover has fenced. */
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { LogPlace } from '../../../shared/native/wal.ts'
import { callKind } from '../../cluster/calls.ts'
import type { Place } from '../../config/metadata-place.ts'
import type { MirrorHost } from '../host.ts'
import type { StandbyServer } from '../standby/standby-server.ts'
import { isEndOfLog } from './timelines.ts'

export const READ_LOG = callKind<LogPlace, Buffer>('restore/log', 120_000)

/**
 * Reads the next part of a log from any host that has it. The result is empty at a gap, and at the end.
 * @param ends where the timelines of that log end on each host
 */
export async function readFromHosts(
  { calls, nodeId: self }: Pick<MirrorHost, 'calls' | 'nodeId'>,
  ends: ReadonlyMap<NodeId, readonly LogPlace[]>,
  from: LogPlace,
): Promise<Buffer> {
  const holders = [...ends]
    .filter(([, its]) => its.some(({ timeline, position }) => timeline === from.timeline && position > from.position))
    .toSorted(([a], [b]) => Number(b === self) - Number(a === self))
  for (const [nodeId] of holders) {
    const bytes = await calls.call(nodeId, READ_LOG, from)
    if (bytes.length > 0) return bytes
  }
  return Buffer.alloc(0)
}

interface FencedLog {
  log: number
  ends: ReadonlyMap<NodeId, readonly LogPlace[]>
  /** The place that is being replaced. */
  place: Place
}

/** Lets a standby apply the rest of the log. It can still follow the old primary afterwards. @throws AdminError */
export async function applyRest(
  node: Pick<MirrorHost, 'calls' | 'nodeId'>,
  standby: StandbyServer,
  { log, ends, place }: FencedLog,
  signal?: AbortSignal,
): Promise<void> {
  const { timeline } = standby
  const end = await standby.applyLog((position) => readFromHosts(node, ends, { log, timeline, position }), signal)
  if (!isEndOfLog({ timeline, position: end }, place, [...ends.values()].flat()))
    throw new AdminError('the hosts that answer lack a part of the log that the standby needs')
}

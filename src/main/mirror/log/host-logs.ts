/** Reads the log from the drives of the hosts that a restore or a failover has fenced. */
import type { NodeId } from '../../../shared/ids.ts'
import type { LogPlace } from '../../../shared/native/wal.ts'
import { callKind } from '../../cluster/calls.ts'
import type { MirrorHost } from '../host.ts'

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

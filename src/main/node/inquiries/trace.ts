/** Gathers the live trace: the lines of all threads of a node, and of all nodes of the region. It keeps no state. */
import type { TraceBatch, TraceLines, TraceRequest } from '../../../shared/trace/lines.ts'
import { joinLines, type TraceTap } from '../../observability/trace-tap.ts'
import type { Gateways } from '../threads/gateways.ts'
import type { AllNodes } from './all-nodes.ts'

/** A node that does not answer delays the lines of the others by this time. */
const TIMEOUT_MS = 2000

export type TraceSource = (request: TraceRequest) => Promise<TraceBatch>

/** @param tap the main thread's tap */
export async function offerTrace(
  nodes: AllNodes,
  tap: TraceTap,
  gateways: Pick<Gateways, 'takeTrace'>,
): Promise<TraceSource> {
  const ask = await nodes.offer(
    'trace',
    TIMEOUT_MS,
    async (request: TraceRequest): Promise<TraceLines & { isNew: boolean }> => {
      const own = tap.take(request)
      return { ...joinLines([own, ...(await gateways.takeTrace(request))]), isNew: own.isNew }
    },
  )
  return async (request) => {
    const { answered, silent } = await ask(request)
    return {
      ...joinLines(
        answered.map(({ nodeId, host, output: { lines, dropped } }) => ({
          lines: lines.map((line) => ({ ...line, host, nodeId })),
          dropped,
        })),
      ),
      nodes: [
        ...answered.map(({ nodeId, host, output: { isNew } }) => ({ nodeId, host, problem: '', isNew })),
        ...silent.map((node) => ({ ...node, isNew: false })),
      ],
    }
  }
}

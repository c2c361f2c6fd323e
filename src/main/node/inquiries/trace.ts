/** Gathers the live trace: the lines of all threads of a node, and of all nodes of the region. */
import type { TraceBatch, TraceLines, TraceRequest } from '../../../shared/trace/lines.ts'
import { joinLines, MAX_READERS, type TraceTap } from '../../observability/trace-tap.ts'
import type { Gateways } from '../threads/gateways.ts'
import type { AllNodes } from './all-nodes.ts'
import { LateAnswers } from './late-answers.ts'

/** A node that does not answer delays the lines of the others by this time. */
const PATIENCE_MS = 2000
/** Until then, a late answer comes with a later batch. */
const TIMEOUT_MS = 15_000
const TOO_MANY = `it has ${MAX_READERS} other readers of the trace`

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
    async (request: TraceRequest): Promise<TraceLines & { isNew: boolean; isRefused?: true }> => {
      const own = tap.take(request)
      if (own.isRefused) return own
      return { ...joinLines([own, ...(await gateways.takeTrace(request))]), isNew: own.isNew }
    },
  )
  const late = new LateAnswers(PATIENCE_MS, 2 * TIMEOUT_MS)
  return async (request) => {
    const { answered, silent } = await ask(request, (nodeId, call) => late.wait(`${nodeId} ${request.readerId}`, call))
    return {
      ...joinLines(
        answered.map(({ nodeId, host, output: { lines, dropped } }) => ({
          lines: lines.map((line) => ({ ...line, host, nodeId })),
          dropped,
        })),
      ),
      nodes: [
        ...answered.map(({ nodeId, host, output: { isNew, isRefused } }) => ({
          nodeId,
          host,
          problem: isRefused ? TOO_MANY : '',
          isNew,
        })),
        ...silent.map((node) => ({ ...node, isNew: false })),
      ],
    }
  }
}

/** One reader of the live trace. It turns the batches of a region into lines, and into notices of what is missing. */
import { formatCount } from '../amounts.ts'
import type { TraceBatch, TracedNode, TraceFilter, TraceLine, TraceRequest } from './lines.ts'

export type TraceNotice = { text: string } & (
  | { type: 'dropped'; count: number }
  | { type: 'heard' | 'not-heard'; nodeId: string; host: string }
)

export interface TraceOutput {
  /** Whether so much output is unread that further lines must be dropped. */
  isFull(): boolean
  line(line: TraceLine): void
  notice(notice: TraceNotice): void
}

/** The pause between two calls. Each call asks every node, so the pause is longer in a large cluster. */
const PAUSE_MS = { least: 250, perNode: 10, most: 3000 }

export class TraceReader {
  readonly request: TraceRequest
  readonly #output: TraceOutput
  /** For each node: whether it was heard, as far as the output has been told. null before the first batch. */
  #wasHeard: Map<string, boolean> | null = null
  #dropped = 0

  constructor(filter: TraceFilter, output: TraceOutput) {
    this.request = { readerId: crypto.randomUUID(), filter }
    this.#output = output
  }

  /** How long to wait before the next call. */
  get pauseMs(): number {
    const { least, perNode, most } = PAUSE_MS
    return Math.min(most, Math.max(least, perNode * (this.#wasHeard?.size ?? 0)))
  }

  show({ lines, dropped, nodes }: TraceBatch): void {
    const output = this.#output
    const isFirst = this.#wasHeard === null
    const wasHeard = (this.#wasHeard ??= new Map<string, boolean>())
    for (const node of nodes) {
      const notice = noticeOf(node, wasHeard.get(node.nodeId), isFirst)
      if (notice !== null) output.notice(notice)
      wasHeard.set(node.nodeId, node.problem === '')
    }
    this.#dropped += dropped
    if (this.#dropped > 0 && !output.isFull()) {
      const text = `${formatCount(this.#dropped, 'line was', 'lines were')} dropped: requests came faster than they were read`
      output.notice({ type: 'dropped', count: this.#dropped, text })
      this.#dropped = 0
    }
    for (const line of lines) {
      if (output.isFull()) this.#dropped++
      else output.line(line)
    }
  }
}

function noticeOf(
  { nodeId, host, problem, isNew }: TracedNode,
  wasHeard: boolean | undefined,
  isFirstBatch: boolean,
): TraceNotice | null {
  if (problem !== '')
    return wasHeard === false ? null : { type: 'not-heard', nodeId, host, text: `${host} is not heard: ${problem}` }
  if (isFirstBatch || (wasHeard === true && !isNew)) return null
  return { type: 'heard', nodeId, host, text: `${host} is heard from now on; earlier requests may be missing` }
}

/** Which faults are at work, and how the requests fared: what may fail, and what may not. */
import type { Answer } from './client.ts'

export interface Outcome {
  node: number
  what: string
  status: number
  code: string
  beganMs: number
  tookMs: number
}

/** So long after a fault its traces may be seen: leases, back-offs, a busy machine. */
const CALM_AFTER_MS = 20_000

export class Weather {
  readonly outcomes: Outcome[] = []
  /** So many have begun. */
  begun = 0
  readonly #faults = new Set<string>()
  /** When each fault began and ended, in milliseconds since 1970. */
  readonly #periods: { fault: string; fromMs: number; toMs: number }[] = []
  #lastMs = -Infinity

  begins(fault: string): void {
    this.begun++
    this.#faults.add(fault)
    this.#periods.push({ fault, fromMs: Date.now(), toMs: Infinity })
  }

  get running(): number {
    return this.#faults.size
  }

  ends(fault: string): void {
    this.#faults.delete(fault)
    this.#periods.find((one) => one.fault === fault && one.toMs === Infinity)!.toMs = Date.now()
    this.#lastMs = performance.now()
  }

  /** The latest fault whose traces may be seen at this time, which is in milliseconds since 1970. */
  faultAt(timeMs: number): string | undefined {
    return this.#periods.findLast(({ fromMs, toMs }) => fromMs <= timeMs && timeMs - toMs <= CALM_AFTER_MS)?.fault
  }

  /** Nothing was done to the cluster when the request began, nor a while before. */
  calmSince(beganMs: number): boolean {
    return this.#faults.size === 0 && beganMs - this.#lastMs > CALM_AFTER_MS
  }

  note(node: number, what: string, answer: Answer): void {
    this.outcomes.push({
      node,
      what,
      status: answer.whole || answer.status >= 400 ? answer.status : 0,
      code: answer.code || answer.failure,
      beganMs: answer.beganMs,
      tookMs: answer.headMs - answer.beganMs,
    })
  }

  /**
   * Of the requests to these nodes that began in a time: those that failed, and those that took longer than `slowMs`.
   */
  trouble(
    fromMs: number,
    toMs: number,
    nodes: (node: number) => boolean,
    slowMs: number,
  ): { failed: Outcome[]; slow: Outcome[] } {
    const asked = this.outcomes
      .filter((one) => one.beganMs >= fromMs && one.beganMs < toMs && nodes(one.node))
      .toSorted((a, b) => a.beganMs - b.beganMs)
    return { failed: asked.filter(isFailure), slow: asked.filter((one) => !isFailure(one) && one.tookMs > slowMs) }
  }
}

export const isFailure = ({ status }: Outcome): boolean => status === 0 || status >= 500

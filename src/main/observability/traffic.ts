/** Counts the traffic of the last hour in steps of ten seconds. */

/**
 * Counters of requests. The counters of a thread are totals since its start. In a `TrafficStep`, they cover only ten
 * seconds.
 */
export interface TrafficCounts {
  requests: number
  /** Answers with status 500 and above. */
  errors: number
  receivedBytes: number
  sentBytes: number
  /** A histogram of the durations: the number of requests in each bucket (`bucketOf`). */
  durations: number[]
}

/** The traffic in one step, which is an interval of STEP_MS. */
export interface TrafficStep extends TrafficCounts {
  /**
   * The end of the step by the wall clock of the node. It is a multiple of STEP_MS, so that the steps of several nodes
   * can be added up.
   */
  endMs: number
}

export const STEP_MS = 10_000
const STEPS = 360

/** The histogram's buckets grow by 10 % each, so a percentile is at most 10 % too high. */
const GROWTH = Math.log(1.1)
/** The upper limit of the first bucket. */
const FIRST_MS = 0.1
const BUCKETS = 180

const bucketOf = (durationMs: number): number =>
  Math.min(BUCKETS - 1, Math.max(0, Math.ceil(Math.log(durationMs / FIRST_MS) / GROWTH)))

export const noTraffic = (): TrafficCounts => ({
  requests: 0,
  errors: 0,
  receivedBytes: 0,
  sentBytes: 0,
  durations: Array<number>(BUCKETS).fill(0),
})

export function countRequest(
  counts: TrafficCounts,
  {
    status,
    durationMs,
    receivedBytes,
    sentBytes,
    aborted,
  }: { status: number; durationMs: number; receivedBytes: number; sentBytes: number; aborted: boolean },
): void {
  counts.receivedBytes += receivedBytes
  counts.sentBytes += sentBytes
  if (aborted) return
  counts.requests++
  // 501 means that the client asks for something that Anvil does not have.
  if (status >= 500 && status !== 501) counts.errors++
  counts.durations[bucketOf(durationMs)]!++
}

const combined = (a: TrafficCounts, b: TrafficCounts, sign: 1 | -1): TrafficCounts => ({
  requests: a.requests + sign * b.requests,
  errors: a.errors + sign * b.errors,
  receivedBytes: a.receivedBytes + sign * b.receivedBytes,
  sentBytes: a.sentBytes + sign * b.sentBytes,
  durations: a.durations.map((count, i) => count + sign * (b.durations[i] ?? 0)),
})

/**
 * Returns a percentile of the durations, in milliseconds. For example, the fraction 0.99 gives the 99th percentile.
 * Returns 0 if there were no requests.
 */
export function durationAt(durations: readonly number[], fraction: number): number {
  const wanted = durations.reduce((sum, count) => sum + count, 0) * fraction
  let sum = 0
  const bucket = durations.findIndex((count) => (sum += count) >= wanted && count > 0)
  return bucket < 0 ? 0 : FIRST_MS * Math.exp(bucket * GROWTH)
}

export class TrafficHistory {
  #steps: TrafficStep[] = []
  #before = noTraffic()

  /**
   * Records the traffic of the ten seconds that end at `endMs`. `threads` has each thread's totals since its start; the
   * previous totals are subtracted here.
   */
  add(endMs: number, threads: readonly TrafficCounts[]): void {
    const now = threads.reduce((sum, one) => combined(sum, one, 1), noTraffic())
    this.#steps.push({ endMs, ...combined(now, this.#before, -1) })
    this.#before = now
    if (this.#steps.length > STEPS) this.#steps.shift()
  }

  after(ms: number): TrafficStep[] {
    return this.#steps.filter(({ endMs }) => endMs > ms)
  }
}

/** Adds up the steps of several nodes. The oldest step comes first. */
export function together(nodes: readonly (readonly TrafficStep[])[]): TrafficStep[] {
  const sums = new Map<number, TrafficStep>()
  for (const step of nodes.flat()) {
    const sum = sums.get(step.endMs)
    sums.set(step.endMs, sum === undefined ? step : { endMs: step.endMs, ...combined(sum, step, 1) })
  }
  return [...sums.values()].toSorted((a, b) => a.endMs - b.endMs)
}

/** Sends benchmark requests from worker threads (load-thread.ts), and adds up what the threads measured. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { Connection } from '../../s3/client.ts'
import { addedFailures, carriesBodies, type Load, type LoadResult, type RunLimit } from './load.ts'
import type { RequestPattern } from './request-heads.ts'

export interface LoadOrder {
  load: Load
  /** The connections are spread over these nodes. */
  nodes: readonly Connection[]
  bucket: string
  /** The prefix of the keys. Objects are named `PREFIX/0`, `PREFIX/1` and so on, and each PUT writes the next name. */
  prefix: string
  /** How many different objects the GET and HEAD requests read. */
  objects: number
  /** Takes the place of `prefix` and `objects`. */
  pattern?: RequestPattern | undefined
  limit: RunLimit
}

export interface ThreadOrder extends LoadOrder {
  /** The number of requests started so far. All threads share this counter. */
  started: Int32Array
}

export interface ThreadResult {
  /**
   * When the run began, in milliseconds since 1970. This common base lets us compare the times of different threads.
   */
  beganMs: number
  endedMs: number
  /** The latency of each request that succeeded. */
  latenciesMs: Float64Array
  failures: Record<string, number>
  cpuSeconds: number
}

const THREAD = new URL('./load-thread.ts', import.meta.url)

/**
 * Sends the requests of a benchmark from worker threads, one load (kind of request) at a time. The threads are reused
 * between runs, because V8 needs a few thousand requests to optimize the code of a new thread.
 */
export class LoadGenerator {
  readonly #mostThreads: number
  readonly #started = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  #threads: Worker[] = []

  constructor(mostThreads = 1) {
    this.#mostThreads = mostThreads
  }

  /** How many requests the current run has started. */
  get startedRequests(): number {
    return Atomics.load(this.#started, 0)
  }

  /**
   * Runs one load and returns its measurements.
   * @param signal aborting it closes all connections at once, and makes the call throw
   */
  async run(order: LoadOrder, signal?: AbortSignal): Promise<LoadResult> {
    signal?.throwIfAborted()
    const { load, nodes } = order
    const count = Math.min(this.#mostThreads, load.connections)
    while (this.#threads.length < count) this.#threads.push(new Worker(THREAD))
    Atomics.store(this.#started, 0, 0)
    const running = this.#threads.slice(0, count).map(async (thread, index) => {
      const [from, to] = [index, index + 1].map((i) => Math.floor((load.connections * i) / count)) as [number, number]
      thread.ref()
      thread.postMessage({
        ...order,
        load: { ...load, connections: to - from },
        // Each thread assigns its connections round-robin, starting with the first node in its list. Rotate the list
        // for each thread, so that the first node does not get more connections than the others.
        nodes: nodes.map((_, i) => nodes[(from + i) % nodes.length]!),
        started: this.#started,
      } satisfies ThreadOrder)
      const [result] = (await once(thread, 'message', { signal })) as [ThreadResult]
      // An idle thread must not keep the process running.
      thread.unref()
      return result
    })
    try {
      return figures(load, await Promise.all(running))
    } catch (error) {
      await Promise.all(this.#threads.splice(0).map((thread) => thread.terminate()))
      throw error
    }
  }
}

function figures(load: Load, results: readonly ThreadResult[]): LoadResult {
  const latenciesMs = Float64Array.from(results.flatMap((one) => [...one.latenciesMs])).sort()
  const requests = latenciesMs.length
  const percentile = (fraction: number): number => latenciesMs[Math.ceil(requests * fraction) - 1] ?? NaN
  return {
    elapsedMs: Math.max(...results.map((one) => one.endedMs)) - Math.min(...results.map((one) => one.beganMs)),
    requests,
    bodyBytes: carriesBodies(load) ? requests * load.sizeBytes : 0,
    p50Ms: percentile(0.5),
    p99Ms: percentile(0.99),
    maxMs: percentile(1),
    failures: addedFailures(results),
    loadCpuSeconds: Math.max(...results.map((one) => one.cpuSeconds)),
  }
}

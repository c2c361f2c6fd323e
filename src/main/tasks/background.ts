/**
 * Runs background tasks. Each task has its own loop, which calls the task's `round` function and then pauses. A round
 * that fails is logged and retried later. It never stops the node.
 */
import { waitAtMost } from '../../shared/concurrency/timeout.ts'
import { BACKGROUND_END_MS } from '../../shared/limits.ts'
import type { Logger } from '../../shared/logger.ts'
import { monotonicMs } from '../../shared/monotonic.ts'
import { REST_MS, type RegionNews } from '../../shared/region-news.ts'

/** The progress of a task, for operators. Counters only grow. */
export interface Progress {
  /** What the task is doing now, as text for operators. */
  now: string
  counters: Record<string, number>
}

export interface BackgroundTask {
  name: string
  /** The pause after a round that found nothing more to do. */
  idleMs: number
  /** The pause between rounds while there is more to do. @default 0 */
  busyMs?: number
  /**
   * While there is more to do, the task pauses for `rest` times the duration of its last round. So it slows down on a
   * busy host.
   * @default 0
   */
  rest?: number
  /**
   * Whether this node currently runs the task for the whole region. If so, it pauses for exactly `idleMs`. Other nodes
   * pause longer in a large cluster, to limit the load on the database. @default false
   */
  leads?(): boolean
  /**
   * Whether the task has nothing to do until something changes in the region, such as a failed drive. If so, and while
   * `RegionNews.quiet` is true, the task pauses for at least REST_MS instead of `idleMs`. A change ends that pause.
   * @default false
   */
  waitsForNews?(): boolean
  /** Does a limited amount of work. Returns true if there is more to do. */
  round(progress: Progress, signal: AbortSignal): Promise<boolean>
}

export interface TaskStatus extends Progress {
  name: string
  /** The status text (`now`) at the end of the last round. Rounds can be too short for operators to see it live. */
  last: string
  state: 'idle' | 'running' | 'paused'
  rounds: number
  failures: number
  lastError: string
  lastRoundMs: number | null
}

interface Running {
  status: TaskStatus
  task: BackgroundTask
  loop: Promise<void>
  rests: boolean
  /** Ends the task's current pause, at once or after `afterMs`. */
  wake: (afterMs?: number) => void
}

const RETRY_MS = 5000
/**
 * How many rounds per second an idle task may run on all nodes together. Each round queries the database, so without
 * this limit the load would grow with the cluster.
 */
const IDLE_ROUNDS_PER_SECOND = 10
/**
 * A task that waits for changes (`waitsForNews`) still runs now and then if nothing changes. Its pause is this time
 * multiplied by the number of nodes, but at least REST_MS.
 */
const REST_PER_NODE_MS = 15_000
/**
 * The default source of region changes. It never reports the region as idle, so tasks always poll at their normal
 * interval.
 */
const NO_NEWS: RegionNews = { quiet: false, on: () => {}, off: () => {} }

export class BackgroundWork {
  readonly #logger: Logger
  readonly #nodes: () => number
  readonly #abort = new AbortController()
  readonly #running: Running[] = []
  readonly #news: RegionNews

  /** @param nodes returns how many nodes run background work */
  constructor(logger: Logger, nodes = () => 1, news = NO_NEWS) {
    this.#logger = logger
    this.#nodes = nodes
    this.#news = news
    news.on('change', this.#wakeResting)
  }

  start(task: BackgroundTask): void {
    const status: TaskStatus = {
      name: task.name,
      state: 'idle',
      rounds: 0,
      failures: 0,
      lastError: '',
      lastRoundMs: null,
      now: '',
      last: '',
      counters: {},
    }
    const entry: Running = { status, task, loop: Promise.resolve(), rests: false, wake: () => {} }
    entry.loop = this.#loop(entry)
    this.#running.push(entry)
  }

  /** Starts the next round of the named task now, if the task is pausing. */
  wake(name: string): void {
    for (const entry of this.#running) if (entry.status.name === name) entry.wake()
  }

  get status(): readonly TaskStatus[] {
    return this.#running.map((entry) => entry.status)
  }

  /** Stops all tasks. Resolves when their running rounds have ended, or at the latest after BACKGROUND_END_MS. */
  async stop(): Promise<void> {
    this.#news.off('change', this.#wakeResting)
    this.#abort.abort()
    for (const entry of this.#running) entry.wake()
    await waitAtMost(BACKGROUND_END_MS, Promise.all(this.#running.map(({ loop }) => loop)))
  }

  async #loop(entry: Running): Promise<void> {
    const { status, task } = entry
    const { signal } = this.#abort
    while (!signal.aborted) {
      let pauseMs: number
      const beganMs = monotonicMs()
      try {
        status.state = 'running'
        const more = await task.round(status, signal)
        status.rounds++
        status.lastRoundMs = Date.now()
        status.lastError = ''
        entry.rests = !more && this.#news.quiet && task.waitsForNews?.() === true
        if (more) pauseMs = Math.max(task.busyMs ?? 0, (monotonicMs() - beganMs) * (task.rest ?? 0))
        else pauseMs = entry.rests ? Math.max(REST_MS, this.#nodes() * REST_PER_NODE_MS) : this.#idleMs(task)
      } catch (error) {
        status.failures++
        status.lastError = error instanceof Error ? error.message : String(error)
        if (!signal.aborted)
          this.#logger.warn(
            { err: error, task: task.name },
            `background work failed, trying again: ${status.lastError}`,
          )
        pauseMs = RETRY_MS
      }
      status.state = 'idle'
      status.last = status.now
      status.now = ''
      if (!signal.aborted) await this.#pause(entry, pauseMs)
    }
  }

  /**
   * Wakes the tasks that wait for a change in the region. Each wakes after a random delay, so that the nodes do not all
   * query the database at once. Further changes do not extend that delay.
   */
  readonly #wakeResting = (): void => {
    for (const entry of this.#running.filter(({ rests }) => rests)) {
      entry.rests = false
      entry.wake((Math.random() * this.#nodes() * 1000) / IDLE_ROUNDS_PER_SECOND)
    }
  }

  #idleMs(task: BackgroundTask): number {
    return task.leads?.() === true ? task.idleMs : pauseAmong(this.#nodes(), task.idleMs)
  }

  #pause(entry: Running, ms: number): Promise<void> {
    return new Promise((resolve) => {
      let timer = setTimeout(done, ms)
      function done(): void {
        clearTimeout(timer)
        entry.rests = false
        entry.wake = () => {}
        resolve()
      }
      entry.wake = (afterMs = 0) => {
        if (afterMs === 0) return done()
        clearTimeout(timer)
        timer = setTimeout(done, afterMs)
      }
    })
  }
}

/**
 * Returns how long a node waits between two polls of the database. That is at least `leastMs`, and long enough that all
 * nodes together poll at most IDLE_ROUNDS_PER_SECOND times a second.
 */
export const pauseAmong = (nodes: number, leastMs: number): number =>
  Math.max(leastMs, (nodes * 1000) / IDLE_ROUNDS_PER_SECOND)

/** Adds to a counter of a task. */
export function count(progress: Progress, counter: string, by = 1): void {
  progress.counters[counter] = (progress.counters[counter] ?? 0) + by
}

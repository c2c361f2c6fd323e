/**
 * Collects the traffic statistics of the whole region. Each node keeps its own history in memory. When the console asks
 * for the traffic, this node fetches the history of every other node and adds them up.
 */
import type { NodeId } from '../../shared/ids.ts'
import type { Logger } from '../../shared/logger.ts'
import type { Transport } from '../cluster/transport/contract.ts'
import { STEP_MS, together, type TrafficCounts, TrafficHistory, type TrafficStep } from '../observability/traffic.ts'

const PROTOCOL = 'traffic'
const REQUEST_TIMEOUT_MS = 2000

export interface RegionTrafficOptions {
  transport: Pick<Transport, 'handle' | 'request'>
  /** Returns the ids of the other nodes that are alive now. */
  others(): NodeId[]
  /** Returns the traffic counts of each thread that serves requests. */
  counts(): Promise<TrafficCounts[]>
  logger: Logger
}

export class RegionTraffic {
  readonly #options: RegionTrafficOptions
  readonly #own = new TrafficHistory()
  #timer: NodeJS.Timeout | null = null
  #stopped = false

  constructor(options: RegionTrafficOptions) {
    this.#options = options
  }

  async start(): Promise<void> {
    await this.#options.transport.handle(PROTOCOL, (_from, body) =>
      Buffer.from(JSON.stringify(this.#own.after(Number(Buffer.from(body).toString()) || 0))),
    )
    this.#wait()
  }

  /**
   * Returns the region's traffic for each time step that ended after `ms`, and how many nodes are included. A node that
   * does not answer in time is left out.
   */
  async after(ms: number): Promise<{ nodes: number; steps: TrafficStep[] }> {
    const { transport, others, logger } = this.#options
    const answers = await Promise.all(
      others().map(async (nodeId): Promise<TrafficStep[] | null> => {
        try {
          return JSON.parse(
            Buffer.from(
              await transport.request(nodeId, PROTOCOL, Buffer.from(String(ms)), { timeoutMs: REQUEST_TIMEOUT_MS }),
            ).toString(),
          ) as TrafficStep[]
        } catch (error) {
          logger.debug({ err: error, nodeId }, 'a node did not tell its traffic')
          return null
        }
      }),
    )
    const answered = answers.filter((answer) => answer !== null)
    return { nodes: 1 + answered.length, steps: together([this.#own.after(ms), ...answered]) }
  }

  /** Counts this node's requests in the time steps that ended after `ms`. */
  ownAfter(ms: number): { requests: number; errors: number } {
    const steps = this.#own.after(ms)
    const sum = (field: 'requests' | 'errors'): number => steps.reduce((all, step) => all + step[field], 0)
    return { requests: sum('requests'), errors: sum('errors') }
  }

  stop(): Promise<void> {
    this.#stopped = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    return Promise.resolve()
  }

  #wait(): void {
    if (this.#stopped) return
    const endMs = (Math.floor(Date.now() / STEP_MS) + 1) * STEP_MS
    this.#timer = setTimeout(() => {
      this.#options
        .counts()
        .then(
          (counts) => this.#own.add(endMs, counts),
          (error: unknown) => {
            this.#options.logger.debug({ err: error }, 'the traffic could not be counted')
          },
        )
        .finally(() => this.#wait())
    }, endMs - Date.now())
  }
}

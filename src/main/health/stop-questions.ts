/** Answers "may this host be stopped?" for commands and for the probe on the S3 port. */
import { AdminError } from '../../shared/admin-error.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { NodeId } from '../../shared/ids.ts'
import { monotonicMs } from '../../shared/monotonic.ts'
import { CANNOT_TELL, mayStop, type StopAnswer, type StopOptions } from './may-stop.ts'
import type { HealthMonitor } from './monitor.ts'
import type { ProbeAnswer } from './probes.ts'

export interface NamedStopAnswer extends StopAnswer {
  nodeId: string
  name: string
}

/** Anybody may ask the probe, so its answer is computed at most this often. */
const PROBE_CACHE_MS = 1000

export class StopQuestions {
  readonly #health: HealthMonitor
  readonly #options: StopOptions
  #probe: { answer: Promise<ProbeAnswer>; untilMs: number } | null = null

  constructor(health: HealthMonitor, options: StopOptions) {
    this.#health = health
    this.#options = options
  }

  /**
   * @param name the name or id of a node, or '' for this one
   * @throws AnvilError InvalidRequest if there is no such node
   */
  async ask(name: string): Promise<NamedStopAnswer> {
    const { facts, names } = await this.#health.refresh(0)
    let nodeId = facts.self
    try {
      if (name !== '') nodeId = names.findNode(name) as NodeId
      const { mayStop: may, reasons } = await mayStop(facts, nodeId, this.#options)
      return { nodeId, name: names.node(nodeId), mayStop: may, reasons: reasons.map((line) => names.inText(line)) }
    } catch (error) {
      if (AnvilError.is(error, 'MetadataUnavailable')) return { nodeId, name: names.node(nodeId), ...CANNOT_TELL }
      throw error instanceof AdminError ? new AnvilError('InvalidRequest', error.message) : error
    }
  }

  probe(): Promise<ProbeAnswer> {
    if (this.#probe === null || monotonicMs() > this.#probe.untilMs) {
      const probe = {
        answer: this.#askForProbe().finally(() => (probe.untilMs = monotonicMs() + PROBE_CACHE_MS)),
        untilMs: Infinity,
      }
      this.#probe = probe
    }
    return this.#probe.answer
  }

  /** Anybody can read the answer, so it has no reasons. */
  async #askForProbe(): Promise<ProbeAnswer> {
    const { mayStop: ok } = await this.ask('')
    return { ok, body: { status: ok ? 'ok' : 'unavailable', reason: ok ? '' : 'this host must not be stopped now' } }
  }
}

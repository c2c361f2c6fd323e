/** Puts together the standbys, handovers and failovers, and says what becomes of the database when this node stops. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { NodeId } from '../../../shared/ids.ts'
import { callKind } from '../../cluster/calls.ts'
import { Failover } from '../failover/failover.ts'
import type { MirrorParts } from '../host.ts'
import { OwnStandby } from '../standby/own-standby.ts'
import { RestoreStandby } from '../standby/restore-standby.ts'
import { Standbys } from '../standby/standbys.ts'
import { Handover } from './handover.ts'
import { Takeover } from './takeover.ts'

const IS_STOPPING = callKind<null, boolean>('mirror/is-stopping', 1000)

/** From the signal on: until when a handover may begin, and when all waiting ends. A container is killed after 45 s. */
const BEGIN_MS = 12_000
const LEAVE_MS = 25_000
/** How long the database stays up for other nodes that are stopping. */
const OTHERS_MS = 10_000
const POLL_MS = 200

export class Succession {
  readonly restoreStandby: RestoreStandby
  readonly handover: Handover
  readonly failover: Failover
  readonly #parts: MirrorParts
  readonly #standbys: Standbys
  readonly #standby: OwnStandby
  readonly #takeover: Takeover

  constructor(parts: MirrorParts) {
    this.#parts = parts
    this.#standby = new OwnStandby(parts)
    this.restoreStandby = new RestoreStandby(parts)
    this.#takeover = new Takeover(parts, this.#standby)
    this.#standbys = new Standbys(parts, (ready) => this.failover.readiness.obstacle(ready))
    this.handover = new Handover(parts, this.#standby, this.#standbys)
    this.failover = new Failover(parts, {
      standby: this.#standby,
      ready: () => this.#standbys.ready,
      isHandingOver: () => this.handover.isSwitching,
      journal: () => this.handover.journal,
    })
    parts.node.calls.handle(IS_STOPPING, () => this.#standby.isStopping)
    parts.place.beforeRestart = () => this.stop()
    parts.place.onChanged = () => {
      // Commits may wait for this node's receiver, whose name has changed.
      void parts.logs.look()
      this.failover.placeChanged()
    }
  }

  /** The standbys of the embedded Postgres, or those of the operator's server. */
  get standbys(): Pick<Standbys, 'start' | 'report' | 'refresh'> {
    return this.#parts.place.host === null ? this.restoreStandby : this.#standbys
  }

  /**
   * Call this first when the node is told to stop. It hands the database over, if this node runs it and a standby is
   * ready. Otherwise, it waits for the other nodes that stop, because they need the database to do so. It does not fail.
   */
  async leave(): Promise<void> {
    const { node, place } = this.#parts
    const beganMs = performance.now()
    this.#standby.isStopping = true
    this.#standbys.stop()
    await Promise.all([this.failover.leave(), this.#takeover.settled()])
    if (node.cluster.nodeIds.length === 0 || place.host !== node.nodeId) return
    await this.#handOver(beganMs)
    if (place.host === node.nodeId)
      await this.#untilOthersHaveGone(Math.min(performance.now() + OTHERS_MS, beganMs + LEAVE_MS))
  }

  async stop(): Promise<void> {
    this.#standbys.stop()
    await Promise.all([this.failover.stop(), this.#standby.stop(), this.restoreStandby.stop()])
  }

  /** Tries each standby that is ready, or soon will be. */
  async #handOver(beganMs: number): Promise<void> {
    const { node, place, logs } = this.#parts
    const [standbys, handover] = [this.#standbys, this.handover]
    const failed = new Set<NodeId>()
    for (; place.host === node.nodeId || handover.isSwitching; await sleep(POLL_MS)) {
      if (performance.now() > beganMs + LEAVE_MS) return
      if (handover.isSwitching) continue
      await logs.look()
      await standbys.round()
      const { ready, isComing, problems } = standbys.report
      const isInTime = performance.now() < beganMs + BEGIN_MS
      const target = isInTime ? ready.find((nodeId) => !failed.has(nodeId)) : undefined
      // After a failed attempt, the database may just be starting again.
      const isWorthWaiting = isComing || (failed.size > 0 && logs.obstacle !== '')
      if (target === undefined && isInTime && isWorthWaiting) continue
      if (target === undefined)
        return node.logger.info({ reasons: problems }, 'no standby takes the database over, so it stops with this node')
      try {
        return await handover.atStop(target, beganMs + LEAVE_MS)
      } catch (error) {
        failed.add(target)
        node.logger.warn({ to: target, reason: (error as Error).message }, 'a handover of the database has failed')
      }
    }
  }

  /** Also waits until the roster has dropped those that are gone, because the last commits cannot wait for them. */
  async #untilOthersHaveGone(deadlineMs: number): Promise<void> {
    const { node, logs } = this.#parts
    const { regional } = logs
    let stopping = node.cluster.nodeIds
    const hasAbsentMembers = (): boolean =>
      logs.obstacle === '' && regional.state?.roster.members.some((nodeId) => !regional.isLive(nodeId)) === true
    while ((stopping.length > 0 || hasAbsentMembers()) && performance.now() < deadlineMs) {
      await sleep(POLL_MS)
      const answers = await node.calls.callEach(stopping, IS_STOPPING, null)
      stopping = stopping.filter((nodeId) => answers.get(nodeId) === true)
    }
  }
}

/** Puts the parts of a failover together, and decides when this node attempts one. */
import { setTimeout as sleep } from 'node:timers/promises'
import { AdminError } from '../../../shared/admin-error.ts'
import { pauseAfter, type Pauses } from '../../../shared/backoff.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import { removeSuperseded } from '../../postgres/embedded/data-folder.ts'
import type { MirrorParts } from '../host.ts'
import type { OwnStandby } from '../standby/own-standby.ts'
import { stayPrimary, takeOver } from './attempts.ts'
import { Candidate, Deferred, Overtaken } from './candidate.ts'
import { Heartbeats, POSTGRES_SILENT_MS } from './heartbeats.ts'
import { OwnVoter } from './own-voter.ts'
import { takePartInFailovers } from './participant.ts'
import { Readiness } from './readiness.ts'
import { isFencedFrom, SUSPECT_MS } from './rules.ts'

export interface FailoverOptions {
  standby: OwnStandby
  /** On the host: the standbys that are ready, the furthest first. */
  ready(): NodeId[]
  isHandingOver(): boolean
  /** null until the node has a database. */
  journal(): Journal | null
}

const STEP_MS = 500
/** Each standby waits this much longer than the one before it in the host's list. */
const RANK_MS = 500
const RETRY_PAUSES: Pauses = { firstMs: 500, longestMs: 30_000, jitter: [0.5, 1.5] }
/** For so long, the status tells the operator to wait for a failover. */
const DUE_MS = 60_000
const POLL_MS = 50

export class Failover {
  readonly readiness: Readiness
  readonly #parts: MirrorParts
  readonly #options: FailoverOptions
  readonly #heartbeats: Heartbeats
  readonly #voter: OwnVoter
  readonly #leaving = new AbortController()
  readonly #stopping = new AbortController()
  #running: Promise<void> | null = null
  #attempt: Promise<void> | null = null
  #failures = 0
  #retryMs = 0
  #mayHaveOldDatabase = true

  constructor(parts: MirrorParts, options: FailoverOptions) {
    const { node, place } = parts
    this.#parts = parts
    this.#options = options
    const voter = (this.#voter = new OwnVoter(parts, (nodeId) => this.#heartbeats.isUnreachable(nodeId)))
    const heartbeats = (this.#heartbeats = new Heartbeats(parts, {
      voter: () => voter.state(),
      successors: () => (node.config.standbys > 0 && place.current.group !== undefined ? options.ready() : null),
    }))
    const isLeaving = (): boolean => this.#leaving.signal.aborted || options.isHandingOver()
    this.readiness = new Readiness(parts, { heartbeats, voter, isLeaving })
    parts.logs.isFailoverDue = () =>
      place.host !== node.nodeId && (heartbeats.successors ?? []).length > 0 && heartbeats.silentMs < DUE_MS
    takePartInFailovers(parts, heartbeats, () => this.#attempt !== null)
  }

  /** Call it when the shard plane runs. */
  start(): void {
    if (this.#stopping.signal.aborted) return
    this.#heartbeats.start()
    this.#running ??= this.#run()
  }

  /** Call this when the node has gone over to another place, so that it gets the new primary's lease at once. */
  placeChanged(): void {
    this.#failures = this.#retryMs = 0
    this.#mayHaveOldDatabase = true
    if (this.#running !== null) this.start()
  }

  /** The node stops, and takes no database over any more. It still answers the others. */
  async leave(): Promise<void> {
    this.#leaving.abort(new AdminError('the node is stopping'))
    await this.#attempt
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    this.#heartbeats.stop()
    await Promise.all([this.leave(), this.#running])
    await this.#voter.stop()
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping
    const { logger } = this.#parts.node
    while (!signal.aborted) {
      this.#consider()
      this.#removeOldDatabase()
      await this.#voter
        .follow()
        .catch((error: unknown) => logger.warn({ err: error }, 'this node cannot vote on failovers'))
      await this.readiness
        .step()
        .catch((error: unknown) => logger.debug({ err: error }, 'failovers were not prepared, trying again'))
      const dueMs = SUSPECT_MS - this.#heartbeats.silentMs
      await pause(dueMs > 0 ? Math.min(STEP_MS, dueMs) : STEP_MS / 2, signal)
    }
  }

  /** Only when the new one works. */
  #removeOldDatabase(): void {
    const { node, news } = this.#parts
    if (!this.#mayHaveOldDatabase || !news.isWorking()) return
    this.#mayHaveOldDatabase = false
    removeSuperseded(node.config.stateDir).catch((error: unknown) =>
      node.logger.warn({ err: error }, 'the database from before the failover could not be removed'),
    )
  }

  #consider(): void {
    const { node, place, logs } = this.#parts
    const isFree = this.#attempt === null && !this.#leaving.signal.aborted && performance.now() >= this.#retryMs
    if (this.#heartbeats.silentMs < SUSPECT_MS && !place.isFenced) logs.failoverFailure = ''
    if (!isFree || place.isOutdated || node.cluster.lockedBy !== null || logs.regional.state === null) return
    const work = place.host === node.nodeId ? this.#workOfHost() : this.#workOfStandby()
    if (work !== null) this.#attempt = this.#try(work).finally(() => (this.#attempt = null))
  }

  #workOfHost(): ((candidate: Candidate) => Promise<void>) | null {
    const { node, place, logs } = this.#parts
    const { running, isPostgresAlive } = this.#heartbeats
    const isAnyFenced = [node.cluster, ...running.values()].some(({ fence }) => isFencedFrom(place.current, fence))
    const isWorking = place.embedded !== null && isPostgresAlive && logs.regional.failure === ''
    if (!isAnyFenced || !isWorking || this.#options.isHandingOver()) return null
    return async (candidate) => {
      await stayPrimary(this.#parts, candidate)
      node.logger.warn(
        { term: candidate.term },
        'a failover has ended without a result, so this node keeps the database',
      )
    }
  }

  #workOfStandby(): ((candidate: Candidate) => Promise<void>) | null {
    const { node } = this.#parts
    const { standby } = this.#options
    const { successors, silentMs, answeredMs } = this.#heartbeats
    if (successors === null || node.config.standbys === 0 || !standby.isRunning) return null
    const rank = successors.includes(node.nodeId) ? successors.indexOf(node.nodeId) : successors.length
    if (silentMs < SUSPECT_MS + rank * RANK_MS) return null
    return async (candidate) => {
      await takeOver(this.#parts, candidate, standby, this.#leaving.signal)
      void this.#noteWhenServing(candidate, answeredMs)
    }
  }

  async #try(work: (candidate: Candidate) => Promise<void>): Promise<void> {
    const { node, place, logs } = this.#parts
    try {
      await work(new Candidate(this.#parts, this.#voter))
      place.onChanged()
    } catch (error) {
      const reason = error instanceof Overtaken ? '' : (error as Error).message.split('\n')[0]!
      if (reason !== '' && reason !== logs.failoverFailure)
        node.logger.warn({ reason }, 'this node does not take the database over now')
      logs.failoverFailure = reason
      const pauseMs = error instanceof Deferred ? STEP_MS : pauseAfter(++this.#failures, RETRY_PAUSES)
      this.#retryMs = performance.now() + pauseMs
    }
  }

  /** Only then is the pause known. */
  async #noteWhenServing({ before, views, term }: Candidate, silentSinceMs: number): Promise<void> {
    const { node, place, logs } = this.#parts
    const { nodeId, logger, gate } = node
    const { signal } = this.#stopping
    while (logs.obstacle !== '' || gate.refusal() !== '') {
      if (signal.aborted || place.host !== nodeId) return
      await pause(POLL_MS, signal)
    }
    const from = before.host!
    // A host goes on answering for a while after its Postgres has stopped.
    const pauseMs = Math.round(performance.now() - silentSinceMs) + (views.has(from) ? POSTGRES_SILENT_MS : 0)
    const cause = views.has(from) ? 'postgres-silent' : 'host-silent'
    logger.warn({ from, cause, term, pauseMs }, 'this node has taken the database over in a failover')
    this.#options.journal()?.note({
      kind: 'database-failed-over',
      details: { from, to: nodeId, cause, pauseMs, verdict: 'lossless' },
      text:
        `node ${nodeId} has taken the database over, because ${views.has(from) ? 'the Postgres of ' : ''}node ${from} ` +
        `did not answer. Requests have waited for about ${(pauseMs / 1000).toFixed(1)} s, and nothing was lost`,
    })
  }
}

const pause = (ms: number, signal: AbortSignal): Promise<void> =>
  sleep(ms, undefined, { signal, ref: false }).catch(() => {}) // An abort only ends the pause early.

/** Keeps this node's standby running for as long as the database's host asks for one (standbys.ts). */
import { AdminError } from '../../../shared/admin-error.ts'
import { pauseAfter, type Pauses } from '../../../shared/backoff.ts'
import { callKind } from '../../cluster/calls.ts'
import { withClient } from '../../postgres/connection.ts'
import { removeSuperseded } from '../../postgres/embedded/data-folder.ts'
import type { MirrorParts } from '../host.ts'
import { withTimeouts } from '../log/server-watch.ts'
import { readStopped, removeStandby, roomBytes } from './standby-folder.ts'
import { StreamingStandby } from './streaming-standby.ts'

/** What the primary sees. */
export interface FollowRequest {
  primaryStart: string
  /** Whether the standby streams, and is close to the end of the log. */
  keepsUp: boolean
  /** postgresql.auto.conf, which is not part of the log. Earlier versions do not send it. */
  settings?: string
}

export type StandbyState = { phase: 'starting' | 'following' } | { phase: 'unable'; reason: string }

/** Asks a node to keep a standby. The database's host repeats that every few seconds. */
export const FOLLOW = callKind<FollowRequest, StandbyState>('standby/follow', 2000)

/** A standby is removed when the database has worked for this long, and its host has not asked for it. */
export const UNWANTED_MS = 60_000
export const DAMAGED = 'the standby has a damaged page, so it is built anew'
const CHECK_MS = 1000
/** Each attempt may copy the whole database. */
export const RETRY_PAUSES: Pauses = { firstMs: 2000, longestMs: 600_000 }

export class OwnStandby {
  /** Set when the node begins to stop. It then takes no database over. */
  isStopping = false
  /** The primary's postgresql.auto.conf. */
  primarySettings = ''
  readonly #parts: MirrorParts
  readonly #timer: NodeJS.Timeout
  #server: StreamingStandby | null = null
  #turn: Promise<unknown> = Promise.resolve()
  #queued = 0
  #cancel = new AbortController()
  /** null while there is neither a standby nor its folder. */
  #wantedUntilMs: number | null = null
  #failure: { reason: string; count: number; retryMs: number } | null = null

  constructor(parts: MirrorParts) {
    this.#parts = parts
    const { calls, config } = parts.node
    calls.handle(FOLLOW, (request, from) =>
      from === parts.place.host ? this.#follow(request) : { phase: 'unable', reason: 'it knows of another primary' },
    )
    this.#timer = setInterval(() => this.#check(), CHECK_MS).unref()
    // With the operator's servers, the folder belongs to restore-standby.ts.
    if (parts.place.host === null) return
    if (readStopped(config.stateDir) === null) this.#inBackground(() => this.#remove())
    else this.want(UNWANTED_MS)
  }

  get isRunning(): boolean {
    return this.#server !== null
  }

  /** Keeps the standby for at least this time. */
  want(forMs: number): void {
    this.#wantedUntilMs = Math.max(this.#wantedUntilMs ?? 0, performance.now() + forMs)
  }

  /** The folder of the database has become that of the standby. */
  inherited(): void {
    this.want(UNWANTED_MS)
  }

  /** Starts the standby unless it streams, whatever ANVIL_STANDBYS says. @throws Error */
  ensure(): Promise<void> {
    return this.#inTurn(async () => {
      if ((await this.#server?.isStreaming()) !== true) await this.#restart()
    })
  }

  /**
   * Runs `work` with the standby, while nothing else changes it. `discard` removes what is left of the standby.
   * @throws AdminError if there is none
   */
  use<T>(work: (server: StreamingStandby, discard: () => Promise<void>) => Promise<T>): Promise<T> {
    return this.#inTurn(() => {
      const { nodeId } = this.#parts.node
      if (this.isStopping) throw new AdminError(`node ${nodeId} is stopping`)
      if (this.#server === null) throw new AdminError(`node ${nodeId} has no standby any more`)
      return work(this.#server, () => this.#remove())
    })
  }

  /** Shuts the standby down, and keeps its folder for the next start. */
  stop(): Promise<void> {
    this.isStopping = true
    clearInterval(this.#timer)
    this.#cancel.abort(new AdminError('the node is stopping'))
    return this.#inTurn(() => this.#shutDown())
  }

  #follow({ primaryStart, keepsUp, settings = '' }: FollowRequest): StandbyState {
    const reason = this.#refusal()
    if (reason !== '') return { phase: 'unable', reason }
    this.want(UNWANTED_MS)
    this.primarySettings = settings
    const server = this.#server
    const isCurrent = server?.primaryStart === primaryStart
    if (isCurrent && keepsUp) return { phase: 'following' }
    if (this.#queued === 0 && performance.now() >= (this.#failure?.retryMs ?? 0))
      this.#inBackground(async () => {
        if ((await server?.isPaused()) === true) await this.#remove()
        const { regional } = this.#parts.place.servers
        const follows = isCurrent
          ? await server.isStreaming()
          : await this.#server?.rejoin(regional, this.#parts.node.logger)
        if (follows !== true) await this.#restart()
      })
    return this.#failure === null ? { phase: 'starting' } : { phase: 'unable', reason: this.#failure.reason }
  }

  #refusal(): string {
    const { config, cluster } = this.#parts.node
    if (this.isStopping) return 'it is stopping'
    if (config.standbys === 0) return 'its ANVIL_STANDBYS is 0'
    return cluster.lockedBy === null ? '' : 'a restore has locked it'
  }

  async #restart(): Promise<void> {
    const { node, place } = this.#parts
    if (this.isStopping || place.host === node.nodeId) throw new AdminError(`node ${node.nodeId} keeps no standby now`)
    const { signal } = (this.#cancel = new AbortController())
    // A failover needs the running standby, so it is not given up for a primary that is gone.
    await withClient(withTimeouts(place.servers.regional), (client) => client.query('SELECT'))
    try {
      await this.#shutDown().catch((error: unknown) => node.logger.info({ err: error }, 'the standby is built anew'))
      await removeSuperseded(node.config.stateDir)
      this.#server = await StreamingStandby.start(node, place.servers.regional, signal)
      this.#failure = null
    } catch (error) {
      this.#failed((error as Error).message.split('\n')[0]!)
      throw error
    }
  }

  #failed(reason: string): void {
    const count = (this.#failure?.count ?? 0) + 1
    this.#failure = { reason, count, retryMs: performance.now() + pauseAfter(count, RETRY_PAUSES) }
  }

  #check(): void {
    const { node, news } = this.#parts
    if (this.#wantedUntilMs === null) return
    if (!news.isWorking()) this.want(UNWANTED_MS)
    const { stateDir } = node.config
    const isFull = (this.#server !== null || this.#queued > 0) && this.#isDiskFull()
    if (news.isWorking()) this.#server?.verify(node.config.replayCheckMs, node.logger)
    const fault = isFull ? `the disk of ${stateDir} is nearly full` : this.#server?.isDamaged === true ? DAMAGED : ''
    if (fault === '' && performance.now() < this.#wantedUntilMs) return
    const reason = fault || 'it is not needed any more'
    if (fault !== '') this.#failed(fault)
    else this.#failure = null
    this.#wantedUntilMs = null
    this.#cancel.abort(new AdminError(reason))
    this.#inBackground(() => this.#remove())
  }

  #isDiskFull(): boolean {
    const { config, logger } = this.#parts.node
    try {
      return roomBytes(config.stateDir) < 0
    } catch (error) {
      logger.debug({ err: error }, 'the free space for the standby is not known')
      return false
    }
  }

  async #shutDown(): Promise<void> {
    const server = this.#server
    this.#server = null
    await server?.stop()
  }

  async #remove(): Promise<void> {
    const server = this.#server
    this.#server = null
    await server?.remove()
    await removeStandby(this.#parts.node.config.stateDir)
  }

  #inBackground(work: () => Promise<void>): void {
    this.#inTurn(work).catch((error: unknown) => {
      if (!this.isStopping)
        this.#parts.node.logger.warn({ reason: (error as Error).message }, 'this node has no standby')
    })
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    this.#queued++
    const mine = this.#turn.then(work).finally(() => this.#queued--)
    this.#turn = mine.catch(() => {}) // The caller gets the error, and the next work must still run.
    return mine
  }
}

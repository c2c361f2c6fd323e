/**
 * Keeps a standby of the operator's regional server on the first members of the roster, so that a restore on one of them
 * has only the end of the log to replay. Such a standby never takes over by itself.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { AdminError } from '../../../shared/admin-error.ts'
import { formatBytes } from '../../../shared/amounts.ts'
import { pauseAfter } from '../../../shared/backoff.ts'
import type { LogPlace } from '../../../shared/native/wal.ts'
import { callKind } from '../../cluster/calls.ts'
import { newestOf, type StoredBackup } from '../backups/stored-backups.ts'
import type { MirrorParts } from '../host.ts'
import { READ_LOG } from '../log/host-logs.ts'
import { whyNotConvertible } from '../restore/conversion.ts'
import { DAMAGED, RETRY_PAUSES, UNWANTED_MS } from './own-standby.ts'
import { ReplayingStandby } from './replaying-standby.ts'
import { readStopped, removeStandby, requireRoom } from './standby-folder.ts'
import { LAG_BYTES, type StandbyReport } from './standbys.ts'

interface State {
  isReady: boolean
  /** The rest of a sentence that begins with the node's name, or ''. */
  problem: string
}

const STATE = callKind<null, State>('standby/replay-state', 1000)
const READ_FROM_PEER = { ...READ_LOG, timeoutMs: 5000 }

const ROUND_MS = 3000
const NONE: State = { isReady: false, problem: '' }
const STARTING: State = { isReady: false, problem: 'has a standby that is starting' }

export class RestoreStandby {
  /** The standbys of all members, as of the last `refresh`. */
  report: StandbyReport = { ready: [], isComing: false, problems: [], failoverObstacle: '' }
  readonly #parts: MirrorParts
  readonly #stopping = new AbortController()
  #cancelRound = new AbortController()
  #round: Promise<unknown> = Promise.resolve()
  #server: ReplayingStandby | null = null
  #state = NONE
  #whyNotConvertible = ''
  /** Whether a restore on this node uses the standby's folder. */
  #isLent = false
  /** The standby has applied every whole record before this position. */
  #position = 0
  #wantedMs = performance.now()
  #failures = 0

  constructor(parts: MirrorParts) {
    this.#parts = parts
    parts.node.calls.handle(STATE, () => this.#ownState())
  }

  /** Call it when the node can read the drives of its peers. */
  start(): void {
    void this.#run()
  }

  /** Shuts the standby down, and keeps its folder for the next start. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    this.#cancelRound.abort()
    await this.#round
    // A restore may be moving the folder. The server then ends with this process.
    if (!this.#isLent || this.#server?.isPromoted !== true) await this.#forget()?.stop()
  }

  async refresh(): Promise<void> {
    const { node, logs } = this.#parts
    const states = [...(await node.calls.callEach(logs.regional.state?.roster.members ?? [], STATE, null))]
    this.report = {
      ...this.report,
      ready: states.filter(([, { isReady }]) => isReady).map(([nodeId]) => nodeId),
      problems: states
        .flatMap(([nodeId, { problem }]) => (problem === '' ? [] : `node ${nodeId} ${problem}`))
        .toSorted(),
    }
  }

  /** Leaves the standby to a restore, until `takeBack`. Returns null if there is none. @throws Error */
  async lend(): Promise<ReplayingStandby | null> {
    this.#isLent = true
    this.#cancelRound.abort()
    await this.#round
    return (this.#server ??= await ReplayingStandby.resume(this.#parts.node.config.stateDir, this.#stopping.signal))
  }

  /** Call this at the end of each restore. */
  async takeBack(): Promise<void> {
    if (this.#server?.isPromoted === true) await this.#remove()
    this.#isLent = false
  }

  /** While the database is away, a node starts no standby. But a restore starts the one that was stopped. */
  #ownState(): State {
    const { node, logs } = this.#parts
    const isKept =
      this.#server === null && logs.obstacle !== '' && readStopped(node.config.stateDir)?.origin !== undefined
    return isKept ? { isReady: true, problem: '' } : this.#state
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping
    const { logger } = this.#parts.node
    while (!signal.aborted) {
      const round = this.#tryRound().catch((error: unknown) => {
        logger.warn({ err: error }, 'the standby could not be removed')
        return RETRY_PAUSES.longestMs
      })
      this.#round = round
      await sleep(await round, undefined, { ref: false })
    }
  }

  /** Returns the pause before the next round. */
  async #tryRound(): Promise<number> {
    const { signal } = (this.#cancelRound = new AbortController())
    try {
      return (await this.#follow(signal)) ? 0 : ROUND_MS
    } catch (error) {
      if (signal.aborted) return ROUND_MS
      const reason = (error as Error).message.split('\n')[0]!
      this.#parts.node.logger.warn({ reason }, 'this node has no standby')
      await this.#remove()
      this.#state = { isReady: false, problem: `has no standby: ${reason}` }
      return pauseAfter(++this.#failures, RETRY_PAUSES)
    }
  }

  /** Returns whether there is more to do at once. */
  async #follow(signal: AbortSignal): Promise<boolean> {
    const { node, logs } = this.#parts
    const { regional } = logs
    const isOnHold = this.#isLent || logs.obstacle !== ''
    const isChosen = regional.state?.roster.members.slice(0, node.config.standbys).includes(node.nodeId) === true
    if (isChosen || isOnHold) this.#wantedMs = performance.now()
    if (!this.#isLent && this.#server?.isDamaged === true) throw new AdminError(DAMAGED)
    // This fails if the standby has ended.
    if (isOnHold && !this.#isLent) await this.#server?.replayed()
    if (isOnHold) return false
    const newest = regional.state === null ? undefined : newestOf(regional.backups, regional.log)
    const isUsable = newest?.start.timeline === regional.state?.timeline && newest?.defect === undefined
    const isOutdated = !isUsable || (newest !== undefined && this.#server?.isOf(newest) === false)
    if (isOutdated || performance.now() - this.#wantedMs > UNWANTED_MS) await this.#remove()
    if (newest === undefined || !isUsable) return false
    if (this.#server !== null) return this.#advance(this.#server, newest, signal)
    if (isChosen) await this.#start(newest, signal)
    return isChosen
  }

  async #start(newest: StoredBackup, signal: AbortSignal): Promise<void> {
    const { node } = this.#parts
    this.#state = STARTING
    // A restore that begins now waits for a standby that is being resumed, but not for a new one.
    const resumed = await ReplayingStandby.resume(node.config.stateDir, this.#stopping.signal)
    this.#server = resumed ?? (await ReplayingStandby.build(node, newest, (from) => this.#read(from), signal))
    if (resumed !== null) resumed.verifiedMs = Number.NEGATIVE_INFINITY
    await resumed?.requireHistoryOf((from) => this.#read(from))
    this.#whyNotConvertible = await whyNotConvertible(this.#server)
    node.logger.info({ isCopied: resumed === null }, 'this node keeps a standby of the database')
  }

  /** Applies the next part of the log. Returns whether there is more. */
  async #advance(server: ReplayingStandby, newest: StoredBackup, signal: AbortSignal): Promise<boolean> {
    const { node, logs } = this.#parts
    const { flushed } = logs.regional.state!
    const { log, timeline } = server.origin
    requireRoom(node.config.stateDir, 0)
    server.verify(node.config.replayCheckMs, node.logger)
    if (this.#position >= flushed) return false
    const limit = (this.#position || (await server.replayed())) + LAG_BYTES
    const read = (position: number): Promise<Buffer> =>
      position < Math.min(limit, flushed) ? this.#read({ log, timeline, position }) : Promise.resolve(Buffer.alloc(0))
    try {
      this.#position = await server.applyLog(read, signal)
    } catch (error) {
      if (!(await server.isPaused())) throw error
      // The operator has raised a limit, such as max_connections. The next start takes the new value.
      await this.#forget()!.stop()
      return true
    }
    const hasMore = this.#position >= limit
    if (!hasMore && this.#position < newest.start.position)
      throw new AdminError('the mirror lacks a part of the log that the standby needs')
    this.#noteLag(flushed - this.#position)
    return hasMore
  }

  #noteLag(lagBytes: number): void {
    const why = this.#whyNotConvertible
    const copies = why === '' ? '' : `must copy all rows in a restore without --data-folders: ${why}`
    const isReady = lagBytes <= LAG_BYTES
    this.#state = { isReady, problem: isReady ? copies : `has a standby that is ${formatBytes(lagBytes)} behind` }
    if (isReady) this.#failures = 0
  }

  /** This node's drives lack the log from the times when it was no member. */
  async #read(from: LogPlace): Promise<Buffer> {
    const { node, logs } = this.#parts
    const { regional } = logs
    let bytes = await node.native.readWal(from)
    for (const nodeId of regional.state?.roster.members ?? [])
      if (bytes.length === 0 && nodeId !== node.nodeId && regional.isLive(nodeId))
        bytes = (await node.calls.callEach([nodeId], READ_FROM_PEER, from)).get(nodeId) ?? bytes
    return bytes
  }

  async #remove(): Promise<void> {
    await this.#forget()?.remove()
    await removeStandby(this.#parts.node.config.stateDir)
  }

  #forget(): ReplayingStandby | null {
    const server = this.#server
    this.#server = null
    this.#state = NONE
    this.#position = 0
    return server
  }
}

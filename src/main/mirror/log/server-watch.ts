/**
 * Drives the state machine (machine.ts) for one Postgres server: looks at the server again and again, and does what the
 * machine decides.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client, ClientConfig } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { Side } from '../../metadata/transfer/tables.ts'
import { DatabaseClient } from '../../postgres/client.ts'
import { withClient } from '../../postgres/connection.ts'
import { pauseAmong } from '../../tasks/background.ts'
import { newestOf, originOf, type StoredBackup } from '../backups/stored-backups.ts'
import type { MirrorHost } from '../host.ts'
import type { DatabasePlace } from '../place/database-place.ts'
import type { Action } from './actions.ts'
import type { ClusterPlan, KeeperLook } from './keeper.ts'
import { leaseClockMs } from './lease-clock.ts'
import { MirrorMachine } from './machine.ts'
import { mirrorSize, receiverName } from './quorum.ts'
import { Receiver } from './receiver.ts'
import type { Roster, ServerState } from './roster.ts'
import { changeRoster, isWritingLog, readRoster, readState, withCommit, writeReport } from './roster-table.ts'
import { loginOf, readFacts, type Login, type ServerFacts } from './server-facts.ts'
import { applySetting, dropSlots, KEEPER_LOCK } from './standby-setting.ts'

export interface ServerWatchOptions {
  node: MirrorHost
  side: Side
  server: ClientConfig
  place: Pick<DatabasePlace, 'current' | 'isFenced'>
  /** The node that runs the server, if it is the embedded Postgres. */
  host(): NodeId | null
  /** null until the node has found its peers. */
  plan(): ClusterPlan | null
  own(roster: Roster): KeeperLook['own']
  isHandingOver(): boolean
  /** Tells a node that the roster has changed. Resolves with whether it can receive the log. */
  wake(nodeId: NodeId): Promise<boolean>
  /** The names of both databases. */
  databases: string[]
  /** Called at each look, when `facts` are those of the server at this connection. */
  connected(client: Client): Promise<void>
  /** Whether this node must leave the server to somebody else, although it allows the mirror. */
  isOthers(state: ServerState): boolean
  /** The number of the server's log. */
  logOf(facts: ServerFacts, roster: Roster): number
  /** Whether a restore has replaced the server. */
  isReplaced(log: number, roster: Roster): boolean
  /** The backups that this node's drives list, and the digest of the roster's list that they include. */
  noted(): { backups: readonly StoredBackup[]; digest: string }
  /** How many drives hold the log while this node is alone with the embedded Postgres. null if that is not known. */
  loneCopies(): number | null
  /** Called after each look at a mirrored server. */
  seen(state: ServerState): void
}

/** The pauses between two looks. */
const PAUSE_MS = { busy: 100, keeper: 500, member: 1500, failed: 500, other: 5000, unmirrored: 60_000 }
const FACTS_MS = 60_000
const QUERY_TIMEOUT_MS = 3000
/** Postgres ends a keeper's connection that is idle for this long, so that another node gets the lock. */
const KEEPER_TIMEOUT_MS = 2000
const LEAVE_MS = 4000
/** How often a node whose receiver fails asks for the server's certificate. */
const LOGIN_MS = 1000

interface Connection {
  client: Client
  login: Login
  /** When the facts and the login were last read. */
  factsMs: number
  loginMs: number
}

const ignore = (): void => {}

export const withTimeouts = (server: ClientConfig): ClientConfig => ({
  ...server,
  connectionTimeoutMillis: QUERY_TIMEOUT_MS,
  query_timeout: QUERY_TIMEOUT_MS,
})

export class ServerWatch {
  readonly side: Side
  readonly server: ClientConfig
  readonly machine: MirrorMachine
  readonly receiver: Receiver
  /** null until the server has answered. */
  facts: ServerFacts | null = null
  /** The roster's list of backups. */
  backups: readonly StoredBackup[] = []
  /** The other region that mirrors the server, if there is one. */
  mirroredBy: string | null = null
  /** Why the last look has failed, or ''. */
  failure = 'it was not asked yet'
  isKeeper = false
  lookedMs = Number.NEGATIVE_INFINITY
  /** When the server has last answered. A look does not count while the disk of this node's own Postgres hangs. */
  workedMs = Number.NEGATIVE_INFINITY
  readonly #options: ServerWatchOptions
  #connection: Connection | null = null
  #turn: Promise<void> = Promise.resolve()
  #timer: NodeJS.Timeout | null = null
  #committing: Promise<void> = Promise.resolve()
  /** An obstacle that the server has had since the last `forgetObstacle`, or ''. */
  #seenObstacle = ''
  #phase: 'running' | 'leaving' | 'stopped' = 'running'

  constructor(options: ServerWatchOptions) {
    this.side = options.side
    this.server = options.server
    this.#options = options
    this.receiver = new Receiver(options.node.native, () => options.place.isFenced)
    this.machine = new MirrorMachine({ self: options.node.nodeId, host: options.host })
  }

  /** The last look at the server, or null if this region does not mirror it. */
  get state(): ServerState | null {
    return this.machine.state
  }

  /** The number of the server's log. Use it only while `state` is set. */
  get log(): number {
    return this.#options.logOf(this.facts!, this.state!.roster)
  }

  /** Why the server's log may have parts that a restore cannot replay, or ''. The cause may be gone. */
  get seenObstacle(): string {
    return this.#seenObstacle
  }

  /** Call this when the backups that exist are marked as defective. */
  forgetObstacle(): void {
    this.#seenObstacle = this.#options.host() === null ? this.facts!.obstacle : ''
  }

  get isReplaced(): boolean {
    return this.state !== null && this.#options.isReplaced(this.log, this.state.roster)
  }

  /** Why this node can receive no log at all, or ''. */
  get whyUnable(): string {
    const { config, drives } = this.#options.node
    if (config.metadataCopies === 0) return 'ANVIL_METADATA_COPIES is 0'
    return drives.open().length === 0 ? 'none of its drives is open' : ''
  }

  /** Whether this node would receive the log if the roster named it. */
  get canReceive(): boolean {
    const isAble = this.whyUnable === '' && this.#options.node.cluster.lockedBy === null
    return isAble && this.state !== null && !this.isReplaced && this.#phase === 'running'
  }

  isLive(nodeId: NodeId): boolean {
    return this.machine.isLive(nodeId)
  }

  /** The members that commits are waiting for. Empty if enough receivers confirm them. */
  get awaited(): NodeId[] {
    return this.machine.awaited
  }

  /** Looks at the server now, and then again and again. It does not fail: `failure` has the reason. */
  look(): Promise<void> {
    return (this.#turn = this.#turn.then(async () => {
      if (this.#timer !== null) clearTimeout(this.#timer)
      if (this.#phase === 'stopped') return
      try {
        const flushed = this.state?.flushed
        await this.#look()
        if (this.state?.flushed !== flushed || !(await this.#isStuckWriting())) this.workedMs = performance.now()
        this.failure = ''
      } catch (error) {
        this.failure = (error as Error).message
        this.#disconnect()
        this.receiver.status()
      }
      this.lookedMs = performance.now()
      const pauseMs = this.#pauseMs()
      if (pauseMs >= PAUSE_MS.other) this.#disconnect()
      this.#timer = setTimeout(() => void this.look(), pauseMs).unref()
    }))
  }

  /**
   * If this node is the keeper and commits wait, lets them go on without the receivers that are away. Returns those.
   * @param needed the running nodes that may have a reason to confirm nothing, such as a newer log
   */
  async resume(needed: readonly NodeId[]): Promise<NodeId[]> {
    await this.look()
    const silent = this.isKeeper ? this.awaited.find((nodeId) => needed.includes(nodeId)) : undefined
    if (silent !== undefined)
      throw new AdminError(
        `${this.#options.node.calls.nameOf(silent)} runs, but confirms no commits. Its status says why: mend it, or stop it`,
      )
    const mine = this.#turn.then(() => (this.isKeeper && this.awaited.length > 0 ? this.#resume() : []))
    this.#turn = mine.then(ignore, ignore) // The caller gets the result.
    return mine
  }

  /** Stops receiving and keeping while the node is locked. Call it after the lock is stored. */
  async fence(): Promise<void> {
    await this.#turn
    this.#disconnect()
    await this.receiver.stop()
  }

  /** Makes commits stop waiting for this node, if the server answers. Then stops. */
  async leave(): Promise<void> {
    if (this.#phase !== 'running') return
    this.#phase = 'leaving'
    this.machine.leave()
    const mustWait = (): boolean => this.failure === '' && this.machine.shouldStay
    const deadlineMs = performance.now() + LEAVE_MS
    if (this.state !== null && this.failure === '') await this.look()
    while (mustWait() && performance.now() < deadlineMs) await sleep(PAUSE_MS.busy / 2)
    await this.stop()
  }

  async stop(): Promise<void> {
    this.#phase = 'stopped'
    this.#disconnect()
    await this.fence()
    if (this.#timer !== null) clearTimeout(this.#timer)
  }

  async #look(): Promise<void> {
    const { node, side, host, connected, isOthers, seen } = this.#options
    const connection = await this.#connect()
    const { client } = connection
    const facts = this.facts!
    await connected(client)
    const isMirrored = facts.hasRoster && (facts.isAllowed || host() !== null)
    const state = isMirrored ? await readState(client, side, this.state?.backupsDigest ?? '') : null
    if (state === null || isOthers(state)) {
      const region = state?.roster.region ?? null
      this.mirroredBy = region === node.config.region ? null : region
      this.machine.forget()
      // If the tables were dropped, commits still wait for this node, also those that bring the tables back.
      if (!facts.hasRoster) return
      await this.receiver.stop()
      // A server that the operator has taken over has no keeper.
      return host() === null && !isMirrored ? dropSlots(client, [receiverName(node.nodeId, null)]) : undefined
    }
    if (state.settingsLoaded !== facts.settingsLoaded) connection.factsMs = Number.NEGATIVE_INFINITY
    if (host() === null) this.#seenObstacle ||= facts.obstacle
    this.backups = state.backups ?? this.backups
    const { place, isReplaced, logOf, own, isHandingOver } = this.#options
    const isFenced =
      isReplaced(logOf(facts, state.roster), state.roster) || node.cluster.lockedBy !== null || place.isFenced
    // `seen` reads the state through this watch.
    this.machine.state = state
    if (!isFenced) seen(state)
    const actions = this.machine.see({
      state,
      place: place.current,
      nowMs: leaseClockMs(),
      plan: this.#plan(),
      own: own(state.roster),
      isHandingOver: isHandingOver(),
      isFenced,
      isKeeper: this.isKeeper,
      isManaged: facts.isManaged,
      mayAlter: facts.mayAlter,
      keepsLog: node.config.metadataCopies !== 0,
    })
    for (const action of actions) {
      if (action.kind !== 'lock') await this.#do(action, connection)
      // The last keeper may have changed the server since this look, so a new keeper looks again.
      else if (await this.#becomesKeeper(client)) return this.#look()
    }
    if (!isFenced) this.#report()
  }

  /** Call this if the log has not grown since the last look. */
  async #isStuckWriting(): Promise<boolean> {
    const { node, place, host } = this.#options
    const client = this.#connection?.client
    return host() === node.nodeId && place.current.group !== undefined && client !== undefined && isWritingLog(client)
  }

  async #do(action: Exclude<Action, { kind: 'lock' }>, connection: Connection): Promise<void> {
    switch (action.kind) {
      case 'set-standbys':
        return applySetting(connection.client, action.setting, this.#options.host() !== null)
      case 'drop-slots':
        return dropSlots(connection.client, action.slots)
      case 'change-roster':
        this.#committing = this.#changeRoster(action.version, action.change)
        return
      case 'receive':
        return this.#receive(action.isAlone, connection)
      case 'stop-receiving':
        return this.receiver.stop()
    }
  }

  /** An operator's server that is unsuitable gets no mirror. */
  #plan(): ClusterPlan | null {
    const plan = this.#options.plan()
    const isUnsuitable = this.#options.host() === null && this.facts!.obstacle !== ''
    return plan !== null && isUnsuitable ? { ...plan, size: mirrorSize([], null, 0) } : plan
  }

  async #changeRoster(version: number, change: Partial<Roster>): Promise<void> {
    const { side, server, node, wake } = this.#options
    const { keeper } = this.machine
    const isConfirmed = await withCommit(server, (client) => changeRoster(client, side, version, change)).catch(
      (error: unknown) => {
        node.logger.debug({ err: error }, 'the roster of the mirror was not changed, trying again')
        return false
      },
    )
    if (isConfirmed && change.members !== undefined)
      node.logger.info({ database: side, members: change.members }, 'other nodes receive the log of the metadata now')
    for (const nodeId of keeper.rosterChanged(isConfirmed, leaseClockMs()))
      void wake(nodeId).then((canReceive) => canReceive || keeper.declined(nodeId))
  }

  async #resume(): Promise<NodeId[]> {
    const { side, server, host } = this.#options
    const { setting, change, dropped } = this.machine.keeper.resumption(this.state!)
    await applySetting(this.#connection!.client, setting, host() !== null)
    await this.#committing
    await withCommit(server, async (client) =>
      changeRoster(client, side, (await readRoster(client, side)).version, change),
    )
    return dropped
  }

  async #connect(): Promise<Connection> {
    const { server, side, databases } = this.#options
    if (this.#connection === null) {
      const client = new DatabaseClient(withTimeouts(server))
      await client.connect()
      const login = loginOf(client, server.enableChannelBinding === true)
      this.#connection = { client, login, factsMs: Number.NEGATIVE_INFINITY, loginMs: performance.now() }
    }
    const connection = this.#connection
    if (performance.now() - connection.factsMs > FACTS_MS) {
      this.facts = await readFacts(connection.client, side, { url: server.connectionString ?? '', databases })
      connection.factsMs = performance.now()
    }
    return connection
  }

  /**
   * An open connection outlives a renewal of the server's certificate. A new one checks the present certificate as the
   * URL demands. The next look gives it to the receiver.
   */
  async #renewLogin(connection: Connection): Promise<void> {
    const { server, node } = this.#options
    if (performance.now() - connection.loginMs < LOGIN_MS) return
    connection.loginMs = Number.POSITIVE_INFINITY
    try {
      connection.login = await withClient(withTimeouts(server), (client) =>
        Promise.resolve(loginOf(client, server.enableChannelBinding === true)),
      )
    } catch (error) {
      node.logger.debug({ err: error }, 'the receiver of the mirror keeps its login, because a new connection fails')
    }
    connection.loginMs = performance.now()
  }

  #disconnect(): void {
    const client = this.#connection?.client
    this.#connection = null
    this.isKeeper = false
    void client?.end().catch(() => {}) // The connection may be lost already.
  }

  async #becomesKeeper(client: Client): Promise<boolean> {
    const { node, host } = this.#options
    const isHost = host() === node.nodeId
    const { rows } = await client.query<{ got: boolean }>(`SELECT pg_try_advisory_lock(${KEEPER_LOCK}) AS got`)
    if (!rows[0]!.got) return false
    if (!isHost) await client.query(`SET idle_session_timeout = ${KEEPER_TIMEOUT_MS}`)
    return (this.isKeeper = true)
  }

  async #receive(isAlone: boolean, connection: Connection): Promise<void> {
    const { node, host, noted, loneCopies } = this.#options
    const { native, nodeId, drives } = node
    const { roster, timeline } = this.state!
    if (host() === null && this.receiver.isFailing) void this.#renewLogin(connection)
    const copies = (isAlone ? loneCopies() : null) ?? roster.drives_per_host
    const { log } = this
    native.setWalDrives(log, drives.candidates(log, this.receiver.status()?.copies ?? [], copies), copies, isAlone)
    const newest = newestOf(noted().backups, log)
    // Within an epoch, only an operator begins a new timeline, as by promoting a standby. That one may lack commits.
    const mayBePromoted = host() === null && newest !== undefined && originOf(newest).epoch === roster.epoch
    await this.receiver.run({
      ...connection.login,
      log,
      slot: receiverName(nodeId, host()),
      expected: { systemId: this.facts!.systemId, timeline },
      backup: newest?.start,
      continuesTimeline: mayBePromoted ? newest.start.timeline : undefined,
    })
  }

  #report(): void {
    const { node, server, side, noted } = this.#options
    const report = this.machine.report({ since: this.receiver.since, backups: noted().digest })
    if (report === null) return
    withCommit(server, (client) => writeReport(client, side, node.nodeId, report))
      .catch((error: unknown) => node.logger.debug({ err: error }, 'a report of the mirror was not stored'))
      .finally(() => this.machine.reported())
  }

  #pauseMs(): number {
    const nodes = this.#options.node.cluster.nodeIds.length + 1
    const isNeeded = this.machine.isNamed || this.#options.host() === this.#options.node.nodeId
    if (this.state === null && !isNeeded) {
      const isUnknown = this.facts === null && this.#options.node.cluster.content?.isMirrored === true
      if (!isUnknown && this.#options.host() === null) return pauseAmong(10 * nodes, PAUSE_MS.unmirrored)
    }
    if (this.failure !== '') return pauseAmong(nodes, PAUSE_MS.failed)
    if (this.machine.isBusy || this.#phase === 'leaving') return PAUSE_MS.busy
    if (this.isKeeper) return PAUSE_MS.keeper
    return isNeeded ? PAUSE_MS.member : pauseAmong(nodes, PAUSE_MS.other)
  }
}

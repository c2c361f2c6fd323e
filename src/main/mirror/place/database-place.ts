/**
 * Where this node's metadata is, and the way there. The embedded Postgres of a cluster runs on one node. All others have
 * a tunnel to it, at the path where their own Postgres would listen. So no thread needs to know which node that is.
 */
import type { ClientConfig } from 'pg'
import type { NodeId } from '../../../shared/ids.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import { isOverridden, namedServers } from '../../config/kept-settings.ts'
import { isLater, readPlace, serversOf, writePlace, type Place } from '../../config/metadata-place.ts'
import { forgetExternalDatabases, refuseEmbeddedAfterMove } from '../../directory/external-databases.ts'
import { clientConfigOfUrl } from '../../postgres/connection.ts'
import { postgresAccount } from '../../postgres/embedded/account.ts'
import { hasDatabase, retireDatabase, supersedeDatabase } from '../../postgres/embedded/data-folder.ts'
import { makeFolders, postgresLayout, socketPath } from '../../postgres/embedded/layout.ts'
import {
  EMBEDDED_DATABASES,
  embeddedClientConfig,
  startEmbeddedPostgres,
  type EmbeddedPostgres,
} from '../../postgres/embedded/supervisor.ts'
import { isFencedFrom, succeeds } from '../failover/rules.ts'
import type { MirrorHost } from '../host.ts'
import { PRIMARY_LEASE_MS } from '../log/primary-lease.ts'
import { installPendingDatabase, removeIncoming } from './incoming.ts'

export class DatabasePlace {
  readonly servers: { global: ClientConfig; regional: ClientConfig }
  /** The embedded Postgres, while this node runs it. */
  embedded: EmbeddedPostgres | null = null
  /** Whether the operator has set other servers than those of `current`. The place is then told to nobody. */
  readonly isOverridden: boolean
  /** Whether this process has stored a place that only a new process can use. It then serves and confirms nothing. */
  isOutdated = false
  /** Called before the process starts again, when the metadata has moved to the operator's servers. */
  onMoved: () => Promise<void> = () => Promise.resolve()
  /** Called before the process starts again, whatever the reason. */
  beforeRestart: () => Promise<void> = () => Promise.resolve()
  /** Called when the node has gone over to the place of a handover or a failover. */
  onChanged: () => void = () => {}
  readonly #node: MirrorHost
  readonly #restart: () => void
  #current: Place
  /** The place that the tunnel or the own Postgres was opened for. */
  #opened: Place
  /** Whether a failover has replaced this node's database, and is known to have all its acknowledged commits. */
  #isSuperseded = false
  #hasMoved = false
  #isOpen = false
  #isOffered = false
  #tunnelTo = ''
  #turn: Promise<unknown> = Promise.resolve()

  /** @param restart starts this process again, at once */
  constructor(node: MirrorHost, restart: () => void) {
    const { stateDir, globalDatabaseUrl, regionalDatabaseUrl } = node.config
    this.#node = node
    this.#restart = restart
    const kept = readPlace(stateDir)
    const host = globalDatabaseUrl === null ? node.nodeId : null
    this.isOverridden = kept !== null && isOverridden(kept, process.env)
    this.#opened = this.#current = kept?.place ?? { epoch: 0, turn: 0, host, urls: null, replacedLogs: [] }
    this.servers =
      globalDatabaseUrl !== null && regionalDatabaseUrl !== null
        ? { global: clientConfigOfUrl(globalDatabaseUrl), regional: clientConfigOfUrl(regionalDatabaseUrl) }
        : {
            global: embeddedClientConfig(stateDir, EMBEDDED_DATABASES.global),
            regional: embeddedClientConfig(stateDir, EMBEDDED_DATABASES.regional),
          }
    node.gate.needsPrimaryLease = this.host !== null && this.#current.isLeased === true
    node.cluster.on('change', () => this.#followAddresses())
  }

  get current(): Place {
    return this.#current
  }

  /** The node that runs the embedded Postgres, or null if this node uses the operator's servers. */
  get host(): NodeId | null {
    const { config, nodeId } = this.#node
    return config.globalDatabaseUrl === null ? (this.#current.host ?? nodeId) : null
  }

  /** Whether a failover has fenced this node from the database that it reaches now (rule `one-term`). */
  get isFenced(): boolean {
    const reached = this.#opened.host === this.#current.host ? this.#current : this.#opened
    return this.host !== null && isFencedFrom(reached, this.#node.cluster.fence)
  }

  /** Whether this node should run the database of its cluster, but has none. */
  get isLost(): boolean {
    const { nodeId, cluster, config } = this.#node
    return this.host === nodeId && this.embedded === null && cluster.content !== null && !hasDatabase(config.stateDir)
  }

  /** Starts the embedded Postgres or the tunnel to it. A tunnel needs the shard plane. */
  open(signal?: AbortSignal): Promise<void> {
    return this.#inTurn(() => this.#open(signal))
  }

  /** Lets other nodes use this node's Postgres, if it runs one. Call it when the shard plane runs. */
  offer(): void {
    if (this.embedded === null || this.#node.cluster.content === null) return
    this.#node.native.offerPostgres(this.embedded.socket)
    this.#isOffered = true
  }

  /** Stops the embedded Postgres of this node. The tunnel ends with the shard plane. */
  close(): Promise<void> {
    return this.#inTurn(() => this.#stop())
  }

  /** Stores the place, if it is later than the present one. The place of a restore ends its lock. */
  keep(place: Place): boolean {
    const { config, cluster, gate } = this.#node
    if (!isLater(place, this.#current)) return false
    const named = namedServers(process.env)
    const isNamed = place.urls !== null && named === serversOf(place.urls)
    writePlace(config.stateDir, { place, replaces: isNamed ? null : named })
    if (place.host !== null) forgetExternalDatabases(config.stateDir)
    const isRestore = place.epoch > this.#current.epoch
    this.#hasMoved = !isRestore && place.host === null
    this.isOutdated ||= isRestore || this.#hasMoved || this.host === null
    if (isRestore || this.#current.host === this.#node.nodeId) this.#isSuperseded = succeeds(place, this.#current)
    // There is no failover before every node has stored this, so the first lease needs no grants.
    if (place.isLeased === true && this.#current.isLeased !== true && place.group === undefined)
      gate.primaryLeaseRenewed({ monotonicMs: monotonicMs(), wallMs: Date.now() }, PRIMARY_LEASE_MS)
    this.#current = place
    gate.needsPrimaryLease = this.host !== null && place.isLeased === true
    if (this.isOutdated) gate.mode = 'locked'
    if (isRestore) cluster.update({ lockedBy: null, rosters: {} })
    return true
  }

  /**
   * Goes over to a later place. After a handover or a failover, the node goes on. After a restore or a move to
   * other servers, its caches and connections are of no use, so it starts again.
   */
  async adopt(place: Place): Promise<void> {
    const { host } = this.#current
    if (!this.keep(place)) return
    if (this.isOutdated) return this.restart()
    if (!this.#isOpen) return
    if (place.host !== host) await this.whileStopped(() => Promise.resolve())
    this.onChanged()
  }

  /** Starts the process again, so that it uses the stored place. */
  async restart(): Promise<void> {
    const { epoch, host } = this.#current
    const { logger } = this.#node
    logger.warn({ epoch, host }, 'the metadata has a new place, so this node starts again')
    if (this.#hasMoved)
      await this.onMoved().catch((error: unknown) => logger.warn({ err: error }, 'the old mirror stays on the drives'))
    await this.beforeRestart().catch((error: unknown) =>
      logger.warn({ err: error }, 'the standby did not stop cleanly'),
    )
    await this.close().catch((error: unknown) => logger.warn({ err: error }, 'Postgres did not stop cleanly'))
    this.#restart()
  }

  /** Call this when a lock has begun or ended. The embedded Postgres does not run while another node restores. */
  followLock(): Promise<void> {
    return this.#inTurn(async () => {
      const isHost = this.#isOpen && this.host === this.#node.nodeId && !this.isOutdated
      if (isHost && this.#isLockedByOther === (this.embedded !== null)) await this.#reopen(() => Promise.resolve())
    })
  }

  /** Runs `work` while this node has neither Postgres nor a tunnel. Then opens whichever the place asks for. */
  whileStopped<T>(work: () => Promise<T>): Promise<T> {
    return this.#inTurn(() => this.#reopen(work))
  }

  async #reopen<T>(work: () => Promise<T>): Promise<T> {
    const { native } = this.#node
    if (this.#isOffered) native.offerPostgres(null)
    if (this.#tunnelTo !== '') native.closeTunnel()
    this.#tunnelTo = ''
    await this.#stop()
    try {
      return await work()
    } finally {
      await this.#open()
      this.offer()
    }
  }

  get #isLockedByOther(): boolean {
    const { cluster, nodeId } = this.#node
    return cluster.lockedBy !== null && cluster.lockedBy !== nodeId
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const mine = this.#turn.then(work)
    this.#turn = mine.catch(() => {}) // The caller gets the error, and the next change must still run.
    return mine
  }

  async #open(signal?: AbortSignal): Promise<void> {
    const { config, nodeId, logger, gate } = this.#node
    const { stateDir, databaseConnections } = config
    for (let cleared: Place | null = null; cleared !== this.#current;) await this.#clearFor((cleared = this.#current))
    this.#opened = this.#current
    this.#isOpen = true
    if (this.host === null) return
    refuseEmbeddedAfterMove(stateDir)
    gate.room = this.host === nodeId ? 'here' : 'enough'
    if (this.host !== nodeId) return this.#followAddresses()
    await installPendingDatabase(stateDir)
    if (this.isLost || this.#isLockedByOther) return
    removeIncoming(stateDir)
    this.embedded = await startEmbeddedPostgres({ stateDir, logger, connections: databaseConnections.total, signal })
  }

  /** Puts this node's database aside, if the place has another one. */
  async #clearFor({ host, urls }: Place): Promise<void> {
    const { config, nodeId, logger } = this.#node
    const isElsewhere = !this.isOverridden && (host === null ? urls !== null : host !== nodeId)
    if (!isElsewhere || !hasDatabase(config.stateDir)) return
    if (this.#isSuperseded && host !== null) {
      logger.warn({ host }, 'a failover has moved the database to another node')
      return supersedeDatabase(config.stateDir)
    }
    const folder = await retireDatabase(config.stateDir)
    logger.warn({ folder }, 'the metadata is elsewhere now. Delete the old database when you have seen your objects')
  }

  async #stop(): Promise<void> {
    this.#isOpen = false
    await (this.#isSuperseded && this.host !== this.#node.nodeId ? this.embedded?.abandon() : this.embedded?.stop())
    this.embedded = null
  }

  #followAddresses(): void {
    const { config, native, nodeId, calls } = this.#node
    const { host } = this
    if (!this.#isOpen || host === null || host === nodeId) return
    const peer = calls.peer(host)
    if (JSON.stringify(peer) === this.#tunnelTo) return
    const layout = postgresLayout(config.stateDir)
    makeFolders(layout, postgresAccount(layout.data))
    native.openTunnel(socketPath(layout.socketDir), peer)
    this.#tunnelTo = JSON.stringify(peer)
  }
}

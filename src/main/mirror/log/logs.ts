/**
 * This node's part in mirroring the logs of the region's servers. In a cluster, it runs before the node uses a database,
 * because no commit may end without it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientConfig } from 'pg'
import { parseDatabaseUrl } from '../../../shared/database-url.ts'
import type { DeploymentId, NodeId } from '../../../shared/ids.ts'
import { callKind } from '../../cluster/calls.ts'
import type { Side } from '../../metadata/transfer/tables.ts'
import { describe } from '../../postgres/connection.ts'
import { isShortOfRoom } from '../../postgres/embedded/room.ts'
import { BackupList } from '../backups/backup-list.ts'
import type { StoredBackup } from '../backups/stored-backups.ts'
import type { MirrorHost } from '../host.ts'
import type { DatabasePlace } from '../place/database-place.ts'
import type { ClusterPlan } from './keeper.ts'
import { setsOf, type ServerState } from './roster.ts'
import { withCommit, writeBackups } from './roster-table.ts'
import { logOfSystem } from './server-facts.ts'
import { ServerPair } from './server-pair.ts'
import { ServerWatch } from './server-watch.ts'

/** Makes a node look at the rosters. The answer says whether it can receive the log of that server. */
const WAKE = callKind<Side, boolean>('mirror/wake', 8000)

/** A part of the addon's error for a server whose log is not the one on the drives. */
const DIVERGED = 'a log that the server does not have'

const POLL_MS = 100
/** A start that waits says why after this time, and then again and again. */
const FIRST_NOTICE_MS = 3000
const NOTICE_MS = 30_000

/** What the node knows only when it has a database and peers. */
export interface LateKnowledge {
  deploymentId: DeploymentId
  plan(): ClusterPlan | null
  loneCopies(): number
}

export class MirrorLogs {
  readonly regional: ServerWatch
  /** Its `state` stays null if the regional server has the global database, too. */
  readonly global: ServerWatch
  readonly list: BackupList
  readonly databases: { global: string; regional: string }
  late: LateKnowledge | null = null
  /** False while this node is alone with the embedded Postgres, and has never invited another one. */
  isWatching = false
  isHandingOver = false
  /** Why this node's last attempt at a failover has had no result, or ''. */
  failoverFailure = ''
  /** Whether a standby is expected to take the database over now. */
  isFailoverDue: () => boolean = () => false
  readonly #node: MirrorHost
  readonly #place: DatabasePlace
  readonly #pair: ServerPair

  constructor(node: MirrorHost, place: DatabasePlace) {
    this.#node = node
    this.#place = place
    const { global, regional } = place.servers
    this.databases = { global: databaseName(global), regional: databaseName(regional) }
    this.regional = this.#watch('regional', regional)
    this.global = this.#watch('global', global)
    this.#pair = new ServerPair(this.regional, this.global)
    this.list = new BackupList({
      ...node,
      drives: node.drives.walDrives,
      logs: () => this.mirrored.map(({ log }) => log),
      roster: () =>
        this.regional.state === null ? null : { backups: this.regional.backups, replace: (all) => this.#publish(all) },
    })
    node.calls.handle(WAKE, async (side) => {
      if (this.isWatching) await this.look()
      return this[side].canReceive
    })
    node.cluster.on('change', () => this.#setGate())
    this.#setGate()
  }

  /** The servers that this region mirrors. */
  get mirrored(): ServerWatch[] {
    return [this.regional, this.global].filter(({ state }) => state !== null)
  }

  /** Whether the regional server has the global database, too. */
  get isOneServer(): boolean {
    return this.#place.host !== null || this.#pair.isOneServer()
  }

  /** Starts to watch the servers, or looks at them again now. */
  async look(): Promise<void> {
    if (!this.isWatching) this.list.stored = this.list.merged()
    this.isWatching = true
    const wasMirrored = this.regional.state !== null
    // The global server is mirrored only beside the regional one, so that one is asked first.
    const regional = this.regional.look()
    if (!wasMirrored) await regional
    await Promise.all([regional, this.#place.host === null ? this.global.look() : null])
    const isKnown = ({ failure, facts }: ServerWatch): boolean => failure === '' && facts!.hasRoster
    if (this.mirrored.length === 0 && isKnown(this.regional) && isKnown(this.global))
      this.#node.cluster.update({ isMirrored: false })
  }

  /** Why this node cannot use its databases now, as far as the mirror knows. Otherwise ''. */
  get obstacle(): string {
    const { cluster, calls, drives } = this.#node
    if (cluster.lockedBy !== null)
      return (
        `a restore of the metadata has begun on ${calls.nameOf(cluster.lockedBy)}. ` +
        'If it has ended early, run `anvil admin metadata restore` there again. ' +
        'If that host is off, run it here with --missing-hosts-are-off'
      )
    if (this.#place.isOutdated) return 'the metadata has a new place, and this node starts again'
    if (this.#place.isLost)
      return 'the database of this node is gone: run `anvil admin metadata restore` on any host of the cluster'
    for (const watch of [this.regional, ...this.mirrored]) {
      const name = this.#place.host === null ? `the database ${describe(watch.server)}` : 'the database'
      const { failure, state, awaited } = watch
      if (failure !== '') return `${name} does not answer (${failure}). ${this.#adviceOnLoss()}`
      if (this.#place.isFenced)
        return (
          `a failover has begun on ${calls.nameOf(cluster.fence!.by)}, and may have succeeded there. Start the hosts that are off. ` +
          'Only if they are gone for good, run `anvil admin metadata resume --missing-hosts-are-off`'
        )
      if (!watch.facts!.hasRoster && cluster.content?.isMirrored === true && drives.open().length > 0)
        return `${name} is empty. Run \`anvil admin metadata restore\`, or correct its URL`
      if (watch.isReplaced) return `a restore has replaced ${name}: name the new servers in the settings of this node`
      if (state?.roster.moved_to != null) return `the metadata has moved from ${name} to ${state.roster.moved_to}`
      if (state?.isReadOnly === true)
        return `${name} is read-only. If a move of the metadata has ended early, run \`anvil admin metadata move --cancel\``
      const own = watch.whyUnable || (watch.receiver.status()?.error ?? '')
      if (own.includes(DIVERGED))
        return (
          `${name} is older than its mirror: was it put back from a snapshot, or is it a standby that lacked commits? ` +
          `${this.#place.host === null ? 'Stop its server' : 'Stop its node, move the folder `postgres` of its state away'}, ` +
          'and run `anvil admin metadata restore`'
        )
      if (awaited.length > 0)
        return (
          `${name} waits for ${awaited.map((nodeId) => calls.nameOf(nodeId)).join(', ')} to confirm its commits` +
          `${own === '' ? '' : ` (this node: ${own})`}. ` +
          (this.#place.current.group === undefined
            ? 'If these hosts are off'
            : 'Start these hosts, because they may have taken the database over. Only if they are gone for good') +
          ' or cannot keep a mirror, run `anvil admin metadata resume --missing-hosts-are-off`'
        )
    }
    return ''
  }

  /** Waits until there is no `obstacle`. */
  async untilUsable(signal: AbortSignal | undefined): Promise<void> {
    await this.look()
    for (let noticeMs = performance.now() + FIRST_NOTICE_MS; this.obstacle !== '';) {
      if (performance.now() > noticeMs) {
        this.#node.logger.warn({}, `this node waits: ${this.obstacle}`)
        noticeMs = performance.now() + NOTICE_MS
      }
      await sleep(POLL_MS, undefined, { signal })
      // A node that is no receiver looks only now and then by itself.
      if (performance.now() - this.regional.lookedMs > 5 * POLL_MS) await this.look()
    }
  }

  async each(work: (watch: ServerWatch) => Promise<void>): Promise<void> {
    await Promise.all([this.regional, this.global].map(work))
  }

  #adviceOnLoss(): string {
    const restore = 'run `anvil admin metadata restore`'
    if (this.failoverFailure !== '')
      return `There is no failover yet: ${this.failoverFailure}. If its host is lost, ${restore}`
    if (this.isFailoverDue()) return `A standby should take over now. If S3 is not back within a minute, ${restore}`
    return `If its host is lost, ${restore}`
  }

  #watch(side: Side, server: ClientConfig): ServerWatch {
    const [node, place] = [this.#node, this.#place]
    const { config, calls, nodeId, logger } = node
    return new ServerWatch({
      node,
      side,
      server,
      place,
      databases: Object.values(this.databases),
      host: () => place.host,
      isHandingOver: () => this.isHandingOver,
      plan: () => this.late?.plan() ?? null,
      loneCopies: () => this.late?.loneCopies() ?? null,
      own: (roster) => ({
        // Servers that a move or an import has filled begin with epoch 0.
        epoch: place.host === null ? Math.max(roster.epoch, place.current.epoch) : roster.epoch,
        log_id: side === 'global' ? this.#pair.globalLogId(roster) : roster.log_id,
        region: config.region,
        host: place.host,
        is_short_of_room: place.host === nodeId && isShortOfRoom(config.stateDir),
      }),
      wake: (other: NodeId) =>
        calls.call(other, WAKE, side).catch((error: unknown) => {
          logger.info({ reason: (error as Error).message }, `node ${other} cannot receive the log of the metadata`)
          return false
        }),
      connected: (client) => (side === 'global' ? this.#pair.compare(client) : Promise.resolve()),
      isOthers: (state) => side === 'global' && this.#isOthers(state),
      logOf: ({ systemId }, roster) => {
        if (place.host !== null) return roster.log_id
        return (side === 'global' && this.#pair.globalLogId(roster)) || logOfSystem(systemId)
      },
      // A roster without a region is new. Its server may be a replaced one, but its database is not.
      isReplaced: (log, { epoch, region }) =>
        place.isOutdated ||
        (region !== null && epoch < place.current.epoch && place.current.replacedLogs.includes(log)),
      noted: () => ({ backups: this.list.stored, digest: this.list.digest }),
      seen: (state) => this.#seen(side, state),
    })
  }

  #isOthers({ roster }: ServerState): boolean {
    if (this.#pair.isOneServer(roster)) return true
    // Commits that wait for this region must go on, whatever has become of its regional server.
    if (roster.region !== null) return roster.region !== this.#node.config.region
    return this.regional.state === null
  }

  #seen(side: Side, { roster, backupsDigest }: ServerState): void {
    const { cluster, gate, nodeId } = this.#node
    const { host } = this.#place
    if (this.late !== null) cluster.begin(this.late.deploymentId)
    const rosters = { ...cluster.content?.rosters, [side]: setsOf(roster) }
    // The next start must know of the mirror before any commit waits for this node. The rosters are only hints.
    if (host === null) cluster.update({ isMirrored: true })
    try {
      cluster.update({ rosters })
    } catch (error) {
      this.#node.logger.debug({ err: error }, 'the roster could not be noted in the state folder')
    }
    if (side === 'global') return
    this.list.copy(this.regional.backups, backupsDigest)
    if (host !== null && host !== nodeId) gate.room = roster.is_short_of_room ? 'short' : 'enough'
  }

  #setGate(): void {
    const { content, lockedBy } = this.#node.cluster
    const isLeased = content !== null && (content.isMirrored || this.#place.host !== null)
    this.#node.gate.mode = lockedBy !== null || this.#place.isOutdated ? 'locked' : isLeased ? 'leased' : 'open'
  }

  async #publish(backups: StoredBackup[]): Promise<void> {
    const { server, state, backups: known } = this.regional
    if (isSameList(known, backups)) return
    if ((await withCommit(server, (client) => writeBackups(client, state!.backupsDigest, backups))) === null)
      throw new Error('another node has changed the list of backups meanwhile')
    await this.regional.look()
  }
}

const databaseName = ({ connectionString, database }: ClientConfig): string =>
  parseDatabaseUrl(connectionString ?? '')?.database ?? database!

/** Postgres reorders the fields of JSON, so the texts cannot be compared. */
const isSameList = (one: readonly StoredBackup[], other: readonly StoredBackup[]): boolean => {
  const summary = (list: readonly StoredBackup[]): string =>
    list.map(({ blobs, placedMs }) => `${blobs[0]!.blobId} ${placedMs}`).join()
  return summary(one) === summary(other)
}

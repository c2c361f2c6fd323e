/** The host of the embedded Postgres chooses the nodes that keep a standby, and tells the others how those are. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { formatBytes } from '../../../shared/amounts.ts'
import type { NodeId } from '../../../shared/ids.ts'
import { MIB } from '../../../shared/limits.ts'
import { callKind } from '../../cluster/calls.ts'
import { withClient } from '../../postgres/connection.ts'
import { postgresLayout } from '../../postgres/embedded/layout.ts'
import type { MirrorParts } from '../host.ts'
import { standbyName } from '../log/quorum.ts'
import type { ServerState } from '../log/roster.ts'
import { withTimeouts } from '../log/server-watch.ts'
import { FOLLOW, type StandbyState } from './own-standby.ts'

export interface StandbyReport {
  /** The nodes that can take the database over now, the furthest first. */
  ready: NodeId[]
  /** Whether a standby is being started, or catches up. */
  isComing: boolean
  /** Why there are not as many as wanted. */
  problems: string[]
  /** Why no failover would follow the loss of the host, or ''. */
  failoverObstacle: string
  /** Set while the host does not answer, and a standby is expected to take over. */
  isFailoverDue?: boolean
}

type Judged = Omit<StandbyReport, 'failoverObstacle'>

const REPORT = callKind<null, Judged & Partial<StandbyReport>>('standby/report', 1000)

const ROUND_MS = 2000
/** A standby that has more of the log left to apply is not ready. */
export const LAG_BYTES = 64 * MIB

export class Standbys {
  readonly #parts: MirrorParts
  readonly #failoverObstacle: (ready: readonly NodeId[]) => string
  #timer: NodeJS.Timeout | undefined
  /** The answers in the last round. */
  #states = new Map<NodeId, StandbyState>()
  #round: Promise<void> | null = null
  /** The report of the database's host, if that is another node. */
  #heard: StandbyReport = unheard('the host of the database was not asked yet')

  constructor(parts: MirrorParts, failoverObstacle: (ready: readonly NodeId[]) => string) {
    this.#parts = parts
    this.#failoverObstacle = failoverObstacle
    parts.node.calls.handle(REPORT, () => this.#own())
  }

  /** Call it when the mirror has started, so that no copy for a standby delays the first backup. */
  start(): void {
    this.#timer ??= setInterval(() => void this.round(), ROUND_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** On other nodes than the database's host, it is as of the last `refresh`. */
  get report(): StandbyReport {
    const { node, place } = this.#parts
    return place.host === node.nodeId ? this.#own() : this.#heard
  }

  /** On the database's host: the nodes that can take the database over now, the furthest first. */
  get ready(): NodeId[] {
    return this.#judge().ready
  }

  async refresh(): Promise<void> {
    const { node, place, logs } = this.#parts
    if (place.host === null || place.host === node.nodeId) return
    const report = await node.calls.call(place.host, REPORT, null).catch(() => ({
      ...unheard('the host of the database has not reported any standby'),
      isFailoverDue: logs.isFailoverDue() && logs.failoverFailure === '',
    }))
    this.#heard = { failoverObstacle: `node ${place.host} runs an earlier version`, ...report }
  }

  /** Asks the chosen nodes to follow, if this node runs the database. It does not fail. */
  round(): Promise<void> {
    return (this.#round ??= this.#ask()
      .catch((error: unknown) => this.#parts.node.logger.debug({ err: error }, 'the standbys were not checked'))
      .finally(() => (this.#round = null)))
  }

  /** Ends the streams to all standbys but these. A shutdown and the removal of deleted data wait for each stream. */
  async disconnectAllBut(nodes: readonly NodeId[]): Promise<void> {
    const { state, server } = this.#parts.logs.regional
    const kept = nodes.map(standbyName)
    const others = streamsOf(state).filter((name) => name.startsWith('standby_') && !kept.includes(name))
    if (others.length === 0) return
    await withClient(withTimeouts(server), (client) =>
      client.query('SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE application_name = ANY ($1)', [
        others,
      ]),
    )
  }

  /** Standbys run on members of the roster, because those are in different zones and have room for the log. */
  async #ask(): Promise<void> {
    const { node, place, logs } = this.#parts
    const { state } = logs.regional
    if (place.embedded === null || state === null) return this.#states.clear()
    if (logs.obstacle !== '') return
    const hasOne = (nodeId: NodeId): number => Number((this.#states.get(nodeId)?.phase ?? 'unable') !== 'unable')
    const candidates = state.roster.members
      .filter((nodeId) => nodeId !== node.nodeId)
      .toSorted((a, b) => hasOne(b) - hasOne(a))
    const states = new Map<NodeId, StandbyState>()
    const settings = await readFile(join(postgresLayout(node.config.stateDir).data, 'postgresql.auto.conf'), 'utf8')
    for (const nodeId of candidates) {
      if ([...states.values()].filter(({ phase }) => phase !== 'unable').length >= node.config.standbys) break
      const request = { primaryStart: state.serverStart, settings, keepsUp: this.#lagBytes(state, nodeId) <= LAG_BYTES }
      states.set(nodeId, await node.calls.call(nodeId, FOLLOW, request).catch(unable))
    }
    this.#states = states
    if (!logs.isHandingOver) await this.disconnectAllBut(candidates)
  }

  /** How much of the log a node's standby has not applied. Infinity if it does not stream, or has stalled. */
  #lagBytes(state: ServerState, nodeId: NodeId): number {
    const name = standbyName(nodeId)
    const isLive = this.#parts.logs.regional.machine.liveness.isLive(name)
    return isLive ? state.flushed - (state.replayed[name] ?? -Infinity) : Infinity
  }

  #own(): StandbyReport {
    const judged = this.#judge()
    return { ...judged, failoverObstacle: this.#failoverObstacle(judged.ready) }
  }

  #judge(): Judged {
    const { node, place, logs } = this.#parts
    const { state } = logs.regional
    if (node.config.standbys === 0) return none('ANVIL_STANDBYS is 0')
    if (place.embedded === null || state === null || logs.obstacle !== '') return none('the database does not work')
    if (this.#states.size === 0) return none('no other host receives the log of the metadata')
    const lagOf = (nodeId: NodeId): number => this.#lagBytes(state, nodeId)
    const judged = [...this.#states].map(([nodeId, answer]) => {
      const isAway = !logs.regional.isLive(nodeId) || state.reports[nodeId]?.is_leaving === true
      return { nodeId, ...judge(answer, isAway, lagOf(nodeId)) }
    })
    const ready = judged.filter(({ problem }) => problem === '').map(({ nodeId }) => nodeId)
    const lacking = ready.length >= node.config.standbys ? [] : judged.filter(({ problem }) => problem !== '')
    return {
      ready: ready.toSorted((a, b) => lagOf(a) - lagOf(b)),
      isComing: judged.some(({ isComing }) => isComing),
      problems: lacking.map(({ nodeId, problem }) => `node ${nodeId} ${problem}`),
    }
  }
}

function judge(answer: StandbyState, isAway: boolean, lagBytes: number): { problem: string; isComing: boolean } {
  if (answer.phase === 'unable') return { problem: `has no standby: ${answer.reason}`, isComing: false }
  if (isAway) return { problem: 'is away', isComing: false }
  if (lagBytes > LAG_BYTES && lagBytes < Infinity)
    return { problem: `has a standby that is ${formatBytes(lagBytes)} behind`, isComing: true }
  if (answer.phase === 'starting' || lagBytes === Infinity)
    return { problem: 'has a standby that is starting, or has stalled', isComing: true }
  return { problem: '', isComing: false }
}

const streamsOf = (state: ServerState | null): string[] => Object.keys({ ...state?.streaming, ...state?.catchingUp })

const none = (problem: string): Judged => ({ ready: [], isComing: false, problems: [problem] })

const unheard = (problem: string): StandbyReport => ({ ...none(problem), failoverObstacle: 'no standby is known' })

const unable = (): StandbyState => ({ phase: 'unable', reason: 'it does not answer, or runs an earlier version' })

/**
 * Hands the embedded Postgres to another node, by a command or when this node stops. That node runs an ordinary standby.
 * The server shuts down, which sends all of its log to the standby and to the mirror, and the standby's files become the
 * database. The timeline stays the same, so the mirror and its backups stay valid.
 *
 * The handover counts when the old host has stored the new place. Before that, it can go on with its own database.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import { within } from '../../../shared/concurrency/timeout.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import { callKind } from '../../cluster/calls.ts'
import type { Place } from '../../config/metadata-place.ts'
import { withClient } from '../../postgres/connection.ts'
import { shutdownPosition } from '../../postgres/embedded/data-folder.ts'
import { postgresLayout } from '../../postgres/embedded/layout.ts'
import type { MirrorParts } from '../host.ts'
import { HANDOVER_SLOT } from '../log/keeper.ts'
import { withNewHost } from '../log/quorum.ts'
import { flushedPosition } from '../log/roster-table.ts'
import { dropSlots } from '../log/standby-setting.ts'
import type { OwnStandby } from '../standby/own-standby.ts'
import { keepAsStandby, type Limits } from '../standby/standby-folder.ts'
import { LIMITS } from '../standby/streaming-standby.ts'
import type { Standbys } from '../standby/standbys.ts'
import { switchOver, type PrimaryFence } from './switchover.ts'
import { CANCEL, DAY_MS, FINISH, FLUSH, PREPARE } from './takeover.ts'

/** Why the database is handed over, and how long each step may take from now on. */
interface Occasion {
  cause: 'command' | 'stop'
  leftMs(): number
}

/** How long the old host waits until the new one commits. */
const START_MS = 120_000
/** A node that stops tries another standby if one takes longer to write its pages. */
const FLUSH_AT_STOP_MS = 6000
const POLL_MS = 50
/** The size of the header of a record in the log. It has the record's checksum. */
const RECORD_HEADER_BYTES = 24

const ALREADY = 'the database is being handed over already'

const HAND_OVER = callKind<NodeId, { pauseMs: number }>('handover/begin', DAY_MS)

export class Handover {
  /** null until the node has a database. */
  journal: Journal | null = null
  isSwitching = false
  readonly #parts: MirrorParts
  readonly #standby: OwnStandby
  readonly #standbys: Standbys

  constructor(parts: MirrorParts, standby: OwnStandby, standbys: Standbys) {
    this.#parts = parts
    this.#standby = standby
    this.#standbys = standbys
    parts.node.calls.handle(HAND_OVER, (to) => this.#byCommand(to))
  }

  /** Can be called on any node. Resolves with the time for which writes have waited. @throws AdminError */
  async to(target: NodeId): Promise<{ pauseMs: number }> {
    const { node, place } = this.#parts
    if (place.host === null)
      throw new AdminError('the metadata is on your own Postgres servers, so no node runs the database')
    return node.calls.call(place.host, HAND_OVER, target)
  }

  /** Hands this node's database to a node whose standby is ready. Gives up at the deadline. @throws Error */
  async atStop(target: NodeId, deadlineMs: number): Promise<void> {
    await this.#give(target, { cause: 'stop', leftMs: () => Math.max(1, Math.round(deadlineMs - performance.now())) })
  }

  async #byCommand(target: NodeId): Promise<{ pauseMs: number }> {
    const { node, place, logs } = this.#parts
    if (target === node.nodeId)
      throw new AdminError(`node ${target} runs the database already: name another node with --to, or run this there`)
    if (!node.cluster.nodeIds.includes(target))
      throw new AdminError(`there is no node ${target}: \`anvil admin node list\` shows all of them`)
    if (logs.isHandingOver) throw new AdminError(ALREADY)
    this.#requireDatabase()
    logs.isHandingOver = true
    try {
      await this.#sql(async (client) => {
        await dropSlots(client, [HANDOVER_SLOT])
        await client.query('SELECT pg_create_physical_replication_slot($1, true)', [HANDOVER_SLOT])
      })
      await node.calls.call(target, PREPARE, null).catch((cause: Error) => {
        throw new AdminError(`node ${target} cannot take the database: ${cause.message}`, 'Refused', { cause })
      })
      return await this.#give(target, { cause: 'command', leftMs: () => DAY_MS })
    } catch (error) {
      if (place.host === node.nodeId) await node.calls.callEach([target], CANCEL, null)
      if (error instanceof AdminError) throw error
      node.logger.warn({ err: error }, 'this node cannot hand the database over')
      const message = `node ${node.nodeId} cannot hand the database over: ${(error as Error).message}`
      throw new AdminError(message, 'Refused', { cause: error })
    } finally {
      logs.isHandingOver = false
    }
  }

  #requireDatabase(): void {
    const { place, logs } = this.#parts
    if (this.isSwitching) throw new AdminError(ALREADY)
    if (place.embedded === null || logs.obstacle !== '')
      throw new AdminError(`the database cannot be handed over now: ${logs.obstacle || 'this node does not run it'}`)
  }

  async #give(target: NodeId, occasion: Occasion): Promise<{ pauseMs: number }> {
    this.#requireDatabase()
    this.isSwitching = true
    try {
      const pauseMs = await this.#switch(target, occasion, await this.#flush(target, occasion))
      this.#note(target, occasion.cause, pauseMs)
      return { pauseMs }
    } finally {
      this.isSwitching = false
    }
  }

  /** Lets both servers write their changed pages now. Otherwise, their shutdowns would do that while writes wait. */
  async #flush(target: NodeId, { cause, leftMs }: Occasion): Promise<Limits> {
    const { node, place } = this.#parts
    const checkpoint = this.#sql(async (client) => {
      await client.query('CHECKPOINT')
      return (await client.query<{ limits: Limits }>(`SELECT ${LIMITS} AS limits`)).rows[0]!.limits
    })
    const limits = await within(leftMs(), checkpoint, 'the checkpoint takes too long')
    const position = await flushedPosition(place.servers.regional)
    // A node of an earlier version does not know this call.
    if (cause === 'command') await node.calls.callEach([target], FLUSH, position)
    else await node.calls.call(target, { ...FLUSH, timeoutMs: Math.min(FLUSH_AT_STOP_MS, leftMs()) }, position)
    // The shutdown would wait for a standby that hangs. The others get the end of the log from the new primary.
    await this.#standbys.disconnectAllBut([target])
    return limits
  }

  async #switch(target: NodeId, { cause, leftMs }: Occasion, limits: Limits): Promise<number> {
    const { node, place } = this.#parts
    const { stateDir } = node.config
    const { data } = postgresLayout(stateDir)
    const before = place.current
    const next: Place = { ...before, turn: before.turn + 1, host: target }
    const shutdown: PrimaryFence = {
      requireCurrent() {
        if (node.cluster.lockedBy !== null || place.current !== before)
          throw new AdminError('a restore or a failover has begun meanwhile')
      },
      leaseLeftMs: () => 0,
    }
    const beganMs = performance.now()
    await place.whileStopped(async () => {
      const { end } = await switchOver(this.#parts, shutdown, {
        // A clean shutdown has sent all of the log to the standby.
        async catchUp() {
          const position = shutdownPosition(data)
          if (position !== null) return position
          throw new AdminError('Postgres did not shut down cleanly, so the database stays where it is')
        },
        async promote(position) {
          const settings = readFileSync(join(data, 'postgresql.auto.conf'), 'utf8').replace(
            /^synchronous_standby_names = .*$/m,
            (line) => withNewHost(line, node.nodeId, target),
          )
          const finish = { ...FINISH, timeoutMs: Math.min(FINISH.timeoutMs, leftMs()) }
          await node.calls.call(target, finish, { place: next, end: position, settings })
          return { next, end: position }
        },
      })
      await keepAsStandby(stateDir, { position: end + RECORD_HEADER_BYTES, limits, wasPrimary: cause === 'stop' })
      this.#standby.inherited()
    })
    await this.#untilCommits(target, Math.min(START_MS, leftMs()))
    return Math.round(performance.now() - beganMs)
  }

  async #untilCommits(target: NodeId, timeoutMs: number): Promise<void> {
    const { logs, news } = this.#parts
    for (const deadlineMs = performance.now() + timeoutMs; ; await sleep(POLL_MS)) {
      await logs.look()
      if (logs.obstacle === '') return
      if (performance.now() > deadlineMs)
        throw new AdminError(`node ${target} has the database now, but it does not work yet: ${logs.obstacle}`)
      await news.exchange([target])
    }
  }

  #note(target: NodeId, cause: Occasion['cause'], pauseMs: number): void {
    const { nodeId, logger } = this.#parts.node
    logger.info({ to: target, cause, pauseMs }, 'the database was handed to another node')
    this.journal?.note({
      kind: 'database-handed-over',
      details: { from: nodeId, to: target, cause, pauseMs, verdict: 'lossless' },
      text:
        `node ${nodeId} has handed the database to node ${target}, ` +
        `because ${cause === 'stop' ? 'it stops' : 'an operator has asked for it'}. ` +
        `Requests have waited for ${(pauseMs / 1000).toFixed(1)} s, and nothing was lost`,
    })
  }

  #sql<T>(work: (client: Client) => Promise<T>): Promise<T> {
    return withClient(this.#parts.place.servers.regional, work)
  }
}

/**
 * Moves the metadata to other servers of the operator, while the nodes run. The old databases become read-only, their
 * rows are copied, and the nodes start again on the new ones.
 *
 * The move counts when the old regional database says where it has moved. Before that, it can be cancelled.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client, ClientConfig } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import { SYSTEM_BUCKET, type NodeId } from '../../../shared/ids.ts'
import { callKind } from '../../cluster/calls.ts'
import { serversOf, type DatabaseUrls } from '../../config/metadata-place.ts'
import type { Databases } from '../../metadata/transfer/connections.ts'
import { SIDES } from '../../metadata/transfer/tables.ts'
import { clientConfigOfUrl, describe, sqlState, withClient } from '../../postgres/connection.ts'
import { migrate, MIGRATIONS, schemaState } from '../../postgres/migrate.ts'
import { checkDatabase } from '../../postgres/requirements.ts'
import { rememberBackups } from '../backups/stored-backups.ts'
import type { MirrorParts } from '../host.ts'
import { readRoster, withCommit } from '../log/roster-table.ts'
import { copyMetadata, whyNotOneRegion } from './copy.ts'
import { confirmDatabase, DATABASE_MARK, wasSettled, withMetadata } from './settled.ts'

export type MoveRequest = DatabaseUrls

export interface Moved {
  rows: number
  /** The names of the nodes that have not heard of the move. They follow when they start. */
  missing: string[]
}

/** Fails unless the node can use these servers. */
const CHECK = callKind<DatabaseUrls, void>('move/check', 30_000)
/** The key of the advisory lock that one move holds. It is 'anvilmov' in ASCII. */
const MOVE_LOCK = '0x616e76696c6d6f76'
/** Postgres ends the connection with the lock if it is idle for this long, because its host may be dead. */
const LOCK_MS = 4000
const LOCK_NOT_AVAILABLE = '55P03'
const CONNECT_MS = 10_000
const POLL_MS = 50

export class MetadataMove {
  readonly #parts: MirrorParts
  readonly #version: string

  constructor(parts: MirrorParts, version: string) {
    this.#parts = parts
    this.#version = version
    const { node, place, logs } = parts
    node.calls.handle(CHECK, (urls) => this.#check(urls))
    place.onMoved = async () => {
      await logs.each((watch) => watch.stop())
      for (const driveId of node.drives.readable()) await rememberBackups(node.native, driveId, [])
      await node.native.trimWal([])
    }
  }

  /** When this resolves, this node has stored the new place, and has told the others. @throws AdminError */
  to(urls: DatabaseUrls, progress: { now: string }): Promise<Moved> {
    const { node, place, news } = this.#parts
    return this.#locked(async (movedTo, holder) => {
      if (movedTo !== null && movedTo !== serversOf(urls)) throw new AdminError(`the metadata has moved to ${movedTo}`)
      const rows = movedTo === null ? await this.#copy(urls, holder, progress) : 0
      place.keep({ ...place.current, turn: place.current.turn + 1, host: null, urls, forks: [] })
      const told = node.cluster.content === null ? [] : await news.exchange()
      const missing = node.cluster.nodeIds.filter((nodeId) => !told.includes(nodeId))
      return { rows, missing: missing.map((nodeId) => node.calls.nameOf(nodeId)) }
    })
  }

  /** Lets the old databases take writes again, after a move that was cut off. @throws AdminError */
  cancel(): Promise<void> {
    return this.#locked(async (movedTo) => {
      if (movedTo !== null)
        throw new AdminError(`the metadata has moved to ${movedTo} already: run the same move again to finish it`)
      await setReadOnly(this.#parts.place.servers, false)
    })
  }

  /** @param work gets the connection that holds the lock. `setReadOnly` spares it */
  #locked<T>(work: (movedTo: string | null, holder: Client) => Promise<T>): Promise<T> {
    return withClient({ ...this.#parts.place.servers.regional, query_timeout: 3 * LOCK_MS }, async (client) => {
      await client.query(
        `SET idle_session_timeout = ${LOCK_MS}; SET lock_timeout = ${2 * LOCK_MS}; SET default_transaction_read_only = off`,
      )
      await client.query(`SELECT pg_advisory_lock(${MOVE_LOCK})`).catch((error: unknown) => {
        if (sqlState(error) !== LOCK_NOT_AVAILABLE) throw error
        throw new AdminError('a move of the metadata is running on another node')
      })
      // If the connection is lost, the commit at the end of the move reports that.
      const keepAlive = setInterval(() => void client.query('SELECT').catch(() => {}), LOCK_MS / 4)
      try {
        return await work((await readRoster(client, 'regional')).moved_to, client)
      } finally {
        clearInterval(keepAlive)
      }
    })
  }

  async #copy(urls: DatabaseUrls, holder: Client, progress: { now: string }): Promise<number> {
    const { servers } = this.#parts.place
    const target = configsOf(urls)
    progress.now = 'checking the new servers'
    await this.#prepare(urls)
    const { drives, native } = this.#parts.node
    const isSettled = await wasSettled(
      servers,
      drives.readable().map((driveId) => native.driveMark(driveId, DATABASE_MARK)),
    )
    let rows: number
    try {
      progress.now = 'stopping the writes'
      await setReadOnly(servers, true)
      rows = await copyMetadata(servers, target, this.#version, progress)
      await dropBackups(target.regional)
      if (isSettled) await confirmDatabase(target.regional)
    } catch (error) {
      await setReadOnly(servers, false)
      throw new AdminError(`the move has failed, and the metadata stays where it is: ${(error as Error).message}`)
    }
    // This connection has held the lock all the time, so nobody has cancelled the move. If the commit fails, it may
    // count all the same, so the old databases stay read-only.
    await holder.query('UPDATE mirror_roster SET moved_to = $1', [serversOf(urls)]).catch((error: Error) => {
      throw new AdminError(`the move is not finished (${error.message}): run it again, or with --cancel`)
    })
    return rows
  }

  /** Does everything that need not be part of the pause. */
  async #prepare(urls: DatabaseUrls): Promise<void> {
    const { node, place } = this.#parts
    const { servers } = place
    const why = await whyNotOneRegion(servers.global, node.config.region)
    if (why !== '') throw new AdminError(`${why}: move each database with the tools of Postgres`)
    await this.#check(urls)
    const { rows } = await withClient(servers.regional, (client) =>
      client.query<{ node_id: NodeId }>(
        'SELECT node_id FROM nodes WHERE process_id IS NOT NULL AND lease_until_ms > extract(epoch FROM now()) * 1000',
      ),
    )
    for (const { node_id: nodeId } of rows)
      await node.calls.call(nodeId, CHECK, urls).catch((error: Error) => {
        throw new AdminError(
          `every running node must be able to follow. Upgrade, mend or stop this one: ${error.message}`,
        )
      })
    for (const side of SIDES) await requireUnused(configsOf(urls)[side], side)
    for (const side of SIDES) await migrate(configsOf(urls)[side], MIGRATIONS[side])
  }

  async #check(urls: DatabaseUrls): Promise<void> {
    const { node, place } = this.#parts
    if (place.isOverridden)
      throw new AdminError(`node ${node.nodeId} names other servers in its settings than the cluster has told it`)
    for (const side of SIDES) {
      let name = `the new ${side} database`
      try {
        const config = { ...clientConfigOfUrl(urls[side]), connectionTimeoutMillis: CONNECT_MS }
        name += ` ${describe(config)}`
        await checkDatabase(config, side, node.logger)
      } catch (error) {
        throw new AdminError(`node ${node.nodeId} cannot use ${name}: ${(error as Error).message}`)
      }
    }
  }
}

const configsOf = ({ global, regional }: DatabaseUrls): Databases => ({
  global: clientConfigOfUrl(global),
  regional: clientConfigOfUrl(regional),
})

async function requireUnused(config: ClientConfig, side: 'global' | 'regional'): Promise<void> {
  if ((await schemaState(config, MIGRATIONS[side])).empty) return
  const table = side === 'global' ? 'deployment' : 'nodes'
  const { rowCount } = await withClient(config, (client) => client.query(`SELECT FROM ${table} LIMIT 1`))
  if (rowCount !== 0)
    throw new AdminError(
      `the ${side} database ${describe(config)} is not empty. If an earlier move has filled it, drop and create it again`,
    )
}

/** The setting counts only for new connections, so this ends all older ones of Anvil's role. */
async function setReadOnly(servers: Databases, isReadOnly: boolean): Promise<void> {
  for (const side of ['regional', 'global'] as const) {
    const moment = await withCommit(servers[side], async (client) => {
      const { rows } = await client.query<{ name: string }>('SELECT quote_ident(current_database()) AS name')
      const change = isReadOnly ? 'SET default_transaction_read_only = on' : 'RESET default_transaction_read_only'
      await client.query(`ALTER DATABASE ${rows[0]!.name} ${change}`)
      return (await client.query<{ now: string }>('SELECT clock_timestamp()::text AS now')).rows[0]!.now
    })
    await withClient(servers[side], async (client) => {
      // A connection that is still being made has no user yet. It is waited for.
      const older = `SELECT CASE WHEN usename IS NOT NULL AND datname IS NOT NULL THEN pg_terminate_backend(pid) END
        FROM pg_stat_activity WHERE backend_type = 'client backend' AND backend_start <= $1
          AND coalesce(datname = current_database(), true) AND coalesce(usename = session_user, true)
          AND pid NOT IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory'
                          AND classid::int8 << 32 | objid::int8 = ${MOVE_LOCK})`
      while ((await client.query(older, [moment])).rowCount !== 0) await sleep(POLL_MS)
    })
  }
}

/** The backups of the old servers are of no use for the new ones. */
const dropBackups = (connection: ClientConfig): Promise<void> =>
  withMetadata(connection, async ({ blobs }) => {
    for (const { blobId } of await blobs.kept(SYSTEM_BUCKET)) await blobs.drop(SYSTEM_BUCKET, blobId)
  })

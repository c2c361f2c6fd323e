/** The registered nodes and their leases. */
import { performance } from 'node:perf_hooks'
import { AnvilError } from '../../../shared/errors.ts'
import type { NodeId } from '../../../shared/ids.ts'
import { Names } from '../../../shared/text/names.ts'
import type { NodeRecord, NodeRegistration, NodeReport, NodeTable } from '../contract.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'
import { REVOKE_INVITATIONS } from './invitations.ts'

const NO_REPORT: NodeReport = { askedMs: null, inUse: [], wanted: null }

/** SQL for the running nodes whose version knows neither the verdict on the database nor the holds of exports. */
export const EARLIER_NODES = `ARRAY(SELECT node_id FROM nodes
  WHERE lease_until_ms >= ${CLOCK_MS} AND process_id IS NOT NULL AND process_id IS DISTINCT FROM verdicts_process_id
  ORDER BY node_id)`

export class Nodes implements NodeTable {
  readonly #pool: Pool
  readonly #deadNodeGraceMs: number
  /** The last reading of the database's clock, and the time of its arrival by this process's monotonic clock. */
  #clock: { databaseMs: number; arrivedMs: number } | null = null

  constructor(pool: Pool, deadNodeGraceMs: number) {
    this.#pool = pool
    this.#deadNodeGraceMs = deadNodeGraceMs
  }

  async register(node: NodeRegistration, leaseMs: number): Promise<boolean> {
    const { nodeId, addrs, grpcAddr, zone, version, hostName = '' } = node
    const rows = await this.#pool.query(
      `INSERT INTO nodes (node_id, addrs, grpc_addr, zone, version, lease_until_ms, oldest_read_ms, host_name)
       VALUES ($1, $2, $3, $4, $5, ${CLOCK_MS} + $6, ${CLOCK_MS}, $7)
       ON CONFLICT (node_id)
       DO UPDATE SET addrs = excluded.addrs, grpc_addr = excluded.grpc_addr, zone = excluded.zone,
         version = excluded.version, host_name = excluded.host_name
       WHERE nodes.removed_ms IS NULL RETURNING node_id`,
      [nodeId, addrs, grpcAddr, zone, version, leaseMs, hostName],
    )
    return rows.length === 1
  }

  /**
   * `oldestReadMs` is when the oldest running read looked its object up, by this host's clock. It is null if no read
   * runs.
   */
  async renewLease(
    nodeId: NodeId,
    processId: string,
    leaseMs: number,
    oldestReadMs: number | null,
    { askedMs, inUse, wanted }: NodeReport = NO_REPORT,
  ): Promise<boolean> {
    const nowMs = performance.now()
    const reportMs = askedMs === null ? nowMs : Math.min(nowMs, nowMs - (Date.now() - askedMs))
    const readMs = oldestReadMs === null ? nowMs : Math.min(nowMs, nowMs - (Date.now() - oldestReadMs))
    const [row] = await this.#pool.query<[number, boolean]>(
      `WITH renewed AS (
         UPDATE nodes
         SET process_id = $2, full_copies_process_id = $2, verdicts_process_id = $2, classes_process_id = $2,
           lease_until_ms = ${CLOCK_MS} + $3, oldest_read_ms = greatest(oldest_read_ms, $4),
           in_use = $5::int8[], reported_ms = $6, wanted = coalesce($7::int8[], wanted)
         WHERE node_id = $1 AND removed_ms IS NULL
           AND (process_id IS NULL OR process_id = $2 OR lease_until_ms < ${CLOCK_MS})
         RETURNING node_id
       ) SELECT ${CLOCK_MS}, EXISTS (SELECT FROM renewed)`,
      [nodeId, processId, leaseMs, await this.#databaseMs(readMs), inUse, await this.#databaseMs(reportMs), wanted],
    )
    const [databaseMs, renewed] = row!
    this.#clock = { databaseMs, arrivedMs: performance.now() }
    return renewed
  }

  async wantedGroups(): Promise<{ reportedMs: number; wanted: ReadonlySet<number> }[]> {
    const rows = await this.#pool.query<[number, number[]]>(
      `SELECT reported_ms, wanted FROM nodes WHERE process_id IS NOT NULL AND lease_until_ms >= ${CLOCK_MS}`,
    )
    return rows.map(([reportedMs, wanted]) => ({ reportedMs, wanted: new Set(wanted) }))
  }

  async databaseHost(): Promise<NodeId | null> {
    return (await this.#pool.query<[NodeId | null]>('SELECT host FROM mirror_roster', []))[0]![0]
  }

  async leaseOf(nodeId: NodeId): ReturnType<NodeTable['leaseOf']> {
    // A lease also expires while Postgres is down. So its holder gets some time after the start of Postgres.
    const [row] = await this.#pool.query<[string, number, string[]]>(
      `SELECT process_id, lease_until_ms, addrs FROM nodes WHERE node_id = $1 AND process_id IS NOT NULL
         AND (lease_until_ms >= ${CLOCK_MS} OR pg_postmaster_start_time() > now() - interval '15 s')`,
      [nodeId],
    )
    return row === undefined ? null : { processId: row[0], untilMs: row[1], addrs: row[2] }
  }

  async leaseHolders(): ReturnType<NodeTable['leaseHolders']> {
    const rows = await this.#pool.query<[string, NodeId, string[], boolean]>(
      `SELECT process_id, node_id, addrs, lease_until_ms >= ${CLOCK_MS} - $1 FROM nodes WHERE process_id IS NOT NULL`,
      [this.#deadNodeGraceMs],
    )
    return rows.map(([processId, nodeId, addrs, isRunning]) => ({ processId, nodeId, addrs, isRunning }))
  }

  async takeOverLease(nodeId: NodeId, deadProcessIds: string[], processId: string): Promise<void> {
    await this.#pool.query(
      `UPDATE nodes SET process_id = $3, full_copies_process_id = $3, verdicts_process_id = $3, classes_process_id = $3
       WHERE node_id = $1 AND process_id = ANY ($2::text[])`,
      [nodeId, deadProcessIds, processId],
    )
  }

  async releaseLease(nodeId: NodeId, processId: string): Promise<void> {
    await this.#pool.query(
      `UPDATE nodes SET process_id = NULL, lease_until_ms = ${CLOCK_MS} WHERE node_id = $1 AND process_id = $2`,
      [nodeId, processId],
    )
  }

  async list(): Promise<NodeRecord[]> {
    const rows = await this.#pool.query<
      [NodeId, string[], string, string, string, string, number, number, boolean, number]
    >(
      `SELECT node_id, addrs, grpc_addr, zone, version, host_name, lease_until_ms, maintenance_until_ms,
         process_id IS NULL, ${CLOCK_MS}
       FROM nodes WHERE removed_ms IS NULL ORDER BY node_id`,
    )
    return rows.map(([nodeId, addrs, grpcAddr, zone, version, hostName, leaseUntilMs, untilMs, isReleased, nowMs]) => ({
      nodeId,
      addrs,
      grpcAddr,
      zone,
      version,
      hostName,
      maintenanceLeftMs: Math.max(0, untilMs - nowMs),
      leaseLeftMs: Math.max(0, leaseUntilMs - nowMs),
      leaseUntilMs,
      awayMs: Math.max(0, nowMs - leaseUntilMs),
      lease: isReleased ? 'released' : leaseUntilMs < nowMs ? 'expired' : 'held',
    }))
  }

  names(): Promise<Names> {
    return readNames(this.#pool)
  }

  async setMaintenance(nodeId: NodeId, forMs: number): Promise<void> {
    await this.#pool.query(`UPDATE nodes SET maintenance_until_ms = ${CLOCK_MS} + $2 WHERE node_id = $1`, [
      nodeId,
      forMs,
    ])
  }

  async ofEarlierVersions(): Promise<NodeId[]> {
    const [row] = await this.#pool.query<[NodeId[]]>(`SELECT ${EARLIER_NODES}`)
    return row![0]
  }

  async registrations(
    nodeIds: readonly NodeId[],
    removedWithinMs: number,
  ): Promise<{ registered: NodeId[]; removed: NodeId[] }> {
    const rows = await this.#pool.query<[NodeId, removed: boolean]>(
      `SELECT node_id, removed_ms IS NOT NULL
       FROM nodes WHERE node_id = ANY ($1::text[]) OR removed_ms >= ${CLOCK_MS} - $2`,
      [nodeIds, removedWithinMs],
    )
    const those = (removed: boolean): NodeId[] => rows.filter((row) => row[1] === removed).map(([nodeId]) => nodeId)
    return { registered: those(false), removed: those(true) }
  }

  async repairWithoutDelay(): Promise<NodeId[]> {
    const rows = await this.#pool.query<[NodeId]>(
      `UPDATE nodes SET lease_until_ms = 0
       WHERE removed_ms IS NULL AND (process_id IS NULL OR lease_until_ms < ${CLOCK_MS})
         AND maintenance_until_ms <= ${CLOCK_MS}
       RETURNING node_id`,
    )
    return rows.map(([nodeId]) => nodeId)
  }

  async remove(nodeId: NodeId, evenRunning = false): Promise<boolean> {
    if ((await this.#isRemoved(nodeId)) !== false) return false
    // Use one statement, so that a returning node takes its lease either before or after the removal, never in between.
    const [row] = await this.#pool.query<[found: boolean, removed: boolean]>(
      `WITH removed AS (
         UPDATE nodes
         SET removed_ms = ${CLOCK_MS}, process_id = NULL, lease_until_ms = least(lease_until_ms, ${CLOCK_MS})
         WHERE node_id = $1 AND removed_ms IS NULL AND ($2 OR process_id IS NULL OR lease_until_ms < ${CLOCK_MS})
         RETURNING node_id
       ), revoked AS (
         ${REVOKE_INVITATIONS} AND EXISTS (SELECT FROM removed)
       ), lost AS (
         UPDATE drives SET state = 1, lost_with_node = true WHERE state = 0 AND node_id IN (SELECT node_id FROM removed)
       ) SELECT EXISTS (SELECT FROM nodes WHERE node_id = $1 AND removed_ms IS NULL), EXISTS (SELECT FROM removed)`,
      [nodeId, evenRunning],
    )
    const [found, removed] = row!
    if (found && !removed)
      throw new AnvilError('InvalidRequest', `node ${nodeId} runs: stop it first, or use --force if you cannot`)
    return true
  }

  async readmit(nodeId: NodeId): Promise<boolean> {
    if ((await this.#isRemoved(nodeId)) !== true) return false
    await this.#pool.query(
      `WITH back AS (
         UPDATE nodes SET removed_ms = NULL WHERE node_id = $1 AND removed_ms IS NOT NULL RETURNING node_id
       ), found AS (
         UPDATE drives SET state = 0, lost_with_node = false
         WHERE lost_with_node AND node_id IN (SELECT node_id FROM back)
       ) SELECT node_id FROM back`,
      [nodeId],
    )
    return true
  }

  /** null for an unknown node. Ask before a change: if the pool has to send that again, it finds no row to change. */
  async #isRemoved(nodeId: NodeId): Promise<boolean | null> {
    const [row] = await this.#pool.query<[boolean]>('SELECT removed_ms IS NOT NULL FROM nodes WHERE node_id = $1', [
      nodeId,
    ])
    return row?.[0] ?? null
  }

  /**
   * Converts a time of this process's monotonic clock to the database's clock. The result may be a little early but is
   * never late, so a running read never seems younger than it is. Otherwise, garbage collection could remove a blob
   * that the read needs.
   */
  async #databaseMs(momentMs: number): Promise<number> {
    if (this.#clock === null) {
      const [row] = await this.#pool.query<[number]>(`SELECT ${CLOCK_MS}`)
      this.#clock = { databaseMs: row![0], arrivedMs: performance.now() }
    }
    return Math.floor(this.#clock.databaseMs + (momentMs - this.#clock.arrivedMs))
  }
}

export async function readNames(pool: Pool): Promise<Names> {
  const nodes = await pool.query<[string, string, boolean]>(
    'SELECT node_id, host_name, removed_ms IS NOT NULL FROM nodes',
  )
  const drives = await pool.query<[string, string, string, boolean]>(
    'SELECT drive_id, node_id, path, state = 1 FROM drives',
  )
  return new Names(
    nodes.map(([nodeId, hostName, isRemoved]) => ({ nodeId, hostName, isRemoved })),
    drives.map(([driveId, nodeId, path, isLost]) => ({ driveId, nodeId, path, state: isLost ? 'lost' : 'active' })),
  )
}

/**
 * The table of the drives of all nodes. It also tracks drains, which move all data off a drive so that it can be
 * removed.
 */
import type { DriveId, NodeId, PgId } from '../../../shared/ids.ts'
import type { DriveKind } from '../../../shared/s3/storage-classes.ts'
import type { DriveRecord, DriveRegistration, DriveTable, PgState } from '../contract.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'
import type { Session } from '../../postgres/session.ts'
import type { Transactions } from '../commit/transaction.ts'

const STATES: DriveRecord['state'][] = ['active', 'lost']
const PG_STATES: PgState[] = ['open', 'sealed', 'closed']
/** Values of `drives.drain`. */
const NOT_DRAINED = 0
const EMPTYING = 1
const EMPTYING_WEAKER = 2
export const EMPTY = 3
/** SQL for the kind of a drive. */
export const KIND = 'coalesce(set_kind, detected_kind)'

type Row = [
  driveId: DriveId,
  nodeId: NodeId,
  path: string,
  totalBytes: number,
  state: number,
  drain: number,
  elapsedMs: number,
  bytes: number,
  leftBytes: number,
  waitsFor: string,
  awayMs: number | null,
  fileSystem: string,
  kind: DriveKind | null,
]

function driveOf([
  driveId,
  nodeId,
  path,
  totalBytes,
  state,
  drain,
  elapsedMs,
  bytes,
  leftBytes,
  waitsFor,
  awayMs,
  fileSystem,
  kind,
]: Row): DriveRecord {
  const isEmpty = drain === EMPTY
  return {
    driveId,
    nodeId,
    path,
    totalBytes,
    state: STATES[state]!,
    awayMs,
    fileSystem,
    ...(kind !== null && { kind }),
    drain:
      drain === NOT_DRAINED
        ? null
        : {
            state: isEmpty ? 'empty' : 'emptying',
            weaker: drain === EMPTYING_WEAKER,
            elapsedMs,
            bytes,
            leftBytes,
            waitsFor,
          },
  }
}

/**
 * SQL for the placement groups that need drive $1. Closed groups without blobs are left out: they never get a blob
 * again.
 */
const GROUPS_ON = `
  SELECT g.id, greatest(g.state, 0), coalesce(s.bytes, 0) / g.k
  FROM placement_groups AS g LEFT JOIN placement_group_sizes AS s ON s.pg_id = g.id
  WHERE (g.members @> ARRAY[$1::uuid] OR g.incoming_drive = $1::uuid) AND (
    g.state < 2 OR g.incoming_drive = $1::uuid
    OR (
      SELECT 1 FROM blobs AS b WHERE b.pg_id = g.id AND b.refs > 0 ORDER BY b.bucket_id, b.blob_id LIMIT 1
    ) IS NOT NULL)
  ORDER BY g.id`

export class Drives implements DriveTable {
  readonly #pool: Pool
  readonly #background: Pool
  readonly #transactions: Transactions

  /** `transactions` must run on the connections of `background`. */
  constructor(pool: Pool, background: Pool, transactions: Transactions) {
    this.#pool = pool
    this.#background = background
    this.#transactions = transactions
  }

  async register(drive: DriveRegistration): Promise<DriveKind | null> {
    const { driveId, nodeId, path, totalBytes, fileSystem = '', kind = null } = drive
    const [row] = await this.#pool.query<[DriveKind | null]>(
      `INSERT INTO drives (drive_id, node_id, path, total_bytes, file_system, drain, drain_since_ms, detected_kind, set_kind)
       VALUES (
         $1, $2, $3, $4, $5, coalesce((SELECT drain FROM nodes WHERE node_id = $2), 0), ${CLOCK_MS}, $6,
         (SELECT set_kind FROM drives WHERE node_id = $2 AND path = $3 ORDER BY drain_since_ms DESC LIMIT 1)
       )
       ON CONFLICT (drive_id)
       DO UPDATE SET node_id = excluded.node_id, path = excluded.path, total_bytes = excluded.total_bytes,
         file_system = excluded.file_system, away_since_ms = NULL, detected_kind = excluded.detected_kind
       RETURNING set_kind`,
      [driveId, nodeId, path, totalBytes, fileSystem, kind],
    )
    return row![0]
  }

  async setKind(driveIds: readonly DriveId[], kind: DriveKind | null): Promise<void> {
    await this.#pool.query('UPDATE drives SET set_kind = $2 WHERE drive_id = ANY($1::uuid[])', [driveIds, kind])
  }

  async noteUsable(nodeId: NodeId, usable: readonly DriveId[]): Promise<DriveId[]> {
    const rows = await this.#pool.query<[DriveId]>(
      `WITH changed AS (
         UPDATE drives SET away_since_ms = CASE WHEN away_since_ms IS NULL THEN ${CLOCK_MS} END
         WHERE node_id = $1 AND (away_since_ms IS NULL) <> (drive_id = ANY($2::uuid[]))
       ) SELECT drive_id FROM drives WHERE node_id = $1 AND state = 0 AND drive_id <> ALL($2::uuid[])`,
      [nodeId, usable],
    )
    return rows.map(([driveId]) => driveId)
  }

  async repairWithoutDelay(only?: readonly DriveId[]): Promise<DriveId[]> {
    const rows = await this.#pool.query<[DriveId]>(
      `UPDATE drives SET away_since_ms = 0
       WHERE state = 0 AND away_since_ms IS NOT NULL AND ($1 OR drive_id = ANY($2::uuid[]))
       RETURNING drive_id`,
      [only === undefined, only ?? []],
    )
    return rows.map(([driveId]) => driveId)
  }

  async setState(driveId: DriveId, state: DriveRecord['state']): Promise<void> {
    await this.#pool.query('UPDATE drives SET state = $2, lost_with_node = false WHERE drive_id = $1', [
      driveId,
      STATES.indexOf(state),
    ])
  }

  async list(): Promise<DriveRecord[]> {
    const rows = await this.#pool.query<Row>(
      `SELECT drive_id, node_id, path, total_bytes, state, drain, ${CLOCK_MS} - drain_since_ms, drain_bytes, drain_left,
         drain_waits,
         ${CLOCK_MS} - away_since_ms, file_system, ${KIND}
       FROM drives ORDER BY drive_id`,
    )
    return rows.map(driveOf)
  }

  drain(what: DriveId | { nodeId: NodeId }, weaker: boolean): Promise<void> {
    const drain = weaker ? EMPTYING_WEAKER : EMPTYING
    return this.#withDrives(what, async (session, condition, id) => {
      if (typeof what !== 'string') await session.query('UPDATE nodes SET drain = $2 WHERE node_id = $1', [id, drain])
      await session.query(
        `UPDATE drives
         SET drain = $2, drain_since_ms = CASE drain WHEN ${NOT_DRAINED} THEN ${CLOCK_MS} ELSE drain_since_ms END
         WHERE ${condition} AND state = 0 AND drain <> ${EMPTY}`,
        [id, drain],
      )
    })
  }

  cancelDrain(what: DriveId | { nodeId: NodeId }): Promise<void> {
    return this.#withDrives(what, async (session, condition, id) => {
      if (typeof what !== 'string')
        await session.query(`UPDATE nodes SET drain = ${NOT_DRAINED} WHERE node_id = $1`, [id])
      await session.query(
        `UPDATE drives SET drain = ${NOT_DRAINED}, drain_bytes = 0, drain_left = 0, drain_waits = ''
         WHERE ${condition}`,
        [id],
      )
    })
  }

  async outOfUse(nodeId: NodeId): ReturnType<DriveTable['outOfUse']> {
    const rows = await this.#pool.query<[DriveId, state: number, drain: number, DriveKind | null]>(
      `SELECT drive_id, state, drain, ${KIND} FROM drives WHERE node_id = $1`,
      [nodeId],
    )
    const inState = (wanted: DriveRecord['state']): typeof rows => rows.filter(([, state]) => STATES[state] === wanted)
    return {
      drained: inState('active').flatMap(([driveId, , drain]) => (drain === NOT_DRAINED ? [] : driveId)),
      lost: inState('lost').map(([driveId]) => driveId),
      kinds: new Map(rows.flatMap(([driveId, , , kind]) => (kind === null ? [] : [[driveId, kind]]))),
    }
  }

  async groupsOn(driveId: DriveId): Promise<{ id: PgId; state: PgState; shardBytes: number }[]> {
    const rows = await this.#background.query<[PgId, number, number]>(GROUPS_ON, [driveId])
    return rows.map(([id, state, shardBytes]) => ({ id, state: PG_STATES[state]!, shardBytes }))
  }

  async noteDrain(driveId: DriveId, leftBytes: number, waitsFor: string): Promise<void> {
    await this.#pool.query(
      `UPDATE drives SET drain_bytes = greatest(drain_bytes, $2), drain_left = $2, drain_waits = $3
       WHERE drive_id = $1 AND drain IN (${EMPTYING}, ${EMPTYING_WEAKER})`,
      [driveId, leftBytes, waitsFor],
    )
  }

  /** Marks the drive as empty if no placement group needs it (rule `drained-is-empty`). */
  finishDrain(driveId: DriveId): Promise<boolean> {
    return this.#transactions.run(async (session) => {
      // Lock the drive's row. Opening a placement group on the drive, or beginning to move a shard to it, also locks
      // this row. So the next statement sees all such groups and moves, and no new one can begin until we commit.
      const [drive] = await session.query(
        `SELECT FROM drives WHERE drive_id = $1 AND drain IN (${EMPTYING}, ${EMPTYING_WEAKER}) FOR UPDATE`,
        [driveId],
      )
      if (drive === undefined || (await session.query(GROUPS_ON, [driveId])).length > 0) return false
      await session.query(`UPDATE drives SET drain = ${EMPTY}, drain_left = 0, drain_waits = '' WHERE drive_id = $1`, [
        driveId,
      ])
      return true
    })
  }

  /**
   * Runs `work` in a transaction. `condition` is SQL that selects the drive, or all drives of the node, with `id` as
   * $1.
   */
  #withDrives(
    what: DriveId | { nodeId: NodeId },
    work: (session: Session, condition: string, id: string) => Promise<void>,
  ): Promise<void> {
    return this.#transactions.run((session) =>
      typeof what === 'string' ? work(session, 'drive_id = $1', what) : work(session, 'node_id = $1', what.nodeId),
    )
  }
}

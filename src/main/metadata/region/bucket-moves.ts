/**
 * The SQL that moves a bucket from one database to another (docs/internals/bucket-moves.md). moved-tables.ts says which
 * rows move.
 *
 * Each change names the attempt that makes it. After a later attempt has taken over, the database refuses changes by
 * earlier attempts.
 */
import type { BlobId, BucketId, PgId } from '../../../shared/ids.ts'
import type {
  BlobRow,
  BucketChanges,
  BucketMoveTable,
  BucketPage,
  MissingShard,
  MovedTable,
  MoveState,
  WholeRows,
} from '../contract.ts'
import type { PlacementGroups } from '../storage/placement-groups.ts'
import type { Pool } from '../../postgres/pool.ts'
import { BODY_BLOB } from '../objects/records.ts'
import { CLOCK_MS, missingMask, reportMissing } from '../commit/references.ts'
import type { Session } from '../../postgres/session.ts'
import { disconnectAll } from './disconnect-all.ts'
import { BLOBS, joined, placeholders, STATE, TABLES, WHOLE_TABLES } from './moved-tables.ts'
import { pastHorizon } from '../storage/horizon.ts'
import { RolledBack, type Lane, type Transactions } from '../commit/transaction.ts'

/** A bucket is not moved while it has more undelivered events than this, because they are copied while writers wait. */
const MAX_EVENTS = 100_000
/**
 * A move sets the new database's sequence of event ids this far above the old one's. Other buckets of the new database
 * keep taking ids during that statement. Without a gap, the statement could set the sequence back below those ids.
 */
const EVENT_ID_GAP = 1_000_000

/**
 * How long CREATE TRIGGER waits for its table lock. All writers of the table queue behind it. So it gives up after this
 * time to let them run, and is retried.
 */
const TABLE_LOCK_MS = 1000
/** How long `stop` waits for running transactions. */
const HORIZON_WAIT_MS = 5000
const ROWS = 2000
const BLOBS_AT_ONCE = 200
const LAST_ID = 'f'.repeat(32)
/** An SQL condition that is true if $2 is the id of the current attempt to move bucket $1. */
const IS_OWN = 'EXISTS (SELECT FROM bucket_state WHERE bucket_id = $1 AND move_id = $2)'

export class BucketMoves implements BucketMoveTable {
  readonly tables = Object.keys(TABLES) as MovedTable[]
  readonly #pool: Pool
  readonly #transactions: Transactions
  readonly #groups: Pick<PlacementGroups, 'addBytes'>

  constructor({ pool, transactions }: Lane, groups: Pick<PlacementGroups, 'addBytes'>) {
    this.#pool = pool
    this.#transactions = transactions
    this.#groups = groups
  }

  async unfinished(): Promise<BucketId[]> {
    const rows = await this.#pool.query<[BucketId]>(
      'SELECT bucket_id FROM bucket_state WHERE move_id IS NOT NULL ORDER BY bucket_id',
    )
    return rows.map(([bucketId]) => bucketId)
  }

  async expect(bucketId: BucketId, moveId: string, from: number, seen: MoveState | null): Promise<boolean> {
    // On a retry, the row has this `move_id` already. The trigger `refuse_moved_bucket` would refuse the same update.
    if (await this.#inAttempt(bucketId, moveId, async () => {})) return true
    const rows = await this.#pool.query(
      `INSERT INTO bucket_state AS b (bucket_id, created_ms, moved_to, move_id) VALUES ($1, 0, $3, $2)
       ON CONFLICT (bucket_id) DO UPDATE SET moved_to = $3, move_id = $2
         WHERE b.moved_to IS NOT NULL AND b.xmin::text = $4 RETURNING 1`,
      [bucketId, moveId, from, seen?.version ?? null],
    )
    return rows.length === 1
  }

  async takeOver(bucketId: BucketId, moveId: string): Promise<boolean> {
    const rows = await this.#pool.query(
      'UPDATE bucket_state SET move_id = $2 WHERE bucket_id = $1 AND moved_to IS NULL RETURNING 1',
      [bucketId, moveId],
    )
    return rows.length === 1
  }

  async state(bucketId: BucketId): Promise<MoveState | null> {
    const [row] = await this.#pool.query<[number | null, string | null, string, boolean]>(
      `SELECT moved_to, move_id::text, xmin::text, EXISTS (SELECT FROM pg_trigger WHERE tgname = $2)
       FROM bucket_state WHERE bucket_id = $1`,
      [bucketId, triggerOf(bucketId)],
    )
    return row === undefined ? null : { movedTo: row[0], moveId: row[1], version: row[2], isTracked: row[3] }
  }

  async fence(bucketId: BucketId, moveId: string, from: number): Promise<boolean> {
    if (await this.#inAttempt(bucketId, moveId, async () => {})) return true
    // Write an id that no attempt has. The caller may have lost this copy to a cleanup, and must not get it back.
    const rows = await this.#pool.query(
      `INSERT INTO bucket_state AS b (bucket_id, created_ms, moved_to, move_id) VALUES ($1, 0, $2, gen_random_uuid())
       ON CONFLICT (bucket_id) DO UPDATE SET move_id = excluded.move_id WHERE b.moved_to IS NOT NULL RETURNING 1`,
      [bucketId, from],
    )
    return rows.length === 1
  }

  async resume(bucketId: BucketId, { version }: MoveState): Promise<boolean> {
    const rows = await this.#pool.query(
      'UPDATE bucket_state SET moved_to = NULL WHERE bucket_id = $1 AND xmin::text = $2 RETURNING 1',
      [bucketId, version],
    )
    return rows.length === 1
  }

  /**
   * Creates the triggers that record changes. Creating a trigger waits for all transactions that have written to the
   * table, so the triggers miss no change.
   */
  async track(bucketId: BucketId, moveId: string): Promise<boolean> {
    for (const [table, columns] of [['blobs', BLOBS], ...Object.entries(TABLES)] as const) {
      const names = Object.keys(columns).map((name) => `'${name}'`)
      const call = `FOR EACH ROW WHEN (ROW.bucket_id = ${Number(bucketId)})
        EXECUTE FUNCTION note_bucket_change(${names.join(', ')})`
      const triggers = [
        `CREATE OR REPLACE TRIGGER ${triggerOf(bucketId)} AFTER INSERT OR UPDATE ${table === 'blobs' ? 'OF refs' : ''}
           ON ${table} ${call.replace('ROW.', 'NEW.')}`,
      ]
      // Deleted blobs need no trigger: a blob loses its last reference before its row is deleted.
      if (table !== 'blobs')
        triggers.push(
          `CREATE OR REPLACE TRIGGER ${triggerOf(bucketId)}_delete AFTER DELETE
             ON ${table} ${call.replace('ROW.', 'OLD.')}`,
        )
      if (!(await this.#alter(bucketId, moveId, triggers.join('; ')))) return false
    }
    return true
  }

  /**
   * Drops the triggers and the recorded changes. Each statement checks that this attempt is still the current one, so
   * it cannot remove the triggers of a later attempt.
   */
  async untrack(bucketId: BucketId, moveId: string): Promise<boolean> {
    const triggers = await this.#pool.query<[table: string, name: string]>(
      'SELECT tgrelid::regclass::text, tgname::text FROM pg_trigger WHERE tgname = ANY ($1::text[])',
      [[triggerOf(bucketId), `${triggerOf(bucketId)}_delete`]],
    )
    for (const [table, name] of triggers) {
      if (!(await this.#alter(bucketId, moveId, `DROP TRIGGER IF EXISTS ${name} ON ${table}`))) return false
    }
    while (
      (
        await this.#pool.query(
          `DELETE FROM bucket_changes
           WHERE bucket_id = $1 AND ${IS_OWN}
             AND change_id IN (
               SELECT change_id FROM bucket_changes WHERE bucket_id = $1 ORDER BY change_id LIMIT ${ROWS}
             )
           RETURNING 1`,
          [bucketId, moveId],
        )
      ).length > 0
    );
    return true
  }

  #alter(bucketId: BucketId, moveId: string, statement: string): Promise<boolean> {
    return this.#transactions.run(async (session) => {
      await session.query(`SET LOCAL lock_timeout = ${TABLE_LOCK_MS}`)
      await session.query(statement)
      const own = await session.query('SELECT FROM bucket_state WHERE bucket_id = $1 AND move_id = $2 FOR SHARE', [
        bucketId,
        moveId,
      ])
      if (own.length === 0) throw new RolledBack(false)
      return true
    })
  }

  async lastKey(bucketId: BucketId, table: MovedTable | 'blobs'): Promise<string[] | null> {
    const names = Object.keys(table === 'blobs' ? BLOBS : TABLES[table])
    const [row] = await this.#pool.query<string[]>(
      `SELECT ${names.map((name) => `${name}::text`).join(', ')} FROM ${table} WHERE bucket_id = $1
       ORDER BY ${names.map((name) => `${name} DESC`).join(', ')} LIMIT 1`,
      [bucketId],
    )
    return row ?? null
  }

  async page(
    bucketId: BucketId,
    table: MovedTable,
    after: string[] | null,
    upTo: string[],
  ): Promise<BucketPage | null> {
    const columns = TABLES[table]
    const names = Object.keys(columns)
    const key = `(${names.join(', ')})`
    const lowerBound = after === null ? '' : `AND ${key} > (${placeholders(columns, 2 + names.length)})`
    const beyond = `AND ${key} <= (${placeholders(columns, 2)}) ${lowerBound}`
    const [row] = await this.#pool.query<[rows: string | null, last: string[] | null]>(
      `WITH page AS MATERIALIZED (
         SELECT * FROM ${table} WHERE bucket_id = $1 ${beyond} ORDER BY ${names.join(', ')} LIMIT ${ROWS}
       )
       SELECT (SELECT json_agg(page)::text FROM page),
         (
           SELECT ARRAY[${names.map((name) => `${name}::text`).join(', ')}]
           FROM page ORDER BY ${names.map((name) => `${name} DESC`).join(', ')} LIMIT 1
         )`,
      [bucketId, ...upTo, ...(after ?? [])],
    )
    const [rows, last] = row!
    return rows === null || last === null ? null : { table, rows, keys: rows, last }
  }

  async blobs(bucketId: BucketId, after: BlobId | null, upTo: string = LAST_ID): Promise<BlobRow[]> {
    const rows = await this.#pool.query<[BlobId, PgId, number, number, boolean, number]>(
      `SELECT blob_id, pg_id, size, stripe_bytes, encrypted, refs FROM blobs
       WHERE bucket_id = $1 AND refs > 0 AND blob_id <= $2 ${after === null ? '' : 'AND blob_id > $3'}
       ORDER BY blob_id LIMIT ${BLOBS_AT_ONCE}`,
      after === null ? [bucketId, upTo] : [bucketId, upTo, after],
    )
    return rows.map(([blobId, pgId, size, stripeBytes, encrypted, references]) => ({
      bucketId,
      blobId,
      pgId,
      size,
      stripeBytes,
      encrypted,
      references,
    }))
  }

  async changes(bucketId: BucketId): Promise<BucketChanges> {
    const found = await this.#pool.query<[table: MovedTable | 'blobs', ids: number[], keys: string]>(
      `SELECT table_name, array_agg(change_id),
         jsonb_agg(DISTINCT row_key || jsonb_build_object('bucket_id', bucket_id))::text
       FROM (SELECT * FROM bucket_changes WHERE bucket_id = $1 ORDER BY change_id LIMIT ${ROWS}) AS oldest
       GROUP BY table_name`,
      [bucketId],
    )
    const pages: BucketPage[] = []
    let blobIds: BlobId[] = []
    for (const [table, , keys] of found) {
      if (table === 'blobs') {
        blobIds = (JSON.parse(keys) as { blob_id: string }[]).map((key) => key.blob_id.replaceAll('-', '') as BlobId)
        continue
      }
      // Read the rows as they are now. If a row changes again, that is recorded as another change.
      const [row] = await this.#pool.query<[string | null]>(
        `SELECT json_agg(t)::text FROM jsonb_populate_recordset(NULL::${table}, $1::jsonb) AS k
         JOIN ${table} AS t ON ${joined(TABLES[table], 't', 'k')}`,
        [keys],
      )
      pages.push({ table, rows: row![0] ?? '[]', keys, last: [] })
    }
    return { ids: found.flatMap(([, ids]) => ids), pages, blobIds }
  }

  async forgetChanges(bucketId: BucketId, moveId: string, ids: readonly number[]): Promise<boolean> {
    // No lock is needed. An attempt that takes over after this check copies all rows again, with these changes.
    const [row] = await this.#pool.query<[boolean]>(
      `WITH forgotten AS (
         DELETE FROM bucket_changes WHERE bucket_id = $1 AND ${IS_OWN} AND change_id = ANY ($3::int8[])
       ) SELECT ${IS_OWN}`,
      [bucketId, moveId, ids],
    )
    return row![0]
  }

  receive(bucketId: BucketId, moveId: string, { table, rows, keys }: BucketPage): Promise<boolean> {
    return this.#inAttempt(bucketId, moveId, async (session) => {
      await session.query(
        `DELETE FROM ${table} AS t USING json_populate_recordset(NULL::${table}, $1) AS k
         WHERE ${joined(TABLES[table], 't', 'k')}`,
        [keys],
      )
      await session.query(`INSERT INTO ${table} SELECT * FROM json_populate_recordset(NULL::${table}, $1)`, [rows])
      // `dropped_by` (objects/manifests.ts) is a transaction id, valid only in the old database. Replace it with ours.
      if (table === 'manifests') {
        await session.query(
          `UPDATE manifests AS t SET dropped_by = pg_current_xact_id()
           FROM json_populate_recordset(NULL::manifests, $1) AS k
           WHERE ${joined(TABLES.manifests, 't', 'k')} AND t.dropped_by IS NOT NULL`,
          [rows],
        )
      }
      const content =
        table === 'parts' ? 'blob_id' : table === 'objects' || table === 'object_versions' ? 'content_id' : null
      if (content === null) return
      await session.query(
        `UPDATE ${table} AS t SET pg_id = b.pg_id FROM json_populate_recordset(NULL::${table}, $1) AS k
         JOIN blobs AS b ON b.bucket_id = k.bucket_id AND b.blob_id = k.${content}
         WHERE ${joined(TABLES[table], 't', 'k')} AND t.body = ${BODY_BLOB}`,
        [rows],
      )
    })
  }

  async receiveBlobs(
    bucketId: BucketId,
    moveId: string,
    blobs: readonly (BlobRow & { missing: MissingShard[] })[],
  ): Promise<BlobId[] | null> {
    let refused: BlobId[] = []
    const isDone = await this.#inAttempt(bucketId, moveId, async (session) => {
      const ids = blobs.map(({ blobId }) => blobId)
      const groups = [...new Set(blobs.map(({ pgId }) => pgId))].sort((a, b) => a - b)
      // As every commit does, refuse closed groups (rule `group-lock`) and blobs marked as orphans (rule `orphans`).
      const open = new Set(
        (
          await session.query<[PgId]>(
            'SELECT id FROM placement_groups WHERE id = ANY ($1::int8[]) AND state < 2 ORDER BY id FOR SHARE',
            [groups],
          )
        ).map(([id]) => id),
      )
      const condemned = await session.query<[BlobId, PgId]>(
        'SELECT blob_id, pg_id FROM condemned WHERE bucket_id = $1 AND blob_id = ANY ($2::uuid[])',
        [bucketId, ids],
      )
      const known = await session.query<[BlobId, PgId, number]>(
        `SELECT blob_id, pg_id, refs FROM blobs WHERE bucket_id = $1 AND blob_id = ANY ($2::uuid[])
         ORDER BY blob_id FOR UPDATE`,
        [bucketId, ids],
      )
      // Refuse a blob that already has a row for the same group, because that row may be garbage. This check cannot see
      // garbage whose row is gone, so the caller must also follow the rule `new-groups`.
      const taken = new Set([...condemned, ...known].map(([blobId, pgId]) => `${blobId} ${pgId}`))
      const accepted = blobs.filter(({ blobId, pgId }) => open.has(pgId) && !taken.has(`${blobId} ${pgId}`))
      refused = ids.filter((id) => !accepted.some(({ blobId }) => blobId === id))
      if (accepted.length === 0) return
      await session.query('DELETE FROM gc_queue WHERE bucket_id = $1 AND blob_id = ANY ($2::uuid[])', [
        bucketId,
        accepted.map(({ blobId }) => blobId),
      ])
      await session.query('DELETE FROM repair_queue WHERE bucket_id = $1 AND blob_id = ANY ($2::uuid[])', [
        bucketId,
        accepted.map(({ blobId }) => blobId),
      ])
      await session.query(
        `INSERT INTO blobs (bucket_id, blob_id, pg_id, size, stripe_bytes, refs, encrypted)
         SELECT $1::int8, *
         FROM unnest($2::uuid[], $3::int8[], $4::int8[], $5::int4[], $6::int4[], $7::bool[]) AS new (blob_id)
         ORDER BY blob_id
         ON CONFLICT (bucket_id, blob_id) DO UPDATE SET pg_id = excluded.pg_id, refs = excluded.refs`,
        [
          bucketId,
          accepted.map(({ blobId }) => blobId),
          accepted.map(({ pgId }) => pgId),
          accepted.map(({ size }) => size),
          accepted.map(({ stripeBytes }) => stripeBytes),
          accepted.map(({ references }) => references),
          accepted.map(({ encrypted }) => encrypted),
        ],
      )
      for (const { blobId, pgId, missing } of accepted) {
        if (missing.length === 0) continue
        await session.query(
          reportMissing('SELECT $1::int8 AS bucket_id, $2::uuid AS content_id, $3::int8 AS pg_id, $4::int8 AS missing'),
          [bucketId, blobId, pgId, missingMask(missing)],
        )
      }
    })
    if (!isDone) return null
    for (const { blobId, pgId, size } of blobs) if (!refused.includes(blobId)) this.#groups.addBytes(pgId, size)
    return refused
  }

  setReferences(bucketId: BucketId, moveId: string, references: ReadonlyMap<BlobId, number>): Promise<boolean> {
    return this.#inAttempt(bucketId, moveId, async (session) => {
      // Skip blobs whose count is already 0: they are garbage, and must not be used again (rule `live-references`).
      await session.query(
        `WITH changed AS (
           UPDATE blobs AS b SET refs = n.refs
           FROM (SELECT * FROM unnest($2::uuid[], $3::int4[]) AS n (blob_id, refs) ORDER BY blob_id) AS n
           WHERE b.bucket_id = $1 AND b.blob_id = n.blob_id AND b.refs > 0 AND b.refs <> n.refs
           RETURNING b.blob_id, b.refs
         )
         INSERT INTO gc_queue (bucket_id, blob_id, deleted_ms, dropped_by)
         SELECT $1, blob_id, ${CLOCK_MS}, pg_current_xact_id() FROM changed WHERE refs = 0`,
        [bucketId, [...references.keys()], [...references.values()]],
      )
    })
  }

  async clear(bucketId: BucketId, moveId: string): Promise<boolean> {
    for (const table of [
      ...this.tables,
      ...WHOLE_TABLES,
      'import_keys',
      'import_differences',
      'bucket_usage',
      'usage_changes',
    ]) {
      for (let left = true; left;) {
        const isCurrentAttempt = await this.#inAttempt(bucketId, moveId, async (session) => {
          left =
            (
              await session.query(
                `DELETE FROM ${table}
                 WHERE ctid = ANY (ARRAY(SELECT ctid FROM ${table} WHERE bucket_id = $1 LIMIT ${ROWS})) RETURNING 1`,
                [bucketId],
              )
            ).length > 0
        })
        if (!isCurrentAttempt) return false
      }
    }
    return true
  }

  async stop(bucketId: BucketId, moveId: string, to: number): Promise<boolean> {
    const rows = await this.#pool.query(
      `UPDATE bucket_state SET moved_to = $3
       WHERE bucket_id = $1 AND move_id = $2 AND NOT deleting AND (moved_to IS NULL OR moved_to = $3)
         AND (
           SELECT count(*) FROM (SELECT FROM events WHERE bucket_id = $1 LIMIT ${MAX_EVENTS + 1}) AS e
         ) <= ${MAX_EVENTS}
         RETURNING 1`,
      [bucketId, moveId, to],
    )
    return rows.length === 1 && (await pastHorizon(this.#pool, HORIZON_WAIT_MS))
  }

  async wholeRows(bucketId: BucketId): Promise<WholeRows> {
    const all = (table: string): string =>
      `(SELECT coalesce(json_agg(t), '[]') FROM ${table} AS t WHERE bucket_id = $1)`
    const [row] = await this.#pool.query<[string]>(
      `SELECT
         json_build_object(${[...WHOLE_TABLES, 'bucket_state'].map((table) => `'${table}', ${all(table)}`).join(', ')},
         'usage', (
         SELECT json_build_object('objects', coalesce(sum(objects), 0), 'bytes', coalesce(sum(bytes), 0))
         FROM (TABLE bucket_usage UNION ALL TABLE usage_changes) AS u WHERE bucket_id = $1
       ), 'event_id', (SELECT last_value FROM event_id))::text`,
      [bucketId],
    )
    return row![0] as WholeRows
  }

  disconnectAll(): Promise<boolean> {
    return disconnectAll(this.#pool)
  }

  open(bucketId: BucketId, moveId: string, rows: WholeRows): Promise<boolean> {
    return this.#inAttempt(bucketId, moveId, async (session) => {
      for (const table of WHOLE_TABLES) {
        await session.query(`DELETE FROM ${table} WHERE bucket_id = $1`, [bucketId])
        await session.query(
          `INSERT INTO ${table} SELECT * FROM json_populate_recordset(NULL::${table}, $1::json -> '${table}')`,
          [rows],
        )
      }
      // The bucket's next events need higher ids than all its events in the old database, including those that were
      // already delivered (rule `events-in-order`). The lock lets only one move change the sequence at a time.
      await session.query('SELECT FROM regional_marker FOR UPDATE')
      await session.query(
        `SELECT setval('event_id', e.last + ${EVENT_ID_GAP}) FROM (SELECT ($1::json ->> 'event_id')::int8 AS last) AS e
         WHERE e.last > nextval('event_id')`,
        [rows],
      )
      await session.query('DELETE FROM bucket_usage WHERE bucket_id = $1', [bucketId])
      await session.query(
        `INSERT INTO bucket_usage SELECT $1::int8, (u ->> 'objects')::int8, (u ->> 'bytes')::int8
         FROM (SELECT $2::json -> 'usage' AS u) AS usage`,
        [bucketId, rows],
      )
      await session.query(
        `UPDATE bucket_state AS b SET moved_to = NULL, ${STATE.map((column) => `${column} = s.${column}`).join(', ')}
         FROM json_populate_recordset(NULL::bucket_state, $2::json -> 'bucket_state') AS s WHERE b.bucket_id = $1`,
        [bucketId, rows],
      )
    })
  }

  async finish(bucketId: BucketId, moveId: string): Promise<void> {
    await this.#pool.query('UPDATE bucket_state SET move_id = NULL WHERE bucket_id = $1 AND move_id = $2', [
      bucketId,
      moveId,
    ])
  }

  /** Runs `work` in a transaction. Returns false if a later move replaced `moveId`, or the bucket belongs here. */
  async #inAttempt(bucketId: BucketId, moveId: string, work: (session: Session) => Promise<void>): Promise<boolean> {
    return this.#transactions.run(async (session) => {
      const own = await session.query(
        'SELECT FROM bucket_state WHERE bucket_id = $1 AND move_id = $2 AND moved_to IS NOT NULL FOR NO KEY UPDATE',
        [bucketId, moveId],
      )
      if (own.length === 0) return false
      await work(session)
      return true
    })
  }
}

const triggerOf = (bucketId: BucketId): string => `bucket_${Number(bucketId)}_moves`

/**
 * Finds and rewraps the rows of a database that name old keys. Each batch is one statement that never waits for a
 * row's lock. So it cannot deadlock with clients, and holds no lock while the command is paused.
 */
import type { ClientBase } from 'pg'
import { KeyringError, type Keyring } from '../../secrets/keyring.ts'
import type { Place, Row } from './places.ts'

/** How many rows one statement reads. */
const PAGE_ROWS = 2000
/** How many rows one statement changes. Each may take an advisory lock, and Postgres has room for only so many. */
const BATCH_ROWS = 200

export interface RowsRewrap {
  keyring: Keyring
  oldKeyIds: readonly string[]
  onRewrapped(rows: number): void
  /** @param name the primary key of the row */
  onDamaged(table: string, name: Row, error: KeyringError): void
}

/** Counts the rows that name one of the keys. It uses one snapshot, so it also finds a row that is just being renamed. */
export async function countRows(
  client: ClientBase,
  places: readonly Place[],
  keyIds: readonly string[],
): Promise<number> {
  const counts = places.map(({ table, namesKey }) => `(SELECT count(*) FROM ${table} AS t WHERE ${namesKey})`)
  const { rows } = await client.query<{ count: string }>(`SELECT ${counts.join(' + ')} AS count`, [keyIds])
  return Number(rows[0]!.count)
}

/** Goes through a table once. A row that somebody else locks or changes meanwhile is left for the next pass. */
export async function rewrapRows(client: ClientBase, place: Place, work: RowsRewrap): Promise<void> {
  let after: Row | null = null
  do {
    const page = await readPage(client, place, work.oldKeyIds, after)
    const changed = page.rows.flatMap((row): Row[] => {
      try {
        return [{ ...row, ...place.rewrapped(row, work.keyring) }]
      } catch (error) {
        if (!(error instanceof KeyringError)) throw error
        work.onDamaged(place.table, Object.fromEntries(place.primaryKey.map((name) => [name, row[name]])), error)
        return []
      }
    })
    for (let at = 0; at < changed.length; at += BATCH_ROWS)
      work.onRewrapped(await writeBatch(client, place, changed.slice(at, at + BATCH_ROWS)))
    after = page.last
  } while (after !== null)
}

const qualified = (row: string, columns: readonly string[]): string => columns.map((name) => `${row}.${name}`).join()

/** @returns the rows of the page that name an old key, and the primary key of its last row (null: the page is empty) */
async function readPage(
  client: ClientBase,
  { table, primaryKey, columns, namesKey }: Place,
  keyIds: readonly string[],
  after: Row | null,
): Promise<{ rows: Row[]; last: Row | null }> {
  const key = primaryKey.join()
  const bound = primaryKey.map((_, i) => `$${i + 2}`).join()
  const { rows } = await client.query<{ rows: Row[]; last: Row | null }>(
    `WITH page AS MATERIALIZED (
       SELECT ${key}, ${columns.join()}, xmin::text AS revision FROM ${table}
       ${after === null ? '' : `WHERE (${key}) > (${bound})`} ORDER BY ${key} LIMIT ${PAGE_ROWS}
     )
     SELECT (SELECT coalesce(json_agg(t), '[]') FROM page AS t WHERE ${namesKey}) AS rows,
       (SELECT to_json(t) FROM (SELECT ${key} FROM page ORDER BY ${primaryKey.join(' DESC, ')} DESC LIMIT 1) AS t) AS last`,
    [keyIds, ...(after === null ? [] : primaryKey.map((name) => after[name]))],
  )
  return rows[0]!
}

/** Writes the rows that have not changed since they were read. Returns their number. */
async function writeBatch(
  client: ClientBase,
  { table, primaryKey, columns, tryLock = 'true' }: Place,
  rows: readonly Row[],
): Promise<number> {
  const isSame = (row: string): string => `(${qualified('t', primaryKey)}) = (${qualified(row, primaryKey)})`
  const { rowCount } = await client.query(
    `WITH locked AS MATERIALIZED (
       SELECT ${qualified('n', [...primaryKey, ...columns])}
       FROM json_array_elements($1) AS given, json_populate_record(NULL::${table}, given) AS n, LATERAL (
         SELECT FROM ${table} AS t WHERE ${isSame('n')} AND t.xmin::text = given ->> 'revision' AND ${tryLock}
         FOR NO KEY UPDATE SKIP LOCKED
       ) AS unchanged
     )
     UPDATE ${table} AS t SET (${columns.join()}) = ROW(${qualified('locked', columns)})
     FROM locked WHERE ${isSame('locked')}`,
    [JSON.stringify(rows)],
  )
  return rowCount ?? 0
}

/**
 * Loads an export into two empty databases, each in one transaction. They commit one after the other, once the whole
 * export has been read and verified. If a load is interrupted between the two commits, running it again completes it.
 */
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import pg from 'pg'
import { from as copyFrom } from 'pg-copy-streams'
import { describe, sqlState, withClient } from '../../postgres/connection.ts'
import { migrate, migrationNames, MIGRATIONS, schemaState } from '../../postgres/migrate.ts'
import { asLogin } from '../../postgres/own-connections.ts'
import { TIMELINE } from '../region/identity.ts'
import { withConnections, type Clients, type Databases } from './connections.ts'
import { DamagedExport, ExportReader, rowsIn, TransferError, type ExportHead, type TableHead } from './format.ts'
import { quoted, SEQUENCES, SIDES, tableColumns, type Side, type TableColumns } from './tables.ts'

export interface Loaded {
  head: ExportHead
  rows: number
}

/**
 * Throws if the export does not fit this node. It runs before anything is committed, inside the transaction of the
 * global database.
 */
export type LoadCheck = (head: ExportHead, global: pg.Client) => Promise<void>

/**
 * Nodes poll a change counter in the global database to keep their caches fresh. Loading an export advances the counter
 * by this much, so that a node that polled the old database notices the gap and expires its caches.
 */
const CHANGES_GAP = 1_000_000
const INSUFFICIENT_PRIVILEGE = '42501'

/**
 * The database's timeline is a number that grows with each failover (see TIMELINE). Loading an export must raise it
 * above all earlier values, even those from an earlier load of the same export. So the load sets it to at least the
 * number of hours since this date. The timeline has 20 bits, which lasts for 119 years.
 */
const TIMELINE_EPOCH_MS = Date.UTC(2026, 0, 1)
const HOUR_MS = 3_600_000
const hoursSinceEpoch = (): number => Math.floor((Date.now() - TIMELINE_EPOCH_MS) / HOUR_MS)
/**
 * The same for the epoch of the global database. That has 31 bits, so it can count seconds for 68 years, and a second
 * load within the same hour gets a higher one.
 */
const secondsSinceEpoch = (): number => Math.floor((Date.now() - TIMELINE_EPOCH_MS) / 1000)

/**
 * Loads the export `source` into the databases. If `check` throws, nothing is committed. With `isGlobalOnly`, the export
 * has only the global rows, for a global database that the caller has just created.
 * @throws TransferError if the export is damaged or has an unsupported version, or if a database is not empty
 */
export async function loadMetadata(
  databases: Databases,
  source: AsyncIterable<Buffer>,
  { check, isGlobalOnly = false }: { check: LoadCheck; isGlobalOnly?: boolean },
): Promise<Loaded> {
  const reader = new ExportReader(source)
  const head = await reader.head()
  const sides = isGlobalOnly ? (['global'] as const) : SIDES
  for (const side of sides) await prepareSchema(databases[side], side, head)
  const rows = await withConnections(databases, async (clients) => {
    for (const side of SIDES) await clients[side].query('BEGIN')
    const regionalDone = isGlobalOnly || (await requireEmpty(clients, databases, head))
    const read = await fill(clients, reader, regionalDone, sides)
    if (!regionalDone) await adjustRegional(clients.regional, head)
    await adjustGlobal(clients.global, head)
    await check(head, clients.global)
    await clients.regional.query('COMMIT')
    await clients.global.query('COMMIT')
    return read
  })
  for (const side of sides) await migrate(databases[side], MIGRATIONS[side])
  if (!hasGlobalEpoch(head)) await withClient(databases.global, (client) => raiseGlobalEpoch(client, head))
  return { head, rows }
}

/** Migrates the database to exactly the schema of the export. Later migrations run after the rows are loaded. */
async function prepareSchema(config: pg.ClientConfig, side: Side, head: ExportHead): Promise<void> {
  const known = migrationNames(MIGRATIONS[side])
  const exported = head.schema[side]
  const unknown = exported.find((name, i) => known[i] !== name)
  if (unknown !== undefined)
    throw new TransferError(
      `the export was made by a newer version of anvil (${head.anvil}): this one does not know ${side}/${unknown}`,
    )
  const { empty, pending } = await schemaState(config, MIGRATIONS[side])
  const applied = known.length - pending.length
  if (!empty && applied > exported.length) {
    throw new TransferError(
      `the ${side} database ${describe(config)} was migrated to ${known[applied - 1]}, ` +
        `the export to ${exported.at(-1)}: give an empty database, which is then brought to both`,
    )
  }
  if (empty) await withClient(config, endOtherConnections)
  await migrate(config, MIGRATIONS[side], undefined, exported.length)
}

/**
 * A node checks the deployment when it connects (rule `own-deployment`). If the tables were dropped under its open
 * connections, these would write into the new ones.
 */
async function endOtherConnections(client: pg.Client): Promise<void> {
  try {
    await client.query(
      asLogin(`SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity
        WHERE datname = current_database() AND pid <> pg_backend_pid()
          AND application_name = nullif(current_setting('application_name'), '')
          AND (pg_has_role(usesysid, 'USAGE') OR pg_has_role('pg_signal_backend', 'USAGE'))`),
    )
  } catch (error) {
    // A hardened server may refuse that. If a node then writes, `requireEmpty` refuses the database.
    if (sqlState(error) !== INSUFFICIENT_PRIVILEGE) throw error
  }
}

/**
 * Checks that both databases are empty. Returns true if an interrupted load of this export has already filled the
 * regional database.
 * @throws TransferError if either database holds other data
 */
async function requireEmpty(clients: Clients, databases: Databases, head: ExportHead): Promise<boolean> {
  const used = async (side: Side): Promise<string | null> => {
    // Ask which tables exist. The database has the schema of the export, which may be older than the current schema.
    const tables = (await tableColumns(clients[side], side)).map(({ table }) => table)
    for (const table of tables.filter((name) => name !== 'change_head')) {
      const { rowCount } = await clients[side].query(`SELECT FROM ${pg.escapeIdentifier(table)} LIMIT 1`)
      if (rowCount !== 0) return table
    }
    return null
  }
  const refuse = (side: Side, table: string): never => {
    throw new TransferError(
      `the ${side} database ${describe(databases[side])} is not empty (${table}): an import fills empty databases only`,
    )
  }
  const inGlobal = await used('global')
  if (inGlobal !== null) refuse('global', inGlobal)
  const { rows } = await clients.regional.query<{ mark: string | null }>(
    `SELECT obj_description('regional_marker'::regclass) AS mark`,
  )
  if (rows[0]!.mark === loadMark(head)) return true
  const inRegional = await used('regional')
  if (inRegional !== null) refuse('regional', inRegional)
  return false
}

/** Copies all tables. Returns the number of rows read, including those that are already in the database. */
async function fill(
  clients: Clients,
  reader: ExportReader,
  regionalDone: boolean,
  sides: readonly Side[],
): Promise<number> {
  const known = {
    regional: await knownTables(clients.regional, 'regional'),
    global: await knownTables(clients.global, 'global'),
  }
  const seen = new Set<string>()
  let rows = 0
  for (let next = await reader.next(rows); next !== null; next = await reader.next(rows)) {
    const table = known[next.database].get(next.table)
    if (table === undefined || seen.has(next.table) || next.columns.some((column) => !table.columns.includes(column))) {
      throw new TransferError(`the export holds a table ${next.table} that this version of anvil does not know`)
    }
    seen.add(next.table)
    rows +=
      next.database === 'regional' && regionalDone
        ? await countRows(reader)
        : await copyRows(clients[next.database], next, reader)
  }
  const absent = sides.flatMap((side) => [...known[side].keys()]).find((table) => !seen.has(table))
  if (absent !== undefined) throw new DamagedExport(`the export is damaged: it lacks the table ${absent}`)
  return rows
}

const knownTables = async (client: pg.Client, side: Side): Promise<Map<string, TableColumns>> =>
  new Map((await tableColumns(client, side)).map((each) => [each.table, each]))

async function copyRows(client: pg.Client, head: TableHead, reader: ExportReader): Promise<number> {
  const { table } = head
  if (head.database === 'global') {
    // The triggers record changes for the caches of running nodes. No node runs on this database, so skip them.
    await client.query(`ALTER TABLE ${pg.escapeIdentifier(table)} DISABLE TRIGGER USER`)
    if (table === 'change_head') await client.query('DELETE FROM change_head')
  }
  const sink = client.query(copyFrom(`COPY ${quoted(head)} FROM STDIN`))
  try {
    await pipeline(Readable.from(reader.frames()), sink)
  } catch (error) {
    // SQLSTATE class 22 means that a value does not fit the type of its column.
    if (sqlState(error)?.startsWith('22') === true)
      throw new DamagedExport(`the export is damaged: ${table}: ${(error as Error).message}`, { cause: error })
    throw error
  }
  if (head.database === 'global') await client.query(`ALTER TABLE ${pg.escapeIdentifier(table)} ENABLE TRIGGER USER`)
  return sink.rowCount
}

async function countRows(reader: ExportReader): Promise<number> {
  let rows = 0
  for await (const chunk of reader.frames()) rows += rowsIn(chunk)
  return rows
}

async function adjustRegional(client: pg.Client, head: ExportHead): Promise<void> {
  // `dropped_by` holds transaction ids of the old server, which mean nothing here. Use 3, the oldest valid id. Garbage
  // collection then treats these blobs as deleted long ago, which is safe because no read is running.
  await client.query(`UPDATE gc_queue SET dropped_by = '3'`)
  await client.query(`UPDATE manifests SET dropped_by = '3' WHERE dropped_by IS NOT NULL`)
  if (head.schema.regional.includes('0035_verdicts_and_holds')) {
    // The holds of exports go on, for all garbage. The export's own hold was still a short lease in its snapshot.
    await client.query(
      `UPDATE export_holds SET oldest_xid = '3', until_ms = CASE export_id WHEN $1 THEN $2 ELSE until_ms END`,
      [head.keptUntilMs === undefined ? null : head.id, head.keptUntilMs ?? null],
    )
  }
  // No node runs on this database yet, so clear all leases.
  await client.query('UPDATE nodes SET process_id = NULL, lease_until_ms = 0')
  await raiseSequences(client, 'regional', head.sequences.regional)
  // Raise the timeline, which is part of each placement group's version (generation). Drives refuse a generation that
  // is lower than one they have seen. So the timeline must be above that of the old server, and of any earlier load of
  // this export. `raiseSequences` has done the same for the ids of new groups (rules `orphans` and `generations`).
  const timeline = Math.max(head.timeline + 1, hoursSinceEpoch())
  await client.query(
    `UPDATE regional_marker
     SET deployment_id = $1, region = $2, timeline_base = greatest(0, $3 - (${TIMELINE} - timeline_base))`,
    [head.deploymentId, head.region, timeline],
  )
  await client.query(`UPDATE regional_marker SET timeline = ${TIMELINE}`)
  await client.query(`COMMENT ON TABLE regional_marker IS ${pg.escapeLiteral(loadMark(head))}`)
}

async function adjustGlobal(client: pg.Client, head: ExportHead): Promise<void> {
  await raiseSequences(client, 'global', head.sequences.global)
  // The clock makes the number differ from those after an earlier load of the same export.
  await client.query('UPDATE change_head SET number = greatest(number + $1, $2)', [
    CHANGES_GAP,
    Date.now() - TIMELINE_EPOCH_MS,
  ])
  if (hasGlobalEpoch(head)) await raiseGlobalEpoch(client, head)
}

const hasGlobalEpoch = ({ schema }: ExportHead): boolean => schema.global.includes('0016_global_stamps')

/**
 * An export has no stamps. With an epoch above that of the drives, nodes do not report that as another restore (rule
 * `drive-stamps`). Running nodes compare as soon as the load is committed.
 */
async function raiseGlobalEpoch(client: pg.Client, { globalEpoch = 0 }: ExportHead): Promise<void> {
  await client.query('UPDATE global_restore_state SET epoch = greatest(epoch + 1, $1)', [
    Math.max(globalEpoch + 1, secondsSinceEpoch()),
  ])
}

/**
 * Advances the sequences, because drives and logs may hold ids that were issued after this state of the database.
 * @param given the last value of each sequence
 */
export async function raiseSequences(
  client: pg.Client,
  side: Side,
  given: Readonly<Record<string, number>>,
): Promise<void> {
  for (const [name, { gap, byTime }] of Object.entries(SEQUENCES[side])) {
    // Use the clock as a lower bound, because the same export may be loaded again after more ids were issued.
    const least = byTime ? Math.floor(Date.now() / 1000) * 1000 : 0
    await client.query('SELECT setval(name, $2) FROM to_regclass($1) AS name WHERE name IS NOT NULL', [
      name,
      Math.max((given[name] ?? 0) + gap, least),
    ])
  }
}

/**
 * Returns the text that marks a database as loaded from this export. Never change the wording: it is compared with the
 * text that earlier loads have stored.
 */
const loadMark = ({ id }: ExportHead): string => `imported from export ${id}`

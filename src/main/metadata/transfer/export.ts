/** Exports both databases as a stream of bytes, each from one snapshot. Writes continue, but are not in the export. */
import { randomBytes } from 'node:crypto'
import pg from 'pg'
import { to as copyTo } from 'pg-copy-streams'
import { fromUuid, type DeploymentId } from '../../../shared/ids.ts'
import { TIMELINE } from '../region/identity.ts'
import { withConnections, type Clients, type Databases } from './connections.ts'
import { ExportWriter, rowsIn, TransferError, type ExportHead } from './format.ts'
import { quoted, SEQUENCES, SIDES, tableColumns, type Side } from './tables.ts'

export type ExportFacts = Omit<ExportHead, 'format' | 'version'>

export interface ExportProgress {
  rows: number
  /** The number of rows, as the server's statistics estimate it. It is 0 if there are no statistics yet. */
  expected: number
}

/** The rows of a table are written in chunks (frames, see format.ts) of at least this size. The last may be smaller. */
const FRAME_BYTES = 256 * 1024
const SNAPSHOT = 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY'

export type ExportWork<T> = (
  facts: ExportFacts,
  bytes: AsyncGenerator<Buffer, void>,
  progress: Readonly<ExportProgress>,
) => Promise<T>

/**
 * Takes the snapshots, then lets `work` read the export. `work` may stop reading at any point. Nothing is written, so
 * no data is kept for the export: `withHeldExport` does that.
 * @param anvil the version of Anvil, for the head of the export
 * @param held for the head of an export that has a hold
 * @param sides the databases whose rows are exported
 * @throws TransferError if the databases hold no deployment; also any error of a connection
 */
export async function withExport<T>(
  databases: Databases,
  anvil: string,
  work: ExportWork<T>,
  held?: Pick<ExportHead, 'id' | 'keptUntilMs'>,
  sides: readonly Side[] = SIDES,
): Promise<T> {
  return withConnections(databases, async (clients) => {
    const { regional, global } = clients
    // Take the regional snapshot first, so that the global snapshot has the bucket of every exported object.
    await regional.query(SNAPSHOT)
    const own = await regionalFacts(regional)
    await global.query(SNAPSHOT)
    const facts: ExportFacts = {
      id: randomBytes(16).toString('hex'),
      anvil,
      ...own,
      ...held,
      globalEpoch: await epochOf(global),
      schema: { regional: await migrationsOf(regional, 'regional'), global: await migrationsOf(global, 'global') },
      sequences: { regional: await lastValues(regional, 'regional'), global: await lastValues(global, 'global') },
    }
    const progress = { rows: 0, expected: (await estimatedRows(regional)) + (await estimatedRows(global)) }
    return work(facts, stream(clients, facts, progress, sides), progress)
  })
}

async function* stream(
  clients: Clients,
  facts: ExportFacts,
  progress: ExportProgress,
  sides: readonly Side[],
): AsyncGenerator<Buffer, void> {
  const writer = new ExportWriter()
  yield writer.head(facts)
  for (const side of sides) {
    const client = clients[side]
    for (const table of await tableColumns(client, side)) {
      yield writer.table({ database: side, ...table })
      const rows = client.query(copyTo(`COPY ${quoted(table)} TO STDOUT`))
      for await (const chunk of joinedChunks(rows as AsyncIterable<Buffer>)) {
        progress.rows += rowsIn(chunk)
        yield* writer.frame(chunk)
      }
      yield writer.tableEnd(rows.rowCount)
    }
  }
  yield writer.end()
}

async function estimatedRows(client: pg.Client): Promise<number> {
  const { rows } = await client.query<{ rows: string }>(
    `SELECT coalesce(sum(greatest(reltuples, 0)), 0)::int8 AS rows
     FROM pg_class WHERE relkind = 'r' AND relnamespace = quote_ident(current_schema())::regnamespace`,
  )
  return Number(rows[0]!.rows)
}

/** Joins small chunks into frames, because the server sends one message for each row. */
async function* joinedChunks(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  let waiting: Buffer[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    waiting.push(chunk)
    bytes += chunk.length
    if (bytes < FRAME_BYTES) continue
    yield Buffer.concat(waiting)
    waiting = []
    bytes = 0
  }
  yield Buffer.concat(waiting)
}

interface RegionalRow {
  ms: string
  snapshot: string
  system: string
  timeline: number
  deployment: string | null
  region: string | null
}

async function regionalFacts(client: pg.Client): Promise<Omit<ExportFacts, 'id' | 'anvil' | 'schema' | 'sequences'>> {
  const { rows } = await client.query<RegionalRow>(
    `SELECT floor(extract(epoch FROM now()) * 1000)::int8 AS ms, pg_current_snapshot()::text AS snapshot,
       (SELECT system_identifier::text FROM pg_control_system()) AS system, ${TIMELINE} AS timeline,
       deployment_id::text AS deployment, region FROM regional_marker`,
  )
  const { ms, snapshot, system, timeline, deployment, region } = rows[0]!
  if (deployment === null || region === null)
    throw new TransferError('the regional database belongs to no deployment yet: there is nothing to export')
  return {
    exportedMs: Number(ms),
    snapshot,
    systemId: system,
    timeline,
    deploymentId: fromUuid<DeploymentId>(deployment),
    region,
  }
}

/** Returns 0 for a schema without epochs. */
async function epochOf(global: pg.Client): Promise<number> {
  const { rowCount } = await global.query(`SELECT WHERE to_regclass('global_restore_state') IS NOT NULL`)
  if (rowCount === 0) return 0
  return (await global.query<{ epoch: number }>('SELECT epoch FROM global_restore_state')).rows[0]!.epoch
}

async function migrationsOf(client: pg.Client, side: Side): Promise<string[]> {
  const { rows } = await client.query<{ name: string }>(
    'SELECT name FROM anvil_migrations WHERE set = $1 ORDER BY version',
    [side],
  )
  return rows.map(({ name }) => name)
}

/**
 * Reads the last value of each sequence. Sequences ignore transactions, so a value that is read after the snapshot is
 * never below an id in the snapshot.
 */
export async function lastValues(client: pg.Client, side: Side): Promise<Record<string, number>> {
  const values: Record<string, number> = {}
  // Ask which sequences exist, because a database with an older schema lacks some of them.
  const known = await client.query<{ name: string }>(
    `SELECT relname::text AS name
     FROM pg_class WHERE relkind = 'S' AND relnamespace = quote_ident(current_schema())::regnamespace
       AND relname = ANY($1)`,
    [Object.keys(SEQUENCES[side])],
  )
  for (const { name } of known.rows) {
    const { rows } = await client.query<{ last: string }>(`SELECT last_value AS last FROM ${pg.escapeIdentifier(name)}`)
    values[name] = Number(rows[0]!.last)
  }
  return values
}

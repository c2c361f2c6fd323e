/**
 * Loads an export into two empty databases, each in one transaction. They commit one after the other, once the whole
 * export has been read and verified. If a load is interrupted between the two commits, running it again completes it.
 */
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import pg from 'pg'
import { from as copyFrom } from 'pg-copy-streams'
import { describe, sqlState } from '../../postgres/connection.ts'
import { migrate, migrationNames, MIGRATIONS, schemaState } from '../../postgres/migrate.ts'
import { TIMELINE } from '../region/identity.ts'
import { withConnections, type Clients, type Databases } from './connections.ts'
import { DamagedExport, ExportReader, rowsIn, TransferError, type ExportHead, type TableHead } from './format.ts'
import { quoted, SEQUENCES, SIDES, tableColumns, type Side, type TableColumns } from './tables.ts'

export interface Loaded {
  head: ExportHead
  rows: number
}

/**
 * Throws if this export is not for this node. It runs before anything is committed, and its client is in the
 * transaction of the global database.
 */
export type LoadCheck = (head: ExportHead, global: pg.Client) => Promise<void>

/** Numbers of changes that are skipped. A node that polled the old database sees the gap, and expires its caches. */
const CHANGES_GAP = 1_000_000

/**
 * A loaded database gets a timeline number that is at least the number of hours since this time. The number has 20
 * bits, which is enough for 119 years.
 */
const TIMELINE_EPOCH_MS = Date.UTC(2026, 0, 1)
const HOUR_MS = 3_600_000

/**
 * @param check if it throws, nothing is committed
 * @throws TransferError when the source is no whole export of a version that can be read, or a database is not empty
 */
export async function loadMetadata(
  databases: Databases,
  source: AsyncIterable<Buffer>,
  { check }: { check: LoadCheck },
): Promise<Loaded> {
  const reader = new ExportReader(source)
  const head = await reader.head()
  for (const side of SIDES) await prepareSchema(databases[side], side, head)
  const rows = await withConnections(databases, async (clients) => {
    for (const side of SIDES) await clients[side].query('BEGIN')
    const regionalDone = await requireEmpty(clients, databases, head)
    const read = await fill(clients, reader, regionalDone)
    if (!regionalDone) await settleRegional(clients.regional, head)
    await settleGlobal(clients.global, head)
    await check(head, clients.global)
    await clients.regional.query('COMMIT')
    await clients.global.query('COMMIT')
    return read
  })
  for (const side of SIDES) await migrate(databases[side], MIGRATIONS[side])
  return { head, rows }
}

/** The scanner finds the same ends of records as the Postgres that has written them. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WAL_SEGMENT_BYTES } from '../../../src/main/mirror/backups/backup-list.ts'
import { RecordScanner } from '../../../src/main/mirror/standby/record-scanner.ts'
import { withClient } from '../../../src/main/postgres/connection.ts'
import { startPostgres } from '../../support/postgres.ts'

test('records that cross pages and segments end where Postgres says, and a cut one does not count', async (t) => {
  const server = await startPostgres({ settings: { wal_keep_size: `'1GB'` } })
  t.after(() => server.stop())
  const { ends, log } = await withClient(server.config, async (client) => {
    const written: number[] = []
    for (const bytes of [1, 3, 100, 8100, 8192, 30_001, 'switch', 5, WAL_SEGMENT_BYTES + 7, 2]) {
      const write =
        bytes === 'switch' ? 'pg_switch_wal()' : `pg_logical_emit_message(false, '', repeat('x', ${bytes}), true)`
      written.push(Number((await client.query(`SELECT ${write} - '0/0' AS at`)).rows[0].at))
    }
    const { rows } = await client.query<{ bytes: Buffer }>(
      `SELECT pg_read_binary_file('pg_wal/' || pg_walfile_name('0/0'::pg_lsn + at + 1)) AS bytes
       FROM generate_series($1::int8, $2, $3) AS at ORDER BY at`,
      [written[0]! - (written[0]! % WAL_SEGMENT_BYTES), written.at(-1), WAL_SEGMENT_BYTES],
    )
    return { ends: written, log: Buffer.concat(rows.map((row) => row.bytes)).subarray(written[0]! % WAL_SEGMENT_BYTES) }
  })
  const [start] = ends as [number]
  const scanner = new RecordScanner(start)
  let position = start
  const feed = (until: number): void => {
    scanner.add(log.subarray(position - start, until - start))
    position = until
  }
  for (const end of ends.slice(1)) {
    feed(end - 9)
    assert.ok(scanner.end < end)
    feed(end)
    assert.equal(scanner.end, end)
  }
})

/** A database URL with several servers, of which one is the primary. */
import assert from 'node:assert/strict'
import { connect, createServer, type AddressInfo } from 'node:net'
import { after, before, test } from 'node:test'
import pg from 'pg'
import { DatabaseClient } from '../../../src/main/postgres/client.ts'
import { clientConfigOfUrl } from '../../../src/main/postgres/connection.ts'
import { freePort } from '../../support/ports.ts'
import { startPostgres, type TestPostgres } from '../../support/postgres.ts'

const PASSWORD = 'secret'
let postgres: TestPostgres
let port: number

before(async () => {
  port = await freePort()
  postgres = await startPostgres({ tcp: { port, user: 'anvil', password: PASSWORD } })
})
after(() => postgres?.stop())

test('a connection that stops answering right after its login fails, and the process goes on', async (t) => {
  let looks = 0
  const slow = createServer((client) => {
    const server = connect(port, '127.0.0.1')
    client.on('data', (chunk: Buffer) => {
      // The first one finds the primary. The second one comes from the connection that the pool wants.
      if (!chunk.includes('pg_is_in_recovery') || ++looks !== 2) server.write(chunk)
    })
    server.pipe(client)
    for (const socket of [client, server])
      socket.on('error', () => {}).on('close', () => (client.destroy(), server.destroy()))
  })
  await new Promise<void>((resolve) => slow.listen(0, '127.0.0.1', resolve))
  t.after(() => slow.close())
  const pool = new pg.Pool({
    ...clientConfigOfUrl(
      `postgres://anvil:${PASSWORD}@127.0.0.1:${(slow.address() as AddressInfo).port},127.0.0.1:1/postgres`,
    ),
    Client: DatabaseClient,
    connectionTimeoutMillis: 1000,
  })
  pool.on('error', () => {}) // of idle connections, when the server stops
  t.after(() => pool.end())
  await assert.rejects(pool.connect(), /timeout/)
  assert.equal((await pool.query('SELECT 1 AS one')).rows.length, 1)
})

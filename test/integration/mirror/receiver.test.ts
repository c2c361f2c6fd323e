/** The addon's receiver goes on after what operators do to a server, unless the server lacks commits. */
// @set safety
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { loginOf } from '../../../src/main/mirror/log/server-facts.ts'
import { clientConfigOfUrl, withClient } from '../../../src/main/postgres/connection.ts'
import { randomId } from '../../../src/shared/ids.ts'
import type { WalStart } from '../../../src/shared/native/wal.ts'
import { testNative } from '../../support/native.ts'
import { freePort } from '../../support/ports.ts'
import { startPostgres, type StartOptions, type TestPostgres } from '../../support/postgres.ts'
import { certificateAuthority } from '../../support/servers/certificates.ts'
import { startComposePostgres } from '../../support/servers/compose-postgres.ts'
import { until } from '../../support/until.ts'

const native = testNative()
let logs = 0

const sql = async ({ config }: TestPostgres, text: string) =>
  (await withClient(config, (client) => client.query({ text, rowMode: 'array' }))).rows[0]?.[0]
const commit = async (server: TestPostgres) =>
  Number(await sql(server, `SELECT pg_logical_emit_message(true, 'test', 'text') - '0/0'`))

async function started(t: TestContext, options: StartOptions = {}) {
  const tcp = { port: await freePort(), user: 'postgres', password: 'password' }
  const server = await startPostgres({ tcp, ...options, settings: { listen_addresses: `'127.0.0.1'` } })
  t.after(() => server.stop())
  return server
}

/** A receiver with a log and a drive of its own. */
async function receiver(t: TestContext) {
  const [path, deploymentId, driveId] = [mkdtempSync(join(tmpdir(), 'anvil-receiver-')), randomId(), randomId()]
  const log = ++logs
  await native.createDrive(path, deploymentId, driveId)
  await native.openDrive({ path, deploymentId, driveId, reserveBytes: 0 })
  native.setWalDrives(log, [driveId], 1, false)
  t.after(async () => {
    await native.stopWal(log)
    await native.closeDrive(driveId)
    rmSync(path, { recursive: true })
  })
  const status = () => native.walStatus(log)
  const detail = () => JSON.stringify(status())
  return {
    log,
    status,
    stop: () => native.stopWal(log),
    start({ config: { port, user, password = '' } }: TestPostgres, more: Partial<WalStart> = {}) {
      native.startWal({ log, host: '127.0.0.1', port, user, password, slot: 'anvil', ...more })
    },
    async untilReceived(server: TestPostgres) {
      const position = await commit(server)
      await until('the commit is received', () => status().error === '' && status().position >= position, { detail })
    },
    untilError: (pattern: RegExp) => until(`it says ${pattern}`, () => pattern.test(status().error), { detail }),
  }
}

test('a slot that was invalidated for being idle, or dropped, is made anew', async (t) => {
  const mirror = await receiver(t)
  const server = await started(t)
  mirror.start(server)
  await mirror.untilReceived(server)
  const { wholeSince } = mirror.status()
  await mirror.stop()
  await sql(server, `ALTER SYSTEM SET idle_replication_slot_timeout = '1s'`)
  await sql(server, 'SELECT pg_reload_conf()')
  await until('the slot is invalid', async () => {
    await sql(server, 'CHECKPOINT')
    return (await sql(server, 'SELECT invalidation_reason FROM pg_replication_slots')) === 'idle_timeout'
  })
  mirror.start(server)
  await mirror.untilReceived(server)

  await mirror.stop()
  await until('the slot is dropped', async () => (await sql(server, `SELECT pg_drop_replication_slot('anvil')`)) === '')
  mirror.start(server)
  await mirror.untilReceived(server)
  assert.equal(mirror.status().wholeSince, wholeSince, 'the server still had the log')
})

test('a promoted standby is followed, although its slot begins before the new timeline', async (t) => {
  const mirror = await receiver(t)
  const primary = await started(t)
  const standby = await started(t, { standbyOf: primary })
  await sql(standby, `SELECT pg_create_physical_replication_slot('anvil', true)`)
  mirror.start(primary)
  for (let segment = 0; segment < 2; segment++) {
    await mirror.untilReceived(primary)
    await sql(primary, 'SELECT pg_switch_wal()')
  }
  await mirror.untilReceived(primary)
  await mirror.stop()
  // A server that stops sends all of its log to its standby.
  await until('the standby streams', () => sql(primary, `SELECT 1 FROM pg_stat_replication WHERE state = 'streaming'`))
  await primary.stop()
  await sql(standby, 'SELECT pg_promote()')
  mirror.start(standby, { continuesTimeline: 1 })
  await mirror.untilReceived(standby)
  assert.equal(mirror.status().timeline, 2)
})

test('a receiver that was behind at a promotion gets the rest of the old timeline', async (t) => {
  const mirror = await receiver(t)
  const primary = await started(t)
  const standby = await started(t, { standbyOf: primary })
  await sql(standby, `SELECT pg_create_physical_replication_slot('anvil', true)`)
  mirror.start(primary)
  await mirror.untilReceived(primary)
  await mirror.stop()
  const from = { log: mirror.log, timeline: 1, position: mirror.status().position - 1 }
  await sql(primary, 'SELECT pg_switch_wal()')
  await commit(primary)
  await until('the standby streams', () => sql(primary, `SELECT 1 FROM pg_stat_replication WHERE state = 'streaming'`))
  await primary.stop()
  await sql(standby, 'SELECT pg_promote()')
  mirror.start(standby)
  await mirror.untilReceived(standby)

  assert.deepEqual(
    (await native.listWal(from)).map(({ timeline }) => timeline),
    [1, 2],
  )
  let { position } = from
  for (let read = 1; read > 0; position += read) read = (await native.readWal({ ...from, position })).length
  assert.ok(position >= mirror.status().wholeSince, 'there is no gap between the timelines')
})

test('the end of a log is found behind any amount of it, and a trim does not disturb a reader', async (t) => {
  const mirror = await receiver(t)
  const primary = await started(t)
  for (const bytes of [0, 1 << 20, 3 << 20, 40 << 20]) {
    mirror.start(primary)
    await mirror.untilReceived(primary)
    await sql(primary, `SELECT pg_logical_emit_message(false, '', repeat('x', ${bytes}), true)`)
    await mirror.untilReceived(primary)
    await mirror.stop()
    const end = { log: mirror.log, timeline: 1, position: mirror.status().position }
    const [listed, ...others] = (await native.listWal()).filter(({ log }) => log === mirror.log)
    assert.deepEqual(others, [])
    // A record that was being written at the stop may be there, too.
    assert.ok(listed!.position >= end.position)
    await native.trimWal([{ ...end, position: 0 }])
    assert.ok((await native.readWal({ ...end, position: listed!.position - 100 })).length >= 100)
  }
})

test('a promoted standby that lacks commits is refused, unless a restore has left them out', async (t) => {
  const mirror = await receiver(t)
  const primary = await started(t)
  const standby = await started(t, { standbyOf: primary })
  mirror.start(primary)
  await sql(standby, 'SELECT pg_promote()')
  await mirror.untilReceived(primary)
  await mirror.stop()
  mirror.start(standby, { continuesTimeline: 1 })
  await mirror.untilError(/a log that the server does not have/)
  assert.equal(mirror.status().timeline, 1)

  await mirror.stop()
  mirror.start(standby)
  await mirror.untilReceived(standby)
})

test('a certificate without extensions works, and only the certificate that the node has seen', async (t) => {
  const mirror = await receiver(t)
  const authority = certificateAuthority(t)
  const server = await startComposePostgres('anvil_regional', { settings: authority.issue(false) })
  t.after(() => server.stop())
  const login = await withClient(clientConfigOfUrl(server.url), async (client) => loginOf(client, true))
  mirror.start(server, login)
  await mirror.untilReceived(server)

  await mirror.stop()
  for (const [name, value] of Object.entries(authority.issue()))
    await sql(server, `ALTER SYSTEM SET ${name} = ${value}`)
  await server.restart()
  mirror.start(server, login)
  await mirror.untilError(/invalid peer certificate/)
})

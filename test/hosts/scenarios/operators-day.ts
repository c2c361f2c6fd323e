/**
 * An operator's day, under load: docker/docker-compose.ha.yml on three hosts and its node on three more, a seventh host
 * joins, one is drained and removed, and a drive dies and is replaced. Then the primary database crashes, and in the
 * end a whole host dies, with the primary on it. Only then do nodes ask clients to try again. No request fails but
 * those that the dead host was working on. After each failover, deleted data is freed without an operator.
 */
import assert from 'node:assert/strict'
import fs from 'node:fs'
import path from 'node:path'
import { DeleteObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3'
import { clientConfigOfUrl, withClient } from '../../../src/main/postgres/connection.ts'
import { until } from '../../support/until.ts'
import { type AnvilNode, anvil, s3, startNode } from '../anvil-node.ts'
import { ClientLoad } from '../client-load.ts'
import { ClusterWatch, isAlive, nodeOn } from '../cluster-watch.ts'
import { redundantNode, variables } from '../deployment.ts'
import { type Host, joinHost } from '../network.ts'
import { PatroniHost, patroniIsInstalled, untilPrimary } from '../patroni.ts'
import type { Scenario, Stage } from '../steps.ts'
import type { Runtime } from './runtime.ts'

const PATIENCE_MS = 180_000
/** Objects that each step must see written. */
const SOME = 100
const BUCKET = 'day'
const HOUR_MS = 3_600_000

export const operatorsDay = (runtime: Runtime): Scenario => ({
  title: `An operator's day: six hosts with three Postgres servers, under load (${runtime.name})`,
  lacks: () =>
    patroniIsInstalled()
      ? null
      : 'Patroni, etcd and Postgres 18: docs/internals/development.md has the command that installs them',
  async play(stage) {
    const { step, note, after, folder } = stage
    const hosts: Host[] = []
    for (let number = 2; number <= 8; number++) {
      const host = await joinHost(stage.owner, number)
      after(() => host.namespace.remove())
      hosts.push(host)
    }
    const addresses = { HOST_A: hosts[0]!.address, HOST_B: hosts[1]!.address, HOST_C: hosts[2]!.address }
    const servers = hosts.slice(0, 3).map((host) => new PatroniHost(host, { ...variables, ...addresses }, folder))
    const nodes = hosts.map((host, i) => runtime.node(stage, redundantNode(host, i + 1, addresses)))
    for (const { settings } of nodes) Object.assign(settings.env, { ANVIL_WORKERS: '1', ANVIL_GATEWAY_THREADS: '0' })
    const url = nodes[0]!.settings.env['REGIONAL_DATABASE_URL']!
    const replaceable = [path.join(folder, 'first-drive'), path.join(folder, 'second-drive')]
    nodes[5]!.settings.env['ANVIL_DATA_DIRS'] = replaceable.join()

    await step('three Postgres servers elect a primary', async () => {
      for (const server of servers) server.start()
      note(`it is ${await untilPrimary(url, servers)}`)
    })
    await step('six nodes form a cluster', () => Promise.all(nodes.slice(0, 6).map(startNode)))
    const first = watch(stage, nodes[0]!)
    const load = new ClientLoad(BUCKET)
    for (const node of nodes.slice(0, 6)) load.use(node)
    await first.until(
      'all six are alive',
      (state) => hosts.slice(0, 6).every(({ address }) => isAlive(state, address)),
      PATIENCE_MS,
    )
    await load.start()
    const goesOn = async (): Promise<void> => {
      const before = load.acknowledged
      await until(`${SOME} more objects are written`, () => load.acknowledged > before + SOME, {
        timeoutMs: PATIENCE_MS,
        detail: () => JSON.stringify(load.failures),
      })
      assert.deepEqual([load.failures, load.refused], [[], 0])
    }
    /** Resolves when clients can write again after a failover. */
    const untilWritten = async (began: number): Promise<void> => {
      const before = load.acknowledged
      await until('objects are written again', () => load.acknowledged > before + SOME, {
        timeoutMs: PATIENCE_MS,
        detail: () => JSON.stringify(load.failures),
      })
      note(
        `${SOME} objects were written ${seconds(performance.now() - began)} later. Until then, clients were asked ${load.refused} times to try again. The slowest answer took ${seconds(load.slowestMs)}`,
      )
      load.refused = 0
      assert.deepEqual(load.failures, [])
    }
    await step('clients write and read through all of them', goesOn)

    await step('a seventh host joins', async () => {
      await startNode(nodes[6]!)
      load.use(nodes[6]!)
      await goesOn()
    })
    await step('a host is drained and removed', async () => {
      const leaving = nodes[4]!
      const id = nodeOn(first.last!, leaving.host.address)!.id
      assert.match(await anvil(nodes[0]!, 'admin', 'drain', 'node', id), /is empty and may be removed/)
      await load.release(leaving)
      assert.equal(await leaving.stop(), 0)
      await anvil(nodes[0]!, 'admin', 'node', 'remove', id)
      await goesOn()
    })
    await step('a drive dies and is replaced', async () => {
      const dead = replaceable[1]!
      fs.renameSync(dead, `${dead}.broken`)
      await goesOn()
      fs.mkdirSync(dead, { mode: 0o755 })
      await anvil(nodes[5]!, 'admin', 'drive', 'replace', dead)
      await goesOn()
      await first.until(
        'the new drive is online',
        (state) =>
          nodeOn(state, hosts[5]!.address)?.drives.some(
            ({ path: at, state: now }) => at === dead && now === 'online',
          ) === true,
        PATIENCE_MS,
      )
    })
    await step('the primary database crashes, and another one is promoted', async () => {
      const old = await untilPrimary(url, servers)
      const began = performance.now()
      servers.find(({ host }) => host.address === old)!.crashPostgres()
      await until('another server is the primary', async () => (await untilPrimary(url, servers)) !== old, {
        timeoutMs: PATIENCE_MS,
      })
      await untilWritten(began)
    })
    await step('the nodes prove that nothing was lost', async () => note(await untilLossless(nodes[6]!, 1)))
    await step('the server that crashed is a standby again', async () => {
      const standbys = (): Promise<number> =>
        withClient(
          clientConfigOfUrl(url),
          async (client) =>
            (await client.query(`SELECT FROM pg_stat_replication WHERE state = 'streaming'`)).rowCount ?? 0,
        )
      await until('two standbys follow the primary', async () => (await standbys()) === 2, {
        timeoutMs: PATIENCE_MS,
        everyMs: 500,
        detail: () => servers.map((server) => server.log()).join('\n'),
      })
    })
    await step('deleted data is freed without anybody', () => untilFreed(nodes[6]!, url))

    await step('the host of the primary dies', async () => {
      const address = await untilPrimary(url, servers)
      const index = hosts.findIndex((host) => host.address === address)
      load.killed(nodes[index]!)
      await servers[index]!.kill()
      const began = performance.now()
      await untilPrimary(
        url.replace(
          /@[^/]+/,
          `@${Object.values(addresses)
            .filter((other) => other !== address)
            .join()}`,
        ),
        servers,
      )
      note(`another server took writes ${seconds(performance.now() - began)} later`)
      note(`then a write through each node took ${(await load.writeThroughEach()).map(seconds).join(', ')}`)
      await untilWritten(began)
    })
    await step('the nodes prove that again, without the node of that host', async () =>
      note(await untilLossless(nodes[6]!, 2)),
    )
    await step('deleted data is freed without anybody, once the dead host cannot need it any more', async () => {
      // The test skips two waits: Patroni keeps the dead server's slot for half an hour, and Anvil assumes for an hour
      // that the dead node may still be sending objects.
      const primary = await untilPrimary(url, servers)
      await servers.find(({ host }) => host.address === primary)!.configure({ member_slots_ttl: 0 })
      await sql(
        url,
        `UPDATE nodes SET lease_until_ms = lease_until_ms - ${HOUR_MS}
         WHERE process_id IS NOT NULL AND lease_until_ms < extract(epoch FROM now()) * 1000`,
      )
      await untilFreed(nodes[6]!, url)
    })
    await step('everything that was acknowledged is there', () => load.stopAndCheck())
  },
})

const sql = (url: string, text: string, values: unknown[] = []): Promise<Record<string, unknown>[]> =>
  withClient(clientConfigOfUrl(url), async (client) => (await client.query(text, values)).rows)

/** Resolves with the event that says why the failover with this number has lost nothing. */
function untilLossless(node: AnvilNode, failover: number): Promise<string> {
  let events = ''
  return until(
    'an event says so',
    async () => {
      events = await anvil(node, 'cluster', 'events')
      return events.split('\n').filter((line) => line.includes('The failover has lost nothing'))[failover - 1]
    },
    { timeoutMs: PATIENCE_MS, everyMs: 3000, detail: () => events },
  )
}

/** Writes an object and deletes it. The row of its blob goes when all its drives have removed their shards. */
async function untilFreed(node: AnvilNode, url: string): Promise<void> {
  const size = 1_234_567
  const hasBlob = async (): Promise<boolean> => (await sql(url, 'SELECT FROM blobs WHERE size = $1', [size])).length > 0
  const client = s3(node)
  try {
    await client.send(new PutObjectCommand({ Bucket: BUCKET, Key: 'freed', Body: Buffer.alloc(size) }))
    assert.ok(await hasBlob())
    await client.send(new DeleteObjectCommand({ Bucket: BUCKET, Key: 'freed' }))
  } finally {
    client.destroy()
  }
  await until('its shards are removed', async () => !(await hasBlob()), {
    timeoutMs: PATIENCE_MS,
    everyMs: 1000,
    detail: () => anvil(node, 'admin', 'background'),
  })
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`

function watch(stage: Stage, node: AnvilNode): ClusterWatch {
  const started = new ClusterWatch(node)
  stage.after(async () => started.stop())
  return started
}

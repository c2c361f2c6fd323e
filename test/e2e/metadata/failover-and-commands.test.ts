/** `resume`, `move` and `restore` after a failover. The tests share three hosts. */
// @set extra
// @covers src/main/mirror/failover src/main/mirror/log/resume.ts src/main/mirror/place
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { clusterStatus, JoinedCluster } from '../../support/joined-cluster.ts'
import type { NodeProcess } from '../../support/node-process.ts'
import { startComposePostgres } from '../../support/servers/compose-postgres.ts'
import { until } from '../../support/until.ts'

let cluster: JoinedCluster
before(async () => {
  cluster = await JoinedCluster.started()
  await cluster.grow(2)
  await cluster.untilProtected(1)
})
after(() => cluster.dispose())

const patiently = (what: string, holds: () => unknown) =>
  until(what, holds, { timeoutMs: 120_000, detail: () => cluster.logTails() })
const untilAllReady = () => Promise.all(cluster.nodes.map((node) => node.untilReady()))
const known = (node: NodeProcess) => JSON.parse(readFileSync(join(node.stateDir, 'cluster.json'), 'utf8')) as object

/** Resolves with the old host, which is off, and the new one. */
async function failOver(): Promise<[NodeProcess, NodeProcess]> {
  const host = await cluster.untilMayFailOver()
  await cluster.powerOff(host)
  const hasTaken = (node: NodeProcess) => node.postmasterPid() !== null
  await patiently('a standby has taken over', () => cluster.running.some(hasTaken))
  const taker = cluster.running.find(hasTaken)!
  await patiently('it takes writes', () => cluster.write(taker).then(() => true))
  return [host, taker]
}

test('a failover wins over a host that was resumed without knowing of it, and that host keeps its database', async () => {
  const [host, taker] = await failOver()
  const others = cluster.running
  await Promise.all(others.map((node) => cluster.powerOff(node)))
  // The old host was fenced, but has not heard of the result.
  const { fence } = known(taker) as { fence: unknown }
  writeFileSync(join(host.stateDir, 'cluster.json'), JSON.stringify({ ...known(host), fence }))
  host.launch()
  await patiently('the node warns of the failover', () =>
    clusterStatus(host).then(
      () => false,
      (error: Error) => /may have succeeded there.*gone for good/.test(error.message),
    ),
  )
  await host.admin('metadata', 'resume', '--missing-hosts-are-off')
  await host.untilReady()

  for (const node of others) node.launch()
  await patiently('the old host has given way', () => host.postmasterPid() === null)
  await untilAllReady()
  await cluster.verify(taker)
  assert.ok(readdirSync(join(host.stateDir, 'postgres')).some((name) => name.startsWith('replaced-')))
})

test("a database that has been on the operator's servers fails over again", async (t) => {
  const [global, regional] = await Promise.all([
    startComposePostgres('anvil_global', {}),
    startComposePostgres('anvil_regional', {}),
  ])
  t.after(() => Promise.all([global.stop(), regional.stop()]))
  const [node] = cluster.nodes as [NodeProcess]
  await cluster.untilProtected(1)
  Object.assign(node.env, { NEW_GLOBAL_DATABASE_URL: global.url, NEW_REGIONAL_DATABASE_URL: regional.url })
  await node.admin('metadata', 'move')
  await patiently('no node runs Postgres', () => cluster.nodes.every((one) => one.postmasters().length === 0))
  await untilAllReady()
  await cluster.untilProtected(1)
  await Promise.all([global.kill9(), regional.kill9()])
  await node.admin('metadata', 'restore')
  await untilAllReady()
  const [, taker] = await failOver()
  await cluster.verify(taker)
})

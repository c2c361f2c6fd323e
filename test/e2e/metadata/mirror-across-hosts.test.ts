/** The embedded Postgres of a cluster without standbys: its mirror on other hosts, its restore, and its handover. */
// @set safety
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { blockWith } from '../../support/console/pages.ts'
import { clusterStatus, JoinedCluster } from '../../support/joined-cluster.ts'
import { statusOf, type NodeProcess } from '../../support/node-process.ts'
import { play } from '../../support/play.ts'
import { until } from '../../support/until.ts'

const WHOLE = /Every write, delete and change that was acknowledged is there/
let cluster: JoinedCluster
let a: NodeProcess, b: NodeProcess, c: NodeProcess
before(async () => {
  cluster = await JoinedCluster.started({ env: { ANVIL_STANDBYS: '0' } })
  await cluster.grow(2)
  ;[a, b, c] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess]
  await cluster.untilProtected(1)
})
after(() => cluster.dispose())

const idOf = async (node: NodeProcess) => (await clusterStatus(node)).nodeId
const untilWaiting = (node: NodeProcess, reason: RegExp) =>
  until(
    `the node waits: ${reason.source}`,
    () =>
      clusterStatus(node).then(
        () => false,
        (error: Error) => reason.test(error.message),
      ),
    { timeoutMs: 60_000, detail: () => cluster.logTails() },
  )

test('the database is handed to another host while no request fails', async () => {
  const drain = await b.anvil('admin', 'drain', 'node', await idOf(a))
  assert.match(drain.stderr, /runs the database.*hand-over/)
  assert.match((await b.anvil('admin', 'metadata', 'restore')).stderr, /runs the database, so it is not lost/)
  const load = cluster.load(() => cluster.running)
  assert.match(await play([blockWith('docs/operate/cluster.md', 'hand-over')], { node: b }), /runs the database now/)
  await cluster.untilProtected(1)
  await load.stop()
  assert.deepEqual(load.failures(0), [])
  assert.equal(a.postmasterPid(), null)
  assert.equal(existsSync(join(a.stateDir, 'postgres', 'data')), false)
  assert.notEqual(b.postmasterPid(), null)
})

test('after all hosts were off, one of two restores brings everything back, and the old host rejoins', async () => {
  const load = cluster.load(() => [a, c])
  await until('writes are acknowledged', () => load.requests.length > 10)
  await Promise.all([b, a, c].map((node) => cluster.powerOff(node)))
  await load.stop()
  a.launch()
  await untilWaiting(a, /does not answer.*metadata restore/)
  const alone = await a.anvil('admin', 'metadata', 'restore')
  assert.match(alone.stderr, /may still run with the old database.*--missing-hosts-are-off/)
  c.launch()
  await untilWaiting(c, /does not answer/)

  const both = await Promise.all([a, c].map((node) => node.anvil('admin', 'metadata', 'restore')))
  const [won, lost] = both.toSorted((one, other) => one.code! - other.code!)
  assert.deepEqual([won!.code, lost!.code], [0, 1], JSON.stringify(both) + cluster.logTails())
  assert.match(won!.stdout, WHOLE)
  assert.match(lost!.stderr, /another restore/)
  await Promise.all([a.untilReady(), c.untilReady()])
  assert.equal([a, c].filter((node) => node.postmasterPid() !== null).length, 1)
  await cluster.write(a)
  await cluster.verify(c)
  const restorer = a.postmasterPid() === null ? c : a
  await until('the restore is an event', async () =>
    /because the database was lost \(missing: .*\)\. S3 was down for .* Everything that was acknowledged/.test(
      (await restorer.anvil('cluster', 'events')).stdout,
    ),
  )
  const { nodes } = await clusterStatus(restorer)
  assert.deepEqual(nodes.map(({ state }) => state).toSorted(), ['alive', 'alive', 'dead'])

  await b.start()
  assert.equal(b.postmasterPid(), null)
  await cluster.verify(b)
  await cluster.untilProtected(1)
})

test('a database from a snapshot commits nothing, and a restore without the state folder brings the newer state back', async () => {
  const host = cluster.running.find((node) => node.postmasterPid() !== null)!
  const other = cluster.running.find((node) => node !== host)!
  const [home, snapshot] = [join(host.stateDir, 'postgres'), join(host.dir, 'snapshot')]
  const key = (await host.admin('recovery-kit')).trim()
  await cluster.powerOff(host)
  execFileSync('cp', ['-a', home, snapshot])
  await host.start()
  await other.untilReady()
  await cluster.write(other)
  await host.stop()
  rmSync(home, { recursive: true })
  renameSync(snapshot, home)
  host.launch()
  await untilWaiting(host, /older than its mirror/)
  assert.match(
    (await other.anvil('admin', 'metadata', 'resume', '--missing-hosts-are-off')).stderr,
    /runs, but confirms no/,
  )
  await host.stop()
  rmSync(host.stateDir, { recursive: true })
  assert.match(await host.admin('metadata', 'restore', '--key', key), WHOLE)
  await host.start()
  await Promise.all(cluster.running.map((node) => node.untilReady()))
  await cluster.verify(other)
  await cluster.untilProtected(1)
})

test('commits wait while most receivers are away, until the operator states that their hosts are off', async () => {
  const host = cluster.running.find((node) => node.postmasterPid() !== null)!
  const [lost, unable] = cluster.running.filter((node) => node !== host) as [NodeProcess, NodeProcess]
  const lockedBy = await idOf(lost)
  await Promise.all([lost, unable].map((node) => cluster.powerOff(node)))
  await until('the status names the hosts', async () =>
    (await clusterStatus(host)).warnings.some((line) => /waits for node .* to confirm its commits/.test(line)),
  )
  // One host comes back without a mirror. A restore on the lost host had locked it.
  const file = join(unable.stateDir, 'cluster.json')
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), lockedBy }))
  unable.env['ANVIL_METADATA_COPIES'] = '0'
  unable.launch()
  await untilWaiting(unable, /a restore of the metadata has begun/)
  const unlocked = await unable.anvil('admin', 'metadata', 'restore', '--missing-hosts-are-off')
  assert.match(unlocked.stderr, /so it is not lost.*an earlier restore had stopped go on/)
  await untilWaiting(unable, /this node: ANVIL_METADATA_COPIES is 0/)
  assert.match(
    await play([blockWith('docs/operate/losses.md', 'metadata resume')], { node: host }),
    /no longer wait for node .*, node /,
  )
  await host.admin('tenant', 'create', '--name', 'later')
  assert.equal(await statusOf(host.port, '/-/readyz'), 200)
  assert.equal((await clusterStatus(host)).redundancy!.singleNodeAtRisk, true)
  await unable.untilReady()
})

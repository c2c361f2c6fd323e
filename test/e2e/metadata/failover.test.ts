/** The host of the embedded Postgres is lost, and a standby takes over by itself. The tests share three hosts. */
// @set safety
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { readPlace, termOf } from '../../../src/main/config/metadata-place.ts'
import { kill, processesIn } from '../../../src/main/postgres/embedded/postmaster.ts'
import { clusterStatus, JoinedCluster } from '../../support/joined-cluster.ts'
import type { NodeProcess } from '../../support/node-process.ts'
import { signedRequest } from '../../support/raw-http.ts'
import { until } from '../../support/until.ts'

let cluster: JoinedCluster
before(async () => {
  cluster = await JoinedCluster.started()
  await cluster.grow(2)
  await cluster.untilProtected(1)
})
after(() => cluster.dispose())

const placeOf = (node: NodeProcess) => readPlace(node.stateDir)!.place
const others = (host: NodeProcess) => cluster.running.filter((node) => node !== host) as [NodeProcess, NodeProcess]
const patiently = (what: string, holds: () => unknown) =>
  until(what, holds, { timeoutMs: 120_000, detail: () => cluster.logTails() })
const untilEvent = (node: NodeProcess, text: RegExp) =>
  patiently(`an event matches ${text}`, async () => text.test((await node.anvil('cluster', 'events')).stdout))
const request = (node: NodeProcess, method: string, body?: string) =>
  signedRequest(node.port, node.credentials, {
    method,
    path: '/joined/probe',
    body: body === undefined ? undefined : Buffer.from(body),
  })
const untilWritten = (node: NodeProcess, body: string) =>
  patiently('a write is acknowledged', async () => (await request(node, 'PUT', body)).status === 200)
const untilAllReady = () => Promise.all(cluster.nodes.map((node) => node.untilReady()))
const known = (node: NodeProcess) => JSON.parse(readFileSync(join(node.stateDir, 'cluster.json'), 'utf8')) as object

test('after a loss of power, S3 goes on, space is freed without a confirmation, and the old host becomes a standby', async (t) => {
  const host = await cluster.untilMayFailOver()
  const left = others(host)
  const load = cluster.load(() => left)
  await patiently('writes are acknowledged', () => load.requests.length > 10)
  await cluster.powerOff(host)
  await untilEvent(
    left[0],
    /has taken the database over, because .* did not answer\. Requests have waited for about [\d.]+ s/,
  )
  await load.stop()
  t.diagnostic(`the slowest request took ${Math.round(Math.max(...load.requests.map(({ tookMs }) => tookMs)))} ms`)
  // On a busy machine, the failover may take longer than a request waits. test/hosts measures the pause.
  assert.deepEqual(
    load.failures(0).filter(({ status, tookMs }) => status !== 503 || tookMs < 10_000),
    [],
    cluster.logTails(),
  )
  await cluster.write(left[0])
  await cluster.verify(left[1])
  assert.match((await left[0].anvil('cluster', 'status')).stdout, /no failover is possible now .*metadata restore/)

  await host.start()
  assert.equal(host.postmasterPid(), null)
  await cluster.untilStandbys(2)
  await cluster.untilProtected(1)
  await untilEvent(host, /is whole, and removal goes on/)
  assert.doesNotMatch((await host.anvil('cluster', 'events')).stdout, /may lack commits/)
  const folders = readdirSync(join(host.stateDir, 'postgres'))
  assert.deepEqual(
    folders.filter((name) => /^(data|replaced|superseded)/.test(name)),
    [],
  )
})

test('a host that was frozen serves nothing from its old database', async () => {
  const host = await cluster.untilMayFailOver()
  await untilWritten(host, 'old')
  const frozen = [host.pid, ...processesIn(join(host.stateDir, 'postgres', 'data'))]
  for (const pid of frozen) kill(pid, 'SIGSTOP')
  let reads: ReturnType<typeof request>[]
  try {
    await untilWritten(others(host)[0], 'new')
    reads = Array.from({ length: 5 }, () => request(host, 'GET'))
  } finally {
    for (const pid of frozen) kill(pid, 'SIGCONT')
  }
  for (const { status, body } of await Promise.all(reads)) if (status !== 503) assert.equal(body.toString(), 'new')
  await patiently('the old host serves again', async () => (await request(host, 'GET')).body.toString() === 'new')
  assert.equal(host.postmasterPid(), null)
})

test('the host overrules the fence of a failover that has had no result', async () => {
  const host = await cluster.untilMayFailOver()
  const [fenced, candidate] = others(host)
  const { epoch } = placeOf(host)
  const fence = { epoch, term: termOf(placeOf(host)) + 3, by: (await clusterStatus(candidate)).nodeId }
  await fenced.stop()
  writeFileSync(join(fenced.stateDir, 'cluster.json'), JSON.stringify({ ...known(fenced), fence }))
  await fenced.start()
  assert.ok(termOf(placeOf(fenced)) > fence.term)
  assert.notEqual(host.postmasterPid(), null)
  // The next test loses the host at once, before every node has seen that this one is in the roster again.
})

test('a failover wins over a host that was resumed without knowing of it, and that host keeps its database', async () => {
  const [host, taker] = await cluster.failOver()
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

test('a Postgres that hangs is replaced, and a restore right after that failover brings everything back', async (t) => {
  await cluster.untilProtected(1)
  const host = await cluster.untilMayFailOver()
  for (const pid of processesIn(join(host.stateDir, 'postgres', 'data'))) kill(pid, 'SIGSTOP')
  await untilWritten(others(host)[0], 'last')
  const taker = others(host).find((node) => node.postmasterPid() !== null)!
  const [restorer] = others(taker).filter((node) => node !== host) as [NodeProcess]
  await Promise.all([cluster.destroy(taker), cluster.powerOff(restorer)])
  const takerLog = taker.log()
  await patiently('the old host has ended its Postgres', () => host.postmasterPid() === null)
  await cluster.powerOff(host)

  for (const node of [host, restorer]) node.launch()
  for (const node of [host, restorer])
    await patiently('the node waits', () =>
      clusterStatus(node).then(
        () => false,
        (error: Error) => /does not answer.*metadata restore/.test(error.message),
      ),
    )
  const { stdout, stderr } = await restorer.anvil('admin', 'metadata', 'restore')
  assert.match(stdout, /Every write, delete and change that was acknowledged is there/, stderr + cluster.logTails())
  t.diagnostic(
    `the new primary had ${/taken the database over[^]*a backup/.test(takerLog) ? 'a' : 'no'} backup of its own`,
  )
  await Promise.all([host.untilReady(), restorer.untilReady()])
  assert.equal((await request(host, 'GET')).body.toString(), 'last')
  await cluster.verify(restorer)
})

/** In a cluster that grew by token, commands act on what the operator means, and what is revoked ends. */
// @set safety
import assert from 'node:assert/strict'
import { mkdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { HeadObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3'
import { splitCommands } from '../../../src/shared/text/command.ts'
import { bytes } from '../../support/bytes.ts'
import { blockWith } from '../../support/console/pages.ts'
import { anvilSays } from '../../support/hub-client.ts'
import { clusterStatus, JoinedCluster } from '../../support/joined-cluster.ts'
import type { NodeProcess } from '../../support/node-process.ts'
import { play } from '../../support/play.ts'
import { signedRequest } from '../../support/raw-http.ts'
import { until } from '../../support/until.ts'
import { untilCheck } from '../../support/verdict.ts'

let cluster: JoinedCluster
let first: NodeProcess
before(async () => {
  const env = { ANVIL_STANDBYS: '0' }
  cluster = await JoinedCluster.started({ drives: 2, env }, { REGION: 'us-east-1' })
  first = cluster.nodes[0]!
})
after(() => cluster.dispose())

const states = async () =>
  (JSON.parse(await first.admin('invitation', 'list', '--json')) as { state: string }[]).map(({ state }) => state)

async function assertEnded(token: string) {
  const node = await cluster.prepare({ ANVIL_JOIN: token })
  await assert.rejects(node.start(), /the token was revoked/)
}

/** Runs the command that a message suggests in a shell, as it is printed. */
function follow(node: NodeProcess, message: string, part: string, more = '') {
  const printed = splitCommands(message).find((piece) => piece.startsWith('`') && piece.includes(part))
  assert.ok(printed !== undefined, message)
  return play([{ page: 'message', line: 1, text: `${printed.slice(1, -1)} ${more}` }], { node })
}

test('a key that the database needs is not replaced', async () => {
  const shown = await first.admin('secrets', 'show')
  const env = { SECRET_KEY: 'cd'.repeat(32) }
  await assert.rejects(play([blockWith('docs/operate/secrets.md', 'secrets set')], { node: first, env }), /still needs/)
  assert.equal(await first.admin('secrets', 'show'), shown)
})

test('a drain that is refused does not set its rate', async () => {
  const { nodeId } = await clusterStatus(first)
  assert.equal((await first.anvil('admin', 'drain', 'node', nodeId, '--rate', '5MB/s')).code, 1)
  assert.doesNotMatch((await first.anvil('cluster', 'events')).stdout, /MiB\/s/)
})

test("a copy of a STANDARD object does not get the bucket's default class", async () => {
  const [s3, Bucket] = [first.s3(), 'cold']
  await anvilSays(first, ['mb', 'anvil://cold'])
  await first.admin('class', 'set', 'STANDARD_IA', '--code', '1+1')
  await first.admin('bucket', 'set-storage-class', '--bucket', Bucket, '--class', 'STANDARD_IA')
  await s3.send(new PutObjectCommand({ Bucket, Key: 'hot', Body: 'x', StorageClass: 'STANDARD' }))
  await anvilSays(first, ['cp', 'anvil://cold/hot', 'anvil://cold/copied'])
  await anvilSays(first, ['mv', 'anvil://cold/copied', 'anvil://cold/moved'])
  assert.equal((await s3.send(new HeadObjectCommand({ Bucket, Key: 'moved' }))).StorageClass, undefined)
})

test('an invitation ends by a command, and with a new cluster secret', async () => {
  const revoked = await cluster.invite()
  const [, id] = /^(\w{12}) +open/m.exec(await first.admin('invitation', 'list'))!
  const outdated = await cluster.invite()
  assert.equal((await first.anvil('admin', 'invitation', 'revoke', 'unknown')).code, 1)
  await first.admin('invitation', 'revoke', id!)
  assert.deepEqual(await states(), ['revoked', 'open'])
  await first.stop()
  first.env['ANVIL_CLUSTER_SECRET'] = 'another-cluster-secret-0000'
  await first.start()
  await Promise.all([revoked.token, outdated.token].map(assertEnded))
})

test('a deleted object does not make a host indispensable', async () => {
  for (const request of [{ method: 'PUT', body: bytes(300_000) }, { method: 'DELETE' }])
    assert.ok((await signedRequest(first.port, first.credentials, { path: '/joined/gone', ...request })).status < 300)
  await cluster.grow(2)
  await cluster.untilProtected(1)
})

test('a stop that was approved is no critical state', async () => {
  const third = cluster.running[2]!
  assert.equal((await third.anvil('cluster', 'may-stop', '--wait', '2m')).code, 0)
  await third.stop()
  const health = await until('the status has noticed', async () => {
    const { health: now } = await clusterStatus(first)
    return JSON.stringify(now).includes('can spare no shard') ? now : null
  })
  await third.start()
  assert.equal(health.status, 'warning', JSON.stringify(health))
})

test('the first host remembers its region, and names a setting that contradicts it', async () => {
  await first.stop()
  first.env['REGION'] = 'elsewhere'
  await assert.rejects(first.start(), /REGION is elsewhere, but .* us-east-1/)
  delete first.env['REGION']
  await first.start()
  assert.equal((await clusterStatus(first)).region, 'us-east-1')
  await until('it takes writes', () => cluster.write(first).then(() => true))
})

test('the old path of a disk that has moved to another host does not name that drive', async () => {
  const third = cluster.running[2]!
  const [old, moved] = [join(third.dir, `Tom's "old" \`disk\` $1`), join(first.dir, 'moved')]
  mkdirSync(old)
  await third.admin('drive', 'add', old)
  const refusal = (await third.anvil('admin', 'drive', 'replace', old)).stderr
  assert.match(await follow(first, refusal, 'drain drive', '--cancel'), /is used again/)
  await third.stop()
  renameSync(old, moved)
  await first.admin('drive', 'add', moved)
  await third.start()
  assert.match((await third.anvil('admin', 'drain', 'drive', old, '--no-wait')).stderr, /has moved to/)
  const { details, next } = await untilCheck(first, 'drive-down', /has moved to another host/)
  await assert.rejects(follow(first, next, 'drive replace'), /has moved to another host, run this command on/)
  assert.match(await follow(third, details.join(), 'drive replace'), /has moved to .*, and stays in use/)
  const active = async () =>
    (await first.sql('SELECT FROM drives WHERE state = 0 AND path = ANY ($1)', [[old, moved]])).length
  await until('the old path has a new drive', async () => (await active()) === 2)
})

test('a removed node stops, reads no status, and may come back; all invitations end', async () => {
  const third = cluster.running[2]!
  const { token } = await cluster.invite('--uses', '2', '--valid', '7d')
  const readStatus = () => third.anvil('cluster', 'events', '--host', first.env['GRPC_BIND_ADDR']!)
  assert.equal((await readStatus()).code, 0)
  const removed = await first.admin('node', 'remove', '--force', (await clusterStatus(third)).nodeId)
  assert.match(removed, /still has the secrets/)
  await assertEnded(token)
  await until('it has stopped', () => !third.running, { timeoutMs: 120_000, detail: () => third.logTail() })
  assert.match(third.log(), /was removed from the cluster. If that was a mistake/)
  assert.match((await readStatus()).stderr, /this host was removed from the cluster/)
  for (const words of [['status'], ['report', join(third.dir, 'report.json')]]) {
    const { stderr } = await third.anvil('cluster', ...words, '--host', first.env['GRPC_BIND_ADDR']!)
    assert.match(stderr, /this host was removed from the cluster/)
  }
  const env = { SECRET_KEY: 'cd'.repeat(32), ANVIL_STATE_DIR: third.stateDir }
  const replacing = play([blockWith('docs/operate/secrets.md', 'secrets set')], { node: third, env })
  await assert.rejects(replacing, /the database cannot say whether it is needed/)
  await follow(first, third.log().slice(third.log().indexOf('If that was a mistake')), 'remove --undo')
  await until('its commands work again', async () => (await readStatus()).code === 0)
})

/**
 * Seven drives of one host, of which some die: what is rebuilt when, what operators are told, and what they may give
 * up.
 */
// @set safety
import assert from 'node:assert/strict'
import { renameSync, statfsSync } from 'node:fs'
import { it, type TestContext } from 'node:test'
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3'
import type { ClusterStatus__Output } from '../../../src/main/grpc/generated/anvil/v1/ClusterStatus.ts'
import { formatBytes } from '../../../src/shared/amounts.ts'
import { bytesOf } from '../../../src/shared/file-systems.ts'
import { SYSTEM_BUCKET } from '../../../src/shared/ids.ts'
import { bytes } from '../../support/bytes.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { signedRequest } from '../../support/raw-http.ts'
import { until } from '../../support/until.ts'
import { status } from '../../support/status.ts'

const OBJECTS = 40
const PATIENCE = { timeoutMs: 120_000, everyMs: 300 }
/** For tests that need every object to lack a shard when some drives are away. */
const CODED = { ANVIL_FULL_COPY_SIZE: '0' }

async function host(t: TestContext, env: Record<string, string> = {}, drives = 7) {
  const node = await NodeProcess.started({ drives, env })
  t.after(() => node.dispose())
  await node.s3().send(new CreateBucketCommand({ Bucket: 'data' }))
  for (let i = 0; i < OBJECTS; i++)
    await node.s3().send(new PutObjectCommand({ Bucket: 'data', Key: `${i}`, Body: bytes(50_000, i) }))
  const untilDrives = (indexes: number[], state: string) =>
    until(
      `they are ${state}`,
      async () => {
        const now = (await status(node)).drives
        return indexes.every((i) => now.find(({ path }) => path === node.drives[i])!.state === state)
      },
      PATIENCE,
    )
  const redundancy = async () => ((await node.adminSocket('GET', '/cluster')) as ClusterStatus__Output).redundancy!
  return {
    node,
    redundancy,
    untilDrives,
    async pull(...indexes: number[]) {
      for (const i of indexes) renameSync(node.drives[i]!, `${node.drives[i]}.out`)
      await untilDrives(indexes, 'offline')
    },
    async putBack(...indexes: number[]) {
      for (const i of indexes) renameSync(`${node.drives[i]}.out`, node.drives[i]!)
      await untilDrives(indexes, 'online')
    },
    untilFull: () =>
      until('all is rebuilt', async () => (await redundancy()).objectsBelowFull === 0, {
        ...PATIENCE,
        detail: () => node.logTail(),
      }),
    async readable() {
      const answers = await Promise.all(
        Array.from({ length: OBJECTS }, (_, i) =>
          signedRequest(node.port, node.credentials, { method: 'GET', path: `/data/${i}` }),
        ),
      )
      return answers.filter(({ body }, i) => body.equals(bytes(50_000, i))).length
    },
    health: async () => ((await (await fetch(`${node.endpoint}/-/healthz`)).json()) as { reason: string }).reason,
    async metric(name: string) {
      const text = await (await fetch(`http://${node.env['ANVIL_METRICS_BIND_ADDR']}/metrics`)).text()
      return Number(
        text
          .split('\n')
          .find((line) => line.startsWith(`${name} `))
          ?.split(' ')[1],
      )
    },
    async refused(...words: string[]) {
      const { code, stderr } = await node.anvil('admin', ...words)
      assert.equal(code, 1, stderr)
      return stderr
    },
  }
}

it('a drive that is away counts at once, and is rebuilt after the delay without a command; when it is back, it is used again', async (t) => {
  const { node, pull, putBack, redundancy, untilFull, readable, health, metric } = await host(t, {
    ANVIL_REPAIR_DELAY_SECS: '10',
  })
  await pull(0)
  const { objectsBelowFull } = await redundancy()
  const [{ objects }] = (await node.sql<{ objects: number }>(
    'SELECT count(*)::int AS objects FROM blobs JOIN placement_groups g ON g.id = pg_id JOIN drives ON drive_id = ANY(members) WHERE path = $1',
    [node.drives[0]],
  )) as [{ objects: number }]
  assert.ok(objects > 0)
  assert.equal(objectsBelowFull, objects)
  await untilFull()
  await until(
    'the metrics and the health say so, too',
    async () => (await metric('anvil_objects_below_full')) === 0 && !(await health()).includes('objects'),
  )
  await pull(1, 2)
  assert.equal(await readable(), OBJECTS, 'three drives are away')
  await putBack(0, 1, 2)
  await untilFull()
  assert.equal((await redundancy()).code, '4+2')
  assert.equal(await readable(), OBJECTS)
})

it('while the repair waits, everybody says the same, and for what; without a shard to spare it does not wait', async (t) => {
  const { node, pull, redundancy, untilFull, readable, health, metric } = await host(t, CODED)
  await pull(0)
  const { objectsBelowFull, groupsBelowFull, repairWaitsFor } = await redundancy()
  assert.match(repairWaitsFor, new RegExp(`^drive \\S+:${node.drives[0]} to come back, for 1[45] ?m`))
  assert.equal(await metric('anvil_objects_below_full'), objectsBelowFull)
  assert.equal(await metric('anvil_groups_incomplete'), groupsBelowFull)
  await until('the health says so', async () => (await health()).includes('objects lack shards'))
  const { stdout } = await node.anvil('cluster', 'status')
  assert.match(
    stdout,
    new RegExp(` ${objectsBelowFull} objects below full redundancy.*\\n +the repair waits for drive `),
  )

  await pull(1)
  await untilFull()
  assert.equal((await redundancy()).code, '3+2')
  await pull(2, 3)
  assert.equal(await readable(), OBJECTS, 'four drives are away')
})

it('`repair now` does not wait for a drive', async (t) => {
  const { node, pull, untilFull } = await host(t)
  await pull(0)
  await until('the node has noted it', async () =>
    (await node.admin('repair', 'now')).includes('is rebuilt on other drives now'),
  )
  await untilFull()
})

it('a drive that works or is needed is given up only by force, and that can be undone', async (t) => {
  const { node, pull, putBack, untilDrives, redundancy, untilFull, readable, health, metric, refused } = await host(
    t,
    CODED,
    6,
  )
  const [first, second, third] = node.drives as [string, string, string]
  assert.match(
    await refused('drive', 'replace', third),
    /works and is not drained.*one more drive may fail.*anvil admin drain drive/,
  )
  await node.stop()
  assert.match(await refused('drive', 'replace', third), /works and is not drained/, 'also while the node is stopped')
  assert.match(await refused('node', 'remove', await nodeIdOf(node)), /is needed/)
  for (const path of [first, second, third]) renameSync(path, `${path}.out`)
  assert.match(await refused('drive', 'replace', first), /is needed: without it, objects cannot be read/)
  await node.start()
  // The figure counts blobs, so also those of the metadata's backups on all six drives.
  const backups = await node.sql(
    'SELECT FROM blobs JOIN placement_groups ON pg_id = id WHERE bucket_id = $1 AND refs > 0 AND k + m = 6',
    [SYSTEM_BUCKET],
  )
  assert.partialDeepStrictEqual(await redundancy(), {
    objectsBelowFull: OBJECTS + backups.length,
    singleDriveAtRisk: true,
    repairWaitsFor: 'drives that are away: too few shards are left to rebuild from',
  })
  assert.ok((await metric('anvil_groups_at_risk{risk="unreadable"}')) > 0)
  await until('the health says so', async () => (await health()).includes('objects cannot be read'))
  assert.match(await refused('drive', 'replace', node.drives[3]!), /is needed/)

  assert.match(await node.admin('drive', 'replace', third, '--force'), /objects cannot be read/)
  // The node makes a new drive at the mount point. The old disk is then mounted over it.
  await untilDrives([2], 'online')
  renameSync(third, `${third}.new`)
  assert.match(await refused('drive', 'replace', '--undo', third), /holds no drive/)
  await untilDrives([2], 'offline')
  renameSync(`${third}.out`, third)
  await until('the node says how to get it back', async () =>
    (await status(node)).drives.some(({ reason }) =>
      /holds drive (\w+), .*`anvil admin drive replace --undo \1`/.test(reason),
    ),
  )
  assert.equal(await readable(), 0)
  await node.admin('drive', 'replace', '--undo', third)
  await untilDrives([2], 'online')
  assert.equal(await readable(), OBJECTS)
  assert.match(await refused('drive', 'replace', '--undo', third), /no drive .* was given up/)

  await putBack(0, 1)
  await untilFull()
  await pull(2)
  assert.match(
    await node.admin('drive', 'replace', third),
    /is given up: .* rebuilt, and until then one more drive may fail/,
  )
  await untilFull()
  assert.equal(await readable(), OBJECTS)
})

it('a node that was removed by force comes back with its data', async (t) => {
  const { node, readable, refused } = await host(t, {}, 3)
  await node.stop()
  const id = await nodeIdOf(node)
  assert.match(await refused('node', 'remove', '--undo', id), /no node .* was removed/)
  await node.admin('node', 'remove', '--force', id)
  await assert.rejects(node.start(), /node remove --undo/)
  await node.admin('node', 'remove', '--undo', id)
  await node.start()
  assert.equal(await readable(), OBJECTS)
})

it('drives on one file system are named at the start, and their space counts once', async (t) => {
  const { node } = await host(t, {}, 3)
  const warning = `drives ${node.drives.join(', ')} are on one file system`
  assert.ok(node.log().includes(warning))
  const { stdout } = await node.anvil('cluster', 'status')
  const { totalBytes } = bytesOf(statfsSync(node.dir))
  assert.ok(stdout.includes(warning) && stdout.includes(` of ${formatBytes(totalBytes)} `), stdout)
})

async function nodeIdOf(node: NodeProcess): Promise<string> {
  return (JSON.parse(await node.admin('node', 'list', '--json')) as { nodeId: string }[])[0]!.nodeId
}

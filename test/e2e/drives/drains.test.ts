/**
 * An operator takes a drive and a node out of use while clients write and read: no request fails, and nothing is
 * missing afterwards.
 */
// @set safety
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { CreateBucketCommand } from '@aws-sdk/client-s3'
import { bytes } from '../../support/bytes.ts'
import { TestCluster, clusterState } from '../../support/cluster.ts'
import { Load } from '../../support/load.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { blockWith } from '../../support/console/pages.ts'
import { play, type Reader } from '../../support/play.ts'
import { signedRequest } from '../../support/raw-http.ts'
import { s3Path } from '../../support/sigv4.ts'
import { until } from '../../support/until.ts'
import { sameBytes } from '../s3/objects/context.ts'
import { status, untilStatus, whileAwake } from '../../support/status.ts'

const BUCKET = 'drained'
const SIZES = [200, 9000, 100_000, 600_000]
const PER_SECOND = 10
/** With this rate, moves take long enough to be seen. */
const SLOW = '100kB/s'
const SEEN_MS = 120_000

async function readAll(node: NodeProcess, { written }: Load): Promise<void> {
  const waiting = [...written]
  await Promise.all(
    Array.from({ length: 8 }, async () => {
      for (let entry = waiting.pop(); entry !== undefined; entry = waiting.pop()) {
        const [key, { seed, size }] = entry
        const answer = await signedRequest(node.port, node.credentials, { method: 'GET', path: s3Path(BUCKET, key) })
        assert.equal(answer.status, 200, `${key}: ${answer.code}\n${node.logTail()}`)
        sameBytes(answer.body, bytes(size, seed), key)
      }
    }),
  )
}

/**
 * What operators see while data moves at the rate SLOW: `anvil cluster status --watch` prints `line`, and the metrics
 * say the same. After that, data moves fast again.
 */
async function assertShown(node: NodeProcess, work: 'drain' | 'rebalancing', line: RegExp): Promise<void> {
  const endMs = performance.now() + SEEN_MS
  const { stdout } = await node.anvilKilled(
    (printed) => line.test(printed) || performance.now() > endMs,
    'cluster',
    'status',
    '--watch',
  )
  assert.match(stdout, line)
  const [done, left, speed, seconds] = (await until(
    'the metrics have its speed, too, and it waits for nothing',
    async () => {
      const text = await (await fetch(`http://${node.env['ANVIL_METRICS_BIND_ADDR']}/metrics`)).text()
      const figures = ['done_bytes', 'left_bytes', 'bytes_per_second', 'left_seconds', 'waiting'].map((name) =>
        Number(new RegExp(`^anvil_moving_${name}\\{work="${work}"\\} (\\S+)$`, 'm').exec(text)?.[1]),
      )
      return figures[2]! > 0 && figures[4] === 0 ? figures : null
    },
  )) as [number, number, number, number]
  assert.ok(
    done > 0 && left > 0 && Math.abs(seconds - left / speed) < 0.01 * seconds,
    JSON.stringify({ done, left, speed, seconds }),
  )
  await node.sql('UPDATE data_moves SET rate = 200000000')
}

const assertNoneFailed = async (load: Load, logs: () => string): Promise<void> => {
  await load.stop()
  assert.ok(load.requests.length > 20)
  assert.deepEqual(
    load.requests.filter(({ status: answer, wrong }) => answer !== 200 || wrong),
    [],
    logs(),
  )
}

test(
  'one of seven drives of a host is emptied and taken out; a new one gets its share',
  { timeout: 450_000 },
  async (t) => {
    const node = await NodeProcess.started({
      drives: 7,
      env: { ANVIL_UNDELETE_SECS: '0', ANVIL_ORPHAN_AGE_SECS: '5' },
    })
    try {
      await node.s3().send(new CreateBucketCommand({ Bucket: BUCKET }))
      const load = new Load({ bucket: BUCKET, nodes: () => [node], perSecond: PER_SECOND, sizes: SIZES }, new Map())
      await until('there is something to move', () => load.written.size > 30)
      const { path } = (await status(node)).drives.find((drive) => drive.path === node.drives[2])!
      const beganMs = performance.now()
      const [said] = await Promise.all([
        whileAwake([node], node.admin('drain', 'drive', path, '--rate', SLOW)),
        assertShown(
          node,
          'drain',
          new RegExp(`^drive \\S+:${path} is emptied: [1-9].* of .* moved, .*/s, .* left$`, 'm'),
        ),
      ])
      t.diagnostic(`it was empty after ${Math.round(performance.now() - beganMs)} ms`)
      assert.match(said, new RegExp(`^drive \\S+:${path} is empty and may be removed`, 'm'))
      assert.match(
        (await node.anvil('cluster', 'status')).stdout,
        new RegExp(`^drive \\S+:${path} is empty and may be removed$`, 'm'),
      )
      await assertNoneFailed(load, () => node.logTail())

      await node.stop()
      const drives = [...node.drives.filter((one) => one !== path), join(node.dir, 'new')]
      node.env['ANVIL_DATA_DIRS'] = drives.join()
      rmSync(path, { recursive: true })
      await node.start()
      await readAll(node, load)

      const [evened] = await Promise.all([
        whileAwake([node], node.admin('rebalance', '--rate', SLOW)),
        assertShown(
          node,
          'rebalancing',
          /^drives are evened out: [1-9].* of at most .* moved, .*\/s, at most .* left$/m,
        ),
      ])
      t.diagnostic(evened.trim().replaceAll('\n', '; '))
      // A few groups with little in them cannot be evened out to 5 %; balance.test.ts has real sizes.
      const apart = [...evened.matchAll(/fill ([\d.]+) %(?: to ([\d.]+) %)?/g)].map(
        ([, least, most = least]) => Number(most) - Number(least),
      )
      assert.ok(apart.length === 3 && apart[2]! < apart[0]! && apart[0]! <= 100, evened)
      assert.match((await node.anvil('cluster', 'status')).stdout, /each node writes at most 191 MiB\/s/)
      await until(
        'the events tell of all that',
        async () => {
          const kinds = (
            JSON.parse((await node.anvil('cluster', 'events', '--json')).stdout) as { kind: string }[]
          ).map(({ kind }) => kind)
          return ['drain-begun', 'groups-sealed', 'drain-ended', 'rebalancing-begun', 'rebalancing-ended'].every(
            (kind) => kinds.includes(kind),
          )
        },
        { everyMs: 500 },
      )
      await readAll(node, load)
      // protected as before: any two may go
      await node.stop()
      for (const gone of drives.slice(0, 2)) rmSync(gone, { recursive: true })
      await node.start()
      await readAll(node, load)
    } finally {
      await node.dispose()
    }
  },
)

test(
  'a drain outlives a restart, is cancelled, and is refused where the rest is too little',
  { timeout: 300_000 },
  async () => {
    const node = await NodeProcess.started({ drives: 3 })
    try {
      const drive = node.drives[1]!
      const refused = await node.anvil('admin', 'drain', 'drive', drive)
      assert.equal(refused.code, 1)
      assert.match(
        refused.stderr,
        /cannot be drained: data would be protected less: it would survive the loss of 1 drive, and survives 2 drives now\. You can force the drain if you accept that/,
      )
      const nodeId = (await clusterState(node)).members[0]!.nodeId
      const alone = await node.anvil('admin', 'drain', 'node', nodeId, '--force')
      assert.equal(alone.code, 1)
      assert.match(alone.stderr, /at least two other drives must take new data/)
      assert.equal((await node.anvil('admin', 'drain', 'drive', '/no/such')).code, 1)

      await node.s3().send(new CreateBucketCommand({ Bucket: BUCKET }))
      const path = s3Path(BUCKET, 'one')
      const put = () => signedRequest(node.port, node.credentials, { method: 'PUT', path, body: bytes(50_000, 1) })
      assert.equal((await put()).status, 200)
      assert.match(
        await node.admin('drain', 'drive', drive, '--force', '--no-wait'),
        /takes no new data and is emptied/,
      )
      await node.stop()
      await node.start()
      assert.equal((await status(node)).health.code, '1+1')
      assert.equal((await put()).status, 200)
      await node.admin('drain', 'drive', drive, '--cancel')
      await untilStatus(node, 'it takes new data again', ({ health }) => health.code === '1+2')
    } finally {
      await node.dispose()
    }
  },
)

test('a node of a cluster is emptied, stopped and removed', { timeout: 300_000 }, async (t) => {
  const cluster = await TestCluster.started({ nodes: 4, drives: 2 })
  try {
    const [first, second, third, leaving] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess, NodeProcess]
    const rest = [first, second, third]
    await first.s3().send(new CreateBucketCommand({ Bucket: BUCKET }))
    // the node that leaves serves clients until it is empty
    let serving = [...cluster.nodes]
    const load = new Load({ bucket: BUCKET, nodes: () => serving, perSecond: PER_SECOND, sizes: SIZES }, new Map())
    await until('there is something to move', () => load.written.size > 30)
    const { nodeId } = (await clusterState(leaving)).members.find(({ addrs }) =>
      addrs.includes(cluster.addressOf(leaving)),
    )!
    const operator: Reader = { node: first, standIns: [['ID', nodeId]] }
    const beganMs = performance.now()
    assert.match(
      await whileAwake(cluster.nodes, play([blockWith('docs/operate/cluster.md', 'drain node')], operator)),
      new RegExp(`node \\S+#${nodeId.slice(-6)} is empty and may be removed`),
    )
    t.diagnostic(`it was empty after ${Math.round(performance.now() - beganMs)} ms`)
    assert.match(
      (await first.anvil('cluster', 'status')).stdout,
      new RegExp(`^node \\S+#${nodeId.slice(-6)} is empty and may be removed$`, 'm'),
    )
    serving = rest
    await load.answered()
    await leaving.stop()
    await play([blockWith('docs/operate/cluster.md', 'node remove')], operator)
    const before = load.requests.length
    await until('requests go on', () => load.requests.length > before + 3 * PER_SECOND)
    await assertNoneFailed(load, () => cluster.logTails())
    await readAll(second, load)
    await untilStatus(first, 'nothing is left to repair', ({ metadata }) => metadata.repairs === 0)
    await third.kill()
    await readAll(first, load)
  } finally {
    await cluster.dispose()
  }
})

test('a node that died is missed until it is removed', { timeout: 120_000 }, async () => {
  const cluster = await TestCluster.started({ nodes: 2 })
  try {
    const [first, dead] = cluster.nodes as [NodeProcess, NodeProcess]
    const { nodeId } = (await clusterState(first)).members.find(({ addrs }) => addrs.includes(cluster.addressOf(dead)))!
    const isMissed = async (): Promise<boolean> =>
      (await status(first)).health.warnings.some((line) => line.includes(nodeId) && line.endsWith('is dead'))
    const isCounted = async (): Promise<boolean> =>
      /^anvil_members\{state="dead"\} 1$/m.test(
        await (await fetch(`http://${first.env['ANVIL_METRICS_BIND_ADDR']}/metrics`)).text(),
      )
    await dead.kill()
    await until('it is missed', async () => (await isMissed()) && (await isCounted()), { timeoutMs: 60_000 })
    await first.admin('node', 'remove', nodeId, '--force')
    await until('nobody misses it any more', async () => !(await isMissed()) && !(await isCounted()))
    await until(
      'the status no longer lists it',
      async () =>
        (JSON.parse((await first.anvil('cluster', 'status', '--json')).stdout) as { nodes: unknown[] }).nodes.length ===
        1,
      { everyMs: 500 },
    )
  } finally {
    await cluster.dispose()
  }
})

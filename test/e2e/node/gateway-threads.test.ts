/** Gateways in threads of their own that share the port: requests, kill -9, SIGTERM, and starts that fail. */
// @set safety
import assert from 'node:assert/strict'
import { createServer } from 'node:net'
import { after, before, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3'
import { Upload } from '@aws-sdk/lib-storage'
import { loadNodeConfig } from '../../../src/main/config/load-node-config.ts'
import { rateLimitMemory } from '../../../src/main/gateway/index.ts'
import { threadGateways } from '../../../src/main/node/threads/gateways.ts'
import { DatabaseGate } from '../../../src/main/postgres/database-gate.ts'
import { createNodeKeyring } from '../../../src/main/secrets/node-keyring.ts'
import { EMBEDDED_DATABASES, embeddedClientConfig } from '../../../src/main/postgres/embedded/supervisor.ts'
import { bytes, md5 } from '../../support/bytes.ts'
import { TestCluster } from '../../support/cluster.ts'
import { signedRequest } from '../../support/raw-http.ts'
import { until } from '../../support/until.ts'
import { NodeProcess } from '../../support/node-process.ts'

const MIB = 1024 * 1024
const BUCKET = 'threads'
/** The least that two gateway threads need. */
const CONNECTIONS = 31
const THREADS = { ANVIL_GATEWAY_THREADS: '2', ANVIL_DATABASE_CONNECTIONS: String(CONNECTIONS) }

let node: NodeProcess
let s3: S3Client
before(async () => {
  node = await NodeProcess.started({ drives: 3, env: THREADS })
  s3 = node.s3()
  await s3.send(new CreateBucketCommand({ Bucket: BUCKET }))
})
after(() => node?.dispose())

const put = (key: string, body: Buffer) => s3.send(new PutObjectCommand({ Bucket: BUCKET, Key: key, Body: body }))

async function get(key: string): Promise<Buffer> {
  const { Body } = await s3.send(new GetObjectCommand({ Bucket: BUCKET, Key: key }))
  return Buffer.from(await Body!.transformToByteArray())
}

const acknowledged = new Map<string, Buffer>()
const readAll = () =>
  Promise.all([...acknowledged].map(async ([key, body]) => assert.equal(md5(await get(key)), md5(body), key)))

// A node asks its threads for a report when it renews its lease. Without an answer, it could not release the lease when
// it stops.
test('a question to a thread that is just ending gets an answer or an error', async () => {
  const loaded = loadNodeConfig(node.env, { mayGenerate: false, workingDir: node.dir })
  assert.ok('config' in loaded)
  const { config } = loaded
  const health = { ok: true, body: { status: 'ok', reason: '' } } as const
  const notAsked = () => assert.fail('no request asks the main thread')
  const gateways = await threadGateways(
    1,
    {
      config,
      global: embeddedClientConfig(node.stateDir, EMBEDDED_DATABASES.global),
      regional: embeddedClientConfig(node.stateDir, EMBEDDED_DATABASES.regional),
      view: {
        drives: { version: 0, drives: [], everTwoDrives: false },
        probes: { live: health, ready: health, write: health, read: health },
      },
      rates: rateLimitMemory(),
      gate: new DatabaseGate().memory,
      keyMemory: createNodeKeyring(config.encryptionKeys).memory,
    },
    {
      onFailure: assert.ifError,
      onChange: () => {},
      main: {
        status: notAsked,
        stopProbe: notAsked,
        mayStop: notAsked,
        isRemoved: () => Promise.resolve(false),
        takeTrace: notAsked,
        report: notAsked,
        caller: notAsked,
        events: notAsked,
      },
    },
  )
  let isClosed = false
  const closed = gateways.close().then(() => (isClosed = true))
  let open = 0
  const settled = (): number => open--
  while (!isClosed) {
    open++
    gateways.report().then(settled, settled)
    await setImmediate()
  }
  await closed
  assert.equal(open, 0)
})

test('objects of every way of storing go in and out, over many connections', async () => {
  const bodies = Array.from({ length: 40 }, (_, i) => [`key${i}`, bytes([200, 9000, MIB + 1][i % 3]!, i)] as const)
  await Promise.all(
    bodies.map(async ([key, body]) => {
      await put(key, body)
      acknowledged.set(key, body)
    }),
  )
  const big = bytes(12 * MIB, 99)
  await new Upload({ client: s3, params: { Bucket: BUCKET, Key: 'parts', Body: big }, partSize: 5 * MIB }).done()
  acknowledged.set('parts', big)
  await readAll()
  const [open] = await node.sql<{ n: number }>(
    `SELECT count(*)::int AS n FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()`,
  )
  assert.ok(open!.n <= CONNECTIONS, `${open!.n} connections to Postgres`)
})

test('what was acknowledged before kill -9 is there after the restart', async () => {
  let running = true
  const writing = Promise.all(
    Array.from({ length: 4 }, async (_, writer) => {
      for (let i = 0; running; i++) {
        const [key, body] = [`killed${writer}-${i}`, bytes(50_000 + i, writer * 1000 + i)]
        try {
          await put(key, body)
        } catch {
          return // not acknowledged: anything may have become of it
        }
        acknowledged.set(key, body)
      }
    }),
  )
  await new Promise((resolve) => setTimeout(resolve, 500))
  await node.kill()
  running = false
  await writing
  await node.start()
  await readAll()
})

test('SIGTERM ends every thread, and nothing is cut', async () => {
  const body = bytes(8 * MIB, 7)
  const last = put('last', body).then(
    () => 'acknowledged',
    () => 'refused',
  )
  await new Promise((resolve) => setTimeout(resolve, 20))
  const exit = await node.stop()
  assert.deepEqual(exit, { code: 0, signal: null }, node.logTail())
  // either it was refused as a whole, or it is there
  const outcome = await last
  await node.start()
  if (outcome === 'acknowledged') assert.equal(md5(await get('last')), md5(body))
})

test('a port that is taken stops the start with a clear line, and every thread with it', async () => {
  await node.stop()
  const other = createServer().listen(node.port, '127.0.0.1')
  try {
    node.launch()
    const exit = await node.exit
    assert.equal(exit.code, 2, node.logTail())
    assert.match(node.logTail(), new RegExp(`HTTP_BIND_ADDR is 127.0.0.1:${node.port}, must be .*EADDRINUSE`))
  } finally {
    await new Promise((resolve) => other.close(resolve))
  }
})

test('the threads of a node that starts know the drives of the others when its port opens', async () => {
  const cluster = await TestCluster.started({ nodes: 2, env: { ANVIL_GATEWAY_THREADS: '1' } })
  try {
    const restarted = cluster.node(1)
    await restarted.s3().send(new CreateBucketCommand({ Bucket: 'early' }))
    for (let starts = 0; starts < 3; starts++) {
      await restarted.stop()
      const put = () =>
        signedRequest(restarted.port, restarted.credentials, {
          method: 'PUT',
          path: '/early/first',
          body: Buffer.alloc(10_000),
        }).catch(() => null) // The port is still closed.
      const [first] = await Promise.all([
        until('the port is open', put, { everyMs: 5, timeoutMs: 60_000 }),
        restarted.start(),
      ])
      assert.equal(first.status, 200, first.text)
    }
  } finally {
    await cluster.dispose()
  }
})

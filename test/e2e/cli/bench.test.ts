/** `anvil bench` against real nodes. The runs are very short, and no test looks at a speed. */
// @set extra
// @covers src/main/cli/bench
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer, request, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { after, afterEach, before, test } from 'node:test'
import { ListBucketsCommand, ListObjectsV2Command, PutObjectCommand } from '@aws-sdk/client-s3'
import { NodeProcess, outputOf } from '../../support/node-process.ts'
import { MAIN } from '../../support/program.ts'
import { until } from '../../support/until.ts'

interface Result {
  operation: string
  sizeBytes: number
  seconds: number
  requests: number
  requestsPerSecond: number
  bytesPerSecond: number
  p50Ms: number | null
  p99Ms: number | null
  failures: Record<string, number>
}

const SHORT = ['--seconds', '0.3', '--warm-up', '0', '--connections', '3']

let node: NodeProcess
const proxies: Server[] = []
before(async () => {
  node = await NodeProcess.started({ env: { ANVIL_BOOTSTRAP_BUCKETS: 'photos' } })
  await node.s3().send(new PutObjectCommand({ Bucket: 'photos', Key: 'cat', Body: 'cat' }))
})
after(async () => {
  for (const proxy of proxies) proxy.close()
  await node.dispose()
})
afterEach(async () => {
  assert.deepEqual(await buckets(), ['photos'], 'only the bucket of the user is left')
  assert.deepEqual(await keysIn('photos'), ['cat'])
})

const buckets = async (): Promise<string[]> =>
  (await node.s3().send(new ListBucketsCommand())).Buckets!.map(({ Name }) => Name!)

const keysIn = async (Bucket: string): Promise<string[]> =>
  (await node.s3().send(new ListObjectsV2Command({ Bucket }))).Contents?.map(({ Key }) => Key!) ?? []

const resultsOf = (stdout: string): Result[] => (JSON.parse(stdout) as { results: Result[] }).results

/** A proxy in front of the node. `intercept` returns true for a request that it has handled itself. */
async function proxyWith(intercept: (call: IncomingMessage, answer: ServerResponse) => boolean): Promise<string> {
  const proxy = createServer((call, answer) => {
    if (intercept(call, answer)) return
    const { method, url: path, headers } = call
    const forwarded = request({ host: '127.0.0.1', port: node.port, method, path, headers, agent: false }, (reply) =>
      reply.pipe(answer.writeHead(reply.statusCode!, { ...reply.headers, connection: 'keep-alive' })),
    )
    call.pipe(forwarded).on('error', () => answer.destroy())
  })
  proxies.push(proxy)
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
}

function refuse(call: IncomingMessage, answer: ServerResponse, status: number): true {
  call.resume().on('end', () => answer.writeHead(status, { 'content-length': 0 }).end())
  return true
}

test('it finds the node of this host, and prints a row for each load', async () => {
  const { code, stdout, stderr } = await node.anvil('bench', ...SHORT, '--sizes', '1MiB', '--warm-up', '0.1')
  assert.equal(code, 0, stderr)
  assert.match(stdout, /^LOAD \(CONNECTIONS\) +REQUESTS\/S +MB\/S +P50 MS +P99 MS +FAILED\n/)
  assert.match(stdout, /\nPUT 1 MiB \(3\)( +[\d.]+){4} +0\nGET 1 MiB \(3\)( +[\d.]+){4} +0\n$/)
  assert.match(stderr, /Measuring http:\S+ in anvil:\/\/anvil-bench-\w+/)
  assert.match(stderr, /Kernels of http:\S+: reed-solomon:\S+, md5:\S+, sha256:\S+/)
})

test('with --json, standard output has the figures of all operations, from several threads', async () => {
  const all = ['--operations', 'put,get,head,list', '--sizes', '4KiB', '--load-threads', '2', '--unsigned', '--json']
  const { code, stdout, stderr } = await node.anvil('bench', ...SHORT, ...all)
  assert.equal(code, 0, stderr)
  const results = resultsOf(stdout)
  assert.deepEqual(
    results.map((one) => [one.operation, Math.round(one.bytesPerSecond / one.requestsPerSecond), one.failures]),
    [
      ['PUT', 4096, {}],
      ['GET', 4096, {}],
      ['HEAD', 0, {}],
      ['LIST', 0, {}],
    ],
  )
  for (const { p50Ms, p99Ms } of results) assert.ok(p50Ms! > 0 && p50Ms! <= p99Ms!)
})

test('refused and lost requests are reported, and only the others are throughput', async () => {
  const seen = { passed: 0, refused: 0, cut: 0 }
  let puts = 0
  const endpoint = await proxyWith((call, answer) => {
    if (!call.url!.includes('/put')) return false
    const fate = (['passed', 'refused', 'cut'] as const)[puts++ % 3]!
    seen[fate]++
    // The head says 200, but the rest of the answer never comes.
    if (fate === 'cut')
      call.resume().on('end', () => call.socket.end('HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf'))
    return fate === 'cut' || (fate === 'refused' && refuse(call, answer, 503))
  })
  const only = ['--operations', 'put', '--sizes', '1KiB', '--endpoint', endpoint, '--json', '--seconds', '1']
  const { code, stdout, stderr } = await node.anvil('bench', ...SHORT, ...only)
  assert.equal(code, 1)
  assert.match(stderr, /some requests failed/)
  const [{ requests, failures, bytesPerSecond, seconds }] = resultsOf(stdout) as [Result]
  assert.deepEqual(failures, { 503: seen.refused, 'connection closed': seen.cut })
  assert.equal(requests, seen.passed)
  assert.equal(Math.round(bytesPerSecond * seconds), seen.passed * 1024)
})

test('--nodes spreads the connections', async () => {
  const sockets = [new Set(), new Set()]
  const nodes = await Promise.all(
    sockets.map((used) => proxyWith((call) => (call.url!.includes('/put') && used.add(call.socket), false))),
  )
  const only = ['--operations', 'put', '--sizes', '0', '--nodes', nodes.join(), '--load-threads', '2']
  const { code, stderr } = await node.anvil('bench', ...SHORT, ...only, '--connections', '2')
  assert.equal(code, 0, stderr)
  assert.deepEqual(
    sockets.map(({ size }) => size),
    [1, 1],
  )
})

test('the bucket is removed after an error', async () => {
  const endpoint = await proxyWith((call, answer) => call.url!.endsWith('/7') && refuse(call, answer, 507))
  const only = ['--operations', 'get', '--sizes', '100KiB', '--endpoint', endpoint]
  const { code, stderr } = await node.anvil('bench', ...SHORT, ...only)
  assert.equal(code, 1)
  assert.match(stderr, /anvil: could not write the objects of 100 KiB to read: 1x 507\n$/)
})

test('a bucket that cannot be removed is named, with the command that removes it', async () => {
  const endpoint = await proxyWith((call, answer) => call.method === 'DELETE' && refuse(call, answer, 403))
  const only = ['--operations', 'put', '--sizes', '1KiB', '--endpoint', endpoint]
  const { code, stderr } = await node.anvil('bench', ...SHORT, ...only)
  assert.equal(code, 1)
  const command = /Remove it: anvil (.*)/.exec(stderr)![1]!
  assert.equal((await node.anvil(...command.split(' '))).code, 0)
})

test('the bucket is removed after Ctrl-C', async () => {
  const { accessKeyId, secretAccessKey } = node.credentials
  const child = spawn(process.execPath, [MAIN, 'bench', '--sizes', '64KiB', '--seconds', '600'], {
    env: { AWS_ENDPOINT_URL: node.endpoint, AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const output = outputOf(child)
  try {
    await until('the load writes', async () => (await keysIn((await buckets())[0]!)).length > 10)
  } finally {
    child.kill('SIGINT')
  }
  const { code, stderr } = await output
  assert.equal(code, 130)
  assert.match(stderr, /anvil: interrupted\n$/)
})

test('a wrong option is one line, and nothing is measured', async () => {
  for (const wrong of ['--sizes 4x', '--sizes 2GiB', '--seconds 0', '--operations post', '--nodes host:9000']) {
    const { code, stdout, stderr } = await node.anvil('bench', ...wrong.split(' '))
    assert.deepEqual({ code, stdout }, { code: 2, stdout: '' }, wrong)
    assert.doesNotMatch(stderr, /\n +at /)
  }
})

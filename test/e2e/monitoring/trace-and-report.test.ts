/** What operators ask of all nodes at once. The tests share one cluster, and the last ones break it. */
// @set safety
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import type { TraceLine } from '../../../src/shared/trace/lines.ts'
import { FULL_VERSION } from '../../../src/main/node/version.ts'
import { accessibilityFaults, launch, openConsole, signIn, withoutBrowser } from '../../support/browser.ts'
import { askNode } from '../../../src/main/cli/node-status.ts'
import { bytes } from '../../support/bytes.ts'
import { TestCluster } from '../../support/cluster.ts'
import { ConsoleClient } from '../../support/console/console-client.ts'
import { GrpcClient } from '../../support/grpc-client.ts'
import { credentialsOf, iamClient } from '../../support/iam-client.ts'
import { mc, Program, withoutMc } from '../../support/minio-clients.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { MAIN } from '../../support/program.ts'
import { type RawAnswer, rawRequest, type SignedRequest, signedRequest } from '../../support/raw-http.ts'
import { type Credentials, presign, s3Path, sha256Hex, sign } from '../../support/sigv4.ts'
import { until } from '../../support/until.ts'
import { runNow, status } from '../../support/status.ts'

const TRACE = '/minio/admin/v3/trace'
const ESCAPING_KEY = 'red\x1b[31m\u009b\nline'

/** Every secret setting but ANVIL_JOIN, and variables that Anvil passes on or does not know. */
const SECRETS = {
  JWT_SECRET: 'hidden-jwt-secret-00000',
  ANVIL_CLUSTER_SECRET: 'hidden-cluster-secret-0',
  ANVIL_SECRET_ENCRYPTION_KEY: 'c7'.repeat(32),
  ANVIL_BOOTSTRAP_USER_ACCESS_KEY: 'application',
  ANVIL_BOOTSTRAP_USER_SECRET_KEY: 'hidden-user-secret',
  ANVIL_BOOTSTRAP_USER_POLICY: '{"Statement":{"Effect":"Deny","Action":"s3:*","Resource":"*"}}',
  ANVIL_NOTIFY_TARGETS: 'hook=http://hidden-token@127.0.0.1:1/hidden-path?key=hidden-query',
  ANVIL_OIDC_CLIENTS: 'https://client:hidden-client-secret@127.0.0.1:1/realm',
  OTEL_EXPORTER_OTLP_ENDPOINT: 'http://127.0.0.1:1/hidden-collector-path',
  OTEL_EXPORTER_OTLP_HEADERS: 'authorization=hidden-collector-token',
  ANVIL_UNKNOWN: 'hidden-unknown',
}

let cluster: TestCluster
let first: NodeProcess
/** It has gateway threads. */
let second: NodeProcess
/** The administrator of another tenant. */
let stranger: Credentials

before(async () => {
  // With `failoverHost`, the URLs of the databases have a password.
  cluster = await TestCluster.created({
    nodes: 2,
    env: SECRETS,
    envOf: (i) => ({ ANVIL_HOST_NAME: `host${i}` }),
    failoverHost: '127.0.0.1',
  })
  first = await cluster.add(['--init-cluster'])
  second = await cluster.prepare([], { ANVIL_GATEWAY_THREADS: '2', OTEL_SDK_DISABLED: 'true' })
  for (const name of ['JWT_SECRET', 'REGIONAL_DATABASE_URL']) {
    writeFileSync((second.env[`${name}_FILE`] = join(second.dir, name)), second.env[name]!)
    delete second.env[name]
  }
  await second.start()
  await cluster.untilWhole()
  for (const bucket of ['traced', 'other']) await send(first, 'PUT', `/${bucket}`)
  await first.admin('tenant', 'create', '--name', 'shop')
  const { accessKey, secretKey } = JSON.parse(
    await first.admin('app', 'create', '--tenant', 'shop', '--name', 'boss', '--json'),
  ) as Record<string, string>
  stranger = { accessKeyId: accessKey!, secretAccessKey: secretKey! }
  await first.admin('policy', 'grant', '--app', accessKey!, '--action', '*', '--resource', '*')
})
after(() => cluster?.dispose())

const send = (
  node: NodeProcess,
  method: string,
  path: string,
  { as = node.credentials, ...more }: Partial<SignedRequest> & { as?: Credentials } = {},
): Promise<RawAnswer> => signedRequest(node.port, as, { method, path, ...more })

const untilPrinted = (program: Program, pattern: RegExp, meanwhile?: () => Promise<unknown>): Promise<unknown> =>
  until(
    `${pattern} is printed`,
    async () => {
      await meanwhile?.()
      return pattern.test(program.printed)
    },
    { timeoutMs: 60_000, everyMs: 100, detail: () => program.printed },
  )

async function trace(...args: string[]): Promise<Program> {
  const program = new Program(process.execPath, [MAIN, 'cluster', 'trace', ...args], first.env)
  await untilPrinted(program, /tracing \d of 2 nodes/)
  return program
}

const objectsIn = <T = TraceLine>({ printed }: Program): T[] =>
  printed
    .split('\n')
    .slice(0, -1)
    .filter((line) => line.startsWith('{'))
    .map((line) => JSON.parse(line) as T)

test('the trace has the requests of all nodes, threads and ports, with their times and without secrets', async () => {
  const session = credentialsOf(await iamClient(first.endpoint, first.credentials)('GetSessionToken'))
  const browser = new ConsoleClient(second)
  const grpc = await new GrpcClient(second.env['GRPC_BIND_ADDR']!).signIn(second.credentials)
  using json = await trace('--json')
  using text = await trace('--host', second.env['GRPC_BIND_ADDR']!)

  const key = bytes(32, 7)
  const headers = {
    'x-amz-server-side-encryption-customer-algorithm': 'AES256',
    'x-amz-server-side-encryption-customer-key': key.toString('base64'),
    'x-amz-server-side-encryption-customer-key-md5': createHash('md5').update(key).digest('base64'),
  }
  const query = { 'X-Amz-Security-Token': session.sessionToken!, versionId: 'null' }
  const host = `127.0.0.1:${second.port}`
  const url = presign({ method: 'GET', path: '/traced/large', query, headers: { host }, credentials: session }, 60)
  await send(first, 'PUT', '/traced/large', { body: bytes(3_000_000) })
  assert.ok((await rawRequest(second.port, { method: 'GET', path: url })).body.equals(bytes(3_000_000)))
  await rawRequest(second.port, { method: 'GET', path: `/traced/${encodeURIComponent(url)}` })
  await send(first, 'PUT', '/traced/encrypted', { headers, body: bytes(10) })
  await browser.signIn()
  await browser.s3('PUT', '/traced/by-console', { body: 'text' })
  await grpc.put({ bucket: 'traced', key: 'by-grpc' }, bytes(10))
  grpc.close()
  await send(second, 'GET', s3Path('traced', ESCAPING_KEY))
  await untilPrinted(json, /"key":"red/)
  await untilPrinted(
    text,
    / 404 NoSuchKey {2}GetObject traced\/red\\x1b\[31m\\x9b\\x0aline {2}default\/first 127\.0\.0\.1 /,
  )
  for (const name of [/by-grpc/, /by-console/, /"key":"encrypted/]) await untilPrinted(json, name)

  const lines = objectsIn(json)
  const [put, get] = lines.filter((line) => line.key === 'large') as [TraceLine, TraceLine]
  const common = { tenant: 'default', user: 'first', status: 200, client: '127.0.0.1' }
  assert.partialDeepStrictEqual(put, { ...common, operation: 'PutObject', receivedBytes: 3_000_000 })
  assert.partialDeepStrictEqual(get, { ...common, operation: 'GetObject', query: 'versionId=null' })
  assert.deepEqual([put.host, get.host].toSorted(), ['host0', 'host1'])
  for (const { spent, durationMs } of [put, get]) {
    const { metadataMs, receiveMs, storageMs, sendMs } = spent!
    assert.ok(metadataMs > 0 && storageMs > 0, JSON.stringify(spent))
    assert.ok(Math.abs(metadataMs + receiveMs + storageMs + sendMs - durationMs) < 0.01)
  }
  for (const name of ['by-console', 'by-grpc'])
    assert.partialDeepStrictEqual(
      lines.filter((line) => line.key === name),
      [common],
    )
  assert.ok(lines.some((line) => line.key === ESCAPING_KEY))
  const secrets = [
    url.split('X-Amz-Signature=')[1]!,
    session.sessionToken!.slice(0, 40),
    session.sessionToken!.slice(-40),
    key.toString('base64'),
    browser.cookie.split('=')[1]!,
    first.credentials.secretAccessKey,
  ]
  for (const { printed } of [json, text]) {
    assert.doesNotMatch(printed, /[^\P{Cc}\n]/u)
    for (const secret of secrets) assert.ok(![secret, encodeURIComponent(secret)].some((one) => printed.includes(one)))
  }
})

test('each filter lets only its requests pass', async () => {
  const [bucket, user, errors, slow] = await Promise.all([
    trace('--json', '--bucket', 'other'),
    trace('--json', '--user', 'shop/boss'),
    trace('--json', '--errors', '--user', 'first'),
    trace('--json', '--slower-than', '1h'),
  ])
  using programs = new DisposableStack()
  for (const program of [bucket, user, errors, slow]) programs.use(program)
  await send(second, 'PUT', '/traced/fine')
  await send(second, 'GET', '/traced/absent')
  await send(second, 'GET', '/traced/forbidden', { as: stranger })
  await send(second, 'PUT', '/other/elsewhere')
  for (const [program, key] of [
    [bucket, 'elsewhere'],
    [user, 'forbidden'],
    [errors, 'absent'],
  ] as const) {
    await untilPrinted(program, new RegExp(`"key":"${key}".*\\n`))
    assert.deepEqual(
      objectsIn(program).map((line) => line.key),
      [key],
    )
  }
  assert.deepEqual(objectsIn(slow), [])
})

test('mc admin trace shows the requests of all nodes', { skip: withoutMc }, async () => {
  using plain = mc(second, 'admin', 'trace', 'anvil')
  using verbose = mc(first, 'admin', 'trace', '-v', '-e', 'anvil')
  using json = mc(first, 'admin', 'trace', '--json', '--response-duration', '1.5us', 'anvil')
  using slow = mc(first, 'admin', 'trace', '--response-duration', '1h30m', 'anvil')
  const requests = async (): Promise<void> => {
    await send(first, 'PUT', '/traced/fine')
    await send(second, 'GET', s3Path('traced', ESCAPING_KEY))
  }
  await untilPrinted(plain, new RegExp(`\\[200 OK\\] s3.PutObject host\\d/traced/fine +127.0.0.1 `), requests)
  await untilPrinted(verbose, /\[REQUEST s3.GetObject\][^]*404 Not Found[^]*spent=metadata/, requests)
  await untilPrinted(json, /"api":"s3.GetObject".*"statusCode":404.*"error":"NoSuchKey"/, requests)
  assert.doesNotMatch(verbose.printed, /PutObject/)
  assert.doesNotMatch(plain.printed + verbose.printed, /[^\P{Cc}\n]/u)
  assert.equal(slow.printed, '')
})

test("mc filters by decoded paths and by MinIO's names, and 304 is no error", { skip: withoutMc }, async () => {
  using byPath = mc(second, 'admin', 'trace', '--path', 'traced/a b/*', 'anvil')
  using byName = mc(second, 'admin', 'trace', '--funcname', 's3.PutObjectPart', 'anvil')
  using errors = mc(second, 'admin', 'trace', '--errors', 'anvil')
  const path = s3Path('traced', 'a b/c')
  const requests = async (): Promise<void> => {
    await send(first, 'PUT', path)
    assert.equal((await send(first, 'GET', path, { headers: { 'if-none-match': '*' } })).status, 304)
    await send(first, 'PUT', path, { query: { partNumber: '1', uploadId: 'none' } })
  }
  await untilPrinted(byPath, /304 Not Modified/, requests)
  for (const program of [byName, errors]) await untilPrinted(program, /PutObjectPart[^]*PutObjectPart/, requests)
  assert.doesNotMatch(errors.printed, /Not Modified/)
})

test('twenty readers all see a request', async () => {
  const filter = { bucket: 'traced', user: '', errors: true, slowerThanMs: 0 }
  const take = async (reader: number) =>
    JSON.stringify(await askNode(first.stateDir, 'POST', '/trace', 30_000, { readerId: `reader ${reader}`, filter }))
  for (let reader = 0; reader < 20; reader++) await take(reader)
  await send(first, 'GET', '/traced/for-all')
  for (let reader = 0; reader < 20; reader++)
    await until('it is seen', async () => (await take(reader)).includes('for-all'))
})

test('only operators trace, and only as long as they are operators', async () => {
  const refused = await send(first, 'GET', TRACE, { as: stranger })
  assert.equal(refused.status, 403)
  assert.match(refused.body.toString(), /Only operators may do this/)
  assert.equal((await send(first, 'GET', TRACE, { query: { threshold: 'soon' } })).status, 400)

  const iam = iamClient(first.endpoint, first.credentials)
  const policy = { UserName: 'watcher', PolicyName: 'trace' }
  const Statement = { Effect: 'Allow', Action: 'anvil:TakeTrace', Resource: '*' }
  await iam('CreateUser', { UserName: 'watcher' })
  await iam('PutUserPolicy', { ...policy, PolicyDocument: JSON.stringify({ Version: '2012-10-17', Statement }) })
  const as = credentialsOf(await iam('CreateAccessKey', { UserName: 'watcher' }))
  const { headers } = sign({
    method: 'GET',
    path: TRACE,
    headers: { host: `127.0.0.1:${first.port}` },
    payloadHash: sha256Hex(''),
    credentials: as,
  })
  const stream = await fetch(`${first.endpoint}${TRACE}`, { headers, signal: AbortSignal.timeout(60_000) })
  assert.equal(stream.status, 200)
  await iam('DeleteUserPolicy', policy)
  await send(first, 'PUT', '/traced/afterwards')
  assert.doesNotMatch(await stream.text(), /afterwards/)
})

interface Report {
  missing: string[]
  status: { nodes: unknown[]; metadata: { regional: { state: string } } }
  events: { kind: string }[] | null
  nodes: {
    host: string
    versions: { anvil: string }
    settings: Record<string, string>
    metrics: string[]
    kernels: string[]
  }[]
  silentNodes: { host: string }[]
}

/** Writes a report, and searches it for every secret of the deployment. */
async function report(name: string, ...args: string[]): Promise<Report> {
  const { code, stdout, stderr } = await first.anvil('cluster', 'report', name, ...args)
  assert.equal(code, 0, stderr)
  const file = join(first.dir, name)
  assert.equal(statSync(file).mode & 0o777, 0o600)
  const text = readFileSync(file, 'utf8')
  const password = /:([^:/]+)@/.exec(first.env['GLOBAL_DATABASE_URL']!)![1]!
  const keys = [SECRETS.ANVIL_SECRET_ENCRYPTION_KEY, first.credentials.secretAccessKey, stranger.secretAccessKey]
  for (const secret of ['hidden-', password, ...keys]) {
    const forms = [secret, Buffer.from(secret).toString('hex'), Buffer.from(secret).toString('base64').slice(0, 8)]
    for (const form of forms) assert.ok(!(text + stdout + stderr).includes(form), `the report has ${form}`)
  }
  assert.doesNotMatch(text, /"type": "Buffer"/)
  return JSON.parse(text) as Report
}

test('a report covers all nodes, has no secret, and replaces no file', async () => {
  // The errors of a target that cannot be reached get into the report.
  const queue = '<Queue>arn:aws:sqs:us-east-1::hook</Queue><Event>s3:ObjectCreated:*</Event>'
  const body = Buffer.from(
    `<NotificationConfiguration><QueueConfiguration>${queue}</QueueConfiguration></NotificationConfiguration>`,
  )
  const headers = { 'x-amz-skip-destination-validation': 'true' }
  assert.equal((await send(first, 'PUT', '/other', { query: { notification: '' }, headers, body })).status, 200)
  await send(first, 'PUT', '/other/announced')
  await until(
    'a notification has failed',
    async () => {
      await Promise.all(cluster.nodes.map(runNow))
      return /did not answer/.test(JSON.stringify(await Promise.all(cluster.nodes.map(status))))
    },
    { timeoutMs: 60_000, everyMs: 250 },
  )

  const { missing, nodes, events, ...whole } = await report('whole.json', '--host', second.env['GRPC_BIND_ADDR']!)
  assert.deepEqual([missing, nodes.length, whole.status.nodes.length], [[], 2, 2])
  assert.ok(events!.some(({ kind }) => kind === 'node-joined'))
  for (const { host, versions, settings, metrics, kernels } of nodes) {
    assert.match(host, /^host\d$/)
    assert.equal(versions.anvil, FULL_VERSION)
    assert.match(kernels.join(), /reed-solomon:.*sha256:/)
    assert.partialDeepStrictEqual(settings, { REGION: 'us-east-1', JWT_SECRET: '(secret)' })
    assert.ok(metrics.some((line) => line.startsWith('anvil_')))
  }

  symlinkSync('nowhere.json', join(first.dir, 'link.json'))
  for (const name of ['whole.json', 'link.json']) {
    const { code, stderr } = await first.anvil('cluster', 'report', name)
    assert.equal(code, 1)
    assert.match(stderr, /it exists already/)
  }
})

test(
  'the Background page leads with the repair and the scrubbing of all nodes',
  { skip: withoutBrowser },
  async (t) => {
    const browser = await launch()
    t.after(() => browser.close())
    const page = await openConsole(browser, first)
    await signIn(page, first.credentials)
    await page.goto('/operations/background')
    await page.getByText('Nothing waits for repair').waitFor()
    await page.getByText(/^The last full pass ended \d+ (s|min) ago/).waitFor()
    assert.deepEqual(await page.getByRole('heading', { level: 2 }).allTextContents(), ['Repair', 'Scrubbing', 'Tasks'])
    await page.getByText('Each drive', { exact: true }).click()
    for (const [i, { drives }] of cluster.nodes.entries())
      await page.getByRole('cell', { name: `host${i}:${drives[0]}` }).waitFor()
    assert.deepEqual(await accessibilityFaults(page), [])

    await second.stop()
    await page.reload()
    await page.getByText('1 drive is not counted').waitFor()
    await page.getByText('host1 does not answer: it has stopped.').waitFor()
  },
)

test('the trace says that a node is not heard, and hears it again after its restart', async () => {
  if (second.running) await second.stop()
  using program = await trace()
  await untilPrinted(program, /host1 is not heard: /)
  await second.start()
  await untilPrinted(program, /is heard from now on/)
  await send(second, 'GET', '/traced/restarted')
  await untilPrinted(program, /GetObject traced\/restarted/)
  await second.stop()
  await untilPrinted(program, /restarted[^]* is not heard: /)
})

test('in an incident, a report has what can be had, and names the rest', async () => {
  if (second.running) await second.stop()
  await cluster.postgres.kill9()
  const { missing, nodes, events, silentNodes } = await report('incident.json')
  assert.deepEqual([nodes.length, events, silentNodes.map(({ host }) => host)], [1, null, ['host1']])
  assert.ok(nodes[0]!.metrics.length > 0)
  assert.match(missing.join('\n'), /^events: /m)

  await first.kill()
  const alone = await report('alone.json')
  assert.partialDeepStrictEqual(alone, { settings: { REGION: 'us-east-1', GLOBAL_DATABASE_URL: '(secret)' } })
  assert.match(alone.missing[0]!, /^the whole cluster: /)
})

test('a report has none of the secrets that a node has generated for itself', async (t) => {
  const node = await NodeProcess.started({ drives: 3 })
  t.after(() => node.dispose())
  const { file } = JSON.parse((await node.anvil('cluster', 'report', '--json')).stdout) as { file: string }
  const text = readFileSync(file, 'utf8')
  const secrets = readdirSync(node.stateDir, { withFileTypes: true })
    .filter((entry) => entry.isFile() && /secret|key|password/.test(entry.name))
    .flatMap(({ name }) => readFileSync(join(node.stateDir, name), 'utf8').match(/[\w+/-]{32,}/g) ?? [])
  assert.ok(secrets.length >= 3)
  assert.deepEqual(
    secrets.filter((secret) => text.includes(secret)),
    [],
  )
})

/** The gRPC server over a real socket: who is let in, and what is answered. */
// @set safety
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { ChannelCredentials, credentials, Metadata, type ServiceError, status, type Client } from '@grpc/grpc-js'
import { pino } from 'pino'
import { AnvilError } from '../../shared/errors.ts'
import type { TenantId } from '../../shared/ids.ts'
import { MAX_GRPC_CONNECTIONS_PER_ADDRESS } from '../../shared/limits.ts'
import type { Caller } from '../directory/contract.ts'
import type { ClusterStatus } from './generated/anvil/v1/ClusterStatus.ts'
import type { ClusterStatus__Output } from './generated/anvil/v1/ClusterStatus.ts'
import type { GetAccessTokenRequest } from './generated/anvil/v1/GetAccessTokenRequest.ts'
import { until } from '../../../test/support/until.ts'
import { clusterClient } from '../cli/cluster/grpc-client.ts'
import { authService, proofOf } from './auth-service.ts'
import { authorize } from './caller.ts'
import { Challenges } from './challenges.ts'
import { startGrpcServer, type GrpcServer } from './server.ts'
import { AuthService, ClusterService } from './services.ts'
import { mintToken, verifyToken } from './tokens.ts'

const JWT_SECRET = 'a secret of the tests, long enough for HMAC-SHA256'
const APP: Caller = {
  clientId: 'APP1',
  tenantId: 1 as TenantId,
  name: 'first',
  secrets: ['new secret', 'old secret'],
  grants: [],
  disabled: false,
}

const NO_EVENTS = { journal: { list: () => Promise.resolve([]) } }

const WITHOUT_OBJECTS = {
  inquiries: { takeTrace: () => assert.fail('nobody traces'), report: () => assert.fail('nobody reports') },
  gateway: () => Promise.reject(new AnvilError('ShuttingDown', 'no objects')),
  isRemoved: () => Promise.resolve(false),
  trustedProxies: [],
  plaintextTokens: false,
}

let server: GrpcServer
let state: ClusterStatus = { region: 'local', nodes: [{ id: 'n1', state: 'alive' }] }
let failure: Error | null = null
const clients: Client[] = []

before(async () => {
  server = await start(null)
})
after(async () => {
  for (const client of clients) client.close()
  await server.close()
})

function start(tls: { certFile: string; keyFile: string } | null): Promise<GrpcServer> {
  return startGrpcServer({
    listen: { host: '127.0.0.1', port: 0 },
    tls,
    jwtSecret: JWT_SECRET,
    logger: pino({ level: 'silent' }),
    directory: {
      caller: (id) => Promise.resolve(id === APP.clientId ? APP : id === 'OFF' ? { ...APP, disabled: true } : null),
    },
    status: () => (failure === null ? Promise.resolve(state) : Promise.reject(failure)),
    mayStop: () => assert.fail('nobody asks whether a node may stop'),
    metadata: NO_EVENTS,
    ...WITHOUT_OBJECTS,
  })
}

function keep<C extends Client>(client: C): C {
  clients.push(client)
  return client
}

const plain = ChannelCredentials.createInsecure()
const bearer = (token: string): Metadata => {
  const metadata = new Metadata()
  metadata.set('authorization', `Bearer ${token}`)
  return metadata
}

const GET_ACCESS_TOKEN = AuthService.service.GetAccessToken.path
const GET_STATUS = ClusterService.service.GetStatus.path
const WATCH_STATUS = ClusterService.service.WatchStatus.path

function newChallenge(port = server.port, channel = plain): Promise<string> {
  const client = keep(new AuthService(`localhost:${port}`, channel))
  return new Promise((resolve, reject) => {
    client.getChallenge({}, (error, answer) => (error === null ? resolve(answer!.challenge) : reject(error)))
  })
}

function sendProof(request: GetAccessTokenRequest, port = server.port): Promise<string> {
  const client = keep(new AuthService(`127.0.0.1:${port}`, plain))
  return new Promise((resolve, reject) => {
    client.getAccessToken(request, (error, answer) => (error === null ? resolve(answer!.accessToken) : reject(error)))
  })
}

async function proven(clientId: string, secret: string, path = GET_ACCESS_TOKEN): Promise<GetAccessTokenRequest> {
  const challenge = await newChallenge()
  return { clientId, challenge, proof: proofOf(secret, path, clientId, challenge) }
}

const accessToken = async (clientId: string, secret: string): Promise<string> =>
  sendProof(await proven(clientId, secret))

interface AdminOptions {
  jwtSecret?: string
  seconds?: number
  port?: number
  channel?: ChannelCredentials
}

async function adminFor(
  path: string,
  { jwtSecret = JWT_SECRET, seconds = 60, port = server.port, channel = plain }: AdminOptions = {},
): Promise<Metadata> {
  const call = { path, challenge: await newChallenge(port, channel) }
  return bearer(await mintToken(jwtSecret, { role: 'admin', subject: 'test', call }, seconds))
}

function clusterStatus(metadata: Metadata, port = server.port, channel = plain): Promise<ClusterStatus__Output> {
  const client = keep(new ClusterService(`localhost:${port}`, channel))
  return new Promise((resolve, reject) => {
    client.getStatus({}, metadata, (error, answer) => (error === null ? resolve(answer!) : reject(error)))
  })
}

const code = (expected: status) => (error: ServiceError) => {
  assert.equal(status[error.code], status[expected], error.message)
  return true
}

test("an app's credentials give a token, during rotation with either secret", async () => {
  for (const secret of APP.secrets) {
    const { role, subject, expiresMs } = await verifyToken(JWT_SECRET, await accessToken('APP1', secret))
    assert.deepEqual({ role, subject }, { role: 'app', subject: 'APP1' })
    assert.ok(expiresMs > Date.now() + 3_500_000)
  }
})

test('what is not right is refused without saying which', async () => {
  const refusals: string[] = []
  for (const [id, secret] of [
    ['APP1', 'wrong'],
    ['NOBODY', 'new secret'],
    ['OFF', 'new secret'],
    ['x'.repeat(5000), 'y'],
  ] as const) {
    await assert.rejects(accessToken(id, secret), (error: ServiceError) => {
      refusals.push(error.details)
      return code(status.UNAUTHENTICATED)(error)
    })
  }
  assert.equal(new Set(refusals).size, 1)
  await assert.rejects(accessToken('', ''), code(status.INVALID_ARGUMENT))
})

test('a proof is good for one call to one node', async () => {
  const proof = await proven('APP1', 'new secret')
  const other = await start(null)
  try {
    await assert.rejects(
      sendProof(proof, other.port),
      code(status.UNAUTHENTICATED),
      'another node has not asked for it',
    )
    await sendProof(proof)
    await assert.rejects(sendProof(proof), code(status.UNAUTHENTICATED), 'somebody who has listened sends it again')
  } finally {
    await other.close()
  }
  await assert.rejects(
    sendProof(await proven('APP1', 'new secret', GET_STATUS)),
    code(status.UNAUTHENTICATED),
    'made for another call',
  )
})

test('from the same host, the secret itself gets a token, and a token of an administrator needs no challenge', async () => {
  for (const clientSecret of APP.secrets) await sendProof({ clientId: 'APP1', clientSecret })
  for (const [clientId, clientSecret] of [
    ['APP1', 'wrong'],
    ['OFF', 'new secret'],
    ['NONE', 'new secret'],
  ]) {
    await assert.rejects(sendProof({ clientId, clientSecret }), code(status.UNAUTHENTICATED))
  }
  const lasting = bearer(await mintToken(JWT_SECRET, { role: 'admin', subject: 'test' }, 60))
  await clusterStatus(lasting)
  await clusterStatus(lasting)
})

test('from another host, both need TLS', async () => {
  const metadata = bearer(await mintToken(JWT_SECRET, { role: 'admin', subject: 'test' }, 60))
  const request = { clientId: 'APP1', clientSecret: 'new secret', challenge: '', proof: '', policy: '' }
  const accepted = async (peer: string, hasTls: boolean): Promise<boolean[]> => {
    const authority = { jwtSecret: JWT_SECRET, challenges: new Challenges(), hasTls }
    const call = { metadata, request, getPeer: () => peer, getPath: () => GET_STATUS }
    const { GetAccessToken } = authService({
      ...authority,
      directory: { caller: () => Promise.resolve(APP) },
      mayCarryToken: () => true,
      logger: pino({ level: 'silent' }),
    })
    return [
      await new Promise((resolve) => GetAccessToken(call as never, (error) => resolve(error === null))),
      await authorize(call, authority).then(
        () => true,
        () => false,
      ),
    ]
  }
  for (const peer of ['10.0.0.1:5000', '2001:db8::1:5000', 'unknown'])
    assert.deepEqual(await accepted(peer, false), [false, false], peer)
  for (const peer of ['::1:5000', '[::1]:5000', '::ffff:127.0.0.1:5000'])
    assert.deepEqual(await accepted(peer, false), [true, true], peer)
  assert.deepEqual(await accepted('10.0.0.1:5000', true), [true, true])
})

/** The block of docs/reference/grpc.md that has `mark` in it. */
function example(language: string, mark: string): string {
  const text = readFileSync(new URL('../../../docs/reference/grpc.md', import.meta.url), 'utf8')
  const block = [...text.matchAll(/^```(\w+)\n(.*?)^```/gms)].find(
    ([, name, lines]) => name === language && lines!.includes(mark),
  )
  assert.ok(block, `docs/reference/grpc.md has no example in ${language} with ${mark}`)
  return block[2]!
}

const examples = [
  {
    tool: 'python3',
    program: 'python3',
    lines:
      `${example('python', 'def proof(')}\nimport os\nprint(proof(os.environ["AWS_ACCESS_KEY_ID"], ` +
      'os.environ["AWS_SECRET_ACCESS_KEY"], os.environ["challenge"]))',
  },
  {
    tool: 'openssl',
    program: 'sh',
    lines: `${/^proof=.*\n.*$/m.exec(example('sh', 'openssl dgst'))![0]}\necho "$proof"`,
  },
]
for (const { tool, program, lines } of examples) {
  const isThere = spawnSync(tool, ['version']).error === undefined
  test(
    `the proof that docs/reference/grpc.md makes with ${tool} is taken`,
    { skip: !isThere && `${tool} is not installed` },
    async () => {
      const challenge = await newChallenge()
      const env = {
        PATH: process.env['PATH'],
        AWS_ACCESS_KEY_ID: 'APP1',
        AWS_SECRET_ACCESS_KEY: 'new secret',
        challenge,
      }
      const proof = execFileSync(program, ['-c', lines], { env, encoding: 'utf8' }).trim()
      await sendProof({ clientId: 'APP1', challenge, proof })
    },
  )
}

test("an administrator's token is good for one call to one node", async () => {
  const admin = await adminFor(GET_STATUS)
  const other = await start(null)
  try {
    await assert.rejects(clusterStatus(admin, other.port), code(status.UNAUTHENTICATED))
  } finally {
    await other.close()
  }
  await clusterStatus(admin)
  await assert.rejects(clusterStatus(admin), code(status.UNAUTHENTICATED))
  await assert.rejects(clusterStatus(await adminFor(WATCH_STATUS)), code(status.UNAUTHENTICATED))
})

test('the state of the cluster is for administrators', async () => {
  assert.deepEqual(
    (await clusterStatus(await adminFor(GET_STATUS))).nodes.map((node) => node.id),
    ['n1'],
  )
  await assert.rejects(clusterStatus(new Metadata()), code(status.UNAUTHENTICATED))
  await assert.rejects(clusterStatus(bearer('nonsense')), code(status.UNAUTHENTICATED))
  await assert.rejects(
    clusterStatus(await adminFor(GET_STATUS, { jwtSecret: 'another secret that is long enough as well' })),
    code(status.UNAUTHENTICATED),
  )
  await assert.rejects(clusterStatus(await adminFor(GET_STATUS, { seconds: -120 })), code(status.UNAUTHENTICATED))
  await assert.rejects(clusterStatus(bearer(await accessToken('APP1', 'new secret'))), code(status.PERMISSION_DENIED))
})

test('errors have their code, and no cause', async () => {
  try {
    failure = new AnvilError('MetadataUnavailable', 'the database is away')
    await assert.rejects(clusterStatus(await adminFor(GET_STATUS)), code(status.UNAVAILABLE))
    failure = new Error('password=hunter2')
    await assert.rejects(
      clusterStatus(await adminFor(GET_STATUS)),
      (error: ServiceError) => !error.message.includes('hunter2') && code(status.INTERNAL)(error),
    )
  } finally {
    failure = null
  }
})

test('a watch tells the state now and each change, and ends with its client', async () => {
  const client = keep(new ClusterService(`127.0.0.1:${server.port}`, plain))
  const call = client.watchStatus({}, await adminFor(WATCH_STATUS))
  call.on('error', (error: ServiceError) => assert.equal(error.code, status.CANCELLED))
  const seen = call[Symbol.asyncIterator]()
  assert.equal(((await seen.next()) as IteratorResult<ClusterStatus__Output>).value.nodes[0]!.state, 'alive')
  state = { ...state, nodes: [{ id: 'n1', state: 'suspect' }] }
  assert.equal(((await seen.next()) as IteratorResult<ClusterStatus__Output>).value.nodes[0]!.state, 'suspect')
  call.cancel()
  const refused = client.watchStatus({}, new Metadata())
  await assert.rejects(async () => {
    for await (const answer of refused) assert.fail(`answered ${JSON.stringify(answer)}`)
  }, code(status.UNAUTHENTICATED))
})

/** A clock that is a minute late is forgiven: such a token holds for so many seconds. */
const watcherFor = (seconds: number): Promise<Metadata> => adminFor(WATCH_STATUS, { seconds: seconds - 60 })

test('a watch ends when its token has expired, also where nobody reads', async () => {
  const client = keep(new ClusterService(`127.0.0.1:${server.port}`, plain))
  const calm = state
  for (const isRead of [true, false]) {
    // more than fits into any buffer on the way
    if (!isRead) state = { ...calm, warnings: ['x'.repeat(3_000_000)] }
    const call = client.watchStatus({}, await watcherFor(3))
    const ended = new Promise<ServiceError>((resolve) => call.on('error', resolve))
    if (isRead) {
      const answers: unknown[] = []
      call.on('data', (answer) => answers.push(answer))
      assert.equal((await ended).code, status.UNAUTHENTICATED)
      assert.equal((await ended).details, 'the token has expired')
      assert.equal(answers.length, 1)
    } else {
      await new Promise((resolve) => setTimeout(resolve, 4500))
      call.on('data', () => {})
      assert.equal((await ended).code, status.UNAUTHENTICATED)
    }
  }
  state = calm
})

test('the client watches on over the end of its tokens, and shows each state once', async () => {
  const client = clusterClient({
    url: `http://127.0.0.1:${server.port}`,
    jwtSecret: JWT_SECRET,
    tokenSeconds: 2 - 60,
  })
  const calm = state
  try {
    const seen = client.watch()[Symbol.asyncIterator]()
    assert.deepEqual((await seen.next()).value.nodes.length, 1)
    const next = seen.next()
    let isOver = false
    void next.then(() => (isOver = true))
    // by then the first token has expired, and the second
    await new Promise((resolve) => setTimeout(resolve, 5500))
    assert.equal(isOver, false, 'nothing has changed')
    state = { ...calm, nodes: [] }
    assert.deepEqual((await next).value.nodes, [])
    await seen.return?.()
  } finally {
    state = calm
    client.close()
  }
  const stranger = clusterClient({
    url: `http://127.0.0.1:${server.port}`,
    jwtSecret: 'another secret, as long as it must be',
    tokenSeconds: 60,
  })
  await assert.rejects(stranger.watch()[Symbol.asyncIterator]().next(), /is JWT_SECRET the same as on the node/)
  stranger.close()
})

test('one address cannot keep the others out', async () => {
  const sockets = Array.from({ length: 600 }, () =>
    connect({ host: '127.0.0.1', localAddress: '127.0.0.2', port: server.port }),
  )
  try {
    let refused = 0
    for (const socket of sockets)
      socket
        .on('error', () => socket.destroy())
        .once('close', () => refused++)
        .resume()
    await until('most of them are refused', () => refused === 600 - MAX_GRPC_CONNECTIONS_PER_ADDRESS)
    await clusterStatus(await adminFor(GET_STATUS))
  } finally {
    for (const socket of sockets) socket.destroy()
  }
})

test('a second server on the same address is an error', async () => {
  await assert.rejects(
    startGrpcServer({
      listen: { host: '127.0.0.1', port: server.port },
      ...WITHOUT_OBJECTS,
      tls: null,
      jwtSecret: JWT_SECRET,
      logger: pino({ level: 'silent' }),
      directory: { caller: () => Promise.resolve(null) },
      status: () => Promise.resolve(state),
      mayStop: () => assert.fail('nobody asks whether a node may stop'),
      metadata: NO_EVENTS,
    }),
  )
})

test('TLS: a replaced certificate is served, one that does not fit is not', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'anvil-grpc-tls-'))
  const files = { certFile: join(dir, 'cert.pem'), keyFile: join(dir, 'key.pem') }
  const pair = (name: string): void =>
    void execFileSync(
      'openssl',
      [
        'req',
        '-x509',
        '-newkey',
        'ec',
        '-pkeyopt',
        'ec_paramgen_curve:prime256v1',
        '-nodes',
        '-days',
        '2',
        '-subj',
        `/CN=${name}`,
        '-addext',
        'subjectAltName=DNS:localhost',
        '-keyout',
        join(dir, `${name}.key`),
        '-out',
        join(dir, `${name}.crt`),
      ],
      { stdio: 'ignore' },
    )
  pair('one')
  pair('two')
  const use = (cert: string, key: string): void => {
    copyFileSync(join(dir, `${cert}.crt`), files.certFile)
    copyFileSync(join(dir, `${key}.key`), files.keyFile)
  }
  use('one', 'one')
  const secure = await start(files)
  try {
    const ask = async (name: string): Promise<unknown> => {
      const channel = credentials.createSsl(readFileSync(join(dir, `${name}.crt`)))
      return clusterStatus(await adminFor(GET_STATUS, { port: secure.port, channel }), secure.port, channel)
    }
    await ask('one')
    use('two', 'one')
    await assert.rejects(ask('two'))
    use('two', 'two')
    await until('the new certificate is served', async () => {
      try {
        await ask('two')
        return true
      } catch {
        return false // not yet: the handshake fails
      }
    })
  } finally {
    await secure.close()
    rmSync(dir, { recursive: true })
  }
})

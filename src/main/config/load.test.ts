import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GIB } from '../../shared/limits.ts'
import { generateSecrets } from '../secrets/generated.ts'
import type { Config } from './contract.ts'
import { loadConfig, mistakeLine, type Environment } from './load.ts'
import type { PlatformFacts } from './platform.ts'

const files: Record<string, string> = {
  '/run/jwt': `${'f'.repeat(20)}\n`,
  '/srv/anvil/url': 'postgres://u:p@db/global',
  '/run/empty': ' \n',
  '/run/short': 'hunter2',
}
const facts: PlatformFacts = {
  workingDir: '/srv/anvil',
  hostName: 'host1',
  cores: 8,
  memoryBytes: 16 * GIB,
  openFiles: 50_000,
  hasIpv6: true,
  addresses: ['192.0.2.7', '2001:db8::7'],
  readable: (path) => path.startsWith('/srv/anvil/tls'),
  homeDir: undefined,
  hasContent: () => false,
  hadDrive: () => false,
  addedDrives: () => [],
  readText: (path) => {
    const text = files[path]
    if (text === undefined) throw new Error(`ENOENT: no such file or directory, open '${path}'`)
    return text
  },
}
const generated = generateSecrets()
const KEY = 'ab'.repeat(32)
const servers: Environment = {
  GLOBAL_DATABASE_URL: 'postgresql://u:p%40ss%2F@db:5432/global',
  REGIONAL_DATABASE_URL: 'postgres://u@db/regional',
  REGION: 'eu-west-1',
  JWT_SECRET: 'j'.repeat(16),
  ANVIL_SECRET_ENCRYPTION_KEY: KEY,
  ANVIL_CLUSTER_SECRET: 'c'.repeat(16),
}

function config(env: Environment, with_: Partial<PlatformFacts> = {}): Config {
  const loaded = loadConfig(env, { ...facts, ...with_ }, generated)
  assert.ok('config' in loaded, JSON.stringify(loaded))
  return loaded.config
}

function mistakes(env: Environment): Record<string, string> {
  const loaded = loadConfig(env, facts, generated)
  assert.ok('mistakes' in loaded, 'must be refused')
  return Object.fromEntries(loaded.mistakes.map((one) => [one.variable, `${one.was} | ${one.must}`]))
}

test('an empty environment gives the documented defaults', () => {
  const { encryptionKeys, ...rest } = config({})
  assert.equal(encryptionKeys.length, 1)
  assert.equal(encryptionKeys[0]!.key.toString('hex'), generated.encryptionKey)
  assert.match(encryptionKeys[0]!.id, /^[0-9a-f]{8}$/)
  assert.deepEqual(rest, {
    globalDatabaseUrl: null,
    regionalDatabaseUrl: null,
    region: 'local',
    jwtSecret: generated.jwtSecret,
    clusterSecrets: [generated.clusterSecret],
    http: { host: '0.0.0.0', port: 9000 },
    console: { host: '127.0.0.1', port: 9001 },
    iam: null,
    grpc: { host: '0.0.0.0', port: 50051 },
    quicBindAddr: '/ip4/0.0.0.0/udp/7443/quic-v1',
    hasPublicAddrs: false,
    hasPublicGrpcAddr: false,
    publicAddrs: ['/ip4/192.0.2.7/udp/7443/quic-v1'],
    publicGrpcAddr: 'http://192.0.2.7:50051',
    joinToken: null,
    mdns: true,
    bootstrapAddrs: [],
    listedDirs: ['/srv/anvil/anvil-data/drive1'],
    dataDirs: ['/srv/anvil/anvil-data/drive1'],
    hostName: 'host1',
    zone: '',
    erasureCode: 'auto',
    fullCopyBytes: 128 * 1024,
    workers: 6,
    gatewayThreads: 4,
    tls: null,
    etag: 'md5',
    s3Domain: null,
    websiteDomain: null,
    defaultObjectOwnership: 'BucketOwnerEnforced',
    ignoreAcls: false,
    corsOrigins: [],
    dummyRoles: false,
    listMilliseconds: false,
    optionalDigests: false,
    signatureV2: false,
    plaintextTokens: false,
    notificationTargets: [],
    notificationsKept: 10_000_000,
    metrics: { host: '127.0.0.1', port: 9090 },
    stateDir: '/srv/anvil/anvil-data',
    memoryLimitBytes: 4 * GIB,
    openFiles: 50_000,
    maxConnections: 10_000,
    maxBuckets: 100_000,
    maxOpenUploads: 100_000,
    trustedProxies: [],
    oidcIssuers: [],
    oidcClients: [],
    minBodyBytesPerSec: 512,
    databaseConnections: { total: 97, main: 13, gateway: 21 },
    allowUnprotectedWrites: false,
    rustLog: 'info',
    metadataCacheTtlMs: 300_000,
    scrubPeriodMs: 14 * 86_400_000,
    lifecycleDayMs: 86_400_000,
    accessLogIntervalMs: 300_000,
    orphanAgeMs: 3_600_000,
    repairDelayMs: 900_000,
    rebalanceAt: 0.2,
    metadataCopies: null,
    standbys: 2,
    undeleteMs: 3_600_000,
    replayCheckMs: 86_400_000,
    bootstrapAccessKey: null,
    replaceFirstKey: false,
    bootstrapSecretKey: null,
    bootstrapUserAccessKey: null,
    bootstrapUserSecretKey: null,
    bootstrapUserPolicy: null,
    bootstrapBuckets: [],
    provisionFile: null,
    tracing: null,
  } satisfies Omit<Config, 'encryptionKeys'>)
})

test('an empty variable counts as not set', () => {
  assert.deepEqual(config(Object.fromEntries(Object.keys(servers).map((name) => [name, ' ']))), config({}))
})

test('with servers of its own a node takes everything from the environment', () => {
  const loaded = config(servers)
  assert.equal(loaded.globalDatabaseUrl, servers.GLOBAL_DATABASE_URL)
  assert.equal(loaded.region, 'eu-west-1')
  assert.equal(loaded.jwtSecret, 'j'.repeat(16))
})

test('with servers of its own every secret and the region are required, each with a line', () => {
  const found = mistakes({
    GLOBAL_DATABASE_URL: servers.GLOBAL_DATABASE_URL,
    REGIONAL_DATABASE_URL: servers.REGIONAL_DATABASE_URL,
  })
  assert.deepEqual(Object.keys(found).toSorted(), [
    'ANVIL_CLUSTER_SECRET',
    'ANVIL_SECRET_ENCRYPTION_KEY',
    'JWT_SECRET',
    'REGION',
  ])
})

test('exactly one database URL is a mistake', () => {
  assert.match(
    mistakes({ ...servers, GLOBAL_DATABASE_URL: '' }).GLOBAL_DATABASE_URL!,
    /^not set \| .*REGIONAL_DATABASE_URL is set/,
  )
  assert.match(
    mistakes({ ...servers, REGIONAL_DATABASE_URL: undefined }).REGIONAL_DATABASE_URL!,
    /^not set \| .*GLOBAL_DATABASE_URL is set/,
  )
})

test('database URLs: forms that pg takes', () => {
  for (const url of [
    'postgres://u:p%25@h/d',
    'postgresql://u@[::1]:5432/d?sslmode=verify-full',
    'postgres://u@/d?host=%2Frun&port=5432',
    'postgres:///d?host=/run',
  ]) {
    assert.equal(config({ ...servers, GLOBAL_DATABASE_URL: url }).globalDatabaseUrl, url)
  }
  for (const url of [
    'mysql://u@h/d',
    'postgres://h',
    'postgres://h/',
    'h:5432/d',
    'postgres://u:p%zz@h/d',
    'postgres:///d',
    'postgres://u:pa#ss@h/d',
  ]) {
    assert.match(
      mistakes({ ...servers, GLOBAL_DATABASE_URL: url }).GLOBAL_DATABASE_URL!,
      /secret, \d+ characters.*percent-encoded/,
      url,
    )
  }
})

test('no mistake repeats a secret', () => {
  const bad = {
    ...servers,
    GLOBAL_DATABASE_URL: 'postgres://u:hunter2%@h/d',
    JWT_SECRET: 'hunter2',
    ANVIL_CLUSTER_SECRET: 'hunter2',
    ANVIL_SECRET_ENCRYPTION_KEY: 'hunter2',
    ANVIL_BOOTSTRAP_SECRET_KEY: 'hunter2',
  }
  const loaded = loadConfig(bad, facts, generated)
  assert.ok('mistakes' in loaded)
  assert.ok(loaded.mistakes.length >= 5)
  assert.ok(!loaded.mistakes.map(mistakeLine).join('\n').includes('hunter2'))
})

test('a secret can come from a file', () => {
  const { JWT_SECRET: _, GLOBAL_DATABASE_URL: __, ...others } = servers
  const loaded = config({ ...others, JWT_SECRET_FILE: '/run/jwt', GLOBAL_DATABASE_URL_FILE: 'url' })
  assert.deepEqual([loaded.jwtSecret, loaded.globalDatabaseUrl], ['f'.repeat(20), 'postgres://u:p@db/global'])
  assert.ok(mistakes({ GLOBAL_DATABASE_URL_FILE: 'url' }).REGIONAL_DATABASE_URL, 'servers are named')
  assert.ok(
    mistakes({ ANVIL_BOOTSTRAP_ACCESS_KEY_FILE: '/run/short' }).ANVIL_BOOTSTRAP_SECRET_KEY,
    'pairs come together',
  )
  for (const [file, must] of [
    ['/run/none', /a file that this process can read: ENOENT/],
    ['/run/empty', /this one is empty/],
    ['/run/short', /secret, 7 characters.*at least 16/],
  ] as const) {
    assert.match(mistakes({ JWT_SECRET_FILE: file }).JWT_SECRET_FILE!, must)
  }
  assert.match(
    mistakes({ JWT_SECRET: 'j'.repeat(16), JWT_SECRET_FILE: '/run/jwt' }).JWT_SECRET_FILE!,
    /not set, since JWT_SECRET is set as well/,
  )
  const fromFile = loadConfig({ ANVIL_CLUSTER_SECRET_FILE: '/run/jwt', ANVIL_ZONE_FILE: '/run/jwt' }, facts, generated)
  assert.deepEqual('warnings' in fromFile && fromFile.warnings, [
    'ANVIL_ZONE_FILE is set, but Anvil has no setting of that name',
  ])
})

test('keys rotate as a list, the current one first', () => {
  const loaded = config({
    ...servers,
    ANVIL_SECRET_ENCRYPTION_KEY: `${'CD'.repeat(32)}, ${KEY}`,
    ANVIL_CLUSTER_SECRET: `${'n'.repeat(20)},${'o'.repeat(20)}`,
  })
  assert.deepEqual(
    loaded.encryptionKeys.map(({ key }) => key.toString('hex')),
    ['cd'.repeat(32), KEY],
  )
  assert.notEqual(loaded.encryptionKeys[0]!.id, loaded.encryptionKeys[1]!.id)
  assert.deepEqual(loaded.clusterSecrets, ['n'.repeat(20), 'o'.repeat(20)])
  assert.ok(mistakes({ ...servers, ANVIL_SECRET_ENCRYPTION_KEY: `${KEY},${KEY}` }).ANVIL_SECRET_ENCRYPTION_KEY)
})

const READ: [string, string, (config: Config) => unknown, unknown][] = [
  ['HTTP_BIND_ADDR', '127.0.0.1:0', (c) => c.http, { host: '127.0.0.1', port: 0 }],
  ['HTTP_BIND_ADDR', '[::]:9001', (c) => c.http, { host: '::', port: 9001 }],
  ['HTTP_BIND_ADDR', ':9001', (c) => c.http, { host: '::', port: 9001 }],
  ['GRPC_BIND_ADDR', '10.0.0.1:1', (c) => c.publicGrpcAddr, 'http://10.0.0.1:1'],
  ['QUIC_BIND_ADDR', '/ip4/10.0.0.1/udp/1/quic-v1', (c) => c.publicAddrs, ['/ip4/10.0.0.1/udp/1/quic-v1']],
  [
    'QUIC_BIND_ADDR',
    '/ip6/::/udp/7/quic-v1',
    (c) => c.publicAddrs,
    ['/ip4/192.0.2.7/udp/7/quic-v1', '/ip6/2001:db8::7/udp/7/quic-v1'],
  ],
  ['QUIC_BIND_ADDR', '/ip4/0.0.0.0/udp/0/quic-v1', (c) => c.publicAddrs, []],
  [
    'PUBLIC_ADDRS',
    '/dns/a/udp/1/quic-v1, /ip4/1.2.3.4/udp/2/quic-v1',
    (c) => c.publicAddrs,
    ['/dns/a/udp/1/quic-v1', '/ip4/1.2.3.4/udp/2/quic-v1'],
  ],
  ['PUBLIC_GRPC_ADDR', 'https://anvil.example:443/', (c) => c.publicGrpcAddr, 'https://anvil.example'],
  ['ENABLE_MDNS', 'False', (c) => c.mdns, false],
  [
    'BOOTSTRAP_ADDRS',
    '/ip6/2001:db8::1/udp/2/quic-v1,/dns6/h/udp/2/quic-v1,/dnsaddr/cluster.example',
    (c) => c.bootstrapAddrs.length,
    3,
  ],
  [
    'BOOTSTRAP_ADDRS',
    '/ip4/1.2.3.4/udp/2/quic-v1/p2p/12D3KooWGzxzKZYveHXtpG6AsrUJBcWxHBFS2HsEoGTxrMLvKXtf',
    (c) => c.bootstrapAddrs.length,
    1,
  ],
  ['ANVIL_DATA_DIRS', 'a, /b/c,', (c) => c.dataDirs, ['/srv/anvil/a', '/b/c']],
  ['ANVIL_DATA_DIRS', 'none', (c) => c.dataDirs, []],
  ['ANVIL_STATE_DIR', '/s', (c) => [c.stateDir, c.dataDirs], ['/s', ['/s/drive1']]],
  [
    'ANVIL_BOOTSTRAP_BUCKETS',
    'photos, logs:download',
    (c) => c.bootstrapBuckets,
    [
      { name: 'photos', isPublic: false },
      { name: 'logs', isPublic: true },
    ],
  ],
  ['ANVIL_ZONE', 'rack-7', (c) => c.zone, 'rack-7'],
  ['ANVIL_FULL_COPY_SIZE', '0', (c) => c.fullCopyBytes, 0],
  ['ANVIL_FULL_COPY_SIZE', '1MiB', (c) => c.fullCopyBytes, 2 ** 20],
  ['ANVIL_ERASURE_CODE', '4+2', (c) => c.erasureCode, { k: 4, m: 2 }],
  ['ANVIL_WORKERS', '3', (c) => c.workers, 3],
  ['ANVIL_GATEWAY_THREADS', '5', (c) => [c.gatewayThreads, c.workers], [5, 6]],
  ['ANVIL_GATEWAY_THREADS', '0', (c) => [c.gatewayThreads, c.workers], [0, 6]],
  ['ANVIL_DATABASE_CONNECTIONS', '60', (c) => c.databaseConnections, { total: 60, main: 13, gateway: 11 }],
  ['ANVIL_ETAG', 'fast', (c) => c.etag, 'fast'],
  ['ANVIL_REPLACE_FIRST_KEY', 'true', (c) => c.replaceFirstKey, true],
  ['ANVIL_MAX_BUCKETS', '5', (c) => c.maxBuckets, 5],
  ['ANVIL_MAX_OPEN_UPLOADS', '5', (c) => c.maxOpenUploads, 5],
  ['ANVIL_IGNORE_ACLS', 'true', (c) => c.ignoreAcls, true],
  ['ANVIL_LIST_MILLISECONDS', 'true', (c) => c.listMilliseconds, true],
  ['ANVIL_OPTIONAL_DIGESTS', 'true', (c) => c.optionalDigests, true],
  ['ANVIL_PLAINTEXT_TOKENS', 'true', (c) => c.plaintextTokens, true],
  ['ANVIL_SIGNATURE_V2', 'true', (c) => c.signatureV2, true],
  ['ANVIL_DEFAULT_OBJECT_OWNERSHIP', 'ObjectWriter', (c) => c.defaultObjectOwnership, 'ObjectWriter'],
  [
    'ANVIL_NOTIFY_TARGETS',
    'a=https://x.test/p, b-2=http://S@y.test',
    (c) => c.notificationTargets,
    [
      { name: 'a', kind: 'webhook', url: 'https://x.test/p' },
      { name: 'b-2', kind: 'webhook', url: 'http://S@y.test' },
    ],
  ],
  [
    'ANVIL_NOTIFY_TARGETS',
    'k=kafka+tls://x.test/t',
    (c) => c.notificationTargets,
    [{ name: 'k', kind: 'kafka', url: 'kafka+tls://x.test/t' }],
  ],
  ['ANVIL_WEBSITE_DOMAIN', 'Web.Example.org', (c) => c.websiteDomain, 'web.example.org'],
  ['ANVIL_S3_DOMAIN', 'S3.Example.org', (c) => c.s3Domain, 's3.example.org'],
  ['ANVIL_MEMORY_LIMIT', '512MiB', (c) => c.memoryLimitBytes, 512 * 1024 * 1024],
  ['ANVIL_MEMORY_LIMIT', '1.5G', (c) => c.memoryLimitBytes, 1.5 * GIB],
  ['ANVIL_MEMORY_LIMIT', '2000000000', (c) => c.memoryLimitBytes, 2_000_000_000],
  ['ANVIL_MAX_CONNECTIONS', '25000', (c) => c.maxConnections, 25_000],
  [
    'ANVIL_TRUSTED_PROXIES',
    '192.0.2.7, 10.0.0.0/8,2001:db8::/32',
    (c) => c.trustedProxies,
    ['192.0.2.7', '10.0.0.0/8', '2001:db8::/32'],
  ],
  [
    'ANVIL_OIDC_ISSUERS',
    'https://a.test/x/,http://b.test:1',
    (c) => c.oidcIssuers,
    ['https://a.test/x/', 'http://b.test:1'],
  ],
  [
    'ANVIL_OIDC_CLIENTS',
    'https://c%20d:s%2Ft@a.test/x',
    (c) => [c.oidcClients, c.oidcIssuers],
    [[{ issuer: 'https://a.test/x', clientId: 'c d', clientSecret: 's/t' }], ['https://a.test/x']],
  ],
  ['ANVIL_MIN_BODY_RATE', '0', (c) => c.minBodyBytesPerSec, 0],
  ['ANVIL_ALLOW_UNPROTECTED_WRITES', 'true', (c) => c.allowUnprotectedWrites, true],
  ['METADATA_CACHE_TTL_SECS', '0', (c) => c.metadataCacheTtlMs, 0],
  ['REGION', 'eu-west-1', (c) => c.region, 'eu-west-1'],
  ['OTEL_EXPORTER_OTLP_ENDPOINT', 'https://a.test/otlp', (c) => c.tracing, { fraction: 1, followsClient: true }],
]
for (const [variable, text, value, expected] of READ) {
  test(`${variable}=${text}`, () => assert.deepEqual(value(config({ [variable]: text })), expected))
}

const REFUSED: [string, string][] = [
  ['HTTP_BIND_ADDR', '9000'],
  ['HTTP_BIND_ADDR', 'h:65536'],
  ['HTTP_BIND_ADDR', '::1:9000'],
  ['QUIC_BIND_ADDR', '/ip4/0.0.0.0/tcp/7443'],
  ['QUIC_BIND_ADDR', '/dns/h/udp/7443/quic-v1'],
  ['QUIC_BIND_ADDR', '0.0.0.0:7443'],
  ['QUIC_BIND_ADDR', '/ip4/256.0.0.1/udp/7443/quic-v1'],
  ['PUBLIC_ADDRS', 'h:7443'],
  ['PUBLIC_ADDRS', '/ip4/0.0.0.0/udp/7443/quic-v1'],
  ['PUBLIC_ADDRS', '/ip6/1.2.3.4/udp/7443/quic-v1'],
  ['BOOTSTRAP_ADDRS', '/dns/h/udp/0/quic-v1'],
  ['BOOTSTRAP_ADDRS', '/ip4/1.2.3.4/udp/2/quic-v1/p2p/x'],
  ['BOOTSTRAP_ADDRS', '/dnsaddr/'],
  ['BOOTSTRAP_ADDRS', '/dnsaddr/h/udp/1/quic-v1'],
  ['PUBLIC_ADDRS', '/dnsaddr/cluster.example'],
  ['PUBLIC_GRPC_ADDR', 'h:50051'],
  ['ENABLE_MDNS', 'maybe'],
  ['REGION', 'EU West'],
  ['ANVIL_NOTIFY_TARGETS', 'k=kafka://u:p@host/t?mechanism=GSSAPI'],
  ['ANVIL_NOTIFY_TARGETS', 'w=http://u:100%@host'],
  ['ANVIL_DATA_DIRS', 'a,./a'],
  ['ANVIL_DATA_DIRS', '/d,/d/e'],
  ['ANVIL_DATA_DIRS', ','],
  ['ANVIL_DATA_DIRS', Array.from({ length: 129 }, (_, i) => `/d${i}`).join()],
  ['ANVIL_FULL_COPY_SIZE', '2MiB'],
  ['ANVIL_FULL_COPY_SIZE', '-1'],
  ['ANVIL_ERASURE_CODE', '4+0'],
  ['ANVIL_ERASURE_CODE', '4-2'],
  ['ANVIL_ERASURE_CODE', '40+2'],
  ['ANVIL_WORKERS', '0'],
  ['ANVIL_WORKERS', '1e3'],
  ['ANVIL_GATEWAY_THREADS', '-1'],
  ['ANVIL_ETAG', 'MD5'],
  ['ANVIL_S3_DOMAIN', 'http://x'],
  ['ANVIL_MEMORY_LIMIT', '1MiB'],
  ['ANVIL_MEMORY_LIMIT', 'lots'],
  ['ANVIL_SECRET_ENCRYPTION_KEY', 'ab'],
  ['JWT_SECRET', 'short'],
  ['METADATA_CACHE_TTL_SECS', 'x'],
  ['ANVIL_ZONE', 'a b'],
  ['ANVIL_BOOTSTRAP_ACCESS_KEY', 'a/b'],
  ['ANVIL_BOOTSTRAP_BUCKETS', 'photos,My_Bucket'],
  ['ANVIL_BOOTSTRAP_BUCKETS', 'photos:public'],
  ['ANVIL_TLS_CERT_FILE', 'elsewhere.pem'],
  ['ANVIL_MAX_CONNECTIONS', '25001'],
  ['ANVIL_TRUSTED_PROXIES', '10.0.0.0/33'],
  ['ANVIL_TRUSTED_PROXIES', 'proxy.example'],
  ['ANVIL_MIN_BODY_RATE', '-1'],
  ['ANVIL_OIDC_ISSUERS', 'id.example.org'],
  ['ANVIL_OIDC_ISSUERS', 'https://a.test/?b'],
  ['ANVIL_OIDC_ISSUERS', 'ftp://a.test'],
  ['ANVIL_OIDC_CLIENTS', 'https://a.test'],
  ['ANVIL_OIDC_CLIENTS', 'https://c:100%@a.test'],
  ['ANVIL_NOTIFY_TARGETS', 'https://x.test'],
  ['ANVIL_NOTIFY_TARGETS', 'a=ftp://x.test'],
  ['ANVIL_NOTIFY_TARGETS', 'a=nats://x.test'],
  ['ANVIL_NOTIFY_TARGETS', 'a=kafka:///topic'],
  ['ANVIL_NOTIFY_TARGETS', 'a=http://x.test,a=http://y.test'],
  ['OTEL_EXPORTER_OTLP_ENDPOINT', 'collector:4318'],
  ['OTEL_TRACES_SAMPLER', 'xray'],
  ['OTEL_TRACES_SAMPLER_ARG', '1.1'],
  ['OTEL_TRACES_SAMPLER_ARG', '.'],
]
for (const [variable, text] of REFUSED) {
  test(`${variable}=${text.slice(0, 40)} is refused`, () => assert.ok(mistakes({ [variable]: text })[variable]))
}

test("OpenTelemetry's samplers", () => {
  const sampled = (env: Environment): Config['tracing'] =>
    config({ OTEL_EXPORTER_OTLP_ENDPOINT: 'http://a.test', ...env }).tracing
  assert.deepEqual(sampled({ OTEL_TRACES_SAMPLER: 'traceidratio', OTEL_TRACES_SAMPLER_ARG: '0.1' }), {
    fraction: 0.1,
    followsClient: false,
  })
  assert.deepEqual(sampled({ OTEL_TRACES_SAMPLER: 'parentbased_always_off', OTEL_TRACES_SAMPLER_ARG: '0.1' }), {
    fraction: 0,
    followsClient: true,
  })
  assert.equal(sampled({ OTEL_SDK_DISABLED: 'true' }), null)
})

test('several mistakes are told at once, a line each', () => {
  const loaded = loadConfig({ ANVIL_WORKERS: 'x', REGION: '!', ANVIL_ETAG: 'no' }, facts, generated)
  assert.ok('mistakes' in loaded)
  assert.deepEqual(loaded.mistakes.map(mistakeLine), [
    'REGION: was "!", must be lower-case letters, digits and dashes, at most 63, such as eu-west-1',
    'ANVIL_WORKERS: was "x", must be a whole number from 1 to 256',
    'ANVIL_ETAG: was "no", must be md5 or fast',
  ])
})

test('pairs come together', () => {
  assert.deepEqual(config({ ANVIL_TLS_CERT_FILE: 'tls.pem', ANVIL_TLS_KEY_FILE: '/srv/anvil/tls.key' }).tls, {
    certFile: '/srv/anvil/tls.pem',
    keyFile: '/srv/anvil/tls.key',
  })
  assert.match(config({ ANVIL_TLS_CERT_FILE: 'tls.pem', ANVIL_TLS_KEY_FILE: 'tls.key' }).publicGrpcAddr, /^https:/)
  assert.ok(mistakes({ ANVIL_TLS_CERT_FILE: 'tls.pem' }).ANVIL_TLS_KEY_FILE)
  assert.ok(mistakes({ ANVIL_BOOTSTRAP_ACCESS_KEY: 'access' }).ANVIL_BOOTSTRAP_SECRET_KEY)
  assert.ok(mistakes({ ANVIL_BOOTSTRAP_SECRET_KEY: 'secretsecret' }).ANVIL_BOOTSTRAP_ACCESS_KEY)
})

test('an unknown ANVIL_ variable is a warning', () => {
  const loaded = loadConfig({ ANVIL_WORKER: '3', PATH: '/bin' }, facts, generated)
  assert.ok('warnings' in loaded)
  assert.match(loaded.warnings.join(), /^ANVIL_WORKER is set, but Anvil has no setting of that name\.[^,]*WORKERS\?$/)
})

test('ANVIL_NOTIFY_TENANTS names only targets that there are', () => {
  const ANVIL_NOTIFY_TARGETS = 'a=http://x.test,b=http://y.test'
  const { notificationTargets } = config({ ANVIL_NOTIFY_TARGETS, ANVIL_NOTIFY_TENANTS: 'a=shop, a=default, b=*' })
  assert.deepEqual(
    notificationTargets.map(({ tenants }) => tenants),
    [['shop', 'default'], ['*']],
  )
  for (const text of ['c=shop', 'a', 'a='])
    assert.ok(mistakes({ ANVIL_NOTIFY_TARGETS, ANVIL_NOTIFY_TENANTS: text })['ANVIL_NOTIFY_TENANTS'])
})

/**
 * The entrypoint of the container image: how it calls Anvil for each command, and for the variables of MinIO.
 * `npm run test:container` runs it in the image.
 */
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { startHarness } from './gateway/harness.ts'

const entrypoint = join(import.meta.dirname, '../../docker/entrypoint')
const folder = mkdtempSync(join(tmpdir(), 'anvil-entrypoint-'))
after(() => rmSync(folder, { recursive: true }))
const [state, data] = [join(folder, 'state'), join(folder, 'data')]
for (const each of [state, data]) mkdirSync(each)
// Instead of Anvil, a program that says how it was called.
writeFileSync(join(folder, 'anvil'), '#!/bin/sh\necho "$*"\nenv\n', { mode: 0o755 })

/** Runs the entrypoint. @param env variables in addition to those of the image */
function enter(
  args: string[],
  env: Record<string, string> = {},
): { args: string; env: Record<string, string>; stderr: string } {
  const { stdout, stderr } = spawnSync('sh', [entrypoint, ...args], {
    encoding: 'utf8',
    env: { PATH: `${folder}:${process.env['PATH']}`, ANVIL_STATE_DIR: state, ANVIL_DATA_DIRS: data, ...env },
  })
  const [called = '', ...variables] = stdout.split('\n')
  return {
    args: called,
    env: Object.fromEntries(variables.map((line) => line.split(/=(.*)/s, 2))) as Record<string, string>,
    stderr,
  }
}

test('without a command, it begins a deployment on the embedded Postgres, and joins one on yours', () => {
  assert.equal(enter([]).args, '--init-cluster')
  assert.equal(enter(['anvil']).args, '--init-cluster')
  assert.equal(enter(['anvil'], { GLOBAL_DATABASE_URL: 'postgres://db/anvil' }).args, '')
  assert.equal(enter([], { GLOBAL_DATABASE_URL_FILE: '/run/secrets/url' }).args, '')
  assert.equal(enter(['anvil', 'admin', 'status']).args, 'admin status')
})

test("the variables and the command of MinIO's image work", () => {
  const minio = { MINIO_ROOT_USER: 'app', MINIO_ROOT_PASSWORD: 'secret-of-app', MINIO_DEFAULT_BUCKETS: 'photos' }
  const { args, env } = enter(['server', data, '--console-address', ':9001'], minio)
  assert.equal(args, '--init-cluster')
  assert.deepEqual(
    [env['ANVIL_BOOTSTRAP_ACCESS_KEY'], env['ANVIL_BOOTSTRAP_SECRET_KEY'], env['ANVIL_BOOTSTRAP_BUCKETS']],
    ['app', 'secret-of-app', 'photos'],
  )
  assert.deepEqual(
    [env['ANVIL_STATE_DIR'], env['ANVIL_DATA_DIRS'], env['ANVIL_CONSOLE_BIND_ADDR']],
    [data, undefined, ':9001'],
  )
  assert.equal(enter(['minio', 'server', data]).env['ANVIL_STATE_DIR'], data)
  assert.equal(
    enter([], { MINIO_ROOT_PASSWORD_FILE: '/run/secrets/key' }).env['ANVIL_BOOTSTRAP_SECRET_KEY_FILE'],
    '/run/secrets/key',
  )
  assert.equal(enter([], { ...minio, ANVIL_BOOTSTRAP_ACCESS_KEY: 'mine' }).env['ANVIL_BOOTSTRAP_ACCESS_KEY'], 'mine')
})

/** Returns the values that Anvil gets for these variables. */
const valuesOf = (args: string[], env: Record<string, string>, ...names: string[]): (string | undefined)[] => {
  const entered = enter(args, env)
  return names.map((name) => entered.env[name])
}

test('Anvil accepts what MinIO accepts only with the variables or the command of MinIO', () => {
  const names = ['ANVIL_IGNORE_ACLS', 'ANVIL_SIGNATURE_V2']
  assert.deepEqual(valuesOf([], {}, ...names), [undefined, undefined])
  assert.deepEqual(valuesOf(['server', data], {}, ...names), ['true', 'true'])
  assert.deepEqual(valuesOf([], { MINIO_ACCESS_KEY: 'app' }, ...names), ['true', 'true'])
  assert.deepEqual(valuesOf([], { MINIO_ROOT_USER: 'app', ANVIL_SIGNATURE_V2: 'false' }, ...names), ['true', 'false'])
})

test("with MinIO's variables or command, listings have milliseconds and locked uploads need no digest", () => {
  const names = ['ANVIL_LIST_MILLISECONDS', 'ANVIL_OPTIONAL_DIGESTS']
  assert.deepEqual(valuesOf([], {}, ...names), [undefined, undefined])
  assert.deepEqual(valuesOf(['server', data], {}, ...names), ['true', 'true'])
  const env = { MINIO_ROOT_USER: 'app', ANVIL_LIST_MILLISECONDS: 'false' }
  assert.deepEqual(valuesOf([], env, ...names), ['false', 'true'])
})

test("each of MinIO's folders gets a drive, and the first one the state", () => {
  const drives = (args: string[], env = {}) => valuesOf(['server', ...args], env, 'ANVIL_STATE_DIR', 'ANVIL_DATA_DIRS')
  assert.deepEqual(drives(['/d{1...3}']), ['/d1', '/d1/drive1,/d2/drive1,/d3/drive1'])
  assert.deepEqual(drives(['/a b', 'c']), ['/a b', '/a b/drive1,/c/drive1'])
  assert.deepEqual(drives([], { MINIO_VOLUMES: '/d{09...10}/{1...2} /e' }), [
    '/d09/1',
    '/d09/1/drive1,/d09/2/drive1,/d10/1/drive1,/d10/2/drive1,/e/drive1',
  ])
})

test("pages of all sites may use the buckets, unless MinIO's variable names some", () => {
  const origins = (args: string[], env = {}) => enter(args, env).env['ANVIL_CORS_ORIGINS']
  assert.deepEqual([origins([]), origins(['server', data])], [undefined, '*'])
  assert.equal(origins(['server', data], { MINIO_API_CORS_ALLOW_ORIGIN: 'https://a.org' }), 'https://a.org')
})

test("MinIO's older variables for the keys work, and the newer ones win", () => {
  const names = ['ANVIL_BOOTSTRAP_ACCESS_KEY', 'ANVIL_BOOTSTRAP_SECRET_KEY', 'ANVIL_BOOTSTRAP_ACCESS_KEY_FILE']
  const old = { MINIO_ACCESS_KEY: 'old', MINIO_SECRET_KEY: 'a $ecret "of" old' }
  assert.deepEqual(valuesOf([], old, ...names), ['old', old.MINIO_SECRET_KEY, ''])
  assert.deepEqual(valuesOf([], { ...old, MINIO_ROOT_USER_FILE: 'user' }, ...names), ['', '', '/run/secrets/user'])
  assert.match(enter(['server', data]).stderr, /no user minioadmin/)
})

test("MinIO's addresses work, also on the ports that Anvil uses by default", () => {
  const addresses = (args: string[], env = {}): (string | undefined)[] =>
    valuesOf(['server', ...args], env, 'HTTP_BIND_ADDR', 'ANVIL_CONSOLE_BIND_ADDR', 'ANVIL_METRICS_BIND_ADDR')
  const both = ['--quiet', '--address', ':9091', data, '--console-address=:9090']
  assert.deepEqual(addresses(both, { MINIO_ADDRESS: ':1' }), [':9091', ':9090', '127.0.0.1:9092'])
  assert.deepEqual(addresses([data, '--address=:9001']), [':9001', 'none', '127.0.0.1:9090'])
  const variables = { MINIO_VOLUMES: data, MINIO_API_PORT_NUMBER: '80', MINIO_CONSOLE_ADDRESS: ':81' }
  assert.deepEqual(addresses([], variables), [':80', ':81', '127.0.0.1:9090'])
  assert.equal(addresses([data], { MINIO_BROWSER: 'off' })[1], 'none')
})

test("MinIO's domain and certificates are used", () => {
  const domain = (MINIO_DOMAIN: string): string | undefined => enter([], { MINIO_DOMAIN }).env['ANVIL_S3_DOMAIN']
  assert.deepEqual(['minio', 's3.test,other.test', 'localhost:9000', 'http://s3.test', 'my_minio'].map(domain), [
    'minio',
    's3.test',
    'localhost',
    undefined,
    undefined,
  ])
  const args = ['server', data, '--certs-dir', folder]
  assert.match(enter(args).stderr, /has no public.crt/)
  writeFileSync(join(folder, 'public.crt'), '')
  assert.deepEqual(valuesOf(args, {}, 'ANVIL_TLS_CERT_FILE', 'ANVIL_TLS_KEY_FILE'), [
    join(folder, 'public.crt'),
    join(folder, 'private.key'),
  ])
})

test("a relative folder begins at /, as in MinIO's image, unless the working directory has it", () => {
  assert.equal(enter(['server', data.slice(1)]).env['ANVIL_STATE_DIR'], data)
  assert.equal(enter(['server', 'docker']).env['ANVIL_STATE_DIR'], join(process.cwd(), 'docker'))
})

test('ANVIL_STATE_DIR may name the folder of `server`', () => {
  assert.equal(enter(['server', `${data}/`], { ANVIL_STATE_DIR: data }).args, '--init-cluster')
  assert.deepEqual(readdirSync(data), [])
})

test('a folder that the user cannot write is refused with the remedy', () => {
  const foreign = join(folder, 'foreign')
  mkdirSync(foreign, { mode: 0o555 })
  chmodSync(folder, 0o755)
  // Root may write everywhere, so root runs the script as nobody. That user may be unable to read the checkout.
  const user = process.getuid!() === 0 ? { uid: 65534, gid: 65534 } : {}
  const { status, stderr } = spawnSync('sh', ['-c', readFileSync(entrypoint, 'utf8'), 'minio', 'server', foreign], {
    encoding: 'utf8',
    env: { PATH: `${folder}:${process.env['PATH']}`, ANVIL_STATE_DIR: state },
    cwd: folder,
    ...user,
  })
  assert.match(stderr, /cannot write .*foreign.*chown/)
  assert.equal(status, 2)
})

test("MinIO's region does not rename the region of stored data", () => {
  const env = { MINIO_REGION: 'eu-1', MINIO_REGION_NAME: 'eu-1', MINIO_SITE_REGION: 'eu-1' }
  assert.deepEqual(valuesOf(['server', data], env, 'REGION'), [undefined])
})

test('`mc ready local` waits until the node is ready', async (t) => {
  let asked = 0
  const harness = await startHarness({ probe: () => ({ ok: ++asked > 1, body: {} }) })
  t.after(() => harness.stop())
  symlinkSync(entrypoint, join(folder, 'mc'))
  writeFileSync(join(folder, 'running.json'), JSON.stringify({ pid: 1, endpoint: harness.endpoint, region: 'local' }))
  const env = { PATH: process.env['PATH'], ANVIL_STATE_DIR: folder }
  const { stdout } = await promisify(execFile)('sh', [join(folder, 'mc'), 'ready', 'local'], { env, signal: t.signal })
  assert.deepEqual([stdout, asked], ["The cluster 'local' is ready\n", 2])
})

test('a command of MinIO that Anvil cannot follow is refused, and so is its data', () => {
  assert.match(enter(['server']).stderr, /needs a folder/)
  assert.match(enter(['server', data, '--ftp=address=:21']).stderr, /has no option --ftp /)
  for (const pattern of [
    '',
    '/d,{1...2}',
    '/d{a...d}',
    '/d{4...1}',
    '/d{...4}',
    '/d{1...2}/{x...y}',
    '/d{1...99999999}',
  ])
    assert.equal(enter(['server', pattern]).args, '', pattern)
  assert.match(enter(['server', 'http://minio{1...4}/data']).stderr, /takes no URLs/)
  assert.match(enter(['server', data, '--address']).stderr, /--address needs a value/)
  assert.match(enter(['mc', 'mb', 'local/photos']).stderr, /has only "mc ready"/)
  mkdirSync(join(data, '.minio.sys'))
  const { args, stderr } = enter(['server', data])
  assert.match(stderr, /holds data of MinIO/)
  assert.equal(args, '')
})

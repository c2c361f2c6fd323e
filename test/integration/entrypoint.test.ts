/**
 * The entrypoint of the container image: how it calls Anvil for each command, and for the variables of MinIO.
 * `npm run test:container` runs it in the image.
 */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'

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
  const entrypoint = join(import.meta.dirname, '../../docker/entrypoint')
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

test('a command of MinIO that Anvil cannot follow is refused, and so is its data', () => {
  assert.match(enter(['server']).stderr, /needs a folder/)
  assert.match(enter(['server', '/a', '/b']).stderr, /takes one folder/)
  assert.match(enter(['server', data, '--certs-dir', '/c']).stderr, /has no option --certs-dir/)
  mkdirSync(join(data, '.minio.sys'))
  const { args, stderr } = enter(['server', data])
  assert.match(stderr, /holds data of MinIO/)
  assert.equal(args, '')
})

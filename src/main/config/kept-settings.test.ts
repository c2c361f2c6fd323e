import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import type { NodeId } from '../../shared/ids.ts'
import { keepSettings, withKeptSettings } from './kept-settings.ts'
import { serversOf, writePlace } from './metadata-place.ts'

const urls = (host: string, password = 'one') => ({
  global: `postgres://a:${password}@${host}/g`,
  regional: `postgres://a:${password}@${host}/r`,
})
const named = (host: string, password?: string) => ({
  GLOBAL_DATABASE_URL: urls(host, password).global,
  REGIONAL_DATABASE_URL: urls(host, password).regional,
})

function folder(t: TestContext) {
  const path = mkdtempSync(join(tmpdir(), 'anvil-kept-'))
  t.after(() => rmSync(path, { recursive: true }))
  return path
}

test('the environment overrides a kept setting, also with a file', (t) => {
  const state = folder(t)
  keepSettings(state, { REGION: 'kept', JWT_SECRET: 'kept', ANVIL_ETAG: 'fast' })
  assert.deepEqual(withKeptSettings({ REGION: 'own', JWT_SECRET_FILE: '/run/jwt', ANVIL_ETAG: '' }, state), {
    REGION: 'own',
    JWT_SECRET_FILE: '/run/jwt',
    ANVIL_ETAG: 'fast',
  })
})

test('servers that a restore or a move has replaced are ignored, and others count', (t) => {
  const state = folder(t)
  const regional = (env: Record<string, string>) => withKeptSettings(env, state)['REGIONAL_DATABASE_URL']
  const [place, replaces] = [{ epoch: 1, turn: 0, host: null, urls: null, replacedLogs: [] }, serversOf(urls('old'))]
  writePlace(state, { place: { ...place, host: 'b' as NodeId }, replaces })
  assert.deepEqual([named('old'), named('old', 'two'), named('new')].map(regional), [
    undefined,
    undefined,
    urls('new').regional,
  ])
  writePlace(state, { place: { ...place, urls: urls('moved') }, replaces })
  assert.deepEqual([{}, named('old'), named('moved', 'two')].map(regional), [
    urls('moved').regional,
    urls('moved').regional,
    urls('moved', 'two').regional,
  ])
})

test('a damaged file is named', (t) => {
  const state = folder(t)
  writeFileSync(join(state, 'settings.json'), '{"formatVer')
  assert.throws(() => withKeptSettings({}, state), { name: 'AdminError', message: /settings\.json/ })
})

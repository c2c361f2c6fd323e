import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { RequestHeaders } from '../gateway/http/headers.ts'
import { appFiles } from './files.ts'

const folder = mkdtempSync(join(tmpdir(), 'anvil-console-'))
after(() => rmSync(folder, { recursive: true }))
const built = join(folder, 'built')
mkdirSync(join(built, 'assets'), { recursive: true })
writeFileSync(join(built, 'index.html'), '<!doctype html>')
writeFileSync(join(built, 'assets', 'app-1a2b.js'), 'start()')
writeFileSync(join(folder, 'secret.txt'), 'secret')

const files = appFiles(built)
const get = async (rawPath: string, method = 'GET'): Promise<Record<string, string>> => {
  const { headers } = await files({
    method,
    rawPath,
    rawQuery: '',
    headers: new RequestHeaders(),
    remoteAddress: '127.0.0.1',
    secure: false,
  })
  return Object.fromEntries(headers)
}

test('pages run nothing but the files of the console, and files with a hash are kept', async () => {
  const page = await get('/')
  assert.match(page['Content-Security-Policy']!, /^default-src 'none'; script-src 'self'; .*frame-ancestors 'none'$/)
  assert.doesNotMatch(page['Content-Security-Policy']!, /unsafe|http/)
  assert.equal(page['Cache-Control'], 'no-cache')
  assert.partialDeepStrictEqual(await get('/assets/app-1a2b.js'), {
    'Content-Type': 'text/javascript; charset=utf-8',
    'Cache-Control': 'public, max-age=31536000, immutable',
    'X-Content-Type-Options': 'nosniff',
  })
})

test('every other address is the app, and none leads out of the folder', async () => {
  for (const path of [
    '/buckets/photos/a.jpg',
    '/../secret.txt',
    '/assets/../../secret.txt',
    '/%2e%2e/secret.txt',
    '//secret.txt',
    '/.env',
    `/${'a'.repeat(300)}`,
  ])
    assert.equal((await get(path))['Content-Type'], 'text/html; charset=utf-8', path)
  await assert.rejects(get('/assets/gone.js'), { status: 404 })
  await assert.rejects(get('/', 'POST'), { status: 405 })
})

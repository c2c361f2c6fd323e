/** The JavaScript client, older Python clients and llama.cpp fetch a private model. A pull obeys a rate limit. */
// @set safety
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { GetObjectTaggingCommand, PutObjectTaggingCommand } from '@aws-sdk/client-s3'
import { makeBearerToken } from '../../../src/main/s3/bearer-token.ts'
import { bytes } from '../../support/bytes.ts'
import { anvilSays, HUB_2_BIN, hubPython, runAnvil, succeeds, writeFolder } from '../../support/hub-client.ts'
import { Program } from '../../support/minio-clients.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { OddHub } from '../../support/servers/odd-hub.ts'

const CACHE = join(import.meta.dirname, '../../../.cache')
const LLAMA = join(CACHE, 'llama/bin/llama-completion')
const PYTHON_VERSIONS = ['0.20.3', '0.26.5', '0.36.2']
const NAME = 'Acme/Tiny-GGUF'
const FILES = {
  'config.json': Buffer.from('{}'),
  empty: Buffer.alloc(0),
  'sub/ü b.txt': Buffer.from('odd'),
  'tiny-Q4_K_M.gguf': bytes(11_000_000, 1),
}
const needs = (path: string) => ({ skip: !fs.existsSync(path) && `${path} is not installed: npm run test:install` })

let node: NodeProcess
let hubUrl: string
let token: string
let sha: string
const push = (folder: string, name: string, ...more: string[]) =>
  anvilSays(node, ['models', 'push', folder, 'anvil://models', '--name', name, '--json', ...more]).then(JSON.parse)
const ask = (path: string, init: { headers?: object; method?: string; body?: string } = {}) =>
  fetch(`${hubUrl}/${path}`, { ...init, headers: { authorization: `Bearer ${token}`, ...init.headers } })

before(async () => {
  node = await NodeProcess.started({ env: { ANVIL_BOOTSTRAP_BUCKETS: 'models' } })
  hubUrl = `${node.endpoint}/-/hf/models`
  writeFolder(node, 'tiny', FILES)
  sha = (await push('tiny', NAME)).commit
  const read = { Effect: 'Allow', Action: 's3:GetObject', Resource: 'arn:aws:s3:::models/models/Acme/*' }
  writeFolder(node, '.', { 'read.json': JSON.stringify({ Version: '2012-10-17', Statement: [read] }) })
  token = await anvilSays(node, ['token', '--policy', 'read.json'])
})
after(() => node?.dispose())

for (const major of [0, 1, 2]) {
  test(`@huggingface/hub ${major}`, needs(join(CACHE, `hub-js/node_modules/hub-${major}`)), async () => {
    const hub = createRequire(join(CACHE, 'hub-js/'))(`hub-${major}`)
    const where = { hubUrl, credentials: { accessToken: token }, repo: NAME }
    const listed = []
    for await (const { path } of hub.listFiles({ ...where, recursive: true })) listed.push(path)
    assert.deepEqual(new Set(listed), new Set([...Object.keys(FILES), 'sub']))
    for (const [path, content] of Object.entries(FILES)) {
      const file = await hub.downloadFile({ ...where, path })
      assert.ok(Buffer.from(await file.arrayBuffer()).equals(content), path)
      assert.equal(await hub.fileExists({ ...where, path }), true)
    }
    assert.equal(await hub.fileExists({ ...where, path: 'none' }), false)
    assert.equal(await hub.downloadFile({ ...where, path: 'none' }), null)
    const pointer = await hub.downloadFile({ ...where, path: 'tiny-Q4_K_M.gguf', raw: true })
    assert.match(await pointer.text(), /^version https:\/\/git-lfs.*\noid sha256:\w{64}\nsize 11000000\n$/)
    await assert.rejects(hub.downloadFile({ hubUrl, repo: NAME, path: 'empty' }), { statusCode: 404 })
    if (major === 0) return
    const info = await hub.modelInfo({ ...where, name: NAME.toLowerCase(), additionalFields: ['sha'] })
    assert.deepEqual([info.name, info.sha, info.private], [NAME, sha, true])
    assert.equal(await hub.countCommits(where), 1)
    const cacheDir = join(node.dir, `cache-${major}`)
    const snapshot = await hub.snapshotDownload({ ...where, cacheDir })
    for (const [path, content] of Object.entries(FILES))
      assert.ok(fs.readFileSync(join(snapshot, path)).equals(content), path)
    const alone = await hub.downloadFileToCacheDir({ ...where, cacheDir: `${cacheDir}-alone`, path: 'empty' })
    assert.ok(alone.endsWith(`/snapshots/${sha}/empty`), alone)
  })
}

for (const version of PYTHON_VERSIONS) {
  const PYTHONPATH = join(CACHE, 'hub-0', version)
  test(`huggingface_hub ${version}`, needs(PYTHONPATH), async () => {
    const script = `
import filecmp, huggingface_hub as hub
assert hub.__version__ == "${version}"
hub.login("${token.trim()}")
api = hub.HfApi()
assert api.model_info("${NAME}", files_metadata=True).sha == "${sha}"
assert api.get_paths_info("${NAME}", ["empty"], expand=True)[0].last_commit["oid"] == "${sha}"
assert api.file_exists("${NAME}", "empty") and not api.file_exists("${NAME}", "none")
snapshot = hub.snapshot_download("${NAME.toLowerCase()}")
files = api.list_repo_files("${NAME}")
assert len(files) == 4 and filecmp.cmpfiles(snapshot, "${join(node.dir, 'tiny')}", files, shallow=False)[0] == files
assert hub.HfFileSystem().cat("${NAME}/config.json") == b"{}"`
    await succeeds(hubPython(node, script, { PYTHONPATH, HF_ENDPOINT: hubUrl, HF_TOKEN: token }, HUB_2_BIN))
  })
}

test('llama.cpp fetches the weights', needs(LLAMA), async () => {
  const HOME = fs.mkdtempSync(join(node.dir, 'home-'))
  using llama = new Program(LLAMA, ['-hf', NAME, '-n', '1'], { HOME, HF_ENDPOINT: hubUrl, HF_TOKEN: token })
  await llama.exit // It fails afterwards, because the bytes are no model.
  const file = join(HOME, `.cache/huggingface/hub/models--Acme--Tiny-GGUF/snapshots/${sha}/tiny-Q4_K_M.gguf`)
  assert.ok(fs.existsSync(file) && fs.readFileSync(file).equals(FILES['tiny-Q4_K_M.gguf']), llama.printed)
})

describe('the routes', () => {
  test('a token that is a plain JWT works too', async () => {
    const { accessKeyId: accessKey, secretAccessKey: secretKey } = node.credentials
    const authorization = `Bearer ${await makeBearerToken({ accessKey, secretKey }, { seconds: 60 })}`
    assert.equal((await ask(`api/models/${NAME}`, { headers: { authorization } })).status, 200)
  })

  test('the case of a name does not matter, and opens nothing that the policy closes', async () => {
    writeFolder(node, 'small', { file: 'text' })
    for (const name of ['Closed/One', 'Acme/tiny', 'GPT2']) await push('small', name)
    assert.equal(await (await ask(`ACME/tiny-gguf/resolve/${sha}/config.json`)).text(), '{}')
    for (const name of ['closed/one', 'Closed/One', 'gpt2', 'acme/none'])
      assert.equal((await ask(`api/models/${name}`)).headers.get('x-error-code'), 'RepoNotFound', name)
    assert.equal((await push('small', 'gpt2', '--revision', 'v2')).name, 'GPT2')
    await anvilSays(node, ['models', 'rm', 'closed/ONE', 'anvil://models'])
    assert.doesNotMatch(await anvilSays(node, ['models', 'ls', 'anvil://models']), /closed|gpt2 /)
  })

  test('a pushed file does not get the tags of the same bytes in another model', async () => {
    const s3 = node.s3()
    const Tagging = { TagSet: [{ Key: 'expire', Value: 'soon' }] }
    const file = (name: string, commit: string) => ({
      Bucket: 'models',
      Key: `models/${name}/${commit}/tiny-Q4_K_M.gguf`,
    })
    await s3.send(new PutObjectTaggingCommand({ ...file(NAME, sha), Tagging }))
    const { commit } = await push('tiny', 'Acme/twin')
    assert.deepEqual((await s3.send(new GetObjectTaggingCommand(file('Acme/twin', commit)))).TagSet, [])
  })

  test('paths-info refuses a body that it cannot read', async () => {
    for (const body of ['{"paths": [', '{}', '[]', '{"paths": [1]}'])
      assert.equal((await ask(`api/models/${NAME}/paths-info/main`, { method: 'POST', body })).status, 400, body)
  })

  test("the link to the next page has the client's scheme, or there is no next page", async () => {
    writeFolder(node, 'many', Object.fromEntries(Array.from({ length: 501 }, (_, i) => [`${i}/f`, ''])))
    await push('many', 'Acme/many')
    const page = async (headers: object) => {
      const response = await ask('api/models/Acme/many/tree/main?recursive=true', { headers })
      return [((await response.json()) as []).length, response.headers.get('link')?.split(':')[0]]
    }
    assert.deepEqual(await page({}), [1000, '<http'])
    assert.deepEqual(await page({ 'x-forwarded-for': '127.0.0.1', 'x-forwarded-proto': 'https' }), [1000, '<https'])
    assert.deepEqual(await page({ 'x-forwarded-for': '127.0.0.1' }), [1002, undefined])
  })
})

test('a pull waits as long as the hub says, and says so once', async (t) => {
  const hub = await OddHub.started()
  t.after(() => hub.close())
  hub.reset({ one: 'first', two: 'second' })
  const pull = (name: string) =>
    runAnvil(node, ['models', 'pull', name, 'anvil://models'], { HF_ENDPOINT: hub.endpoint })
  let untilMs: number | undefined
  hub.interfere = (_, response) => {
    const leftMs = (untilMs ??= Date.now() + 8500) - Date.now()
    if (leftMs > 0) response.writeHead(429, { ratelimit: `"resolvers";r=0;t=${Math.floor(leftMs / 1000)}` }).end()
    return leftMs > 0
  }
  const waited = await pull('slow/one')
  assert.equal(waited.code, 0, waited.stderr)
  assert.match(waited.stderr, /^anvil: \S+ limits the rate of requests\. Waiting 9 s\w*\n$/)
  assert.ok(hub.downloads.length <= 4)

  hub.reset({ three: 'third' })
  hub.interfere = (_, response) => Boolean(response.writeHead(429, { 'retry-after': '86400' }).end())
  const refused = await pull('slow/two')
  assert.notEqual(refused.code, 0)
  assert.match(refused.stderr, /answers 429 .*run the command again in/)
})

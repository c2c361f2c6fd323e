/** The runner of `npm test` never waits for ever, and shows why a file has failed. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { runNodeTests } from '../support/runner/node-tests.ts'
import { run } from '../support/runner/process.ts'

test('a tool that stays silent is stopped, together with its children', async () => {
  const { signal, output } = await run('sh', ['-c', 'echo begun; sleep 600 & wait'], { silentMs: 2000 })
  assert.equal(signal, 'SIGKILL')
  assert.equal(output, 'begun\n\nsh was stopped, because it printed nothing for 2 s\n')
})

test('a tool that ends in time is left alone', async () => {
  const { code, output } = await run('sh', ['-c', 'echo done'], { silentMs: 600_000 })
  assert.deepEqual([code, output], [0, 'done\n'])
})

test('with --name, a file stops its servers and counts only the tests that match, even if none does', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'anvil-runner-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'server.test.mjs')
  writeFileSync(
    file,
    `import { after, before, test } from 'node:test'
    import { setTimeout as sleep } from 'node:timers/promises'
    let server
    before(async () => (server = await sleep(100).then(() => setInterval(() => {}, 1000))))
    after(() => clearInterval(server))
    test('a locked version (old)', () => {})
    test('a marker', () => {})`,
  )
  const options = { patterns: [file], concurrency: 1, timeoutMs: 20_000, idleMs: 20_000 }
  const named = (name: string) => runNodeTests(options, { stages: [], fileParts: [], name, all: true }, () => {})
  assert.deepEqual(await named('absent'), { passed: 0, failed: 0, skipped: 0 })
  assert.deepEqual(await named('version (old)'), { passed: 1, failed: 0, skipped: 0 })
})

test('an error that is thrown after its test has ended is shown', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'anvil-runner-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'late.test.mjs')
  writeFileSync(
    file,
    `import { test } from 'node:test'
    test('early', () => void setTimeout(() => Promise.reject(new Error('too late')), 100))`,
  )
  const reporter = join(import.meta.dirname, '../support/runner/reporter.ts')
  const { code, output } = await run(process.execPath, [`--test-reporter=${reporter}`, file], { onEvent() {} })
  assert.equal(code, 1)
  assert.match(output, /too late/)
})

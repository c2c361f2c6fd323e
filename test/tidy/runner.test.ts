/** The runner of `npm test` ends a tool that hangs, and keeps what the tool has printed. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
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

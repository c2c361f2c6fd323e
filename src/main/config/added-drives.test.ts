import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { keepAddedDrives } from './added-drives.ts'
import { loadNodeConfig } from './load-node-config.ts'

test('added drives follow those of ANVIL_DATA_DIRS, which must not contradict them', (t) => {
  const stateDir = mkdtempSync(join(tmpdir(), 'anvil-added-'))
  t.after(() => rmSync(stateDir, { recursive: true }))
  keepAddedDrives(stateDir, ['/mnt/b', '/mnt/c'])
  const folders = (listed?: string): string[] | string => {
    const loaded = loadNodeConfig({ ANVIL_STATE_DIR: stateDir, ANVIL_DATA_DIRS: listed }, { mayGenerate: 'unkept' })
    return 'mistakes' in loaded ? loaded.mistakes[0]!.must : loaded.config.dataDirs
  }
  assert.deepEqual(folders('/mnt/c,/mnt/a'), ['/mnt/c', '/mnt/a', '/mnt/b'])
  assert.deepEqual(folders(), [join(stateDir, 'drive1'), '/mnt/b', '/mnt/c'])
  assert.deepEqual(folders('none'), [])
  assert.equal(folders('/d{1...126}').length, 128)
  assert.match(String(folders('/d{1...127}')), /^at most 126 folders/)
  assert.match(String(folders('/mnt')), /neither within nor around \/mnt\/b/)
})

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { postgresLayout } from './layout.ts'
import { hasDatabase } from './data-folder.ts'

test('what a removal has left of a database is none: a restore may replace it', () => {
  const stateDir = mkdtempSync(join(tmpdir(), 'anvil-test-'))
  try {
    const { data } = postgresLayout(stateDir)
    assert.equal(hasDatabase(stateDir), false)
    mkdirSync(join(data, 'pg_wal'), { recursive: true })
    assert.equal(hasDatabase(stateDir), false)
    writeFileSync(join(data, 'PG_VERSION'), '18\n')
    assert.equal(hasDatabase(stateDir), true)
  } finally {
    rmSync(stateDir, { recursive: true })
  }
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasVersions, PROGRAMS, WRITER_SETUP } from './programs.ts'
import { sql } from './sql.ts'

test('the function has a branch for each program, and those for buckets with versions lock their keys first', () => {
  const branches = [...WRITER_SETUP.matchAll(/WHEN '([a-z]\w+)' THEN\s+(PERFORM pg_advisory_xact_lock)?/g)]
  assert.deepEqual(
    branches.map(([, name, lock]) => [name, lock !== undefined]),
    PROGRAMS.map((name) => [name, hasVersions(name)]),
  )
})

test('no comment is left that could hide the text after a placeholder', () => {
  assert.doesNotMatch(WRITER_SETUP, /--|\{\{/)
})

test('an unknown placeholder is an error', () => {
  assert.throws(() => sql('typo'), /no piece or value typo/)
})

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { operations } from './index.ts'

test('docs/reference/iam.md lists every call that works, and no other', () => {
  const page = readFileSync(join(import.meta.dirname, '../../../../docs/reference/iam.md'), 'utf8')
  const listed = page
    .split('\n')
    .filter((line) => /^\| [^-]/.test(line))
    .flatMap((line) => line.split('|')[2]!.match(/\b[A-Z][a-z]+[A-Z]\w+/g) ?? [])
  assert.deepEqual(listed.toSorted(), [...operations.keys(), 'GetCallerIdentity'].toSorted())
})

/**
 * Migrations are applied in the order of their numbers: two of one number, or a gap, would be a database that nobody
 * has. And they only add.
 */
import assert from 'node:assert/strict'
import { globSync, readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'
import { BREAKING } from '../../src/main/postgres/migrate.ts'
import { root } from './sources.ts'

for (const set of ['global', 'regional']) {
  test(`the ${set} migrations are numbered from 1 on, each number once`, () => {
    const names = readdirSync(path.join(root, 'migrations', set)).sort()
    assert.deepEqual(
      names.map((name) => name.slice(0, 5)),
      names.map((_, i) => `${String(i + 1).padStart(4, '0')}_`),
    )
  })
}

/** These are older than the first release, so no node of an earlier version runs beside them. */
const BEFORE_FIRST_RELEASE = ['global/0003_bucket_configurations.sql', 'regional/0010_placement_group_sizes.sql']
const TAKES_AWAY =
  /\b(DROP (TABLE|VIEW|COLUMN)|RENAME (TO|COLUMN)|ALTER COLUMN \w+ (TYPE|SET DATA TYPE|SET NOT NULL)|ADD COLUMN (?![^,;]*DEFAULT)[^,;]*NOT NULL)\b/i

test('a migration only adds, or says that older versions cannot use the schema', () => {
  const breaking = globSync('*/*.sql', { cwd: path.join(root, 'migrations') })
    .sort()
    .filter((file) => {
      const sql = readFileSync(path.join(root, 'migrations', file), 'utf8')
      return !sql.startsWith(BREAKING) && TAKES_AWAY.test(sql.replaceAll(/--.*/g, ''))
    })
  assert.deepEqual(breaking, BEFORE_FIRST_RELEASE)
})

/** The events of a region are kept for 30 days, and not without a limit. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { startMetadata, type TestMetadata } from '../../support/metadata.ts'

const DAY_MS = 24 * 3_600_000

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

const add = (text: string, days = 0): Promise<void> =>
  t.metadata.journal.add('', [{ key: text, kind: 'leader', text, ageMs: days * DAY_MS }])

test('an event is shown for 30 days, and removed after that', async () => {
  await add('too old', 30.1)
  assert.deepEqual(await t.metadata.journal.list(100 * DAY_MS, 0, 10), [])
  await add('old', 29.9)
  await add('new')
  assert.deepEqual(
    (await t.metadata.journal.list(100 * DAY_MS, 0, 10)).map(({ text }) => text),
    ['old', 'new'],
  )
  assert.deepEqual(await t.sql('SELECT text FROM journal ORDER BY entry_id'), [['old'], ['new']])
})

test('beyond 100,000 events, the oldest are removed', async () => {
  await t.sql(
    `INSERT INTO journal (time_ms, entry_key, node_id, kind, text, details)
     SELECT extract(epoch FROM now()) * 1000, i, '', 'leader', i, ''
     FROM generate_series(1, 100000) AS i`,
  )
  await add('last')
  assert.deepEqual(await t.sql('SELECT text FROM journal ORDER BY entry_id LIMIT 1'), [['1']])
})

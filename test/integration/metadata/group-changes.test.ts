/** A look at a share of the placement groups reads only what has changed, and misses no change. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { DatabaseClient } from '../../../src/main/postgres/client.ts'
import type { BlobId } from '../../../src/shared/ids.ts'
import { blobRecord, contentOf, startMetadata, type TestMetadata } from '../../support/metadata.ts'

const ALL = { from: 0, to: 65_536 }

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

const seen = async (): Promise<Record<string, string>> =>
  Object.fromEntries((await t.metadata.groups.ofPartition(ALL)).map(({ id, state }) => [id, state]))

test('a change that is committed after a later one is seen; so is a group that was deleted', async () => {
  const [slow, quick, gone] = [(await t.group()).id, (await t.group()).id, (await t.group()).id]
  assert.deepEqual(await seen(), { [slow]: 'open', [quick]: 'open', [gone]: 'open' })

  const client = new DatabaseClient(t.postgres.config)
  await client.connect()
  await client.query('BEGIN')
  await client.query('UPDATE placement_groups SET state = 1 WHERE id = $1', [slow])
  await t.sql('UPDATE placement_groups SET state = 1 WHERE id = $1', [quick])
  await t.sql('DELETE FROM placement_groups WHERE id = $1', [gone])
  assert.deepEqual(await seen(), { [slow]: 'open', [quick]: 'sealed' })
  await client.query('COMMIT')
  await client.end()
  assert.deepEqual(await seen(), { [slow]: 'sealed', [quick]: 'sealed' })
})

test('a look after which nothing has changed reads no row', async () => {
  for (let i = 0; i < 20; i++) await t.group()
  await t.metadata.groups.ofPartition(ALL)
  const read = async (): Promise<number> => {
    await t.sql('SELECT pg_stat_force_next_flush()')
    const [[rows]] = (await t.sql<[number]>(
      "SELECT (seq_tup_read + idx_tup_fetch)::int FROM pg_stat_user_tables WHERE relname = 'placement_groups'",
    )) as [[number]]
    return rows
  }
  const before = await read()
  for (let i = 0; i < 5; i++) await t.metadata.groups.ofPartition(ALL)
  assert.ok((await read()) - before < 5, `${(await read()) - before} rows`)
})

test('a group whose data has all gone has no bytes, so nobody is told that it protects them too little', async () => {
  const bucketId = await t.bucket()
  const { id } = await t.group()
  const bytes = async (): Promise<number | undefined> =>
    (await t.metadata.groups.ofPartition(ALL, { sizes: true })).find((group) => group.id === id)?.bytes
  const record = blobRecord(bucketId, 'k', id, { size: 12_345 })
  await t.metadata.objects.put(record, {}, [])
  await t.metadata.tidy()
  assert.equal(await bytes(), 12_345)
  await t.metadata.objects.delete(bucketId, 'k', {})
  await t.metadata.garbage.forget([{ bucketId, blobId: contentOf(record) as BlobId, pgId: id, deletedMs: 0 }])
  await t.metadata.tidy()
  assert.equal(await bytes(), 0)
})

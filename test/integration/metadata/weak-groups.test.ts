/** What the database counts when drives are away, with real objects on six drives. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type { DriveId, PgId } from '../../../src/shared/ids.ts'
import { bytes } from '../../support/bytes.ts'
import { startStorage, type StorageRig } from '../../support/storage.ts'

const CODE = { k: 4, m: 2 }
const OBJECTS = 10
let rig: StorageRig

before(async () => {
  rig = await startStorage(6)
  const bucket = await rig.bucket()
  for (let i = 0; i < OBJECTS; i++) await rig.put(bucket, `${i}`, bytes(50_000, i))
})
after(() => rig.stop())

test('a blob that waits for the repair of a shard counts once, and can spare one drive less', async () => {
  const { groups, blobs, repairs } = rig.metadata
  const [held] = await rig.database.sql<[PgId]>('SELECT pg_id::int4 FROM blobs LIMIT 1')
  const group = await groups.get(held![0])
  const [a, b, c] = group!.members as [DriveId, DriveId, DriveId]
  assert.equal((await groups.withoutDrives([a], [b])).leastSpare, 0)

  const { bucketId, blobId, pgId } = (await blobs.ofGroup(group!.id, null, 1))[0]!
  await repairs.report([{ bucketId, blobId, pgId, index: 2, reason: 'crc' }])
  assert.equal((await groups.withoutDrives([a], [b])).leastSpare, -1)
  assert.equal((await groups.withoutDrives([a], [c])).leastSpare, 0, 'the damaged shard is on a drive that is away')
  assert.partialDeepStrictEqual(await groups.belowFull(CODE, []), { groups: 0, blobs: 1, leastSpare: null })
  assert.partialDeepStrictEqual(await groups.belowFull(CODE, [a]), { blobs: OBJECTS, withoutSpare: 0, leastSpare: 1 })
})

test('very many blobs are estimated from their bytes', async () => {
  const many = 30_000
  await rig.database
    .sql(`INSERT INTO blobs SELECT (jsonb_populate_record(b::blobs, jsonb_build_object('blob_id', gen_random_uuid()))).*
    FROM (SELECT * FROM blobs LIMIT 1) AS b, generate_series(1, ${many - OBJECTS})`)
  await rig.database.sql(
    'UPDATE placement_group_sizes AS s SET bytes = (SELECT coalesce(sum(size), 0) FROM blobs WHERE pg_id = s.pg_id)',
  )
  assert.equal((await rig.metadata.groups.belowFull(CODE, [rig.online()[0]!])).blobs, many)
})

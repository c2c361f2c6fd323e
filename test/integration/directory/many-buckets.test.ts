/** CreateBucket does not read the tenant's buckets while the limit is far away, and the limit holds. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { insertBucket } from '../../../src/main/directory/buckets.ts'
import { directoryRig } from './rig.ts'

const MANY = 1000

test('a new bucket reads few rows beside many', async (t) => {
  const { admin, tenant: tenantId } = await directoryRig(t)
  await admin((client) =>
    client.query(
      `INSERT INTO buckets (name, tenant_id, region) SELECT 'bucket' || i, $1, 'local' FROM generate_series(1, $2) AS i`,
      [tenantId, MANY],
    ),
  )
  await admin(async (client) => {
    const create = (name: string, maxBuckets: number) =>
      insertBucket(client, { name, tenantId, region: 'local', maxBuckets })
    await client.query('BEGIN')
    await create('last', MANY + 1)
    const { rows } = await client.query<{ read: number }>(
      `SELECT sum(pg_stat_get_xact_tuples_returned(oid))::int4 AS read FROM pg_class WHERE relname LIKE 'buckets%'`,
    )
    assert.ok(rows[0]!.read < MANY / 10, `${rows[0]!.read} rows`)
    await assert.rejects(create('too-many', MANY + 1), { kind: 'TooManyBuckets' })
  })
})

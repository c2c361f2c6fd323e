/** Whether the accounts of a bucket are exact: references of blobs and manifests, and what it is said to hold. */
import assert from 'node:assert/strict'
import type { BucketId } from '../../../src/shared/ids.ts'
import type { TestMetadata } from '../../support/metadata.ts'

const ALL_VERSIONS = `(
  SELECT bucket_id, key, content_id, body, size FROM objects UNION ALL SELECT bucket_id, key, content_id, body, size
  FROM object_versions WHERE NOT delete_marker
)`

/** The counters are right while changes wait to be folded, and afterwards. */
export async function checkUsage(t: TestMetadata, bucket: BucketId): Promise<void> {
  const [held] = await t.sql<[number, number]>(
    `SELECT count(*)::float8, coalesce(sum(size), 0)::float8 FROM ${ALL_VERSIONS} AS v WHERE bucket_id = $1`,
    [bucket],
  )
  const [objects, bytes] = held!
  assert.deepEqual((await t.metadata.buckets.usage()).get(bucket), { objects, bytes })
  await t.metadata.tidy()
  assert.deepEqual(await t.sql('SELECT 1 FROM usage_changes'), [])
  assert.deepEqual((await t.metadata.buckets.usage()).get(bucket), { objects, bytes })
}

export async function checkReferences(t: TestMetadata, bucket: BucketId): Promise<void> {
  const wrong = await t.sql(
    `WITH held AS (
       SELECT content_id AS blob_id FROM ${ALL_VERSIONS} AS v WHERE bucket_id = $1 AND body = 1
       UNION ALL
       SELECT p.blob_id FROM parts p LEFT JOIN manifests m USING (bucket_id, upload_id)
       WHERE p.bucket_id = $1 AND p.body = 1 AND m.dropped_by IS NULL
     ), counted AS (SELECT blob_id, count(*) AS n FROM held GROUP BY 1)
     SELECT coalesce(b.blob_id, c.blob_id), b.refs, coalesce(c.n, 0), g.blob_id IS NOT NULL
     FROM (SELECT * FROM blobs WHERE bucket_id = $1) b FULL JOIN counted c USING (blob_id)
     LEFT JOIN gc_queue g ON g.bucket_id = $1 AND g.blob_id = b.blob_id
     WHERE b.refs IS DISTINCT FROM coalesce(c.n, 0) OR (b.refs = 0) IS DISTINCT FROM (g.blob_id IS NOT NULL)`,
    [bucket],
  )
  assert.deepEqual(wrong, [])
  const manifests = await t.sql(
    `SELECT m.upload_id, m.refs, count(o.key) FROM manifests m
     LEFT JOIN ${ALL_VERSIONS} AS o ON o.bucket_id = m.bucket_id AND o.body = 2 AND o.content_id = m.upload_id
     WHERE m.bucket_id = $1 GROUP BY m.bucket_id, m.upload_id, m.refs HAVING m.refs <> count(o.key)`,
    [bucket],
  )
  assert.deepEqual(manifests, [])
}

/** Fills the regional database of a node with the rows of many objects, faster than requests can. */
import { bytes } from '../test/support/bytes.ts'
import type { NodeProcess } from '../test/support/node-process.ts'
import { signedRequest } from '../test/support/raw-http.ts'
import { s3Path } from '../test/support/sigv4.ts'
import { KIB } from './cases.ts'

/** The caller creates it. */
export const BUCKET = 'large'
const BATCH = 250_000

export async function put(node: NodeProcess, key: string, size: number): Promise<void> {
  const { status, text } = await signedRequest(node.port, node.credentials, {
    method: 'PUT',
    path: s3Path(BUCKET, key),
    body: bytes(size),
  })
  if (status !== 200) throw new Error(`PUT ${key}: ${status} ${text}`)
}

/**
 * Rows like those of two real objects, one in ten with its body in the row. They name no placement group that is there,
 * so nothing looks for their shards.
 */
export async function fill(
  node: NodeProcess,
  objects: number,
  database: Pick<NodeProcess, 'sql'> = node,
): Promise<void> {
  await put(node, 'inline', KIB)
  await put(node, 'blob', 100 * KIB)
  for (let from = 0; from < objects; from += BATCH) {
    await database.sql(
      `WITH made AS MATERIALIZED (
         SELECT n, uuidv7() AS id, CASE WHEN n % 10 = 0 THEN 'inline' ELSE 'blob' END AS kind FROM generate_series($1::int8, $2::int8) AS n
       ), written AS (
         INSERT INTO objects (bucket_id, size, modified_ms, pg_id, content_id, stripe_bytes, part_count, body, encrypted, key, etag, storage_class, checksum, attributes, data)
         SELECT o.bucket_id, size, modified_ms, pg_id + 1000000, id, stripe_bytes, part_count, body, encrypted, 'photos/' || left(md5(n::text), 2) || '/IMG_' || n || '.jpg',
           md5(n::text), storage_class, checksum, attributes, data
         FROM made JOIN objects o ON o.key = kind
       )
       INSERT INTO blobs (bucket_id, blob_id, pg_id, size, stripe_bytes, refs, encrypted)
       SELECT b.bucket_id, id, b.pg_id + 1000000, b.size, b.stripe_bytes, 1, b.encrypted
       FROM made JOIN objects o ON o.key = kind JOIN blobs b ON b.bucket_id = o.bucket_id AND b.blob_id = o.content_id`,
      [from, Math.min(from + BATCH, objects) - 1],
    )
  }
  await database.sql('VACUUM ANALYZE')
}

/** Whether lifecycle rules have moved all that they must, and whether all bytes lie where their storage class says. */
import { STORAGE_CLASSES } from '../../src/shared/s3/storage-classes.ts'
import type { TestCluster } from '../support/cluster.ts'
import { until } from '../support/until.ts'

/** In the end, no object or version with this prefix and any bytes has an earlier class than this one. */
export interface Destination {
  prefix: string
  storageClass: string
}

const SHOWN = 5

const VERSIONS = `(
  SELECT bucket_id, key, size, body, content_id, coalesce(storage_class, 'STANDARD') AS class FROM objects UNION ALL
  SELECT bucket_id, key, size, body, content_id, coalesce(storage_class, 'STANDARD') FROM object_versions
)`

/** Each blob of each version. `wanted` is the class whose groups must hold it. */
const BLOBS = `(
  SELECT v.key, v.class, p.part_number, coalesce(c.name, 'STANDARD') AS wanted, g.id AS pg_id, g.members,
    coalesce(g.storage_class, 'STANDARD') AS found
  FROM ${VERSIONS} v LEFT JOIN storage_classes c ON c.name = v.class
    LEFT JOIN parts p ON p.bucket_id = v.bucket_id AND p.upload_id = v.content_id AND p.start IS NOT NULL
    JOIN blobs b ON b.bucket_id = v.bucket_id AND b.blob_id = coalesce(p.blob_id, v.content_id)
    JOIN placement_groups g ON g.id = b.pg_id
)`

/** The exception of docs/internals/placement.md: a copy shares parts that a transition of its source has moved. */
const HAS_MOVED_PART = `part_number IS NOT NULL
  AND array_position($1::text[], found) > array_position($1::text[], wanted)`

/**
 * Waits until no transition is left, and each blob lies in a group of its object's class, on that class's kind.
 * @param hurry wakes the background work
 * @returns what was checked, for people
 */
export async function untilInPlace(
  cluster: TestCluster,
  destinations: readonly Destination[],
  { hurry, timeoutMs }: { hurry(): Promise<unknown>; timeoutMs: number },
): Promise<string> {
  let wrong: Record<string, unknown[]> = {}
  await until(
    'all objects lie in their class',
    async () => {
      await hurry()
      wrong = await misplaced(cluster, destinations)
      return Object.values(wrong).every((rows) => rows.length === 0)
    },
    { timeoutMs, everyMs: 1500, detail: () => JSON.stringify(wrong) },
  )
  const classes = await cluster.sql<{ wanted: string; blobs: number; shared: number }>(
    `SELECT wanted, count(*)::int AS blobs, (count(*) FILTER (WHERE ${HAS_MOVED_PART}))::int AS shared
     FROM ${BLOBS} AS blob GROUP BY wanted ORDER BY wanted`,
    [STORAGE_CLASSES],
  )
  return classes
    .map(({ wanted, blobs, shared }) => `${blobs} blobs of ${wanted}${shared > 0 ? ` (${shared} moved parts)` : ''}`)
    .join(', ')
}

async function misplaced(cluster: TestCluster, destinations: readonly Destination[]) {
  return {
    unmoved: await cluster.sql(
      `SELECT key, class FROM ${VERSIONS} v JOIN unnest($2::text[], $3::text[]) AS d (prefix, last) ON starts_with(key, prefix)
       WHERE size > 0 AND array_position($1::text[], class) < array_position($1::text[], last) LIMIT ${SHOWN}`,
      [STORAGE_CLASSES, destinations.map(({ prefix }) => prefix), destinations.map((one) => one.storageClass)],
    ),
    inAnotherClass: await cluster.sql(
      `SELECT key, class, part_number, pg_id, found FROM ${BLOBS} AS blob
       WHERE found <> wanted AND NOT (${HAS_MOVED_PART}) LIMIT ${SHOWN}`,
      [STORAGE_CLASSES],
    ),
    onAnotherKind: await cluster.sql(
      `SELECT key, found, pg_id, d.path FROM ${BLOBS} AS blob JOIN storage_classes c ON c.name = found
         JOIN drives d ON d.drive_id = ANY (members)
       WHERE c.kind IS NOT NULL AND c.kind IS DISTINCT FROM coalesce(d.set_kind, d.detected_kind) LIMIT ${SHOWN}`,
    ),
  }
}

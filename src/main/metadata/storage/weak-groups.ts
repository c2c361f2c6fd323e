/** Counts the placement groups and blobs that lack shards because drives are away. */
import type { DriveId } from '../../../shared/ids.ts'
import { MIB } from '../../../shared/limits.ts'
import { STANDARD } from '../../../shared/s3/storage-classes.ts'
import type { ClassFloor, LossCost, WeakGroups } from '../contract.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLASS_OF_GROUP } from './classes.ts'

/**
 * The recorded size of a placement group is approximate. From this size on, we trust that the group holds data. For a
 * smaller group, we look for a row in `blobs`.
 */
const SURELY_HELD_BYTES = 64 * MIB
/** Blobs are counted exactly up to these limits. Beyond them, the number is estimated from the sizes of the groups. */
const COUNTED_GROUPS = 200
const COUNTED_BLOBS = 10_000

/**
 * SQL for the sizes of up to `limit` blobs of a group. The index of `blobs` begins with `bucket_id`. Sorting in index
 * order lets Postgres skip from bucket to bucket in that index.
 */
export const blobsOf = (group: string, limit: number): string =>
  `SELECT size FROM blobs WHERE pg_id = ${group}.id AND refs > 0 ORDER BY bucket_id, blob_id LIMIT ${limit}`

/**
 * SQL for the groups that hold data and meet `condition`. The column `spare` says how many more members a group can
 * lose if the drives in $1 are absent.
 */
const groupsWithData = (condition: string): string => `
  SELECT * FROM (
    SELECT id, m, members, coalesce((SELECT bytes FROM placement_group_sizes WHERE pg_id = id), 0) AS bytes,
      m - (SELECT count(*) FROM unnest(members) AS member WHERE member = ANY($1::uuid[])) AS spare
    FROM placement_groups WHERE ${condition} OFFSET 0
  ) AS found WHERE CASE WHEN bytes >= ${SURELY_HELD_BYTES} THEN true ELSE (${blobsOf('found', 1)}) IS NOT NULL END`

/** $2 and $3 are the widest of all floors, so that the index on codes can be used. $4 has the floors, as JSON. */
const IS_NARROWER = `(m, k) < ($2::int2, $3::int2) AND (
  SELECT (m, k) < (floor_m, floor_k) AND NOT (full_copies AND m = floor_m)
  FROM jsonb_to_recordset($4::jsonb) AS floors (name text, since_ms int8, floor_k int2, floor_m int2)
  WHERE name IS NULL OR name = ${CLASS_OF_GROUP} AND opened_ms >= since_ms
  ORDER BY since_ms DESC NULLS LAST LIMIT 1)`

const BELOW_FULL = `
  WITH weak AS MATERIALIZED (${groupsWithData(`${IS_NARROWER} OR members && $1::uuid[]`)}),
  counted AS (
    SELECT count(*) AS blobs, coalesce(sum(size), 0)::int8 AS bytes FROM (
      SELECT size
      FROM (SELECT id FROM weak LIMIT ${COUNTED_GROUPS}) AS few, LATERAL (${blobsOf('few', COUNTED_BLOBS)}) AS blobs
      LIMIT ${COUNTED_BLOBS}
    ) AS sample
  ), queued AS (
    SELECT count(*) AS shards,
      count(DISTINCT (bucket_id, blob_id)) FILTER (WHERE pg_id NOT IN (SELECT id FROM weak)) AS blobs
    FROM (SELECT * FROM repair_queue ORDER BY entry_id LIMIT ${COUNTED_BLOBS}) AS sample
  )
  SELECT count(*), coalesce(sum(bytes), 0)::int8, count(*) FILTER (WHERE spare < m),
    count(*) FILTER (WHERE spare = 0 AND m > 0), count(*) FILTER (WHERE spare < 0),
      min(spare) FILTER (WHERE spare >= 0 AND spare < m),
    ARRAY(
      SELECT drive_id
      FROM drives WHERE drive_id = ANY($1::uuid[]) AND state = 1 AND drive_id IN (SELECT unnest(members) FROM weak)
    ),
    (SELECT ARRAY[blobs, bytes] FROM counted),
    (
      SELECT CASE WHEN shards < ${COUNTED_BLOBS} THEN blobs
        ELSE blobs * (SELECT count(*) FROM repair_queue) / shards END
      FROM queued
    )
  FROM weak`

type Row = [
  groups: number,
  bytes: number,
  incomplete: number,
  withoutSpare: number,
  unreadable: number,
  leastSpare: number | null,
  lostDrives: DriveId[],
  counted: [blobs: number, bytes: number],
  queued: number,
]

export async function belowFull(
  pool: Pool,
  code: { k: number; m: number } | null,
  absent: readonly DriveId[],
  classes: readonly ClassFloor[] = [],
): Promise<WeakGroups> {
  const floors = [
    // The groups of a class that is not defined any more.
    { floor_k: 1, floor_m: classes.find(({ name }) => name === STANDARD)?.oldCode.m ?? code?.m ?? 0 },
    { name: STANDARD, since_ms: -2, floor_k: code?.k ?? 0, floor_m: code?.m ?? 0 },
    ...classes.flatMap(({ name, code: own, sinceMs, oldCode }) => [
      { name, since_ms: sinceMs, floor_k: own.k, floor_m: own.m },
      { name, since_ms: -1, floor_k: oldCode.k, floor_m: oldCode.m },
    ]),
  ]
  const [widest] = floors.toSorted((a, b) => b.floor_m - a.floor_m || b.floor_k - a.floor_k)
  const [row] = await pool.query<Row>(BELOW_FULL, [absent, widest!.floor_m, widest!.floor_k, JSON.stringify(floors)])
  const [groups, bytes, incomplete, withoutSpare, unreadable, leastSpare, lostDrives, [counted, countedBytes], queued] =
    row!
  const isExact = groups <= COUNTED_GROUPS && counted < COUNTED_BLOBS
  const blobs = isExact ? counted : Math.max(counted, groups, Math.round((counted * bytes) / Math.max(1, countedBytes)))
  return { groups, bytes, blobs: blobs + queued, incomplete, withoutSpare, unreadable, leastSpare, lostDrives }
}

/**
 * SQL for the effect of losing the drives in $2. It returns how much data has shards on these drives, and how many more
 * shards that data could lose afterwards. A shard on another drive also counts as lost if it is in the repair queue.
 */
const WITHOUT_DRIVES = `
  WITH hit AS MATERIALIZED (${groupsWithData('members && $2::uuid[]')}),
  damaged AS (
    SELECT min(hit.spare) - count(*) AS spare FROM repair_queue AS q JOIN hit ON hit.id = q.pg_id
    WHERE hit.members[q.shard_index + 1] <> ALL($1::uuid[])
      AND EXISTS (
        SELECT FROM blobs AS b
        WHERE (b.bucket_id, b.blob_id, b.pg_id) = (q.bucket_id, q.blob_id, q.pg_id) AND b.refs > 0
      )
    GROUP BY q.bucket_id, q.blob_id
  )
  SELECT count(*), coalesce(sum(bytes), 0)::int8, least(min(spare), (SELECT min(spare) FROM damaged)) FROM hit`

export async function withoutDrives(
  pool: Pool,
  driveIds: readonly DriveId[],
  absent: readonly DriveId[],
): Promise<LossCost> {
  const [row] = await pool.query<[number, number, number | null]>(WITHOUT_DRIVES, [[...driveIds, ...absent], driveIds])
  const [groups, bytes, leastSpare] = row!
  return { groups, bytes, leastSpare }
}

/**
 * The statements of the group commit for buckets that have versions, or had them before versioning was suspended.
 * test/model/src/versions.rs shows what each rule is needed for.
 *
 * `LOCK_VERSIONS` makes the writers of a key take turns (rule `version-order`), since a key without a current row has
 * nothing else to lock. Each later statement has a newer snapshot, so it sees all versions of its keys, and nobody
 * changes them meanwhile.
 *
 * Rows are looked up in LATERAL or scalar subqueries and changed by their ctid: so the planner cannot turn the lookups
 * round and read whole tables.
 */
import { INSERTED, MOVED_COLUMNS, overwrittenBy, stagedWith } from './object-row.ts'
import { OUTCOME } from './outcome.ts'
import { BODY_INLINE } from '../objects/records.ts'
import { NOW_MS } from './references.ts'
import { lostContent, outcome, refuse, REFUSED } from './steps.ts'
import { noteUsage } from './usage.ts'

/** `bucket_state.versioning`. */
export const VERSIONING = { NEVER: 0, ENABLED: 1, SUSPENDED: 2 } as const

/** The lock of one key. Writers of several take them in this order. */
const KEY_LOCK = 'bucket_id::int4 AS bucket, hashtext(key) AS hash'
export const LOCK_KEY = 'SELECT pg_advisory_xact_lock($1::int4, hashtext($2))'
export const LOCK_KEYS =
  'SELECT pg_advisory_xact_lock($1::int4, hash) FROM (SELECT hashtext(key) AS hash FROM unnest($2::text[]) AS key ORDER BY hash) AS sorted'
export const LOCK_VERSIONS = `
  PERFORM pg_advisory_xact_lock(bucket, hash) FROM (SELECT ${KEY_LOCK} FROM unnest(stage) ORDER BY bucket, hash) AS sorted;`

/** Condition of a staged row: no current object may be there. Others are an ETag, or `*` for any. */
export const MUST_BE_ABSENT = ''

export const CHECK_CONDITIONS = refuse(`
  WITH found AS MATERIALIZED (
    SELECT ord, condition, (SELECT o.etag FROM objects AS o WHERE o.bucket_id = s.bucket_id AND o.key = s.key) AS etag FROM unnest(stage) AS s
  )
  SELECT ${outcome('ord', `CASE WHEN etag IS NULL THEN ${OUTCOME.ABSENT} ELSE ${OUTCOME.PRECONDITION_FAILED} END`)} FROM found
  WHERE CASE condition WHEN '${MUST_BE_ABSENT}' THEN etag IS NOT NULL WHEN '*' THEN etag IS NULL ELSE etag IS DISTINCT FROM condition END`)

const olderThan = (row: string): string =>
  `coalesce((SELECT min(v.sequence) FROM object_versions AS v WHERE v.bucket_id = ${row}.bucket_id AND v.key = ${row}.key), 0)`

/**
 * The time of a new version of the key of `s`. Clocks differ, and a transaction may begin before another one and write
 * after it. If somebody listens to the bucket, a new version gets a later time than the one before it, because replicas
 * are ordered by time (rule `newest-replica`).
 */
const WRITTEN_MS = `CASE WHEN listeners IS NULL THEN ${NOW_MS} ELSE greatest(${NOW_MS}, 1 + (
  SELECT max(modified_ms) FROM (
    SELECT c.modified_ms FROM objects AS c WHERE c.bucket_id = s.bucket_id AND c.key = s.key
    UNION ALL
    (SELECT v.modified_ms FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.key = s.key ORDER BY v.sequence LIMIT 1)
  ) AS present
)) END`

/**
 * Moves rows of `source`, whose columns have the prefix `old_`, to `object_versions`. Their references move with them
 * (rule `version-references`).
 */
export const moved = (source: string, condition: string): string => `
  INSERT INTO object_versions (bucket_id, key, sequence, ${MOVED_COLUMNS.join(', ')})
  SELECT r.bucket_id, r.key, ${olderThan('r')} - 1, ${MOVED_COLUMNS.map((name) => `r.old_${name}`).join(', ')} FROM ${source} AS r WHERE ${condition}`

/** Removes the noncurrent `null` version of the keys in `source`. */
const removedNulls = (source: string): string => `
  DELETE FROM object_versions WHERE ctid = ANY (ARRAY(
    SELECT (SELECT v.ctid FROM object_versions AS v WHERE v.bucket_id = r.bucket_id AND v.version_id IS NULL AND v.key = r.key) FROM ${source} AS r
  )) RETURNING bucket_id, content_id, body, size, delete_marker`

const RETENTION_MS = 'coalesce(default_retention_days, default_retention_years * 365)::int8 * 86400000'
export const OLD_COLUMNS = MOVED_COLUMNS.map((name) => `old.${name} AS old_${name}`).join(', ')

/**
 * Writes a new version of each key in `input`, as a list of CTEs. `written` has what was written; `dropped_content` has
 * the contents whose references must be dropped by a later statement.
 */
export const writeVersions = (input: string): string => `
  ${addVersions(input)},
  overwritten AS (
    SELECT bucket_id, old_content_id AS content_id, old_body AS body, old_size AS size, false AS delete_marker FROM written
    WHERE old_content_id IS NOT NULL AND version_id IS NULL AND old_version_id IS NULL
  ),
  ${droppedContent('written')},
  usage AS (${noteUsage('(SELECT bucket_id, size, NULL::int8 AS old_size FROM written UNION ALL SELECT bucket_id, NULL, size FROM gone WHERE NOT delete_marker) AS changed')})`

/** The same for buckets whose versioning is enabled: every version has an id, and none is replaced. */
export const addIdentifiedVersions = (input: string): string => `
  ${addVersions(input)},
  usage AS (${noteUsage('(SELECT bucket_id, size, NULL::int8 AS old_size FROM written) AS added')})`

const addVersions = (input: string): string => `
  written AS (
    INSERT INTO objects AS o (${INSERTED})
    SELECT ${stagedWith(
      {
        version_id: `CASE WHEN versioning = ${VERSIONING.ENABLED} THEN version_id END`,
        retention_mode: 'coalesce(retention_mode, default_retention_mode)',
        retain_until_ms: `CASE WHEN retention_mode IS NULL THEN ${NOW_MS} + ${RETENTION_MS} ELSE retain_until_ms END`,
      },
      WRITTEN_MS,
    )} FROM ${input} AS s JOIN bucket_state USING (bucket_id) ORDER BY bucket_id, key
    ON CONFLICT (bucket_id, key) DO UPDATE SET ${overwrittenBy('excluded', 'greatest(o.modified_ms, excluded.modified_ms)')}
    RETURNING new.bucket_id, new.key, new.size, new.modified_ms, new.etag, new.version_id, ${OLD_COLUMNS}
  ),
  moved AS (${moved('written', 'old_content_id IS NOT NULL AND (version_id IS NOT NULL OR old_version_id IS NOT NULL)')})`

function droppedContent(source: string): string {
  return `
  removed AS (${removedNulls(`(SELECT bucket_id, key FROM ${source} WHERE version_id IS NULL)`)}),
  gone AS (SELECT * FROM overwritten UNION ALL SELECT * FROM removed),
  dropped_content AS (SELECT bucket_id, content_id, body FROM gone WHERE body <> ${BODY_INLINE})`
}

/** Deletes keys: the current version becomes noncurrent, and a delete marker is the newest. */
export const MARK_DELETED = `
  WITH marked AS MATERIALIZED (
    SELECT ord, bucket_id, key, CASE WHEN versioning = ${VERSIONING.ENABLED} THEN version_id END AS version_id, ${WRITTEN_MS} AS modified_ms
    FROM unnest(stage) AS s JOIN bucket_state USING (bucket_id)
  ),
  deleted AS (
    DELETE FROM objects AS o WHERE ctid = ANY (ARRAY(
      SELECT (SELECT c.ctid FROM objects AS c WHERE c.bucket_id = m.bucket_id AND c.key = m.key) FROM marked AS m
    )) RETURNING o.bucket_id, o.key, ${OLD_COLUMNS}
  ),
  changed AS MATERIALIZED (SELECT d.*, versioning = ${VERSIONING.ENABLED} OR old_version_id IS NOT NULL AS kept FROM deleted AS d JOIN bucket_state USING (bucket_id)),
  moved AS (${moved('changed', 'kept')}),
  marker AS (
    INSERT INTO object_versions (bucket_id, key, sequence, version_id, modified_ms, delete_marker, size, body, encrypted, etag)
    SELECT bucket_id, key, ${olderThan('m')} - 2, version_id, modified_ms, true, 0, ${BODY_INLINE}, false, '' FROM marked AS m
  ),
  overwritten AS (
    SELECT bucket_id, old_content_id AS content_id, old_body AS body, old_size AS size, false AS delete_marker FROM changed WHERE NOT kept
  ),
  ${droppedContent('marked')},
  usage AS (${noteUsage('(SELECT bucket_id, NULL::int8 AS size, size AS old_size FROM gone WHERE NOT delete_marker) AS changed')})
  SELECT ARRAY(SELECT ${lostContent('bucket_id', 'content_id', 'body')} FROM dropped_content), ARRAY(
    SELECT ${outcome('ord', OUTCOME.NULL_VERSION)} FROM marked WHERE version_id IS NULL
  ) INTO lost, told;`

/** Nothing else decides whether a version may go (rule `locked-versions`). */
const LOCKED = `(v.legal_hold IS TRUE OR v.retain_until_ms > ${NOW_MS} AND (v.retention_mode = 1 OR program <> 'removeGovernedVersion'))`
const FOUND = `v.ctid, v.content_id, v.body, v.size, v.etag, ${LOCKED} AS locked`

/** Removes versions by their ids. */
export const REMOVE_VERSIONS = `
  WITH found AS MATERIALIZED (
    SELECT s.ord, s.bucket_id, s.key, s.version_id, s.condition, f.* FROM unnest(stage) AS s CROSS JOIN LATERAL (
      SELECT true AS is_current, ${FOUND} FROM objects AS v WHERE v.bucket_id = s.bucket_id AND v.key = s.key AND v.version_id IS NOT DISTINCT FROM s.version_id
      UNION ALL
      SELECT false, ${FOUND} FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.version_id = s.version_id AND v.key = s.key
      UNION ALL
      SELECT false, ${FOUND} FROM object_versions AS v WHERE s.version_id IS NULL AND v.bucket_id = s.bucket_id AND v.version_id IS NULL AND v.key = s.key
    ) AS f
  ),
  judged AS MATERIALIZED (
    SELECT *, CASE
      WHEN condition IS NOT NULL AND condition <> '*' AND condition <> etag THEN ${OUTCOME.PRECONDITION_FAILED}
      WHEN locked THEN ${OUTCOME.LOCKED}
      WHEN content_id IS NULL THEN ${OUTCOME.REMOVED_MARKER}
    END AS code FROM found
  ),
  gone AS MATERIALIZED (SELECT * FROM judged WHERE code IS NULL OR code = ${OUTCOME.REMOVED_MARKER}),
  from_current AS (DELETE FROM objects WHERE ctid = ANY (ARRAY(SELECT ctid FROM gone WHERE is_current))),
  from_older AS (DELETE FROM object_versions WHERE ctid = ANY (ARRAY(SELECT ctid FROM gone WHERE NOT is_current))),
  usage AS (${noteUsage('(SELECT bucket_id, NULL::int8 AS size, size AS old_size FROM gone WHERE content_id IS NOT NULL) AS changed')})
  SELECT ARRAY(SELECT ${lostContent('bucket_id', 'content_id', 'body')} FROM gone WHERE body <> ${BODY_INLINE}),
    ARRAY(SELECT ${outcome('ord', 'code')} FROM judged WHERE code = ${OUTCOME.REMOVED_MARKER}),
    ARRAY(
      SELECT ${outcome('ord', 'code')} FROM judged WHERE code > 0
      UNION ALL SELECT ${outcome('ord', OUTCOME.ABSENT)} FROM unnest(stage) WHERE ord NOT IN (SELECT ord FROM found)
    ) INTO lost, told, refused;
  ${REFUSED}`

/** Where the newest version is an object, it is the current one. */
export const PROMOTE_VERSIONS = `
  WITH newest AS MATERIALIZED (
    SELECT n.ctid FROM (SELECT DISTINCT bucket_id, key FROM unnest(stage)) AS k CROSS JOIN LATERAL (
      SELECT v.ctid, v.delete_marker FROM object_versions AS v WHERE v.bucket_id = k.bucket_id AND v.key = k.key ORDER BY v.sequence LIMIT 1
    ) AS n
    WHERE NOT n.delete_marker AND (SELECT o.key FROM objects AS o WHERE o.bucket_id = k.bucket_id AND o.key = k.key) IS NULL
  ),
  risen AS (DELETE FROM object_versions WHERE ctid = ANY (ARRAY(SELECT ctid FROM newest)) RETURNING bucket_id, key, ${MOVED_COLUMNS.join(', ')})
  INSERT INTO objects (bucket_id, key, ${MOVED_COLUMNS.join(', ')}) SELECT * FROM risen ORDER BY bucket_id, key;`

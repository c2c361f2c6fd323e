/**
 * The statements with which the group commit takes replicas that another Anvil sends (docs/internals/replication.md). A
 * replica keeps its version id and its time. If the key has a newer version here, the replica goes below it. So two
 * buckets that replicate to each other end with the same current version (rule `newest-replica`).
 */
import { replicationListener } from '../../../shared/s3/replication.ts'
import { appendEvents } from '../features/events.ts'
import { ADOPTED, OF_MARKER, SAME_VERSION } from './import-programs.ts'
import { INSERTED, MOVED_COLUMNS, overwrittenBy } from './object-row.ts'
import { OUTCOME } from './outcome.ts'
import { NOW_MS } from './references.ts'
import { outcome, refuse } from './steps.ts'
import { noteUsage } from './usage.ts'
import { moved, OLD_COLUMNS, PROMOTE_VERSIONS } from './version-programs.ts'

/** Joins the current object `c` and the newest row `n` of `object_versions` to the staged row `s`. */
const WITH_NEWEST = `
    LEFT JOIN LATERAL (
      SELECT o.ctid AS place, o.modified_ms, o.version_id FROM objects AS o WHERE o.bucket_id = s.bucket_id AND o.key = s.key LIMIT 1
    ) AS c ON true
    LEFT JOIN LATERAL (
      SELECT v.ctid AS place, v.modified_ms, v.version_id, v.sequence FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.key = s.key ORDER BY v.sequence LIMIT 1
    ) AS n ON true`
const NEWEST = '(coalesce(c.modified_ms, n.modified_ms), coalesce(c.version_id, n.version_id, s.version_id))'

/**
 * An import may have brought a version before its replica arrives. An import puts each version below those that are
 * here. So a version that is newer than the top one moves to the top now.
 */
export const RAISE_IMPORTED = `
  WITH late AS MATERIALIZED (
    SELECT here.place, c.place AS current_place, n.sequence AS top, s.condition::int8 AS modified_ms FROM unnest(stage) AS s
    CROSS JOIN LATERAL (
      SELECT v.ctid AS place FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.version_id = s.version_id AND v.key = s.key LIMIT 1
    ) AS here
    ${WITH_NEWEST}
    WHERE (s.condition::int8, s.version_id) > ${NEWEST}
  ),
  deleted AS (DELETE FROM objects AS o WHERE ctid = ANY (ARRAY(SELECT current_place FROM late)) RETURNING o.bucket_id, o.key, ${OLD_COLUMNS}),
  moved AS (${moved('deleted', 'true')})
  UPDATE object_versions AS v SET (sequence, modified_ms) = (SELECT top - 2, modified_ms FROM late WHERE place = v.ctid)
  WHERE ctid = ANY (ARRAY(SELECT place FROM late));
  IF FOUND THEN
    ${PROMOTE_VERSIONS}
  END IF;`

/**
 * Replicas that are here already leave the batch, because they may be sent twice. `top` is the sequence of the newest
 * version in `object_versions`. If there is no current object, this version is a delete marker, or the key has no
 * version at all.
 */
export const ADD_REPLICAS = `
  ${refuse(`
    SELECT ${outcome('ord', OUTCOME.PRECONDITION_FAILED)} FROM unnest(stage) AS s
    WHERE EXISTS (SELECT FROM objects AS v WHERE ${SAME_VERSION}) OR EXISTS (SELECT FROM object_versions AS v WHERE ${SAME_VERSION})`)}
  WITH placed AS MATERIALIZED (
    SELECT s.*, c.place AS current_place, n.place AS top_place, coalesce(n.sequence, 0) AS top,
      coalesce(${NEWEST} > (s.condition::int8, s.version_id), false) AS is_older
    FROM unnest(stage) AS s ${WITH_NEWEST}
  ),
  written AS (
    INSERT INTO objects AS o (${INSERTED}) SELECT ${ADOPTED} FROM placed WHERE NOT is_older AND content_id IS NOT NULL ORDER BY bucket_id, key
    ON CONFLICT (bucket_id, key) DO UPDATE SET ${overwrittenBy('excluded', 'excluded.modified_ms')}
    RETURNING new.bucket_id, new.key, ${OLD_COLUMNS}
  ),
  deleted AS (
    DELETE FROM objects AS o WHERE ctid = ANY (ARRAY(SELECT current_place FROM placed WHERE NOT is_older AND content_id IS NULL))
    RETURNING o.bucket_id, o.key, ${OLD_COLUMNS}
  ),
  replaced AS (SELECT * FROM written WHERE old_content_id IS NOT NULL UNION ALL SELECT * FROM deleted),
  moved AS (${moved('replaced', 'true')}),
  raised AS (UPDATE object_versions SET sequence = sequence - 2 WHERE ctid = ANY (ARRAY(SELECT top_place FROM placed WHERE is_older AND current_place IS NULL))),
  noncurrent AS (
    INSERT INTO object_versions (bucket_id, key, sequence, delete_marker, ${MOVED_COLUMNS.join(', ')})
    SELECT bucket_id, key, top - CASE WHEN is_older THEN 1 ELSE 2 END, content_id IS NULL, ${MOVED_COLUMNS.map((name) => OF_MARKER[name] ?? name).join(', ')}
    FROM placed WHERE is_older OR content_id IS NULL
  )
  ${noteUsage('(SELECT bucket_id, size, NULL::int8 AS old_size FROM placed WHERE content_id IS NOT NULL) AS added')};`

/** Replicas are not replicated again. So all listeners get events, except the queues of replication. */
export const TELL_OF_REPLICAS = `
  IF has_listeners THEN
    ${appendEvents(`(SELECT bucket_id, key, version_id, size, etag, ${NOW_MS} AS modified_ms FROM unnest(stage))`, '= ANY (buckets)', 'event')} WHERE l.listener NOT LIKE '${replicationListener('%')}';
  END IF;`

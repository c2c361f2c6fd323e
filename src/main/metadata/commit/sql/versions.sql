-- The steps of commit-batch.sql for buckets that have versions, or had them before versioning was suspended.
-- test/model/src/versions.rs is a model of these steps, and shows what goes wrong without each of their rules.
--
-- `objects` has the current version of a key. `object_versions` has the older versions and all delete markers; the
-- newest of them has the lowest `sequence`.
--
-- Rows are looked up in LATERAL or scalar subqueries and changed by their ctid. So the planner cannot reorder the
-- lookups and read whole tables.

-- name: lock_keys
-- Locks the keys, so that only one transaction at a time writes a key (rule `version-order`). The locks are advisory,
-- because a key may have no row to lock. Later statements take new snapshots, so they see all versions of these keys.
-- Other transactions take the same locks in the same order (../versioning.ts).
PERFORM pg_advisory_xact_lock(bucket, hash)
FROM (SELECT bucket_id::int4 AS bucket, hashtext(key) AS hash FROM unnest(stage) ORDER BY bucket, hash) AS sorted;

-- name: check_conditions
-- Checks If-Match and `If-None-Match: *` against the current version.
refused := ARRAY(
  WITH found AS MATERIALIZED (
    SELECT ord, condition, (SELECT o.etag FROM objects AS o WHERE o.bucket_id = s.bucket_id AND o.key = s.key) AS etag
    FROM unnest(stage) AS s
  )
  SELECT ROW(
    ord, CASE WHEN etag IS NULL THEN {{OUTCOME.ABSENT}} ELSE {{OUTCOME.PRECONDITION_FAILED}} END, NULL
  )::pg_temp.outcome
  FROM found
  WHERE CASE condition
    WHEN '{{MUST_BE_ABSENT}}' THEN etag IS NOT NULL
    WHEN '*' THEN etag IS NULL
    ELSE etag IS DISTINCT FROM condition
  END
);
{{take_out_refused}}

-- name: refuse_listed_etags
-- Refuses a row if the current version has an ETag that the client has listed in If-None-Match.
refused := ARRAY(
  SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome FROM unnest(stage) AS s
  WHERE (SELECT o.etag FROM objects AS o WHERE o.bucket_id = s.bucket_id AND o.key = s.key)
    = ANY (string_to_array(s.condition, ','))
);
{{take_out_refused}}

-- name: put_versions
IF is_suspended THEN
  WITH {{write_versions}}
  SELECT
    ARRAY(SELECT ROW(bucket_id, content_id, body)::pg_temp.lost FROM dropped_content),
    ARRAY(
      {{outcomes_of_later_versions}}
      UNION ALL
      SELECT ROW(ord, {{OUTCOME.NULL_VERSION}}, NULL)::pg_temp.outcome
      FROM (SELECT * FROM written WHERE version_id IS NULL) AS w JOIN unnest(stage) AS s USING (bucket_id, key)
    )
  INTO lost, told;
ELSE
  -- Versioning is enabled in all buckets of the batch: every version has an id, and none is replaced.
  WITH {{add_versions}},
  usage AS (
    {{NOTE_USAGE}} FROM (SELECT bucket_id, size, NULL::int8 AS old_size FROM written) AS added GROUP BY bucket_id
  )
  SELECT ARRAY({{outcomes_of_later_versions}}), EXISTS (SELECT FROM written WHERE old_content_id IS NOT NULL)
  INTO told, has_overwritten;
END IF;

-- name: outcomes_of_later_versions
-- Lists the new versions whose modification time is later than the batch's time, so that the writer learns their time.
SELECT ROW(ord, {{OUTCOME.MODIFIED}}, w.modified_ms)::pg_temp.outcome
FROM (SELECT * FROM written WHERE modified_ms <> {{NOW_MS}}) AS w JOIN unnest(stage) AS s USING (bucket_id, key)

-- name: write_versions
-- A list of CTEs. It runs `add_versions`. If a new version has the id `null`, it also removes the key's old `null`
-- version. A later statement must drop the references listed in `dropped_content`.
{{add_versions}},
overwritten AS (
  SELECT bucket_id, old_content_id AS content_id, old_body AS body, old_size AS size, false AS delete_marker
  FROM written WHERE old_content_id IS NOT NULL AND version_id IS NULL AND old_version_id IS NULL
),
removed AS (
  DELETE FROM object_versions WHERE ctid = ANY (ARRAY(
    SELECT ({{older_null_version}}) FROM (SELECT bucket_id, key FROM written WHERE version_id IS NULL) AS r
  ))
  RETURNING bucket_id, content_id, body, size, delete_marker
),
gone AS (SELECT * FROM overwritten UNION ALL SELECT * FROM removed),
dropped_content AS (SELECT bucket_id, content_id, body FROM gone WHERE body <> {{BODY_INLINE}}),
usage AS (
  {{NOTE_USAGE}} FROM (
    SELECT bucket_id, size, NULL::int8 AS old_size FROM written
    UNION ALL
    SELECT bucket_id, NULL, size FROM gone WHERE NOT delete_marker
  ) AS changed GROUP BY bucket_id
)

-- name: add_versions
-- A list of CTEs that makes each row of the batch the current version of its key. The replaced version is kept as a
-- noncurrent version, unless both have the version id `null`. NEW_VERSION stands for the row's columns, with the values
-- of the `new_…` expressions below.
written AS (
  INSERT INTO objects AS o ({{INSERTED}})
  SELECT {{NEW_VERSION}}, {{new_modified_ms}}
  FROM unnest(stage) AS s JOIN bucket_state USING (bucket_id) ORDER BY bucket_id, key
  ON CONFLICT (bucket_id, key)
  DO UPDATE SET {{SET_FROM_EXCLUDED}}, modified_ms = greatest(o.modified_ms, excluded.modified_ms)
  RETURNING new.bucket_id, new.key, new.size, new.modified_ms, new.etag, new.version_id, {{OLD_COLUMNS}}
),
moved AS (
  {{keep_as_noncurrent}}
  FROM written AS r WHERE old_content_id IS NOT NULL AND (version_id IS NOT NULL OR old_version_id IS NOT NULL)
)

-- name: new_version_id
-- The id of a new version. While versioning is suspended, it is NULL, which S3 shows as the version id `null`.
CASE WHEN versioning = {{VERSIONING.ENABLED}} THEN version_id END

-- name: new_retention_mode
-- The Object Lock retention mode of a new version. If the request sets none, the bucket's default applies.
coalesce(retention_mode, default_retention_mode)

-- name: new_retain_until_ms
CASE
  WHEN retention_mode IS NULL
    THEN {{NOW_MS}} + coalesce(default_retention_days, default_retention_years * 365)::int8 * 86400000
  ELSE retain_until_ms
END

-- name: new_modified_ms
-- The modification time of a new version. Normally, this is the start of the transaction, which can be earlier than the
-- time of the previous version: clocks differ, and a transaction may begin before another one but write after it.
-- Replication orders versions by time (rule `newest-replica`). So in a bucket with listeners, such as replication, the
-- time is at least 1 ms after that of the previous version.
CASE WHEN listeners IS NULL THEN {{NOW_MS}} ELSE greatest({{NOW_MS}}, 1 + (
  SELECT max(modified_ms) FROM (
    SELECT c.modified_ms FROM objects AS c WHERE c.bucket_id = s.bucket_id AND c.key = s.key
    UNION ALL
    (
      SELECT v.modified_ms FROM object_versions AS v
      WHERE v.bucket_id = s.bucket_id AND v.key = s.key ORDER BY v.sequence LIMIT 1
    )
  ) AS present
)) END

-- name: keeps_new_versions
-- True if the four `new_…` expressions above leave a new version of this bucket unchanged. Only then may COPY write it.
versioning = {{VERSIONING.ENABLED}} AND default_retention_mode IS NULL AND listeners IS NULL

-- name: keep_as_noncurrent
-- The start of an INSERT that keeps replaced objects as noncurrent versions. Append `FROM … AS r`, where `r` has the
-- former rows of `objects`, with the prefix `old_` on their columns. Each row becomes the newest row of its key in
-- `object_versions`, and keeps its reference to the stored data (rule `version-references`).
INSERT INTO object_versions (bucket_id, key, sequence, {{MOVED_COLUMNS}})
SELECT r.bucket_id, r.key,
  coalesce((SELECT min(v.sequence) FROM object_versions AS v WHERE v.bucket_id = r.bucket_id AND v.key = r.key), 0) - 1,
  {{OLD_VALUES}}

-- name: older_null_version
-- Finds the noncurrent version with the id `null`. The row `r` of the outer query gives the bucket and the key.
SELECT v.ctid FROM object_versions AS v WHERE v.bucket_id = r.bucket_id AND v.version_id IS NULL AND v.key = r.key

-- name: mark_deleted
-- Deletes keys: the current version becomes noncurrent, and a delete marker is the newest version. While versioning is
-- suspended, the marker has the version id `null`, and replaces any version with that id.
WITH marked AS MATERIALIZED (
  SELECT ord, bucket_id, key, {{new_version_id}} AS version_id, {{new_modified_ms}} AS modified_ms
  FROM unnest(stage) AS s JOIN bucket_state USING (bucket_id)
),
deleted AS (
  DELETE FROM objects AS o WHERE ctid = ANY (ARRAY(
    SELECT (SELECT c.ctid FROM objects AS c WHERE c.bucket_id = m.bucket_id AND c.key = m.key) FROM marked AS m
  ))
  RETURNING o.bucket_id, o.key, {{OLD_COLUMNS}}
),
changed AS MATERIALIZED (
  SELECT d.*, versioning = {{VERSIONING.ENABLED}} OR old_version_id IS NOT NULL AS kept
  FROM deleted AS d JOIN bucket_state USING (bucket_id)
),
moved AS ({{keep_as_noncurrent}} FROM changed AS r WHERE kept),
-- Inserts the delete markers. The marker must get the lowest `sequence` of its key, which makes it the newest version.
-- `moved` inserts the former current version at the lowest `sequence` minus 1, but this CTE cannot see that row. So the
-- marker gets the lowest `sequence` minus 2.
marker AS (
  INSERT INTO object_versions (
    bucket_id, key, sequence, version_id, modified_ms, delete_marker, size, body, encrypted, etag
  )
  SELECT bucket_id, key,
    coalesce(
      (SELECT min(v.sequence) FROM object_versions AS v WHERE v.bucket_id = m.bucket_id AND v.key = m.key), 0
    ) - 2,
    version_id, modified_ms, true, 0, {{BODY_INLINE}}, false, ''
  FROM marked AS m
),
overwritten AS (
  SELECT bucket_id, old_content_id AS content_id, old_body AS body, old_size AS size, false AS delete_marker
  FROM changed WHERE NOT kept
),
removed AS (
  DELETE FROM object_versions WHERE ctid = ANY (ARRAY(
    SELECT ({{older_null_version}}) FROM (SELECT bucket_id, key FROM marked WHERE version_id IS NULL) AS r
  ))
  RETURNING bucket_id, content_id, body, size, delete_marker
),
gone AS (SELECT * FROM overwritten UNION ALL SELECT * FROM removed),
dropped_content AS (SELECT bucket_id, content_id, body FROM gone WHERE body <> {{BODY_INLINE}}),
usage AS (
  {{NOTE_USAGE}}
  FROM (SELECT bucket_id, NULL::int8 AS size, size AS old_size FROM gone WHERE NOT delete_marker) AS changed
  GROUP BY bucket_id
)
SELECT
  ARRAY(SELECT ROW(bucket_id, content_id, body)::pg_temp.lost FROM dropped_content),
  ARRAY(SELECT ROW(ord, {{OUTCOME.NULL_VERSION}}, NULL)::pg_temp.outcome FROM marked WHERE version_id IS NULL)
INTO lost, told;

-- name: is_locked
-- True if Object Lock forbids removing the version `v`. This is the only place that decides it
-- (rule `locked-versions`). Mode 1 is COMPLIANCE, which no request can bypass.
(
  v.legal_hold IS TRUE
  OR v.retain_until_ms > {{NOW_MS}} AND (v.retention_mode = 1 OR program <> 'removeGovernedVersion')
)

-- name: remove_versions
-- Removes versions by their ids. Each is looked up in three ways: as the current version, as a noncurrent version with
-- an id, and as the noncurrent `null` version.
WITH found AS MATERIALIZED (
  SELECT s.ord, s.bucket_id, s.key, s.version_id, s.condition, f.* FROM unnest(stage) AS s CROSS JOIN LATERAL (
    SELECT true AS is_current, v.ctid, v.content_id, v.body, v.size, v.etag, {{is_locked}} AS locked
    FROM objects AS v WHERE {{same_version}}
    UNION ALL
    SELECT false, v.ctid, v.content_id, v.body, v.size, v.etag, {{is_locked}} AS locked
    FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.version_id = s.version_id AND v.key = s.key
    UNION ALL
    SELECT false, v.ctid, v.content_id, v.body, v.size, v.etag, {{is_locked}} AS locked
    FROM object_versions AS v
    WHERE s.version_id IS NULL AND v.bucket_id = s.bucket_id AND v.version_id IS NULL AND v.key = s.key
  ) AS f
),
judged AS MATERIALIZED (
  SELECT *, CASE
    WHEN condition IS NOT NULL AND condition <> '*' AND condition <> etag THEN {{OUTCOME.PRECONDITION_FAILED}}
    WHEN locked THEN {{OUTCOME.LOCKED}}
    WHEN content_id IS NULL THEN {{OUTCOME.REMOVED_MARKER}}
  END AS code FROM found
),
gone AS MATERIALIZED (SELECT * FROM judged WHERE code IS NULL OR code = {{OUTCOME.REMOVED_MARKER}}),
from_current AS (DELETE FROM objects WHERE ctid = ANY (ARRAY(SELECT ctid FROM gone WHERE is_current))),
from_older AS (DELETE FROM object_versions WHERE ctid = ANY (ARRAY(SELECT ctid FROM gone WHERE NOT is_current))),
usage AS (
  {{NOTE_USAGE}}
  FROM (SELECT bucket_id, NULL::int8 AS size, size AS old_size FROM gone WHERE content_id IS NOT NULL) AS changed
  GROUP BY bucket_id
)
SELECT
  ARRAY(SELECT ROW(bucket_id, content_id, body)::pg_temp.lost FROM gone WHERE body <> {{BODY_INLINE}}),
  ARRAY(SELECT ROW(ord, code, NULL)::pg_temp.outcome FROM judged WHERE code = {{OUTCOME.REMOVED_MARKER}}),
  ARRAY(
    SELECT ROW(ord, code, NULL)::pg_temp.outcome FROM judged WHERE code > 0
    UNION ALL
    SELECT ROW(ord, {{OUTCOME.ABSENT}}, NULL)::pg_temp.outcome
    FROM unnest(stage) WHERE ord NOT IN (SELECT ord FROM found)
  )
INTO lost, told, refused;
{{take_out_refused}}

-- name: same_version
-- True if the stored row `v` has the same bucket, key and version id as the batch's row `s`.
v.bucket_id = s.bucket_id AND v.key = s.key AND v.version_id IS NOT DISTINCT FROM s.version_id

-- name: promote_versions
-- If a key has no current version, its newest version becomes the current one, unless that is a delete marker.
WITH newest AS MATERIALIZED (
  SELECT n.ctid FROM (SELECT DISTINCT bucket_id, key FROM unnest(stage)) AS k CROSS JOIN LATERAL (
    SELECT v.ctid, v.delete_marker FROM object_versions AS v
    WHERE v.bucket_id = k.bucket_id AND v.key = k.key ORDER BY v.sequence LIMIT 1
  ) AS n
  WHERE NOT n.delete_marker
    AND (SELECT o.key FROM objects AS o WHERE o.bucket_id = k.bucket_id AND o.key = k.key) IS NULL
),
risen AS (
  DELETE FROM object_versions WHERE ctid = ANY (ARRAY(SELECT ctid FROM newest))
  RETURNING bucket_id, key, {{MOVED_COLUMNS}}
)
INSERT INTO objects (bucket_id, key, {{MOVED_COLUMNS}}) SELECT * FROM risen ORDER BY bucket_id, key;

-- name: refuse_changed_versions
-- Refuses noncurrent versions and delete markers that changed after a lifecycle rule read them. It works like
-- `refuse_changed_objects` in objects.sql.
refused := ARRAY(
  SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome FROM unnest(stage) AS s
  WHERE CASE WHEN s.version_id IS NULL THEN (
    SELECT v.xmin::text FROM object_versions AS v
    WHERE v.bucket_id = s.bucket_id AND v.version_id IS NULL AND v.key = s.key
  ) ELSE (
    SELECT v.xmin::text FROM object_versions AS v
    WHERE v.bucket_id = s.bucket_id AND v.version_id = s.version_id AND v.key = s.key
  ) END IS DISTINCT FROM s.condition
);
{{take_out_refused}}
{{clear_conditions}}

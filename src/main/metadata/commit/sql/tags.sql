-- The steps of commit-batch.sql that replace the tags of objects. They queue an event only if the tags have changed.
-- Otherwise, two buckets that replicate to each other would loop for ever.

-- name: set_tags
-- For buckets without versions. `lock_objects` has locked the rows.
WITH tagged AS (
  UPDATE objects AS o SET tags = s.tags FROM unnest(stage) AS s WHERE {{object_matches}}
  RETURNING o.bucket_id, o.key, o.version_id, old.tags IS DISTINCT FROM new.tags AS has_changed
)
{{events_of_tags}};

-- name: set_version_tags
-- A row with a `condition` is for the current version. Any other row names its version.
WITH found AS MATERIALIZED (
  SELECT s.ord, s.bucket_id, s.key, s.tags, s.condition, f.* FROM unnest(stage) AS s LEFT JOIN LATERAL (
    SELECT true AS is_current, {{tagged_version}} FROM objects AS v
    WHERE v.bucket_id = s.bucket_id AND v.key = s.key
      AND (s.condition IS NOT NULL OR v.version_id IS NOT DISTINCT FROM s.version_id)
    UNION ALL
    SELECT false, {{tagged_version}} FROM object_versions AS v
    WHERE v.bucket_id = s.bucket_id AND v.version_id = s.version_id AND v.key = s.key
    UNION ALL
    SELECT false, {{tagged_version}} FROM object_versions AS v
    WHERE s.condition IS NULL AND s.version_id IS NULL
      AND v.bucket_id = s.bucket_id AND v.version_id IS NULL AND v.key = s.key
  ) AS f ON true
),
tagged AS MATERIALIZED (SELECT * FROM found WHERE NOT is_marker),
of_current AS (
  UPDATE objects AS v SET tags = (SELECT tags FROM tagged WHERE is_current AND place = v.ctid)
  WHERE ctid = ANY (ARRAY(SELECT place FROM tagged WHERE is_current))
),
of_older AS (
  UPDATE object_versions AS v SET tags = (SELECT tags FROM tagged WHERE NOT is_current AND place = v.ctid)
  WHERE ctid = ANY (ARRAY(SELECT place FROM tagged WHERE NOT is_current))
),
queued AS ({{events_of_tags}})
SELECT ARRAY(
  SELECT ROW(ord, {{OUTCOME.ABSENT}}, NULL)::pg_temp.outcome FROM found WHERE place IS NULL
  UNION ALL
  SELECT ROW(ord, {{OUTCOME.DELETE_MARKER}}, modified_ms)::pg_temp.outcome FROM found WHERE is_marker
  UNION ALL
  (
    SELECT ROW(
      ord, {{OUTCOME.VERSION_WORD}}, ('x' || encode(substr(uuid_send(version_id), first, 4), 'hex'))::bit(32)::int8
    )::pg_temp.outcome
    FROM tagged CROSS JOIN generate_series(1, 13, 4) AS first
    WHERE condition IS NOT NULL AND version_id IS NOT NULL ORDER BY ord, first
  )
) INTO told;

-- name: tagged_version
v.ctid AS place, v.version_id, v.modified_ms, v.content_id IS NULL AS is_marker,
v.tags IS DISTINCT FROM s.tags AS has_changed

-- name: events_of_tags
{{APPEND_EVENTS}}
JOIN (
  SELECT bucket_id, key, version_id, {{NOW_MS}} AS modified_ms, NULL::int8 AS size, NULL::text AS etag
  FROM tagged WHERE has_changed
) AS s USING (bucket_id)

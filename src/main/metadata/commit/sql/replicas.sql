-- The steps of commit-batch.sql that write replicas: versions that replication sends from another Anvil or from
-- MinIO (docs/internals/replication.md).
--
-- A replica keeps its version id and its time; its row in the batch has the time in `condition`. The time decides its
-- place among the versions of the key. So two buckets that replicate to each other end with the same versions in the
-- same order (rule `newest-replica`).

-- name: join_newest
-- Joins the current object `c` and the newest row `n` of `object_versions` to each row `s` of the batch, by key.
-- `is_newer` and `is_older` compare each of them with the replica.
LEFT JOIN LATERAL (
  SELECT v.ctid AS place, {{rank_of_stored}} > {{rank_of_replica}} AS is_newer,
    {{rank_of_stored}} < {{rank_of_replica}} AS is_older
  FROM objects AS v WHERE v.bucket_id = s.bucket_id AND v.key = s.key LIMIT 1
) AS c ON true
LEFT JOIN LATERAL (
  SELECT v.ctid AS place, v.sequence, {{rank_of_stored}} > {{rank_of_replica}} AS is_newer,
    {{rank_of_stored}} < {{rank_of_replica}} AS is_older
  FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.key = s.key ORDER BY v.sequence LIMIT 1
) AS n ON true

-- name: rank_of_stored
-- What orders the versions of a key, for the stored version `v`: the time, then the nanoseconds that MinIO has sent,
-- then the id. The later fields are computed only if the earlier ones are equal.
(v.modified_ms, coalesce((v.attributes::json #>> '{m,nanos}')::int4, 0), coalesce(v.version_id, {{null_id}}))

-- name: rank_of_replica
(s.condition::int8, coalesce((s.attributes::json #>> '{m,nanos}')::int4, 0), coalesce(s.version_id, {{null_id}}))

-- name: null_id
-- Stands for the version id `null` where NULL would not do.
'00000000-0000-0000-0000-000000000000'::uuid

-- name: raise_imported
-- The same version can arrive twice: first through an import, then through replication. The import stored it as the
-- oldest version of its key. If its time shows that it is the newest version, this step moves it to that position.
WITH late AS MATERIALIZED (
  SELECT here.place, c.place AS current_place, n.sequence AS top, s.condition::int8 AS modified_ms
  FROM unnest(stage) AS s
  CROSS JOIN LATERAL (
    SELECT v.ctid AS place FROM object_versions AS v
    WHERE v.bucket_id = s.bucket_id AND v.version_id = s.version_id AND v.key = s.key LIMIT 1
  ) AS here
  {{join_newest}}
  WHERE coalesce(c.is_older, n.is_older)
),
deleted AS (
  DELETE FROM objects AS o WHERE ctid = ANY (ARRAY(SELECT current_place FROM late))
  RETURNING o.bucket_id, o.key, {{OLD_COLUMNS}}
),
moved AS ({{keep_as_noncurrent}} FROM deleted AS r WHERE true)
UPDATE object_versions AS v SET (sequence, modified_ms) = (SELECT top - 2, modified_ms FROM late WHERE place = v.ctid)
WHERE ctid = ANY (ARRAY(SELECT place FROM late));
IF FOUND THEN
  {{promote_versions}}
END IF;

-- name: add_replicas
-- Writes the replicas. A replica may be sent twice, so first refuse those that the bucket already has, and those that
-- replication has removed (rule `late-replicas`). The id `null` can be used again, so there the time decides.
refused := ARRAY(
  SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome FROM unnest(stage) AS s
  WHERE EXISTS (SELECT FROM objects AS v WHERE {{same_version}})
    OR EXISTS (SELECT FROM object_versions AS v WHERE {{same_version}})
    OR (
      SELECT s.version_id IS NOT NULL OR s.condition::int8 <= r.removed_ms FROM removed_replicas AS r
      WHERE r.bucket_id = s.bucket_id AND r.version_id = coalesce(s.version_id, {{null_id}}) AND r.key = s.key
    )
);
{{take_out_refused}}
-- Compare each replica with the newest version of its key, and set `is_older`. `top` is the `sequence` of the key's
-- newest row in `object_versions`. If the key has no current object, that row is a delete marker or does not exist.
WITH compared AS MATERIALIZED (
  SELECT s.*, c.place AS current_place, coalesce(n.sequence, 0) AS top,
    coalesce(c.is_newer, n.is_newer, false) AS is_older
  FROM unnest(stage) AS s {{join_newest}}
),
-- `bottom` is set if the replica is older than all versions, as when MinIO sends existing ones from the newest on. It
-- is the `sequence` of the oldest one. `below` is the `sequence` of the version that follows any other older replica.
placed AS MATERIALIZED (
  SELECT s.*, oldest.bottom, CASE WHEN is_older AND oldest.bottom IS NULL THEN (
    SELECT v.sequence FROM object_versions AS v
    WHERE v.bucket_id = s.bucket_id AND v.key = s.key AND {{rank_of_stored}} < {{rank_of_replica}}
    ORDER BY v.sequence LIMIT 1
  ) END AS below
  FROM compared AS s LEFT JOIN LATERAL (
    SELECT CASE WHEN s.is_older AND {{rank_of_stored}} > {{rank_of_replica}} THEN v.sequence END AS bottom
    FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.key = s.key ORDER BY v.sequence DESC LIMIT 1
  ) AS oldest ON true
),
-- If a replica is the newest version of its key and is not a delete marker, it becomes the current object.
written AS (
  INSERT INTO objects AS o ({{INSERTED}})
  SELECT {{STAGED}}, condition::int8 FROM placed WHERE NOT is_older AND content_id IS NOT NULL ORDER BY bucket_id, key
  ON CONFLICT (bucket_id, key) DO UPDATE SET {{SET_FROM_EXCLUDED}}, modified_ms = excluded.modified_ms
  RETURNING new.bucket_id, new.key, {{OLD_COLUMNS}}
),
-- If a replica is the newest version of its key and is a delete marker, the current object leaves `objects`.
deleted AS (
  DELETE FROM objects AS o
  WHERE ctid = ANY (ARRAY(SELECT current_place FROM placed WHERE NOT is_older AND content_id IS NULL))
  RETURNING o.bucket_id, o.key, {{OLD_COLUMNS}}
),
replaced AS (SELECT * FROM written WHERE old_content_id IS NOT NULL UNION ALL SELECT * FROM deleted),
moved AS ({{keep_as_noncurrent}} FROM replaced AS r WHERE true),
-- There may be no free `sequence` between two versions. So the replica gets `top` - 1, and the versions that are newer
-- get numbers before that. All these numbers are unused, so the order in which the rows are updated does not matter.
newer AS MATERIALIZED (
  SELECT n.place, n.sequence FROM placed AS s CROSS JOIN LATERAL (
    SELECT v.ctid AS place, s.top - 1 - row_number() OVER (ORDER BY v.sequence DESC) AS sequence
    FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.key = s.key AND v.sequence < s.below
  ) AS n
),
raised AS (
  UPDATE object_versions AS v
  SET sequence = ((SELECT jsonb_object_agg(place::text, sequence) FROM newer) -> v.ctid::text)::int8
  WHERE ctid = ANY (ARRAY(SELECT place FROM newer))
),
noncurrent AS (
  INSERT INTO object_versions (bucket_id, key, sequence, delete_marker, {{MOVED_COLUMNS}})
  SELECT bucket_id, key, coalesce(bottom + 1, top - CASE WHEN is_older THEN 1 ELSE 2 END), content_id IS NULL,
    {{VERSION_OR_MARKER}}, condition::int8
  FROM placed WHERE is_older OR content_id IS NULL
)
{{NOTE_USAGE}}
FROM (SELECT bucket_id, size, NULL::int8 AS old_size FROM placed WHERE content_id IS NOT NULL) AS added
GROUP BY bucket_id;

-- name: note_removals
-- Remembers the versions that replication removes, also those that are not here yet (rule `late-replicas`).
INSERT INTO removed_replicas (bucket_id, removed_ms, version_id, key)
SELECT bucket_id, {{NOW_MS}}, coalesce(version_id, {{null_id}}), key FROM unnest(stage)
ON CONFLICT (bucket_id, version_id, key) DO UPDATE SET removed_ms = excluded.removed_ms;

-- The steps of commit-batch.sql that write objects which an import has copied from another S3 store
-- (docs/internals/bucket-imports.md). An object keeps the time at which it was written to that store. Its row in the
-- batch (`stage`) has this time in the column `condition`.

-- name: claim_keys
-- Marks the keys as settled, which means that the import copies nothing more to them (rule `newer-wins`). Rows whose
-- key was already settled are refused.
-- A client's delete also settles its key first, so it waits for the row that is locked here. Either the delete comes
-- first and the copy is refused, or the delete comes second and removes the copy.
WITH claimed AS (
  INSERT INTO import_keys AS i (bucket_id, key, settled)
  SELECT bucket_id, key, true FROM unnest(stage) JOIN bucket_imports USING (bucket_id)
  WHERE {{IMPORT_IS_RUNNING}} ORDER BY bucket_id, key
  ON CONFLICT (bucket_id, key) DO UPDATE SET settled = true, failure = NULL WHERE NOT i.settled
  RETURNING bucket_id, key
)
SELECT ARRAY(
  SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome
  FROM unnest(stage) WHERE (bucket_id, key) NOT IN (SELECT bucket_id, key FROM claimed)
) INTO refused;
{{take_out_refused}}

-- name: adopt
-- Inserts the imported objects whose keys do not exist yet. Unlike `create` in objects.sql, it keeps the modification
-- time from the other store.
WITH created AS (
  INSERT INTO objects ({{INSERTED}})
  SELECT {{STAGED}}, condition::int8 FROM unnest(stage) ORDER BY bucket_id, key
  ON CONFLICT (bucket_id, key) DO NOTHING
  RETURNING bucket_id, key, size, NULL::int8 AS old_size
),
usage AS ({{NOTE_USAGE}} FROM created GROUP BY bucket_id)
SELECT ARRAY(
  SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome
  FROM unnest(stage) WHERE (bucket_id, key) NOT IN (SELECT bucket_id, key FROM created)
) INTO refused;
{{take_out_refused}}

-- name: adopt_versions
-- Adds each imported row as the oldest version of its key. An interrupted import sends versions again, so versions that
-- already exist are refused. The import marks the key as finished (`settled`) later, after its last version.
refused := ARRAY(
  SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome FROM unnest(stage) AS s
  WHERE NOT EXISTS (SELECT FROM bucket_imports AS b WHERE b.bucket_id = s.bucket_id AND {{IMPORT_IS_RUNNING}})
    OR EXISTS (SELECT FROM import_keys AS i WHERE i.bucket_id = s.bucket_id AND i.key = s.key AND i.settled)
    OR EXISTS (SELECT FROM objects AS v WHERE {{same_version}})
    OR EXISTS (SELECT FROM object_versions AS v WHERE {{same_version}})
);
{{take_out_refused}}
WITH placed AS MATERIALIZED (
  SELECT s.*,
    (SELECT max(v.sequence) FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.key = s.key) AS oldest,
    EXISTS (SELECT FROM objects AS o WHERE o.bucket_id = s.bucket_id AND o.key = s.key) AS has_current
  FROM unnest(stage) AS s
),
-- An imported row becomes the current version if its key has no version yet. Delete markers (rows without `content_id`)
-- are left out, because they are never stored in `objects`.
current_ones AS (
  INSERT INTO objects ({{INSERTED}})
  SELECT {{STAGED}}, condition::int8 FROM placed
  WHERE oldest IS NULL AND NOT has_current AND content_id IS NOT NULL ORDER BY bucket_id, key
),
older_ones AS (
  INSERT INTO object_versions (bucket_id, key, sequence, delete_marker, {{MOVED_COLUMNS}})
  SELECT bucket_id, key, coalesce(oldest, -1) + 1, content_id IS NULL, {{VERSION_OR_MARKER}}, condition::int8
  FROM placed WHERE oldest IS NOT NULL OR has_current OR content_id IS NULL
)
{{NOTE_USAGE}}
FROM (SELECT bucket_id, size, NULL::int8 AS old_size FROM placed WHERE content_id IS NOT NULL) AS added
GROUP BY bucket_id;

-- name: refuse_used_keys
-- Refuses the rows whose key has any version.
refused := ARRAY(
  SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome FROM unnest(stage) AS s
  WHERE EXISTS (SELECT FROM objects AS v WHERE v.bucket_id = s.bucket_id AND v.key = s.key)
    OR EXISTS (SELECT FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.key = s.key)
);
{{take_out_refused}}

-- name: keep_imported_times
UPDATE objects AS o SET modified_ms = s.condition::int8
FROM unnest(stage) AS s WHERE o.bucket_id = s.bucket_id AND o.key = s.key;

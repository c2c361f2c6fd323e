-- The steps of commit-batch.sql for buckets without versions. To lock a key, these steps lock its row in `objects`.

-- name: put
-- Writes every row of the batch, and overwrites any object with the same key.
WITH put AS ({{upsert}} {{returning_of_put}}),
{{results_of_put}}
INTO lost, told, has_overwritten;

-- name: skip_overwritten
-- Without conditions, versions and events, only the last `put` of a key leaves a row. So one turn is enough. The blobs
-- of the earlier ones are saved, and lose their reference at once.
all_written := stage;
WITH ranked AS MATERIALIZED (
  SELECT ord, bucket_id, content_id, body, turn = max(turn) OVER (PARTITION BY bucket_id, key) AS is_last
  FROM unnest(stage)
)
SELECT
  ARRAY(SELECT s FROM unnest(stage) AS s WHERE ord NOT IN (SELECT ord FROM ranked WHERE NOT is_last)),
  ARRAY(SELECT ROW(bucket_id, content_id, body)::pg_temp.lost FROM ranked WHERE NOT is_last AND body <> {{BODY_INLINE}})
INTO stage, all_lost;
turns := 1;

-- name: put_unless
-- Like `put`, but keeps an object whose ETag the client has listed in If-None-Match. ON CONFLICT waits for other writers
-- of the key and checks the newest row, also if that row was created after this statement began.
WITH put AS (
  {{upsert}} WHERE (o.bucket_id, o.key, o.etag) NOT IN ({{listed_etags}})
  {{returning_of_put}}
),
{{results_of_put}},
  ARRAY(
    SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome
    FROM unnest(stage) WHERE (bucket_id, key) NOT IN (SELECT bucket_id, key FROM put)
  )
INTO lost, told, has_overwritten, refused;
{{take_out_refused}}

-- name: listed_etags
-- One row for each ETag in an If-None-Match of the batch.
SELECT bucket_id, key, string_to_table(condition, ',') FROM unnest(stage)

-- name: upsert
INSERT INTO objects AS o ({{INSERTED}})
SELECT {{STAGED}}, {{NOW_MS}} FROM unnest(stage) ORDER BY bucket_id, key
ON CONFLICT (bucket_id, key) DO UPDATE SET {{SET_FROM_EXCLUDED}}, modified_ms = greatest(o.modified_ms, {{NOW_MS}})

-- name: returning_of_put
RETURNING new.bucket_id, new.key, new.size, new.modified_ms,
  old.content_id AS old_content, old.body AS old_body, old.size AS old_size

-- name: results_of_put
-- Follows the CTE `put`. It notes the usage, and selects the values for `lost`, `told` and `has_overwritten`.
usage AS ({{NOTE_USAGE}} FROM put GROUP BY bucket_id)
SELECT
  ARRAY(
    SELECT ROW(bucket_id, old_content, old_body)::pg_temp.lost
    FROM put WHERE old_body <> {{BODY_INLINE}}
  ),
  -- An overwrite never lowers `modified_ms`, so a row can get a later time than its batch. Report such times.
  ARRAY(
    SELECT ROW(ord, {{OUTCOME.MODIFIED}}, w.modified_ms)::pg_temp.outcome
    FROM (SELECT * FROM put WHERE modified_ms <> {{NOW_MS}}) AS w JOIN unnest(stage) AS s USING (bucket_id, key)
  ),
  EXISTS (SELECT FROM put WHERE old_body IS NOT NULL)

-- name: create
-- Writes the rows whose keys are absent (If-None-Match: *).
WITH created AS (
  INSERT INTO objects ({{INSERTED}})
  SELECT {{STAGED}}, {{NOW_MS}} FROM unnest(stage) ORDER BY bucket_id, key
  ON CONFLICT (bucket_id, key) DO NOTHING
  RETURNING bucket_id, key, size, NULL::int8 AS old_size
),
usage AS ({{NOTE_USAGE}} FROM created GROUP BY bucket_id)
SELECT ARRAY(
  SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome
  FROM unnest(stage) WHERE (bucket_id, key) NOT IN (SELECT bucket_id, key FROM created)
) INTO refused;
{{take_out_refused}}

-- name: lock_objects
-- Locks the existing objects of the batch, sorted by key to avoid deadlocks. Rows whose key has no object are refused.
refused := ARRAY(
  WITH locked AS MATERIALIZED (
    SELECT s.ord FROM unnest(stage) AS s JOIN objects AS o USING (bucket_id, key)
    ORDER BY o.bucket_id, o.key FOR UPDATE OF o
  )
  SELECT ROW(ord, {{OUTCOME.ABSENT}}, NULL)::pg_temp.outcome
  FROM unnest(stage) WHERE ord NOT IN (SELECT ord FROM locked)
);
{{take_out_refused}}

-- name: replace
-- Overwrites the objects that have the ETag which the client gave in If-Match. `lock_objects` has locked them.
WITH won AS (
  UPDATE objects AS o SET {{SET_FROM_S}}, modified_ms = greatest(o.modified_ms, {{NOW_MS}})
  FROM unnest(stage) AS s WHERE {{object_matches}}
  RETURNING s.ord, new.bucket_id, new.size, new.modified_ms,
    old.content_id AS old_content, old.body AS old_body, old.size AS old_size
),
usage AS ({{NOTE_USAGE}} FROM won GROUP BY bucket_id)
SELECT
  ARRAY(
    SELECT ROW(bucket_id, old_content, old_body)::pg_temp.lost
    FROM won WHERE old_body <> {{BODY_INLINE}}
  ),
  ARRAY(SELECT ROW(ord, {{OUTCOME.MODIFIED}}, modified_ms)::pg_temp.outcome FROM won WHERE modified_ms <> {{NOW_MS}}),
  ARRAY(
    SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome
    FROM unnest(stage) WHERE ord NOT IN (SELECT ord FROM won)
  )
INTO lost, told, refused;
{{take_out_refused}}

-- name: delete
-- Deletes the objects that `lock_objects` has locked. If the client sent If-Match, the ETag must match.
WITH won AS (
  DELETE FROM objects AS o USING unnest(stage) AS s WHERE {{object_matches}}
  RETURNING s.ord, o.bucket_id, o.content_id, o.body, o.size AS old_size, NULL::int8 AS size
),
usage AS ({{NOTE_USAGE}} FROM won GROUP BY bucket_id)
SELECT
  ARRAY(SELECT ROW(bucket_id, content_id, body)::pg_temp.lost FROM won WHERE body <> {{BODY_INLINE}}),
  ARRAY(
    SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome
    FROM unnest(stage) WHERE ord NOT IN (SELECT ord FROM won)
  )
INTO lost, refused;
{{take_out_refused}}

-- name: object_matches
-- True if the stored object `o` has the key of the batch's row `s`, and meets the If-Match of `s` if there is one.
o.bucket_id = s.bucket_id AND o.key = s.key AND (s.condition IS NULL OR s.condition = '*' OR s.condition = o.etag)

-- name: refuse_changed_objects
-- Refuses objects that changed after a lifecycle rule or a copy read them. `condition` holds the xmin (the id of the
-- writing transaction) that was read. Every write of a row changes its xmin.
refused := ARRAY(
  SELECT ROW(ord, {{OUTCOME.PRECONDITION_FAILED}}, NULL)::pg_temp.outcome FROM unnest(stage) AS s
  WHERE (SELECT o.xmin::text FROM objects AS o WHERE o.bucket_id = s.bucket_id AND o.key = s.key)
    IS DISTINCT FROM s.condition
);
{{take_out_refused}}
{{clear_conditions}}

-- name: clear_conditions
-- Clears `condition`. It holds an xmin here, and later steps would mistake that for the ETag of an If-Match.
FOR i IN 1 .. cardinality(stage) LOOP
  stage[i].condition := NULL;
END LOOP;

-- The steps of commit-batch.sql for multipart uploads (rule `multipart`). ../../objects/uploads.ts makes their rows.

-- name: share_uploads
-- Takes the shared lock on the upload of each part. `without_upload` lists the rows whose upload is gone or
-- locked. A Complete or an Abort may hold its lock for seconds, and all other writes would wait behind this batch.
without_upload := ARRAY(
  WITH sorted AS MATERIALIZED (SELECT ord, bucket_id, upload_id FROM unnest(stage) ORDER BY bucket_id, upload_id)
  SELECT ord FROM sorted AS s WHERE ({{own_upload}} FOR KEY SHARE SKIP LOCKED) IS NULL
);

-- name: lock_uploads
-- Takes the exclusive lock on the uploads that the batch completes.
PERFORM ({{own_upload}} FOR UPDATE)
FROM (SELECT bucket_id, upload_id FROM unnest(stage) ORDER BY bucket_id, upload_id OFFSET 0) AS s;

-- name: own_upload
-- Finds the upload of the row `s`, and selects its revision: the id of the transaction that has written it.
SELECT u.xmin::text FROM uploads AS u WHERE u.bucket_id = s.bucket_id AND u.upload_id = s.upload_id

-- name: create_uploads
-- `details` has the initiator, and the most uploads that the bucket may have.
refused := ARRAY(
  WITH limited AS MATERIALIZED (
    SELECT ord, bucket_id, (details ->> 'maxOpen')::int8 AS most,
      row_number() OVER (PARTITION BY bucket_id ORDER BY ord)
    FROM unnest(stage) WHERE details ? 'maxOpen'
  ),
  counted AS MATERIALIZED (
    SELECT bucket_id,
      (SELECT coalesce(sum(c.uploads), 0) FROM upload_counts AS c WHERE c.bucket_id = b.bucket_id) AS running
    FROM (SELECT DISTINCT bucket_id FROM limited) AS b
  )
  SELECT ROW(ord, {{OUTCOME.TOO_MANY_UPLOADS}}, NULL)::pg_temp.outcome
  FROM limited JOIN counted USING (bucket_id) WHERE running + row_number > most
);
{{take_out_refused}}
INSERT INTO uploads (bucket_id, upload_id, started_ms, key, initiator, storage_class, attributes)
SELECT bucket_id, upload_id, {{NOW_MS}}, key, details ->> 'initiator', storage_class, attributes FROM unnest(stage);

-- name: put_parts
-- Writes the parts, and replaces those with the same numbers.
IF cardinality(without_upload) > 0 THEN
  refused := ARRAY(
    SELECT ROW(
      ord, CASE WHEN ({{own_upload}}) IS NULL THEN {{OUTCOME.NO_SUCH_UPLOAD}} ELSE {{OUTCOME.UPLOAD_BUSY}} END, NULL
    )::pg_temp.outcome
    FROM unnest(stage) AS s WHERE ord = ANY (without_upload)
  );
  {{take_out_refused}}
END IF;
WITH put AS (
  INSERT INTO parts ({{PART_COLUMNS}})
  SELECT bucket_id, upload_id, part_number, size, body, content_id, pg_id, stripe_bytes, encrypted, etag, checksum, data
  FROM unnest(stage) ORDER BY bucket_id, upload_id, part_number
  ON CONFLICT (bucket_id, upload_id, part_number)
  DO UPDATE SET size = excluded.size, modified_ms = excluded.modified_ms, body = excluded.body,
    blob_id = excluded.blob_id, pg_id = excluded.pg_id, stripe_bytes = excluded.stripe_bytes,
    encrypted = excluded.encrypted, etag = excluded.etag, checksum = excluded.checksum, data = excluded.data
  RETURNING new.bucket_id, new.blob_id, old.blob_id AS old_blob, old.body AS old_body
)
SELECT
  ARRAY(
    SELECT ROW(bucket_id, old_blob, old_body)::pg_temp.lost
    FROM put WHERE old_body = {{BODY_BLOB}} AND old_blob <> blob_id
  ),
  -- A part that had this blob already was sent twice. It leaves the batch, because its blob is saved.
  ARRAY(SELECT s FROM unnest(stage) AS s WHERE content_id NOT IN (SELECT blob_id FROM put WHERE old_blob = blob_id)),
  EXISTS (SELECT FROM put WHERE old_blob IS NOT NULL)
INTO lost, stage, has_overwritten;

-- name: refuse_changed_uploads
-- The node has read an upload and its parts, and has made the object's row from them. This step refuses the row if they
-- have changed since. `details` has the upload's revision, and by part number the blob of each listed part.
refused := ARRAY(
  WITH found AS MATERIALIZED (
    SELECT ord, bucket_id, upload_id, details, ({{own_upload}}) AS revision FROM unnest(stage) AS s
  )
  SELECT ROW(ord, {{OUTCOME.CHANGED}}, NULL)::pg_temp.outcome FROM found AS s
  WHERE revision IS DISTINCT FROM details ->> 'revision' OR EXISTS (
    SELECT FROM jsonb_array_elements_text(details -> 'blobs') WITH ORDINALITY AS listed (blob, number)
    WHERE blob IS NOT NULL AND blob::uuid IS DISTINCT FROM (
      SELECT p.blob_id FROM parts AS p
      WHERE p.bucket_id = s.bucket_id AND p.upload_id = s.upload_id AND p.part_number = number::int4
    )
  )
);
{{take_out_refused}}

-- name: end_uploads
-- Ends the uploads whose objects were written. `details` has the offset of each listed part by its number, and the
-- encryption for the saved response.
FOREACH completed IN ARRAY stage LOOP
  -- Use an array subscript, not a join. The planner does not know the number of parts, and would choose a slow join.
  starts := ARRAY(SELECT jsonb_array_elements_text(completed.details -> 'starts')::int8);
  WITH placed AS (
    UPDATE parts SET start = starts[part_number]
    WHERE bucket_id = completed.bucket_id AND upload_id = completed.upload_id AND starts[part_number] IS NOT NULL
  ),
  unlisted AS (
    DELETE FROM parts
    WHERE bucket_id = completed.bucket_id AND upload_id = completed.upload_id AND starts[part_number] IS NULL
    RETURNING bucket_id, blob_id, body
  ),
  manifest AS (
    INSERT INTO manifests (bucket_id, upload_id, size, part_count, refs)
    VALUES (completed.bucket_id, completed.upload_id, completed.size, completed.part_count, 1)
  ),
  ended AS (DELETE FROM uploads WHERE bucket_id = completed.bucket_id AND upload_id = completed.upload_id),
  response AS (
    INSERT INTO completed_uploads (
      bucket_id, upload_id, completed_ms, size, key, etag, checksum, encryption, version_id
    )
    VALUES (
      completed.bucket_id, completed.upload_id, {{NOW_MS}}, completed.size, completed.key, completed.etag,
      completed.checksum, completed.details ->> 'encryption',
      -- A replica keeps its id, and need not be the current version.
      CASE WHEN program = 'replicate' THEN completed.version_id ELSE (
        SELECT version_id FROM objects WHERE bucket_id = completed.bucket_id AND key = completed.key
      ) END
    )
  )
  SELECT lost || ARRAY(SELECT ROW(bucket_id, blob_id, body)::pg_temp.lost FROM unlisted) INTO lost;
END LOOP;

-- The SQL functions that run before and after the COPY of a batch of new keys or parts (../copy-batch.ts). One
-- transaction runs:
--
-- 1. `before_copy`. It gets the transaction's id and takes the first locks, as steps 1 and 2 of commit-batch.sql do.
-- 2. COPY into `objects` or `parts`, sorted. The primary key makes it wait for other writers of a key, and fail if the
--    key exists.
-- 3. COPY into `blobs`.
-- 4. `after_copy`, if the batch has events or missing shards.
--
-- Such a batch is committed whole or not at all. If any row cannot simply be inserted, the transaction fails. The batch
-- is then sent to commit-batch.sql, which decides about each row. A change of one file may need the same change in the
-- other (rule `same-rows`).

-- name: copy_setup
-- The type `copied` has the columns of a row that are needed for locks, events and repair entries. The writer sends such
-- rows only if the batch needs one of these steps.
CREATE TYPE pg_temp.copied AS (
  ord int4, missing int8, bucket_id int8, key text COLLATE "C", body int2, content_id uuid, pg_id int8, upload_id uuid
);

CREATE FUNCTION pg_temp.before_copy(
  {{batch_parameters}},
  -- False if the node expects that no bucket needs events (for example for notifications), and has left out the step
  -- that queues them. If a bucket does need events, the batch then fails.
  allows_listeners bool,
  -- How many objects and bytes the batch adds to each bucket, in the order of `buckets`. Parts add none.
  new_objects int8[], new_bytes int8[],
  stage pg_temp.copied[],
  {{batch_results}}
) LANGUAGE plpgsql AS $function$
#variable_conflict use_column
DECLARE
  {{batch_variables}}
BEGIN
  IF program = 'putPart' THEN
    {{share_uploads}}
    IF cardinality(without_upload) > 0 THEN {{fall_back}} END IF;
  END IF;
  {{lock_buckets}}
  IF cardinality(open_buckets) < cardinality(buckets) OR NOT fits_copy OR has_listeners AND NOT allows_listeners THEN
    {{fall_back}}
  END IF;
  IF cardinality(groups) > 0 THEN
    {{lock_groups}}
    IF may_refuse_blobs THEN {{fall_back}} END IF;
  END IF;
  IF has_versions THEN
    {{lock_keys}}
  ELSIF program = 'adopt' THEN
    {{claim_keys}}
    IF cardinality(outcomes) > 0 THEN {{fall_back}} END IF;
  END IF;
  FOR i IN 1 .. cardinality(new_objects) LOOP
    INSERT INTO usage_changes (bucket_id, objects, bytes) VALUES (buckets[i], new_objects[i], new_bytes[i]);
  END LOOP;
  {{record_batch}}
END $function$;

CREATE FUNCTION pg_temp.after_copy(
  event int2, buckets int8[], has_listeners bool, is_incomplete bool, origins text, stage pg_temp.copied[]
) RETURNS void LANGUAGE plpgsql AS $function$
#variable_conflict use_column
DECLARE
  this_turn int4 := 1;
BEGIN
  {{report_missing_shards}}
  {{note_origins}}
  {{events_of_writes}}
END $function$;

-- name: fall_back
RAISE EXCEPTION 'this batch cannot go by COPY, and is sent again as an array';

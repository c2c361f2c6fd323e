-- The group commit: one call of one function, so one transaction and one round trip, for a batch of any size.
-- ../sql.ts explains the named pieces and the placeholders.
--
-- Each connection of the writer has the function in `pg_temp` and keeps the plans of its statements. Steps that a batch
-- does not need are left out: starting a statement that finds nothing to do costs as much as writing a row.
--
-- The function is volatile, so each statement sees what was committed before it began. The order depends on that:
--
-- 1. The transaction gets its id before any later snapshot (rule `orphans`).
-- 2. `admit` locks the rows of the buckets and placement groups, and checks the locked rows (rule `group-lock`).
-- 3. The steps of the program lock the keys, in order.
-- 4. `finish` sees every blob that a locked key named (../references.ts).

-- name: writer_setup
-- Fails now, and not at the first batch, if the database has not been migrated.
SELECT FROM bucket_state LIMIT 0;
SET work_mem = '64MB';
SET plan_cache_mode = force_generic_plan;
SET check_function_bodies = off;

-- A row of the batch. `ord` is its position; ../mutation.ts explains `missing` and `condition`.
CREATE TYPE pg_temp.staged AS (ord int4, missing int8, condition text, {{STAGE_COLUMNS}});
-- What became of a row: a code of ../outcome.ts, and a value that belongs to the code.
CREATE TYPE pg_temp.outcome AS (ord int4, code int2, val int8);
-- A blob or manifest that loses a reference.
CREATE TYPE pg_temp.lost AS (bucket_id int8, content_id uuid, body int2);

CREATE FUNCTION pg_temp.commit_batch(
  program text, event int2, buckets int8[], groups int8[], has_versions bool, is_incomplete bool,
  batch uuid, acknowledged uuid[], server_process int4, server_start_us int8, origins text,
  -- The rows that are still in the batch. Rows that a step refuses are taken out.
  stage pg_temp.staged[],
  OUT modified_ms int8, OUT ords int4[], OUT codes int2[], OUT vals int8[]
) LANGUAGE plpgsql AS $function$
#variable_conflict use_column
DECLARE
  transaction_id xid8 := pg_current_xact_id();
  has_listeners bool;
  is_suspended bool;
  -- Outcomes of the rows that the last step has refused.
  refused pg_temp.outcome[];
  -- Outcomes of rows that were written, and of which the writer must know more.
  told pg_temp.outcome[] := '{}';
  -- Both kinds together: the answer. A row without an outcome was committed at the time of the batch.
  outcomes pg_temp.outcome[] := '{}';
  lost pg_temp.lost[] := '{}';
BEGIN
  {{admit}}
  IF has_listeners AND origins <> '' THEN
    PERFORM set_config('{{ORIGINS}}', origins, true);
  END IF;
  CASE program
    -- Buckets without versions (objects.sql).
    WHEN 'put' THEN {{put}} {{save_blobs}} {{events_of_writes}}
    WHEN 'create' THEN {{create}} {{save_blobs}} {{events_of_writes}}
    WHEN 'replace' THEN {{lock_objects}} {{replace}} {{save_blobs}} {{events_of_writes}}
    WHEN 'delete' THEN {{lock_objects}} {{delete}} {{events_of_deleted_keys}}
    WHEN 'expire' THEN {{lock_objects}} {{refuse_changed_objects}} {{delete}} {{events_of_deleted_keys}}
    -- An import (imports.sql). Listeners get no events, because nothing has changed for clients.
    WHEN 'adopt' THEN {{claim_keys}} {{adopt}} {{save_blobs}}

    -- Buckets with versions (versions.sql).
    WHEN 'putVersion' THEN {{lock_keys}} {{put_versions}} {{save_blobs}} {{events_of_writes}}
    WHEN 'putVersionIf' THEN {{lock_keys}} {{check_conditions}} {{put_versions}} {{save_blobs}} {{events_of_writes}}
    WHEN 'markDeleted' THEN {{lock_keys}} {{mark_deleted}} {{events_of_markers}}
    WHEN 'markDeletedIf' THEN {{lock_keys}} {{check_conditions}} {{mark_deleted}} {{events_of_markers}}
    WHEN 'removeVersion' THEN {{lock_keys}} {{remove_versions}} {{events_of_removed_versions}} {{promote_versions}}
    -- The same, but governance retention does not stop it: see `is_locked`.
    WHEN 'removeGovernedVersion' THEN
      {{lock_keys}} {{remove_versions}} {{events_of_removed_versions}} {{promote_versions}}
    -- An import (imports.sql), and replicas (replicas.sql).
    WHEN 'adoptVersion' THEN {{lock_keys}} {{adopt_versions}} {{save_blobs}}
    WHEN 'replicate' THEN {{lock_keys}} {{raise_imported}} {{add_replicas}} {{save_blobs}} {{events_of_replicas}}
    -- Lifecycle rules.
    WHEN 'markExpired' THEN {{lock_keys}} {{refuse_changed_objects}} {{mark_deleted}} {{events_of_markers}}
    WHEN 'removeExpired' THEN
      {{lock_keys}} {{refuse_changed_versions}} {{remove_versions}} {{events_of_removed_versions}} {{promote_versions}}
  END CASE;
  {{finish}}
END $function$;

PREPARE "{{COMMIT_BATCH}}" AS SELECT * FROM pg_temp.commit_batch($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12)

-- name: admit
-- Refuses rows whose bucket takes no writes, or needs the other kind of program.
WITH bucket AS MATERIALIZED (
  SELECT bucket_id, listeners, versioning, CASE
    WHEN moved_to IS NOT NULL THEN {{OUTCOME.MOVED}}
    WHEN deleting THEN {{OUTCOME.NO_SUCH_BUCKET}}
    WHEN (versioning <> {{VERSIONING.NEVER}}) <> has_versions THEN {{OUTCOME.OTHER_PROGRAM}}
  END AS refusal
  FROM bucket_state WHERE bucket_id = ANY (buckets) ORDER BY bucket_id FOR SHARE
)
SELECT
  (SELECT count(listeners) > 0 FROM bucket),
  (SELECT bool_or(versioning = {{VERSIONING.SUSPENDED}}) FROM bucket),
  ARRAY(
    SELECT ROW(
      ord, coalesce((SELECT refusal FROM bucket AS b WHERE b.bucket_id = s.bucket_id), {{OUTCOME.NO_SUCH_BUCKET}}), NULL
    )::pg_temp.outcome
    FROM unnest(stage) AS s WHERE bucket_id NOT IN (SELECT bucket_id FROM bucket WHERE refusal IS NULL)
  )
INTO has_listeners, is_suspended, refused;
{{take_out_refused}}
-- Refuses blobs whose group is neither open nor sealed (rule `group-lock`), and condemned ones (rule `orphans`).
IF cardinality(groups) > 0 THEN
  refused := ARRAY(
    WITH pg AS MATERIALIZED (SELECT id, state FROM placement_groups WHERE id = ANY (groups) ORDER BY id FOR SHARE),
    judged AS MATERIALIZED (
      SELECT ord, CASE
        WHEN pg_id NOT IN (SELECT id FROM pg WHERE state < 2) THEN {{OUTCOME.GROUP_CLOSED}}
        WHEN EXISTS (
          SELECT FROM condemned AS c WHERE c.bucket_id = s.bucket_id AND c.blob_id = s.content_id AND c.pg_id = s.pg_id
        ) THEN {{OUTCOME.CONDEMNED}}
      END AS code
      FROM unnest(stage) AS s WHERE body = {{BODY_BLOB}}
    )
    SELECT ROW(ord, code, NULL)::pg_temp.outcome FROM judged WHERE code IS NOT NULL
  );
  {{take_out_refused}}
END IF;

-- name: take_out_refused
-- Follows each statement that sets `refused`.
IF cardinality(refused) > 0 THEN
  outcomes := outcomes || refused;
  stage := ARRAY(SELECT s FROM unnest(stage) AS s WHERE ord NOT IN (SELECT ord FROM unnest(refused)));
END IF;

-- name: save_blobs
-- Saves the blobs of the rows that were written, and queues their missing shards for repair (rule `write-quorum`).
IF cardinality(groups) > 0 THEN
  INSERT INTO blobs (bucket_id, blob_id, pg_id, size, stripe_bytes, encrypted, refs)
  SELECT bucket_id, content_id, pg_id, size, stripe_bytes, encrypted, 1
  FROM unnest(stage) WHERE body = {{BODY_BLOB}} ORDER BY bucket_id, content_id;
  IF is_incomplete THEN
    {{REPORT_MISSING_SHARDS}};
  END IF;
END IF;

-- name: finish
IF cardinality(lost) > 0 THEN
  {{DROP_LOST_REFERENCES}};
END IF;
-- The writer knows the outcomes of these earlier batches.
IF cardinality(acknowledged) > 0 THEN
  DELETE FROM commit_batches WHERE batch_id = ANY (acknowledged);
END IF;
modified_ms := {{NOW_MS}};
outcomes := outcomes || told;
IF cardinality(outcomes) > 0 THEN
  SELECT array_agg(ord), array_agg(code), array_agg(coalesce(val, 0)) INTO ords, codes, vals FROM unnest(outcomes);
END IF;
-- The answer is stored with the batch, for a writer that loses its connection (rule `unknown-outcome`).
INSERT INTO commit_batches (batch_id, created_ms, modified_ms, pid, backend_start_us, committed, ords, codes, vals)
VALUES (batch, modified_ms, modified_ms, server_process, server_start_us, true, ords, codes, vals);

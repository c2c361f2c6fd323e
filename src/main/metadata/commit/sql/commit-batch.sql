-- The group commit: one call of one function, so one transaction and one round trip, for a batch of any size. The rows
-- are an array. copy-batch.sql has a cheaper way for batches of new keys, and shares pieces with this file. ../sql.ts
-- explains the named pieces and the placeholders.
--
-- Each connection that commits batches has the function in `pg_temp` and keeps the plans of its statements. Steps that
-- a batch does not need are left out: starting a statement that finds nothing to do costs as much as writing a row.
--
-- The function is volatile, so each statement sees what was committed before it began. The order depends on that:
--
-- 1. The transaction gets its id before any later snapshot (rule `orphans`).
-- 2. The uploads of parts and completions are locked. `admit` then locks the rows of the buckets and placement groups,
--    and checks the locked rows (rule `group-lock`).
-- 3. The steps of the program lock the keys, in order. A statement can write a key only once, so the program runs in
--    turns: the first mutation of each key, then the second, and so on. The first turn has all keys.
-- 4. `finish` drops the references of replaced objects. It comes after the locks, so it sees their blobs
--    (../references.ts).

-- name: writer_setup
-- Fails now, and not at the first batch, if the database has not been migrated.
SELECT FROM bucket_state LIMIT 0;
SET work_mem = '64MB';
SET plan_cache_mode = force_generic_plan;
SET check_function_bodies = off;
-- If the writer's host dies in the middle of a batch, the server process holds its locks until the connection ends.
-- With these settings, that takes 15 s and not hours. They have no effect on a Unix socket.
SET tcp_keepalives_idle = 5;
SET tcp_keepalives_interval = 1;
SET tcp_keepalives_count = 10;
SET tcp_user_timeout = 15000;
-- This allocates and frees 2 MiB once, to tune glibc. By default, glibc returns freed memory to the kernel, so each
-- batch would begin with page faults. After a process has freed a large block, glibc keeps up to twice that size
-- (mallopt(3), M_MMAP_THRESHOLD).
SELECT octet_length(repeat(' ', 2 * 1024 * 1024));

-- A row of the batch. `ord` is its position; ../mutation.ts explains the fields that follow it.
CREATE TYPE pg_temp.staged AS (
  ord int4, turn int2, missing int8, condition text, upload_id uuid, part_number int4, details jsonb, {{STAGE_COLUMNS}}
);
-- The result for one row of the batch: its position, a code of ../outcome.ts, and a value whose meaning depends on the
-- code.
CREATE TYPE pg_temp.outcome AS (ord int4, code int2, val int8);
-- A blob or a manifest (the list of parts of a multipart object) whose reference count must go down by one, because the
-- batch has replaced or deleted an object that used it.
CREATE TYPE pg_temp.lost AS (bucket_id int8, content_id uuid, body int2);
-- The state of a bucket, read under its lock. `refusal` is a code of ../outcome.ts, or NULL if the batch may write to
-- it.
CREATE TYPE pg_temp.locked_bucket AS (
  bucket_id int8, refusal int2, has_listeners bool, is_suspended bool, fits_copy bool
);

CREATE FUNCTION pg_temp.commit_batch(
  {{batch_parameters}},
  event int2, is_incomplete bool,
  -- One line for each turn.
  origins text,
  -- `Mutation.bodyFrom`, or ''.
  body_from text, turns int4,
  -- The rows that are still in the batch. Rows that a step refuses are taken out.
  stage pg_temp.staged[],
  {{batch_results}}
) LANGUAGE plpgsql AS $function$
#variable_conflict use_column
DECLARE
  {{batch_variables}}
  -- Outcomes that a turn reports without taking their rows out, such as a modification time that differs from the
  -- batch's.
  told pg_temp.outcome[] := '{}';
  -- The references that a turn has lost, and those of all turns.
  lost pg_temp.lost[] := '{}';
  all_lost pg_temp.lost[] := '{}';
  -- If there are several turns: the rows of all of them, and the rows that they have written.
  admitted pg_temp.staged[];
  all_written pg_temp.staged[] := '{}';
  has_overwritten bool := false;
  has_lost_source bool;
  completed pg_temp.staged;
  starts int8[];
BEGIN
  IF program = 'putPart' THEN {{share_uploads}} ELSIF body_from = 'upload' THEN {{lock_uploads}} END IF;
  {{admit}}
  IF body_from = 'source' THEN {{refuse_lost_sources}} END IF;
  IF turns > 1 AND program = 'put' AND body_from <> 'upload' AND NOT has_listeners THEN {{skip_overwritten}} END IF;
  IF turns > 1 THEN admitted := stage; END IF;
  FOR this_turn IN 1 .. turns LOOP
    IF turns > 1 THEN stage := ARRAY(SELECT s FROM unnest(admitted) AS s WHERE turn = this_turn); END IF;
    {{note_origins}}
    IF body_from = 'upload' THEN {{refuse_changed_uploads}} END IF;
    {{run_program}}
    IF body_from = 'upload' THEN {{end_uploads}} END IF;
    IF turns > 1 THEN all_written := all_written || stage; END IF;
    all_lost := all_lost || lost;
    outcomes := outcomes || told;
    lost := '{}';
    told := '{}';
  END LOOP;
  IF cardinality(all_written) > 0 THEN stage := all_written; END IF;
  {{save_blobs}}
  IF body_from = 'source' THEN {{add_references}} END IF;
  {{finish}}
END $function$;

{{copy_setup}}

-- name: run_program
CASE program
  -- Buckets without versions (objects.sql).
  WHEN 'put' THEN {{put}} {{events_of_writes}}
  WHEN 'putUnless' THEN {{put_unless}} {{events_of_writes}}
  WHEN 'create' THEN {{create}} {{events_of_writes}}
  WHEN 'replace' THEN {{lock_objects}} {{replace}} {{events_of_writes}}
  -- Copies an object onto itself, unless its row has changed.
  WHEN 'rewrite' THEN {{lock_objects}} {{refuse_changed_objects}} {{replace}} {{events_of_writes}}
  WHEN 'setTags' THEN {{lock_objects}} {{set_tags}}
  WHEN 'delete' THEN {{lock_objects}} {{delete}} {{events_of_deleted_keys}}
  WHEN 'expire' THEN {{lock_objects}} {{refuse_changed_objects}} {{delete}} {{events_of_deleted_keys}}
  -- Objects that an import copies from another store (imports.sql). No events are queued, because clients see no
  -- change.
  WHEN 'adopt' THEN {{claim_keys}} {{adopt}}

  -- Buckets with versions (versions.sql).
  WHEN 'putVersion' THEN {{lock_keys}} {{put_versions}} {{events_of_writes}}
  WHEN 'putVersionIf' THEN {{lock_keys}} {{check_conditions}} {{put_versions}} {{events_of_writes}}
  WHEN 'putVersionUnless' THEN
    {{lock_keys}} {{refuse_listed_etags}} {{put_versions}} {{events_of_writes}}
  WHEN 'rewriteVersion' THEN {{lock_keys}} {{refuse_changed_objects}} {{put_versions}} {{events_of_writes}}
  WHEN 'setVersionTags' THEN {{lock_keys}} {{set_version_tags}}
  WHEN 'markDeleted' THEN {{lock_keys}} {{mark_deleted}} {{events_of_markers}}
  WHEN 'markDeletedIf' THEN {{lock_keys}} {{check_conditions}} {{mark_deleted}} {{events_of_markers}}
  WHEN 'removeVersion' THEN {{lock_keys}} {{remove_versions}} {{events_of_removed_versions}} {{promote_versions}}
  -- Like `removeVersion`, but it bypasses a retention in GOVERNANCE mode (see `is_locked` in versions.sql).
  WHEN 'removeGovernedVersion' THEN
    {{lock_keys}} {{remove_versions}} {{events_of_removed_versions}} {{promote_versions}}
  -- An import (imports.sql), and replicas (replicas.sql).
  WHEN 'adoptVersion' THEN {{lock_keys}} {{adopt_versions}}
  WHEN 'adoptOnlyVersion' THEN
    {{lock_keys}} {{refuse_used_keys}} {{claim_keys}} {{put_versions}} {{keep_imported_times}}
  WHEN 'replicate' THEN {{lock_keys}} {{raise_imported}} {{add_replicas}} {{events_of_replicas}}
  WHEN 'removeReplica' THEN
    {{lock_keys}} {{note_removals}} {{remove_versions}} {{events_of_removed_versions}} {{promote_versions}}
  -- Deletions by lifecycle rules, in buckets with versions.
  WHEN 'markExpired' THEN {{lock_keys}} {{refuse_changed_objects}} {{mark_deleted}} {{events_of_markers}}
  WHEN 'removeExpired' THEN
    {{lock_keys}} {{refuse_changed_versions}} {{remove_versions}} {{events_of_removed_versions}} {{promote_versions}}

  -- Multipart uploads, in all buckets (uploads.sql).
  WHEN 'createUpload' THEN {{create_uploads}}
  WHEN 'putPart' THEN {{put_parts}}
END CASE;

-- name: batch_parameters
-- The arrays list each bucket, placement group and blob of the batch once.
program text, has_versions bool, buckets int8[], groups int8[], blob_ids uuid[],
batch uuid, acknowledged uuid[], server_process int4, server_start_us int8

-- name: batch_results
-- The time of the batch and the outcomes of its rows. A row without an outcome was committed at that time.
OUT modified_ms int8, OUT ords int4[], OUT codes int2[], OUT vals int8[],
-- Hints that help the node to choose how it sends later batches (../copy-policy.ts): whether a bucket of this batch
-- needs events (for example for notifications), and whether COPY could have written this batch.
OUT has_listeners bool, OUT fits_copy bool

-- name: batch_variables
transaction_id xid8 := pg_current_xact_id();
locked_buckets pg_temp.locked_bucket[];
locked_bucket pg_temp.locked_bucket;
-- The ids of the buckets and placement groups that accept writes from this batch.
open_buckets int8[] := '{}';
open_groups int8[];
is_suspended bool := false;
may_refuse_blobs bool;
-- The programs of uploads do not depend on the bucket's versioning.
is_of_uploads bool := program IN ('createUpload', 'putPart');
without_upload int4[];
-- Outcomes of the rows that the last step has refused.
refused pg_temp.outcome[];
-- Outcomes of all steps so far.
outcomes pg_temp.outcome[] := '{}';

-- name: admit
{{lock_buckets}}
IF cardinality(open_buckets) < cardinality(buckets) THEN
  refused := ARRAY(
    SELECT ROW(ord, coalesce(b.refusal, {{OUTCOME.NO_SUCH_BUCKET}}), NULL)::pg_temp.outcome
    FROM unnest(stage) AS s LEFT JOIN unnest(locked_buckets) AS b USING (bucket_id)
    WHERE s.bucket_id <> ALL (open_buckets)
  );
  {{take_out_refused}}
END IF;
IF cardinality(groups) > 0 THEN
  {{lock_groups}}
  IF may_refuse_blobs THEN
    refused := ARRAY(
      WITH judged AS MATERIALIZED (
        SELECT ord, CASE
          WHEN pg_id <> ALL (open_groups) THEN {{OUTCOME.GROUP_CLOSED}}
          WHEN EXISTS (
            SELECT FROM condemned AS c
            WHERE c.bucket_id = s.bucket_id AND c.blob_id = s.content_id AND c.pg_id = s.pg_id
          ) THEN {{OUTCOME.CONDEMNED}}
        END AS code
        FROM unnest(stage) AS s WHERE body = {{BODY_BLOB}}
      )
      SELECT ROW(ord, code, NULL)::pg_temp.outcome FROM judged WHERE code IS NOT NULL
    );
    {{take_out_refused}}
  END IF;
END IF;

-- name: lock_buckets
-- Locks the buckets of the batch, and lists in `open_buckets` those that accept it. A bucket refuses the batch if it
-- has moved, is being deleted, or its versioning does not match `has_versions`.
locked_buckets := ARRAY(
  SELECT ROW(
    bucket_id,
    CASE
      WHEN moved_to IS NOT NULL THEN {{OUTCOME.MOVED}}
      WHEN deleting THEN {{OUTCOME.NO_SUCH_BUCKET}}
      WHEN (versioning <> {{VERSIONING.NEVER}}) <> has_versions AND NOT is_of_uploads THEN {{OUTCOME.OTHER_PROGRAM}}
    END,
    listeners IS NOT NULL,
    versioning = {{VERSIONING.SUSPENDED}},
    is_of_uploads OR versioning = {{VERSIONING.NEVER}} OR {{keeps_new_versions}}
  )::pg_temp.locked_bucket
  FROM bucket_state WHERE bucket_id = ANY (buckets) ORDER BY bucket_id FOR SHARE
);
has_listeners := false;
fits_copy := true;
FOREACH locked_bucket IN ARRAY locked_buckets LOOP
  IF locked_bucket.refusal IS NULL THEN
    open_buckets := open_buckets || locked_bucket.bucket_id;
  END IF;
  IF locked_bucket.has_listeners THEN has_listeners := true; END IF;
  IF locked_bucket.is_suspended THEN is_suspended := true; END IF;
  IF NOT locked_bucket.fits_copy THEN fits_copy := false; END IF;
END LOOP;

-- name: lock_groups
-- Locks the placement groups of the batch, and finds out whether a blob must be refused. That is so if the blob's group
-- is closed or gone (rule `group-lock`), or if the blob is marked for removal as an orphan (rule `orphans`). Closed
-- groups are locked too, so that they are not deleted while the batch runs.
SELECT
  ARRAY(
    WITH locked AS MATERIALIZED (SELECT id, state FROM placement_groups WHERE id = ANY (groups) ORDER BY id FOR SHARE)
    SELECT id FROM locked WHERE state < 2
  ),
  EXISTS (SELECT FROM condemned WHERE bucket_id = ANY (buckets) AND blob_id = ANY (blob_ids))
INTO open_groups, may_refuse_blobs;
may_refuse_blobs := may_refuse_blobs OR cardinality(open_groups) < cardinality(groups);

-- name: take_out_refused
-- Removes the refused rows from the batch, and records their outcomes. It must follow each statement that sets
-- `refused`.
IF cardinality(refused) > 0 THEN
  outcomes := outcomes || refused;
  stage := ARRAY(SELECT s FROM unnest(stage) AS s WHERE ord NOT IN (SELECT ord FROM unnest(refused)));
END IF;

-- name: save_blobs
-- Saves the blobs of the rows that were written, and queues their missing shards for repair (rule `write-quorum`).
IF cardinality(groups) > 0 THEN
  INSERT INTO blobs ({{BLOB_COLUMNS}})
  SELECT bucket_id, content_id, pg_id, size, stripe_bytes, encrypted, 1
  FROM unnest(stage) WHERE body = {{BODY_BLOB}} ORDER BY bucket_id, content_id;
  {{report_missing_shards}}
END IF;

-- name: report_missing_shards
IF is_incomplete THEN
  {{REPORT_MISSING_SHARDS}};
END IF;

-- name: finish
IF cardinality(all_lost) > 0 THEN
  {{DROP_LOST_REFERENCES}};
END IF;
IF cardinality(outcomes) > 0 THEN
  SELECT array_agg(ord), array_agg(code), array_agg(coalesce(val, 0)) INTO ords, codes, vals FROM unnest(outcomes);
END IF;
fits_copy := fits_copy AND NOT has_overwritten AND ords IS NULL;
{{record_batch}}

-- name: record_batch
-- Deletes the records of earlier batches whose outcomes the writer has received, then records this batch.
IF cardinality(acknowledged) > 0 THEN
  DELETE FROM commit_batches WHERE batch_id = ANY (acknowledged);
END IF;
modified_ms := {{NOW_MS}};
-- Store the result in `commit_batches`. If the writer loses its connection before it gets the result, it reads the
-- result from there (rule `unknown-outcome`).
INSERT INTO commit_batches (batch_id, created_ms, modified_ms, pid, backend_start_us, committed, ords, codes, vals)
VALUES (batch, modified_ms, modified_ms, server_process, server_start_us, true, ords, codes, vals);

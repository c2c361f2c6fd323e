/**
 * The group commit: one call of one PL/pgSQL function, so one transaction and one round trip, for a batch of any size.
 * Each connection has the function in `pg_temp` and keeps the plans of its statements. Steps that a batch does not need
 * are left out: starting a statement that finds nothing to do costs as much as writing a row.
 *
 * The function is volatile, so each statement sees what was committed before it began. Several of them need that:
 *
 * - The transaction gets its id before any later snapshot (rule `orphans`).
 * - `ADMIT` locks the buckets' and the placement groups' rows and judges the locked rows (rule `group-lock`).
 * - The steps of the program lock the keys, in order.
 * - The last steps see every blob that a locked key named (references.ts).
 */
import type { ObjectEvent } from '../contract.ts'
import { appendEvents, eventKind, ORIGINS, originsText, type Origins } from '../features/events.ts'
import { ADOPTED, ADOPT_VERSIONS, CLAIM_KEYS } from './import-programs.ts'
import { INSERTED, overwrittenBy, STAGED, STAGE_COLUMNS } from './object-row.ts'
import { OUTCOME } from './outcome.ts'
import { BODY_BLOB, BODY_INLINE } from '../objects/records.ts'
import { dropReferences, NOW_MS, reportMissing } from './references.ts'
import { ADD_REPLICAS, RAISE_IMPORTED, TELL_OF_REPLICAS } from './replica-programs.ts'
import { lostContent, outcome, refuse, REFUSED } from './steps.ts'
import { noteUsage } from './usage.ts'
import {
  addIdentifiedVersions,
  CHECK_CONDITIONS,
  LOCK_VERSIONS,
  MARK_DELETED,
  PROMOTE_VERSIONS,
  REMOVE_VERSIONS,
  VERSIONING,
  writeVersions,
} from './version-programs.ts'

const ADMIT = `
  WITH bucket AS MATERIALIZED (
    SELECT bucket_id, listeners, versioning,
      CASE WHEN moved_to IS NOT NULL THEN ${OUTCOME.MOVED} WHEN deleting THEN ${OUTCOME.NO_SUCH_BUCKET} WHEN (versioning <> ${VERSIONING.NEVER}) <> has_versions THEN ${OUTCOME.OTHER_PROGRAM} END AS refusal
    FROM bucket_state WHERE bucket_id = ANY (buckets) ORDER BY bucket_id FOR SHARE
  )
  SELECT (SELECT count(listeners) > 0 FROM bucket), (SELECT bool_or(versioning = ${VERSIONING.SUSPENDED}) FROM bucket), ARRAY(
    SELECT ${outcome('ord', `coalesce((SELECT refusal FROM bucket AS b WHERE b.bucket_id = s.bucket_id), ${OUTCOME.NO_SUCH_BUCKET})`)}
    FROM unnest(stage) AS s WHERE bucket_id NOT IN (SELECT bucket_id FROM bucket WHERE refusal IS NULL)
  ) INTO has_listeners, is_suspended, refused;
  ${REFUSED}
  IF cardinality(groups) > 0 THEN
    ${refuse(`
      WITH pg AS MATERIALIZED (SELECT id, state FROM placement_groups WHERE id = ANY (groups) ORDER BY id FOR SHARE),
      judged AS MATERIALIZED (
        SELECT ord, CASE
          WHEN pg_id NOT IN (SELECT id FROM pg WHERE state < 2) THEN ${OUTCOME.GROUP_CLOSED}
          WHEN EXISTS (SELECT FROM condemned AS c WHERE c.bucket_id = s.bucket_id AND c.blob_id = s.content_id AND c.pg_id = s.pg_id)
            THEN ${OUTCOME.CONDEMNED}
        END AS code FROM unnest(stage) AS s WHERE body = ${BODY_BLOB}
      )
      SELECT ${outcome('ord', 'code')} FROM judged WHERE code IS NOT NULL`)}
  END IF;`

/** @param written rows with the old and the new content of a key */
const lostBy = (written: string): string =>
  `ARRAY(SELECT ${lostContent('bucket_id', 'old_content', 'old_body')} FROM ${written} WHERE old_body <> ${BODY_INLINE} AND old_content <> content_id)`

/** Rows that got a later time than their batch. */
const laterIn = (written: string): string => `
  SELECT ${outcome('ord', OUTCOME.MODIFIED, 'w.modified_ms')}
  FROM (SELECT * FROM ${written} WHERE modified_ms <> ${NOW_MS}) AS w JOIN unnest(stage) AS s USING (bucket_id, key)`

/** Writes every row. */
const PUT = `
  WITH put AS (
    INSERT INTO objects AS o (${INSERTED}) SELECT ${STAGED} FROM unnest(stage) ORDER BY bucket_id, key
    ON CONFLICT (bucket_id, key) DO UPDATE SET ${overwrittenBy('excluded')}
    RETURNING new.bucket_id, new.key, new.size, new.modified_ms, new.content_id, old.content_id AS old_content, old.body AS old_body, old.size AS old_size
  ),
  usage AS (${noteUsage('put')})
  SELECT ${lostBy('put')}, ARRAY(${laterIn('put')}) INTO lost, told;`

/** Writes the rows whose keys are absent (If-None-Match: *). */
const create = (staged: string): string => `
  WITH created AS (
    INSERT INTO objects (${INSERTED}) SELECT ${staged} FROM unnest(stage) ORDER BY bucket_id, key
    ON CONFLICT (bucket_id, key) DO NOTHING RETURNING bucket_id, key, size, NULL::int8 AS old_size
  ),
  usage AS (${noteUsage('created')})
  SELECT ARRAY(
    SELECT ${outcome('ord', OUTCOME.PRECONDITION_FAILED)} FROM unnest(stage) WHERE (bucket_id, key) NOT IN (SELECT bucket_id, key FROM created)
  ) INTO refused;
  ${REFUSED}`

/** Locks the keys that exist, in order; the others leave the batch. */
const LOCK = refuse(`
  WITH locked AS MATERIALIZED (
    SELECT s.ord FROM unnest(stage) AS s JOIN objects AS o USING (bucket_id, key) ORDER BY o.bucket_id, o.key FOR UPDATE OF o
  )
  SELECT ${outcome('ord', OUTCOME.ABSENT)} FROM unnest(stage) WHERE ord NOT IN (SELECT ord FROM locked)`)

const MATCHES = `o.bucket_id = s.bucket_id AND o.key = s.key AND (s.condition IS NULL OR s.condition = '*' OR s.condition = o.etag)`
const OTHERS = `ARRAY(SELECT ${outcome('ord', OUTCOME.PRECONDITION_FAILED)} FROM unnest(stage) WHERE ord NOT IN (SELECT ord FROM won))`

/** Writes the rows whose locked object has the ETag asked for (If-Match). */
const REPLACE = `
  WITH won AS (
    UPDATE objects AS o SET ${overwrittenBy('s')} FROM unnest(stage) AS s WHERE ${MATCHES}
    RETURNING s.ord, new.bucket_id, new.size, new.modified_ms, new.content_id, old.content_id AS old_content, old.body AS old_body, old.size AS old_size
  ),
  usage AS (${noteUsage('won')})
  SELECT ${lostBy('won')}, ARRAY(SELECT ${outcome('ord', OUTCOME.MODIFIED, 'modified_ms')} FROM won WHERE modified_ms <> ${NOW_MS}), ${OTHERS}
  INTO lost, told, refused;
  ${REFUSED}`

const DELETE = `
  WITH won AS (
    DELETE FROM objects AS o USING unnest(stage) AS s WHERE ${MATCHES}
    RETURNING s.ord, o.bucket_id, o.content_id, o.body, o.size AS old_size, NULL::int8 AS size
  ),
  usage AS (${noteUsage('won')})
  SELECT ARRAY(SELECT ${lostContent('bucket_id', 'content_id', 'body')} FROM won WHERE body <> ${BODY_INLINE}), ${OTHERS} INTO lost, refused;
  ${REFUSED}`

/** Keeps what is still as a lifecycle rule has judged it. A row that was written since has another xmin. */
const keepUnchanged = (revision: string): string => `
  ${refuse(`SELECT ${outcome('ord', OUTCOME.PRECONDITION_FAILED)} FROM unnest(stage) AS s WHERE ${revision} IS DISTINCT FROM s.condition`)}
  FOR i IN 1 .. cardinality(stage) LOOP
    stage[i].condition := NULL;
  END LOOP;`
const KEEP_UNCHANGED = keepUnchanged(
  '(SELECT o.xmin::text FROM objects AS o WHERE o.bucket_id = s.bucket_id AND o.key = s.key)',
)
const noncurrentRevision = (version: string): string =>
  `(SELECT v.xmin::text FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.version_id ${version} AND v.key = s.key)`
const KEEP_UNCHANGED_VERSIONS = keepUnchanged(
  `CASE WHEN s.version_id IS NULL THEN ${noncurrentRevision('IS NULL')} ELSE ${noncurrentRevision('= s.version_id')} END`,
)

const PUT_VERSIONS = `
  IF is_suspended THEN
    WITH ${writeVersions('unnest(stage)')}
    SELECT ARRAY(SELECT ${lostContent('bucket_id', 'content_id', 'body')} FROM dropped_content), ARRAY(
      ${laterIn('written')}
      UNION ALL
      SELECT ${outcome('ord', OUTCOME.NULL_VERSION)} FROM (SELECT * FROM written WHERE version_id IS NULL) AS w JOIN unnest(stage) AS s USING (bucket_id, key)
    ) INTO lost, told;
  ELSE
    WITH ${addIdentifiedVersions('unnest(stage)')} SELECT ARRAY(${laterIn('written')}) INTO told;
  END IF;`

/** Saves the blobs of the rows that are still in the batch after the write. */
const STORED = `
  IF cardinality(groups) > 0 THEN
    INSERT INTO blobs (bucket_id, blob_id, pg_id, size, stripe_bytes, encrypted, refs)
    SELECT bucket_id, content_id, pg_id, size, stripe_bytes, encrypted, 1 FROM unnest(stage) WHERE body = ${BODY_BLOB} ORDER BY bucket_id, content_id;
    IF is_incomplete THEN
      ${reportMissing(`SELECT bucket_id, content_id, pg_id, missing FROM unnest(stage) WHERE body = ${BODY_BLOB}`)};
    END IF;
  END IF;`

/** What follows a write, for the rows that are left: their blobs, and what listeners are told. */
const WRITTEN = `${STORED}
  IF has_listeners THEN
    ${appendEvents(
      `(
      SELECT o.bucket_id, o.key, o.modified_ms, o.size, o.etag, o.version_id FROM unnest(stage) AS s JOIN objects AS o USING (bucket_id, key)
    )`,
      '= ANY (buckets)',
      'event',
    )};
  END IF;`

/** @param versionId of what was removed */
const deleted = (versionId: string): string =>
  tellOfDeleted(`SELECT bucket_id, key, ${versionId} AS version_id, ${NOW_MS} AS modified_ms FROM unnest(stage)`)

/** @param source a query for the columns bucket_id, key, version_id and modified_ms */
const tellOfDeleted = (source: string): string => `
  IF has_listeners THEN
    ${appendEvents(`(SELECT *, NULL::int8 AS size, NULL::text AS etag FROM (${source}) AS gone)`, '= ANY (buckets)', 'event')};
  END IF;`
const DELETED_KEY = deleted('NULL::uuid')
const DELETED_VERSION = deleted('version_id')
const MARKED = tellOfDeleted(`
  SELECT s.bucket_id, s.key, v.version_id, v.modified_ms FROM unnest(stage) AS s CROSS JOIN LATERAL (
    SELECT version_id, modified_ms FROM object_versions AS o WHERE o.bucket_id = s.bucket_id AND o.key = s.key ORDER BY sequence LIMIT 1
  ) AS v`)

const FINISH = `
  IF cardinality(lost) > 0 THEN
    ${dropReferences('SELECT * FROM unnest(lost)')};
  END IF;
  IF cardinality(acknowledged) > 0 THEN
    DELETE FROM commit_batches WHERE batch_id = ANY (acknowledged);
  END IF;
  modified_ms := ${NOW_MS};
  odd := odd || told;
  IF cardinality(odd) > 0 THEN
    SELECT array_agg(ord), array_agg(code), array_agg(coalesce(val, 0)) INTO ords, codes, vals FROM unnest(odd);
  END IF;
  INSERT INTO commit_batches (batch_id, created_ms, modified_ms, pid, backend_start_us, committed, ords, codes, vals)
  VALUES (batch, modified_ms, modified_ms, server_process, server_start_us, true, ords, codes, vals);`

const PROGRAMS = {
  put: [PUT, WRITTEN],
  create: [create(STAGED), WRITTEN],
  replace: [LOCK, REPLACE, WRITTEN],
  delete: [LOCK, DELETE, DELETED_KEY],
  expire: [LOCK, KEEP_UNCHANGED, DELETE, DELETED_KEY],
  // For imports. Listeners get no events, because nothing has changed for clients.
  adopt: [CLAIM_KEYS, create(ADOPTED), STORED],
  // For buckets with versions.
  putVersion: [LOCK_VERSIONS, PUT_VERSIONS, WRITTEN],
  putVersionIf: [LOCK_VERSIONS, CHECK_CONDITIONS, PUT_VERSIONS, WRITTEN],
  markDeleted: [LOCK_VERSIONS, MARK_DELETED, MARKED],
  markDeletedIf: [LOCK_VERSIONS, CHECK_CONDITIONS, MARK_DELETED, MARKED],
  removeVersion: [LOCK_VERSIONS, REMOVE_VERSIONS, DELETED_VERSION, PROMOTE_VERSIONS],
  /** Removes versions under governance retention, too. */
  removeGovernedVersion: [LOCK_VERSIONS, REMOVE_VERSIONS, DELETED_VERSION, PROMOTE_VERSIONS],
  adoptVersion: [LOCK_VERSIONS, ADOPT_VERSIONS, STORED],
  replicate: [LOCK_VERSIONS, RAISE_IMPORTED, ADD_REPLICAS, STORED, TELL_OF_REPLICAS],
  markExpired: [LOCK_VERSIONS, KEEP_UNCHANGED, MARK_DELETED, MARKED],
  removeExpired: [LOCK_VERSIONS, KEEP_UNCHANGED_VERSIONS, REMOVE_VERSIONS, DELETED_VERSION, PROMOTE_VERSIONS],
} satisfies Record<string, string[]>

export type ProgramName = keyof typeof PROGRAMS
export const hasVersions = (program: ProgramName): boolean => PROGRAMS[program][0] === LOCK_VERSIONS
export const removesVersions = (program: ProgramName): boolean => program.startsWith('remove')

/** Name of the prepared statement. */
export const COMMIT_BATCH = 'commit-batch'

/**
 * For a new connection of the writer. `stage` has the rows that are still in the batch; those that a step refuses leave
 * it. `lost` has the contents that lose a reference. A step writes what the answer must say of single rows into `told`,
 * and `odd` collects all of it.
 */
export const WRITER_SETUP = `
  SELECT FROM bucket_state LIMIT 0; -- fails now, and not at the first batch, if the database has not been migrated
  SET work_mem = '64MB'; SET plan_cache_mode = force_generic_plan; SET check_function_bodies = off;
  CREATE TYPE pg_temp.staged AS (ord int4, missing int8, condition text, ${STAGE_COLUMNS});
  CREATE TYPE pg_temp.outcome AS (ord int4, code int2, val int8);
  CREATE TYPE pg_temp.lost AS (bucket_id int8, content_id uuid, body int2);
  CREATE FUNCTION pg_temp.commit_batch(
    program text, event int2, buckets int8[], groups int8[], has_versions bool, is_incomplete bool,
    batch uuid, acknowledged uuid[], server_process int4, server_start_us int8, origins text, stage pg_temp.staged[],
    OUT modified_ms int8, OUT ords int4[], OUT codes int2[], OUT vals int8[]
  ) LANGUAGE plpgsql AS $function$
  #variable_conflict use_column
  DECLARE
    transaction_id xid8 := pg_current_xact_id();
    has_listeners bool;
    is_suspended bool;
    refused pg_temp.outcome[];
    told pg_temp.outcome[] := '{}';
    odd pg_temp.outcome[] := '{}';
    lost pg_temp.lost[] := '{}';
  BEGIN
    ${ADMIT}
    IF has_listeners AND origins <> '' THEN
      PERFORM set_config('${ORIGINS}', origins, true);
    END IF;
    CASE program
      ${Object.entries(PROGRAMS)
        .map(([name, steps]) => `WHEN '${name}' THEN ${steps.join('\n')}`)
        .join('\n')}
    END CASE;
    ${FINISH}
  END $function$;
  PREPARE "${COMMIT_BATCH}" AS SELECT * FROM pg_temp.commit_batch($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12)`

export interface BatchCall {
  program: ProgramName
  event: ObjectEvent['kind']
  buckets: Iterable<number>
  groups: Iterable<number>
  /** Some shards are missing. */
  isIncomplete: boolean
  origins: Origins
  batchId: string
  acknowledged: string[]
  backend: { pid: number; startUs: number }
}

const list = (values: Iterable<number | string>): string => `{${[...values].join()}}`

/** The parameters of COMMIT_BATCH, but for the last: a RowArray of the mutations. */
export const batchValues = ({
  program,
  event,
  buckets,
  groups,
  isIncomplete,
  origins,
  batchId,
  acknowledged,
  backend,
}: BatchCall): string[] =>
  [
    program,
    eventKind(event),
    list(buckets),
    list(groups),
    hasVersions(program),
    isIncomplete,
    batchId,
    list(acknowledged),
    backend.pid,
    backend.startUs,
    originsText(origins),
  ].map(String)

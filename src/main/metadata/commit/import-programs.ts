/**
 * The statements with which the group commit takes over objects of another store (docs/internals/bucket-imports.md).
 */
import type { ImportPhase } from '../features/import-model.ts'
import { INSERTED, MOVED_COLUMNS, stagedWith } from './object-row.ts'
import { OUTCOME } from './outcome.ts'
import { BODY_INLINE } from '../objects/records.ts'
import { outcome, refuse, REFUSED } from './steps.ts'
import { noteUsage } from './usage.ts'

/** The database stores the position of a phase in this list. */
export const IMPORT_PHASES: readonly ImportPhase[] = ['listing', 'copying', 'comparing', 'ended']
export const RUNNING = `phase < ${IMPORT_PHASES.indexOf('ended')}`

/**
 * Like STAGED, but the object keeps the time at which it was written to the other store. This time is in `condition`.
 */
export const ADOPTED = stagedWith({}, 'condition::int8')

/**
 * Settles the keys (rule `newer-wins`). Keys that were settled before are removed from the batch. A request that
 * deletes a key settles it first, and so waits for the row that is locked here. So either the copy is refused, or the
 * request finds the copy and deletes it.
 */
export const CLAIM_KEYS = `
  WITH claimed AS (
    INSERT INTO import_keys AS i (bucket_id, key, settled)
    SELECT bucket_id, key, true FROM unnest(stage) JOIN bucket_imports USING (bucket_id) WHERE ${RUNNING} ORDER BY bucket_id, key
    ON CONFLICT (bucket_id, key) DO UPDATE SET settled = true, failure = NULL WHERE NOT i.settled
    RETURNING bucket_id, key
  )
  SELECT ARRAY(
    SELECT ${outcome('ord', OUTCOME.PRECONDITION_FAILED)} FROM unnest(stage) WHERE (bucket_id, key) NOT IN (SELECT bucket_id, key FROM claimed)
  ) INTO refused;
  ${REFUSED}`

/** Expressions for columns that are null in a staged delete marker, but cannot be null in the table. */
export const OF_MARKER: Readonly<Record<string, string>> = {
  size: 'coalesce(size, 0)',
  body: `coalesce(body, ${BODY_INLINE})`,
  encrypted: 'coalesce(encrypted, false)',
  etag: `coalesce(etag, '')`,
  modified_ms: 'condition::int8',
}

export const SAME_VERSION =
  'v.bucket_id = s.bucket_id AND v.key = s.key AND v.version_id IS NOT DISTINCT FROM s.version_id'

/**
 * Adds each staged row as the oldest version of its key. The key is settled later, when all its versions are copied. An
 * interrupted attempt is repeated, so versions that are here already are removed from the batch.
 */
export const ADOPT_VERSIONS = `
  ${refuse(`
    SELECT ${outcome('ord', OUTCOME.PRECONDITION_FAILED)} FROM unnest(stage) AS s
    WHERE NOT EXISTS (SELECT FROM bucket_imports AS b WHERE b.bucket_id = s.bucket_id AND ${RUNNING})
      OR EXISTS (SELECT FROM import_keys AS i WHERE i.bucket_id = s.bucket_id AND i.key = s.key AND i.settled)
      OR EXISTS (SELECT FROM objects AS v WHERE ${SAME_VERSION}) OR EXISTS (SELECT FROM object_versions AS v WHERE ${SAME_VERSION})`)}
  WITH placed AS MATERIALIZED (
    SELECT s.*, (SELECT max(v.sequence) FROM object_versions AS v WHERE v.bucket_id = s.bucket_id AND v.key = s.key) AS oldest,
      EXISTS (SELECT FROM objects AS o WHERE o.bucket_id = s.bucket_id AND o.key = s.key) AS has_current
    FROM unnest(stage) AS s
  ),
  current_ones AS (
    INSERT INTO objects (${INSERTED}) SELECT ${ADOPTED} FROM placed WHERE oldest IS NULL AND NOT has_current AND content_id IS NOT NULL ORDER BY bucket_id, key
  ),
  older_ones AS (
    INSERT INTO object_versions (bucket_id, key, sequence, delete_marker, ${MOVED_COLUMNS.join(', ')})
    SELECT bucket_id, key, coalesce(oldest, -1) + 1, content_id IS NULL, ${MOVED_COLUMNS.map((name) => OF_MARKER[name] ?? name).join(', ')}
    FROM placed WHERE oldest IS NOT NULL OR has_current OR content_id IS NULL
  )
  ${noteUsage('(SELECT bucket_id, size, NULL::int8 AS old_size FROM placed WHERE content_id IS NOT NULL) AS added')};`

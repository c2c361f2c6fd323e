/**
 * Reads the SQL of the group commit from sql/. Begin with sql/commit-batch.sql.
 *
 * A line `-- name: put` begins a piece, and `{{put}}` stands for that piece in any of the files. A placeholder in
 * capitals stands for one of the VALUES below, which other code needs too. Placeholders have no arguments and no logic.
 * A comment has a line of its own, and is not sent to Postgres.
 */
import { readFileSync } from 'node:fs'
import { replicationListener } from '../../../shared/s3/replication.ts'
import { appendEventsOfListeners, ORIGINS } from '../features/events.ts'
import { RUNNING } from '../features/import-phases.ts'
import { BODY_BLOB, BODY_INLINE, BODY_PARTS, WRITTEN_PART_COLUMNS } from '../objects/records.ts'
import { contentFrom, contentWith, INSERTED, MOVED_COLUMNS, STAGE_COLUMNS } from './object-row.ts'
import { OUTCOME } from './outcome.ts'
import { BLOB_COLUMNS, dropReferences, NOW_MS, reportMissing } from './references.ts'
import { NOTE_USAGE } from './usage.ts'
import { MUST_BE_ABSENT, VERSIONING } from './versioning.ts'

type Values = Readonly<Record<string, string | number>>

/** Returns the SQL piece with this name, with all its placeholders replaced. */
export function sql(name: string): string {
  const text = VALUES[name] ?? PIECES.get(name)
  if (text === undefined) throw new Error(`the SQL of the group commit has no piece or value ${name}`)
  return String(text).replace(/\{\{(.*?)\}\}/g, (_, inner: string) => sql(inner))
}

const VALUES: Values = {
  // Constants that both the TypeScript code and the SQL use.
  ...prefixed('OUTCOME', OUTCOME),
  ...prefixed('VERSIONING', VERSIONING),
  BLOB_COLUMNS,
  BODY_BLOB,
  BODY_INLINE,
  BODY_PARTS,
  PART_COLUMNS: WRITTEN_PART_COLUMNS,
  MUST_BE_ABSENT,
  ORIGINS,
  NOW_MS,
  IMPORT_IS_RUNNING: RUNNING,
  REPLICATION_LISTENERS: replicationListener('%'),

  // Lists of the columns of an object (object-row.ts). Some lists leave out `modified_ms`; the statement that uses such
  // a list appends that column itself.
  STAGE_COLUMNS,
  INSERTED,
  STAGED: `bucket_id, key, ${contentWith({})}`,
  NEW_VERSION: `bucket_id, key, ${contentWith({
    version_id: '{{new_version_id}}',
    retention_mode: '{{new_retention_mode}}',
    retain_until_ms: '{{new_retain_until_ms}}',
  })}`,
  /** A delete marker arrives with NULL in these columns. The table does not allow that, so defaults are filled in. */
  VERSION_OR_MARKER: contentWith({
    size: 'coalesce(size, 0)',
    body: 'coalesce(body, {{BODY_INLINE}})',
    encrypted: 'coalesce(encrypted, false)',
    etag: "coalesce(etag, '')",
  }),
  SET_FROM_EXCLUDED: contentFrom('excluded'),
  SET_FROM_S: contentFrom('s'),
  MOVED_COLUMNS: MOVED_COLUMNS.join(', '),
  OLD_COLUMNS: MOVED_COLUMNS.map((name) => `old.${name} AS old_${name}`).join(', '),
  OLD_VALUES: MOVED_COLUMNS.map((name) => `r.old_${name}`).join(', '),

  // Statements that other transactions run, too.
  NOTE_USAGE,
  APPEND_EVENTS: appendEventsOfListeners('= ANY (buckets)', 'event'),
  DROP_LOST_REFERENCES: dropReferences('SELECT * FROM unnest(all_lost)'),
  REPORT_MISSING_SHARDS: reportMissing(
    'SELECT bucket_id, content_id, pg_id, missing FROM unnest(stage) WHERE body = {{BODY_BLOB}}',
  ),
}

const PIECES = readPieces([
  'commit-batch',
  'copy-batch',
  'objects',
  'versions',
  'imports',
  'replicas',
  'events',
  'uploads',
  'copies',
  'tags',
])

function readPieces(files: readonly string[]): Map<string, string> {
  const pieces = new Map<string, string>()
  for (const file of files) {
    const text = readFileSync(new URL(`sql/${file}.sql`, import.meta.url), 'utf8')
    for (const piece of text.split(/^-- name: /m).slice(1)) {
      const [name, ...lines] = piece.trim().split(/\r?\n/) as [string, ...string[]]
      if (pieces.has(name)) throw new Error(`the SQL of the group commit has two pieces ${name}`)
      pieces.set(name, lines.filter((line) => !line.trimStart().startsWith('--')).join('\n'))
    }
  }
  return pieces
}

function prefixed(prefix: string, values: Values): Values {
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [`${prefix}.${name}`, value]))
}

/**
 * The tables whose rows move with their bucket to another database (bucket-moves.ts). Rows are copied as JSON, so a new
 * column needs no change here. A new table with rows of buckets needs a line in TABLES or WHOLE_TABLES.
 */
import type { MovedTable } from '../contract.ts'

/** Tables that are copied while clients write, with the columns that name a row within its bucket. */
export const TABLES: Readonly<Record<MovedTable, Readonly<Record<string, string>>>> = {
  manifests: { upload_id: 'uuid' },
  parts: { upload_id: 'uuid', part_number: 'int4' },
  objects: { key: 'text' },
  object_versions: { key: 'text', sequence: 'int8' },
  uploads: { upload_id: 'uuid' },
  completed_uploads: { upload_id: 'uuid' },
  renames: { token: 'text' },
  removed_replicas: { version_id: 'uuid', key: 'text' },
}
/**
 * The column that identifies a row of `blobs` within its bucket. Blobs are not in TABLES, because a move copies them
 * together with their bytes, and afterwards only updates their number of references.
 */
export const BLOBS = { blob_id: 'uuid' }
/**
 * Tables with few rows for each bucket. They are copied while the writers wait. A bucket moves only after its import
 * has ended, so `import_keys` is not copied. `import_differences` is not copied either, because it can be too large.
 */
export const WHOLE_TABLES = [
  'events',
  'lifecycle_passes',
  'transition_passes',
  'inventories',
  'bucket_imports',
] as const
/** Columns of `bucket_state` that move with the bucket. */
export const STATE = [
  'created_ms',
  'versioning',
  'object_lock',
  'deleting',
  'deleted',
  'listeners',
  'default_retention_mode',
  'default_retention_days',
  'default_retention_years',
]

/** Returns typed SQL parameters for the columns, numbered from `from`. */
export const placeholders = (columns: Readonly<Record<string, string>>, from: number): string =>
  Object.values(columns)
    .map((type, i) => `$${from + i}::${type}`)
    .join(', ')
/** An SQL condition: the rows `a` and `b` have the same bucket and key columns. */
export const joined = (columns: Readonly<Record<string, string>>, a: string, b: string): string =>
  ['bucket_id', ...Object.keys(columns)].map((name) => `${a}.${name} = ${b}.${name}`).join(' AND ')

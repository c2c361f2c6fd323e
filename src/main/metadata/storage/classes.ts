/** The storage classes that operators have defined. */
import type { ClassLayout, DriveKind, StorageClass } from '../../../shared/s3/storage-classes.ts'
import { STANDARD, STORAGE_CLASSES } from '../../../shared/s3/storage-classes.ts'
import { SYSTEM_BUCKET, type NodeId } from '../../../shared/ids.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'
import type { ClassSpace, ClassTable } from '../contract.ts'
import { KIND } from '../region/drives.ts'

/** SQL for the class of a placement group. */
export const CLASS_OF_GROUP = `coalesce(storage_class, '${STANDARD}')`

type Row = [
  name: string,
  kind: DriveKind | null,
  k: number | null,
  m: number,
  smallOnSsd: boolean,
  sinceMs: number,
  definedMs: number,
]

const hasMemberThatIsNot = (kind: DriveKind): string => `c.kind = '${kind}' AND EXISTS (
  SELECT FROM unnest(members) AS member WHERE member IN (SELECT drive_id FROM drives WHERE ${KIND} <> '${kind}'))`

/** The backups of the metadata are no objects. `differs` says the same as `isStray` and `hasOtherCode` in placement/class-aim.ts. */
const SPACE = `
  SELECT name, sum(bytes)::int8, sum(bytes::float8 * (k + m) / k)::int8,
    coalesce(sum(bytes) FILTER (WHERE differs AND is_old), 0)::int8,
    coalesce(sum(bytes) FILTER (WHERE differs AND NOT is_old), 0)::int8
  FROM (
    SELECT ${CLASS_OF_GROUP} AS name, bytes, g.k, g.m, opened_ms < c.since_ms AS is_old,
      CASE WHEN full_copies THEN g.m < c.m ELSE (g.k, g.m) <> (c.k, c.m) END
        OR NOT (full_copies AND c.small_on_ssd) AND (${hasMemberThatIsNot('ssd')} OR ${hasMemberThatIsNot('hdd')})
        AS differs
    FROM placement_groups AS g JOIN (
        SELECT pg_id, bytes - coalesce(backups, 0) AS bytes FROM placement_group_sizes LEFT JOIN (
          SELECT pg_id, sum(size)::int8 AS backups FROM blobs WHERE bucket_id = ${SYSTEM_BUCKET} GROUP BY pg_id
        ) AS own USING (pg_id)
      ) AS sizes ON pg_id = id
      LEFT JOIN unnest($1::text[], $2::text[], $3::int2[], $4::int2[], $5::bool[], $6::int8[])
        AS c (name, kind, k, m, small_on_ssd, since_ms) ON c.name = ${CLASS_OF_GROUP}
    WHERE bytes > 1
  ) AS sized GROUP BY name`

export class Classes implements ClassTable {
  readonly #pool: Pool
  readonly #background: Pool

  constructor(pool: Pool, background: Pool) {
    this.#pool = pool
    this.#background = background
  }

  async list(): Promise<StorageClass[]> {
    const rows = await this.#pool.query<Row>(
      `SELECT name, kind, k, m, small_on_ssd, since_ms, defined_ms FROM storage_classes
       ORDER BY array_position($1::text[], name)`,
      [STORAGE_CLASSES],
    )
    return rows.map(([name, kind, k, m, smallOnSsd, sinceMs, definedMs]) => ({
      name,
      kind,
      code: k === null ? null : { k, m },
      smallOnSsd,
      sinceMs,
      definedMs,
    }))
  }

  async set(name: string, { kind, code, smallOnSsd }: ClassLayout, rewrite: boolean | null): Promise<void> {
    await this.#pool.query(
      `INSERT INTO storage_classes AS c (name, kind, k, m, small_on_ssd, since_ms, defined_ms)
       VALUES ($1, $2, $3, $4, $5, CASE WHEN $6::bool THEN 0 ELSE ${CLOCK_MS} END, ${CLOCK_MS})
       ON CONFLICT (name) DO UPDATE SET kind = $2, k = $3, m = $4, small_on_ssd = $5,
         since_ms = CASE WHEN $6::bool IS NULL AND (c.kind, c.k, c.m) IS NOT DISTINCT FROM ($2, $3, $4)
           THEN c.since_ms ELSE excluded.since_ms END`,
      [name, kind, code?.k ?? null, code?.m ?? null, smallOnSsd, rewrite],
    )
  }

  async remove(name: string): Promise<void> {
    await this.#pool.query('DELETE FROM storage_classes WHERE name = $1', [name])
  }

  async earlierNodes(): Promise<NodeId[]> {
    const rows = await this.#pool.query<[NodeId]>(
      `SELECT node_id FROM nodes WHERE process_id IS NOT NULL AND lease_until_ms >= ${CLOCK_MS}
         AND classes_process_id IS DISTINCT FROM process_id ORDER BY node_id`,
    )
    return rows.map(([nodeId]) => nodeId)
  }

  async space(classes: readonly Omit<StorageClass, 'definedMs'>[]): Promise<ClassSpace[]> {
    const rows = await this.#background.query<[string, number, number, number, number]>(SPACE, [
      classes.map(({ name }) => name),
      classes.map(({ kind }) => kind),
      classes.map(({ code }) => code?.k ?? null),
      classes.map(({ code }) => code?.m ?? null),
      classes.map(({ smallOnSsd }) => smallOnSsd),
      classes.map(({ sinceMs }) => sinceMs),
    ])
    return rows.map(([name, objectBytes, storedBytes, oldBytes, movingBytes]) => ({
      name,
      objectBytes,
      storedBytes,
      oldBytes,
      movingBytes,
    }))
  }
}

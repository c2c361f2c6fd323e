/** Stores the state of a check of the whole region: its pieces of work, the position of each, and the findings. */
import { randomUUID } from 'node:crypto'
import type { BlobId, BucketId, DriveId } from '../../../shared/ids.ts'
import { bucketAccounts } from '../objects/accounts.ts'
import type {
  AffectedVersion,
  BucketAccounts,
  CheckOptions,
  CheckPiece,
  CheckTable,
  Finding,
  FindingKind,
  NamedFinding,
  RegionCheck,
} from '../contract.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'
import type { Transactions } from '../commit/transaction.ts'

/** At most about this many findings are stored. Further ones are only counted. Leftovers never keep a problem out. */
const FINDINGS_KEPT = 100_000
/** How many affected versions a finding names. */
const VERSIONS_NAMED = 100

const LEFTOVER: FindingKind = 'orphan'
const IS_BEGUN_DRIVE = `drive_id IS NOT NULL AND place <> ''`
/** SQL for the number of leftovers that the rows of `check_pieces` have counted. */
const LEFTOVERS = `coalesce(sum(CASE WHEN ${IS_BEGUN_DRIVE} THEN (place::json->>'leftovers')::int8 END), 0)`

const PIECE = 'name, drive_id, bucket_id, place, done, whole, found, ended'
type PieceRow = [
  name: string,
  driveId: DriveId | null,
  bucketId: BucketId | null,
  place: string,
  done: number,
  whole: number,
  found: number,
  ended: boolean,
]
const pieceOf = ([name, driveId, bucketId, place, done, whole, found, ended]: PieceRow): CheckPiece => ({
  name,
  driveId,
  bucketId,
  place,
  done,
  whole,
  found,
  ended,
})

/** The name of the piece (unit of work) that checks the placement groups. It finishes last, which ends the check. */
export const REST = 'groups'

export class Checks implements CheckTable {
  readonly #pool: Pool
  readonly #transactions: Transactions
  /** For statements that read whole tables. */
  readonly #wholeTables: Pool

  constructor(pool: Pool, transactions: Transactions, long: Pool) {
    this.#pool = pool
    this.#transactions = transactions
    this.#wholeTables = long
  }

  begin({ repairs, deep, bucketId }: CheckOptions): Promise<boolean> {
    return this.#transactions.run(async (session) => {
      const begun = await session.query(
        `INSERT INTO checks AS c (check_id, begun_ms, repairs, deep, bucket_id) VALUES ($1, ${CLOCK_MS}, $2, $3, $4)
         ON CONFLICT (singleton)
         DO UPDATE SET check_id = excluded.check_id, begun_ms = excluded.begun_ms, ended_ms = NULL,
           repairs = excluded.repairs, deep = excluded.deep, bucket_id = excluded.bucket_id
         WHERE c.ended_ms IS NOT NULL RETURNING check_id`,
        [randomUUID(), repairs, deep, bucketId],
      )
      if (begun.length === 0) return false
      await session.query('DELETE FROM check_pieces')
      await session.query('DELETE FROM check_findings')
      await session.query(
        `INSERT INTO check_pieces (name, drive_id, bucket_id, whole)
         SELECT 'drive ' || drive_id, drive_id, NULL, 0 FROM drives WHERE state = 0
         UNION ALL SELECT 'bucket ' || b.bucket_id, NULL, b.bucket_id, u.objects + coalesce(c.objects, 0)
         FROM bucket_state AS b JOIN bucket_usage AS u USING (bucket_id)
           LEFT JOIN (SELECT bucket_id, sum(objects) AS objects FROM usage_changes GROUP BY 1) AS c USING (bucket_id)
           WHERE NOT b.deleted AND ($1::int8 IS NULL OR b.bucket_id = $1)
         UNION ALL SELECT '${REST}', NULL, NULL, 0`,
        [bucketId],
      )
      return true
    })
  }

  async current(): Promise<RegionCheck | null> {
    const [row] = await this.#pool.query<[string, boolean, boolean, number, boolean, boolean, BucketId | null]>(
      `SELECT check_id, ended_ms IS NOT NULL, EXISTS (SELECT FROM check_pieces WHERE name = '${REST}' AND NOT ended),
         coalesce(ended_ms, ${CLOCK_MS}) - begun_ms, repairs, deep, bucket_id FROM checks`,
    )
    if (row === undefined) return null
    const [id, ended, piecesLeft, elapsedMs, repairs, deep, bucketId] = row
    return {
      id,
      ended,
      cancelled: ended && piecesLeft,
      elapsedMs,
      repairs,
      deep,
      bucketId,
      done: 0,
      whole: 0,
      found: 0,
      leftovers: 0,
    }
  }

  async progress(): Promise<RegionCheck | null> {
    const check = await this.current()
    // A drive whose check has not begun counts as much as the average of the others. Nodes of earlier releases do not
    // count their leftovers, so the stored ones are counted too.
    const [row] = await this.#pool.query<[number, number, number, number]>(
      `WITH drive AS (SELECT coalesce(avg(greatest(done, whole)), 0) AS usual FROM check_pieces WHERE ${IS_BEGUN_DRIVE})
       SELECT coalesce(sum(done), 0)::int8,
         coalesce(sum(
           CASE WHEN ended THEN done WHEN drive_id IS NOT NULL AND place = '' THEN usual ELSE greatest(done, whole) END
         ), 0)::int8,
         coalesce(sum(found), 0)::int8,
         greatest(${LEFTOVERS}, (SELECT count(*) FROM check_findings WHERE kind = '${LEFTOVER}'))::int8
       FROM check_pieces, drive`,
    )
    const [done, whole, found, leftovers] = row!
    return check === null ? null : { ...check, done, whole, found, leftovers }
  }

  async cancel(): Promise<void> {
    await this.#pool.query(`UPDATE checks SET ended_ms = ${CLOCK_MS} WHERE ended_ms IS NULL`)
  }

  async ofDrives(driveIds: readonly DriveId[]): Promise<CheckPiece[]> {
    return (
      await this.#pool.query<PieceRow>(`SELECT ${PIECE} FROM check_pieces WHERE NOT ended AND name = ANY($1::text[])`, [
        driveIds.map(pieceName),
      ])
    ).map(pieceOf)
  }

  async openDrives(): Promise<CheckPiece[]> {
    return (
      await this.#pool.query<PieceRow>(`SELECT ${PIECE} FROM check_pieces WHERE NOT ended AND drive_id IS NOT NULL`)
    ).map(pieceOf)
  }

  async take(leaseMs: number): Promise<CheckPiece | null> {
    const [row] = await this.#pool.query<PieceRow>(
      `UPDATE check_pieces SET taken_until_ms = ${CLOCK_MS} + $1 WHERE name = (
         SELECT name FROM check_pieces WHERE NOT ended AND drive_id IS NULL AND taken_until_ms < ${CLOCK_MS}
         ORDER BY name LIMIT 1 FOR UPDATE SKIP LOCKED
       ) RETURNING ${PIECE}`,
      [leaseMs],
    )
    return row === undefined ? null : pieceOf(row)
  }

  async keep(name: string, leaseMs: number): Promise<void> {
    await this.#pool.query(`UPDATE check_pieces SET taken_until_ms = ${CLOCK_MS} + $2 WHERE name = $1`, [name, leaseMs])
  }

  async note(
    checkId: string,
    { name, place, done, whole, found, ended }: CheckPiece,
    findings: readonly Finding[],
  ): Promise<void> {
    await this.#pool.query(
      `WITH piece AS (
         UPDATE check_pieces SET place = $3, done = $4, whole = $5, found = $6, ended = $7
         WHERE name = $2 AND EXISTS (SELECT FROM checks WHERE check_id = $1) RETURNING name
       )
       INSERT INTO check_findings (kind, name, bucket_id, blob_id, text)
       SELECT f.*
       FROM piece,
         unnest(
           $8::text[], $9::text[], $10::int8[], $11::uuid[], $12::text[]
         ) AS f (kind, name, bucket_id, blob_id, text)
       WHERE ${FINDINGS_KEPT} > CASE WHEN f.kind = '${LEFTOVER}' THEN (SELECT sum(found) FROM check_pieces)
         ELSE (SELECT sum(found) - ${LEFTOVERS} FROM check_pieces) END
       ON CONFLICT DO NOTHING`,
      [
        checkId,
        name,
        place,
        done,
        whole,
        found,
        ended,
        findings.map((one) => one.kind),
        findings.map((one) => one.name),
        findings.map((one) => one.bucketId),
        findings.map((one) => one.blobId),
        findings.map((one) => one.text),
      ],
    )
  }

  async finish(checkId: string): Promise<boolean> {
    const rows = await this.#pool.query(
      `WITH rest AS (
         UPDATE check_pieces SET ended = true
         WHERE name = '${REST}' AND NOT EXISTS (SELECT FROM check_pieces WHERE NOT ended AND name <> '${REST}')
         RETURNING name
       )
       UPDATE checks SET ended_ms = ${CLOCK_MS} FROM rest WHERE check_id = $1 AND ended_ms IS NULL RETURNING check_id`,
      [checkId],
    )
    return rows.length === 1
  }

  accounts(bucketId: BucketId, repairs: boolean): Promise<BucketAccounts> {
    return bucketAccounts(this.#wholeTables, bucketId, repairs)
  }

  /**
   * To find the keys for each finding, this reads all objects of its bucket: no index leads from a blob to an object.
   */
  async findings(limit: number): Promise<NamedFinding[]> {
    const rows = await this.#wholeTables.query<[FindingKind, string, BucketId | null, BlobId | null, string, string]>(
      `WITH blobs_found AS (
         SELECT bucket_id, blob_id FROM check_findings WHERE blob_id IS NOT NULL AND kind <> '${LEFTOVER}'
       ), contents AS MATERIALIZED (
         SELECT bucket_id, blob_id, blob_id AS content_id FROM blobs_found
         UNION SELECT p.bucket_id, p.blob_id, p.upload_id FROM blobs_found JOIN parts AS p USING (bucket_id, blob_id)
       ), affected AS (
         SELECT *, row_number() OVER (PARTITION BY bucket_id, blob_id ORDER BY key, sequence DESC NULLS FIRST) AS rank
         FROM (
           SELECT c.bucket_id, c.blob_id, o.key, o.version_id, NULL::int8 AS sequence
           FROM contents AS c JOIN objects AS o USING (bucket_id, content_id)
           UNION ALL SELECT c.bucket_id, c.blob_id, o.key, o.version_id, o.sequence
           FROM contents AS c JOIN object_versions AS o USING (bucket_id, content_id)
         ) AS named
       ), keys AS (
         SELECT bucket_id, blob_id, min(key) AS key, json_agg(
           json_build_object('key', key, 'versionId', replace(version_id::text, '-', ''), 'isCurrent', sequence IS NULL)
           ORDER BY rank
         ) AS versions
         FROM affected WHERE rank <= ${VERSIONS_NAMED} GROUP BY 1, 2
       )
       SELECT f.kind, f.name, f.bucket_id, f.blob_id, f.text, coalesce(k.versions::text, '[]')
       FROM check_findings AS f LEFT JOIN keys AS k USING (bucket_id, blob_id)
       ORDER BY f.kind = '${LEFTOVER}', f.bucket_id NULLS FIRST, k.key NULLS LAST, f.blob_id, f.kind, f.name LIMIT $1`,
      [limit],
    )
    return rows.map(([kind, name, bucketId, blobId, text, json]) => {
      const versions = JSON.parse(json) as AffectedVersion[]
      const key = versions[0]?.key ?? null
      return { kind, name, bucketId, blobId, text, key, versions, isLeftover: kind === LEFTOVER }
    })
  }
}

export const pieceName = (driveId: DriveId): string =>
  `drive ${driveId.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')}`

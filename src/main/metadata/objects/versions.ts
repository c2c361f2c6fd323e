/**
 * Reads versions by their ids, and changes their tags, ACLs and locks. The current version is a row of `objects`. All
 * other versions are rows of `object_versions`.
 */
import { AnvilError, isDeleteMarker, noSuchVersion } from '../../../shared/errors.ts'
import type { ObjectAcl } from '../../../shared/s3/acl.ts'
import type { ReplicationOutcome } from '../../../shared/s3/replication.ts'
import type { BlobId, BucketId, VersionId } from '../../../shared/ids.ts'
import type { DataRow } from '../../postgres/wire/binary-rows.ts'
import { lockBucket } from './buckets.ts'
import type {
  DeleteMarker,
  ObjectHead,
  ObjectRecord,
  ReplicaUpdate,
  Retention,
  VersionListRequest,
  VersionName,
  VersionPage,
  VersionTable,
} from '../contract.ts'
import { isStorable } from './keys.ts'
import { HEAD, headOf, objectOf, RETENTION_MODES, WHOLE } from '../commit/object-row.ts'
import { refusal } from './objects.ts'
import { isRefused, OUTCOME } from '../commit/outcome.ts'
import type { Pool } from '../../postgres/pool.ts'
import { tagsColumn } from './records.ts'
import { applyUpdate } from './replica-updates.ts'
import { NOW_MS } from '../commit/references.ts'
import type { Session } from '../../postgres/session.ts'
import type { Submitter } from '../commit/submitter.ts'
import type { Lane, Transactions } from '../commit/transaction.ts'
import { listVersions } from './version-listing.ts'
import { LOCK_KEY, LOCK_KEYS } from '../commit/versioning.ts'

type Name = [bucketId: BucketId, key: string, versionId: VersionId | null]

export class Versions implements VersionTable {
  readonly #pool: Pool
  readonly #transactions: Transactions
  readonly #submitter: Submitter

  constructor({ pool, transactions }: Lane, submitter: Submitter) {
    this.#submitter = submitter
    this.#pool = pool
    this.#transactions = transactions
  }

  get(...name: Name): Promise<ObjectRecord | DeleteMarker | null> {
    return this.#find(name, 'get-version', WHOLE, objectOf)
  }

  head(...name: Name): Promise<ObjectHead | DeleteMarker | null> {
    return this.#find(name, 'head-version', HEAD, headOf)
  }

  async #find<Row extends { content_id: string | null; version_id: string | null; modified_ms: number }, Found>(
    [bucketId, key, versionId]: Name,
    statement: string,
    selection: { columns: string; read(row: DataRow): Row },
    of: (bucketId: BucketId, row: Row) => Found,
  ): Promise<Found | DeleteMarker | null> {
    if (!isStorable(key)) return null
    const [row] = await this.#pool.objects(
      selection,
      selectVersion(() => selection.columns, versionId),
      versionId === null ? [bucketId, key] : [bucketId, key, versionId],
      versionId === null ? `${statement}-null` : statement,
    )
    if (row === undefined) return null
    // Only delete markers have no content.
    return row.content_id === null ? markerOf(row.version_id as VersionId | null, row.modified_ms) : of(bucketId, row)
  }

  async marker(bucketId: BucketId, key: string): Promise<DeleteMarker | null> {
    if (!isStorable(key)) return null
    const [newest] = await this.#pool.query<[VersionId | null, number, boolean]>(
      `SELECT version_id, modified_ms, delete_marker FROM object_versions
       WHERE bucket_id = $1 AND key = $2 AND NOT EXISTS (SELECT FROM objects WHERE bucket_id = $1 AND key = $2)
       ORDER BY sequence LIMIT 1`,
      [bucketId, key],
      'newest-marker',
    )
    return newest?.[2] === true ? markerOf(newest[0], newest[1]) : null
  }

  /** Whether any version of the key, current or not, is stored in the blob `contentId`. */
  async hasContent(bucketId: BucketId, key: string, contentId: BlobId): Promise<boolean> {
    const of = (table: string): string =>
      `EXISTS (SELECT FROM ${table} WHERE bucket_id = $1 AND key = $2 AND content_id = $3)`
    const [row] = await this.#pool.query<[boolean]>(`SELECT ${of('objects')} OR ${of('object_versions')}`, [
      bucketId,
      key,
      contentId,
    ])
    return row![0]
  }

  list(request: VersionListRequest): Promise<VersionPage> {
    return listVersions(this.#pool, request)
  }

  async setTags(
    bucketId: BucketId,
    key: string,
    versionId: NamedVersion,
    tags: Record<string, string>,
  ): Promise<VersionId | null> {
    if (!isStorable(key)) throw refusal(OUTCOME.ABSENT, {})
    // A bucket without versions has only the `null` version.
    const needsVersions = versionId !== undefined && versionId !== null
    const result = await this.#submitter.submit(
      bucketId,
      (hasVersions) =>
        needsVersions && !hasVersions
          ? null
          : {
              program: hasVersions ? 'setVersionTags' : 'setTags',
              condition: hasVersions && versionId === undefined ? 'current' : null,
              event: 'tags',
              bucketId,
              key,
              record: null,
              columns: { tags: tagsColumn(tags) },
              versionId: versionId ?? null,
              missing: null,
            },
      needsVersions,
    )
    if (result.code === OUTCOME.ABSENT && versionId !== undefined && (needsVersions || result.hasVersions))
      throw noSuchVersion(key, versionId)
    if (result.code === OUTCOME.DELETE_MARKER) throw isDeleteMarker(versionId ?? null, result.modifiedMs)
    if (isRefused(result.code)) throw refusal(result.code, {})
    return versionId ?? result.versionId
  }

  setAcl(
    bucketId: BucketId,
    key: string,
    versionId: NamedVersion,
    acl: ObjectAcl | undefined,
  ): Promise<VersionId | null> {
    return this.#change([bucketId, key, versionId], {
      wanted: '$1::jsonb AS new_acl',
      values: [JSON.stringify(acl === undefined ? {} : { a: acl })],
      assignments: `attributes = nullif((coalesce(attributes, '{}')::jsonb - 'a' || new_acl)::text, '{}')`,
    })
  }

  async setReplication(
    bucketId: BucketId,
    versions: readonly VersionName[],
    destination: string,
    outcome: ReplicationOutcome,
  ): Promise<void> {
    const keys = versions.map(({ key }) => key)
    await this.#transactions.run(async (session) => {
      await lockBucket(session, bucketId)
      await session.query(LOCK_KEYS, [bucketId, keys], 'lock-many-versions')
      const values = [bucketId, keys, versions.map(({ versionId }) => versionId), destination, outcome]
      await session.query(noteOutcome('objects'), values, 'note-replication')
      await session.query(noteOutcome('object_versions'), values, 'note-older-replication')
    })
  }

  setRetention(
    bucketId: BucketId,
    key: string,
    versionId: NamedVersion,
    retention: Retention | null,
    bypassGovernance: boolean,
  ): Promise<VersionId | null> {
    return this.#change([bucketId, key, versionId], {
      wanted: '$1::int2 AS mode, $2::int8 AS until_ms, $3::bool AS bypass',
      values: [
        retention === null ? null : RETENTION_MODES.indexOf(retention.mode),
        retention?.untilMs ?? null,
        bypassGovernance,
      ],
      assignments: 'retention_mode = mode, retain_until_ms = until_ms',
      lock: MAY_CHANGE_RETENTION,
    })
  }

  setLegalHold(
    bucketId: BucketId,
    key: string,
    versionId: NamedVersion,
    legalHold: boolean,
  ): Promise<VersionId | null> {
    return this.#change([bucketId, key, versionId], {
      wanted: '$1::bool AS hold',
      values: [legalHold || null],
      assignments: 'legal_hold = hold',
      lock: 'true',
    })
  }

  async updateReplica(update: ReplicaUpdate): Promise<void> {
    const { bucketId, key, versionId, retention, legalHold } = update
    if (!isStorable(key)) throw noSuchVersion(key, versionId)
    const isComplete = await this.#transactions.run(async (session) => {
      const { objectLock } = await lockBucket(session, bucketId)
      if (!objectLock && (retention !== null || legalHold))
        throw new AnvilError('InvalidRequest', 'Bucket is missing Object Lock Configuration')
      await session.query(LOCK_KEY, [bucketId, key], 'lock-versions')
      return applyUpdate(session, update, (await findVersion(session, bucketId, key, versionId)).sequence)
    })
    if (!isComplete) throw refusal(OUTCOME.LOCKED, {})
  }

  /** Changes a version's row, but not its content. Waits for writers that hold the row's lock. */
  #change(
    [bucketId, key, versionId]: [BucketId, string, NamedVersion],
    { wanted, values, assignments, lock }: Change,
  ): Promise<VersionId | null> {
    if (!isStorable(key)) return Promise.reject(refusal(OUTCOME.ABSENT, {}))
    return this.#transactions.run(async (session) => {
      const { hasVersions, objectLock } = await lockBucket(session, bucketId)
      if (lock !== undefined && !objectLock)
        throw new AnvilError('InvalidRequest', 'Bucket is missing Object Lock Configuration')
      if (hasVersions) await session.query(LOCK_KEY, [bucketId, key], 'lock-versions')
      else if (versionId !== undefined && versionId !== null) throw noSuchVersion(key, versionId)
      const place = hasVersions
        ? await findVersion(session, bucketId, key, versionId)
        : { sequence: null, versionId: null }
      const [table, ofSequence] =
        place.sequence === null ? ['objects', ''] : ['object_versions', `AND v.sequence = ${place.sequence}`]
      const changed = await session.query(
        `UPDATE ${table} AS v SET ${assignments} FROM (SELECT ${wanted}) AS wanted
         WHERE v.bucket_id = $${values.length + 1} AND v.key = $${values.length + 2} ${ofSequence} AND ${lock ?? 'true'}
         RETURNING true`,
        [...values, bucketId, key],
      )
      if (changed.length === 0) throw refusal(lock === undefined ? OUTCOME.ABSENT : OUTCOME.LOCKED, {})
      return place.versionId
    })
  }
}

/** A version id. undefined names the current version, and null names the `null` version. */
type NamedVersion = VersionId | null | undefined

interface Change {
  /** An SQL select list that gives names to the parameters in `values`. `assignments` and `lock` use these names. */
  wanted: string
  values: unknown[]
  assignments: string
  /** Set only for changes of Object Lock: an SQL condition that is true if the row allows the change. */
  lock?: string
}

/**
 * SQL that saves the replication outcome $5 for destination $4. $1 is the bucket, $2 the keys, $3 their version ids.
 */
const noteOutcome = (table: string): string => `
  UPDATE ${table} SET attributes = (coalesce(attributes, '{}')::jsonb
    || jsonb_build_object(
      'p', coalesce(attributes::jsonb -> 'p', '{}') || jsonb_build_object($4::text, $5::text)
    ))::text
  WHERE ctid = ANY (ARRAY(
    SELECT CASE WHEN n.version_id IS NULL THEN ${placeIn(table, 'IS NULL')} ELSE ${placeIn(table, '= n.version_id')} END
    FROM unnest($2::text[], $3::uuid[]) AS n (key, version_id)
  ))`
const placeIn = (table: string, version: string): string =>
  `(SELECT v.ctid FROM ${table} AS v WHERE v.bucket_id = $1 AND v.version_id ${version} AND v.key = n.key)`

/**
 * An SQL condition that allows a change of retention. Anybody may extend an active retention. Any other change of it
 * needs GOVERNANCE mode and the permission to bypass it.
 */
const MAY_CHANGE_RETENTION = `(
  v.retention_mode IS NULL OR v.retain_until_ms <= ${NOW_MS}
  OR v.retention_mode = mode AND v.retain_until_ms <= until_ms
  OR v.retention_mode = 0 AND bypass
)`

const markerOf = (versionId: VersionId | null, modifiedMs: number): DeleteMarker => ({
  deleteMarker: true,
  versionId,
  modifiedMs,
})

/** SQL that finds a version in both tables. $1 is the bucket, $2 the key, and $3 the version id unless that is null. */
function selectVersion(columns: (table: string) => string, versionId: VersionId | null): string {
  const named = `bucket_id = $1 AND key = $2 AND version_id ${versionId === null ? 'IS NULL' : '= $3'}`
  return `SELECT ${columns('objects')} FROM objects WHERE ${named}
    UNION ALL SELECT ${columns('object_versions')} FROM object_versions WHERE ${named}`
}

/**
 * Finds a version. `sequence` is null if it is the current version.
 * @throws AnvilError NoSuchKey, NoSuchVersion, IsDeleteMarker
 */
async function findVersion(
  session: Session,
  bucketId: BucketId,
  key: string,
  versionId: NamedVersion,
): Promise<{ sequence: number | null; versionId: VersionId | null }> {
  const columns = (table: string): string =>
    `${table === 'objects' ? 'NULL::int8' : 'sequence'}, version_id, content_id, modified_ms`
  const [row] = await session.query<[number | null, VersionId | null, string | null, number]>(
    versionId === undefined
      ? `SELECT ${columns('objects')} FROM objects WHERE bucket_id = $1 AND key = $2`
      : selectVersion(columns, versionId),
    versionId === undefined || versionId === null ? [bucketId, key] : [bucketId, key, versionId],
  )
  if (row === undefined) throw versionId === undefined ? refusal(OUTCOME.ABSENT, {}) : noSuchVersion(key, versionId)
  const [sequence, id, contentId, modifiedMs] = row
  if (contentId === null) throw isDeleteMarker(id, modifiedMs)
  return { sequence, versionId: id }
}

/** Writes and deletes objects. Each change goes to the group commit (commit/group-commit.ts), which batches them. */
import { AnvilError, assert } from '../../../shared/errors.ts'
import { newVersionId, type BucketId, type VersionId } from '../../../shared/ids.ts'
import type {
  AdoptedName,
  DeleteCondition,
  DeleteOutcome,
  DeleteRequest,
  EventOrigin,
  ExpiringObject,
  MissingShard,
  ObjectRecord,
  PutOutcome,
  SourceTimes,
  VersionToRemove,
  WriteCondition,
} from '../contract.ts'
import { checkKey, checkText, isStorable } from './keys.ts'
import { markerAttributesColumn } from './records.ts'
import type { Mutation } from '../commit/mutation.ts'
import { isRefused, OUTCOME } from '../commit/outcome.ts'
import type { Pool } from '../../postgres/pool.ts'
import { missingMask } from '../commit/references.ts'
import { bucketMoved } from '../../postgres/session.ts'
import { putProgram, versionProgram, type Submitter } from '../commit/submitter.ts'

export class Objects {
  readonly #submitter: Submitter
  readonly #pool: Pool

  constructor(submitter: Submitter, pool: Pool) {
    this.#submitter = submitter
    this.#pool = pool
  }

  async put(
    record: ObjectRecord,
    condition: WriteCondition,
    missing: MissingShard[],
    event: 'put' | 'post' | 'copy' = 'put',
    origin?: EventOrigin,
  ): Promise<PutOutcome> {
    assert(record.body.kind !== 'parts', 'a body of parts comes from completeUpload or putReference')
    checkRecord(record)
    const { code, modifiedMs, versionId } = await this.#submitter.write(
      { record, event, origin, missing: missingMask(missing) },
      (hasVersions) => putProgram(condition, hasVersions),
    )
    if (isRefused(code)) throw refusal(code, condition)
    return { modifiedMs, versionId }
  }

  /**
   * Writes an object or delete marker that an import has copied. In buckets with versions, it becomes the oldest
   * version. @returns false if the import must not write this key any more (it is settled), or a client has written it
   */
  async adopt(
    { bucketId, key, modifiedMs, versionId }: AdoptedName,
    record: ObjectRecord | null,
    missing: MissingShard[],
  ): Promise<boolean> {
    checkKey(key)
    if (record !== null) checkRecord(record)
    const { code } = await this.#submitter.submit(bucketId, (hasVersions) => ({
      program: hasVersions ? 'adoptVersion' : 'adopt',
      condition: String(modifiedMs),
      event: 'put',
      bucketId,
      key,
      record,
      versionId,
      missing: missingMask(missing),
    }))
    if (code === OUTCOME.PRECONDITION_FAILED) return false
    if (isRefused(code)) throw refusal(code, {})
    return true
  }

  async replicate(
    { bucketId, key, modifiedMs, versionId, times }: AdoptedName & { times?: SourceTimes | undefined },
    record: ObjectRecord | null,
    missing: MissingShard[],
    origin?: EventOrigin,
  ): Promise<boolean> {
    checkKey(key)
    if (record !== null) checkRecord(record)
    const { code } = await this.#submitter.submit(
      bucketId,
      (hasVersions) =>
        !hasVersions
          ? null
          : {
              program: 'replicate',
              condition: String(modifiedMs),
              event: record === null ? 'deleteMarker' : 'put',
              origin,
              bucketId,
              key,
              record: record === null ? null : { ...record, sourceTimes: times },
              ...(record === null ? { columns: { attributes: markerAttributesColumn(times) } } : {}),
              versionId,
              missing: missingMask(missing),
            },
      true,
    )
    if (code === OUTCOME.PRECONDITION_FAILED) return false
    if (isRefused(code)) throw refusal(code, {})
    return true
  }

  async delete(
    bucketId: BucketId,
    key: string,
    condition: DeleteCondition,
    version?: VersionToRemove,
    origin?: EventOrigin,
  ): Promise<DeleteOutcome> {
    // No object can have a key that Postgres cannot store.
    if (!isStorable(key)) return { existed: false }
    if (condition.ifNoneMatch !== undefined)
      throw new AnvilError('NotImplemented', 'If-None-Match on a delete', { details: { feature: 'If-None-Match' } })
    if (condition.ifSize !== undefined || condition.ifModifiedMs !== undefined)
      return this.#deleteIfUnchanged(bucketId, key, condition, version, origin)
    const markerId = newVersionId()
    // Whether the request names a version id other than `null`. In a bucket without versions, such a request deletes
    // nothing.
    const namesVersion = version !== undefined && version.id !== null
    const { code, hasVersions } = await this.#submitter.submit(
      bucketId,
      (hasVersions) =>
        namesVersion && !hasVersions
          ? null
          : {
              ...(!hasVersions
                ? { program: 'delete', condition: condition.ifMatch ?? null }
                : version === undefined
                  ? versionProgram(condition, 'markDeleted')
                  : { program: removalProgram(version, origin), condition: condition.ifMatch ?? null }),
              event: hasVersions && version === undefined ? 'deleteMarker' : 'delete',
              origin,
              bucketId,
              key,
              record: null,
              versionId: version === undefined ? markerId : version.id,
              missing: null,
            },
      namesVersion,
    )
    if (code === OUTCOME.ABSENT && (condition.ifMatch === undefined || version !== undefined)) {
      return hasVersions && version !== undefined
        ? { existed: false, version: { id: version.id, isDeleteMarker: false } }
        : { existed: false }
    }
    if (isRefused(code)) throw refusal(code, condition)
    if (hasVersions && version !== undefined)
      return { existed: true, version: { id: version.id, isDeleteMarker: code === OUTCOME.REMOVED_MARKER } }
    return deleted(hasVersions, code, markerId)
  }

  /** Reads the object and checks the conditions. Then deletes the row, unless it has changed since the read. */
  async #deleteIfUnchanged(
    bucketId: BucketId,
    key: string,
    { ifMatch, ifSize, ifModifiedMs }: DeleteCondition,
    version?: VersionToRemove,
    origin?: EventOrigin,
  ): Promise<DeleteOutcome> {
    for (let attempt = 0; attempt < MAX_DELETE_ATTEMPTS; attempt++) {
      const [row] = await this.#pool.query<[string, string, number, number]>(
        'SELECT xmin::text, etag, size, modified_ms FROM objects WHERE bucket_id = $1 AND key = $2',
        [bucketId, key],
        'judged',
      )
      if (row === undefined && ifMatch !== undefined) throw refusal(OUTCOME.ABSENT, {})
      if (row === undefined) return { existed: false }
      const [revision, etag, size, modifiedMs] = row
      const failed =
        ifMatch !== undefined && ifMatch !== '*' && ifMatch !== etag
          ? 'If-Match'
          : ifSize !== undefined && ifSize !== size
            ? 'x-amz-if-match-size'
            : ifModifiedMs !== undefined && Math.floor(ifModifiedMs / 1000) !== Math.floor(modifiedMs / 1000)
              ? 'x-amz-if-match-last-modified-time'
              : null
      if (failed !== null)
        throw new AnvilError('PreconditionFailed', 'a condition of the request does not hold', {
          details: { condition: failed },
        })
      const markerId = newVersionId()
      const { code, hasVersions } = await this.#submitter.submit(bucketId, (hasVersions) => {
        if (hasVersions && version !== undefined)
          throw new AnvilError('NotImplemented', 'conditions on the size or time of a version')
        return {
          ...conditionalDelete(
            hasVersions,
            { key, revision },
            hasVersions ? 'deleteMarker' : 'delete',
            bucketId,
            markerId,
          ),
          origin,
        }
      })
      if (!isRefused(code)) return deleted(hasVersions, code, markerId)
      if (code !== OUTCOME.PRECONDITION_FAILED && code !== OUTCOME.ABSENT) throw refusal(code, {})
    }
    throw new AnvilError('ConditionalRequestConflict', 'the object is written all the time')
  }

  async expire(bucketId: BucketId, row: ExpiringObject): Promise<'expired' | 'changed' | 'locked'> {
    const markerId = newVersionId()
    const isCurrent = row.versionId === undefined
    const { code } = await this.#submitter.submit(bucketId, (hasVersions) =>
      isCurrent || hasVersions
        ? conditionalDelete(hasVersions, row, hasVersions && isCurrent ? 'expireMarker' : 'expire', bucketId, markerId)
        : null,
    )
    if (code === OUTCOME.LOCKED) return 'locked'
    return isRefused(code) ? 'changed' : 'expired'
  }

  /** Deletes each key independently, so one failure does not stop the others. */
  deleteMany(
    bucketId: BucketId,
    keys: DeleteRequest[],
    origin?: EventOrigin,
  ): Promise<(DeleteOutcome | { error: unknown })[]> {
    return Promise.all(
      keys.map(({ key, version, ifMatch, ifSize, ifModifiedMs }) =>
        this.delete(bucketId, key, { ifMatch, ifSize, ifModifiedMs }, version, origin).catch((error: unknown) => ({
          error,
        })),
      ),
    )
  }
}

const removalProgram = ({ bypassGovernance }: VersionToRemove, origin?: EventOrigin): Mutation['program'] =>
  origin?.isReplica === true ? 'removeReplica' : bypassGovernance ? 'removeGovernedVersion' : 'removeVersion'

/** The maximum number of attempts for a conditional delete whose object keeps changing. */
const MAX_DELETE_ATTEMPTS = 10

/** A mutation that deletes a row only if the row is unchanged since it was read. */
function conditionalDelete(
  hasVersions: boolean,
  { key, revision, versionId }: ExpiringObject,
  event: Mutation['event'],
  bucketId: BucketId,
  markerId: VersionId,
): Mutation {
  const program = !hasVersions ? 'expire' : versionId === undefined ? 'markExpired' : 'removeExpired'
  return {
    program,
    condition: revision,
    event,
    bucketId,
    key,
    record: null,
    versionId: versionId === undefined ? markerId : versionId,
    missing: null,
  }
}

const deleted = (hasVersions: boolean, code: number, markerId: VersionId): DeleteOutcome =>
  hasVersions
    ? { existed: true, version: { id: code === OUTCOME.NULL_VERSION ? null : markerId, isDeleteMarker: true } }
    : { existed: true }

/** Throws the AnvilError InvalidArgument if the record has text that Postgres cannot store. */
export function checkRecord(record: ObjectRecord): void {
  checkKey(record.key)
  checkText('etag', record.etag)
  checkText('storageClass', record.storageClass)
  if (record.checksum !== null) checkText('checksum', record.checksum.value)
}

/** Returns the error for a write that the commit refused with this outcome code. */
export function refusal(code: number, condition: WriteCondition): AnvilError {
  switch (code) {
    case OUTCOME.NO_SUCH_BUCKET:
      return new AnvilError('NoSuchBucket', 'the bucket does not exist or is being deleted')
    case OUTCOME.GROUP_CLOSED:
      return new AnvilError('MetadataUnavailable', 'the placement group was closed during the upload', {
        details: { reason: 'placement-group-closed' },
      })
    case OUTCOME.CONDEMNED:
      return new AnvilError('MetadataUnavailable', 'the upload took so long that its shards were given up', {
        details: { reason: 'condemned' },
      })
    case OUTCOME.PRECONDITION_FAILED:
      return new AnvilError('PreconditionFailed', 'a condition of the request does not hold', {
        details: { condition: condition.ifNoneMatch === undefined ? 'If-Match' : 'If-None-Match' },
      })
    case OUTCOME.LOCKED:
      return new AnvilError('ObjectLocked', 'Access Denied because object protected by object lock.')
    case OUTCOME.MOVED:
      return bucketMoved()
    case OUTCOME.ABSENT:
      return new AnvilError('NoSuchKey', 'the key does not exist')
    case OUTCOME.NO_SUCH_UPLOAD:
      return new AnvilError('NoSuchUpload', 'the upload does not exist; it may have been completed or aborted')
    default:
      return new AnvilError('Internal', `unknown outcome ${code}`)
  }
}

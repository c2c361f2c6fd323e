/**
 * Completes multipart uploads (rule `multipart`). The node reads the parts and the upload without a lock, and makes the
 * object's row from them. The commit locks the upload, and refuses the row if they have changed since
 * (../commit/sql/uploads.sql).
 */
import { AnvilError } from '../../../shared/errors.ts'
import type { VersionId } from '../../../shared/ids.ts'
import type { Session } from '../../postgres/session.ts'
import { isRefused, OUTCOME } from '../commit/outcome.ts'
import { putProgram, type ObjectWrite, type Program, type Submitter } from '../commit/submitter.ts'
import type { Lane } from '../commit/transaction.ts'
import type { CompleteOutcome, CompleteRequest, ObjectRecord, PartRecord, UploadRecord } from '../contract.ts'
import { lockPresentBucket } from './buckets.ts'
import type { Lookups } from './lookups.ts'
import { checkRecord, refusal } from './objects.ts'
import {
  checksumOf,
  contentId,
  encryptionColumn,
  encryptionOf,
  PART_HEAD_COLUMNS,
  partOf,
  type PartRow,
} from './records.ts'

export class Completions {
  readonly #lane: Lane
  readonly #submitter: Submitter
  readonly #uploads: Lookups['uploads']

  /** `lane` and `submitter` must allow slow statements, because an upload may have ten thousand parts. */
  constructor(lane: Lane, submitter: Submitter, uploads: Lookups['uploads']) {
    this.#lane = lane
    this.#submitter = submitter
    this.#uploads = uploads
  }

  async complete(request: CompleteRequest): Promise<CompleteOutcome> {
    const deadlineMs = performance.now() + this.#lane.pool.waitMs
    do {
      const outcome = await this.#attempt(request)
      if (outcome !== null) return outcome
    } while (performance.now() < deadlineMs)
    throw new AnvilError('ConditionalRequestConflict', 'the listed parts are replaced all the time')
  }

  /** Returns null if the commit has found other rows than those that were read. */
  async #attempt(request: CompleteRequest): Promise<CompleteOutcome | null> {
    const { bucketId, uploadId, key, origin } = request
    // Read the upload after its parts. If it is still there, no Complete or Abort has removed any of them.
    const stored = await this.#lane.pool.query<PartRow>(
      `SELECT ${PART_HEAD_COLUMNS} FROM parts WHERE bucket_id = $1 AND upload_id = $2`,
      [bucketId, uploadId],
      'all-parts',
    )
    const found = await this.#uploads.get(bucketId, uploadId)
    // The upload is gone, so this may be a retry of a successful completion. Commit a transaction although it changes
    // no object: a commit waits for the Postgres standby. The standby then also has the earlier completion, before we
    // report success.
    if (found?.upload.key !== key) return this.#lane.transactions.run((session) => savedResponse(session, request))
    const { upload, revision } = found
    const listed = chooseParts(request, stored)
    const record = objectOfUpload(request, upload, listed)
    checkRecord(record)
    const details = JSON.stringify({ revision, encryption: encryptionColumn(upload.encryption), ...placesOf(listed) })
    const write: ObjectWrite = {
      record,
      event: 'complete',
      origin,
      missing: null,
      bodyFrom: 'upload',
      upload: { id: uploadId, details },
    }
    if (upload.replica !== undefined || request.replica !== undefined) return this.#replicate(write, upload, request)
    const { code, versionId } = await this.#submitter.write(write, (hasVersions) => programOf(request, hasVersions))
    if (code === OUTCOME.CHANGED) return null
    if (isRefused(code)) throw refusal(code, request.condition)
    return outcomeOf({ ...record, versionId })
  }

  /** Commits the object with the id, the time and the ETag that it has in MinIO. */
  async #replicate(
    write: ObjectWrite,
    { bucketId, key, replica: begun }: UploadRecord,
    { replica }: CompleteRequest,
  ): Promise<CompleteOutcome | null> {
    if (begun === undefined || replica === undefined)
      throw new AnvilError('InvalidRequest', 'Only replication can complete an upload that replication has begun.')
    const { versionId } = begun
    const times = { ...begun.times, nanos: replica.nanos }
    const record = { ...write.record, versionId, etag: replica.etag || write.record.etag, sourceTimes: times }
    const condition = String(replica.modifiedMs)
    const { code } = await this.#submitter.submit(
      bucketId,
      (hasVersions) =>
        hasVersions ? { ...write, program: 'replicate', condition, bucketId, key, record, versionId } : null,
      true,
    )
    if (code === OUTCOME.CHANGED) return null
    if (code === OUTCOME.PRECONDITION_FAILED) return { ...outcomeOf(record), present: { ...record, times } }
    if (isRefused(code)) throw refusal(code, {})
    return outcomeOf(record)
  }
}

const outcomeOf = ({ etag, checksum, size, versionId, encryption, tags }: ObjectRecord): CompleteOutcome => ({
  etag,
  checksum,
  size,
  versionId,
  encryption,
  tags,
  repeated: false,
})

const programOf = ({ adoptedMs, condition }: CompleteRequest, hasVersions: boolean): Program =>
  adoptedMs === undefined
    ? putProgram(condition, hasVersions)
    : { program: hasVersions ? 'adoptOnlyVersion' : 'adopt', condition: String(adoptedMs) }

function objectOfUpload(request: CompleteRequest, upload: UploadRecord, listed: PartRecord[]): ObjectRecord {
  const { size, etag, checksum } = request.assemble(upload, listed)
  return {
    bucketId: upload.bucketId,
    key: upload.key,
    size,
    etag,
    checksum,
    versionId: null,
    modifiedMs: 0,
    storageClass: upload.storageClass,
    headers: upload.headers,
    userMetadata: upload.userMetadata,
    tags: upload.tags,
    retention: upload.retention,
    legalHold: upload.legalHold,
    ...(upload.acl === undefined ? {} : { acl: upload.acl }),
    ...(request.origin?.isReplica === true ? { replication: 'REPLICA' } : {}),
    encryption: upload.encryption,
    body: { kind: 'parts', uploadId: upload.uploadId, partCount: listed.length },
  }
}

/** Returns the blob of each part and its offset in the object, beginning with part 1. Unlisted parts get null. */
function placesOf(listed: PartRecord[]): { blobs: (string | null)[]; starts: (number | null)[] } {
  const blobs = new Array<string | null>(listed.at(-1)!.partNumber).fill(null)
  const starts = new Array<number | null>(blobs.length).fill(null)
  let start = 0
  for (const { partNumber, size, body } of listed) {
    blobs[partNumber - 1] = contentId(body)
    starts[partNumber - 1] = start
    start += size
  }
  return { blobs, starts }
}

/** Returns the saved response of an upload that was completed before. @throws AnvilError NoSuchUpload */
async function savedResponse(session: Session, { bucketId, uploadId, key }: CompleteRequest): Promise<CompleteOutcome> {
  await lockPresentBucket(session, bucketId)
  const [row] = await session.query<[string, string, string | null, number, string | null, VersionId | null]>(
    `SELECT key, etag, checksum, size, encryption, version_id
     FROM completed_uploads WHERE bucket_id = $1 AND upload_id = $2`,
    [bucketId, uploadId],
  )
  if (row === undefined || row[0] !== key) throw refusal(OUTCOME.NO_SUCH_UPLOAD, {})
  const [, etag, checksum, size, encryption, versionId] = row
  return {
    etag,
    checksum: checksumOf(checksum),
    size,
    versionId,
    encryption: encryptionOf(encryption),
    tags: null,
    repeated: true,
  }
}

/** Returns the stored parts that the request lists. @throws AnvilError InvalidPartOrder, InvalidPart, InvalidRequest */
function chooseParts({ parts }: CompleteRequest, stored: PartRow[]): PartRecord[] {
  if (parts.length === 0) throw new AnvilError('InvalidRequest', 'a completed upload has at least one part')
  const byNumber = new Map(stored.map((row) => [row[0], row]))
  let last = 0
  return parts.map(({ partNumber, etag, checksum }) => {
    if (partNumber <= last) throw new AnvilError('InvalidPartOrder', 'parts must be listed in ascending order')
    last = partNumber
    const row = byNumber.get(partNumber)
    const part = row === undefined ? null : partOf(row)
    if (part === null || part.etag !== etag || (checksum !== undefined && checksum !== part.checksum?.value)) {
      throw new AnvilError('InvalidPart', 'a listed part does not exist or is another one', {
        details: { partNumber, etag },
      })
    }
    return part
  })
}

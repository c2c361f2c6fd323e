/**
 * Multipart uploads (rule `multipart`). UploadPart locks the upload's row FOR KEY SHARE. Completing or aborting an
 * upload locks it FOR UPDATE. Each part holds one reference to its blob from the moment it is written.
 *
 * New uploads and parts go to the group commit (../commit/sql/uploads.sql). completions.ts completes uploads.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { AnvilError } from '../../../shared/errors.ts'
import type { BucketId, UploadId } from '../../../shared/ids.ts'
import { lockPresentBucket, MOVED_BUCKETS } from './buckets.ts'
import type {
  CompleteOutcome,
  CompleteRequest,
  MissingShard,
  PartRecord,
  UploadRecord,
  UploadTable,
} from '../contract.ts'
import type { GroupCommit } from '../commit/group-commit.ts'
import type { Mutation } from '../commit/mutation.ts'
import { isRefused, OUTCOME } from '../commit/outcome.ts'
import type { Completions } from './completions.ts'
import { checkKey, checkText } from './keys.ts'
import type { Lookups } from './lookups.ts'
import { refusal } from './objects.ts'
import { unavailable, type Pool } from '../../postgres/pool.ts'
import {
  bodyNumber,
  contentId,
  groupHint,
  inlineData,
  partChecksumColumn,
  partOf,
  PART_COLUMNS,
  storageClassColumn,
  stripeBytes,
  uploadAttributesColumn,
  type PartRow,
} from './records.ts'
import { CLOCK_MS, dropReferences, missingMask } from '../commit/references.ts'
import type { Session } from '../../postgres/session.ts'
import type { Lane, Transactions } from '../commit/transaction.ts'
import { listUploads, type ListUploadsRequest } from './upload-listing.ts'

/** How long the response of CompleteMultipartUpload is kept for retries. */
const RESPONSE_KEPT_MS = 24 * 3_600_000

/** How often a part is sent again while its upload is locked. */
const BUSY_RETRY_MS = 50

/** The fields that all mutations of uploads have in common. They queue no event. */
const OF_UPLOAD = { event: 'put', record: null, versionId: null, condition: null } satisfies Partial<Mutation>

export interface UploadComponents {
  pool: Pool
  commits: GroupCommit
  lookup: Lookups['uploads']
  completions: Completions
  /** These have a longer timeout. To abort an upload with many parts takes seconds. */
  longTransactions: Transactions
  background: Lane
}

export class Uploads implements UploadTable {
  readonly #pool: Pool
  readonly #commits: GroupCommit
  readonly #lookup: Lookups['uploads']
  readonly #completions: Completions
  readonly #longTransactions: Transactions
  readonly #background: Lane

  constructor({ pool, commits, lookup, completions, longTransactions, background }: UploadComponents) {
    this.#pool = pool
    this.#commits = commits
    this.#lookup = lookup
    this.#completions = completions
    this.#longTransactions = longTransactions
    this.#background = background
  }

  async create(upload: UploadRecord, maxOpen?: number): Promise<void> {
    const { bucketId, key, uploadId, initiator, storageClass } = upload
    checkKey(key)
    checkText('initiator', initiator)
    checkText('storageClass', storageClass)
    const { code } = await this.#commits.submit({
      ...OF_UPLOAD,
      program: 'createUpload',
      bucketId,
      key,
      upload: { id: uploadId, details: JSON.stringify({ initiator, maxOpen }) },
      columns: { storage_class: storageClassColumn(storageClass), attributes: uploadAttributesColumn(upload) },
      missing: null,
    })
    if (code === OUTCOME.TOO_MANY_UPLOADS) {
      throw new AnvilError(
        'TooManyUploads',
        `A bucket may have ${maxOpen} unfinished uploads. Complete or abort some, ` +
          'or ask the operator to raise ANVIL_MAX_OPEN_UPLOADS.',
      )
    }
    if (isRefused(code)) throw refusal(code, {})
  }

  async get(bucketId: BucketId, key: string, uploadId: UploadId): Promise<UploadRecord> {
    const found = await this.#lookup.get(bucketId, uploadId)
    if (found?.upload.key !== key) throw noSuchUpload()
    return found.upload
  }

  async putPart(
    bucketId: BucketId,
    uploadId: UploadId,
    { partNumber, size, etag, checksum, body }: PartRecord,
    missing: MissingShard[],
    isEncrypted = false,
  ): Promise<void> {
    checkText('etag', etag)
    if (checksum !== null) checkText('checksum', checksum.value)
    const mutation: Mutation = {
      ...OF_UPLOAD,
      program: 'putPart',
      bucketId,
      key: '',
      upload: { id: uploadId, partNumber },
      columns: {
        size,
        body: bodyNumber(body),
        content_id: contentId(body),
        pg_id: groupHint(body),
        stripe_bytes: stripeBytes(body),
        encrypted: isEncrypted,
        etag,
        checksum: partChecksumColumn(checksum),
        data: inlineData(body),
      },
      missing: missingMask(missing),
    }
    const deadlineMs = performance.now() + this.#pool.waitMs
    for (;;) {
      const { code } = await this.#commits.submit(mutation)
      if (!isRefused(code)) return
      if (code !== OUTCOME.UPLOAD_BUSY) throw refusal(code, {})
      if (performance.now() > deadlineMs) throw unavailable(null, 'the upload is being completed or aborted')
      await sleep(BUSY_RETRY_MS)
    }
  }

  async listParts(
    bucketId: BucketId,
    uploadId: UploadId,
    after: number,
    limit: number,
  ): Promise<{ parts: PartRecord[]; truncated: boolean }> {
    const rows = await this.#pool.query<PartRow>(
      `SELECT ${PART_COLUMNS} FROM parts WHERE bucket_id = $1 AND upload_id = $2 AND part_number > $3
       ORDER BY part_number LIMIT $4`,
      [bucketId, uploadId, after, limit + 1],
      'list-parts',
    )
    return { parts: rows.slice(0, limit).map(partOf), truncated: rows.length > limit }
  }

  list(request: ListUploadsRequest): ReturnType<typeof listUploads> {
    return listUploads(this.#pool, request)
  }

  complete(request: CompleteRequest): Promise<CompleteOutcome> {
    return this.#completions.complete(request)
  }

  async abort(bucketId: BucketId, key: string, uploadId: UploadId): Promise<void> {
    await this.#longTransactions.run(async (session) => {
      const [row] = await session.query<[string]>(
        'SELECT key FROM uploads WHERE bucket_id = $1 AND upload_id = $2 FOR UPDATE',
        [bucketId, uploadId],
      )
      await lockPresentBucket(session, bucketId)
      if (row === undefined || row[0] !== key) throw noSuchUpload()
      await removeUpload(session, bucketId, uploadId)
    })
  }

  async expire(idleMs: number, limit: number): Promise<number> {
    const idle = await this.#background.pool.query<[BucketId, UploadId]>(
      `SELECT bucket_id, upload_id FROM uploads AS u WHERE ${idleFor('$1')} AND bucket_id <> ALL (${MOVED_BUCKETS})
       ORDER BY started_ms LIMIT $2`,
      [idleMs, limit],
    )
    let expired = 0
    for (const [bucketId, uploadId] of idle) {
      const removed = await this.#background.transactions.run(async (session) => {
        await session.query('SELECT 1 FROM uploads WHERE bucket_id = $1 AND upload_id = $2 FOR UPDATE', [
          bucketId,
          uploadId,
        ])
        // Check again under the lock: the client may have continued the upload.
        const still = await session.query(
          `SELECT 1 FROM uploads AS u WHERE bucket_id = $1 AND upload_id = $2 AND ${idleFor('$3')}`,
          [bucketId, uploadId, idleMs],
        )
        if (still.length === 0) return false
        await removeUpload(session, bucketId, uploadId)
        return true
      })
      if (removed) expired++
    }
    return expired
  }

  /** Deletes the saved responses of completed uploads that are older than RESPONSE_KEPT_MS. */
  async tidyAnswers(): Promise<void> {
    await this.#background.pool.query(`DELETE FROM completed_uploads WHERE completed_ms < ${CLOCK_MS} - $1`, [
      RESPONSE_KEPT_MS,
    ])
  }
}

const noSuchUpload = (): AnvilError => refusal(OUTCOME.NO_SUCH_UPLOAD, {})

/** An SQL condition: the upload `u` has been idle for `idleMs`, by the database's clock. */
const idleFor = (idleMs: string): string => `u.started_ms < ${CLOCK_MS} - ${idleMs}::int8
  AND NOT EXISTS (
    SELECT FROM parts AS p
    WHERE p.bucket_id = u.bucket_id AND p.upload_id = u.upload_id AND p.modified_ms >= ${CLOCK_MS} - ${idleMs}::int8
  )`

/** Removes an upload and its parts. The caller has locked its row. */
async function removeUpload(session: Session, bucketId: BucketId, uploadId: UploadId): Promise<void> {
  const parts =
    'DELETE FROM parts WHERE bucket_id = $1 AND upload_id = $2 RETURNING bucket_id, blob_id AS content_id, body'
  await session.query(dropReferences(parts), [bucketId, uploadId])
  await session.query('DELETE FROM uploads WHERE bucket_id = $1 AND upload_id = $2', [bucketId, uploadId])
}

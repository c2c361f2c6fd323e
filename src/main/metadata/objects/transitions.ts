/** The transactions that move an object to another storage class. ../../objects/transition.ts has the order of steps. */
import type { UploadId } from '../../../shared/ids.ts'
import type { Session } from '../../postgres/session.ts'
import { BLOB_COLUMNS, DROP_LISTED_REFERENCES } from '../commit/references.ts'
import { RolledBack, type Transactions } from '../commit/transaction.ts'
import { LOCK_KEY } from '../commit/versioning.ts'
import type { BlobChange, MovingRow, TransitionTable } from '../contract.ts'
import { requireIdentity } from '../region/identity.ts'
import { moveBlobRow, queueMissing } from '../storage/blobs.ts'
import { lockGroupFor } from '../storage/group-lock.ts'
import type { PlacementGroups } from '../storage/placement-groups.ts'
import { ownManifest } from './appends.ts'
import { lockBucket } from './buckets.ts'
import { BODY_BLOB, storageClassColumn } from './records.ts'

interface LockedRow {
  contentId: UploadId
  size: number
  /** Returns the new revision. The parameters of `assignments` begin with $2. */
  update(assignments: string, values: unknown[]): Promise<string>
}

export class Transitions implements TransitionTable {
  readonly #transactions: Transactions
  readonly #groups: Pick<PlacementGroups, 'addBytes'>

  /** `transactions` must allow slow statements, because a manifest may have ten thousand parts. */
  constructor(transactions: Transactions, groups: Pick<PlacementGroups, 'addBytes'>) {
    this.#transactions = transactions
    this.#groups = groups
  }

  ownParts(row: MovingRow): ReturnType<TransitionTable['ownParts']> {
    return this.#transactions.run(async (session) => {
      const locked = await lockRow(session, row, await lockBucket(session, row.bucketId))
      if (locked === null) return null
      const uploadId = await ownManifest(session, row.bucketId, locked.contentId, locked.size)
      const revision = uploadId === locked.contentId ? row.revision : await locked.update('content_id = $2', [uploadId])
      return { uploadId, revision }
    })
  }

  async changeBlob(row: MovingRow, { from, to, missing, of, under }: BlobChange): Promise<boolean> {
    const { bucketId } = row
    const isCopy = to.blobId !== from.blobId
    const isChanged = await this.#transactions.run(async (session) => {
      await requireIdentity(session, under)
      const bucket = await lockBucket(session, bucketId)
      await lockGroupFor(session, bucketId, to.blobId, to.pgId)
      const locked = await lockRow(session, row, bucket)
      if (locked === null) return false
      const layout = [to.blobId, to.pgId, to.stripeBytes]
      if ('partNumber' in of) {
        // A copy may have begun to share the parts. Its bytes must stay in its own class.
        const changed = await session.query(
          `UPDATE parts SET blob_id = $5, pg_id = $6, stripe_bytes = $7
           WHERE bucket_id = $1 AND upload_id = $2 AND part_number = $3 AND blob_id = $4
             AND (SELECT refs FROM manifests WHERE bucket_id = $1 AND upload_id = $2) = 1
           RETURNING true`,
          [bucketId, locked.contentId, of.partNumber, from.blobId, ...layout],
        )
        if (changed.length === 0) return false
      } else {
        if (locked.contentId !== (from.blobId as string)) return false
        await locked.update('content_id = $2, pg_id = $3, stripe_bytes = $4, storage_class = $5', [
          ...layout,
          storageClassColumn(of.storageClass),
        ])
      }
      if (isCopy) await replaceBlob(session, { from, to, missing })
      else if ((await moveBlobRow(session, { ...from, to: to.pgId, missing, mostReferences: 1 })) === null)
        throw new RolledBack(false)
      return true
    })
    if (isChanged) this.#groups.addBytes(to.pgId, to.size)
    if (isChanged && !isCopy) this.#groups.addBytes(from.pgId, -from.size)
    return isChanged
  }

  setClass(row: MovingRow, storageClass: string): Promise<boolean> {
    return this.#transactions.run(async (session) => {
      const locked = await lockRow(session, row, await lockBucket(session, row.bucketId))
      await locked?.update('storage_class = $2', [storageClassColumn(storageClass)])
      return locked !== null
    })
  }
}

async function replaceBlob(
  session: Session,
  { from: { bucketId, blobId, encrypted }, to, missing }: Pick<BlobChange, 'from' | 'to' | 'missing'>,
): Promise<void> {
  await session.query(`INSERT INTO blobs (${BLOB_COLUMNS}) VALUES ($1, $2, $3, $4, $5, $6, 1)`, [
    bucketId,
    to.blobId,
    to.pgId,
    to.size,
    to.stripeBytes,
    encrypted,
  ])
  await queueMissing(session, bucketId, to, missing)
  await session.query(DROP_LISTED_REFERENCES, [[bucketId], [blobId], [BODY_BLOB]], 'drop-references')
}

/** Returns null if the row has changed. */
async function lockRow(
  session: Session,
  { bucketId, key, versionId, revision }: MovingRow,
  { hasVersions }: { hasVersions: boolean },
): Promise<LockedRow | null> {
  if (hasVersions) await session.query(LOCK_KEY, [bucketId, key], 'lock-versions')
  const table = versionId === undefined ? 'objects' : 'object_versions'
  const version = versionId === undefined ? '' : `AND version_id ${versionId === null ? 'IS NULL' : '= $4'}`
  const [row] = await session.query<[place: string, UploadId, number]>(
    `SELECT ctid::text, content_id, size FROM ${table}
     WHERE bucket_id = $1 AND key = $2 AND xmin::text = $3 ${version} FOR UPDATE`,
    [bucketId, key, revision, ...(versionId == null ? [] : [versionId])],
  )
  if (row === undefined) return null
  const [place, contentId, size] = row
  return {
    contentId,
    size,
    async update(assignments, values) {
      const [updated] = await session.query<[string]>(
        `UPDATE ${table} SET ${assignments} WHERE ctid = $1::tid RETURNING xmin::text`,
        [place, ...values],
      )
      return updated![0]
    },
  }
}

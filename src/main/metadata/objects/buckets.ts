/**
 * Reads and changes the table `bucket_state`, which has each bucket's versioning, Object Lock and deletion state. Every
 * commit of an object reads its bucket's row under a shared lock.
 */
import { AnvilError } from '../../../shared/errors.ts'
import type { BucketId } from '../../../shared/ids.ts'
import type { BucketTable, BucketUsage, BucketVersions, DefaultRetention } from '../contract.ts'
import { IMPORT_PHASES } from '../features/import-phases.ts'
import { RETENTION_MODES } from '../commit/object-row.ts'
import type { Pool } from '../../postgres/pool.ts'
import { NOW_MS } from '../commit/references.ts'
import type { Lane, Transactions } from '../commit/transaction.ts'
import { bucketMoved, type Session } from '../../postgres/session.ts'
import { stored, usage } from '../commit/usage.ts'
import { VERSIONING } from '../commit/versioning.ts'

export class Buckets implements BucketTable {
  readonly #pool: Pool
  readonly #transactions: Transactions
  readonly #background: Pool

  constructor(requests: Lane, background: Lane) {
    this.#pool = requests.pool
    this.#transactions = requests.transactions
    this.#background = background.pool
  }

  /** Creates the state of a bucket. Does nothing if the state exists, even if the bucket was deleted. */
  async create(bucketId: BucketId, { objectLock = false } = {}): Promise<void> {
    await this.#pool.query(
      `WITH made AS (
         INSERT INTO bucket_state (bucket_id, created_ms, versioning, object_lock) VALUES ($1, ${NOW_MS}, $2, $3)
         ON CONFLICT (bucket_id) DO NOTHING RETURNING bucket_id
       ) INSERT INTO bucket_usage SELECT bucket_id, 0, 0 FROM made`,
      [bucketId, objectLock ? VERSIONING.ENABLED : VERSIONING.NEVER, objectLock],
    )
  }

  async lastId(): Promise<number> {
    const [row] = await this.#pool.query<[number]>('SELECT coalesce(max(bucket_id), 0) FROM bucket_state')
    return row![0]
  }

  async versions(bucketId: BucketId): Promise<BucketVersions> {
    const [row] = await this.#pool.query<StateRow>(
      `SELECT ${STATE} FROM bucket_state WHERE bucket_id = $1 AND NOT deleting`,
      [bucketId],
      'bucket-versions',
    )
    if (row === undefined) throw noSuchBucket()
    return versionsOf(row)
  }

  async setVersioning(bucketId: BucketId, status: 'Enabled' | 'Suspended'): Promise<void> {
    await this.#change(bucketId, async (session, { objectLock }) => {
      if (objectLock && status === 'Suspended') {
        throw new AnvilError(
          'InvalidBucketState',
          'An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.',
        )
      }
      await session.query('UPDATE bucket_state SET versioning = $2 WHERE bucket_id = $1', [
        bucketId,
        status === 'Enabled' ? VERSIONING.ENABLED : VERSIONING.SUSPENDED,
      ])
    })
  }

  async setObjectLock(bucketId: BucketId, retention: DefaultRetention | null): Promise<void> {
    await this.#change(bucketId, async (session, { versioning }) => {
      if (versioning !== 'Enabled')
        throw new AnvilError(
          'InvalidBucketState',
          "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration",
        )
      await session.query(
        `UPDATE bucket_state
         SET object_lock = true, default_retention_mode = $2, default_retention_days = $3, default_retention_years = $4
         WHERE bucket_id = $1`,
        [
          bucketId,
          retention === null ? null : RETENTION_MODES.indexOf(retention.mode),
          retention?.days ?? null,
          retention?.years ?? null,
        ],
      )
    })
  }

  /** Runs `work` under the bucket's exclusive lock, so no commit runs in the bucket meanwhile. */
  async #change(bucketId: BucketId, work: (session: Session, present: BucketVersions) => Promise<void>): Promise<void> {
    await this.#transactions.run(async (session) => {
      const [row] = await session.query<StateRow>(
        `SELECT ${STATE} FROM bucket_state WHERE bucket_id = $1 AND NOT deleting FOR UPDATE`,
        [bucketId],
      )
      if (row === undefined) throw noSuchBucket()
      await work(session, versionsOf(row))
    })
  }

  /** Marks an empty bucket as being deleted. It is idempotent. @throws AnvilError BucketNotEmpty, NoSuchBucket */
  async beginDelete(bucketId: BucketId): Promise<void> {
    await this.#transactions.run(async (session) => {
      const [state] = await session.query<[boolean, number]>(
        'SELECT deleted, versioning FROM bucket_state WHERE bucket_id = $1 FOR UPDATE',
        [bucketId],
      )
      if (state === undefined || state[0]) throw new AnvilError('NoSuchBucket', 'the bucket does not exist')
      // Check for objects in a separate statement, after taking the lock. Its snapshot then includes the objects of all
      // writers that we had to wait for.
      const [found] = await session.query<[boolean]>(
        `SELECT EXISTS (SELECT FROM objects WHERE bucket_id = $1)
           OR EXISTS (SELECT FROM object_versions WHERE bucket_id = $1)
           OR EXISTS (SELECT FROM bucket_imports WHERE bucket_id = $1 AND phase < ${IMPORT_PHASES.indexOf('ended')})`,
        [bucketId],
      )
      if (found?.[0] === true) {
        const more = state[1] === VERSIONING.NEVER ? '' : '. You must delete all versions in the bucket.'
        throw new AnvilError('BucketNotEmpty', `The bucket you tried to delete is not empty${more}`)
      }
      await session.query('UPDATE bucket_state SET deleting = true WHERE bucket_id = $1', [bucketId])
    })
  }

  usage(): Promise<Map<BucketId, BucketUsage>> {
    return usage(this.#background)
  }

  stored(buckets: readonly BucketId[]): Promise<Map<BucketId, BucketUsage>> {
    return stored(this.#background, buckets)
  }

  /** Marks the bucket as deleted. Its row stays, so that a late `create` does not bring the bucket back. */
  async finishDelete(bucketId: BucketId): Promise<void> {
    await this.#pool.query(
      `WITH gone AS (
         UPDATE bucket_state SET deleted = true WHERE bucket_id = $1 AND deleting RETURNING bucket_id, listeners
       ),
       untold AS (
         DELETE FROM events AS e USING gone AS g WHERE e.bucket_id = g.bucket_id AND e.listener = ANY (g.listeners)
       ),
       forgotten AS (DELETE FROM lifecycle_passes WHERE bucket_id IN (SELECT bucket_id FROM gone)),
       transitions AS (DELETE FROM transition_passes WHERE bucket_id IN (SELECT bucket_id FROM gone)),
       unlisted AS (DELETE FROM inventories WHERE bucket_id IN (SELECT bucket_id FROM gone)),
       uncounted AS (DELETE FROM upload_counts WHERE bucket_id IN (SELECT bucket_id FROM gone))
       DELETE FROM bucket_usage WHERE bucket_id IN (SELECT bucket_id FROM gone)`,
      [bucketId],
    )
  }

  async movedTo(bucketId: BucketId): Promise<number | null | undefined> {
    const [row] = await this.#pool.query<[number | null]>(
      'SELECT moved_to FROM bucket_state WHERE bucket_id = $1',
      [bucketId],
      'moved-to',
    )
    return row?.[0]
  }

  async deleting(): Promise<BucketId[]> {
    const rows = await this.#background.query<[BucketId]>(
      'SELECT bucket_id FROM bucket_state WHERE deleting AND NOT deleted AND moved_to IS NULL ORDER BY bucket_id',
    )
    return rows.map(([bucketId]) => bucketId)
  }
}

const STATE = 'versioning, object_lock, default_retention_mode, default_retention_days, default_retention_years'
type StateRow = [
  versioning: number,
  objectLock: boolean,
  mode: number | null,
  days: number | null,
  years: number | null,
]

const versionsOf = ([versioning, objectLock, mode, days, years]: StateRow): BucketVersions => ({
  versioning: versioning === VERSIONING.ENABLED ? 'Enabled' : versioning === VERSIONING.SUSPENDED ? 'Suspended' : null,
  objectLock,
  defaultRetention: mode === null ? null : { mode: RETENTION_MODES[mode]!, days, years },
})

const noSuchBucket = (): AnvilError => new AnvilError('NoSuchBucket', 'the bucket does not exist or is being deleted')

/**
 * SQL for the ids of buckets that are in another database, or are moving there. Background work must not touch their
 * rows.
 */
export const MOVED_BUCKETS = 'ARRAY(SELECT bucket_id FROM bucket_state WHERE moved_to IS NOT NULL)'

/**
 * Like `lockBucket`, for changes that are allowed while the bucket is being deleted.
 * @throws AnvilError MetadataUnavailable if the bucket is in another database
 */
export const lockPresentBucket = async (session: Session, bucketId: BucketId): Promise<void> =>
  void (await lockedState(session, bucketId))

async function lockedState(
  session: Session,
  bucketId: BucketId,
): Promise<[deleting: boolean, versioning: number, objectLock: boolean, hasListeners: boolean] | null> {
  const [state] = await session.query<[boolean, number, boolean, boolean, boolean]>(
    `SELECT deleting, versioning, object_lock, listeners IS NOT NULL, moved_to IS NOT NULL FROM bucket_state
     WHERE bucket_id = $1 FOR SHARE`,
    [bucketId],
    'lock-bucket',
  )
  if (state === undefined) return null
  const [deleting, versioning, objectLock, hasListeners, isMoved] = state
  if (isMoved) throw bucketMoved()
  return [deleting, versioning, objectLock, hasListeners]
}

/**
 * Takes a shared lock on the bucket's row, and returns its settings. They cannot change until the transaction ends.
 * @throws AnvilError NoSuchBucket, MetadataUnavailable if the bucket is in another database
 */
export async function lockBucket(
  session: Session,
  bucketId: BucketId,
): Promise<{ hasVersions: boolean; objectLock: boolean; hasListeners: boolean }> {
  const state = await lockedState(session, bucketId)
  if (state === null || state[0]) throw noSuchBucket()
  return { hasVersions: state[1] !== VERSIONING.NEVER, objectLock: state[2], hasListeners: state[3] }
}

/**
 * Copies objects within a bucket without copying bytes. The copy refers to the same stored data as its source, and
 * raises that data's reference count (rule `live-references`, ../commit/sql/copies.sql).
 */
import { checkWriteCondition } from '../../../shared/s3/write-condition.ts'
import type { Session } from '../../postgres/session.ts'
import { sendArray } from '../commit/batch.ts'
import type { Ledger } from '../commit/ledger.ts'
import type { Mutation, MutationResult } from '../commit/mutation.ts'
import { isRefused, OUTCOME, resultsOf } from '../commit/outcome.ts'
import { putProgram, Submitter, type ObjectWrite } from '../commit/submitter.ts'
import type { Transactions } from '../commit/transaction.ts'
import { LOCK_KEY } from '../commit/versioning.ts'
import type { EventOrigin, ObjectRecord, PutOutcome, SelfCopyRequest, WriteCondition } from '../contract.ts'
import { lockBucket } from './buckets.ts'
import { REVISIONS, type Lookups } from './lookups.ts'
import { checkRecord, refusal } from './objects.ts'

type SelfCopy = (PutOutcome & { copy: ObjectRecord }) | null

export interface CopyComponents {
  submitter: Submitter
  revisions: Lookups['revisions']
  /** Their connections must have the functions of the group commit. */
  transactions: Transactions
  ledger: Ledger
}

export class Copies {
  readonly #components: CopyComponents

  constructor(components: CopyComponents) {
    this.#components = components
  }

  async putReference(
    record: ObjectRecord,
    condition: WriteCondition,
    origin?: EventOrigin,
  ): Promise<PutOutcome | null> {
    const { code, ...outcome } = await this.#components.submitter.write(copyWrite(record, origin), (hasVersions) =>
      putProgram(condition, hasVersions),
    )
    if (code === OUTCOME.CHANGED) return null
    if (isRefused(code)) throw refusal(code, condition)
    return outcome
  }

  async copyOntoItself(request: SelfCopyRequest): Promise<SelfCopy> {
    const { submitter, revisions, transactions, ledger } = this.#components
    const copied = await rewrite(submitter, request, await revisions.get(request.bucketId, request.key))
    if (copied !== 'changed') return copied
    // Another writer came first, and could do so every time. So read the row again under its lock.
    const batchId = ledger.newId()
    const result = await transactions.run((session) => rewriteLocked(session, batchId, request))
    ledger.acknowledge([batchId])
    return result === 'changed' ? null : result
  }
}

/** Writes the copy of an object onto its key, unless the row has changed since it was `found`. */
async function rewrite(
  submitter: Submitter,
  { condition, origin, copyOf }: SelfCopyRequest,
  found: { record: ObjectRecord; revision: string } | null,
): Promise<SelfCopy | 'changed'> {
  const copy = found === null ? null : copyOf(found.record)
  if (found === null || copy === null) return null
  checkWriteCondition(condition, found.record.etag)
  const { code, ...outcome } = await submitter.write(copyWrite(copy, origin), (hasVersions) => ({
    program: hasVersions ? 'rewriteVersion' : 'rewrite',
    condition: found.revision,
  }))
  if (code === OUTCOME.PRECONDITION_FAILED || code === OUTCOME.ABSENT || code === OUTCOME.CHANGED) return 'changed'
  if (isRefused(code)) throw refusal(code, {})
  return { ...outcome, copy }
}

/** Locks and reads the row, and writes its copy as a batch of one in the same transaction. */
async function rewriteLocked(session: Session, id: string, request: SelfCopyRequest): Promise<SelfCopy | 'changed'> {
  const { bucketId, key } = request
  const { hasVersions } = await lockBucket(session, bucketId)
  if (hasVersions) await session.query(LOCK_KEY, [bucketId, key], 'lock-versions')
  const [row] = await session.rows(`${REVISIONS.sql} FOR UPDATE`, [bucketId, [key]], 'lock-copied', REVISIONS.read)
  const submit = async (mutation: Mutation): Promise<MutationResult> =>
    resultsOf(1, await sendArray(session, { id, acknowledged: [], mutations: [mutation] }))[0]!
  const submitter = new Submitter({ submit }, new Set(hasVersions ? [bucketId] : []))
  return rewrite(submitter, request, row === undefined ? null : REVISIONS.of(bucketId, row))
}

function copyWrite(record: ObjectRecord, origin: EventOrigin | undefined): ObjectWrite {
  checkRecord(record)
  // A small body is stored in the row itself (inline), so there is nothing to share.
  return {
    record,
    event: 'copy',
    origin,
    missing: null,
    bodyFrom: record.body.kind === 'inline' ? undefined : 'source',
  }
}

/**
 * Copies objects within a bucket without copying bytes. The copy refers to the same stored data as its source, and
 * raises that data's reference count (rule `live-references`, ../commit/sql/copies.sql).
 */
import { checkWriteCondition } from '../../../shared/s3/write-condition.ts'
import { isRefused, OUTCOME } from '../commit/outcome.ts'
import { AGAIN, putProgram, untilUnchanged, type ObjectWrite, type Submitter } from '../commit/submitter.ts'
import type { EventOrigin, ObjectRecord, PutOutcome, SelfCopyRequest, WriteCondition } from '../contract.ts'
import type { Lookups } from './lookups.ts'
import { checkRecord, refusal } from './objects.ts'

export class Copies {
  readonly #submitter: Submitter
  readonly #revisions: Lookups['revisions']
  readonly #waitMs: number

  constructor(submitter: Submitter, revisions: Lookups['revisions'], waitMs: number) {
    this.#submitter = submitter
    this.#revisions = revisions
    this.#waitMs = waitMs
  }

  async putReference(
    record: ObjectRecord,
    condition: WriteCondition,
    origin?: EventOrigin,
  ): Promise<PutOutcome | null> {
    const { code, ...outcome } = await this.#submitter.write(copyWrite(record, origin), (hasVersions) =>
      putProgram(condition, hasVersions),
    )
    if (code === OUTCOME.CHANGED) return null
    if (isRefused(code)) throw refusal(code, condition)
    return outcome
  }

  copyOntoItself(request: SelfCopyRequest): Promise<(PutOutcome & { copy: ObjectRecord }) | null> {
    const { bucketId, key, condition, origin, copyOf } = request
    return untilUnchanged(this.#waitMs, async () => {
      const found = await this.#revisions.get(bucketId, key)
      const copy = found === null ? null : copyOf(found.record)
      if (found === null || copy === null) return null
      checkWriteCondition(condition, found.record.etag)
      const { code, ...outcome } = await this.#submitter.write(copyWrite(copy, origin), (hasVersions) => ({
        program: hasVersions ? 'rewriteVersion' : 'rewrite',
        condition: found.revision,
      }))
      if (code === OUTCOME.PRECONDITION_FAILED || code === OUTCOME.ABSENT || code === OUTCOME.CHANGED) return AGAIN
      if (isRefused(code)) throw refusal(code, {})
      return { ...outcome, copy }
    })
  }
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

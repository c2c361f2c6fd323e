/** What happened to each row of a batch. */
import type { VersionId } from '../../../shared/ids.ts'
import type { BatchOutcome } from './ledger.ts'
import type { MutationResult } from './mutation.ts'

/**
 * The result codes for single rows of a batch. A row that was committed normally, with the batch's time, gets no code.
 */
export const OUTCOME = {
  NO_SUCH_BUCKET: 1,
  GROUP_CLOSED: 2,
  CONDEMNED: 3,
  PRECONDITION_FAILED: 4,
  ABSENT: 5,
  /** The version is under a legal hold or retention. */
  LOCKED: 7,
  /**
   * Writes use different programs (programs.ts) for buckets with and without versions. This write used the wrong one
   * for its bucket. The caller must submit it again with the other program.
   */
  OTHER_PROGRAM: 8,
  /** The bucket is in another database, or is moving there. */
  MOVED: 9,
  /** What the writer has read to make this row has changed since: the source of a copy, or an upload or its parts. */
  CHANGED: 10,
  NO_SUCH_UPLOAD: 11,
  TOO_MANY_UPLOADS: 12,
  /** The version is a delete marker. The result array `vals` has its time. */
  DELETE_MARKER: 13,
  /** The part's upload is being completed or aborted. The caller must submit it again later. */
  UPLOAD_BUSY: 14,
  // The codes below are negative. They mean that the row was committed, and give the writer extra information.
  /** The row got a later `modified_ms` than its batch. The result array `vals` has that time. */
  MODIFIED: -1,
  /** Versioning is suspended, so the new version or delete marker has the version id `null`. */
  NULL_VERSION: -2,
  /** The version that was removed is a delete marker. */
  REMOVED_MARKER: -3,
  /** `vals` has 32 bits of the id of the version that was changed. The row has four such outcomes, in order. */
  VERSION_WORD: -4,
} as const

export const isRefused = (code: number): boolean => code > 0

/** Returns the result of each of the batch's rows, in order. */
export function resultsOf(rows: number, { modifiedMs, ords, codes, values }: BatchOutcome): MutationResult[] {
  const results = Array.from({ length: rows }, (): MutationResult => ({ modifiedMs, code: 0, versionId: null }))
  ords.forEach((ord, at) => {
    const [result, code, value] = [results[ord]!, codes[at]!, values[at]!]
    if (code === OUTCOME.MODIFIED || code === OUTCOME.DELETE_MARKER) result.modifiedMs = value
    if (code === OUTCOME.VERSION_WORD)
      result.versionId = `${result.versionId ?? ''}${value.toString(16).padStart(8, '0')}` as VersionId
    else if (code !== OUTCOME.MODIFIED) result.code = code
  })
  return results
}

/** Submits writes to the group commit, with the program that fits their bucket and their condition. */
import { newVersionId, type BucketId, type VersionId } from '../../../shared/ids.ts'
import type { PutOutcome, WriteCondition } from '../contract.ts'
import type { GroupCommit } from './group-commit.ts'
import type { Mutation, MutationResult } from './mutation.ts'
import { OUTCOME } from './outcome.ts'
import type { ProgramName } from './programs.ts'
import { MUST_BE_ABSENT } from './versioning.ts'

export type Program = Pick<Mutation, 'program' | 'condition'>

/** A mutation that writes an object. Its program and its version id are chosen for the bucket. */
export type ObjectWrite = Omit<Mutation, keyof Program | 'bucketId' | 'key' | 'record' | 'versionId'> & {
  record: NonNullable<Mutation['record']>
}

export class Submitter {
  readonly #commits: Pick<GroupCommit, 'submit'>
  readonly #versioned: Set<BucketId>

  /**
   * @param versioned the buckets that this process knows to have versions. This is only a cache: the commit checks it
   * again. Versioning can never be removed from a bucket
   */
  constructor(commits: Pick<GroupCommit, 'submit'>, versioned: Set<BucketId>) {
    this.#commits = commits
    this.#versioned = versioned
  }

  /**
   * Submits a mutation. Its form depends on whether the bucket has versions, which this class guesses from a cache. If
   * the commit refuses the guess, the other form is submitted.
   * @param mutation builds the mutation for a bucket with or without versions; it returns null if there is nothing to
   * do
   */
  async submit(
    bucketId: BucketId,
    mutation: (hasVersions: boolean) => Mutation | null,
    mustHaveVersions = false,
  ): Promise<MutationResult & { hasVersions: boolean }> {
    let hasVersions = mustHaveVersions || this.#versioned.has(bucketId)
    for (;;) {
      const wanted = mutation(hasVersions)
      if (wanted === null) return { modifiedMs: 0, code: OUTCOME.ABSENT, versionId: null, hasVersions }
      const { modifiedMs, code, versionId } = await this.#commits.submit(wanted)
      if (code !== OUTCOME.OTHER_PROGRAM) return { modifiedMs, code, versionId, hasVersions }
      hasVersions = !hasVersions
      if (hasVersions) this.#versioned.add(bucketId)
      // The cache said that the bucket has versions, but it has none. This can happen after the database was restored
      // to a time before versioning was enabled.
      else this.#versioned.delete(bucketId)
    }
  }

  /** Writes an object, as a new version if its bucket has versions. `code` says whether the write was refused. */
  async write(
    { record, event, origin, missing, bodyFrom, upload }: ObjectWrite,
    programOf: (hasVersions: boolean) => Program,
  ): Promise<PutOutcome & { code: number }> {
    let versionId: VersionId | null = null
    const { bucketId, key } = record
    const { code, modifiedMs } = await this.submit(bucketId, (hasVersions) => {
      const { program, condition } = programOf(hasVersions)
      versionId = hasVersions ? newVersionId() : null
      const written = hasVersions ? { ...record, versionId } : record
      return {
        program,
        condition,
        event,
        origin,
        bucketId,
        key,
        record: written,
        versionId: null,
        missing,
        bodyFrom,
        upload,
      }
    })
    return { code, modifiedMs, versionId: code === OUTCOME.NULL_VERSION ? null : versionId }
  }
}

/** The program that writes an object under this condition. */
export function putProgram(condition: WriteCondition, hasVersions: boolean): Program {
  if (hasVersions) return versionProgram(condition, 'putVersion')
  const { ifNoneMatch, ifMatch } = condition
  if (ifNoneMatch === '*') return { program: 'create', condition: null }
  if (ifNoneMatch !== undefined) return { program: 'putUnless', condition: ifNoneMatch.join(',') }
  if (ifMatch !== undefined) return { program: 'replace', condition: ifMatch }
  return { program: 'put', condition: null }
}

export function versionProgram(
  { ifNoneMatch, ifMatch }: WriteCondition,
  program: 'putVersion' | 'markDeleted',
): Program {
  // Only a put can have a list of ETags: a delete refuses If-None-Match.
  if (typeof ifNoneMatch === 'object') return { program: 'putVersionUnless', condition: ifNoneMatch.join(',') }
  const condition = ifNoneMatch === undefined ? (ifMatch ?? null) : MUST_BE_ABSENT
  return { program: condition === null ? program : (`${program}If` satisfies ProgramName), condition }
}

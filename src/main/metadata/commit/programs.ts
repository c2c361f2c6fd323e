/**
 * A program is one kind of write that the group commit can run, such as `put` or `delete`. This file lists the programs
 * and prepares their statements. sql/commit-batch.sql has the steps of each program.
 */
import { sql } from './sql.ts'

const WITHOUT_VERSIONS = [
  'put',
  'putUnless',
  'create',
  'replace',
  'rewrite',
  'setTags',
  'delete',
  'expire',
  'adopt',
] as const
const WITH_VERSIONS = [
  'putVersion',
  'putVersionIf',
  'putVersionUnless',
  'rewriteVersion',
  'setVersionTags',
  'markDeleted',
  'markDeletedIf',
  'removeVersion',
  'removeGovernedVersion',
  'adoptVersion',
  'adoptOnlyVersion',
  'replicate',
  'removeReplica',
  'markExpired',
  'removeExpired',
] as const
const OF_UPLOADS = ['createUpload', 'putPart'] as const

export type ProgramName = (typeof WITHOUT_VERSIONS | typeof WITH_VERSIONS | typeof OF_UPLOADS)[number]
export const PROGRAMS: readonly ProgramName[] = [...WITHOUT_VERSIONS, ...WITH_VERSIONS, ...OF_UPLOADS]
export const hasVersions = (program: ProgramName): boolean => (WITH_VERSIONS as readonly string[]).includes(program)
export const removesVersions = (program: ProgramName): boolean => program.startsWith('remove')

/** The names of the prepared statements. */
export const COMMIT_BATCH = 'commit-batch'
export const BEFORE_COPY = 'before-copy'
export const AFTER_COPY = 'after-copy'

/**
 * Every statement of a batch begins with this SQL comment, so that ledger.ts can find stalled batches in
 * pg_stat_activity.
 */
export const BATCH_COMMENT = '/* anvil batch */'

/**
 * SQL that runs once on each new connection that commits batches. It creates the temporary functions, and prepares the
 * statements that call them.
 */
export const WRITER_SETUP = [
  sql('writer_setup'),
  prepare(COMMIT_BATCH, 'commit_batch', 15),
  prepare(BEFORE_COPY, 'before_copy', 13),
  prepare(AFTER_COPY, 'after_copy', 6),
].join('\n')

/**
 * Returns SQL that prepares a call of `sqlFunction`. The PREPARE is wrapped in EXECUTE to keep its source text short.
 * Otherwise, Postgres would keep the whole setup script as that text, copy it for each call, and log it with each
 * error.
 */
function prepare(name: string, sqlFunction: string, parameters: number): string {
  const list = Array.from({ length: parameters }, (_, i) => `$${i + 1}`).join(', ')
  const statement = `${BATCH_COMMENT} PREPARE "${name}" AS SELECT * FROM pg_temp.${sqlFunction}(${list})`
  return `DO $do$ BEGIN EXECUTE '${statement}'; END $do$;`
}

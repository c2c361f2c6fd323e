/** The programs of the group commit, and how the writer calls them. sql/commit-batch.sql has their steps. */
import type { ObjectEvent } from '../contract.ts'
import { eventKind, originsText, type Origins } from '../features/events.ts'
import { sql } from './sql.ts'

const WITHOUT_VERSIONS = ['put', 'create', 'replace', 'delete', 'expire', 'adopt'] as const
const WITH_VERSIONS = [
  'putVersion',
  'putVersionIf',
  'markDeleted',
  'markDeletedIf',
  'removeVersion',
  'removeGovernedVersion',
  'adoptVersion',
  'replicate',
  'markExpired',
  'removeExpired',
] as const

export type ProgramName = (typeof WITHOUT_VERSIONS | typeof WITH_VERSIONS)[number]
export const PROGRAMS: readonly ProgramName[] = [...WITHOUT_VERSIONS, ...WITH_VERSIONS]
export const hasVersions = (program: ProgramName): boolean => (WITH_VERSIONS as readonly string[]).includes(program)
export const removesVersions = (program: ProgramName): boolean => program.startsWith('remove')

/** Name of the prepared statement. */
export const COMMIT_BATCH = 'commit-batch'

/** Makes the function and the prepared statement, for a new connection of the writer. */
export const WRITER_SETUP = sql('writer_setup', { COMMIT_BATCH })

/** The piece `write_versions` of sql/versions.sql for another transaction, which has its rows in the table `input`. */
export const writeVersions = (input: string): string => sql('write_versions', { INPUT: input })

export interface BatchCall {
  program: ProgramName
  event: ObjectEvent['kind']
  buckets: Iterable<number>
  groups: Iterable<number>
  /** Some shards are missing. */
  isIncomplete: boolean
  origins: Origins
  batchId: string
  acknowledged: string[]
  backend: { pid: number; startUs: number }
}

const list = (values: Iterable<number | string>): string => `{${[...values].join()}}`

/** The parameters of COMMIT_BATCH, but for the last: a RowArray of the mutations. */
export const batchValues = ({
  program,
  event,
  buckets,
  groups,
  isIncomplete,
  origins,
  batchId,
  acknowledged,
  backend,
}: BatchCall): string[] =>
  [
    program,
    eventKind(event),
    list(buckets),
    list(groups),
    hasVersions(program),
    isIncomplete,
    batchId,
    list(acknowledged),
    backend.pid,
    backend.startUs,
    originsText(origins),
  ].map(String)

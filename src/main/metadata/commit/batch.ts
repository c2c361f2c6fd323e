/**
 * Commits a batch by passing its rows as an array to the function in sql/commit-batch.sql. Unlike COPY, this works for
 * every batch.
 */
import { asText } from '../../postgres/wire/prepared-call.ts'
import { RowArray } from '../../postgres/wire/row-encoder.ts'
import type { Session } from '../../postgres/session.ts'
import { eventKind, originsText } from '../features/events.ts'
import type { BatchOutcome } from './ledger.ts'
import { encodeMutation, mutationBytes, newBlobOf, originsOf, type Mutation } from './mutation.ts'
import { COMMIT_BATCH, hasVersions } from './programs.ts'

/** One attempt to commit several mutations (writes or deletes of keys) in one transaction. */
export interface Batch {
  /** The id under which the batch is recorded in the table `commit_batches` (ledger.ts). */
  id: string
  /**
   * The ids of earlier batches whose outcome the writer has received. Their rows in `commit_batches` are no longer
   * needed, so this batch deletes them.
   */
  acknowledged: string[]
  /** The changes to commit. All of them are of the same kind (`kindOf`). */
  mutations: readonly Mutation[]
  /** For each mutation: 1 if it is the first of its key, 2 if it is the second, and so on. @default all are first */
  turns?: readonly number[] | undefined
}

/**
 * What Postgres tells about a batch besides its outcome. copy-policy.ts uses these hints to decide whether later
 * batches are sent with COPY or as an array.
 */
export interface Hints {
  /** Whether a bucket of the batch needs an event for each change, for example for notifications or replication. */
  hasListeners: boolean
  /**
   * Whether COPY could have written the batch: it overwrote nothing, no row was refused, and its buckets allow COPY.
   */
  fitsCopy: boolean
}

export type BatchAnswer = BatchOutcome & Hints

/**
 * Commits the batch by sending its rows as one array parameter, and returns Postgres' answer.
 * @throws pg.DatabaseError, ConnectionLost
 */
export async function sendArray(session: Session, batch: Batch): Promise<BatchAnswer> {
  const { mutations, turns } = batch
  const { event, bodyFrom = '' } = mutations[0]!
  const byTurn = turns === undefined ? [mutations] : [...Map.groupBy(mutations, (_, ord) => turns[ord]).values()]
  const rows = new RowArray(batchBytes(mutations))
  mutations.forEach((mutation, ord) => encodeMutation(rows, ord, turns?.[ord] ?? 1, mutation))
  const values = batchParameters(session, batch, new Set(mutations.map(({ bucketId }) => bucketId)))
  values.push(
    String(eventKind(event)),
    String(isIncomplete(mutations)),
    byTurn.map((turn) => originsText(originsOf(turn))).join('\n'),
    bodyFrom,
    String(byTurn.length),
  )
  const [row] = await session.call(COMMIT_BATCH, values, rows.end(), asText)
  return answerOf(row!)
}

/**
 * Returns the first arguments of the SQL functions that commit a batch. Their order must match `batch_parameters` in
 * sql/commit-batch.sql.
 */
export function batchParameters({ backend }: Session, batch: Batch, buckets: Iterable<number>): string[] {
  const { program } = batch.mutations[0]!
  const groups = new Set<number>()
  const blobIds: string[] = []
  for (const mutation of batch.mutations) {
    const blob = newBlobOf(mutation)
    if (blob === null) continue
    groups.add(blob.pgId)
    blobIds.push(blob.blobId)
  }
  return [
    program,
    String(hasVersions(program)),
    arrayText(buckets),
    arrayText(groups),
    arrayText(blobIds),
    batch.id,
    arrayText(batch.acknowledged),
    String(backend.pid),
    String(backend.startUs),
  ]
}

export const answerOf = ([modifiedMs, ords, codes, values, hasListeners, fitsCopy]: (
  | string
  | null
)[]): BatchAnswer => ({
  modifiedMs: Number(modifiedMs),
  ords: numbers(ords),
  codes: numbers(codes),
  values: numbers(values),
  hasListeners: hasListeners === 't',
  fitsCopy: fitsCopy === 't',
})

export const batchBytes = (mutations: readonly Mutation[]): number =>
  mutations.reduce((bytes, mutation) => bytes + mutationBytes(mutation), 0)

/** Whether a drive failed to store its shard for any of these writes. The commit must then queue a repair. */
export const isIncomplete = (mutations: readonly Mutation[]): boolean =>
  mutations.some(({ missing }) => missing !== null)

export const arrayText = (values: Iterable<number | string>): string => `{${[...values].join()}}`

const numbers = (text: string | null | undefined): number[] =>
  text === null || text === undefined ? [] : text.slice(1, -1).split(',').map(Number)

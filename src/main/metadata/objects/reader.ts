/**
 * Runs one kind of lookup (lookups.ts). Concurrent reads of one bucket are combined into one query. A read
 * never joins a query that was already sent, because that query could return an object that has been overwritten since.
 */
import type { BucketId } from '../../../shared/ids.ts'
import type { DataRow } from '../../postgres/wire/binary-rows.ts'
import { isStorable } from './keys.ts'
import type { Pool } from '../../postgres/pool.ts'
import { asBinary, type Results } from '../../postgres/wire/prepared-call.ts'

const MAX_KEYS = 500

/** The callers that wait for the same key, as a linked list. */
interface Waiting<Found> {
  resolve(found: Found | null): void
  reject(error: unknown): void
  next: Waiting<Found> | undefined
}

/** Keys that wait for the next query of their bucket. */
interface Batch<Found> {
  keys: Map<string, Waiting<Found>>
  /** The time at which the oldest read of this batch times out. */
  deadlineMs: number
}

/** Describes a kind of lookup. */
export interface Lookup<Row extends { key: string }, Found> {
  /** The name under which each connection has prepared `sql`. */
  name: string
  /** $1 is the bucket, and $2 the keys. It returns at most one row for each key. */
  sql: string
  read: (row: DataRow) => Row
  of: (bucketId: BucketId, row: Row) => Found
}

export class Reader<Row extends { key: string }, Found> {
  readonly #pool: Pool
  readonly #lanes: number
  readonly #lookup: Lookup<Row, Found>
  readonly #results: Results<Row>
  readonly #next = new Map<BucketId, Batch<Found>>()
  #busy = 0
  #scheduled = false

  /** `lanes` is the number of queries that may run at the same time. */
  constructor(pool: Pool, lanes: number, lookup: Lookup<Row, Found>) {
    this.#pool = pool
    this.#lanes = lanes
    this.#lookup = lookup
    this.#results = asBinary(lookup.read)
  }

  get(bucketId: BucketId, key: string): Promise<Found | null> {
    if (!isStorable(key)) return Promise.resolve(null)
    const { keys } = this.#next.get(bucketId) ?? this.#beginBatch(bucketId)
    if (!this.#scheduled) {
      this.#scheduled = true
      setImmediate(this.#sendScheduled)
    }
    return new Promise((resolve, reject) => keys.set(key, { resolve, reject, next: keys.get(key) }))
  }

  #beginBatch(bucketId: BucketId): Batch<Found> {
    const batch = { keys: new Map(), deadlineMs: Date.now() + this.#pool.waitMs }
    this.#next.set(bucketId, batch)
    return batch
  }

  readonly #sendScheduled = (): void => {
    this.#scheduled = false
    this.#send()
  }

  #send(): void {
    for (const [bucketId, batch] of this.#next) {
      if (this.#busy === this.#lanes) return
      this.#next.delete(bucketId)
      if (batch.keys.size > MAX_KEYS) {
        const rest = [...batch.keys].slice(MAX_KEYS)
        for (const [key] of rest) batch.keys.delete(key)
        this.#next.set(bucketId, { keys: new Map(rest), deadlineMs: batch.deadlineMs })
      }
      this.#busy++
      void this.#read(bucketId, batch)
    }
  }

  async #read(bucketId: BucketId, { keys, deadlineMs }: Batch<Found>): Promise<void> {
    const { name, of } = this.#lookup
    try {
      const rows = await this.#pool.call(
        name,
        [String(bucketId)],
        textArray([...keys.keys()]),
        this.#results,
        deadlineMs,
      )
      for (const row of rows) for (let read = keys.get(row.key); read; read = read.next) read.resolve(of(bucketId, row))
      // Keys without a row have no object, so their reads get null. Reads that were resolved above ignore this second
      // call.
      if (rows.length < keys.size) for (const read of allReads(keys)) read.resolve(null)
    } catch (error) {
      for (const read of allReads(keys)) read.reject(error)
    } finally {
      this.#busy--
      this.#send()
    }
  }
}

function* allReads<Found>(keys: Batch<Found>['keys']): Iterable<Waiting<Found>> {
  for (const first of keys.values())
    for (let read: Waiting<Found> | undefined = first; read; read = read.next) yield read
}

const TEXT = 25

/**
 * Encodes a `text[]` in Postgres' binary format (see array_recv in its source). The header has the number of
 * dimensions, a flag for nulls, the element type, the length, and the lower bound. Each text follows, with its length
 * before it.
 */
function textArray(texts: readonly string[]): Buffer {
  const bytes = Buffer.allocUnsafe(texts.reduce((sum, text) => sum + 4 + text.length * 3, 20))
  let at = 0
  for (const value of [1, 0, TEXT, texts.length, 1]) at = bytes.writeInt32BE(value, at)
  for (const text of texts) {
    const written = bytes.write(text, at + 4, 'utf8')
    at = bytes.writeInt32BE(written, at) + written
  }
  return bytes.subarray(0, at)
}

/**
 * Reads of live objects. Reads of one bucket that wait at the same time share a query. None joins a query that was sent
 * already: it could return an object that was replaced since.
 */
import type { BucketId } from '../../../shared/ids.ts'
import type { DataRow } from '../../postgres/wire/binary-rows.ts'
import { isStorable } from './keys.ts'
import type { Pool } from '../../postgres/pool.ts'
import { asBinary, type Results } from '../../postgres/wire/prepared-call.ts'
import { HEAD, headOf, objectOf, WHOLE } from '../commit/object-row.ts'

/** What the two readers read: objects without the bytes of inline bodies, and with them. */
export const HEADS = { name: 'head', selection: HEAD, of: headOf }
export const BODIES = { name: 'get', selection: WHOLE, of: objectOf }

const MAX_KEYS = 500

interface Waiting<Found> {
  resolve(found: Found | null): void
  reject(error: unknown): void
}

/** Keys that wait for the next query of their bucket. */
interface Batch<Found> {
  keys: Map<string, Waiting<Found>[]>
  /** Until when the first of them waits. */
  deadlineMs: number
}

/** Which columns are read, and what is made of them. */
export interface Wanted<Row, Found> {
  /** Of the prepared statement that `readerSetup` makes. */
  name: string
  selection: { columns: string; read(row: DataRow): Row }
  of(bucketId: BucketId, row: Row): Found
}

export class Reader<Row extends { key: string }, Found> {
  readonly #pool: Pool
  readonly #lanes: number
  readonly #wanted: Wanted<Row, Found>
  readonly #results: Results<Row>
  readonly #next = new Map<BucketId, Batch<Found>>()
  #busy = 0
  #scheduled = false

  /** @param lanes queries under way at once */
  constructor(pool: Pool, lanes: number, wanted: Wanted<Row, Found>) {
    this.#pool = pool
    this.#lanes = lanes
    this.#wanted = wanted
    this.#results = asBinary(wanted.selection.read)
  }

  get(bucketId: BucketId, key: string): Promise<Found | null> {
    if (!isStorable(key)) return Promise.resolve(null)
    return new Promise((resolve, reject) => {
      let batch = this.#next.get(bucketId)
      if (batch === undefined)
        this.#next.set(bucketId, (batch = { keys: new Map(), deadlineMs: Date.now() + this.#pool.waitMs }))
      const waiting = batch.keys.get(key)
      if (waiting === undefined) batch.keys.set(key, [{ resolve, reject }])
      else waiting.push({ resolve, reject })
      this.#schedule()
    })
  }

  getMany(bucketId: BucketId, keys: string[]): Promise<(Found | null)[]> {
    return Promise.all(keys.map((key) => this.get(bucketId, key)))
  }

  #schedule(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    setImmediate(() => {
      this.#scheduled = false
      this.#send()
    })
  }

  #send(): void {
    while (this.#busy < this.#lanes) {
      const first = this.#next.entries().next()
      if (first.done === true) return
      const [bucketId, batch] = first.value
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

  async #read(bucketId: BucketId, { keys: batch, deadlineMs }: Batch<Found>): Promise<void> {
    const { name, of } = this.#wanted
    try {
      const rows = await this.#pool.call(
        name,
        [String(bucketId)],
        textArray([...batch.keys()]),
        this.#results,
        deadlineMs,
      )
      for (const row of rows) {
        const waiting = batch.get(row.key)
        if (waiting === undefined) continue
        batch.delete(row.key)
        for (const { resolve } of waiting) resolve(of(bucketId, row))
      }
      for (const waiting of batch.values()) for (const { resolve } of waiting) resolve(null)
    } catch (error) {
      for (const waiting of batch.values()) for (const { reject } of waiting) reject(error)
    } finally {
      this.#busy--
      this.#send()
    }
  }
}

/** For connections that readers use. */
export const readerSetup = (wanted: readonly Pick<Wanted<unknown, unknown>, 'name' | 'selection'>[]): string =>
  wanted
    .map(
      ({ name, selection }) =>
        `PREPARE "${name}" (int8, text[]) AS SELECT ${selection.columns} FROM objects
         WHERE bucket_id = $1 AND key = ANY($2)`,
    )
    .join('; ')

const TEXT = 25

/**
 * array_recv in Postgres' source: count of dimensions, whether any text is null, type, length, lower bound; then each
 * text with its length.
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

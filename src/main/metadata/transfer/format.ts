/**
 * The format of a metadata export:
 *
 * 1. One line of JSON, the head.
 * 2. For each table, one line of JSON with its database, name and columns. Its rows follow in COPY's text format, cut
 *    into frames. A frame is a length (4 bytes, big-endian) and that many bytes. A frame of length 0 ends the table.
 * 3. One line of JSON with `end`, the number of rows, and the SHA-256 of all bytes before this line. It shows whether
 *    the export was truncated or changed.
 */
import { createHash, type Hash } from 'node:crypto'
import { SIDES, type Side, type TableColumns } from './tables.ts'

const FORMAT = 'anvil-metadata'
/** The version of the file format. It does not cover the database schema, which `ExportHead.schema` describes. */
export const FORMAT_VERSION = 1
const MAX_LINE_BYTES = 256 * 1024

export interface ExportHead {
  format: string
  version: number
  /** A random id of 32 hex digits. */
  id: string
  /** The time of the export, by the regional database's clock. The export has every commit before this time. */
  exportedMs: number
  /** The version of Anvil that made the export. */
  anvil: string
  deploymentId: string
  region: string
  /** The system id of the regional server. `snapshot` (a pg_snapshot) and `timeline` are also from that server. */
  systemId: string
  snapshot: string
  timeline: number
  /** The epoch of the global database (rule `drive-stamps`). Exports of earlier versions lack it. */
  globalEpoch?: number
  /** Until when the nodes keep the data that the export names (hold.ts). It is absent if they keep none. */
  keptUntilMs?: number
  /** Names of the migrations that were applied. */
  schema: Record<Side, string[]>
  /** The last value of each sequence. */
  sequences: Record<Side, Record<string, number>>
}

export interface TableHead extends TableColumns {
  database: Side
}

export interface ExportEnd {
  end: true
  rows: number
  sha256: string
}

/** An error for the operator: the export is unusable, or the databases are not in the state that the command needs. */
export class TransferError extends Error {
  override readonly name = 'TransferError'
}

/** The export is truncated or changed. Another copy of the file may be whole. */
export class DamagedExport extends TransferError {}

/** Encodes an export, and computes its digest on the way. */
export class ExportWriter {
  readonly #digest = createHash('sha256')
  #rows = 0

  head(head: Omit<ExportHead, 'format' | 'version'>): Buffer {
    return this.#add(line({ format: FORMAT, version: FORMAT_VERSION, ...head }))
  }

  table(head: TableHead): Buffer {
    return this.#add(line(head))
  }

  *frame(chunk: Buffer): Generator<Buffer, void> {
    if (chunk.length === 0) return
    yield this.#add(frameHead(chunk.length))
    yield this.#add(chunk)
  }

  tableEnd(rows: number): Buffer {
    this.#rows += rows
    return this.#add(frameHead(0))
  }

  end(): Buffer {
    return line({ end: true, rows: this.#rows, sha256: this.#digest.digest('hex') } satisfies ExportEnd)
  }

  #add(bytes: Buffer): Buffer {
    this.#digest.update(bytes)
    return bytes
  }
}

/** Reads an export from chunks of any size. It buffers at most one chunk and one line. */
export class ExportReader {
  readonly #source: AsyncIterator<Buffer>
  readonly #digest: Hash = createHash('sha256')
  #buffer: Buffer = Buffer.alloc(0)

  constructor(source: AsyncIterable<Buffer>) {
    this.#source = source[Symbol.asyncIterator]()
  }

  /** Reads the head. @throws TransferError if the stream is not an export, or has another format version */
  async head(): Promise<ExportHead> {
    const head = await this.#line()
    if (head['format'] !== FORMAT) throw new DamagedExport('this is no export of metadata')
    if (head['version'] !== FORMAT_VERSION) {
      throw new TransferError(
        `the export has format version ${String(head['version'])}, this version of anvil reads ${FORMAT_VERSION}: ` +
          `import it with the version that made it (${String(head['anvil'])})`,
      )
    }
    if (!isHead(head)) throw new DamagedExport('the export is damaged: its head is not whole')
    return head
  }

  /**
   * Reads the head of the next table. The caller must read the table's frames before the next call. At the end,
   * verifies the digest and the number of rows, and returns null.
   */
  async next(rows: number): Promise<TableHead | null> {
    const digest = this.#digest.copy()
    const next = await this.#line()
    if (next['end'] !== true) {
      if (!isTableHead(next)) throw new DamagedExport('the export is damaged: a table has no head')
      return next
    }
    if (next['sha256'] !== digest.digest('hex'))
      throw new DamagedExport('the export is damaged: its checksum is another one')
    if (next['rows'] !== rows)
      throw new DamagedExport(`the export is damaged: it should hold ${String(next['rows'])} rows and holds ${rows}`)
    if (this.#buffer.length > 0 || !(await this.#source.next()).done)
      throw new DamagedExport('the export is damaged: something follows its end')
    return null
  }

  /** Yields the rows of the table whose head was just read. */
  async *frames(): AsyncGenerator<Buffer, void> {
    for (;;) {
      while (this.#buffer.length < 4) await this.#more()
      let left = this.#buffer.readUInt32BE()
      this.#take(4)
      if (left === 0) return
      while (left > 0) {
        if (this.#buffer.length === 0) await this.#more()
        const chunk = this.#take(Math.min(left, this.#buffer.length))
        left -= chunk.length
        yield chunk
      }
    }
  }

  async #line(): Promise<Record<string, unknown>> {
    for (let from = 0; ;) {
      const at = this.#buffer.indexOf(0x0a, from)
      if (at >= 0) return parseLine(this.#take(at + 1).toString('utf8'))
      if (this.#buffer.length > MAX_LINE_BYTES) throw new DamagedExport('this is no export of metadata')
      from = this.#buffer.length
      await this.#more()
    }
  }

  #take(bytes: number): Buffer {
    const taken = this.#buffer.subarray(0, bytes)
    this.#buffer = this.#buffer.subarray(bytes)
    this.#digest.update(taken)
    return taken
  }

  async #more(): Promise<void> {
    const { value, done } = await this.#source.next()
    if (done === true) throw new DamagedExport('the export is cut off')
    this.#buffer = this.#buffer.length === 0 ? value : Buffer.concat([this.#buffer, value])
  }
}

/** Counts the rows in a chunk. COPY's text format has one line for each row, and escapes newlines in values. */
export function rowsIn(chunk: Buffer): number {
  let rows = 0
  for (let at = chunk.indexOf(0x0a); at >= 0; at = chunk.indexOf(0x0a, at + 1)) rows++
  return rows
}

const line = (value: object): Buffer => Buffer.from(`${JSON.stringify(value)}\n`)

function frameHead(bytes: number): Buffer {
  const head = Buffer.allocUnsafe(4)
  head.writeUInt32BE(bytes)
  return head
}

function parseLine(text: string): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(text)
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>
  } catch {
    // The line is not JSON. The error below reports that.
  }
  throw new DamagedExport('this is no export of metadata, or it is damaged')
}

const isStrings = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every((one) => typeof one === 'string')

function isHead(head: Record<string, unknown>): head is Record<string, unknown> & ExportHead {
  const texts = ['id', 'anvil', 'deploymentId', 'region', 'systemId', 'snapshot'].every(
    (name) => typeof head[name] === 'string',
  )
  const numbers =
    ['exportedMs', 'timeline'].every((name) => Number.isSafeInteger(head[name])) &&
    ['globalEpoch', 'keptUntilMs'].every((name) => Number.isSafeInteger(head[name] ?? 0))
  const { schema, sequences } = head as Partial<ExportHead>
  return (
    texts &&
    numbers &&
    SIDES.every(
      (side) =>
        isStrings(schema?.[side]) &&
        typeof sequences?.[side] === 'object' &&
        Object.values(sequences[side]).every((value) => Number.isSafeInteger(value)),
    )
  )
}

const isTableHead = (head: Record<string, unknown>): head is Record<string, unknown> & TableHead =>
  SIDES.some((side) => side === head['database']) && typeof head['table'] === 'string' && isStrings(head['columns'])

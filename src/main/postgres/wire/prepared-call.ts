/**
 * Runs a prepared statement whose last parameter is binary. pg copies a large value several times, and has much
 * overhead for a small one. This class writes the protocol's messages itself (Bind, Execute, Sync), all at once. To run
 * it: `client.query(call)`.
 * https://www.postgresql.org/docs/18/protocol-message-formats.html
 */
import type { Connection } from 'pg'
import type { DataRow } from './binary-rows.ts'

/** Execute all rows of the unnamed portal; Sync. */
const END = Buffer.from([0x45, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0x53, 0, 0, 0, 4])
const TEXT_FORMAT = 0
const BINARY_FORMAT = 1

/** How the rows of an answer are read. */
export interface Results<Row> {
  format: typeof TEXT_FORMAT | typeof BINARY_FORMAT
  read(row: DataRow): Row
}

export const asText: Results<(string | null)[]> = { format: TEXT_FORMAT, read: ({ fields }) => fields }
export const asBinary = <Row>(read: (row: DataRow) => Row): Results<Row> => ({ format: BINARY_FORMAT, read })

export class PreparedCall<Row> {
  /** The rows. Resolves when the transaction has ended. */
  readonly done: Promise<Row[]>
  readonly #messages: Buffer
  readonly #read: (row: DataRow) => Row
  readonly #rows: Row[] = []
  #resolve!: (rows: Row[]) => void
  #reject!: (error: Error) => void

  /** @param values the parameters before the last one, as ASCII text */
  constructor(statement: string, values: readonly string[], last: Buffer, { format, read }: Results<Row>) {
    this.#messages = messagesOf(statement, values, last, format)
    this.#read = read
    this.done = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  submit({ stream }: Connection): void {
    stream.write(this.#messages)
  }

  // What pg's client calls as the answer comes in. After an error it calls `handleError` and nothing else.
  handleDataRow(row: DataRow): void {
    this.#rows.push(this.#read(row))
  }
  handleCommandComplete(): void {}
  handleError(error: Error): void {
    this.#reject(error)
  }
  handleReadyForQuery(): void {
    this.#resolve(this.#rows)
  }
}

function messagesOf(statement: string, values: readonly string[], last: Buffer, resultFormat: number): Buffer {
  const params = values.length + 1
  const bindBytes = values.reduce(
    (sum, value) => sum + 4 + value.length,
    1 + 4 + 1 + statement.length + 1 + 2 + 2 * params + 2 + 4 + last.length + 4,
  )
  const bytes = Buffer.allocUnsafe(bindBytes + END.length)
  bytes[0] = 0x42
  bytes.writeInt32BE(bindBytes - 1, 1)
  bytes[5] = 0 // the unnamed portal
  let at = 6 + bytes.write(statement, 6, 'latin1')
  at = bytes.writeUInt8(0, at)
  at = bytes.writeInt16BE(params, at)
  for (let i = 0; i < values.length; i++) at = bytes.writeInt16BE(TEXT_FORMAT, at)
  at = bytes.writeInt16BE(BINARY_FORMAT, at)
  at = bytes.writeInt16BE(params, at)
  for (const value of values) {
    at = bytes.writeInt32BE(value.length, at)
    at += bytes.write(value, at, 'latin1')
  }
  at = bytes.writeInt32BE(last.length, at)
  at += last.copy(bytes, at)
  at = bytes.writeInt16BE(1, at) // one format for all columns
  at = bytes.writeInt16BE(resultFormat, at)
  END.copy(bytes, at)
  return bytes
}

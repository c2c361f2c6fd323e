/**
 * Rows in Postgres' binary format: nothing is printed by the server and parsed here, and a body of n bytes is not 2n
 * digits.
 *
 * pg can ask for this format but cannot read it, because its parser turns every field into text. So `keepRowsBinary`
 * takes the rows out of what a connection receives and leaves the rest to pg.
 * https://www.postgresql.org/docs/18/protocol-message-formats.html, "DataRow"
 */
import { EventEmitter } from 'node:events'
import net from 'node:net'
import pg from 'pg'
import { KIB } from '../../../shared/limits.ts'

const DATA_ROW = 0x44
/** The type of a message, and its length without the type. */
const HEADER_BYTES = 5

/** A message with one row. Its bytes are valid until the message was handled. */
export class DataRow {
  readonly bytes: Buffer
  /** Of the first field: 4 bytes of length (-1: null), then its value. */
  readonly start: number

  constructor(bytes: Buffer, start: number) {
    this.bytes = bytes
    this.start = start
  }

  /** For queries of pg, whose results are text. */
  get fields(): (string | null)[] {
    let at = this.start
    return Array.from({ length: this.bytes.readInt16BE(at - 2) }, () => {
      const length = this.bytes.readInt32BE(at)
      at += 4
      if (length < 0) return null
      return this.bytes.toString('utf8', at, (at += length))
    })
  }
}

/** pg calls this with its socket, and once more with the TLS stream on top of it. */
interface Receiver extends EventEmitter {
  attachListeners(stream: EventEmitter): void
}

/** All local connections of this thread receive into it. What is in it is handled before the next one reads. */
const received = Buffer.allocUnsafeSlow(64 * KIB)

/** For a Postgres on this host. An ordinary socket allocates memory for each read. */
export function localSocket(): net.Socket {
  const socket: net.Socket = new net.Socket({
    onread: {
      buffer: received,
      callback(bytes, buffer) {
        socket.emit('data', buffer.subarray(0, bytes))
        return true
      },
    },
  })
  return socket
}

/** Has to be called before the client connects. */
export function keepRowsBinary(client: pg.Client): void {
  const { connection } = client as unknown as { connection: Receiver }
  const attach = connection.attachListeners.bind(connection)
  connection.attachListeners = (stream) => {
    const others = new EventEmitter()
    attach(others)
    let rest: Buffer = Buffer.alloc(0)
    stream.on('data', (chunk: Buffer) => {
      const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
      let at = 0
      let from = 0
      while (at + HEADER_BYTES <= bytes.length) {
        const end = at + 1 + bytes.readUInt32BE(at + 1)
        if (end > bytes.length) break
        if (bytes[at] === DATA_ROW) {
          if (from < at) others.emit('data', bytes.subarray(from, at))
          connection.emit('dataRow', new DataRow(bytes, at + HEADER_BYTES + 2))
          from = end
        }
        at = end
      }
      if (from < at) others.emit('data', bytes.subarray(from, at))
      // The memory of a chunk is only valid now (`localSocket`).
      rest = bytes === chunk ? Buffer.from(bytes.subarray(at)) : bytes.subarray(at)
    })
    stream.on('end', () => others.emit('end'))
  }
}

/** A query whose rows `read` decodes. */
export class BinaryQuery<Row> extends pg.Query {
  readonly done: Promise<Row[]>
  readonly #answer: Row[] = []
  readonly #read: (row: DataRow) => Row

  constructor(config: { text: string; values: unknown[]; name: string }, read: (row: DataRow) => Row) {
    super({ ...config, binary: true } as pg.QueryConfig)
    this.#read = read
    this.done = new Promise((resolve, reject) => {
      this.once('end', () => resolve(this.#answer))
      this.once('error', reject)
    })
  }

  // What pg's client calls. The reader knows the columns.
  handleRowDescription(): void {}
  handleDataRow(row: DataRow): void {
    this.#answer.push(this.#read(row))
  }
}

type Decode<Value> = (bytes: Buffer, at: number, end: number) => Value

/** By the name of the type. */
export const DECODE = {
  bool: (bytes, at) => bytes[at] === 1,
  int2: (bytes, at) => bytes.readInt16BE(at),
  int4: (bytes, at) => bytes.readInt32BE(at),
  /** Up to 2^53. */
  int8: (bytes, at) => bytes.readInt32BE(at) * 0x1_0000_0000 + bytes.readUInt32BE(at + 4),
  /** 32 hex digits. */
  uuid: (bytes, at, end) => bytes.toString('hex', at, end),
  text: (bytes, at, end) => bytes.toString('utf8', at, end),
  // A copy: the body may be sent slowly, and would hold everything that arrived with it.
  bytea: (bytes, at, end) => Buffer.from(bytes.subarray(at, end)),
} satisfies Record<string, Decode<unknown>>

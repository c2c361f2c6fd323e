/**
 * Reads rows in Postgres' binary format. The server need not print values, this process need not parse them, and a body
 * is not sent as hex digits.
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
/**
 * The size of a message header: 1 byte for the type, and 4 for the length. The length includes itself, but not the
 * type.
 */
const HEADER_BYTES = 5
const NOTHING = Buffer.alloc(0)

/** A message with one row. Its bytes are valid only while the message is handled. */
export class DataRow {
  readonly bytes: Buffer
  /** Where the first field begins. A field is 4 bytes of length (-1: null), then its value. */
  readonly start: number

  constructor(bytes: Buffer, start: number) {
    this.bytes = bytes
    this.start = start
  }

  /** The fields as text. pg's own queries read this property. */
  get fields(): (string | null)[] {
    const { bytes } = this
    const fields: (string | null)[] = []
    for (let at = this.start, left = bytes.readInt16BE(at - 2); left > 0; left--) {
      const length = bytes.readInt32BE(at)
      at += 4
      fields.push(length < 0 ? null : bytes.toString('utf8', at, (at += length)))
    }
    return fields
  }
}

/** Returns the first field of a row as text, and the row without that field. Only a `Selection` can read that rest. */
export function shiftText({ bytes, start }: DataRow): [string | null, DataRow] {
  const length = bytes.readInt32BE(start)
  const end = start + 4 + Math.max(length, 0)
  return [length < 0 ? null : bytes.toString('utf8', start + 4, end), new DataRow(bytes, end)]
}

/**
 * The part of pg's connection that is patched here. pg calls `attachListeners` with the socket, and again if TLS
 * starts.
 */
interface Receiver extends EventEmitter {
  attachListeners(stream: EventEmitter): void
}

/**
 * All connections of this thread to a Postgres on the same host share this receive buffer. That is safe, because each
 * read is handled before the next one begins.
 */
const received = Buffer.allocUnsafeSlow(64 * KIB)

/** A socket for a Postgres on this host. Unlike an ordinary socket, it allocates no memory for a read. */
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

/** Makes the client deliver rows as `DataRow`, without decoding them as text. Call this before the client connects. */
export function keepRowsBinary(client: pg.Client): void {
  const { connection } = client as unknown as { connection: Receiver }
  const attach = connection.attachListeners.bind(connection)
  connection.attachListeners = (stream) => {
    const others = new EventEmitter()
    attach(others)
    let rest: Buffer = NOTHING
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
      if (at === bytes.length) rest = NOTHING
      // Copy the incomplete message, because the next read overwrites the shared buffer (see `localSocket`).
      else rest = bytes === chunk ? Buffer.from(bytes.subarray(at)) : bytes.subarray(at)
    })
    stream.on('end', () => others.emit('end'))
  }
}

/** A query that asks for its rows in binary format, and decodes each row with `read`. */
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

  // pg's client calls these methods. `read` knows the columns, so their description is ignored.
  handleRowDescription(): void {}
  handleDataRow(row: DataRow): void {
    this.#answer.push(this.#read(row))
  }
}

type Decode<Value> = (bytes: Buffer, at: number, end: number) => Value

/** A decoder for each type of Postgres. */
export const DECODE = {
  bool: (bytes, at) => bytes[at] === 1,
  int2: (bytes, at) => bytes.readInt16BE(at),
  int4: (bytes, at) => bytes.readInt32BE(at),
  /** The result is a JavaScript number, so it is exact only up to 2^53. */
  int8: (bytes, at) => bytes.readInt32BE(at) * 0x1_0000_0000 + bytes.readUInt32BE(at + 4),
  /** Returns 32 hex digits. */
  uuid: (bytes, at, end) => bytes.toString('hex', at, end),
  text: (bytes, at, end) => bytes.toString('utf8', at, end),
  // Returns a copy, because the receive buffer is reused, and a slow client may need the body for a long time.
  bytea: (bytes, at, end) => Buffer.from(bytes.subarray(at, end)),
} satisfies Record<string, Decode<unknown>>

/**
 * Encodes rows in two binary formats of Postgres: as an array for a parameter, and as the data of a COPY. In both, a
 * field is its length (-1: null) and its value. In an array, each field begins with its type.
 */

/**
 * The ids of built-in types. https://github.com/postgres/postgres/blob/REL_18_STABLE/src/include/catalog/pg_type.dat
 */
const TYPES = { bool: 16, bytea: 17, int8: 20, int2: 21, int4: 23, text: 25, uuid: 2950, jsonb: 3802 } as const
/** The maximum size of a field's header: 4 bytes for the type and 4 for the length. */
const FIELD_HEAD_BYTES = 8

export abstract class RowEncoder {
  protected bytes: Buffer
  protected at = 0
  readonly #hasTypes: boolean

  /** @param capacityBytes the size of the buffer at first; it grows if the rows need more */
  protected constructor(capacityBytes: number, hasTypes: boolean) {
    this.bytes = Buffer.allocUnsafe(capacityBytes)
    this.#hasTypes = hasTypes
  }

  /** Begins a row. */
  abstract row(fields: number): void

  /** Returns all rows. Write nothing after this call. */
  abstract end(): Buffer

  null(type: keyof typeof TYPES): void {
    this.#field(TYPES[type], -1)
  }

  bool(value: boolean | null): void {
    this.#field(TYPES.bool, value === null ? -1 : 1)
    if (value !== null) this.bytes[this.at++] = value ? 1 : 0
  }

  int2(value: number | null): void {
    this.#field(TYPES.int2, value === null ? -1 : 2)
    if (value !== null) this.at = this.bytes.writeInt16BE(value, this.at)
  }

  int4(value: number | null): void {
    this.#field(TYPES.int4, value === null ? -1 : 4)
    if (value !== null) this.int32(value)
  }

  /** Writes a 64-bit integer. `value` must be at most 2^53. */
  int8(value: number | null): void {
    this.#field(TYPES.int8, value === null ? -1 : 8)
    if (value === null) return
    this.int32(Math.floor(value / 0x1_0000_0000))
    this.int32(value | 0)
  }

  /** Writes a UUID that is given as 32 hex digits. */
  uuid(hex: string | null): void {
    this.#field(TYPES.uuid, hex === null ? -1 : 16)
    if (hex !== null) this.at += this.bytes.write(hex, this.at, 16, 'hex')
  }

  text(value: string | null): void {
    this.#string(TYPES.text, value)
  }

  /** The binary format of jsonb is the number of that format, 1, and then the text. */
  jsonb(json: string | null): void {
    this.#string(TYPES.jsonb, json === null ? null : `\x01${json}`)
  }

  bytea(value: Buffer | null): void {
    this.#field(TYPES.bytea, value === null ? -1 : value.length)
    if (value === null) return
    this.bytes.set(value, this.at)
    this.at += value.length
  }

  /** Writes a big-endian 32-bit integer. This is faster than `writeInt32BE`, which checks its arguments. */
  protected int32(value: number): void {
    const { bytes, at } = this
    bytes[at] = value >>> 24
    bytes[at + 1] = value >>> 16
    bytes[at + 2] = value >>> 8
    bytes[at + 3] = value
    this.at = at + 4
  }

  protected reserve(bytes: number): void {
    if (this.at + bytes <= this.bytes.length) return
    const larger = Buffer.allocUnsafe(Math.max(this.bytes.length * 2, this.at + bytes))
    this.bytes.copy(larger, 0, 0, this.at)
    this.bytes = larger
  }

  #string(type: number, value: string | null): void {
    // Reserve three bytes for each UTF-16 unit, the most that UTF-8 needs. The real length is written below.
    this.#field(type, value === null ? -1 : value.length * 3)
    if (value === null) return
    const written = this.bytes.write(value, this.at, 'utf8')
    this.at -= 4
    this.int32(written)
    this.at += written
  }

  /** Begins a field, and reserves room for its value. */
  #field(type: number, length: number): void {
    this.reserve(FIELD_HEAD_BYTES + Math.max(length, 0))
    if (this.#hasTypes) this.int32(type)
    this.int32(length)
  }
}

/**
 * An array's header has five 4-byte fields: dimensions, a flag for nulls, element type, element count, and lower bound.
 */
const ARRAY_HEADER_BYTES = 20
/**
 * The type id for the array's elements. Postgres takes the real type from the statement, so any id works that is not a
 * built-in type.
 */
const COMPOSITE = 0

/**
 * Encodes rows as a binary array of a composite type (see array_recv and record_recv in Postgres' source). Each row
 * begins with its length and its number of fields.
 */
export class RowArray extends RowEncoder {
  #rows = 0
  /** Where the last row begins. */
  #rowStart = 0

  constructor(capacityBytes = 256) {
    super(ARRAY_HEADER_BYTES + capacityBytes, true)
    this.at = ARRAY_HEADER_BYTES
  }

  row(fields: number): void {
    this.#endRow()
    this.#rows++
    this.reserve(8)
    this.#rowStart = this.at
    this.at += 4
    this.int32(fields)
  }

  end(): Buffer {
    this.#endRow()
    const end = this.at
    this.at = 0
    for (const value of [1, 0, COMPOSITE, this.#rows, 1]) this.int32(value)
    return this.bytes.subarray(0, end)
  }

  #endRow(): void {
    if (this.#rows > 0) this.bytes.writeInt32BE(this.at - this.#rowStart - 4, this.#rowStart)
  }
}

/** The header of binary COPY data: the signature, 4 bytes of flags (none), and the length of the extension area (0). */
const COPY_HEADER = Buffer.from('PGCOPY\n\xff\r\n\0' + '\0'.repeat(8), 'latin1')

/**
 * The data of `COPY … FROM STDIN (FORMAT binary)`. Each row begins with the number of its fields, and -1 in its place
 * ends the data. https://www.postgresql.org/docs/18/sql-copy.html, "Binary Format"
 */
export class CopyRows extends RowEncoder {
  constructor(capacityBytes: number) {
    super(COPY_HEADER.length + capacityBytes, false)
    this.at = COPY_HEADER.copy(this.bytes)
  }

  row(fields: number): void {
    this.reserve(2)
    this.at = this.bytes.writeInt16BE(fields, this.at)
  }

  end(): Buffer {
    this.row(-1)
    return this.bytes.subarray(0, this.at)
  }
}

/**
 * Encodes rows as the binary form of an array of a composite type: array_recv and record_recv in Postgres' source. The
 * array: count of dimensions, whether any row is null, type, length, lower bound. Each row: its length, and a count of
 * fields, each with its type, its length and its bytes in the type's send format.
 */
const HEADER_BYTES = 20
/** The statement tells Postgres the composite type. So this may be any number that no built-in type has. */
const COMPOSITE = 0
/**
 * Of built-in types, by name. https://github.com/postgres/postgres/blob/REL_18_STABLE/src/include/catalog/pg_type.dat
 */
const TYPES = { bool: 16, bytea: 17, int8: 20, int2: 21, int4: 23, text: 25, uuid: 2950 } as const

export class RowArray {
  #bytes: Buffer
  #at = HEADER_BYTES
  #rows = 0
  /** Where the last row begins. */
  #row = 0

  /** @param capacityBytes how much room to begin with; there is more if the rows need it */
  constructor(capacityBytes = 1024) {
    this.#bytes = Buffer.allocUnsafe(capacityBytes)
  }

  /** Begins a row. */
  row(fields: number): void {
    this.#endRow()
    this.#rows++
    this.#need(8)
    this.#row = this.#at
    this.#at += 4
    this.#int32(fields)
  }

  null(type: keyof typeof TYPES): void {
    this.#need(8)
    this.#int32(TYPES[type])
    this.#int32(-1)
  }

  bool(value: boolean | null): void {
    if (value === null) return this.null('bool')
    this.#need(9)
    this.#int32(TYPES.bool)
    this.#int32(1)
    this.#at = this.#bytes.writeUInt8(value ? 1 : 0, this.#at)
  }

  int2(value: number | null): void {
    if (value === null) return this.null('int2')
    this.#need(10)
    this.#int32(TYPES.int2)
    this.#int32(2)
    this.#at = this.#bytes.writeInt16BE(value, this.#at)
  }

  int4(value: number | null): void {
    if (value === null) return this.null('int4')
    this.#need(12)
    this.#int32(TYPES.int4)
    this.#int32(4)
    this.#int32(value)
  }

  /** Up to 2^53. */
  int8(value: number | null): void {
    if (value === null) return this.null('int8')
    this.#need(16)
    this.#int32(TYPES.int8)
    this.#int32(8)
    this.#int32(Math.floor(value / 0x1_0000_0000))
    this.#int32(value | 0)
  }

  /** 32 hex digits. */
  uuid(hex: string | null): void {
    if (hex === null) return this.null('uuid')
    this.#need(24)
    this.#int32(TYPES.uuid)
    this.#int32(16)
    this.#at += this.#bytes.write(hex, this.#at, 16, 'hex')
  }

  text(value: string | null): void {
    if (value === null) return this.null('text')
    this.#need(8 + value.length * 3)
    this.#int32(TYPES.text)
    const written = this.#bytes.write(value, this.#at + 4, 'utf8')
    this.#bytes.writeInt32BE(written, this.#at)
    this.#at += 4 + written
  }

  bytea(value: Buffer | null): void {
    if (value === null) return this.null('bytea')
    this.#need(8 + value.length)
    this.#int32(TYPES.bytea)
    this.#int32(value.length)
    this.#at += value.copy(this.#bytes, this.#at)
  }

  /** Ends the array; the result is valid as long as this object. */
  end(): Buffer {
    this.#endRow()
    const end = this.#at
    this.#at = 0
    for (const value of [1, 0, COMPOSITE, this.#rows, 1]) this.#int32(value)
    return this.#bytes.subarray(0, end)
  }

  #endRow(): void {
    if (this.#rows > 0) this.#bytes.writeInt32BE(this.#at - this.#row - 4, this.#row)
  }

  /** Like writeInt32BE, without its checks: each field has one to three of them. */
  #int32(value: number): void {
    const bytes = this.#bytes
    const at = this.#at
    bytes[at] = value >>> 24
    bytes[at + 1] = value >>> 16
    bytes[at + 2] = value >>> 8
    bytes[at + 3] = value
    this.#at = at + 4
  }

  #need(bytes: number): void {
    if (this.#at + bytes <= this.#bytes.length) return
    const larger = Buffer.allocUnsafe(Math.max(this.#bytes.length * 2, this.#at + bytes))
    this.#bytes.copy(larger, 0, 0, this.#at)
    this.#bytes = larger
  }
}

/**
 * Finds the end of the last whole record in a piece of Postgres' log. Postgres takes damage for the end of the log, so a
 * standby must know how far the replay has to get. The format is in xlog_internal.h and xlogrecord.h. Pure.
 */
import { WAL_SEGMENT_BYTES } from '../backups/backup-list.ts'

const PAGE_BYTES = 8192
const HEADER_BYTES = { firstOfSegment: 40, other: 24 }
/** The offset of `xlp_info` in a page's header, and its flag XLP_FIRST_IS_CONTRECORD. */
const INFO_AT = 2
const CONTINUES_RECORD = 1
const ALIGNMENT = 8

export class RecordScanner {
  /** The position behind the last whole record. */
  end: number
  #position: number
  /** How much of the present record is still to come. */
  #recordBytes = 0
  /** After a switch to the next segment, the rest of the present one is empty. */
  #emptyBytes = 0
  #unread: Buffer = Buffer.alloc(0)

  /** @param start the end of a record */
  constructor(start: number) {
    this.end = this.#position = start
  }

  add(bytes: Buffer): void {
    this.#unread = Buffer.concat([this.#unread, bytes])
    for (let taken = this.#step(); taken > 0; taken = this.#step()) {
      this.#position += taken
      this.#unread = this.#unread.subarray(taken)
    }
  }

  /** Returns how many bytes it has read, or 0 if it needs more. */
  #step(): number {
    const [unread, position] = [this.#unread, this.#position]
    if (this.#emptyBytes > 0) {
      const taken = Math.min(this.#emptyBytes, unread.length)
      this.#emptyBytes -= taken
      return taken
    }
    if (position % PAGE_BYTES === 0) {
      const headerBytes = HEADER_BYTES[position % WAL_SEGMENT_BYTES === 0 ? 'firstOfSegment' : 'other']
      if (unread.length < headerBytes) return 0
      // After a crash, Postgres gives up a record whose rest it had not written.
      if ((unread.readUInt16LE(INFO_AT) & CONTINUES_RECORD) === 0) this.#recordBytes = 0
      return headerBytes
    }
    if (this.#recordBytes === 0) {
      if (unread.length < ALIGNMENT) return 0
      this.#recordBytes = Math.ceil(unread.readUInt32LE(0) / ALIGNMENT) * ALIGNMENT
      if (this.#recordBytes === 0) {
        this.#emptyBytes = WAL_SEGMENT_BYTES - (position % WAL_SEGMENT_BYTES)
        return this.#step()
      }
    }
    const taken = Math.min(this.#recordBytes, PAGE_BYTES - (position % PAGE_BYTES), unread.length)
    this.#recordBytes -= taken
    if (this.#recordBytes === 0) this.end = position + taken
    return taken
  }
}

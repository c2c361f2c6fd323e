/**
 * Sends a BodySource as the body of an answer, no faster than the client reads it. While the client's socket is full,
 * the bytes stay in the source, which counts their memory. If the client reads nothing for SLOW_READER_MS, the source
 * frees that memory and reads the bytes again later. So a slow client costs a socket and a few KiB, not a whole stripe.
 */
import { KIB, SLOW_READER_MS } from '../../../shared/limits.ts'
import { loadNative } from '../../../shared/load-native.ts'
import type { BodySource } from '../../objects/contract.ts'
import type { HttpResponse } from './load-uws.ts'
import type { Pace } from './pace.ts'

/** The maximum size of one write to a socket without TLS. */
const CHUNK_BYTES = 256 * KIB
/**
 * The maximum size of one write over TLS. After a partial write, TLS requires that the same bytes are written again. So
 * this many bytes stay in memory for a client that has stopped reading.
 */
export const TLS_CHUNK_BYTES = 64 * KIB
/**
 * How many bytes of the body stay in memory for a client that has stopped reading. The stream retries writing these
 * bytes, and reads from the drives again only after the socket has taken them. The size must exceed 16 KiB, because
 * uWebSockets.js accepts that much even while the socket is full.
 */
const KEPT_BYTES = 20 * KIB
/**
 * Pieces of at least this size are written to the socket directly from the source's memory (`lend`). Smaller pieces are
 * copied first, which is cheaper for them.
 */
const LEAST_LENT_BYTES = 128 * KIB

/** One buffer for all answers of this thread. Sharing is safe, because `tryEnd` keeps no reference to the bytes. */
const chunk = new Uint8Array(CHUNK_BYTES)
const NONE = new Uint8Array(0)

/** What `tryEnd` returns: whether the socket took all bytes of the write, and whether the body is complete. */
type Written = [ok: boolean, done: boolean]

export interface SourceStreamOptions {
  /** Writes the status and headers, inside uWebSockets.js's `cork`. It is null if they have been sent already. */
  writeHead: (() => void) | null
  pace: Pace
  /** Whether the connection uses TLS. */
  secure: boolean
  /** Whether to close the connection after an empty body. After other bodies, uWebSockets.js cannot close it. */
  close: boolean
  /** Called when the last byte has been passed to uWebSockets.js. */
  over: (sentBytes: number) => void
  /** Called when reading from the source has failed. The callback must close the connection. */
  failed: (error: unknown) => void
}

export class SourceStream {
  /** Measures how fast the client reads. The clock runs only while the client's socket is full. */
  readonly pace: Pace
  readonly #res: HttpResponse
  readonly #source: BodySource
  readonly #length: number
  readonly #options: SourceStreamOptions
  #writeHead: (() => void) | null
  #sent: number
  /** A copy of the next bytes to send. It is used after the source has freed its memory for a slow client. */
  #kept: Uint8Array = NONE
  #slowTimer: NodeJS.Timeout | null = null
  #waiting = false
  #over = false

  constructor(res: HttpResponse, source: BodySource, length: number, options: SourceStreamOptions) {
    this.#res = res
    this.#source = source
    this.#length = length
    this.#options = options
    this.pace = options.pace
    this.#writeHead = options.writeHead
    this.#sent = options.writeHead === null ? res.getWriteOffset() : 0
  }

  start(): void {
    // The first bytes are usually ready, so a short body is complete after this call.
    this.pump()
    if (this.#over) return
    this.#res.onWritable(() => {
      this.pump()
      return true
    })
  }

  /** Stops sending and closes the source. Call it when the connection has closed. */
  abandon(): void {
    this.#finish()
  }

  /** Sends as many bytes as the source has ready and the socket accepts. */
  pump(): void {
    if (this.#over || this.#waiting) return
    // TLS sends each record by itself. In a long body, the kernel joins them.
    const joiner = this.#options.secure && this.#length - this.#sent > TLS_CHUNK_BYTES / 2 ? loadNative() : null
    joiner?.beginSends()
    try {
      this.#res.cork(() => {
        this.#send()
      })
    } finally {
      joiner?.endSends()
    }
  }

  #await(): void {
    this.#waiting = true
    this.#source.ready().then(
      (bytes) => {
        this.#waiting = false
        if (this.#over) return
        if (bytes === 0 && this.#length > this.#sent)
          this.#fail(new Error(`the body ended ${this.#length - this.#sent} bytes early`))
        else this.pump()
      },
      (error: unknown) => {
        this.#waiting = false
        if (!this.#over) this.#fail(error)
      },
    )
  }

  #send(): void {
    if (this.#length === 0) {
      this.#writeHead?.()
      this.#res.end('', this.#options.close)
      this.#complete()
      return
    }
    for (;;) {
      const written = this.#writeLent() ?? this.#writeCopy()
      if (written === null) {
        this.#await()
        return
      }
      const [ok, done] = written
      if (done) {
        this.#sent = this.#length
        this.#complete()
        return
      }
      const taken = this.#res.getWriteOffset() - this.#sent
      this.#sent += taken
      this.#source.consume(taken)
      this.#kept = this.#kept.subarray(taken)
      this.pace.moved(taken)
      if (!ok) {
        this.pace.wait()
        this.#slowTimer ??= this.#lookLater()
        return
      }
      this.pace.rest()
    }
  }

  /**
   * Writes the next bytes to the socket directly from the source's memory, without a copy. Returns null if that is not
   * possible. The caller must then use `writeCopy`.
   */
  #writeLent(): Written | null {
    if (this.#kept.length > 0 || this.#length - this.#sent < LEAST_LENT_BYTES) return null
    let written: Written | null = null
    this.#source.lend?.(LEAST_LENT_BYTES, (bytes) => {
      written = this.#options.secure ? this.#writeChunks(bytes) : this.#write(bytes)
    })
    return written
  }

  /** Writes whole chunks of TLS_CHUNK_BYTES while the socket takes them. A rest is left for the next write. */
  #writeChunks(bytes: ArrayBuffer): Written {
    for (let at = 0; ; at += TLS_CHUNK_BYTES) {
      const written = this.#write(new Uint8Array(bytes, at, TLS_CHUNK_BYTES))
      const [ok, done] = written
      if (!ok || done || at + 2 * TLS_CHUNK_BYTES > bytes.byteLength) return written
    }
  }

  /** Writes a copy of the next bytes to the socket. Returns null if the source has no bytes ready. */
  #writeCopy(): Written | null {
    const bytes = this.#next()
    return bytes.length === 0 ? null : this.#write(bytes)
  }

  /** Writes bytes of the body to the socket. The first call also writes the status and the headers. */
  #write(bytes: ArrayBuffer | Uint8Array): Written {
    this.#writeHead?.()
    this.#writeHead = null
    return this.#res.tryEnd(bytes, this.#length)
  }

  #next(): Uint8Array {
    if (this.#kept.length > 0) return this.#kept
    const most = this.#options.secure ? TLS_CHUNK_BYTES : CHUNK_BYTES
    return chunk.subarray(0, this.#source.copy(chunk.subarray(0, most)))
  }

  /**
   * Starts a timer that frees the source's memory if the client reads nothing for SLOW_READER_MS. The wait is needed
   * because the socket of a fast client is often full for a moment, too.
   */
  #lookLater(): NodeJS.Timeout {
    const sent = this.#sent
    return setTimeout(() => {
      this.#slowTimer = null
      if (this.#waiting || this.#kept.length > 0) return
      if (this.#sent === sent) this.#release()
      else this.#slowTimer = this.#lookLater()
    }, SLOW_READER_MS)
  }

  #release(): void {
    this.#kept = this.#next().slice(0, this.#options.secure ? TLS_CHUNK_BYTES : KEPT_BYTES)
    this.#source.release()
  }

  #complete(): void {
    this.#finish()
    this.#options.over(this.#sent)
  }

  #fail(error: unknown): void {
    this.#finish()
    this.#options.failed(error)
  }

  #finish(): void {
    if (this.#over) return
    this.#over = true
    if (this.#slowTimer !== null) clearTimeout(this.#slowTimer)
    this.#source.close()
  }
}

/** Makes a BodySource from bytes that are already in memory. */
export function bufferSource(bytes: Buffer): BodySource {
  let left = bytes
  return {
    ready: () => Promise.resolve(left.length),
    copy: (target) => left.copy(target),
    consume(taken) {
      left = left.subarray(taken)
    },
    release: () => {},
    close: () => {},
  }
}

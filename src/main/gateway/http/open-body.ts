/** The body of an answer whose length is not known, such as a stream of events. It is sent in chunks. */
import { KIB } from '../../../shared/limits.ts'
import type { BodySource } from '../../objects/contract.ts'
import type { HttpResponse } from './load-uws.ts'

export interface OpenBody {
  /** The greatest length of the body, if it has one. Spaces after the end of such a body must do no harm. */
  readonly mostBytes?: number
  /** Called when the status and the headers are written. The body must write something, or the client sees no head. */
  start(output: BodyOutput): void
  /** Called when the answer has ended in any way, or will not be sent. The output must not be used afterwards. */
  close(): void
}

export interface BodyOutput {
  /**
   * Sends the text, which must not be empty. Returns false if the socket is full. uWebSockets.js then keeps the rest in
   * memory, without any limit, until the socket takes it.
   */
  write(text: string): boolean
  /** Ends the body in order. */
  end(): void
  /** Closes the connection, so that the client sees that the body is incomplete. */
  cut(): void
}

/**
 * A chunk and its header must fit into the 16 KiB that uWebSockets.js collects in `cork`. For a longer chunk, it first
 * sends the header alone. If the socket is full at that moment, it drops the chunk's bytes without an error.
 */
const MAX_CHUNK_BYTES = 15 * KIB

/** Sends the body in chunks. @param ended called when the last chunk has been passed to uWebSockets.js */
export const chunkedOutput = (
  res: HttpResponse,
  exchange: { sentBytes: number; cut(): void },
  ended: () => void,
): BodyOutput => ({
  write(text) {
    const bytes = Buffer.from(text)
    exchange.sentBytes += bytes.length
    let hasRoom = true
    for (let at = 0; at < bytes.length; at += MAX_CHUNK_BYTES)
      res.cork(() => (hasRoom = res.write(bytes.subarray(at, at + MAX_CHUNK_BYTES))))
    return hasRoom
  },
  end() {
    // Never ask `end` to close the connection here: uWebSockets.js would write `Connection: close` into the body.
    res.cork(() => res.end())
    ended()
  },
  cut: () => exchange.cut(),
})

/** If this many bytes wait for the socket, the writer is told that the socket is full. */
const MAX_BACKLOG_BYTES = 256 * KIB
/** The announced length of an endless body. */
const ENDLESS_BYTES = 2 ** 40

/**
 * Gives the body a length, for an HTTP/1.0 client. Such a client does not understand chunks, and uWebSockets.js sends
 * every body without a length in chunks. A body with `mostBytes` is filled up with spaces. An endless body announces a
 * length that it never reaches, and ends with its connection.
 */
export function withLength(body: OpenBody, cut: () => void): { source: BodySource; length: number } {
  const length = body.mostBytes ?? ENDLESS_BYTES
  let writtenBytes = 0
  let unsent: Buffer = Buffer.alloc(0)
  let isStarted = false
  let wake: ((bytes: number) => void) | null = null
  const write = (text: string): boolean => {
    writtenBytes += Buffer.byteLength(text)
    unsent = Buffer.concat([unsent, Buffer.from(text)])
    wake?.(unsent.length)
    return unsent.length < MAX_BACKLOG_BYTES
  }
  const end = (): void => (body.mostBytes === undefined ? cut() : void write(' '.repeat(length - writtenBytes)))
  const source: BodySource = {
    ready() {
      const ready = new Promise<number>((resolve) => (wake = resolve))
      if (!isStarted) body.start({ write, end, cut })
      isStarted = true
      return ready
    },
    copy: (target) => unsent.copy(target),
    consume(taken) {
      unsent = unsent.subarray(taken)
    },
    release: () => {},
    close: () => body.close(),
  }
  return { source, length }
}

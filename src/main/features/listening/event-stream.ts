/** The answer to one listening client: one line of JSON for each event, sent no faster than the client reads. */
import { KIB } from '../../../shared/limits.ts'
import type { Answer } from '../../gateway/http/answer.ts'
import type { BodyOutput, OpenBody } from '../../gateway/http/open-body.ts'

/** What keeps proxies from closing an idle connection. Clients must skip the text. */
export interface Ping {
  text: string
  everyMs: number
}

const WRITE_BYTES = 32 * KIB
/** How often a full socket is tried again. */
const RETRY_MS = 50

export class EventStream implements OpenBody {
  /** About how much memory the client's unread events take. */
  unreadBytes = 0
  readonly #ping: Ping
  readonly #onUnread: (change: number) => void
  readonly #closed = new AbortController()
  /** Lines that are not written yet, joined into pieces of about WRITE_BYTES. */
  #pieces: string[] = []
  /** The bytes that were written since the socket was last found empty. The HTTP server may still hold them. */
  #bufferedBytes = 0
  #output: BodyOutput | null = null
  #pinger: NodeJS.Timeout | undefined
  #retry: NodeJS.Timeout | undefined

  /** @param onUnread called with each change of `unreadBytes` */
  constructor(ping: Ping, onUnread: (change: number) => void) {
    this.#ping = ping
    this.#onUnread = onUnread
  }

  /** Aborts when the stream has ended in any way. */
  get closed(): AbortSignal {
    return this.#closed.signal
  }

  /** The answer that has this stream as its body. */
  answer(): Answer {
    const headers: Answer['headers'] = [
      ['Content-Type', 'text/event-stream'],
      ['Cache-Control', 'no-cache'],
      // This header makes nginx pass each line on at once.
      ['X-Accel-Buffering', 'no'],
    ]
    return { status: 200, headers, body: { kind: 'open', source: this } }
  }

  start(output: BodyOutput): void {
    output.write(this.#ping.text)
    if (this.closed.aborted) return output.end()
    this.#output = output
    this.#pinger = setInterval(() => {
      if (this.unreadBytes === 0) this.send([this.#ping.text])
    }, this.#ping.everyMs)
    this.#flush()
  }

  send(lines: readonly string[]): void {
    if (this.closed.aborted) return
    let bytes = 0
    for (const line of lines) {
      if ((this.#pieces.at(-1)?.length ?? WRITE_BYTES) >= WRITE_BYTES) this.#pieces.push(line)
      else this.#pieces[this.#pieces.length - 1] += line
      bytes += line.length
    }
    this.#count(bytes)
    if (this.#retry === undefined) this.#flush()
  }

  /** Ends the answer. If the client has not read all events, its connection is cut, so that it knows of the loss. */
  end(): void {
    const [output, isComplete] = [this.#output, this.unreadBytes === 0]
    this.close()
    if (isComplete) output?.end()
    else output?.cut()
  }

  close(): void {
    clearInterval(this.#pinger)
    clearTimeout(this.#retry)
    this.#output = null
    this.#pieces = []
    this.#count(-this.unreadBytes)
    this.#closed.abort()
  }

  #flush(): void {
    this.#retry = undefined
    if (this.#output === null) return
    // Only a write tells whether a full socket has room again. A space before a line is harmless in JSON.
    if (this.#bufferedBytes > 0) {
      this.#pieces.unshift(' ')
      this.#count(1)
    }
    while (this.#output !== null && this.#pieces.length > 0) {
      const piece = this.#pieces.shift()!
      this.#bufferedBytes += piece.length
      if (!this.#output.write(piece)) {
        this.#retry = setTimeout(() => this.#flush(), RETRY_MS)
        return
      }
      this.#count(-this.#bufferedBytes)
      this.#bufferedBytes = 0
    }
  }

  #count(change: number): void {
    this.unreadBytes += change
    this.#onUnread(change)
  }
}

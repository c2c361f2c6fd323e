/**
 * One request and its answer on a connection of uWebSockets.js (uWS). The request object of uWS is valid only during
 * its callback, so the head is copied at once. The response object of uWS must not be used after an abort or after the
 * answer has ended. To ensure that, this class keeps the response object private.
 */
import { AnvilError } from '../../../shared/errors.ts'
import { MAX_DISCARDED_BYTES } from '../../../shared/limits.ts'
import type { BodySource } from '../../objects/contract.ts'
import type { Channel, ChannelObserver } from '../channel.ts'
import type { Answer } from './answer.ts'
import { discardAnswer, isStreamed } from './answer.ts'
import { answerHead, asHeader, type Connection, wholeAnswer } from './answer-text.ts'
import { endIsUncertain, isTurnOver, readTurn } from './framing.ts'
import type { RequestHeaders } from './headers.ts'
import { lateBody } from './late-body.ts'
import type { HttpRequest, HttpResponse } from './load-uws.ts'
import { chunkedOutput, type OpenBody, withLength } from './open-body.ts'
import { Pace } from './pace.ts'
import { type BodyConnection, RequestBody, type KeptBytes } from './request-body.ts'
import { hasBody, lacksContinue, readHeaders, takeClientVersion } from './request-head.ts'
import { bufferSource, SourceStream, TLS_CHUNK_BYTES } from './source-stream.ts'

const NOTHING = new Uint8Array(0)

/**
 * The "head" of a request: its request line and its headers. Use `headWith` to copy a head. `remoteAddress` may be a
 * getter, which the spread syntax would not copy.
 */
export interface RequestHead {
  method: string
  /** The path as the client sent it: not decoded, and without the query. */
  rawPath: string
  /** The query without its `?`, or '' if the request has no query. */
  rawQuery: string
  headers: RequestHeaders
  /** The peer's address as text. An IPv4 address may be in its IPv6 form. */
  readonly remoteAddress: string
  /** Whether the request came over TLS. */
  secure: boolean
}

/** A plain copy of the head, with these headers. */
export const headWith = (
  { method, rawPath, rawQuery, remoteAddress, secure }: RequestHead,
  headers: RequestHeaders,
): RequestHead => ({ method, rawPath, rawQuery, headers, remoteAddress, secure })

/** The error for a request whose client closed the connection before it got the answer. */
export class ClientGone extends Error {
  constructor() {
    super('the client closed the connection')
    this.name = 'ClientGone'
  }
}

/** The settings and callbacks that all requests on one port share. */
export interface ExchangeOptions {
  secure: boolean
  now: () => number
  /** The minimum rate of an upload or download. A slower client is disconnected. */
  minBytesPerSec: number
  kept: KeptBytes
  /** Called when a client has sent or read a body too slowly. */
  tooSlow(direction: 'upload' | 'download'): void
  /** Called after each chunk of a request body has been received. */
  received(): void
}

export class Exchange implements Channel, RequestHead, BodyConnection {
  observer!: ChannelObserver
  readonly method: string
  readonly rawPath: string
  readonly rawQuery: string
  readonly headers: RequestHeaders
  /** The HTTP status of the answer. It is 0 until the answer is sent. */
  status = 0
  sentBytes = 0
  /** When the last byte of the request arrived, by the clock `options.now`. It is 0 until then. */
  receivedMs = 0
  /** Whether this request's body has paused the socket, because its reader cannot take more bytes now. */
  #bodyPaused = false
  /** Whether intake-gate.ts has paused this upload, because memory is nearly used up. */
  #held = false
  /**
   * Set if the answer was sent while the request's body was still arriving. The rest of the body is then discarded. The
   * connection is closed when the body ends, or when the received bytes exceed this number.
   */
  #lingerBytes: number | null = null
  /** Whether the client sent its body too slowly. If so, the connection is closed right after the answer. */
  #timedOut = false
  #aborted = false
  #answered = false
  #over = false
  readonly #res: HttpResponse
  readonly #options: ExchangeOptions
  /** The body of the request. If the request has none, this is null until the getter `body` creates an empty one. */
  #body: RequestBody | null = null
  /** Measures how fast the client sends the request's body. It is null if the request has no body. */
  #pace: Pace | null = null
  /** The client's address, looked up on first use. It stays '' if the connection had already ended by then. */
  #remoteAddress = ''
  /** The turn of the event loop in which this request's last bytes were read (see `readTurn` in framing.ts). */
  #readTurn = readTurn()
  #stream: SourceStream | null = null
  #openBody: OpenBody | null = null
  /** The client's version of HTTP if the addon has rewritten the request, and otherwise null. */
  readonly #clientVersion: string | null
  /** Whether this class has sent "100 Continue". That uses up the one status that uWS takes. */
  #continued = false

  constructor(res: HttpResponse, req: HttpRequest, options: ExchangeOptions, nowMs: number) {
    this.#res = res
    this.#options = options
    const headers = (this.headers = readHeaders(req))
    this.#clientVersion = takeClientVersion(headers)
    this.method = req.getCaseSensitiveMethod()
    this.rawPath = req.getUrl()
    this.rawQuery = req.getQuery() ?? ''
    res.onAborted(() => {
      this.#abort()
    })
    if (hasBody(headers)) this.#receiveBody()
    else this.receivedMs = nowMs
  }

  #receiveBody(): void {
    const options = this.#options
    const pace = (this.#pace = new Pace(options.now, options.minBytesPerSec))
    const body = (this.#body = new RequestBody(this, options.kept))
    pace.wait()
    this.#continued = lacksContinue(this.headers)
    if (this.#continued) this.#res.writeStatus('100 Continue\r\n')
    this.#res.onData((chunk, last) => {
      pace.moved(chunk.byteLength)
      this.#readTurn = readTurn()
      if (last) this.receivedMs = options.now()
      body.push(new Uint8Array(chunk), last)
      options.received()
      if (this.#lingerBytes !== null && (last || body.received > this.#lingerBytes)) this.#res.close()
    })
  }

  get head(): RequestHead {
    return this
  }

  get secure(): boolean {
    return this.#options.secure
  }

  get body(): RequestBody {
    if (this.#body === null) {
      this.#body = new RequestBody(this, this.#options.kept)
      this.#body.push(NOTHING, true)
      if (this.#aborted) this.#body.fail(new ClientGone())
    }
    return this.#body
  }

  get receivedBytes(): number {
    return this.#body?.received ?? 0
  }

  get #hasWholeBody(): boolean {
    return this.#body === null || this.#body.complete
  }

  /**
   * The client's address. It is looked up on first use, because that takes a system call and most requests never need
   * it.
   * @throws ClientGone if the connection ended before the first use. So no policy is evaluated with a missing address.
   */
  get remoteAddress(): string {
    if (!this.keepAddress()) throw new ClientGone()
    return this.#remoteAddress
  }

  /**
   * Looks up the client's address now and saves it, because uWebSockets.js cannot tell it after the connection has
   * ended. Returns false if the address is unknown because the connection has already been closed or reset.
   */
  keepAddress(): boolean {
    if (this.#remoteAddress === '' && !this.#over) this.#remoteAddress = addressOf(this.#res)
    return this.#remoteAddress !== ''
  }

  /** A plain copy of the head for logs and traces. Its address is '' unless `keepAddress` has saved the address. */
  get loggedHead(): RequestHead {
    const { method, rawPath, rawQuery, headers, secure } = this
    return { method, rawPath, rawQuery, headers, remoteAddress: this.#remoteAddress, secure }
  }

  /** Stops reading from the socket. The request's body calls this when its reader cannot take more bytes. */
  pause(): void {
    this.#bodyPaused = true
    this.#pace?.rest()
    if (!this.#over) this.#res.pause()
  }

  resume(): void {
    this.#bodyPaused = false
    if (!this.#held) this.#readOn()
  }

  /** Stops reading the request's body until `release` is called. intake-gate.ts does this when memory is low. */
  hold(): void {
    if (this.#held || this.#answered || this.#over || this.#hasWholeBody) return
    this.#held = true
    this.#pace?.rest()
    if (!this.#bodyPaused) this.#res.pause()
  }

  release(): void {
    if (!this.#held) return
    this.#held = false
    if (!this.#bodyPaused) this.#readOn()
  }

  #readOn(): void {
    this.#pace?.wait()
    if (!this.#over) this.#res.resume()
  }

  get aborted(): boolean {
    return this.#aborted
  }

  /** Sends the answer, unless the client has gone. Call once. */
  answer(answer: Answer): void {
    if (this.#aborted || this.#answered) {
      discardAnswer(answer)
      return
    }
    this.#send(answer)
  }

  #send(answer: Answer): void {
    if (this.#aborted) {
      discardAnswer(answer)
      return
    }
    // Protect against request smuggling: the bytes that arrived with this request may hide a second request.
    // uWebSockets.js closes the connection if it finds a second request while the first is unanswered. If we answered
    // now, it would serve the second request. So delay the answer until it has parsed all bytes that it has read.
    if (!isTurnOver(this.#readTurn)) {
      setImmediate(() => {
        this.#send(answer)
      })
      return
    }
    this.#answered = true
    this.status = answer.status
    // If the socket is paused, resume it now. It cannot be resumed once the answer is sent, and then the next request
    // on this connection would hang.
    this.release()
    const { body } = answer
    const closesAtOnce = answer.close === true || this.#timedOut
    if (!closesAtOnce && !this.#hasWholeBody && !isStreamed(body)) {
      this.#sendAndLinger(answer)
      return
    }
    const close = closesAtOnce || !this.#hasWholeBody || endIsUncertain(this)
    switch (body.kind) {
      case 'source':
        if (body.source.bytes === undefined || body.length === 0) this.#sendSource(answer, body, close)
        else this.#sendAtOnce(answer, body.source.bytes, body.length, close)
        break
      case 'text':
        this.#sendAtOnce(answer, body.text, Buffer.byteLength(body.text), close)
        break
      case 'late':
        this.#sendOpen(answer, lateBody(body.opening, body.rest), close)
        break
      case 'open':
        this.#sendOpen(answer, body.source, close)
        break
      default:
        this.#sendWithoutBody(answer, close)
    }
  }

  #sendWithoutBody(answer: Answer, close: boolean): void {
    const { status, body } = answer
    this.#res.cork(() => {
      if (body.kind === 'head') return this.#answerHead(answer, body.length, close)
      this.#writeHead(answer, close)
      // Do not pass `undefined` as the length to `endWithoutBody`: uWS would write a Content-Length of 2^63.
      if (!close && (status === 204 || status === 304 || this.method === 'HEAD')) this.#res.endWithoutBody()
      else this.#res.end('', close)
    })
    this.#end()
  }

  /**
   * Sends the answer while the request's body is still arriving, discards the rest of the body, and then closes the
   * connection. Closing at once would make the kernel reset the connection, and the client might never see the answer.
   *
   * The connection cannot be kept for another request either. uWS stops its idle timeout when the body ends, and
   * nothing would restart it. So an idle client would never be disconnected.
   */
  #sendAndLinger(answer: Answer): void {
    const { text, bodyBytes } = wholeAnswer(answer, this.method)
    this.sentBytes = bodyBytes
    const [announced, most] = [this.#announcedBytes(), this.receivedBytes + MAX_DISCARDED_BYTES]
    // Decide how many body bytes to accept before closing. If little of the body is left, read it to its end. Allow
    // some bytes more than the announced length, because chunk framing adds to the length.
    this.#lingerBytes = announced <= most ? announced + MAX_DISCARDED_BYTES : most
    // Pass the whole answer to `writeStatus`, as if it were the status line. uWebSockets.js then regards the answer as
    // unfinished and keeps its timeout running. That timeout disconnects a client that stops sending.
    this.#res.cork(() => {
      this.#writeStatus(text)
    })
    this.#body?.discard()
    this.#end()
  }

  /**
   * Writes the answer to a HEAD request. If the connection stays open, Content-Length is written as a plain header. If
   * uWS were given the length, it would wait for that many bytes before it starts its idle timeout.
   */
  #answerHead(answer: Answer, length: number, close: boolean): void {
    this.#writeStatus(answerHead(answer, this.#connection(close), close ? undefined : length))
    if (close) this.#res.endWithoutBody(length, true)
    else this.#res.endWithoutBody()
  }

  /** Sends a body that is in memory. */
  #sendAtOnce(answer: Answer, content: string | Buffer, length: number, close: boolean): void {
    const res = this.#res
    let isSent = true
    this.sentBytes = length
    res.cork(() => {
      if (this.method === 'HEAD') return this.#answerHead(answer, length, close)
      this.#writeHead(answer, close)
      if (close) res.end(content, true)
      else isSent = !this.#isLongForTls(length) && res.tryEnd(content, length)[1]
    })
    if (isSent) this.#end()
    else this.#sendRest(Buffer.from(content))
  }

  /** Closes the connection at once, even in the middle of a body. */
  cut(): void {
    if (!this.#over) this.#res.close()
  }

  /**
   * The gateway calls this every few seconds. It disconnects a client that sends or reads a body too slowly. For all
   * other requests, it restarts uWS's own timeout. Otherwise that timeout could close the connection while the client
   * is only waiting for this node.
   */
  tick(): void {
    if (this.#over) return
    if (!this.#answered && this.#body?.waitsForClient === true && this.#pace!.tooSlow()) {
      this.#timedOut = true
      this.#options.tooSlow('upload')
      this.body.fail(
        new AnvilError(
          'RequestTimeout',
          'Your socket connection to the server was not read from or written to within the timeout period. ' +
            'Idle connections will be closed.',
        ),
      )
      return
    }
    this.#stream?.pump()
    if (this.#over) return
    if (this.#stream?.pace.tooSlow() === true) {
      this.#options.tooSlow('download')
      this.cut()
    } else this.#putOffTimeout()
  }

  #putOffTimeout(): void {
    this.#res.pause()
    if (!this.#held && !this.#bodyPaused) this.#res.resume()
  }

  /**
   * Returns the body length that the client has announced, or Infinity for a chunked body of unknown length. The
   * JavaScript SDK announces only the decoded length of an aws-chunked body. That is close enough, because the framing
   * adds few bytes.
   */
  #announcedBytes(): number {
    const { headers } = this
    const length = headers.get('content-length') ?? headers.get('x-amz-decoded-content-length')
    if (length !== undefined) return Number(length)
    return headers.has('transfer-encoding') ? Number.POSITIVE_INFINITY : 0
  }

  #writeHead(answer: Answer, close: boolean): void {
    this.#writeStatus(answerHead(answer, this.#connection(close)))
  }

  #connection(close: boolean): Connection {
    if (this.#clientVersion !== null) return 'closed'
    return close ? 'closed by uWS' : 'open'
  }

  #writeStatus(text: Uint8Array): void {
    if (this.#continued) this.#res.writeHeader(...asHeader(text))
    else this.#res.writeStatus(text)
  }

  /**
   * Whether a body is too long for one write over TLS. After a partial write, TLS requires that the same bytes are
   * written again, so they must stay in memory. Sending a long body in chunks limits that memory.
   */
  #isLongForTls(bytes: number): boolean {
    return this.#options.secure && bytes > TLS_CHUNK_BYTES
  }

  #sendSource(answer: Answer, { source, length }: { source: BodySource; length: number }, close: boolean): void {
    this.#stream = this.#streamOf(source, length, close, () => {
      // uWS writes `Connection: close` only in `end`. A streamed body uses `tryEnd`, which cannot close the connection.
      // So the header must tell the client or proxy to close it.
      this.#writeStatus(answerHead(answer, close && length > 0 ? 'closed' : this.#connection(close)))
    })
    this.#stream.start()
  }

  /**
   * Streams the rest of an in-memory body that did not fit into the client's socket.
   *
   * uWebSockets.js could buffer the rest itself, but it has no limit: a client could fill the memory by sending many
   * requests and reading no answers. With streaming, the request counts as unanswered until its last byte is sent. If
   * the client sends another request before that, uWebSockets.js closes the connection.
   */
  #sendRest(document: Buffer): void {
    this.#stream = this.#streamOf(
      bufferSource(document.subarray(this.#res.getWriteOffset())),
      document.length,
      false,
      null,
    )
    this.#stream.start()
  }

  #streamOf(source: BodySource, length: number, close: boolean, writeHead: (() => void) | null): SourceStream {
    return new SourceStream(this.#res, source, length, {
      writeHead,
      pace: new Pace(this.#options.now, this.#options.minBytesPerSec),
      secure: this.#options.secure,
      close,
      over: (sentBytes) => {
        this.sentBytes = sentBytes
        this.#end()
      },
      failed: (error) => {
        this.observer.sourceFailed(error)
        this.cut()
      },
    })
  }

  #sendOpen(answer: Answer, body: OpenBody, close: boolean): void {
    if (this.#clientVersion === '1.0') return this.#sendSource(answer, withLength(body, this.cut.bind(this)), close)
    this.#openBody = body
    this.#res.cork(() => this.#writeStatus(answerHead(answer, close ? 'closed' : this.#connection(false))))
    body.start(chunkedOutput(this.#res, this, () => this.#end()))
  }

  #abort(): void {
    this.#aborted = true
    this.#body?.fail(new ClientGone())
    this.#stream?.abandon()
    this.#end()
  }

  #end(): void {
    if (this.#over) return
    this.#over = true
    // Free the buffered chunks of the body. They are still there if the request was refused before its body was read.
    this.#body?.discard()
    this.#openBody?.close()
    this.observer.ended()
  }
}

export const addressOf = (res: HttpResponse): string => Buffer.from(res.getRemoteAddressAsText()).toString('latin1')

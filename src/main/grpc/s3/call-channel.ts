/**
 * A gRPC call as a channel of the gateway. It feeds the messages of an upload into the request's body, and sends the
 * bytes of a download. In both directions it holds one message at a time, so a slow side stops the other.
 */
import { status } from '@grpc/grpc-js'
import type { EventEmitter } from 'node:events'
import { AnvilError } from '../../../shared/errors.ts'
import { MIB, SLOW_READER_MS } from '../../../shared/limits.ts'
import type { Channel, ChannelObserver } from '../../gateway/channel.ts'
import { type Answer, discardAnswer } from '../../gateway/http/answer.ts'
import { ClientGone, type ExchangeOptions, type RequestHead } from '../../gateway/http/exchange.ts'
import { Pace } from '../../gateway/http/pace.ts'
import { RequestBody } from '../../gateway/http/request-body.ts'
import type { BodySource } from '../../objects/contract.ts'
import { RpcError } from '../errors.ts'
import { countGarbage } from './garbage.ts'

/** The most bytes of an object in one message of a download. */
const MESSAGE_BYTES = MIB
/** One buffer for all downloads of this thread. Sharing is safe, because grpc-js serializes a message in `write`. */
const chunk = Buffer.allocUnsafeSlow(MESSAGE_BYTES)

export class CallChannel implements Channel {
  observer!: ChannelObserver
  readonly head: RequestHead
  readonly body: RequestBody
  /** Resolves with the gateway's answer. Rejects if the call ends before that. */
  readonly answered: Promise<Answer>
  aborted = false
  status = 0
  sentBytes = 0
  receivedMs = 0
  readonly #options: ExchangeOptions
  readonly #pace: Pace
  /** Ends what the channel is waiting for, if the call is cut off. */
  #interrupt: (error: Error) => void
  readonly #resolve: (answer: Answer) => void
  #failure: Error | null = null
  #source: BodySource | null = null
  #isPaused = false
  #isHeld = false
  #readOn: (() => void) | null = null
  #isOver = false

  constructor(call: EventEmitter, head: RequestHead, options: ExchangeOptions) {
    const { promise, resolve, reject } = Promise.withResolvers<Answer>()
    this.answered = promise
    this.#resolve = resolve
    this.#interrupt = reject
    this.head = head
    this.#options = options
    this.#pace = new Pace(options.now, options.minBytesPerSec)
    this.body = new RequestBody(this, options.kept)
    call.once('cancelled', () => this.cut())
  }

  get loggedHead(): RequestHead {
    return this.head
  }

  get receivedBytes(): number {
    return this.body.received
  }

  keepAddress(): boolean {
    return true
  }

  /** Feeds the request's body. If `chunks` throws, reading the body fails with that error, and nothing is stored. */
  async receive(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void> {
    try {
      this.#pace.wait()
      for await (const bytes of chunks) {
        this.#pace.rest()
        this.#pace.moved(bytes.length)
        countGarbage(bytes.length)
        this.body.push(bytes, false)
        this.#options.received()
        while ((this.#isPaused || this.#isHeld) && !this.#isOver)
          await new Promise<void>((done) => (this.#readOn = done))
        if (this.#isOver) return
        this.#pace.wait()
      }
      this.#pace.rest()
      this.receivedMs = this.#options.now()
      this.body.push(new Uint8Array(), true)
    } catch (error) {
      this.body.fail(error as Error)
    }
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#readOn?.()
  }

  hold(): void {
    this.#isHeld = true
  }

  release(): void {
    this.#isHeld = false
    this.#readOn?.()
  }

  answer(answer: Answer): void {
    if (this.#isOver) return discardAnswer(answer)
    this.status = answer.status
    this.#resolve(answer)
    if (answer.body.kind === 'source') this.#source = answer.body.source
    else {
      if (answer.body.kind === 'text') this.sentBytes = Buffer.byteLength(answer.body.text)
      this.end()
    }
  }

  /**
   * Sends the answer's body, with at least one call of `write`. `write` must copy the bytes before it returns.
   * @throws RpcError if the rest of the object cannot be read or the client is too slow, ClientGone
   */
  async send(length: number, write: (bytes: Buffer, sent: () => void) => void): Promise<void> {
    const source = this.#source!
    do {
      const bytes =
        this.sentBytes === length ? chunk.subarray(0, 0) : (this.#take(source) ?? (await this.#ready(source)))
      if (bytes === null) continue
      // While the client does not read, the source gives its memory back. It reads those bytes again later.
      const slow = setTimeout(() => source.release(), SLOW_READER_MS)
      this.#pace.wait()
      await this.#until((sent) => write(bytes, sent)).finally(() => clearTimeout(slow))
      this.#pace.rest()
      this.#pace.moved(bytes.length)
      countGarbage(bytes.length)
      this.sentBytes += bytes.length
    } while (this.sentBytes < length)
  }

  /** Takes the bytes that the source has ready. Returns null if it has none. */
  #take(source: BodySource): Buffer | null {
    if (this.#failure !== null) throw this.#failure
    const bytes = source.copy(chunk)
    source.consume(bytes)
    return bytes === 0 ? null : chunk.subarray(0, bytes)
  }

  #ready(source: BodySource): Promise<null> {
    const failed = (error: unknown): void => {
      if (this.#isOver) return
      this.observer.sourceFailed(error)
      this.cut(new RpcError(status.UNAVAILABLE, 'the rest of the object cannot be read now. Ask again for the rest'))
    }
    return this.#until((resolve) => {
      source.ready().then((bytes) => (bytes > 0 ? resolve() : failed(new Error('the body ended early'))), failed)
    })
  }

  #until(start: (done: () => void) => void): Promise<null> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== null) return reject(this.#failure)
      this.#interrupt = reject
      start(() => resolve(null))
    })
  }

  tick(): void {
    if (!this.#pace.tooSlow()) return
    this.#options.tooSlow(this.#source === null ? 'upload' : 'download')
    if (this.#source === null) this.body.fail(new AnvilError('RequestTimeout', 'The client sends too slowly.'))
    else this.cut(new RpcError(status.DEADLINE_EXCEEDED, 'the client reads too slowly'))
  }

  cut(error: Error = new ClientGone()): void {
    if (this.#isOver) return
    this.aborted = true
    this.#failure = error
    this.body.fail(new ClientGone())
    this.#interrupt(error)
    this.end()
  }

  /** Frees what the call holds. Calling it again does no harm. */
  end(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.body.discard()
    this.#readOn?.()
    this.#source?.close()
    this.observer.ended()
  }
}

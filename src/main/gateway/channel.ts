/**
 * The way on which one request arrives and its answer leaves. It is an HTTP exchange (http/exchange.ts), or a gRPC call
 * that is translated into an S3 request.
 */
import type { Request } from './front.ts'
import type { RequestHead } from './http/exchange.ts'
import type { Holdable } from './http/intake-gate.ts'

export interface Channel extends Request, Holdable {
  /** Whether the client went away before it had the whole answer. */
  readonly aborted: boolean
  /** The HTTP status of the answer. It is 0 until the answer is sent. */
  readonly status: number
  readonly receivedBytes: number
  readonly sentBytes: number
  /** When the last byte of the request arrived. It is 0 until then. */
  readonly receivedMs: number
  /** The head for logs and traces. It can be read after the connection has closed. */
  readonly loggedHead: RequestHead
  /** The gateway sets this field before the channel gets any event. */
  observer: ChannelObserver
  /** Saves the client's address. Returns false if the address is unknown, because the connection has closed. */
  keepAddress(): boolean
  /** Ends the request at once, even in the middle of a body. */
  cut(): void
  /** The gateway calls this every few seconds. The channel then cuts off a client that is too slow. */
  tick(): void
}

export interface ChannelObserver {
  /** Called once, when the answer has been sent or the client has gone. */
  ended(): void
  /** Called when the rest of the answer's body cannot be read from the store. The request then ends with an error. */
  sourceFailed(error: unknown): void
}

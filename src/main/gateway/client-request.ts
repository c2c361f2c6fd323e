/**
 * Holds the state of one request, from the arrival of its headers until it is logged and counted in the metrics. Each
 * step that handles the request fills in some of the fields.
 */
import type { TenantId } from '../../shared/ids.ts'
import type { Link } from '../../shared/linked-list.ts'
import type { Caller } from '../directory/contract.ts'
import type { RequestClock } from '../observability/request-clock.ts'
import type { RequestFigures } from '../observability/thread-metrics.ts'
import type { Span } from '../observability/tracing.ts'
import type { S3Error } from '../s3/errors.ts'
import type { Channel, ChannelObserver } from './channel.ts'
import type { ErrorContext } from './error-answer.ts'
import type { LoggedAccess } from './features.ts'
import type { Request } from './front.ts'
import type { Holder } from './holder.ts'
import type { ExchangeOptions } from './http/exchange.ts'
import type { Address } from './request/address.ts'
import { newRequestId } from './request-id.ts'

/** What a request needs from its gateway. All requests of a gateway share one such object. */
export interface RequestOwner extends ExchangeOptions {
  hostId: string
  /** Called when the answer has been sent, or the client has disconnected. */
  ended(request: ClientRequest): void
  /** Called when the request has ended and all work for it has finished, too. */
  released(request: ClientRequest): void
  /** Called when the rest of the answer's body cannot be read from the store. The connection is then closed. */
  sourceFailed(request: ClientRequest, error: unknown): void
}

export class ClientRequest implements ChannelObserver, ErrorContext, RequestFigures {
  readonly channel: Channel
  readonly requestId = newRequestId()
  readonly startedMs: number
  /** How long the request took. It is set when the request has ended. */
  durationMs = 0
  /**
   * The request that the S3 handler sees. Normally it is the channel. A handler that runs before the S3 handler, such
   * as the web console's (see front.ts), may put a wrapper here to change the headers or the answer.
   */
  served: Request
  /**
   * Set if a cookie of the web console or a bearer token identifies the caller. It is null if nobody is signed in. It is
   * undefined for ordinary S3 requests, whose signature identifies the caller.
   */
  caller: Caller | null | undefined = undefined
  /** When the bearer token of the request was made, if there is one. */
  tokenIssuedMs: number | undefined = undefined
  /** The name of the operation, for logs and metrics. */
  operation = 'unknown'
  /** The bucket and key of the request. It is null until the path is parsed, and for requests to websites. */
  address: Address | null = null
  /** The name of the bucket. It is '' until the path is parsed, and for requests without a bucket. */
  bucketName = ''
  /** Whether the request is for a bucket's website, and not for the S3 API. */
  isVisit = false
  isControl = false
  /**
   * The user or IP address for which this request is counted, so that no client takes more than its fair share of the
   * node (admission.ts). It is null until the request has been counted.
   */
  holder: Holder | null = null
  /** The tenant of the caller; null until the caller is known, and for anonymous requests. */
  tenantId: TenantId | null = null
  /** Who calls, for the live trace; null until that is known, and for anonymous requests. */
  user: Pick<Caller, 'tenant' | 'name'> | null = null
  /** Charges the request's bytes to the rate limit of its access key. It is null if the key has no limit for bytes. */
  spend: ((bytes: number) => void) | null = null
  error: S3Error | null = null
  /** The entries that this request adds to the access logs of buckets, or null if there are none. */
  logged: LoggedAccess[] | null = null
  /** When the answer began, and the size of its object. It is set only if the request goes into an access log. */
  answered: { atMs: number; objectBytes: number | null } | null = null
  /** The tracing span of the request, or null if the request is not traced. */
  span: Span | null = null
  /** Measures where the request spends its time, or null if nobody read the live trace when it began. */
  clock: RequestClock | null = null
  /** This request's node in the gateway's linked list of running requests. */
  link: Link<ClientRequest> | null = null
  readonly #owner: RequestOwner
  /**
   * A reference count of what still uses this request. The channel counts 1 until it ends. `beginWork` adds 1,
   * and `endWork` subtracts 1. At 0, the request is released.
   */
  #users = 1

  constructor(channel: Channel, owner: RequestOwner, nowMs: number) {
    this.channel = this.served = channel
    channel.observer = this
    this.startedMs = nowMs
    this.#owner = owner
  }

  get aborted(): boolean {
    return this.channel.aborted
  }

  get status(): number {
    return this.channel.status
  }

  get receivedBytes(): number {
    return this.channel.receivedBytes
  }

  get sentBytes(): number {
    return this.channel.sentBytes
  }

  keepAddress(): boolean {
    return this.channel.keepAddress()
  }

  get hostId(): string {
    return this.#owner.hostId
  }

  get resource(): string {
    if (this.address === null) return this.served.head.rawPath
    const { bucket, key } = this.address
    return bucket === '' ? '/' : `/${bucket}${key === '' ? '' : `/${key}`}`
  }

  /**
   * Whether an access log entry for the request itself has been added. Extra entries, such as the one for reading the
   * source of a copy, do not count.
   */
  get isLogged(): boolean {
    return this.logged?.some(({ operation }) => operation === undefined) === true
  }

  /**
   * Adds a line for an access log. A request gets only one main line, even if it makes several calls, as form uploads
   * and website requests do.
   */
  log(access: LoggedAccess): void {
    if (access.operation === undefined && this.isLogged) return
    this.keepAddress()
    ;(this.logged ??= []).push(access)
  }

  /**
   * Marks the start of work that can outlast the connection, such as a copy. The request counts against the client's
   * fair share until `endWork` is called.
   */
  beginWork(): void {
    this.#users++
  }

  endWork(): void {
    if (--this.#users === 0) this.#owner.released(this)
  }

  ended(): void {
    this.#owner.ended(this)
    this.endWork()
  }

  sourceFailed(error: unknown): void {
    this.#owner.sourceFailed(this, error)
  }
}

/**
 * Runs the gateway on a port: it accepts requests, applies limits, and logs each request at its end. A gateway runs on
 * the main thread, or in any number of worker threads that share the port. A thread must drain its gateway before it
 * ends: if sockets are still open then, libuv aborts the process.
 */
import { MANY_REQUESTS_WAITING, MEMORY_SCARCE_ABOVE, MEMORY_WAIT_MS } from '../../shared/limits.ts'
import { AnvilError, assert } from '../../shared/errors.ts'
import { DAY_MS } from '../../shared/s3/lifecycle.ts'
import { LinkedList } from '../../shared/linked-list.ts'
import type { Logger } from '../../shared/logger.ts'
import { toS3Error } from '../s3/errors.ts'
import { Admission } from './admission.ts'
import { ANONYMOUS } from './auth/authenticate.ts'
import { isoMilliseconds, isoSeconds } from '../s3/dates.ts'
import { SigningKeys } from '../s3/signing-key.ts'
import type { RequestFigures } from '../observability/thread-metrics.ts'
import { TraceTap } from '../observability/trace-tap.ts'
import type { Tracer } from '../observability/tracing.ts'
import type { Channel } from './channel.ts'
import { ClientRequest, type RequestOwner } from './client-request.ts'
import { DocumentMemory } from './document-memory.ts'
import { defaultCors } from './cors.ts'
import { ErrorLog } from './error-log.ts'
import type { AccessLog, EndedRequest, GatewayFeatures, LoggedAccess } from './features.ts'
import { type Front, type FrontContext, innerHead, type InnerRead } from './front.ts'
import { type Answer, objectBytesOf } from './http/answer.ts'
import { RequestHandler } from './handler.ts'
import { iamCallerOf } from './iam/index.ts'
import { Connections } from './http/connections.ts'
import { addressOf, Exchange, type ExchangeOptions, headWith } from './http/exchange.ts'
import { IntakeGate, type IntakeMemory } from './http/intake-gate.ts'
import { loadUws, type HttpRequest, type HttpResponse } from './http/load-uws.ts'
import { Listener } from './http/listener.ts'
import { Proxies } from './http/proxies.ts'
import { coreOperations } from './operations/index.ts'
import type { GatewayLimits, GatewayOptions, Limit } from './options.ts'
import { Quotas } from './quotas.ts'
import { RateLimits, rateLimitMemory } from './rate-limits.ts'
import { newHostId } from './request-id.ts'
import { RequestShares } from './request-shares.ts'
import { endRequestSpan } from './request-span.ts'
import { Router } from './router.ts'
import { startClock, traceLine } from './trace-line.ts'

export interface Gateway {
  /**
   * Starts listening, and resolves with the port. If the configured port is 0, the system chooses one.
   * @throws Error when the port cannot be bound
   */
  listen(): Promise<{ port: number }>
  /**
   * Stops accepting connections and requests. Waits at most `ms` for running requests, and then closes all connections.
   * Calling it again does no harm.
   */
  drain(ms: number): Promise<void>
  /**
   * Answers an S3 request that did not arrive over HTTP. Its path names the bucket and the key. A bearer token
   * identifies the caller; without one, the request is anonymous.
   * @param open makes the channel of the request, which this method returns
   */
  serve<C extends Channel>(open: (options: ExchangeOptions) => C, token: string | undefined): C
  /** The number of running requests. */
  readonly active: number
}

/** These defaults set no limits. They are for tests that run a gateway without a node. */
const UNBOUNDED: IntakeMemory = { pressure: () => 0, take: () => true, free: () => {} }
const UNLIMITED: GatewayLimits = { connections: Number.POSITIVE_INFINITY, minBodyBytesPerSec: 0, trustedProxies: [] }
const TICK_MS = 5_000
/**
 * If a copy or CompleteMultipartUpload runs longer than this, the gateway sends status 200 early to keep the connection
 * alive (operations/late-answer.ts). The time is shorter than the read timeouts of clients and proxies, and longer than
 * nearly every operation.
 */
const PATIENCE_MS = 10_000

export function createGateway(options: GatewayOptions): Gateway {
  return new S3Gateway(options)
}

class S3Gateway implements Gateway {
  readonly #requests = new LinkedList<ClientRequest>()
  readonly #owner: RequestOwner
  readonly #gate: IntakeGate
  readonly #connections: Connections
  readonly #admission: Admission
  readonly #handler: RequestHandler
  readonly #front: Front | null
  readonly #region: string
  readonly #features: GatewayFeatures
  readonly #accessLog: AccessLog
  readonly #listener: Listener | null
  readonly #logger: Logger
  readonly #logsRequests: boolean
  readonly #now: () => number
  readonly #tickMs: number
  readonly #hostId = newHostId()
  readonly #onRequest: (figures: RequestFigures) => void
  readonly #onLimited: (limit: Limit) => void
  readonly #tracer: Tracer | null
  readonly #tap: TraceTap
  #port = 0
  #ticker: NodeJS.Timeout | null = null
  #draining: Promise<void> | null = null
  #idle: (() => void) | null = null

  constructor(options: GatewayOptions) {
    const { front, features, store, directory, logger, region, clock, tickMs, tracer = null } = options
    const { intake = UNBOUNDED, limits = UNLIMITED, waiting = () => 0, rates = rateLimitMemory() } = options
    const { onRequest = () => {}, onLimited = () => {}, memoryWaitMs = MEMORY_WAIT_MS } = options
    this.#front = front ?? null
    this.#region = region
    this.#onRequest = onRequest
    this.#onLimited = onLimited
    this.#tracer = tracer
    this.#tap = options.tap ?? new TraceTap()
    const proxies = new Proxies(limits.trustedProxies)
    this.#connections = new Connections({
      max: limits.connections,
      port: () => this.#port,
      shared: (address) => proxies.includes(address),
      failed: (error) => {
        logger.warn({ err: error }, 'the connections of each client could not be counted')
      },
    })
    this.#gate = new IntakeGate(() => intake.pressure(), this.#requests)
    const shares = new RequestShares({
      scarcity: () => Math.max(this.#connections.scarcity, waiting() / MANY_REQUESTS_WAITING),
      memoryScarcity: () => intake.pressure() / MEMORY_SCARCE_ABOVE,
      mayWait: () => !this.#gate.closed,
      waitMs: memoryWaitMs,
      refused: () => {
        onLimited('requests')
      },
    })
    this.#logger = logger
    this.#logsRequests = logger.isLevelEnabled?.('debug') ?? true
    this.#tickMs = tickMs ?? TICK_MS
    this.#now = clock ?? Date.now
    this.#features = features
    this.#accessLog = features.openAccessLog({ store, directory, logger, now: this.#now })
    const documentMemory = new DocumentMemory(() => {
      onLimited('documents')
    })
    const { plaintextTokens = false } = options
    const rateLimits = new RateLimits(rates)
    this.#admission = new Admission({ directory, proxies, plaintextTokens, shares, rateLimits, documentMemory })
    this.#owner = this.#createOwner(options.tls !== null, limits, intake)
    this.#handler = this.#createHandler(options)
    this.#listener = this.#createListener(options)
  }

  #createOwner(secure: boolean, limits: GatewayLimits, intake: IntakeMemory): RequestOwner {
    return {
      secure,
      hostId: this.#hostId,
      now: this.#now,
      minBytesPerSec: limits.minBodyBytesPerSec,
      kept: intake,
      tooSlow: (direction) => this.#onLimited(`slow ${direction}`),
      received: () => this.#gate.chunk(),
      ended: (request) => this.#ended(request),
      released: (request) => this.#admission.release(request),
      sourceFailed: ({ requestId, operation }, err) =>
        this.#logger.error({ requestId, operation, err }, 'an answer was cut: the rest of the object cannot be read'),
    }
  }

  #createHandler({
    features,
    store,
    directory,
    logger,
    region,
    s3Domain,
    websiteDomain = null,
    answers = 'S3, IAM and STS',
    defaultObjectOwnership = 'BucketOwnerEnforced',
    ignoreAcls = false,
    corsOrigins = [],
    dummyRoles = false,
    listMilliseconds = false,
    optionalDigests = false,
    countLimits = {},
    signatureV2 = false,
    lifecycleDayMs = DAY_MS,
    notificationTargets = [],
    probe,
    patienceMs,
    requireLease,
  }: GatewayOptions): RequestHandler {
    return new RequestHandler({
      store,
      directory,
      router: new Router([...coreOperations, ...features.operations]),
      websites: features.websites,
      hub: features.hub,
      minioAdmin: features.minioAdmin,
      logger,
      tracer: this.#tracer,
      quotas: new Quotas(directory),
      admission: this.#admission,
      errorLog: new ErrorLog(logger),
      keys: new SigningKeys(),
      region,
      s3Domain,
      websiteDomain,
      answers,
      defaultObjectOwnership,
      ignoreAcls,
      defaultCors: defaultCors(corsOrigins),
      dummyRoles,
      listedTime: listMilliseconds ? isoMilliseconds : isoSeconds,
      optionalDigests,
      countLimits,
      signatureV2,
      lifecycleDayMs,
      notificationTargets,
      patienceMs: patienceMs ?? PATIENCE_MS,
      now: this.#now,
      requireServing: () => {
        if (this.#draining !== null) throw new AnvilError('ShuttingDown', 'this node is shutting down')
        return requireLease?.()
      },
      probe:
        probe ??
        ((name) => {
          const ok = name === 'live' || this.#draining === null
          return { ok, body: { status: ok ? 'ok' : 'unavailable' } }
        }),
    })
  }

  #createListener({
    listen,
    tls,
    tlsPollMs,
    logger,
    onListening = () => {},
    onConnection = () => {},
  }: GatewayOptions): Listener | null {
    if (listen === null) return null
    return new Listener(loadUws(), {
      ...listen,
      tls,
      tlsPollMs,
      logger,
      onRequest: (res, req) => {
        this.#accept(res, req)
      },
      onListening,
      onConnection: (res, change) => {
        onConnection(change)
        if (change < 0) this.#connections.closed()
        else if (!this.#connections.opened(() => addressOf(res))) {
          this.#onLimited('connections')
          res.close()
        }
      },
    })
  }

  async listen(): Promise<{ port: number }> {
    assert(this.#listener !== null, 'the gateway has an address')
    const port = (this.#port = await this.#listener.listen())
    this.#startTicking()
    return { port }
  }

  serve<C extends Channel>(open: (options: ExchangeOptions) => C, token: string | undefined): C {
    if (this.#draining === null) this.#startTicking()
    const channel = open(this.#owner)
    const request = this.#begin(channel, this.#now())
    this.#observed(request, () => void this.#handler.handleWithToken(request, token))
    return channel
  }

  #startTicking(): void {
    this.#ticker ??= setInterval(() => {
      for (const { channel } of this.#requests) channel.tick()
    }, this.#tickMs)
  }

  drain(ms: number): Promise<void> {
    this.#draining ??= this.#drain(ms)
    return this.#draining
  }

  get active(): number {
    return this.#requests.size
  }

  async #drain(ms: number): Promise<void> {
    this.#listener?.stop()
    const featuresDrained = this.#features.drain()
    if (this.#requests.size > 0) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#idle = resolve
      const timer = setTimeout(resolve, ms)
      await promise
      clearTimeout(timer)
      if (this.#requests.size > 0)
        this.#logger.warn({ requests: this.#requests.size }, 'requests were still running at the end of the drain')
      // uWebSockets.js may still have the last answers in its buffers. Wait one turn of the event loop, so it sends
      // them.
      await new Promise((done) => setImmediate(done))
    }
    if (this.#ticker !== null) clearInterval(this.#ticker)
    this.#gate.open()
    this.#listener?.close()
    await Promise.all([featuresDrained, this.#accessLog.close()])
  }

  #accept(res: HttpResponse, req: HttpRequest): void {
    const nowMs = this.#now()
    const request = this.#begin(new Exchange(res, req, this.#owner, nowMs), nowMs)
    if (request.span === null && request.clock === null) return this.#handle(request)
    request.keepAddress()
    this.#observed(request, () => this.#handle(request))
  }

  #begin(channel: Channel, nowMs: number): ClientRequest {
    const request = new ClientRequest(channel, this.#owner, nowMs)
    request.link = this.#requests.add(request)
    if (this.#gate.closed) channel.hold()
    request.span = this.#tracer?.begin(channel.head.headers.get('traceparent')) ?? null
    if (this.#tap.isOn) request.clock = startClock(request)
    return request
  }

  /** Runs `work` so that its calls of the databases count for the request's span and clock, if it has them. */
  #observed({ span, clock }: ClientRequest, work: () => void): void {
    const timed = clock === null ? work : (): void => this.#tap.run(clock, work)
    if (span === null) timed()
    else this.#tracer!.run(span, timed)
  }

  #handle(request: ClientRequest): void {
    void (this.#front === null ? this.#handler.handle(request) : this.#passToFront(request, this.#front))
  }

  async #passToFront(request: ClientRequest, front: Front): Promise<void> {
    if (!request.keepAddress()) return request.channel.cut()
    request.beginWork()
    const { channel } = request
    const head = headWith(channel.head, channel.head.headers)
    await front({ head, body: channel.body, answer: (answer) => channel.answer(answer) }, this.#frontContext(request))
    request.endWork()
  }

  #frontContext(request: ClientRequest): FrontContext {
    const admission = this.#admission
    const { requestId, startedMs } = request
    const { head } = request.channel
    const clientAddress = admission.clientAddress(head)
    return {
      requestId,
      clientAddress,
      name: (operation) => {
        request.operation = operation
      },
      admit: (caller) => {
        request.user = caller
        admission.release(request)
        admission.take(request, caller)
        admission.checkShare(request)
        if (caller !== null) admission.checkRate(request, caller)
        return admission.documentMemory(request)
      },
      permissions: (caller) =>
        iamCallerOf(
          caller,
          caller === null ? ANONYMOUS : { ...ANONYMOUS, caller, authType: 'REST-HEADER', signedMs: startedMs },
          { head, region: this.#region, signatures: { nowMs: startedMs }, clientAddress: () => clientAddress },
        ),
      serve: async (served, caller) => {
        request.served = served
        request.caller = caller
        await this.#handler.handle(request)
      },
      read: (read, caller) => {
        request.caller = caller
        return this.#readForFront(request, read)
      },
    }
  }

  /** Runs one of the many reads of a request. Each read gets its own line in the access log at once. */
  async #readForFront(request: ClientRequest, read: InnerRead): Promise<Answer> {
    const { operation } = request
    const head = innerHead(request.channel.head, read)
    const startedMs = this.#now()
    const log = (outcome: Partial<EndedRequest>): void => {
      if (request.logged !== null)
        this.#logAccess(request, request.logged, { head, startedMs, endedMs: this.#now(), sentBytes: 0, ...outcome })
      request.logged = null
      request.operation = operation
    }
    try {
      const answer = await this.#handler.read(request, head, read)
      const { status, body } = answer
      log({ status, sentBytes: body.kind === 'source' ? body.length : 0, answeredObjectBytes: objectBytesOf(answer) })
      return answer
    } catch (cause) {
      const error = toS3Error(cause)
      log({ status: error.status, error })
      throw cause
    }
  }

  #ended(request: ClientRequest): void {
    this.#requests.remove(request.link!)
    request.durationMs = this.#now() - request.startedMs
    request.spend?.(request.receivedBytes + request.sentBytes)
    this.#onRequest(request)
    if (this.#logsRequests) this.#logRequest(request)
    if (request.logged !== null) this.#logAccess(request, request.logged)
    if (request.span !== null)
      endRequestSpan(request.span, request, this.#admission.clientAddress(request.channel.loggedHead))
    if (this.#tap.isOn && request.operation !== 'Probe')
      this.#tap.add(traceLine(request, this.#admission.clientAddress(request.channel.loggedHead)))
    if (this.#requests.size === 0) this.#idle?.()
  }

  #logRequest(request: ClientRequest): void {
    const { method, rawPath } = request.channel.head
    const { requestId, operation, status, durationMs, aborted, receivedBytes, sentBytes } = request
    const code = request.error === null ? {} : { code: request.error.code }
    this.#logger.debug(
      { requestId, operation, method, path: rawPath, status, durationMs, aborted, receivedBytes, sentBytes, ...code },
      aborted ? 'a client went away' : 'a request was answered',
    )
  }

  #logAccess(request: ClientRequest, logged: readonly LoggedAccess[], inner?: Partial<EndedRequest>): void {
    const { operation, requestId, hostId, startedMs, answered, status, error } = request
    const { loggedHead: head, receivedMs } = request.channel
    const ended = {
      operation,
      head,
      clientAddress: this.#admission.clientAddress(head),
      requestId,
      hostId,
      startedMs,
      endedMs: startedMs + request.durationMs,
      turnAroundMs: answered === null || receivedMs === 0 ? null : Math.max(0, answered.atMs - receivedMs),
      status,
      error,
      receivedBytes: request.receivedBytes,
      sentBytes: request.sentBytes,
      answeredObjectBytes: answered?.objectBytes ?? null,
      ...inner,
    }
    this.#accessLog.add(ended, logged)
  }
}

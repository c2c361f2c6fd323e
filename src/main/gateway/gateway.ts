/**
 * Runs the gateway on a port: limits, and the end of requests. It runs on the main thread, or in any number of worker
 * threads that share the port. A thread must drain its gateway before it ends: if sockets are still open then, libuv
 * aborts the process.
 */
import { MANY_REQUESTS_WAITING, MEMORY_SCARCE_ABOVE, MEMORY_WAIT_MS } from '../../shared/limits.ts'
import { DAY_MS } from '../../shared/s3/lifecycle.ts'
import type { Logger } from '../../shared/logger.ts'
import type { App } from '../directory/contract.ts'
import { ANONYMOUS } from './auth/authenticate.ts'
import { SigningKeys } from '../s3/signing-key.ts'
import type { RequestFigures } from '../observability/thread-metrics.ts'
import type { Tracer } from '../observability/tracing.ts'
import { DocumentMemory } from './document-memory.ts'
import type { AccessLog } from './features.ts'
import type { Front, FrontContext } from './front.ts'
import { type Outcome, RequestHandler } from './handler.ts'
import { addressHolder, type Holder, userHolder } from './holder.ts'
import { callerOf } from './iam/index.ts'
import { Connections } from './http/connections.ts'
import { addressOf, Exchange, type RequestHead } from './http/exchange.ts'
import { IntakeGate, type IntakeMemory } from './http/intake-gate.ts'
import { loadUws, type HttpRequest, type HttpResponse } from './http/load-uws.ts'
import { Listener } from './http/listener.ts'
import { Proxies } from './http/proxies.ts'
import { coreOperations } from './operations/index.ts'
import type { GatewayLimits, GatewayOptions, Limit } from './options.ts'
import { Quotas } from './quotas.ts'
import { RateLimits, rateLimitMemory } from './rate-limits.ts'
import { newHostId, newRequestId } from './request-id.ts'
import { RequestShares } from './request-shares.ts'
import { endRequestSpan } from './request-span.ts'
import { Router } from './router.ts'

export interface Gateway {
  /**
   * Resolves with the port, which the system chose if the configured one is 0.
   * @throws Error when it cannot be bound
   */
  listen(): Promise<{ port: number }>
  /**
   * Takes no new connections and requests, lets running ones end for at most `ms`, then closes everything. Idempotent.
   */
  drain(ms: number): Promise<void>
  /** Requests under way. */
  readonly active: number
}

/** For tests that run a gateway alone. */
const UNBOUNDED: IntakeMemory = { pressure: () => 0, take: () => true, free: () => {} }
const UNLIMITED: GatewayLimits = { connections: Number.POSITIVE_INFINITY, minBodyBytesPerSec: 0, trustedProxies: [] }
const TICK_MS = 5_000
/** Shorter than the read timeouts of clients and proxies, and longer than nearly every operation. */
const PATIENCE_MS = 10_000

export function createGateway(options: GatewayOptions): Gateway {
  return new S3Gateway(options)
}

class S3Gateway implements Gateway {
  readonly #exchanges = new Set<Exchange>()
  readonly #intake: IntakeMemory
  readonly #gate: IntakeGate
  readonly #limits: GatewayLimits
  readonly #connections: Connections
  readonly #proxies: Proxies
  readonly #shares: RequestShares
  readonly #handler: RequestHandler
  readonly #documentMemory: DocumentMemory
  readonly #rateLimits: RateLimits
  readonly #front: Front | null
  readonly #region: string
  readonly #accessLog: AccessLog
  readonly #listener: Listener
  readonly #logger: Logger
  readonly #now: () => number
  readonly #tickMs: number
  readonly #hostId = newHostId()
  readonly #onRequest: (figures: RequestFigures) => void
  readonly #onLimited: (limit: Limit) => void
  readonly #tracer: Tracer | null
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
    this.#limits = limits
    this.#proxies = new Proxies(limits.trustedProxies)
    this.#connections = new Connections({
      max: limits.connections,
      port: () => this.#port,
      shared: (address) => this.#proxies.includes(address),
      failed: (error) => {
        logger.warn({ err: error }, 'the connections of each client could not be counted')
      },
    })
    this.#intake = intake
    this.#gate = new IntakeGate(() => intake.pressure(), this.#exchanges)
    this.#shares = new RequestShares({
      scarcity: () => Math.max(this.#connections.scarcity, waiting() / MANY_REQUESTS_WAITING),
      memoryScarcity: () => intake.pressure() / MEMORY_SCARCE_ABOVE,
      mayWait: () => !this.#gate.closed,
      waitMs: memoryWaitMs,
      refused: () => {
        onLimited('requests')
      },
    })
    this.#logger = logger
    this.#tickMs = tickMs ?? TICK_MS
    this.#now = clock ?? Date.now
    this.#accessLog = features.openAccessLog({ store, directory, logger, now: this.#now })
    this.#documentMemory = new DocumentMemory(() => {
      this.#onLimited('documents')
    })
    this.#rateLimits = new RateLimits(rates)
    this.#handler = this.#createHandler(options)
    this.#listener = this.#createListener(options)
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
    lifecycleDayMs = DAY_MS,
    notificationTargets = [],
    health,
    ready,
    patienceMs,
  }: GatewayOptions): RequestHandler {
    return new RequestHandler({
      store,
      directory,
      router: new Router([...coreOperations, ...features.operations]),
      websites: features.websites,
      logger,
      tracer: this.#tracer,
      quotas: new Quotas(directory),
      rateLimits: this.#rateLimits,
      keys: new SigningKeys(),
      region,
      s3Domain,
      websiteDomain,
      answers,
      defaultObjectOwnership,
      lifecycleDayMs,
      notificationTargets,
      hostId: this.#hostId,
      patienceMs: patienceMs ?? PATIENCE_MS,
      now: this.#now,
      clientAddress: (head) => this.#clientAddress(head),
      draining: () => this.#draining !== null,
      countFor: (app, head) => this.#countFor(app, head),
      checkShare: async (holder, { carriesBytes }) => {
        if (carriesBytes === true) await this.#shares.checkWithMemory(holder)
        else this.#shares.check(holder)
      },
      documentMemory: this.#documentMemory,
      health: health ?? (() => ({ ok: true, body: { status: 'ok' } })),
      ready:
        ready ??
        (() => ({ ok: this.#draining === null, body: { status: this.#draining === null ? 'ok' : 'unavailable' } })),
    })
  }

  #createListener({
    listen,
    tls,
    tlsPollMs,
    logger,
    onListening = () => {},
    onConnection = () => {},
  }: GatewayOptions): Listener {
    return new Listener(loadUws(), {
      ...listen,
      tls,
      tlsPollMs,
      logger,
      onRequest: (res, req) => {
        this.#accept(res, req, tls !== null)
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
    const port = (this.#port = await this.#listener.listen())
    this.#ticker = setInterval(() => {
      for (const exchange of this.#exchanges) exchange.tick()
    }, this.#tickMs)
    return { port }
  }

  drain(ms: number): Promise<void> {
    this.#draining ??= this.#drain(ms)
    return this.#draining
  }

  get active(): number {
    return this.#exchanges.size
  }

  async #drain(ms: number): Promise<void> {
    this.#listener.stop()
    if (this.#exchanges.size > 0) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#idle = resolve
      const timer = setTimeout(resolve, ms)
      await promise
      clearTimeout(timer)
      if (this.#exchanges.size > 0)
        this.#logger.warn({ requests: this.#exchanges.size }, 'requests were still running at the end of the drain')
      // uWS may still have the last answers in its buffers. It sends them before the next turn of the event loop.
      await new Promise((done) => setImmediate(done))
    }
    if (this.#ticker !== null) clearInterval(this.#ticker)
    this.#gate.open()
    this.#listener.close()
    await this.#accessLog.close()
  }

  #accept(res: HttpResponse, req: HttpRequest, secure: boolean): void {
    const requestId = newRequestId()
    const startedMs = this.#now()
    const outcome: Outcome = {
      operation: 'unknown',
      error: null,
      holder: null,
      bucketName: '',
      tenantId: null,
      logged: [],
    }
    const exchange = new Exchange(res, req, {
      secure,
      now: this.#now,
      minBytesPerSec: this.#limits.minBodyBytesPerSec,
      kept: this.#intake,
      tooSlow: (direction) => {
        this.#onLimited(`slow ${direction}`)
      },
      received: () => {
        this.#gate.chunk()
      },
      ended: () => {
        this.#ended(exchange, requestId, outcome, startedMs)
        if (span !== null)
          endRequestSpan(span, exchange, outcome, { requestId, clientAddress: this.#clientAddress(exchange.head) })
        // The client may be gone while work for it, such as a copy, still runs.
        void handled.then(() => {
          if (outcome.holder !== null) this.#shares.give(outcome.holder)
        })
      },
      sourceFailed: (error) => {
        this.#logger.error(
          { requestId, operation: outcome.operation, err: error },
          'an answer was cut: the rest of the object cannot be read',
        )
      },
    })
    this.#exchanges.add(exchange)
    if (this.#gate.closed) exchange.hold()
    const span = this.#tracer?.begin(exchange.head.headers.get('traceparent')) ?? null
    const handle = (): Promise<void> =>
      this.#front === null
        ? this.#handler.handle(exchange, requestId, outcome)
        : this.#front(exchange, this.#frontContext(exchange, requestId, outcome, startedMs))
    const handled = span === null ? handle() : this.#tracer!.run(span, handle)
  }

  #frontContext(exchange: Exchange, requestId: string, outcome: Outcome, startedMs: number): FrontContext {
    return {
      requestId,
      clientAddress: this.#clientAddress(exchange.head),
      name: (operation) => {
        outcome.operation = operation
      },
      admit: (caller) => {
        const holder = (outcome.holder = this.#countFor(caller, exchange.head))
        this.#shares.check(holder)
        if (caller !== null) outcome.spend = this.#rateLimits.admit(caller)
        return this.#documentMemory.of(holder)
      },
      permissions: (caller) =>
        callerOf(
          caller,
          caller === null ? ANONYMOUS : { ...ANONYMOUS, app: caller, authType: 'REST-HEADER', signedMs: startedMs },
          {
            head: exchange.head,
            region: this.#region,
            signatures: { nowMs: startedMs },
            clientAddress: () => this.#clientAddress(exchange.head),
          },
        ),
      serve: (request, caller) => this.#handler.handle(request, requestId, outcome, caller),
    }
  }

  #countFor(app: App | null, head: RequestHead): Holder {
    const holder = app === null ? addressHolder(this.#clientAddress(head)) : userHolder(app)
    this.#shares.take(holder)
    return holder
  }

  /** The address of the client behind trusted proxies. */
  #clientAddress({ remoteAddress, headers }: RequestHead): string {
    return this.#proxies.client(remoteAddress, headers.get('x-forwarded-for'))
  }

  #ended(exchange: Exchange, requestId: string, outcome: Outcome, startedMs: number): void {
    this.#exchanges.delete(exchange)
    const durationMs = this.#now() - startedMs
    const { head, body, sentBytes, status, aborted } = exchange
    outcome.spend?.(body.received + sentBytes)
    this.#onRequest({
      operation: outcome.operation,
      status,
      durationMs,
      receivedBytes: body.received,
      sentBytes,
      aborted,
    })
    this.#logger.debug(
      {
        requestId,
        operation: outcome.operation,
        method: head.method,
        path: head.rawPath,
        status,
        durationMs,
        aborted,
        receivedBytes: body.received,
        sentBytes,
        ...(outcome.error === null ? {} : { code: outcome.error.code }),
      },
      aborted ? 'a client went away' : 'a request was answered',
    )
    if (outcome.logged.length > 0) this.#logAccess(exchange, requestId, outcome, startedMs)
    if (this.#exchanges.size === 0) this.#idle?.()
  }

  #logAccess(
    { head, receivedMs, status, sentBytes, body }: Exchange,
    requestId: string,
    { operation, error, logged, answered }: Outcome,
    startedMs: number,
  ): void {
    const request = {
      operation,
      head,
      clientAddress: this.#clientAddress(head),
      requestId,
      hostId: this.#hostId,
      startedMs,
      endedMs: this.#now(),
      turnAroundMs: answered === undefined || receivedMs === 0 ? null : Math.max(0, answered.atMs - receivedMs),
      status,
      error,
      receivedBytes: body.received,
      sentBytes,
      answeredObjectBytes: answered?.objectBytes ?? null,
    }
    this.#accessLog.add(request, logged)
  }
}

/** Takes one request from its head to its answer. README.md lists the steps. */
import type { ObjectOwnership } from '../../shared/s3/acl.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { TenantId } from '../../shared/ids.ts'
import type { Logger } from '../../shared/logger.ts'
import type { NotificationTarget } from '../../shared/s3/notification-target.ts'
import { identityOf } from '../access/index.ts'
import type { App, Directory } from '../directory/contract.ts'
import type { ObjectStore } from '../objects/contract.ts'
import type { Tracer } from '../observability/tracing.ts'
import { ANONYMOUS, authenticate, type AuthenticateContext } from './auth/authenticate.ts'
import type { SigningKeys } from '../s3/signing-key.ts'
import { auditedParameters } from './audited-parameters.ts'
import { type CallInput, OperationCall } from './call.ts'
import { corsHeaders } from './cors.ts'
import type { DocumentMemory } from './document-memory.ts'
import { type ErrorContext, errorAnswer } from './error-answer.ts'
import { noSuchBucket, S3Error, toS3Error } from '../s3/errors.ts'
import { type Answer, jsonAnswer, objectBytesOf } from './http/answer.ts'
import { answerIam, isIamRequest } from './iam/index.ts'
import type { LoggedAccess, Websites } from './features.ts'
import type { Request } from './front.ts'
import { ClientGone, type RequestHead } from './http/exchange.ts'
import { checkFraming } from './http/framing.ts'
import { RequestHeaders } from './http/headers.ts'
import { findControl, isControlRequest } from './operations/buckets/control-tags.ts'
import { getObject, headObject } from './operations/get-object.ts'
import type { Quotas } from './quotas.ts'
import type { Operation } from './operations/operation.ts'
import { type Address, parseAddress } from './request/address.ts'
import { effectiveHeaders } from './request/effective-headers.ts'
import { Query } from './request/query.ts'
import type { RateLimits } from './rate-limits.ts'
import type { Router } from './router.ts'

/** What a probe is answered: 200 when `ok`, else 503, with the body as JSON. */
export interface GatewayHealth {
  ok: boolean
  body: object
}

export interface HandlerComponents {
  store: ObjectStore
  directory: Directory
  router: Router
  websites: Websites
  quotas: Quotas
  rateLimits: RateLimits
  logger: Logger
  tracer: Tracer | null
  keys: SigningKeys
  region: string
  s3Domain: string | null
  websiteDomain: string | null
  answers: Answered
  defaultObjectOwnership: ObjectOwnership
  lifecycleDayMs: number
  notificationTargets: readonly NotificationTarget[]
  hostId: string
  patienceMs: number
  now: () => number
  /** The address of the client behind trusted proxies. */
  clientAddress: (head: RequestHead) => string
  draining: () => boolean
  /** Counts the request for its client until all work for it has ended. Returns the holder: a user or an address. */
  countFor: (app: App | null, head: RequestHead) => string
  /**
   * @throws AnvilError SlowDown when something that the operation needs is scarce and the holder has more than its
   *   share
   */
  checkShare: (holder: string, operation: Pick<Operation, 'carriesBytes'>) => Promise<void>
  documentMemory: DocumentMemory
  health: () => GatewayHealth | Promise<GatewayHealth>
  ready: () => GatewayHealth | Promise<GatewayHealth>
}

/** The APIs that a port answers. Every port answers STS, because applications need it. Only administrators need IAM. */
export type Answered = 'S3, IAM and STS' | 'S3 and STS' | 'IAM and STS'

interface RequestContext extends ErrorContext {
  /** '' until it is known, and for requests without one. */
  bucketName: string
  key: string
  /** The client is a visitor of a website. */
  isVisit: boolean
  /** The caller, if the console knows who it is. If this is missing, the signature says who the caller is. */
  caller?: App | null
}

/** What became of a request, for the counters and the log line. */
export interface Outcome {
  operation: string
  error: S3Error | null
  /** The user or address that the request counts for; null until it is known. */
  holder: string | null
  /** The bucket that is addressed; '' until it is known, and for requests without one. */
  bucketName: string
  /** The tenant of the caller; null until the caller is known, and for anonymous requests. */
  tenantId: TenantId | null
  /** Counts the bytes of the request for the rate limit of its access key. null if the key has no such limit. */
  spend?: ((bytes: number) => void) | null
  /** What it did to buckets with an access log. */
  logged: LoggedAccess[]
  /** Only if something is logged: when the answer began, and the size of the object that it is about. */
  answered?: { atMs: number; objectBytes: number | null }
}

/** Clients can cause any number of refusals. So only one in this time is a warning, and the log cannot be flooded. */
const WARN_EVERY_MS = 1000

/** Methods that change a bucket itself. A POST to a bucket only changes its objects. */
const CHANGES_BUCKET: ReadonlySet<string> = new Set(['PUT', 'DELETE'])

export class RequestHandler {
  readonly #components: HandlerComponents
  #warnedMs = Number.NEGATIVE_INFINITY

  constructor(components: HandlerComponents) {
    this.#components = components
  }

  /**
   * Resolves when all work for the request has ended. Never rejects: every error becomes an answer, unless the client
   * has gone.
   * @param caller the caller, if the console knows who it is. @default the signature says who the caller is
   */
  async handle(exchange: Request, requestId: string, outcome: Outcome, caller?: App | null): Promise<void> {
    const { head } = exchange
    const context: RequestContext = {
      resource: head.rawPath,
      requestId,
      hostId: this.#components.hostId,
      bucketName: '',
      key: '',
      isVisit: false,
      ...(caller === undefined ? {} : { caller }),
    }
    let answer: Answer
    try {
      answer = await this.#answer(exchange, context, outcome)
    } catch (error) {
      if (error instanceof ClientGone) return
      outcome.error = toS3Error(error)
      this.#report(outcome.error, head, context, outcome)
      if (outcome.error.status === 403) await this.#logRefusal(context, outcome)
      answer = context.isVisit
        ? this.#components.websites.errorPage(outcome.error)
        : errorAnswer(outcome.error, context)
    }
    // Every answer passes here, errors too. Headers that all answers need are added here.
    answer.headers.push(['x-amz-request-id', requestId], ['x-amz-id-2', context.hostId])
    if (head.headers.has('origin')) answer.headers.push(...(await this.#corsHeaders(head, context)))
    if (outcome.logged.length > 0)
      outcome.answered = { atMs: this.#components.now(), objectBytes: objectBytesOf(answer) }
    exchange.answer(answer)
    if (answer.body.kind === 'late') await answer.body.rest
  }

  /** Logs a request whose signature is wrong. It was refused before anybody looked for its bucket. */
  async #logRefusal({ bucketName, key }: RequestContext, { logged }: Outcome): Promise<void> {
    if (bucketName === '' || logged.some(isRequestItself)) return
    try {
      const bucket = await this.#components.directory.bucket(bucketName)
      if (bucket?.configuration.logging !== undefined) logged.push({ bucket, key, versionId: '', authentication: null })
    } catch (error) {
      this.#components.logger.debug({ err: error, bucketName }, 'a refused request is missing in the access log')
    }
  }

  /** The CORS headers of an answer to a page of another site. A preflight request sets its own. */
  async #corsHeaders({ method, headers }: RequestHead, { bucketName }: RequestContext): Promise<[string, string][]> {
    if (bucketName === '' || method === 'OPTIONS') return []
    try {
      return (
        corsHeaders((await this.#components.directory.bucket(bucketName))?.configuration.cors, method, headers) ?? []
      )
    } catch (error) {
      // The bucket's rules are not known. So the page cannot read the answer, which is an error for the same reason.
      this.#components.logger.debug({ err: error, bucketName }, 'an answer goes out without CORS headers')
      return []
    }
  }

  async #answer(exchange: Request, context: RequestContext, outcome: Outcome): Promise<Answer> {
    const { head } = exchange
    const { directory, keys, region, s3Domain, websiteDomain, answers, now, draining, countFor, checkShare } =
      this.#components
    const host = checkHead(head)
    const site = websiteDomain === null ? null : parseAddress(host, head.rawPath, websiteDomain)
    if (site?.virtualHost === true) return this.#visit(exchange, site, context, outcome)
    context.isControl = isControlRequest(head)
    const control = context.isControl ? findControl(head) : null
    const address = control?.address ?? parseAddress(host, head.rawPath, s3Domain)
    if (!address.virtualHost && isProbe(head)) return this.#probe(head, outcome)
    if (draining()) throw new AnvilError('ShuttingDown', 'this node is shutting down')
    context.resource = resourceOf(address)
    context.bucketName = outcome.bucketName = address.bucket
    context.key = address.key
    if (isIamRequest(head, address)) return this.#iam(exchange, context, outcome)
    if (answers === 'IAM and STS')
      throw new S3Error('MethodNotAllowed', 405, 'This port answers IAM and STS, and not S3.')
    const query = new Query(head.rawQuery)
    const headers = effectiveHeaders(head.headers, query)
    const signatures: AuthenticateContext = {
      directory,
      keys,
      region,
      nowMs: now(),
      bucketRegion: async () =>
        address.bucket === '' ? null : ((await directory.bucket(address.bucket))?.region ?? null),
      ...(address.virtualHost ? { hostedBucket: address.bucket } : {}),
      ...(context.caller === undefined ? {} : { caller: context.caller }),
    }
    const operation = control?.operation ?? this.#components.router.find(head.method, address, query, headers)
    if (operation instanceof S3Error) {
      await authenticate(head, query, signatures)
      throw operation
    }
    outcome.operation = operation.name
    const authentication = operation.authenticates === true ? ANONYMOUS : await authenticate(head, query, signatures)
    this.#countForKey(authentication.app, outcome)
    const holder = (outcome.holder = countFor(authentication.app, head))
    await checkShare(holder, operation)
    const call = this.#call(exchange, context, outcome, {
      head: headers === head.headers ? head : { ...head, headers },
      query,
      address,
      authentication,
      signatures,
      operation,
    })
    const answer = await call.run()
    if (
      address.bucket !== '' &&
      address.key === '' &&
      (CHANGES_BUCKET.has(head.method) || (control !== null && head.method === 'POST'))
    )
      await this.#audit(call, operation.name, head)
    return answer
  }

  /** @throws AnvilError SlowDown when the access key exceeds its rate limit */
  #countForKey(app: App | null, outcome: Outcome, service = 's3'): void {
    if (app === null) return
    outcome.tenantId = app.tenantId
    this.#components.directory.used(app, service)
    outcome.spend = this.#components.rateLimits.admit(app)
  }

  /**
   * The change is already made. So if the audit log cannot be written, the request does not fail, and the entry goes to
   * the log of the node.
   */
  async #audit(call: OperationCall, action: string, head: RequestHead): Promise<void> {
    const {
      authentication: { app },
      bucketName,
    } = call
    const { directory, logger, clientAddress } = this.#components
    const entry = {
      tenantId: app?.tenantId ?? null,
      actor: app === null ? 'anonymous' : (identityOf(app).principal?.arn ?? app.name),
      address: clientAddress(head),
      action,
      resource: `arn:aws:s3:::${bucketName}`,
      details: auditedParameters(call),
    }
    try {
      await directory.audit(entry)
    } catch (error) {
      logger.error({ err: error, ...entry }, 'a change of a bucket is missing in the audit log')
    }
  }

  async #iam({ head, body }: Request, { requestId, caller }: RequestContext, outcome: Outcome): Promise<Answer> {
    const { directory, keys, region, answers, now, countFor, checkShare, documentMemory, clientAddress } =
      this.#components
    outcome.operation = 'IAM'
    // Until the signature is checked, the body counts for the address.
    const holder = (outcome.holder = countFor(null, head))
    await checkShare(holder, {})
    return answerIam({
      head,
      body,
      directory,
      region,
      requestId,
      onlySts: answers === 'S3 and STS',
      documentMemory: documentMemory.of(holder),
      signatures: {
        directory,
        keys,
        region,
        nowMs: now(),
        bucketRegion: () => Promise.resolve(null),
        ...(caller === undefined ? {} : { caller }),
      },
      clientAddress: () => clientAddress(head),
      countForKey: (app, service) => this.#countForKey(app, outcome, service),
      refused: (error) => {
        outcome.error = error
        this.#report(error, head, { resource: '/', requestId, hostId: '' }, outcome)
      },
    })
  }

  /** `outcome.holder` must be set before. */
  #call(
    exchange: Request,
    context: RequestContext,
    outcome: Outcome,
    input: Pick<CallInput, 'head' | 'query' | 'address' | 'authentication' | 'signatures' | 'operation'>,
  ): OperationCall {
    const { checkShare, documentMemory } = this.#components
    const holder = outcome.holder!
    return new OperationCall(
      {
        ...input,
        body: exchange.body,
        checkShare: () => checkShare(holder, input.operation),
        countForKey: (app) => {
          this.#countForKey(app, outcome)
        },
        documentMemory: documentMemory.of(holder),
        logged: (access) => {
          // A request is logged once, although a visit may open several pages, and a form is checked again when its key
          // is known.
          if (!isRequestItself(access) || !outcome.logged.some(isRequestItself)) outcome.logged.push(access)
        },
        errorContext: context,
        report: (error) => {
          this.#report(error, exchange.head, context, outcome)
        },
      },
      this.#components,
    )
  }

  /** Visitors of websites are anonymous, whatever they send. */
  async #visit(
    exchange: Request,
    { bucket: bucketName, key }: Address,
    context: RequestContext,
    outcome: Outcome,
  ): Promise<Answer> {
    const { head } = exchange
    const { directory, keys, region, now, draining, countFor, checkShare } = this.#components
    context.isVisit = true
    context.bucketName = outcome.bucketName = bucketName
    if (draining()) throw new AnvilError('ShuttingDown', 'this node is shutting down')
    const operation = { GET: getObject, HEAD: headObject }[head.method]
    if (operation === undefined)
      throw new S3Error('MethodNotAllowed', 405, 'The specified method is not allowed against this resource.')
    outcome.operation = 'WebsiteVisit'
    await checkShare((outcome.holder = countFor(null, head)), operation)
    const bucket = await directory.bucket(bucketName)
    if (bucket === null) throw noSuchBucket(bucketName)
    const signatures: AuthenticateContext = {
      directory,
      keys,
      region,
      nowMs: now(),
      bucketRegion: async () => bucket.region,
    }
    return this.#components.websites.visit({
      bucket,
      key,
      secure: head.secure,
      host: head.headers.get('host')!,
      open: async (openedKey, asAsked) => {
        const call = this.#call(exchange, context, outcome, {
          head: asAsked ? head : { ...head, headers: new RequestHeaders() },
          query: new Query(''),
          address: { bucket: bucketName, key: openedKey, virtualHost: true },
          authentication: ANONYMOUS,
          signatures,
          operation,
        })
        return call.run()
      },
    })
  }

  async #probe(head: RequestHead, outcome: Outcome): Promise<Answer> {
    outcome.operation = 'Probe'
    const name = probes[head.rawPath]
    if (name === undefined) throw new S3Error('NoSuchKey', 404, 'There is nothing of that name.')
    if (head.method !== 'GET' && head.method !== 'HEAD')
      throw new S3Error('MethodNotAllowed', 405, 'The specified method is not allowed against this resource.')
    const answer = await this.#components[name]()
    return jsonAnswer(answer.body, answer.ok ? 200 : 503)
  }

  #report(error: S3Error, head: RequestHead, { requestId, resource }: ErrorContext, { operation }: Outcome): void {
    const fields = { requestId, operation, method: head.method, resource, code: error.code, status: error.status }
    const { logger } = this.#components
    const nowMs = performance.now()
    if (error.status === 500) logger.error({ ...fields, err: error.cause ?? error }, 'a request failed')
    else if (error.status > 500 && error.status !== 501 && nowMs - this.#warnedMs >= WARN_EVERY_MS) {
      this.#warnedMs = nowMs
      logger.warn({ ...fields, reason: error.message, err: error.cause }, 'a request was refused')
    } else logger.debug({ ...fields, reason: error.message }, 'a request was refused')
  }
}

const isRequestItself = ({ operation }: LoggedAccess): boolean => operation === undefined

const probes: Record<string, 'health' | 'ready'> = {
  '/-/healthz': 'health',
  '/-/readyz': 'ready',
  '/minio/health/live': 'health',
  '/minio/health/ready': 'ready',
  '/minio/health/cluster': 'ready',
}

/**
 * Compose files and charts that were written for MinIO ask for its paths. A signed request for them means a bucket
 * named `minio`.
 */
const isProbe = ({ rawPath, rawQuery, headers }: RequestHead): boolean =>
  rawPath.startsWith('/-/') || (!headers.has('authorization') && rawPath in probes && rawQuery === '')

/** Checks the framing and the Host header, and returns the host. @throws S3Error */
function checkHead({ headers }: RequestHead): string {
  checkFraming(headers)
  const host = headers.all('host')
  if (host.length !== 1)
    throw new S3Error('InvalidRequest', 400, 'Exactly one Host header is required', { close: true })
  return host[0]!
}

const resourceOf = ({ bucket, key }: Address): string =>
  bucket === '' ? '/' : `/${bucket}${key === '' ? '' : `/${key}`}`

/**
 * Handles one request, from parsing its headers to sending its answer. README.md lists the steps.
 *
 * For speed, a step returns a promise only if it has to wait. So most requests get as far as their database query
 * synchronously, inside the callback of the HTTP server.
 */
import type { MaybePromise } from '../../shared/maybe-promise.ts'
import { identityOf } from '../access/index.ts'
import { noSuchBucket, S3Error, toS3Error } from '../s3/errors.ts'
import { auditedParameters } from './audited-parameters.ts'
import { ANONYMOUS, authenticate, type Authentication } from './auth/authenticate.ts'
import { signInWithToken } from './auth/bearer.ts'
import { RequestSignatures } from './auth/request-signatures.ts'
import { type CallComponents, OperationCall } from './call.ts'
import type { ClientRequest } from './client-request.ts'
import { corsHeaders } from './cors.ts'
import { errorAnswer } from './error-answer.ts'
import type { MinioAdmin, Websites } from './features.ts'
import type { InnerRead } from './front.ts'
import { type Answer, objectBytesOf } from './http/answer.ts'
import { ClientGone, headWith, type RequestHead } from './http/exchange.ts'
import { RequestHeaders } from './http/headers.ts'
import { checkHeaders } from './http/request-head.ts'
import { answerHub, HUB_OPERATION, HUB_PATH } from './hub.ts'
import { answerIam, isIamRequest } from './iam/index.ts'
import { answerMinioAdmin, hasMinioAdminPath, isMinioAdminRequest } from './minio-admin.ts'
import { findControl, isControlRequest } from './operations/buckets/control-tags.ts'
import { getObject, headObject } from './operations/get-object.ts'
import type { AnyOperation } from './operations/operation.ts'
import { type Address, parseAddress } from './request/address.ts'
import { effectiveHeaders } from './request/effective-headers.ts'
import { withoutEmptyHeaders } from './request/empty-headers.ts'
import { Query } from './request/query.ts'
import { answerProbe, isProbe, type Probe } from './probes.ts'
import type { Router } from './router.ts'
import { timedAnswer } from './trace-line.ts'

export interface HandlerComponents extends CallComponents {
  router: Router
  websites: Websites
  minioAdmin: MinioAdmin
  s3Domain: string | null
  websiteDomain: string | null
  answers: Answered
  /** Throws if the node must not serve requests now. Returns a promise if the request must wait for that answer. */
  requireServing: () => MaybePromise<void>
  probe: Probe
}

/** The APIs that a port answers. Every port answers STS, because applications need it. Only administrators need IAM. */
export type Answered = 'S3, IAM and STS' | 'S3 and STS' | 'IAM and STS'

export class RequestHandler {
  readonly #components: HandlerComponents

  constructor(components: HandlerComponents) {
    this.#components = components
  }

  /**
   * Handles the request, and resolves when all work for it has ended. It never fails: every error is sent as an answer,
   * unless the client has disconnected.
   */
  handle(request: ClientRequest): MaybePromise<void> {
    request.beginWork()
    let answer: MaybePromise<Answer>
    try {
      answer = this.#answer(request)
    } catch (error) {
      return this.#refuse(request, error)
    }
    if (!(answer instanceof Promise)) return this.#finish(request, answer)
    return answer.then(
      (ready) => this.#finish(request, ready),
      (error: unknown) => this.#refuse(request, error),
    )
  }

  /** Like `handle`, for a request that can only be an S3 operation. Without a token, the request is anonymous. */
  handleWithToken(request: ClientRequest, token: string | undefined): Promise<void> {
    request.beginWork()
    return this.#answerWithToken(request, token).then(
      (answer) => this.#finish(request, answer),
      (error: unknown) => this.#refuse(request, error),
    )
  }

  async #answerWithToken(request: ClientRequest, token: string | undefined): Promise<Answer> {
    await this.#components.requireServing()
    const { method, rawPath, rawQuery, headers } = request.served.head
    const address = (request.address = parseAddress('', rawPath, null))
    request.bucketName = address.bucket
    // Find the operation first, so that logs and metrics name it even if the token is refused.
    const operation = this.#components.router.find(method, address, Query.of(rawQuery), headers)
    if (operation instanceof S3Error) throw operation
    request.operation = operation.name
    request.caller = null
    if (token !== undefined) await signInWithToken(this.#components, request, token)
    return this.#s3(request, address, operation)
  }

  /** Runs a read of a front for `request.caller`, and returns the answer instead of sending it. */
  async read(request: ClientRequest, head: RequestHead, { bucket, key, rawQuery }: InnerRead): Promise<Answer> {
    if (request.aborted) throw new ClientGone()
    const { router, admission } = this.#components
    const address = { bucket, key, virtualHost: false }
    const query = Query.of(rawQuery)
    const operation = router.find(head.method, address, query, head.headers)
    if (operation instanceof S3Error) throw operation
    request.operation = operation.name
    const call = new OperationCall(this.#components, request, operation, head, query, address)
    const authentication = await authenticate(head, query, call.signatures)
    admission.countForKey(request, authentication.caller)
    await admission.checkShareFor(request, operation)
    return call.run(authentication)
  }

  /** @param mayBeAdmin false if the request is known not to be for MinIO's admin API */
  #answer(request: ClientRequest, mayBeAdmin = true): MaybePromise<Answer> {
    const { head } = request.served
    const components = this.#components
    const { s3Domain, websiteDomain } = components
    const host = checkHead(head)
    const site = websiteDomain === null ? null : parseAddress(host, head.rawPath, websiteDomain)
    if (site?.virtualHost === true) return this.#visit(request, site)
    request.isControl = isControlRequest(head)
    const control = request.isControl ? findControl(head) : null
    const address = control?.address ?? parseAddress(host, head.rawPath, s3Domain)
    if (!address.virtualHost && isProbe(head))
      return this.#isForHub(request) ? this.#hub(request) : this.#probe(request)
    const waiting = components.requireServing()
    if (waiting instanceof Promise) return this.#answerAfter(waiting, request, mayBeAdmin)
    if (mayBeAdmin && hasMinioAdminPath(address)) return this.#minioAdminOrS3(request, address)
    request.address = address
    request.bucketName = address.bucket
    if (isIamRequest(head, address)) return this.#iam(request)
    if (components.answers === 'IAM and STS')
      throw new S3Error('MethodNotAllowed', 405, 'This port answers IAM and STS, and not S3.')
    return this.#s3(request, address, control?.operation)
  }

  async #answerAfter(waiting: Promise<void>, request: ClientRequest, mayBeAdmin: boolean): Promise<Answer> {
    const hasAddress = request.keepAddress()
    await waiting
    if (!hasAddress || request.aborted) throw new ClientGone()
    return this.#answer(request, mayBeAdmin)
  }

  /** @param known the operation, if it is known already. Otherwise the router finds it. */
  #s3(request: ClientRequest, address: Address, known: AnyOperation | undefined): MaybePromise<Answer> {
    const { head } = request.served
    const components = this.#components
    const query = Query.of(head.rawQuery)
    const headers = withoutEmptyHeaders(effectiveHeaders(head.headers, query))
    const operation = known ?? components.router.find(head.method, address, query, headers)
    if (operation instanceof S3Error) return this.#withoutOperation(request, query, operation)
    request.operation = operation.name
    if (operation.endsWithClient !== true && !request.keepAddress()) throw new ClientGone()
    const called = headers === head.headers ? head : headWith(head, headers)
    const call = new OperationCall(components, request, operation, called, query, address)
    const authentication = operation.authenticates === true ? ANONYMOUS : authenticate(head, query, call.signatures)
    return authentication instanceof Promise
      ? this.#admitLater(call, authentication)
      : this.#admit(call, authentication)
  }

  /**
   * Throws `error` for a request that matches no S3 operation. The signature is checked first: if it is wrong too, the
   * client gets the signature error instead.
   */
  async #withoutOperation(request: ClientRequest, query: Query, error: S3Error): Promise<never> {
    await authenticate(request.served.head, query, new RequestSignatures(this.#components, request))
    throw error
  }

  async #admitLater(call: OperationCall, authentication: Promise<Authentication>): Promise<Answer> {
    return this.#admit(call, await authentication)
  }

  /** Checks the caller's rate limit and fair share, and then runs the operation. */
  #admit(call: OperationCall, authentication: Authentication): MaybePromise<Answer> {
    const { admission } = this.#components
    const { request } = call
    admission.countForKey(request, authentication.caller)
    admission.take(request, authentication.caller)
    const memory = admission.checkShareFor(request, call.operation)
    if (memory instanceof Promise || changesBucket(call)) return this.#runInSteps(call, authentication, memory)
    return call.run(authentication)
  }

  async #runInSteps(call: OperationCall, authentication: Authentication, memory: MaybePromise<void>): Promise<Answer> {
    await memory
    const answer = await call.run(authentication)
    if (changesBucket(call)) await this.#audit(call)
    return answer
  }

  /**
   * Records a change of a bucket in the audit log. The change is already made, so a failure here does not fail the
   * request. The entry then goes to the node's log instead.
   */
  async #audit(call: OperationCall): Promise<void> {
    const { caller } = call.authentication
    const { directory, logger } = this.#components
    const entry = {
      tenantId: caller?.tenantId ?? null,
      actor: caller === null ? 'anonymous' : (identityOf(caller).principal?.arn ?? caller.name),
      address: call.clientAddress(),
      action: call.operation.name,
      resource: `arn:aws:s3:::${call.bucketName}`,
      details: auditedParameters(call),
    }
    try {
      await directory.audit(entry)
    } catch (error) {
      logger.error({ err: error, ...entry }, 'a change of a bucket is missing in the audit log')
    }
  }

  async #refuse(request: ClientRequest, cause: unknown): Promise<void> {
    if (cause instanceof ClientGone) {
      // The client has reset the connection, but uWebSockets.js may not have reported that yet. No answer will be sent,
      // so close the connection here to end the request.
      request.channel.cut()
      return request.endWork()
    }
    const error = (request.error = toS3Error(cause))
    this.#components.errorLog.report(request, error)
    if (error.status === 401 || error.status === 403) await this.#logRefusal(request)
    if (request.operation === HUB_OPERATION) return this.#finish(request, this.#components.hub.errorAnswer(error))
    return this.#finish(
      request,
      request.isVisit ? this.#components.websites.errorPage(error) : errorAnswer(error, request),
    )
  }

  /**
   * Adds a request that got status 401 or 403 to the bucket's access log, unless it has a line already. A request with
   * a wrong signature has none, because it was refused before its bucket was looked up.
   */
  async #logRefusal(request: ClientRequest): Promise<void> {
    const { bucketName } = request
    if (bucketName === '' || request.isLogged) return
    try {
      const bucket = await this.#components.directory.bucket(bucketName)
      if (bucket?.configuration.logging !== undefined)
        request.log({ bucket, key: request.address?.key ?? '', versionId: '', authentication: null })
    } catch (error) {
      this.#components.logger.debug({ err: error, bucketName }, 'a refused request is missing in the access log')
    }
  }

  /** Adds the request id headers and sends the answer. Every answer goes through this method, also errors. */
  #finish(request: ClientRequest, answer: Answer): MaybePromise<void> {
    answer.headers.push(['x-amz-request-id', request.requestId], ['x-amz-id-2', request.hostId])
    return request.served.head.headers.has('origin') ? this.#sendWithCors(request, answer) : this.#send(request, answer)
  }

  /** Adds the bucket's CORS headers and sends the answer. OPTIONS is skipped: preflight-request.ts sets its headers. */
  async #sendWithCors(request: ClientRequest, answer: Answer): Promise<void> {
    const { bucketName } = request
    const { method, headers } = request.served.head
    const { defaultCors } = this.#components
    if (bucketName === '' || method === 'OPTIONS') return this.#send(request, answer)
    try {
      const bucket = await this.#components.directory.bucket(bucketName)
      answer.headers.push(...(corsHeaders(bucket?.configuration.cors ?? defaultCors, method, headers) ?? []))
    } catch (error) {
      // The lookup of the bucket failed, so its CORS rules are unknown. Send the answer without CORS headers. The
      // request has most likely failed on the same lookup, so the web page only misses an error message.
      this.#components.logger.debug({ err: error, bucketName }, 'an answer goes out without CORS headers')
    }
    return this.#send(request, answer)
  }

  #send(request: ClientRequest, answer: Answer): MaybePromise<void> {
    if (request.logged !== null) request.answered = { atMs: this.#components.now(), objectBytes: objectBytesOf(answer) }
    request.served.answer(request.clock === null ? answer : timedAnswer(answer, request.clock))
    return answer.body.kind === 'late' ? endWorkAfter(request, answer.body.rest) : request.endWork()
  }

  async #minioAdminOrS3(request: ClientRequest, address: Address): Promise<Answer> {
    if (!request.keepAddress()) throw new ClientGone()
    return (await isMinioAdminRequest(this.#components, request))
      ? answerMinioAdmin(this.#components, request, address)
      : this.#answer(request, false)
  }

  #iam(request: ClientRequest): Promise<Answer> {
    const { head, body } = request.served
    const { directory, keys, region, answers, now, admission, errorLog } = this.#components
    request.operation = 'IAM'
    // The signature of an IAM request covers the body, so the caller is unknown until the body has been read. Therefore
    // count the request against the fair share of the client's IP address.
    admission.take(request, null)
    admission.checkShare(request)
    return answerIam({
      dummyRoles: this.#components.dummyRoles,
      head,
      body,
      directory,
      region,
      requestId: request.requestId,
      onlySts: answers === 'S3 and STS',
      documentMemory: admission.documentMemory(request),
      signatures: { directory, keys, region, nowMs: now(), bucketRegion: async () => null, caller: request.caller },
      clientAddress: () => admission.clientAddress(head),
      countForKey: (caller, service) => admission.countForKey(request, caller, service),
      refused: (error) => errorLog.report(request, (request.error = error)),
    })
  }

  /** Answers a request to a bucket's website. Such requests are always anonymous, even if they have a signature. */
  async #visit(request: ClientRequest, { bucket: bucketName, key }: Address): Promise<Answer> {
    const { head } = request.served
    const { directory, requireServing, admission, websites } = this.#components
    request.isVisit = true
    request.bucketName = bucketName
    const waiting = requireServing()
    if (waiting instanceof Promise) return this.#answerAfter(waiting, request, true)
    const operation = { GET: getObject, HEAD: headObject }[head.method]
    if (operation === undefined)
      throw new S3Error('MethodNotAllowed', 405, 'The specified method is not allowed against this resource.')
    request.operation = 'WebsiteVisit'
    admission.take(request, null)
    await admission.checkShareFor(request, operation)
    const bucket = await directory.bucket(bucketName)
    if (bucket === null) throw noSuchBucket(bucketName)
    return websites.visit({
      bucket,
      key,
      secure: head.secure,
      host: head.headers.get('host')!,
      open: async (openedKey, asAsked) => {
        const called = asAsked ? head : headWith(head, new RequestHeaders())
        const address = { bucket: bucketName, key: openedKey, virtualHost: true }
        return new OperationCall(this.#components, request, operation, called, Query.of(''), address).run(ANONYMOUS)
      },
    })
  }

  /** The hub is on the ports that serve S3, but not on the console's port, where a cookie names the caller. */
  #isForHub({ served, caller }: ClientRequest): boolean {
    return (
      served.head.rawPath.startsWith(HUB_PATH) && caller === undefined && this.#components.answers !== 'IAM and STS'
    )
  }

  #hub(request: ClientRequest): Promise<Answer> {
    request.operation = HUB_OPERATION
    const waiting = this.#components.requireServing()
    if (waiting instanceof Promise) return this.#answerAfter(waiting, request, true)
    return answerHub(this.#components, request)
  }

  #probe(request: ClientRequest): Promise<Answer> {
    request.operation = 'Probe'
    return answerProbe(request.served.head, this.#components.probe)
  }
}

async function endWorkAfter(request: ClientRequest, work: Promise<unknown>): Promise<void> {
  await work
  request.endWork()
}

/**
 * Whether the call changes the bucket itself, and not its objects. A POST counts only in the S3 Control API. In S3, a
 * POST to a bucket changes objects, as DeleteObjects does.
 */
const changesBucket = ({ bucketName, key, head: { method }, request }: OperationCall): boolean =>
  key === '' &&
  bucketName !== '' &&
  (method === 'PUT' || method === 'DELETE' || (request.isControl && method === 'POST'))

/** Checks the form of the headers, and returns the host. @throws S3Error */
function checkHead({ headers }: RequestHead): string {
  checkHeaders(headers)
  const host = headers.sent('host')
  if (typeof host !== 'string')
    throw new S3Error('InvalidRequest', 400, 'Exactly one Host header is required', { close: true })
  return host
}

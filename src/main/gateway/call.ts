/** One call of an S3 operation. It holds the operation's inputs, and makes the checks before the operation runs. */
import { createHash } from 'node:crypto'
import type { ObjectOwnership } from '../../shared/s3/acl.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { VersionId } from '../../shared/ids.ts'
import { MAX_XML_BODY_BYTES } from '../../shared/limits.ts'
import type { Logger } from '../../shared/logger.ts'
import type { MaybePromise } from '../../shared/maybe-promise.ts'
import { IMPORT_HEADER } from '../../shared/s3/names.ts'
import type { NotificationTarget } from '../../shared/s3/notification-target.ts'
import { accountOf, canonicalIdOf } from '../access/index.ts'
import type { Caller, Bucket, Directory } from '../directory/contract.ts'
import type { ObjectHead } from '../metadata/contract.ts'
import type { BodySink, ObjectStore } from '../objects/contract.ts'
import type { Tracer } from '../observability/tracing.ts'
import type { SigningKeys } from '../s3/signing-key.ts'
import type { Admission } from './admission.ts'
import { ANONYMOUS, type AuthenticateContext, type Authentication } from './auth/authenticate.ts'
import { RequestSignatures } from './auth/request-signatures.ts'
import type { ClientRequest } from './client-request.ts'
import { errorElement } from './error-answer.ts'
import type { ErrorLog } from './error-log.ts'
import {
  accessDenied,
  invalidArgument,
  invalidRequest,
  malformedXml,
  noSuchBucket,
  type S3Error,
  toS3Error,
} from '../s3/errors.ts'
import type { Hub } from './features.ts'
import type { Answer } from './http/answer.ts'
import { ClientGone, headWith, type RequestHead } from './http/exchange.ts'
import type { RequestHeaders } from './http/headers.ts'
import { nullIfMissing } from './operations/object-answer.ts'
import type { AnyOperation, Call, Plan, ReadDocumentOptions } from './operations/operation.ts'
import { permanentRedirect } from './permanent-redirect.ts'
import { type AccessedBucket, actionOn, type Intent, withDetails } from './permissions/intent.ts'
import { type CheckedRequest, Permissions } from './permissions/permissions.ts'
import type { Quotas, Reservation } from './quotas.ts'
import type { Address } from './request/address.ts'
import { checkDigestForm, digestBase64, headerChecksum, parseContentMd5 } from './request/checksum.ts'
import type { Query } from './request/query.ts'
import { parseVersionId } from './request/version-id.ts'
import type { XmlElement } from '../s3/xml/reader.ts'
import { type DocumentName, parseDocument } from '../s3/xml/schema.ts'

export interface CallComponents {
  store: ObjectStore
  directory: Directory
  keys: SigningKeys
  admission: Admission
  quotas: Quotas
  hub: Hub
  logger: Logger
  errorLog: ErrorLog
  tracer: Tracer | null
  region: string
  defaultObjectOwnership: ObjectOwnership
  ignoreAcls: boolean
  defaultCors: Call['defaultCors']
  dummyRoles: boolean
  listedTime: Call['listedTime']
  optionalDigests: boolean
  countLimits: Call['countLimits']
  signatureV2: boolean
  lifecycleDayMs: number
  notificationTargets: readonly NotificationTarget[]
  patienceMs: number
  now: () => number
}

/**
 * Most requests make one call. An upload from an HTML form makes a second call for its file. A request to a website
 * makes one call for each object that it tries to open.
 */
export class OperationCall implements Call, CheckedRequest {
  readonly request: ClientRequest
  readonly operation: AnyOperation
  /** The head of the request. For a presigned URL, its headers include the x-amz-* parameters of the query. */
  readonly head: RequestHead
  readonly headers: RequestHeaders
  readonly query: Query
  readonly bucketName: string
  readonly key: string
  readonly permissions: Permissions = new Permissions(this)
  /** Who sent the request. The method `run` sets this field and `versionId`. */
  authentication = ANONYMOUS
  versionId: VersionId | null | undefined = undefined
  /** The body of the request, once `readDocument` has read it. It is kept for the audit log. */
  document: Buffer | null = null
  readonly #components: CallComponents
  #bucket: Bucket | null = null
  #intent: Intent | null = null
  #reservation: Reservation | null = null

  constructor(
    components: CallComponents,
    request: ClientRequest,
    operation: AnyOperation,
    head: RequestHead,
    query: Query,
    { bucket, key }: Pick<Address, 'bucket' | 'key'>,
  ) {
    this.#components = components
    this.request = request
    this.operation = operation
    this.head = head
    this.headers = head.headers
    this.query = query
    this.bucketName = bucket
    this.key = key
  }

  get region(): string {
    return this.#components.region
  }

  get defaultObjectOwnership(): ObjectOwnership {
    return this.#components.defaultObjectOwnership
  }

  get defaultCors(): Call['defaultCors'] {
    return this.#components.defaultCors
  }

  get ignoreAcls(): boolean {
    return this.#components.ignoreAcls
  }

  get listedTime(): Call['listedTime'] {
    return this.#components.listedTime
  }

  get optionalDigests(): boolean {
    return this.#components.optionalDigests
  }

  get countLimits(): Call['countLimits'] {
    return this.#components.countLimits
  }

  get lifecycleDayMs(): number {
    return this.#components.lifecycleDayMs
  }

  get notificationTargets(): readonly NotificationTarget[] {
    return this.#components.notificationTargets
  }

  get patienceMs(): number {
    return this.#components.patienceMs
  }

  get directory(): Directory {
    return this.#components.directory
  }

  get now(): () => number {
    return this.#components.now
  }

  get requestId(): string {
    return this.request.requestId
  }

  get tracedId(): string {
    return this.#components.tracer?.idForAddon(this.requestId) ?? this.requestId
  }

  get hostId(): string {
    return this.request.hostId
  }

  get signatures(): AuthenticateContext {
    return new RequestSignatures(this.#components, this.request)
  }

  get store(): ObjectStore {
    return this.#bucket === null ? this.#components.store : this.#storeOf(this.#bucket)
  }

  /**
   * Returns the object store to use for a bucket.
   *
   * A bucket can import from another S3 store, and then asks that store for objects that are missing here. By mistake,
   * the other store may be this same bucket, which would call itself in a loop. So the import is turned off for
   * requests that the bucket's own import has sent.
   */
  #storeOf(bucket: Bucket): ObjectStore {
    const id = bucket.configuration.import?.id
    const isOwn = id !== undefined && this.headers.get(IMPORT_HEADER) === id
    return this.#components.store.of(
      isOwn ? { ...bucket, configuration: { ...bucket.configuration, import: undefined } } : bucket,
    )
  }

  get bucket(): Bucket {
    if (this.#bucket === null) throw new Error(`${this.operation.name} has no bucket`)
    return this.#bucket
  }

  get intent(): Intent {
    if (this.#intent === null) throw new Error(`${this.operation.name} has no intent`)
    return this.#intent
  }

  clientAddress(): string {
    return this.#components.admission.clientAddress(this.head)
  }

  /**
   * Checks the caller's permissions, and then runs the operation.
   * @param plan a function that parses the request and describes what it will do. The permissions are then checked
   * against that description.
   * @default the operation's own `plan`, if it has one
   * @throws S3Error, AnvilError
   */
  run(authentication: Authentication, plan = this.operation.plan): MaybePromise<Answer> {
    const { operation } = this
    this.authentication = authentication
    if (this.key !== '') this.versionId = parseVersionId(this.query.get('versionId'))
    const admitted =
      plan === undefined && operation.authenticates === true
        ? undefined
        : this.#admit(plan !== undefined || operation.checksAccess === true)
    return admitted instanceof Promise ? this.#startAfter(admitted, plan) : this.#start(plan)
  }

  async #startAfter(admitted: Promise<void>, plan: AnyOperation['plan']): Promise<Answer> {
    await admitted
    return this.#start(plan)
  }

  #start(parse: AnyOperation['plan']): MaybePromise<Answer> {
    if (parse === undefined) return this.operation.run!(this)
    const plan = parse(this)
    if (plan instanceof Promise || plan.also !== undefined) return this.#demandInSteps(plan)
    const allowed = this.#demandDetails(plan)
    return allowed instanceof Promise ? this.#carryOutAfter(allowed, plan) : this.#carryOut(plan)
  }

  async #demandInSteps(parsed: MaybePromise<Plan>): Promise<Answer> {
    const plan = await parsed
    for (const intent of plan.also ?? []) await this.permissions.demand(intent)
    return this.#carryOutAfter(this.#demandDetails(plan), plan)
  }

  #demandDetails({ does }: Plan): MaybePromise<void> {
    const allowed = this.permissions.demand((this.#intent = withDetails(this.intent, does)))
    const check = does.createsObject === true ? this.#components.hub.writeCheck(this.key) : null
    return check === null ? allowed : Promise.resolve(allowed).then(() => check(this))
  }

  async #carryOutAfter(allowed: MaybePromise<void>, plan: Plan): Promise<Answer> {
    await allowed
    return this.#carryOut(plan)
  }

  /**
   * Reserves room in the quotas if the operation adds data, and then runs the parsed request (`plan`). The caller's
   * permissions have been checked already.
   */
  #carryOut(plan: Plan): Promise<Answer> {
    const { adds } = this.operation
    const limited =
      adds === undefined
        ? null
        : this.#components.quotas.admit(this.bucket, { bytes: plan.bytes ?? 0, objects: adds === 'object' ? 1 : 0 })
    return limited === null ? plan.run() : this.#carryOutReserved(plan, limited)
  }

  async #carryOutReserved(plan: Plan, limited: Promise<Reservation>): Promise<Answer> {
    const reservation = (this.#reservation = await limited)
    try {
      const answer = await plan.run()
      if (answer.body.kind === 'late') void answer.body.rest.then(() => reservation.end(true))
      else reservation.end(true)
      return answer
    } catch (error) {
      // After a server error, the write may or may not have happened. So count it against the quota.
      reservation.end(!(error instanceof ClientGone) && toS3Error(error).status >= 500)
      throw error
    }
  }

  /**
   * Finds the bucket, and checks that the caller has the permission that the operation declares in `access`.
   * @param early true if the exact permission check comes later. Then a caller is refused here only if it may not do
   * the action on any key.
   */
  #admit(early: boolean): MaybePromise<void> {
    const { signed, withoutBucket } = this.operation
    if (signed === true) this.caller()
    if (withoutBucket === true)
      return this.#demandDeclared({ name: this.bucketName, tenantId: this.caller().tenantId }, early)
    const bucket = this.#components.directory.cachedBucket(this.bucketName)
    return bucket === undefined ? this.#admitAfterLookup(early) : this.#admitTo(bucket, early)
  }

  async #admitAfterLookup(early: boolean): Promise<void> {
    return this.#admitTo(await this.bucketNamed(this.bucketName), early)
  }

  #admitTo(bucket: Bucket, early: boolean): MaybePromise<void> {
    this.#bucket = bucket
    const { key, authentication } = this
    const versionId = this.query.get('versionId') ?? ''
    if (bucket.configuration.logging !== undefined) this.request.log({ key, versionId, bucket, authentication })
    const allowed = this.#demandDeclared(bucket, early)
    return allowed instanceof Promise ? this.#checkBucketAfter(allowed, bucket) : this.#checkBucket(bucket)
  }

  async #checkBucketAfter(allowed: Promise<void>, bucket: Bucket): Promise<void> {
    await allowed
    this.#checkBucket(bucket)
  }

  #checkBucket(bucket: Bucket): void {
    const { anyRegion, versionAccess } = this.operation
    this.checkOwner('x-amz-expected-bucket-owner', bucket)
    if (bucket.region !== this.region && anyRegion !== true) throw this.#redirect(bucket)
    if (this.versionId !== undefined && versionAccess === undefined)
      throw invalidArgument('This operation does not accept a version-id.', 'versionId', this.versionId ?? 'null')
  }

  #demandDeclared(bucket: AccessedBucket, early: boolean): MaybePromise<void> {
    const { access, versionAccess, checksAccess } = this.operation
    if (access === null) return
    const { key, versionId, permissions } = this
    const action = actionOn(bucket, versionId, access, versionAccess ?? access)
    this.#intent = { action, bucket, key, versionId }
    if (!early) return permissions.demand(this.#intent)
    // DeleteObjects lists its keys in the body, each with or without a version id. The body is not read yet, so we do
    // not know which of the two permissions is needed. Either one is enough for this early check.
    const isPossible =
      checksAccess === true && versionAccess !== undefined
        ? permissions.allowsSomewhere(access, bucket) || permissions.allowsSomewhere(versionAccess, bucket)
        : permissions.allowsSomewhere(action, bucket)
    if (!isPossible) throw accessDenied()
  }

  reserve(bytes: number): void {
    this.#reservation?.grow(bytes)
  }

  logAccess(bucket: Bucket, access: Parameters<Call['logAccess']>[1]): void {
    if (bucket.configuration.logging !== undefined)
      this.request.log({ ...access, bucket, authentication: this.authentication })
  }

  caller(): Caller {
    const { caller } = this.authentication
    if (caller === null) throw accessDenied()
    return caller
  }

  async findObject({ bucket, key, versionId }: Intent): Promise<ObjectHead | null> {
    // This node cannot look up objects in buckets of other regions.
    if (!isWhole(bucket) || key === undefined || bucket.region !== this.region) return null
    return this.#storeOf(bucket).describeObject({ bucket, key, versionId }).catch(nullIfMissing)
  }

  async bucketNamed(name: string): Promise<Bucket> {
    const bucket = await this.directory.bucket(name)
    if (bucket === null) throw noSuchBucket(name)
    return bucket
  }

  async readDocument({ digestRequired = false, checksumOfDocument = true }: ReadDocumentOptions = {}): Promise<Buffer> {
    const { payload } = this.authentication
    if (payload.kind === 'chunked')
      throw new AnvilError('NotImplemented', 'aws-chunked framing of a request that is a document is not implemented')
    const length = this.headers.get('content-length')
    if (length !== undefined && Number(length) > MAX_XML_BODY_BYTES) throw malformedXml()
    const md5 = parseContentMd5(this.headers)
    const checksum = checksumOfDocument ? headerChecksum(this.headers) : null
    if (checksum !== null) checkDigestForm(checksum.algorithm, checksum.value)
    if (digestRequired && md5 === '' && checksum === null) {
      throw invalidRequest('Missing required header for this request: Content-MD5 OR x-amz-checksum-*')
    }
    const memory = this.#components.admission.documentMemory(this.request)
    const document = await this.request.served.body.collect(MAX_XML_BODY_BYTES, memory)
    if (payload.kind === 'signed' && createHash('sha256').update(document).digest('hex') !== payload.sha256) {
      throw new AnvilError('ContentSha256Mismatch', 'the body is not the one that was signed')
    }
    if (md5 !== '' && createHash('md5').update(document).digest('hex') !== md5) {
      throw new AnvilError('BadDigest', 'The Content-MD5 you specified did not match what we received.')
    }
    if (checksum !== null && digestBase64(checksum.algorithm, document) !== checksum.value) {
      throw new AnvilError(
        'BadDigest',
        `The ${checksum.algorithm.toUpperCase()} you specified did not match the calculated checksum.`,
      )
    }
    return (this.document = document)
  }

  async readXml(name: DocumentName, options?: ReadDocumentOptions): Promise<XmlElement> {
    return parseDocument(await this.readDocument(options), name)
  }

  lateError(error: unknown): S3Error {
    const s3Error = toS3Error(error)
    this.#components.errorLog.report(this.request, s3Error)
    return s3Error
  }

  lateErrorXml(error: unknown): string {
    return errorElement(this.lateError(error), this.request)
  }

  async runAs(
    authentication: Authentication,
    key: string,
    headers: RequestHeaders,
    plan: (call: Call) => MaybePromise<Plan>,
    operation = this.operation,
  ): Promise<Answer> {
    const { request, query, bucketName: bucket } = this
    if (operation.authenticates === true) this.#components.admission.countForKey(request, authentication.caller)
    const head = headWith(this.head, headers)
    return new OperationCall(this.#components, request, operation, head, query, { bucket, key }).run(
      authentication,
      plan,
    )
  }

  readUntil(read: (chunk: Uint8Array) => number | null): Promise<void> {
    return this.request.served.body.readUntil(read, this.#components.admission.documentMemory(this.request))
  }

  async upload<Result>(sink: BodySink<Result>): Promise<Result> {
    try {
      // Check again that the client is within its fair share of memory. Many of its requests may have passed the first
      // check at the same time, before any of them used memory.
      const memory = this.#components.admission.checkShareFor(this.request, this.operation)
      if (memory instanceof Promise) await memory
      await this.request.served.body.pipeTo(sink)
    } catch (error) {
      sink.abort()
      throw error
    }
    return sink.finish()
  }

  checkOwner(header: string, bucket: Bucket): void {
    const expected = this.headers.get(header)
    if (
      expected !== undefined &&
      expected !== accountOf(bucket.tenantId) &&
      expected !== canonicalIdOf(bucket.tenantId)
    )
      throw accessDenied()
  }

  /**
   * Makes the error that redirects the client to the bucket's region. If the stored endpoint of that region is not a
   * valid URL, the error names only the region.
   */
  #redirect(bucket: Bucket): S3Error {
    const { region, regionEndpoint } = bucket
    const host = hostOf(regionEndpoint)
    if (host === null && regionEndpoint !== '') {
      this.#components.logger.warn(
        { requestId: this.requestId, region, endpoint: regionEndpoint },
        `the endpoint of region ${region} is no URL: clients are told the region alone until ` +
          `\`anvil admin regions set-endpoint\` gives it one`,
      )
    }
    return permanentRedirect(bucket, host)
  }
}

/** Whether this is a full bucket from the directory, and not just a name and a tenant. */
const isWhole = (bucket: AccessedBucket): bucket is Bucket => bucket.configuration !== undefined

/** The host of an http or https URL; null for anything else. */
function hostOf(endpoint: string): string | null {
  const url = URL.parse(endpoint)
  return url !== null && (url.protocol === 'http:' || url.protocol === 'https:') ? url.host : null
}

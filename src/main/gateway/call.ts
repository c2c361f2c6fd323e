/** One call of an operation: what it is given, and the checks that come before it runs. */
import { createHash } from 'node:crypto'
import type { ObjectOwnership } from '../../shared/s3/acl.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { VersionId } from '../../shared/ids.ts'
import { MAX_XML_BODY_BYTES } from '../../shared/limits.ts'
import type { Logger } from '../../shared/logger.ts'
import { IMPORT_HEADER } from '../../shared/s3/names.ts'
import type { NotificationTarget } from '../../shared/s3/notification-target.ts'
import { regionForClients } from '../../shared/s3/region.ts'
import { accountOf, canonicalIdOf } from '../access/index.ts'
import type { App, Bucket, Directory } from '../directory/contract.ts'
import type { ObjectHead } from '../metadata/contract.ts'
import type { BodySink, ObjectStore } from '../objects/contract.ts'
import type { Tracer } from '../observability/tracing.ts'
import type { LoggedAccess } from './features.ts'
import type { AuthenticateContext, Authentication } from './auth/authenticate.ts'
import { type ErrorContext, errorElement } from './error-answer.ts'
import {
  accessDenied,
  invalidArgument,
  invalidRequest,
  malformedXml,
  noSuchBucket,
  S3Error,
  toS3Error,
} from '../s3/errors.ts'
import type { Answer } from './http/answer.ts'
import { ClientGone, type RequestHead } from './http/exchange.ts'
import type { RequestHeaders } from './http/headers.ts'
import type { KeptBytes, RequestBody } from './http/request-body.ts'
import { nullIfMissing } from './operations/object-answer.ts'
import type { Call, Operation, Plan, ReadDocumentOptions } from './operations/operation.ts'
import type { AskingRequest } from './permissions/condition-values.ts'
import { type AccessedBucket, actionOn, type Intent } from './permissions/intent.ts'
import { Permissions } from './permissions/permissions.ts'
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
  quotas: Quotas
  logger: Pick<Logger, 'warn'>
  tracer: Tracer | null
  region: string
  defaultObjectOwnership: ObjectOwnership
  lifecycleDayMs: number
  notificationTargets: readonly NotificationTarget[]
  patienceMs: number
  now: () => number
  clientAddress: (head: RequestHead) => string
}

export interface CallInput {
  /** @throws AnvilError SlowDown when something is scarce and the caller has more running requests than its share */
  checkShare: () => Promise<void>
  /** Counts the request for its access key. @throws AnvilError SlowDown when the key exceeds its rate limit */
  countForKey: (app: App | null) => void
  /** Counts the request's document while it arrives. */
  documentMemory: KeptBytes
  /** Told of every error that is answered inside a document. */
  report: (error: S3Error) => void
  /** Told what the request does to buckets with an access log. */
  logged: (access: LoggedAccess) => void
  errorContext: ErrorContext
  /** For presigned requests, its headers include those of the URL. */
  head: RequestHead
  body: RequestBody
  query: Query
  address: Address
  authentication: Authentication
  signatures: AuthenticateContext
  operation: Operation
}

export class OperationCall implements Call, AskingRequest {
  readonly head: RequestHead
  readonly headers: RequestHeaders
  readonly query: Query
  readonly authentication: Authentication
  readonly bucketName: string
  readonly key: string
  readonly versionId: VersionId | null | undefined
  readonly region: string
  readonly defaultObjectOwnership: ObjectOwnership
  readonly lifecycleDayMs: number
  readonly notificationTargets: readonly NotificationTarget[]
  readonly requestId: string
  readonly tracedId: string
  readonly hostId: string
  readonly patienceMs: number
  readonly directory: Directory
  readonly now: () => number
  readonly clientAddress: () => string
  readonly signatures: AuthenticateContext
  readonly permissions: Permissions
  /** The document of the request, once it is read. For the audit log. */
  document: Buffer | null = null
  readonly #input: CallInput
  readonly #components: CallComponents
  #bucket: Bucket | null = null
  #intent: Intent | null = null
  #reservation: Reservation | null = null

  constructor(input: CallInput, components: CallComponents) {
    this.head = input.head
    this.headers = input.head.headers
    this.query = input.query
    this.authentication = input.authentication
    this.signatures = input.signatures
    this.bucketName = input.address.bucket
    this.key = input.address.key
    this.versionId = this.key === '' ? undefined : parseVersionId(this.query.get('versionId'))
    this.region = components.region
    this.defaultObjectOwnership = components.defaultObjectOwnership
    this.lifecycleDayMs = components.lifecycleDayMs
    this.notificationTargets = components.notificationTargets
    this.requestId = input.errorContext.requestId
    this.tracedId = components.tracer?.idForAddon(this.requestId) ?? this.requestId
    this.hostId = input.errorContext.hostId
    this.patienceMs = components.patienceMs
    this.directory = components.directory
    this.now = components.now
    this.clientAddress = () => components.clientAddress(input.head)
    this.#input = input
    this.#components = components
    this.permissions = new Permissions(this, (intent) => this.#existing(intent))
  }

  get store(): ObjectStore {
    return this.#bucket === null ? this.#components.store : this.#storeOf(this.#bucket)
  }

  /**
   * An operator may have named this deployment as the old store of the bucket. Then the bucket must not ask itself
   * again.
   */
  #storeOf(bucket: Bucket): ObjectStore {
    const id = bucket.configuration.import?.id
    const isOwn = id !== undefined && this.headers.get(IMPORT_HEADER) === id
    return this.#components.store.of(
      isOwn ? { ...bucket, configuration: { ...bucket.configuration, import: undefined } } : bucket,
    )
  }

  get bucket(): Bucket {
    if (this.#bucket === null) throw new Error(`${this.#input.operation.name} has no bucket`)
    return this.#bucket
  }

  get intent(): Intent {
    if (this.#intent === null) throw new Error(`${this.#input.operation.name} has no intent`)
    return this.#intent
  }

  /** Runs the operation, if the caller may. @throws S3Error, AnvilError */
  async run(): Promise<Answer> {
    const { operation } = this.#input
    if (operation.plan !== undefined) return this.#runPlan(operation.plan)
    if (operation.authenticates !== true) await this.#admit(operation.checksAccess === true)
    return operation.run(this)
  }

  async #runPlan(parse: (call: Call) => Plan | Promise<Plan>): Promise<Answer> {
    await this.#admit(true)
    const { does, also = [], bytes = 0, run } = await parse(this)
    for (const intent of also) await this.permissions.demand(intent)
    await this.permissions.demand((this.#intent = { ...does, ...this.intent }))
    const { adds } = this.#input.operation
    const limited =
      adds === undefined
        ? null
        : this.#components.quotas.admit(this.bucket, { bytes, objects: adds === 'object' ? 1 : 0 })
    if (limited === null) return run()
    const reservation = (this.#reservation = await limited)
    try {
      const answer = await run()
      if (answer.body.kind === 'late') void answer.body.rest.then(() => reservation.end(true))
      else reservation.end(true)
      return answer
    } catch (error) {
      // After a failure of the server, nobody knows whether the write has happened.
      reservation.end(!(error instanceof ClientGone) && toS3Error(error).status >= 500)
      throw error
    }
  }

  /**
   * Finds the bucket, and checks what the operation declares.
   * @param early the details are not known yet. So this refuses only callers who have the action nowhere
   */
  async #admit(early: boolean): Promise<void> {
    const { signed = false, withoutBucket = false, anyRegion = false, versionAccess } = this.#input.operation
    if (signed) this.app()
    if (withoutBucket) return this.#demandDeclared({ name: this.bucketName, tenantId: this.app().tenantId }, early)
    const bucket = await this.bucketNamed(this.bucketName)
    this.#bucket = bucket
    this.#log(bucket, { key: this.key, versionId: this.query.get('versionId') ?? '' })
    await this.#demandDeclared(bucket, early)
    this.checkOwner('x-amz-expected-bucket-owner', bucket)
    if (bucket.region !== this.region && !anyRegion) throw this.#redirect(bucket)
    if (this.versionId !== undefined && versionAccess === undefined)
      throw invalidArgument('This operation does not accept a version-id.', 'versionId', this.versionId ?? 'null')
  }

  async #demandDeclared(bucket: AccessedBucket, early: boolean): Promise<void> {
    const { access, versionAccess, checksAccess = false } = this.#input.operation
    if (access === null) return
    const { key, versionId, permissions } = this
    const action = actionOn(bucket, versionId, access, versionAccess ?? access)
    this.#intent = { action, bucket, key, versionId }
    if (!early) return permissions.demand(this.#intent)
    // The document may name versions.
    const possible = checksAccess && versionAccess !== undefined ? [access, versionAccess] : [action]
    if (!possible.some((one) => permissions.allowsSomewhere(one, bucket))) throw accessDenied()
  }

  reserve(bytes: number): void {
    this.#reservation?.grow(bytes)
  }

  logAccess(bucket: Bucket, access: Parameters<Call['logAccess']>[1]): void {
    this.#log(bucket, access)
  }

  #log(bucket: Bucket, access: Omit<LoggedAccess, 'bucket' | 'authentication'>): void {
    if (bucket.configuration.logging !== undefined)
      this.#input.logged({ ...access, bucket, authentication: this.authentication })
  }

  app(): App {
    const { app } = this.authentication
    if (app === null) throw accessDenied()
    return app
  }

  async #existing({ bucket, key, versionId }: Intent): Promise<ObjectHead | null> {
    // Objects of other regions are not known here.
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
    const document = await this.#input.body.collect(MAX_XML_BODY_BYTES, this.#input.documentMemory)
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
    this.#input.report(s3Error)
    return s3Error
  }

  lateErrorXml(error: unknown): string {
    return errorElement(this.lateError(error), this.#input.errorContext)
  }

  runAs(
    authentication: Authentication,
    key: string,
    headers: RequestHeaders,
    plan: (call: Call) => Plan,
  ): Promise<Answer> {
    this.#input.countForKey(authentication.app)
    const { head, address } = this.#input
    const input = { ...this.#input, head: { ...head, headers }, address: { ...address, key }, authentication }
    return new OperationCall(input, this.#components).#runPlan(plan)
  }

  readUntil(read: (chunk: Uint8Array) => number | null): Promise<void> {
    return this.#input.body.readUntil(read, this.#input.documentMemory)
  }

  async upload<Result>(sink: BodySink<Result>): Promise<Result> {
    try {
      // Check again: many requests may have been admitted at once, before any of them used memory.
      await this.#input.checkShare()
      await this.#input.body.pipeTo(sink)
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

  /** If somebody wrote an invalid endpoint into the database, the answer leaves it out. */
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

/** Only a bucket from the directory has a configuration. */
const isWhole = (bucket: AccessedBucket): bucket is Bucket => bucket.configuration !== undefined

/** The host of an http or https URL; null for anything else. */
function hostOf(endpoint: string): string | null {
  const url = URL.parse(endpoint)
  return url !== null && (url.protocol === 'http:' || url.protocol === 'https:') ? url.host : null
}

/**
 * `host` has the port, too. Clients behind a proxy may reach the region in another way, so the answer names it as well.
 */
function permanentRedirect(bucket: Bucket, host: string | null): S3Error {
  const region = regionForClients(bucket.region)
  const endpoint = host === null ? [] : [['Endpoint', host] as const]
  return new S3Error(
    'PermanentRedirect',
    301,
    'The bucket you are attempting to access must be addressed using the specified endpoint. ' +
      'Please send all future requests to this endpoint.',
    {
      elements: [...endpoint, ['Bucket', bucket.name], ['Region', region]],
      headers: [['x-amz-bucket-region', region]],
    },
  )
}

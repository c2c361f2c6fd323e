/** One call of an operation: what it is given, and its permissions. */
import { createHash } from 'node:crypto'
import type { AclGrant, ObjectAcl, ObjectOwnership } from '../../shared/acl.ts'
import { MAX_XML_BODY_BYTES } from '../../shared/limits.ts'
import { IMPORT_HEADER } from '../../shared/names.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { VersionId } from '../../shared/ids.ts'
import {
  accountOf, aclPolicy, canonicalIdOf, identityOf, isAllowed, isAllowedSomewhere, isPublicGrant, S3_ACTIONS, type Policies, type Policy, type Principal, type S3Action,
} from '../access/index.ts'
import type { NotificationTarget } from '../../shared/notification-target.ts'
import type { App, Bucket, Directory } from '../directory/contract.ts'
import type { ObjectHead } from '../metadata/contract.ts'
import type { BodySink, ObjectStore, Tags } from '../objects/contract.ts'
import type { Tracer } from '../observability/tracing.ts'
import type { LoggedAccess } from './access-log/record.ts'
import type { AuthenticateContext, Authentication } from './auth/authenticate.ts'
import { type AskedTags, type AskingRequest, conditionValue } from './condition-values.ts'
import { type ErrorContext, errorElement } from './error-answer.ts'
import { accessDenied, invalidArgument, invalidRequest, malformedXml, noSuchBucket, S3Error, toS3Error } from './errors.ts'
import type { Logger } from '../../shared/logger.ts'
import type { RequestHead } from './http/exchange.ts'
import type { RequestHeaders } from './http/headers.ts'
import type { KeptBytes, RequestBody } from './http/request-body.ts'
import { hasAcls } from './operations/acl.ts'
import type { AccessedBucket, Call, Operation, ReadDocumentOptions } from './operations/operation.ts'
import type { Address } from './request/address.ts'
import { checkDigestForm, digestBase64, headerChecksum, parseContentMd5 } from './request/checksum.ts'
import type { Quotas } from './quotas.ts'
import type { Query } from './request/query.ts'
import { regionForClients } from '../../shared/region.ts'
import { parseVersionId } from './request/version-id.ts'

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
  checkShare: () => void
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
  readonly #input: CallInput
  readonly #components: CallComponents
  #bucket: Bucket | null = null
  #countWritten: (() => void) | null = null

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
  }

  get store(): ObjectStore {
    return this.#bucket === null ? this.#components.store : this.#storeOf(this.#bucket)
  }

  /** An operator may have named this deployment as the old store of the bucket. Then the bucket must not ask itself again. */
  #storeOf(bucket: Bucket): ObjectStore {
    const id = bucket.configuration.import?.id
    const isOwn = id !== undefined && this.headers.get(IMPORT_HEADER) === id
    return this.#components.store.of(isOwn ? { ...bucket, configuration: { ...bucket.configuration, import: undefined } } : bucket)
  }

  get bucket(): Bucket {
    if (this.#bucket === null) throw new Error(`${this.#input.operation.name} has no bucket`)
    return this.#bucket
  }

  /** Finds the bucket, and checks that the caller may have the operation. @throws S3Error, AnvilError QuotaExceeded */
  async admit(): Promise<void> {
    const { signed = false, withoutBucket = false, anyRegion = false, versionAccess } = this.#input.operation
    if (signed) this.app()
    if (withoutBucket) {
      await this.#demandDeclared({ name: this.bucketName, tenantId: this.app().tenantId })
      return
    }
    const bucket = await this.bucketNamed(this.bucketName)
    this.#bucket = bucket
    this.#log(bucket, { key: this.key, versionId: this.query.get('versionId') ?? '' })
    await this.#demandDeclared(bucket)
    this.checkOwner('x-amz-expected-bucket-owner', bucket)
    if (bucket.region !== this.region && !anyRegion) throw this.#redirect(bucket)
    if (this.versionId !== undefined && versionAccess === undefined) throw invalidArgument('This operation does not accept a version-id.', 'versionId', this.versionId ?? 'null')
    const { adds } = this.#input.operation
    const limited = adds === undefined ? null : this.#components.quotas.admit(bucket, { bytes: this.#bodyBytes(), objects: adds === 'object' ? 1 : 0 })
    if (limited !== null) this.#countWritten = await limited
  }

  /** Call this when the operation has ended. */
  ended(): void {
    this.#countWritten?.()
  }

  #bodyBytes(): number {
    if (this.#input.operation.carriesBytes !== true) return 0
    const bytes = Number(this.headers.get('x-amz-decoded-content-length') ?? this.headers.get('content-length') ?? 0)
    return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : 0
  }

  logAccess(bucket: Bucket, access: Parameters<Call['logAccess']>[1]): void {
    this.#log(bucket, access)
  }

  #log(bucket: Bucket, access: Omit<LoggedAccess, 'bucket' | 'authentication'>): void {
    if (bucket.configuration.logging !== undefined) this.#input.logged({ ...access, bucket, authentication: this.authentication })
  }

  /** Of an operation that asks for each key or bucket by itself, this refuses callers who have `access` to none. */
  async #demandDeclared(bucket: AccessedBucket): Promise<void> {
    const { checksAccess = false, versionAccess } = this.#input.operation
    // In a bucket without versions, `null` is the object itself.
    const namesVersion = this.versionId !== undefined && bucket.configuration?.versioning !== undefined
    const access = namesVersion && versionAccess !== undefined ? versionAccess : this.#input.operation.access
    if (access === null) return
    if (!checksAccess) await this.demand(access, bucket, S3_ACTIONS[access] === 'object' ? this.key : undefined)
    else if (!isAllowedSomewhere({ principal: this.#principal(), action: access }, accountOf(bucket.tenantId), this.#policies(bucket.configuration))) throw accessDenied()
  }

  app(): App {
    const { app } = this.authentication
    if (app === null) throw accessDenied()
    return app
  }

  allows(action: S3Action, bucket: AccessedBucket, key?: string, versionId = this.versionId): boolean {
    return this.#allows(action, bucket, key, versionId, {})
  }

  #allows(action: S3Action, { name, tenantId, configuration }: AccessedBucket, key: string | undefined, versionId: VersionId | null | undefined, tags: AskedTags, acl?: ObjectAcl): boolean {
    if (configuration?.requestPayment === 'Requester' && !this.#consents(tenantId)) return false
    const ofObject = S3_ACTIONS[action] === 'object'
    const prefix = ofObject ? undefined : (key ?? this.query.get('prefix'))
    const principal = this.#principal()
    return isAllowed({
      principal,
      action,
      resource: `arn:aws:s3:::${name}${ofObject ? `/${key}` : ''}`,
      values: (condition) => conditionValue(condition, { principal, action, owner: tenantId, prefix, versionId, request: this, ...tags }),
    }, accountOf(tenantId), this.#policies(configuration, acl))
  }

  #principal(): Principal | null {
    const { app } = this.authentication
    return app === null ? null : identityOf(app).principal
  }

  /** To paying for the request. Who is anonymous cannot. */
  #consents(owner: number): boolean {
    const { app } = this.authentication
    return app !== null && (app.tenantId === owner || this.headers.get('x-amz-request-payer') === 'requester')
  }

  #policies(configuration: AccessedBucket['configuration'] = {}, objectAcl?: ObjectAcl): Policies {
    const { app } = this.authentication
    const identity = app === null ? null : identityOf(app)
    const { policy, publicAccessBlock, acl } = configuration
    const resource: Policy[] = policy === undefined ? [] : [policy]
    if (hasAcls({ configuration })) {
      const counting = (grants: readonly AclGrant[] = []): readonly AclGrant[] => (publicAccessBlock?.ignorePublicAcls === true ? grants.filter((grant) => !isPublicGrant(grant)) : grants)
      resource.push(aclPolicy(counting(acl), 'bucket'), aclPolicy(counting(objectAcl?.grants), 'object'))
    }
    return {
      identity: identity?.policy ?? null,
      session: identity?.session ?? null,
      boundary: identity?.boundary ?? null,
      resource,
      ownAccountOnly: policy?.isPublic === true && publicAccessBlock?.restrictPublicBuckets === true,
    }
  }

  async demand(action: S3Action, bucket: AccessedBucket, key?: string, requestTags?: Tags, versionId = this.versionId): Promise<void> {
    let tagsWanted = false
    const noteWanted = (): undefined => {
      tagsWanted = true
    }
    let allowed = this.#allows(action, bucket, key, versionId, { requestTags, existingTags: noteWanted })
    // A statement asked for the tags of the object, or its ACL may allow the request. Decide again, with both.
    if (tagsWanted || (!allowed && key !== undefined && bucket.configuration !== undefined && hasAcls({ configuration: bucket.configuration }))) {
      const record = await this.#existing(bucket, key, versionId)
      allowed = this.#allows(action, bucket, key, versionId, { requestTags, existingTags: () => record?.tags }, record?.acl)
    }
    if (!allowed) throw accessDenied()
  }

  async #existing(bucket: AccessedBucket, key: string | undefined, versionId: VersionId | null | undefined): Promise<ObjectHead | null> {
    // Objects of other regions are not known here.
    if (!isWhole(bucket) || key === undefined || bucket.region !== this.region) return null
    try {
      return await this.#storeOf(bucket).describeObject({ bucket, key, versionId })
    } catch (error) {
      if (AnvilError.is(error, 'NoSuchKey') || AnvilError.is(error, 'NoSuchVersion') || AnvilError.is(error, 'IsDeleteMarker')) return null
      throw error
    }
  }

  bypassesGovernance(key: string, versionId = this.versionId): boolean {
    return this.headers.get('x-amz-bypass-governance-retention')?.toLowerCase() === 'true' && this.allows('s3:BypassGovernanceRetention', this.bucket, key, versionId)
  }

  async bucketNamed(name: string): Promise<Bucket> {
    const bucket = await this.directory.bucket(name)
    if (bucket === null) throw noSuchBucket(name)
    return bucket
  }

  async readDocument({ digestRequired = false, checksumOfDocument = true }: ReadDocumentOptions = {}): Promise<Buffer> {
    const { payload } = this.authentication
    if (payload.kind === 'chunked') throw new AnvilError('NotImplemented', 'aws-chunked framing of a request that is a document is not implemented')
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
      throw new AnvilError('BadDigest', `The ${checksum.algorithm.toUpperCase()} you specified did not match the calculated checksum.`)
    }
    return document
  }

  lateError(error: unknown): S3Error {
    const s3Error = toS3Error(error)
    this.#input.report(s3Error)
    return s3Error
  }

  lateErrorXml(error: unknown): string {
    return errorElement(this.lateError(error), this.#input.errorContext)
  }

  async admittedAs(authentication: Authentication, key: string, headers: RequestHeaders): Promise<Call> {
    this.#input.countForKey(authentication.app)
    const { head, address } = this.#input
    const call = new OperationCall({ ...this.#input, head: { ...head, headers }, address: { ...address, key }, authentication }, this.#components)
    this.#countWritten = () => {
      call.ended()
    }
    await call.admit()
    return call
  }

  readUntil(read: (chunk: Uint8Array) => number | null): Promise<void> {
    return this.#input.body.readUntil(read, this.#input.documentMemory)
  }

  async upload<Result>(sink: BodySink<Result>): Promise<Result> {
    try {
      // Check again: many requests may have been admitted at once, before any of them used memory.
      this.#input.checkShare()
      await this.#input.body.pipeTo(sink)
    } catch (error) {
      sink.abort()
      throw error
    }
    return sink.finish()
  }

  checkOwner(header: string, bucket: Bucket): void {
    const expected = this.headers.get(header)
    if (expected !== undefined && expected !== canonicalIdOf(bucket.tenantId)) throw accessDenied()
  }

  /** If somebody wrote an invalid endpoint into the database, the answer leaves it out. */
  #redirect(bucket: Bucket): S3Error {
    const { region, regionEndpoint } = bucket
    const host = hostOf(regionEndpoint)
    if (host === null && regionEndpoint !== '') {
      this.#components.logger.warn(
        { requestId: this.requestId, region, endpoint: regionEndpoint },
        `the endpoint of region ${region} is no URL: clients are told the region alone until \`anvil admin regions set-endpoint\` gives it one`,
      )
    }
    return permanentRedirect(bucket, host)
  }
}

/** Only a bucket from the directory has a configuration. */
const isWhole = (bucket: AccessedBucket): bucket is Bucket => bucket.configuration !== undefined

/** Of an http or https URL; null for anything else. */
function hostOf(endpoint: string): string | null {
  const url = URL.parse(endpoint)
  return url !== null && (url.protocol === 'http:' || url.protocol === 'https:') ? url.host : null
}

/** `host` has the port, too. Clients behind a proxy may reach the region in another way, so the answer names it as well. */
function permanentRedirect(bucket: Bucket, host: string | null): S3Error {
  const region = regionForClients(bucket.region)
  const endpoint = host === null ? [] : [['Endpoint', host] as const]
  return new S3Error('PermanentRedirect', 301, 'The bucket you are attempting to access must be addressed using the specified endpoint. Please send all future requests to this endpoint.', {
    elements: [...endpoint, ['Bucket', bucket.name], ['Region', region]],
    headers: [['x-amz-bucket-region', region]],
  })
}

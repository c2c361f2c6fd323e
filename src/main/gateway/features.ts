/**
 * The interfaces through which features, such as websites and access logs, plug into the gateway. The gateway does not
 * import the features. src/main/features/gateway-features.ts implements these interfaces.
 */
import type { Logger } from '../../shared/logger.ts'
import type { Bucket, Caller, Directory, IamCaller } from '../directory/contract.ts'
import type { ObjectStore } from '../objects/contract.ts'
import type { S3Error } from '../s3/errors.ts'
import type { Authentication } from './auth/authenticate.ts'
import type { Answer } from './http/answer.ts'
import type { RequestHead } from './http/exchange.ts'
import type { RequestHeaders } from './http/headers.ts'
import type { AnyOperation, Call } from './operations/operation.ts'
import type { Query } from './request/query.ts'

export interface GatewayFeatures {
  /** The S3 operations that features add to those in operations/index.ts. */
  operations: readonly AnyOperation[]
  /** Ends the answers that would never end by themselves. The gateway calls this when it begins to shut down. */
  drain(): Promise<void>
  websites: Websites
  hub: Hub
  minioAdmin: MinioAdmin
  /** Opens the writer of access logs. The gateway calls this once, and closes the writer when it shuts down. */
  openAccessLog(components: AccessLogComponents): AccessLog
}

/** Answers the requests for hosts below ANVIL_WEBSITE_DOMAIN. */
export interface Websites {
  /**
   * Answers one request to a website.
   * @throws S3Error, which the gateway passes to `errorPage`
   */
  visit(visit: WebsiteVisit): Promise<Answer>
  errorPage(error: S3Error): Answer
}

export interface WebsiteVisit {
  bucket: Bucket
  /** The path without its first slash. */
  key: string
  secure: boolean
  host: string
  /**
   * Answers an anonymous GET or HEAD of the object.
   * @param asAsked whether to apply the visitor's Range and If-* headers
   * @throws S3Error
   */
  open(key: string, asAsked: boolean): Promise<Answer>
}

/** Answers the clients of the Hugging Face hub, below /-/hf/. */
export interface Hub {
  /** @throws S3Error, AnvilError, which the gateway passes to `errorAnswer` */
  answer(request: HubRequest): Promise<Answer>
  errorAnswer(error: S3Error): Answer
  /** Returns a further check for an S3 write of this key, or null for most keys. The check throws S3Error. */
  writeCheck(key: string): ((call: Call) => Promise<void>) | null
}

/** A request to the hub. The gateway has checked its token and the caller's limits. */
export interface HubRequest {
  method: string
  bucket: string
  /** The path after the bucket and its slash. It is not decoded. */
  rawPath: string
  query: Query
  headers: RequestHeaders
  /** The URL of the request, without its query. It is null behind a proxy that does not say whether it has TLS. */
  url: string | null
  /** It is null if the request has no token. */
  userName: string | null
  /** Reads the body. */
  text(): Promise<string>
  /** Lists one page of a folder without a check of permissions. The caller must never see the result. */
  list: (prefix: string, after: string, limit: number) => Promise<string[]>
  /** Runs GetObject or HeadObject for the caller, with these headers. @throws S3Error, AnvilError */
  read(method: string, key: string, headers?: Record<string, string>): Promise<Answer>
}

/** Answers MinIO's admin API. @throws S3Error, IamError, AnvilError, which the gateway sends as JSON */
export type MinioAdmin = (request: MinioAdminRequest) => Promise<Answer>

/** A request of MinIO's admin API. The gateway has checked its signature and the caller's limits. */
export interface MinioAdminRequest {
  method: string
  /** The path after `/minio/admin/`, such as `v3/add-user`. */
  path: string
  query: Query
  caller: Caller
  permissions: IamCaller
  /** The secret key that made the signature. */
  secret: string
  directory: Directory
  logger: Logger
  /** Reads the body, and checks that it is the one that was signed. */
  body(): Promise<Buffer>
  /** Returns the caller and its permissions as they are now. @throws S3Error if the credentials no longer work */
  callerNow(): Promise<Pick<MinioAdminRequest, 'caller' | 'permissions'>>
  /** @throws ClientGone if the client has disconnected. Long work calls it between its steps. */
  requireClient(): void
}

export interface AccessLogComponents {
  store: Pick<ObjectStore, 'writeObject'>
  directory: Pick<Directory, 'bucket'>
  logger: Logger
  /** Returns the current time in milliseconds since the epoch. */
  now: () => number
}

export interface AccessLog {
  /**
   * Adds one log line for each entry of `accesses`. The gateway calls this only if the request used a bucket that has
   * access logging turned on.
   */
  add(request: EndedRequest, accesses: readonly LoggedAccess[]): void
  /** Writes all buffered log lines to their target buckets. */
  close(): Promise<void>
}

export interface EndedRequest {
  /** The name of the S3 operation (catalogue.ts), or `WebsiteVisit`, or `unknown`. */
  operation: string
  head: RequestHead
  clientAddress: string
  requestId: string
  hostId: string
  startedMs: number
  endedMs: number
  /** The time from the last byte of the request to the first byte of the answer. It is null if either is missing. */
  turnAroundMs: number | null
  /** The HTTP status, or 0 if the client disconnected before the answer. */
  status: number
  error: S3Error | null
  receivedBytes: number
  sentBytes: number
  /** The size of the whole object that the answer is about. */
  answeredObjectBytes: number | null
}

/** The data for one line in the access log of a bucket. */
export interface LoggedAccess {
  bucket: Bucket
  /** The key of the object, or '' if the request names no object. */
  key: string
  /** The version id as the client wrote it, or '' if the request names no version. */
  versionId: string
  /** Who sent the request and how it was signed, or null if authentication failed. */
  authentication: Authentication | null
  /**
   * Set only for an extra line, such as that for one key of DeleteObjects. It is the operation's name in the log, for
   * example BATCH.DELETE.OBJECT.
   */
  operation?: string
  /**
   * The error of this access, or null if it succeeded.
   * @default the error of the request
   */
  error?: S3Error | null
}

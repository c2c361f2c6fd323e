/**
 * What the features on top of the store add to the gateway. The gateway knows them only by these types;
 * src/main/features/gateway-features.ts implements them.
 */
import type { Logger } from '../../shared/logger.ts'
import type { Bucket, Directory } from '../directory/contract.ts'
import type { ObjectStore } from '../objects/contract.ts'
import type { S3Error } from '../s3/errors.ts'
import type { Authentication } from './auth/authenticate.ts'
import type { Answer } from './http/answer.ts'
import type { RequestHead } from './http/exchange.ts'
import type { Operation } from './operations/operation.ts'

export interface GatewayFeatures {
  /** Answered besides the gateway's own (operations/index.ts). */
  operations: readonly Operation[]
  websites: Websites
  /** Called once. The gateway closes the log when it has drained. */
  openAccessLog(components: AccessLogComponents): AccessLog
}

/** Answers the requests for hosts below ANVIL_WEBSITE_DOMAIN. */
export interface Websites {
  /** @throws S3Error, which the gateway passes to `errorPage` */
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
   * @param asAsked apply the visitor's range and conditions
   * @throws S3Error
   */
  open(key: string, asAsked: boolean): Promise<Answer>
}

export interface AccessLogComponents {
  store: Pick<ObjectStore, 'writeObject'>
  directory: Pick<Directory, 'bucket'>
  logger: Logger
  /** Milliseconds since the epoch. */
  now: () => number
}

export interface AccessLog {
  /** Adds one line for each access. Called only for requests that touched a bucket with an access log. */
  add(request: EndedRequest, accesses: readonly LoggedAccess[]): void
  /** Writes the lines that are waiting. */
  close(): Promise<void>
}

export interface EndedRequest {
  /** The name in the catalogue, `WebsiteVisit`, or `unknown`. */
  operation: string
  head: RequestHead
  clientAddress: string
  requestId: string
  hostId: string
  startedMs: number
  endedMs: number
  /** From the last byte of the request to the first one of the answer. null if either is missing. */
  turnAroundMs: number | null
  /** 0: the client went away before there was an answer. */
  status: number
  error: S3Error | null
  receivedBytes: number
  sentBytes: number
  /** The size of the whole object that the answer is about. */
  answeredObjectBytes: number | null
}

/** What a request does to a bucket with an access log. */
export interface LoggedAccess {
  bucket: Bucket
  /** '' for none. */
  key: string
  /** As the client wrote it; '' for none. */
  versionId: string
  /** null: the caller is not known. */
  authentication: Authentication | null
  /** Set for what the request does besides its main work: the name in the log, such as BATCH.DELETE.OBJECT. */
  operation?: string
  /** Why this access failed; null: it succeeded. @default the error of the request */
  error?: S3Error | null
}

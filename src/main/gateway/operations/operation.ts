/** The interfaces of S3 operations: `Operation` is what each one declares, and `Call` is what it gets per request. */
import type { ObjectOwnership } from '../../../shared/s3/acl.ts'
import type { S3Action } from '../../access/index.ts'
import type { VersionId } from '../../../shared/ids.ts'
import type { NotificationTarget } from '../../../shared/s3/notification-target.ts'
import type { Caller, Bucket, Directory } from '../../directory/contract.ts'
import type { BodySink, ObjectStore } from '../../objects/contract.ts'
import type { LoggedAccess } from '../features.ts'
import type { AuthenticateContext, Authentication } from '../auth/authenticate.ts'
import type { OperationName, S3OperationName } from '../catalogue.ts'
import type { S3Error } from '../../s3/errors.ts'
import type { Answer } from '../http/answer.ts'
import type { RequestHead } from '../http/exchange.ts'
import type { RequestHeaders } from '../http/headers.ts'
import type { Details, Intent } from '../permissions/intent.ts'
import type { Permissions } from '../permissions/permissions.ts'
import type { Query } from '../request/query.ts'
import type { XmlElement } from '../../s3/xml/reader.ts'
import type { DocumentName } from '../../s3/xml/schema.ts'

/**
 * One S3 operation. By default, its bucket must exist in this region, and the caller needs the permission that the
 * field `access` names.
 */
export type Operation<Name extends OperationName = S3OperationName> = Declaration<Name> & (Running | Planning)

/** An operation of S3, or one that MinIO adds. */
export type AnyOperation = Operation<OperationName>

interface Declaration<Name> {
  /** The operation's name in S3. ../catalogue.ts says which method, path and query belong to this name. */
  name: Name
  /** The action that the caller needs on the request's bucket or key. If it is null, the gateway checks nothing. */
  access: S3Action | null
  /** The action that the caller needs instead of `access` if the query names a version (`versionId`). */
  versionAccess?: S3Action
  /** If true, the operation itself checks `access` for each key or bucket that it touches (`Call.permissions`). */
  checksAccess?: boolean
  /** If true, the request must be signed. Anonymous callers are refused, even if a policy allows them. */
  signed?: boolean
  /** If true, the gateway checks no signature. The operation authenticates the caller itself, if it needs one. */
  authenticates?: boolean
  /** If true, the operation transfers object data. So it counts against the client's share of memory. */
  carriesBytes?: boolean
  /**
   * Set if the operation adds data to the bucket, so that quotas are checked. 'object' means a new object with its
   * bytes. 'bytes' means bytes without a new object, as in UploadPart.
   */
  adds?: 'object' | 'bytes'
  /**
   * The gateway normally saves the client's IP address at the start of a request, because the address is not available
   * after a disconnect. If this is true, the gateway avoids that system call, and looks the address up only when a
   * policy or a log needs it. Set it only if the operation may be dropped when the client disconnects, like a GET or an
   * unfinished PUT.
   */
  endsWithClient?: boolean
  /** If true, the gateway does not look up a bucket. CreateBucket and ListBuckets need this. */
  withoutBucket?: boolean
  /** If true, a request for a bucket in another region is answered here, and not redirected. */
  anyRegion?: boolean
  /** Says how this operation differs from AWS's. The text goes into docs/reference/s3-compatibility.md. */
  partly?: string
}

/** An operation that needs no `plan` step, because its permission depends only on the bucket, key and version. */
interface Running {
  run(call: Call): Promise<Answer>
  plan?: undefined
}

/** An operation whose permissions also depend on its headers or body. It parses them into a `Plan` first. */
interface Planning {
  /** Parses the request and describes what it will do. This method must not change anything. */
  plan(call: Call): Plan | Promise<Plan>
  run?: undefined
}

export interface Plan {
  /**
   * The details of the request that matter for permissions, such as the tags or the ACL that it sets. They decide which
   * actions the caller must be allowed besides the operation's main action (`access`).
   */
  does: Details
  /** Other things that the request does and needs permission for, such as reading the source of a copy. */
  also?: readonly Intent[]
  /** How many bytes the request adds to the bucket, for quotas. If that is not known yet, `run` calls `reserve`. */
  bytes?: number
  /** Carries out the request. It is called only if the caller is allowed everything in `does` and `also`. */
  run(): Promise<Answer>
}

export interface ReadDocumentOptions {
  /**
   * Whether the request must have Content-MD5 or an x-amz-checksum-* header.
   * @default false
   */
  digestRequired?: boolean
  /**
   * Whether x-amz-checksum-* is the checksum of the request's body, and not of an object.
   * @default true
   */
  checksumOfDocument?: boolean
}

export interface Call {
  request: {
    /** Has the head as the client sent it, which is what a signature covers. */
    served: { head: RequestHead }
    /** Whether the client has disconnected. */
    readonly aborted: boolean
  }
  head: RequestHead
  /** The headers of the request. For a presigned URL, they include the x-amz-* parameters of the query. */
  headers: RequestHeaders
  query: Query
  authentication: Authentication
  /** The name of the bucket in the request, or '' if the request names no bucket. */
  bucketName: string
  key: string
  /** The version that the query names. It is null for S3's `null` version, and undefined if none is named. */
  versionId: VersionId | null | undefined
  /** The bucket of the request. Reading this field throws in operations that declare `withoutBucket`. */
  bucket: Bucket
  region: string
  /** The object ownership of new buckets. */
  defaultObjectOwnership: ObjectOwnership
  /** Whether the ACL of a new object or bucket is ignored where the bucket has no ACLs, instead of being refused. */
  ignoreAcls: boolean
  /** Formats a time for a listing or the answer of a copy: in whole seconds, or with milliseconds. */
  listedTime: (ms: number) => string
  /** Whether the upload of a locked version is accepted without a digest. */
  optionalDigests: boolean
  /** The CORS rules of buckets that have none. */
  defaultCors: Bucket['configuration']['cors']
  /** How many buckets a tenant may have, and how many unfinished uploads a bucket. */
  countLimits: { maxBuckets?: number; maxOpenUploads?: number }
  /** The length of one day in lifecycle rules, in milliseconds. A setting can change it. */
  lifecycleDayMs: number
  notificationTargets: readonly NotificationTarget[]
  requestId: string
  /**
   * The request id to pass to the object store. If the request is traced, the id also identifies its tracing span, so
   * that the reads and writes on drives appear as children of that span.
   */
  tracedId: string
  /** The value of the header x-amz-id-2, which identifies the gateway that answers. */
  hostId: string
  /** Returns the client's IP address. Behind a trusted proxy, the address comes from X-Forwarded-For. */
  clientAddress(): string
  /** How long a slow operation may run before status 200 is sent to keep the connection alive (late-answer.ts). */
  patienceMs: number
  now: () => number
  /** The object store, set up for the objects of `bucket`. */
  store: ObjectStore
  directory: Directory
  /**
   * Returns who sent the request.
   * @throws S3Error AccessDenied if the request is anonymous
   */
  caller(): Caller
  permissions: Permissions
  /** What the request does to its bucket or key. The caller's permission for it is checked before `run`. */
  intent: Intent
  /**
   * Reserves room in the bucket's quotas. `bytes` is the total of this request so far, not an increment.
   * @throws AnvilError QuotaExceeded
   */
  reserve(bytes: number): void
  /**
   * Looks up a bucket by name, without checking any permission.
   * @throws S3Error NoSuchBucket
   */
  bucketNamed(name: string): Promise<Bucket>
  /** The request's body, of at most MAX_XML_BODY_BYTES, checked against its digests. Empty when there is none. */
  readDocument(options?: ReadDocumentOptions): Promise<Buffer>
  /**
   * Like `readDocument`, but also parses the XML and checks it against its schema.
   * @throws S3Error MalformedXML, NotImplemented
   */
  readXml(name: DocumentName, options?: ReadDocumentOptions): Promise<XmlElement>
  /**
   * Adds a line to the access log of a bucket, for something that the request does besides its main work, such as
   * reading the source of a copy.
   */
  logAccess(bucket: Bucket, access: Pick<LoggedAccess, 'key' | 'versionId' | 'error'> & { operation: string }): void
  /** Logs an error that will be reported inside the body of a 200 answer, and returns it as an S3Error. */
  lateError(error: unknown): S3Error
  /** Like `lateError`, but returns the error as an XML <Error> element. */
  lateErrorXml(error: unknown): string
  /**
   * If the request has this header, checks that the header names the bucket's owner.
   * @throws S3Error AccessDenied
   */
  checkOwner(header: string, bucket: Bucket): void
  /** The data for verifying a signature. Only operations that declare `authenticates` need it. */
  signatures: AuthenticateContext
  /**
   * Starts a second call with another caller, key and headers, and checks its permissions. PostObject needs this,
   * because a form has these values in its body.
   * @param operation declares the permission and the quotas of the second call. @default this call's operation
   * @throws S3Error
   */
  runAs(
    authentication: Authentication,
    key: string,
    headers: RequestHeaders,
    plan: (call: Call) => Plan | Promise<Plan>,
    operation?: AnyOperation,
  ): Promise<Answer>
  /**
   * Passes chunks of the body to `read` until it returns a number: how many bytes of the last chunk it has consumed. A
   * later call of `upload` continues from there.
   */
  readUntil(read: (chunk: Uint8Array) => number | null): Promise<void>
  /** Writes the request's body to the sink, and finishes the sink. If the transfer fails, aborts the sink. */
  upload<Result>(sink: BodySink<Result>): Promise<Result>
}

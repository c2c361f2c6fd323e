/** The options of `createGateway`. */
import type { Logger } from '../../shared/logger.ts'
import type { Config } from '../config/contract.ts'
import type { Directory } from '../directory/contract.ts'
import type { ObjectStore } from '../objects/contract.ts'
import type { RequestFigures } from '../observability/thread-metrics.ts'
import type { TraceTap } from '../observability/trace-tap.ts'
import type { Tracer } from '../observability/tracing.ts'
import type { GatewayFeatures } from './features.ts'
import type { Front } from './front.ts'
import type { Answered } from './handler.ts'
import type { Probe } from './probes.ts'
import type { IntakeMemory } from './http/intake-gate.ts'

export interface GatewayOptions {
  /**
   * A handler that gets each request before S3 does (front.ts).
   * @default S3 answers all requests
   */
  front?: Front
  features: GatewayFeatures
  store: ObjectStore
  directory: Directory
  /** If `isLevelEnabled` says that debug logging is off, the gateway skips building a debug line for each request. */
  logger: Logger & { isLevelEnabled?(level: 'debug'): boolean }
  region: Config['region']
  /**
   * The host and port to listen on. If the port is 0, the system chooses one. It is null for a gateway that gets all
   * its requests through `serve`.
   */
  listen: Config['http'] | null
  tls: Config['tls']
  s3Domain: Config['s3Domain']
  /**
   * The APIs that this port serves.
   * @default 'S3, IAM and STS'
   */
  answers?: Answered
  /**
   * The domain under which buckets are served as websites.
   * @default no websites
   */
  websiteDomain?: Config['websiteDomain']
  /**
   * The object ownership of new buckets.
   * @default BucketOwnerEnforced
   */
  defaultObjectOwnership?: Config['defaultObjectOwnership']
  /**
   * Whether a bucket without ACLs ignores the ACL of a new object, instead of refusing the request.
   * @default false
   */
  ignoreAcls?: Config['ignoreAcls']
  /**
   * The origins that may use buckets without CORS rules.
   * @default none
   */
  corsOrigins?: Config['corsOrigins']
  /**
   * Whether AssumeRole with a made-up RoleArn gives the caller's own permissions.
   * @default false
   */
  dummyRoles?: Config['dummyRoles']
  /**
   * Whether the times in listings and in the answers of copies have milliseconds.
   * @default false
   */
  listMilliseconds?: Config['listMilliseconds']
  /**
   * Whether the upload of a locked version is accepted without a digest.
   * @default false
   */
  optionalDigests?: Config['optionalDigests']
  /**
   * How many buckets a tenant may have, and how many unfinished uploads a bucket.
   * @default no limits
   */
  countLimits?: Partial<Pick<Config, 'maxBuckets' | 'maxOpenUploads'>>
  /**
   * Whether Signature Version 2 is accepted in the Authorization header, and in URLs that last over a week.
   * @default false
   */
  signatureV2?: Config['signatureV2']
  /**
   * Whether bearer tokens are accepted from other hosts without TLS.
   * @default false
   */
  plaintextTokens?: Config['plaintextTokens']
  /**
   * The length of one day in lifecycle rules.
   * @default a day
   */
  lifecycleDayMs?: Config['lifecycleDayMs']
  /**
   * The targets to which buckets may send event notifications.
   * @default none
   */
  notificationTargets?: Config['notificationTargets']
  /** Answers the health probes. @default all is well until the gateway drains */
  probe?: Probe
  /**
   * Counts the memory of request bodies, against a budget that the whole process shares.
   * @default no limit
   */
  intake?: IntakeMemory
  /**
   * How long a request waits for free memory before it is refused. A request waits only if no other client is active;
   * otherwise it is refused at once. @default MEMORY_WAIT_MS
   */
  memoryWaitMs?: number
  /**
   * The limits on connections and on slow clients.
   * @default no limits
   */
  limits?: GatewayLimits
  /**
   * Returns how many requests of this thread are waiting for the metadata database. A high number means that the
   * database is overloaded, and clients are then limited to their fair shares. @default none
   */
  waiting?: () => number
  /**
   * Called for each request. Throws if the node's database may have been replaced, or returns a promise while that is
   * being decided. @default it never throws
   */
  requireLease?: () => void | Promise<void>
  /**
   * The memory with the rate limit counters of access keys. All gateway threads of the process get the same buffer, so
   * that a limit applies to them together. @default this gateway has counters of its own
   */
  rates?: SharedArrayBuffer
  /**
   * Returns the current time in milliseconds since the epoch.
   * @default Date.now
   */
  clock?: () => number
  /** How often the certificate's files are checked. Milliseconds. @default 10000 */
  tlsPollMs?: number
  /**
   * How often the gateway checks for slow clients, in milliseconds. It must be well below the 8 s timeout of
   * uWebSockets.js, because each check restarts that timeout. @default 5000
   */
  tickMs?: number
  /** Called when a request has ended. */
  onRequest?: (figures: RequestFigures) => void
  /** Called whenever a limit refuses or cuts off a client. */
  onLimited?: (limit: Limit) => void
  /** Called with 1 when a connection opens and with -1 when it closes. */
  onConnection?: (change: number) => void
  /** Called whenever a socket begins to listen on the port. */
  onListening?: (port: number) => void
  /**
   * Records a tracing span for requests.
   * @default requests are not traced
   */
  tracer?: Tracer | null
  /** Takes the lines of the live trace. @default there is no live trace */
  tap?: TraceTap
  /**
   * After this time, copies and CompleteMultipartUpload send their 200 before the result is known. Milliseconds.
   * @default 10000
   */
  patienceMs?: number
}

export interface GatewayLimits {
  /** The maximum number of connections of this gateway. */
  connections: number
  /** The minimum rate of an upload or download, averaged over BODY_WINDOW_MS. */
  minBodyBytesPerSec: number
  /** The addresses and networks of trusted proxies. Their X-Forwarded-For header names the real client. */
  trustedProxies: readonly string[]
}

/** Limits that refuse or cut off a client. docs/operate/limits.md explains them. */
export type Limit = 'connections' | 'requests' | 'documents' | 'slow upload' | 'slow download'

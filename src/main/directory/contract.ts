/**
 * The directory: what the global database knows and each node caches. Tenants, apps, policies, buckets. Lookups on the
 * request path answer from the cache (METADATA_CACHE_TTL_SECS; stale entries go on serving while the database is away);
 * changes go to the database first and then invalidate.
 */
import type { BucketId, TenantId } from '../../shared/ids.ts'
import type { Held, Quota } from '../../shared/quota.ts'
import type { Grant } from '../access/index.ts'
import type { AuditEntry } from './audit-log.ts'
import type { BucketConfiguration, ConfigurationName } from './bucket-configuration/index.ts'

export interface App {
  /** S3 access key id. */
  clientId: string
  tenantId: TenantId
  /** The name of the tenant, which never changes. @default '' */
  tenant?: string
  name: string
  /** Plain secrets, newest first; two while one rotates. Never logged. */
  secrets: string[]
  grants: Grant[]
  disabled: boolean
  /** How many requests and bytes a second each node allows. @default no limit */
  rateLimit?: { requests?: number; bytes?: number }
  /** Of the user whose key this is. @default the client id */
  userId?: string
  /** @default / */
  path?: string
  /** Documents and ARNs, also those of its groups. @default none */
  policies?: readonly string[]
  /** The permissions boundary: a document or an ARN. @default none */
  boundary?: string
  /**
   * Set if this app stands for a user with a password. Its client id is then the id of the user. The mark changes with
   * the password.
   */
  passwordMark?: string
  /** A secret of this key has been dropped. @default false */
  secretDropped?: boolean
  /** Of temporary credentials: the key that they came from, or the id of a user with a password; '' for none. */
  sourceKey?: string
  /** Of temporary credentials: the mark of the secret or password that they came from. */
  sourceMark?: string | undefined
  /** Of temporary credentials: when a one-time code was checked for them. */
  mfaMs?: number | undefined
  /** Of temporary credentials: the user or role whose rights they have. */
  base?: App
  /** It may do everything in IAM. @default false */
  root?: boolean
  /** It is a session of a role, and this is its name. */
  roleSession?: string
  /** What a session is limited to: documents and ARNs. @default no limits */
  sessionPolicies?: readonly string[]
}

/** A bucket as listings show it. */
export interface ListedBucket {
  id: BucketId
  name: string
  tenantId: TenantId
  region: string
  /** URL of that region's S3 endpoint; '' when it is not known. */
  regionEndpoint: string
  createdMs: number
}

/** A key of a tenant for SSE-KMS. */
export interface KmsKey {
  name: string
  /** As answers name it. */
  arn: string
  disabled: boolean
  /** Wrapped by the deployment's keyring, the newest last. null: the keyring itself wraps what this key encrypts. */
  secrets: readonly { keyId: string; wrapped: string }[] | null
  /** Of the secrets, for the keyring. */
  purpose: string
}

/** How to reach a further database of the region. The URL is wrapped by the deployment's keyring. */
export interface DatabaseLink {
  number: number
  keyId: string
  wrapped: string
}

export interface Bucket extends ListedBucket {
  /** The database that knows its objects. undefined: REGIONAL_DATABASE_URL. */
  database?: DatabaseLink
  /** Those of its tenant. */
  kmsKeys: readonly KmsKey[]
  /** The quota for all buckets of the tenant together. @default no limit */
  tenantQuota?: Quota
  /** What was set on it, compiled when it was loaded. */
  configuration: BucketConfiguration
  /** When each part of the configuration was set last, by the clock of the global database. @default not known */
  changedMs?: Readonly<Partial<Record<ConfigurationName, number>>>
  /** Of all documents of its configuration. @default 0 */
  documentBytes?: number
  /** The name of its tenant, and whether the deployment has no other. @default not known */
  tenant?: { name: string; isOnly: boolean }
}

/** A bucket that has some kind of configuration. Without the configuration itself, which may be large. */
export interface ConfiguredBucket extends Pick<ListedBucket, 'id' | 'name' | 'tenantId'> {
  /** 0: REGIONAL_DATABASE_URL. */
  databaseNumber: number
  /** When that kind was set last. */
  changedMs: number
}

/** A bucket that an operator moves to another database of its region. */
export interface WantedMove {
  bucketId: BucketId
  /** The number of the database that has the bucket. */
  from: number
  to: number
}

/** Orders of operators to move buckets. All methods use the global database, not the cache. */
export interface BucketOrders {
  bucketMoves(region: string): Promise<WantedMove[]>
  /**
   * Saves what the move does now, for the operator. Returns the number of the database that the bucket must move to, or
   * null if there is no such order any more.
   */
  noteBucketMove(id: BucketId, state: string): Promise<number | null>
  /** Saves that the bucket is in this database now. This ends a move to that database. */
  setBucketDatabase(id: BucketId, database: number): Promise<void>
}

export interface LimitedBuckets {
  /** When the list was read, by the clock of the global database. */
  at: string
  /** The buckets, with the numbers of their databases. */
  buckets: { id: BucketId; database: number }[]
}

/** The sizes of all limited buckets in one regional database. */
export interface MeasuredSizes {
  region: string
  database: number
  /** From `limitedBuckets`, which must be called before the sizes are measured. */
  at: string
  sizes: ReadonlyMap<BucketId, Held>
}

/** The sizes that are compared with the quotas of a bucket and its tenant. */
export interface MeasuredBucket {
  bucket: Held
  /** All buckets of the tenant together. */
  tenant: Held
  /** The age of the oldest of these sizes, for buckets in the region of this bucket. */
  agoMs: number
}

export interface NewBucket {
  name: string
  tenantId: TenantId
  region: string
  /** What is set on it from the beginning: documents by the names of their kinds. */
  configuration?: Partial<Record<ConfigurationName, string>>
}

/** The content of an answer of IAM or STS. Arrays become lists of `member` elements. */
export type IamValue = string | number | boolean | Date | undefined | IamResult | readonly IamValue[]
export interface IamResult {
  [name: string]: IamValue
}

/** The values of condition keys that a call itself has. The keys are in lower case. */
export type CallValues = Readonly<Record<string, readonly string[]>>

/** Who calls IAM. */
export interface IamCaller {
  tenantId: TenantId
  arn: string
  userId: string
  /** The IP address of the client. */
  address: string
  /** undefined: a session of a role. */
  userName: string | undefined
  /** What new credentials of this caller end with, and inherit. */
  source: Pick<SessionOrigin, 'sourceKey' | 'sourceMark' | 'mfaMs'>
  /** The credentials are temporary. */
  isSession: boolean
  allows(action: string, resource: string, values?: CallValues): boolean
  /** Whether a statement denies it. For what needs no permission. */
  isDenied(action: string, resource: string): boolean
  /** @param provider ARN of the provider whose token was sent instead of a signature */
  mayAssume(role: { arn: string; account: string; trust: string }, values: CallValues, provider?: string): boolean
}

/** The credentials that a session was made from. */
export interface SessionOrigin {
  /**
   * The long-lived access key that the session was made from. For a role that was taken on with a password, it is the
   * id of that user. The session ends with its source. '' if there is none.
   */
  sourceKey: string
  /** Identifies the secret or password that the session was made with. The session ends when that is replaced. */
  sourceMark?: string | undefined
  /** The id of the role, or of the user who signed in with a password. '' for the user of the source key. */
  roleId: string
  /** The name of the session if it is a session of a role; otherwise ''. */
  roleSession: string
  /** Set if the session began with a password. The session ends when the password changes. */
  passwordMark?: string
  /** When a one-time code was checked for the session, in milliseconds since 1970. */
  mfaMs?: number | undefined
}

/** Temporary credentials. */
export interface Session {
  origin: SessionOrigin
  /** With the limits of the session. Its client id and secret are those of the session. */
  app: App
  endsMs: number
  /** Set for a session of a browser: the hash of a secret that must come with the cookie (api/proof.ts). */
  binding?: string | undefined
}

export interface Directory {
  /**
   * The session of a token. null if the token is not valid for this key, or if its user or role is gone.
   * @throws AnvilError MetadataUnavailable
   */
  session(accessKeyId: string, token: string): Promise<Session | null>
  /** Runs an operation of the IAM API. @throws IamError, AnvilError MetadataUnavailable */
  iam(action: string, parameters: ReadonlyMap<string, string>, caller: IamCaller): Promise<IamResult>
  /** Adds an entry to the audit log. @throws AnvilError MetadataUnavailable */
  audit(entry: AuditEntry): Promise<void>
  /** Records that an access key was used, for GetAccessKeyLastUsed. */
  used(app: App, service: string): void
  /** The app of an access key, or null. @throws AnvilError MetadataUnavailable */
  app(accessKeyId: string): Promise<App | null>
  /** The bucket of a name, or null. Names are global to the deployment. */
  bucket(name: string): Promise<Bucket | null>
  /** Not from the cache: for background work. */
  bucketWithId(id: BucketId): Promise<Bucket | null>
  /** By name, all buckets of the tenant. */
  listBuckets(
    tenantId: TenantId,
    options?: { prefix?: string; after?: string; limit?: number },
  ): Promise<ListedBucket[]>
  /** Buckets of a region that have such a configuration. Not from the cache. */
  configuredBuckets(region: string, kind: ConfigurationName): Promise<ConfiguredBucket[]>
  /** Buckets of a region that have a quota, or whose tenant has a quota. */
  limitedBuckets(region: string): Promise<LimitedBuckets>
  /** Saves the sizes of buckets, for `held`. */
  noteBucketSizes(measured: MeasuredSizes): Promise<void>
  /** The sizes that are compared with the quotas of this bucket. Not from the cache. */
  held(bucket: Pick<Bucket, 'id' | 'tenantId' | 'region'>): Promise<MeasuredBucket>
  /** @throws AnvilError BucketAlreadyOwnedByYou, BucketAlreadyExists */
  createBucket(input: NewBucket): Promise<Bucket>
  /** Removes the row of an emptied bucket (the last step of DeleteBucket). No error if it is gone. */
  removeBucket(id: BucketId): Promise<void>
  /**
   * Sets one kind of configuration; null: nothing any more. A function gets the bucket as it is now, and nobody changes
   * it meanwhile.
   * @throws AnvilError NoSuchBucket, InvalidConfiguration, AccessDenied, and what the function throws
   */
  configureBucket(
    id: BucketId,
    kind: ConfigurationName,
    document: string | null | ((present: Bucket) => string | null),
  ): Promise<void>
}

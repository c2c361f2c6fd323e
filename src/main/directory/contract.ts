/**
 * The interface of the directory: the tenants, users, policies and buckets in the global database. Lookups for requests
 * are answered from a cache (METADATA_CACHE_TTL_SECS). While the database is down, stale entries are still served. A
 * change is written to the database first, and then invalidates the cache.
 */
import type { BucketId, TenantId } from '../../shared/ids.ts'
import type { Held, Quota } from '../../shared/quota.ts'
import type { Grant } from '../access/index.ts'
import type { AuditEntry } from './audit-log.ts'
import type { BucketConfiguration, ConfigurationName } from './bucket-configuration/index.ts'

/** Who has sent a request: an access key, a password or a session, with the permissions of its user or role. */
export interface Caller {
  /** The id of the access key. For a role or a password, it is the id of the role or user. */
  clientId: string
  tenantId: TenantId
  /** The name of the tenant, which never changes. @default '' */
  tenant?: string
  name: string
  /** The secret keys in plain text, newest first. There are two during a rotation. They must never be logged. */
  secrets: string[]
  grants: Grant[]
  disabled: boolean
  /** How many requests and bytes per second each node allows. @default no limit */
  rateLimit?: { requests?: number; bytes?: number }
  /** The id of the user who owns this key. @default the client id */
  userId?: string
  /** The IAM path of the user or role. @default / */
  path?: string
  /** The user's policies, including those of its groups. Each is a document or an ARN. @default none */
  policies?: readonly string[]
  /** The permissions boundary: a document or an ARN. @default none */
  boundary?: string
  /**
   * A fingerprint of the password, which changes with it. It is set only if this record stands for a user's password.
   * `clientId` is then the id of the user.
   */
  passwordMark?: string
  /**
   * Whether a secret key of this access key was ever revoked. If so, sessions.ts rejects session tokens that do not
   * record which secret key created them.
   * @default false
   */
  secretDropped?: boolean
  /**
   * For temporary credentials: the id of the access key that created them, or the id of the user who signed in with a
   * password. It is '' if there is neither.
   */
  sourceKey?: string
  /** For temporary credentials: the fingerprint of the secret key or password that was used to create them. */
  sourceMark?: string | undefined
  /** For temporary credentials that were obtained with an MFA code: when that code was verified. */
  mfaMs?: number | undefined
  /** For temporary credentials: the user or role whose permissions they have. */
  base?: Caller
  /** Whether the user is the root of its tenant, who may do everything in IAM. @default false */
  root?: boolean
  /** The name of the session, if these are the credentials of a role's session. */
  roleSession?: string
  /** The policies that limit a session. Each is a document or an ARN. @default no limits */
  sessionPolicies?: readonly string[]
  /** The policy that limits this access key, and the sessions that have its permissions. @default no limit */
  keyPolicy?: string
  /** When the access key and all sessions that came from it stop working. @default never */
  expiresMs?: number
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
  /** The ARN of the key, as S3 responses show it. */
  arn: string
  disabled: boolean
  /**
   * The secrets of this KMS key, newest last, encrypted with the deployment's master keys (the keyring). It is null if
   * the KMS key has no secrets of its own. The master keys are then used directly.
   */
  secrets: readonly { keyId: string; wrapped: string }[] | null
  /** The encryption context with which the keyring encrypts the secrets. */
  purpose: string
}

/**
 * One of the additional metadata databases of a region: its number and its URL. The URL is in `wrapped`, encrypted with
 * the deployment's master key `keyId`.
 */
export interface DatabaseLink {
  number: number
  keyId: string
  wrapped: string
}

export interface Bucket extends ListedBucket {
  /** The database that has the bucket's objects. If this field is absent, the database is REGIONAL_DATABASE_URL. */
  database?: DatabaseLink
  /** The KMS keys of the bucket's tenant. */
  kmsKeys: readonly KmsKey[]
  /** The quota for all buckets of the tenant together. @default no limit */
  tenantQuota?: Quota
  /** The bucket's configurations, parsed when the bucket was loaded. */
  configuration: BucketConfiguration
  /** When each part of the configuration was set last, by the clock of the global database. @default not known */
  changedMs?: Readonly<Partial<Record<ConfigurationName, number>>>
  /** The total size of the bucket's configuration documents. @default 0 */
  documentBytes?: number
  /** The name of the bucket's tenant, and whether it is the only tenant of the deployment. @default not known */
  tenant?: { name: string; isOnly: boolean }
}

/** A bucket that has a given kind of configuration. The configuration itself is left out, because it may be large. */
export interface ConfiguredBucket extends Pick<ListedBucket, 'id' | 'name' | 'tenantId'> {
  /** The number of the bucket's regional database. 0 is REGIONAL_DATABASE_URL. */
  databaseNumber: number
  /** When this kind of configuration was last set. */
  changedMs: number
}

/** A bucket that an operator moves to another database of its region. */
export interface WantedMove {
  bucketId: BucketId
  to: number
}

/** The database that has a bucket, according to the global database. */
export interface ListedDatabase {
  number: number
  /** Changes with each update of the bucket's row, even if the update brings an earlier number back. */
  version: string
}

/**
 * Access to the orders with which operators move buckets from one database of a region to another. All methods use the
 * global database directly, not the cache.
 */
export interface BucketOrders {
  bucketMoves(region: string): Promise<WantedMove[]>
  /**
   * Saves the progress of a bucket's move, for the operator to see. Returns the number of the database that the bucket
   * must move to, or null if there is no such order any more.
   */
  noteBucketMove(id: BucketId, state: string): Promise<number | null>
  /** Reads which database has the bucket. Returns null if the bucket was deleted. */
  bucketDatabase(id: BucketId): Promise<ListedDatabase | null>
  /**
   * Records that the bucket is now in this database, unless its row has changed since `seen` was read. Returns whether
   * the row now has this number. Also deletes the order to move the bucket, if the bucket is at its destination.
   */
  setBucketDatabase(id: BucketId, database: number, seen: ListedDatabase): Promise<boolean>
}

export interface LimitedBuckets {
  /** When the list was read, by the clock of the global database. */
  at: string
  /** The buckets, with the numbers of their databases. */
  buckets: { id: BucketId; database: number }[]
}

/**
 * The measured sizes of buckets, for quota checks. It covers the buckets in one regional database to which a quota
 * applies.
 */
export interface MeasuredSizes {
  region: string
  database: number
  /** When the measurement began. Call `limitedBuckets` before measuring, and pass the `at` that it returns. */
  at: string
  sizes: ReadonlyMap<BucketId, Held>
}

/** The sizes that are compared with the quotas of a bucket and its tenant. */
export interface MeasuredBucket {
  bucket: Held
  /** The size of all buckets of the tenant together. */
  tenant: Held
  /**
   * The age of these sizes in milliseconds: the time since the oldest measurement among the tenant's buckets in this
   * region. It is Infinity if nothing has been measured yet.
   */
  agoMs: number
}

export interface NewBucket {
  name: string
  tenantId: TenantId
  region: string
  /** The highest id of a bucket that the region has had. The new bucket gets a higher one (restores.ts). */
  usedId?: number
  /** The bucket's initial configuration: documents by the name of their kind. */
  configuration?: Partial<Record<ConfigurationName, string>>
  /** The most buckets that the tenant may have. Concurrent calls do not count each other. @default no limit */
  maxBuckets?: number
}

/** The content of an answer of IAM or STS. Arrays become lists of `member` elements. */
export type IamValue = string | number | boolean | Date | undefined | IamResult | readonly IamValue[]
export interface IamResult {
  [name: string]: IamValue
}

/**
 * Runs one IAM operation as a part of a larger change. Here, CreateAccessKey takes a key that the caller has chosen
 * (iam/chosen-keys.ts). @throws IamError
 */
export type IamStep = (action: string, parameters: Readonly<Record<string, string>>) => Promise<IamResult>

/** The values of policy condition keys that an IAM operation supplies, such as `iam:policyarn`. Keys are lower case. */
export type CallValues = Readonly<Record<string, readonly string[]>>

/** The caller of an IAM or STS operation. */
export interface IamCaller {
  tenantId: TenantId
  arn: string
  userId: string
  /** The IP address of the client. */
  address: string
  /** The name of the user, or undefined for a session of a role. */
  userName: string | undefined
  /**
   * Identifies the access key or password behind this call. If the call creates temporary credentials, they record this
   * source, and stop working when that key or password does.
   */
  source: Pick<SessionOrigin, 'sourceKey' | 'sourceMark' | 'mfaMs'>
  /** Whether the caller uses temporary credentials. */
  isSession: boolean
  /** Whether a made-up RoleArn in AssumeRole stands for the caller's own permissions. */
  dummyRoles?: boolean
  allows(action: string, resource: string, values?: CallValues): boolean
  /** Whether a policy explicitly denies the action. Use it for actions that need no Allow, such as ChangePassword. */
  isDenied(action: string, resource: string): boolean
  /**
   * Whether the caller may assume a role. @param provider the ARN of the OpenID Connect provider, if the caller sent
   * its token instead of a signature
   */
  mayAssume(role: { arn: string; account: string; trust: string }, values: CallValues, provider?: string): boolean
}

/** The credentials that a session was made from. */
export interface SessionOrigin {
  /**
   * The permanent access key that was used to create the session, or '' if there is none. If a user signed in with a
   * password and then assumed a role, it is the id of that user. The session ends when this key or user is deleted or
   * disabled.
   */
  sourceKey: string
  /**
   * A fingerprint of the secret key or password that created the session. The session ends if that secret is replaced.
   */
  sourceMark?: string | undefined
  /**
   * Whose permissions the session has: the id of a role, or of a user who signed in with a password. It is '' if the
   * session has the permissions of the user who owns the access key `sourceKey`.
   */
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
  /** The session's own access key and secret, and its permissions. */
  caller: Caller
  endsMs: number
  /**
   * Set only for a console session in a browser. It is the hash of a second secret that each request must send besides
   * the cookie, so that a stolen cookie alone is useless (api/proof.ts).
   */
  binding?: string | undefined
}

export interface Directory {
  /**
   * Returns the session of a token, or null if the token is not valid for this key, or its user or role is gone.
   * @throws AnvilError MetadataUnavailable
   */
  session(accessKeyId: string, token: string): Promise<Session | null>
  /** Runs an operation of the IAM API. @throws IamError, AnvilError MetadataUnavailable */
  iam(action: string, parameters: ReadonlyMap<string, string>, caller: IamCaller): Promise<IamResult>
  /**
   * Runs several IAM operations in one transaction. Each has its own permission check and entry in the audit log. If
   * `work` throws, nothing is changed. `work` must wait for nothing but its steps, because it locks the account.
   * @throws AnvilError MetadataUnavailable, SlowDown, and what `work` throws
   */
  iamSteps<T>(caller: IamCaller, work: (step: IamStep) => Promise<T>): Promise<T>
  /** Adds an entry to the audit log. @throws AnvilError MetadataUnavailable */
  audit(entry: AuditEntry): Promise<void>
  /** Records that an access key was used, for GetAccessKeyLastUsed. */
  used(caller: Caller, service: string): void
  /** Looks up an access key. Returns null if it does not exist. @throws AnvilError MetadataUnavailable */
  caller(accessKeyId: string): Promise<Caller | null>
  /** Looks up a bucket. Returns null if it does not exist. Names are unique in the whole deployment. */
  bucket(name: string): Promise<Bucket | null>
  /** `cachedCaller` and `cachedBucket` read only the cache. If they return undefined, call `caller` or `bucket`. */
  cachedCaller(accessKeyId: string): Caller | undefined
  cachedBucket(name: string): Bucket | undefined
  /** Looks up a bucket by its id, for background work. It bypasses the cache. */
  bucketWithId(id: BucketId): Promise<Bucket | null>
  /** Lists the buckets of a tenant, sorted by name. */
  listBuckets(
    tenantId: TenantId,
    options?: { prefix?: string; after?: string; limit?: number },
  ): Promise<ListedBucket[]>
  /** Lists the buckets of a region that have this kind of configuration. It bypasses the cache. */
  configuredBuckets(region: string, kind: ConfigurationName): Promise<ConfiguredBucket[]>
  /** Buckets of a region that have a quota, or whose tenant has a quota. */
  limitedBuckets(region: string): Promise<LimitedBuckets>
  /** Saves the measured sizes of buckets. `held` reads them for the quota checks. */
  noteBucketSizes(measured: MeasuredSizes): Promise<void>
  /** Returns the sizes that are compared with the quotas of this bucket. It bypasses the cache. */
  held(bucket: Pick<Bucket, 'id' | 'tenantId' | 'region'>): Promise<MeasuredBucket>
  /** Creates a bucket. @throws AnvilError BucketAlreadyOwnedByYou, BucketAlreadyExists */
  createBucket(input: NewBucket): Promise<Bucket>
  /** Removes the row of an emptied bucket (the last step of DeleteBucket). No error if it is gone. */
  removeBucket(id: BucketId): Promise<void>
  /**
   * Sets one kind of configuration, or removes it if `document` is null. If `document` is a function, it gets the
   * current bucket, which is locked meanwhile, and returns the document.
   * @throws AnvilError NoSuchBucket, InvalidConfiguration, AccessDenied, and what the function throws
   */
  configureBucket(
    id: BucketId,
    kind: ConfigurationName,
    document: string | null | ((present: Bucket) => string | null),
  ): Promise<void>
}

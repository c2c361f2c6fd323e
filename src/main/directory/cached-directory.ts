/** The directory of a node: the contract over the global database, cached. */
import type { ClientBase, ClientConfig } from 'pg'
import { AnvilError } from '../../shared/errors.ts'
import { MAX_CACHED_NAMES } from '../../shared/limits.ts'
import { hasBucketNameForm, isAccessKeyId } from '../../shared/s3/names.ts'
import type { Logger } from '../../shared/logger.ts'
import type { Keyring } from '../secrets/keyring.ts'
import { selectApps } from './apps.ts'
import { insertAudit } from './audit-log.ts'
import { BucketLoader } from './bucket-loader.ts'
import { configureBucket, deleteBucket, insertBucket, selectBuckets } from './buckets.ts'
import { noteBucketMove, selectBucketMoves, setBucketDatabase } from './bucket-moves.ts'
import { createCache } from './cache.ts'
import { followChanges, type Change } from './change-feed.ts'
import type { App, Bucket, BucketOrders, Directory } from './contract.ts'
import { openGlobalPool } from './global-pool.ts'
import { Guesses } from './guesses.ts'
import { runIam } from './iam/index.ts'
import { rolesTrusting, type TrustingRole } from './iam/roles.ts'
import { Turns } from './iam/turns.ts'
import { createWebIdentities, type VerifyWebIdentity, type WebIdentity } from './iam/web-identity.ts'
import { followKeyUses } from './key-uses.ts'
import { type PasswordOutcome, type PasswordSignIn, signInWithPassword } from './passwords.ts'
import { openSessions } from './sessions.ts'
import { gatherLookups, type FoundRows } from './lookups.ts'
import { noteBucketSizes, selectHeld, selectLimitedBuckets } from './quotas.ts'
import { noteDatabaseSize, selectDatabases, type ListedDatabase } from './regional-databases.ts'
import { attemptsInDatabase } from './wrong-attempts.ts'

export interface DirectoryOptions {
  /** The global database. */
  database: ClientConfig
  keyring: Keyring
  /** METADATA_CACHE_TTL_SECS. */
  cacheTtlMs: number
  logger: Logger
  /** Of this node, as clients know it. @default us-east-1 */
  region?: string
  /** ANVIL_OIDC_ISSUERS. @default none */
  oidcIssuers?: readonly string[]
  /** Called with each change that this node has made or was the first to see. It must tell the other nodes. */
  onOwnChange?: (change: Change) => void
  /** Called when a region has got a further database, or may have. */
  onDatabase?: () => void
  /** How long a call waits for a database that is away. @default METADATA_WAIT_MS */
  waitMs?: number
  /** The time until the database is asked for changes again. @default 2 s */
  pollPauseMs?: () => number
  /** How often the last uses of access keys are written. @default a minute */
  usesEveryMs?: number
}

export interface CachedDirectory extends Directory, BucketOrders {
  /** Limits how often somebody may guess a password. */
  guesses: Guesses
  /**
   * Checks a password for the console. Call it only in `guesses.attempt`.
   * @throws IamError PasswordPolicyViolation for a new password, TooManyAttempts, AnvilError MetadataUnavailable,
   *   SlowDown
   */
  signIn(who: PasswordSignIn, tryCode: (userId: string) => Promise<void>): Promise<PasswordOutcome>
  /** Verifies a token of an OpenID Connect provider, and returns its content. @throws IamError */
  webIdentity: VerifyWebIdentity
  /** @param account its name or its twelve digits; '' for all accounts */
  rolesTrusting(identity: WebIdentity, account: string): AsyncIterable<TrustingRole>
  /** Runs a change by an operator (admin-*.ts), and tells the other nodes at once. */
  administer<T>(work: (client: ClientBase, keyring: Keyring) => Promise<T>): Promise<T>
  /** Runs a query for an operator. */
  inquire<T>(work: (client: ClientBase) => Promise<T>): Promise<T>
  /** Those of a region that has more than one. Not from the cache. */
  databases(region: string): Promise<ListedDatabase[]>
  /** New buckets go to the smallest database. */
  noteDatabaseSize(region: string, number: number, bytes: number): Promise<void>
  /** Forgets what is cached of it: another node said that it changed, or a bucket's id turned out to be gone. */
  invalidate(change: Change): void
  /** Looks now for what was changed elsewhere. Answers what was changed in the last seconds. */
  refresh(): Promise<Change[]>
  health(): { state: 'ok' | 'away'; reason: string }
  close(): Promise<void>
}

/**
 * A compiled policy takes up to 70 times the memory of its text. A bucket without one takes about a kilobyte, as 256
 * bytes of other documents do.
 */
const weightOf = ({ configuration: { policy }, documentBytes = 0 }: Bucket): number =>
  1 + Math.ceil((policy?.document.length ?? 0) / 32) + Math.floor(documentBytes / 256)

const weightOfApp = ({ policies = [], boundary = '' }: App): number =>
  1 + Math.ceil(policies.reduce((sum, { length }) => sum + length, boundary.length) / 32)

const MAX_TOLD_CHANGES = 50
/** Sent instead of very many changes. The other nodes then ask the database for the changes. */
const MANY: Change = { kind: 'app', key: '' }
/** Changes beyond this number may be sent to the other nodes twice, which does no harm. */
const MAX_HEARD_CHANGES = 10_000

/** What is missing may be made on another node at any time. */
const ABSENT_TTL_MS = 500

export async function openDirectory(options: DirectoryOptions): Promise<CachedDirectory> {
  const {
    database,
    keyring,
    cacheTtlMs,
    logger,
    region = 'us-east-1',
    oidcIssuers = [],
    onOwnChange = () => {},
    onDatabase = () => {},
    waitMs,
    pollPauseMs,
    usesEveryMs,
  } = options
  const pool = openGlobalPool(database, { logger, waitMs })
  const shared = {
    isAway: (error: unknown) => AnvilError.is(error, 'MetadataUnavailable'),
    ttlMs: cacheTtlMs,
    absentTtlMs: Math.min(ABSENT_TTL_MS, cacheTtlMs),
    maxEntries: MAX_CACHED_NAMES,
    groupOf: ({ tenantId }: App | Bucket) => tenantId,
  }
  const loader = <V>(select: (client: ClientBase, names: string[]) => Promise<FoundRows<V | Promise<V | null>>>) => {
    const known = gatherLookups<V>((names, sinceMs) => pool.read((client) => select(client, names), { sinceMs }))
    const others = gatherLookups<V>((names, sinceMs) =>
      pool.read((client) => select(client, names), { sinceMs, lane: 'unknown names' }),
    )
    return (name: string, isKnown: boolean): Promise<V | null> => (isKnown ? known : others)(name)
  }
  const apps = createCache<App>({
    ...shared,
    load: loader<App>((client, clientIds) => selectApps(client, keyring, clientIds)),
    weightOf: weightOfApp,
  })
  const bucketLoader = new BucketLoader(pool)
  const buckets = createCache<Bucket>({
    ...shared,
    load: loader<Bucket>((client, names) => bucketLoader.named(client, names)),
    weightOf,
  })

  const invalidate = ({ kind, key }: Change): void => (kind === 'app' ? apps : buckets).invalidate(key)
  const onGap = (): void => {
    apps.expireAll()
    buckets.expireAll()
    onDatabase()
  }
  /**
   * Changes that this node has made or heard of since the last poll, and how often. The next poll finds the same
   * changes. They must not be sent to the other nodes again.
   */
  const heard = new Map<string, number>()
  const nameOf = ({ kind, key }: Change): string => `${kind} ${key}`
  let isAsked = false
  const hear = (change: Change): void => {
    if (change.key === MANY.key) {
      isAsked = true
      return void feed.now()
    }
    invalidate(change)
    const name = nameOf(change)
    if (heard.size < MAX_HEARD_CHANGES) heard.set(name, (heard.get(name) ?? 0) + 1)
  }
  const bucketChanged = (name: string): void => {
    hear({ kind: 'bucket', key: name })
    onOwnChange({ kind: 'bucket', key: name })
  }
  const onPolled = (changes: readonly Change[], more: boolean): void => {
    const news = new Map<string, Change>()
    for (const change of changes) {
      const name = nameOf(change)
      const times = heard.get(name) ?? 0
      if (times > 0) heard.set(name, times - 1)
      else news.set(name, change)
    }
    if (isAsked) isAsked = false
    else if (more || news.size > MAX_TOLD_CHANGES) onOwnChange(MANY)
    else for (const change of news.values()) onOwnChange(change)
    // This node may have received its own messages. They must not hide later changes.
    heard.clear()
  }
  const feed = await followChanges({
    pool,
    logger,
    pauseMs: pollPauseMs,
    onChange: invalidate,
    onDatabase,
    onGap,
    onPolled,
  })

  const verifyWebIdentity = createWebIdentities(oidcIssuers)
  const guesses = new Guesses(attemptsInDatabase(pool))
  const turns = new Turns()
  const uses = followKeyUses({ pool, logger, region, everyMs: usesEveryMs })
  const readInBackground = <T>(work: (client: ClientBase) => Promise<T>): Promise<T> =>
    pool.read(work, { lane: 'background' })
  /** One change of IAM may concern many keys. The database knows these keys, so poll it now. */
  const identitiesChanged = async (): Promise<void> => void (await feed.now())

  return {
    iam: (action, parameters, caller) =>
      runIam(
        { pool, keyring, guesses, turns, issuers: oidcIssuers, verify: verifyWebIdentity, changed: identitiesChanged },
        action,
        parameters,
        caller,
      ),
    audit: (entry) => pool.write((client) => insertAudit(client, entry)),
    used: uses.note,
    session: openSessions({ keyring, find: (key) => apps.get(key) }),
    app: (accessKeyId) => (isAccessKeyId(accessKeyId) ? apps.get(accessKeyId) : Promise.resolve(null)),
    bucket: (name) => (hasBucketNameForm(name) ? buckets.get(name) : Promise.resolve(null)),
    bucketWithId: (id) => bucketLoader.withId(id),
    listBuckets: (tenantId, range) => pool.read((client) => selectBuckets(client, tenantId, range)),
    configuredBuckets: (region, kind) => bucketLoader.configured(region, kind),
    limitedBuckets: (of) => readInBackground((client) => selectLimitedBuckets(client, of)),
    noteBucketSizes: (measured) => pool.write((client) => noteBucketSizes(client, measured)),
    held: (bucket) => pool.read((client) => selectHeld(client, bucket)),
    async createBucket(input) {
      const bucket = await pool.write((client) => insertBucket(client, input))
      bucketChanged(bucket.name)
      return bucket
    },
    async removeBucket(id) {
      const name = await pool.write((client) => deleteBucket(client, id))
      if (name !== null) bucketChanged(name)
    },
    async configureBucket(id, kind, document) {
      bucketChanged(
        await pool.write((client) =>
          configureBucket(client, id, kind, typeof document === 'function' ? document : () => document),
        ),
      )
    },
    guesses,
    async signIn(who, tryCode) {
      const outcome = await signInWithPassword(pool, keyring, who, tryCode)
      // The password may have changed.
      if (who.newPassword !== undefined) await identitiesChanged()
      return outcome
    },
    webIdentity: verifyWebIdentity,
    rolesTrusting: (identity, account) => rolesTrusting(pool, identity, account),
    inquire: (work) => pool.read(work),
    async administer(work) {
      const result = await pool.write((client) => work(client, keyring))
      await identitiesChanged()
      return result
    },
    databases: (region) => readInBackground((client) => selectDatabases(client, region)),
    noteDatabaseSize: (region, number, bytes) =>
      pool.write((client) => noteDatabaseSize(client, region, number, bytes)),
    bucketMoves: (region) => readInBackground((client) => selectBucketMoves(client, region)),
    noteBucketMove: (id, state) => pool.write((client) => noteBucketMove(client, id, state)),
    async setBucketDatabase(id, number) {
      const name = await pool.write((client) => setBucketDatabase(client, id, number))
      if (name !== null) bucketChanged(name)
    },
    invalidate: hear,
    refresh: () => feed.now(),
    health: () => pool.health(),
    async close() {
      await feed.stop()
      await uses.stop()
      await pool.close()
    },
  }
}

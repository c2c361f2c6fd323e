/** The caches of callers and buckets, and how they are loaded and kept up to date. */
import type { ClientBase } from 'pg'
import { AnvilError } from '../../shared/errors.ts'
import { MAX_CACHED_NAMES } from '../../shared/limits.ts'
import type { Logger } from '../../shared/logger.ts'
import type { Keyring } from '../secrets/keyring.ts'
import { Announcements, isRestore, MANY, RESTORED } from './announcements.ts'
import { selectCallers } from './apps.ts'
import { BucketLoader } from './bucket-loader.ts'
import { createCache, type Cache } from './cache.ts'
import { followChanges, type Change, type ChangeFeed } from './change-feed.ts'
import type { Caller, Bucket } from './contract.ts'
import type { GlobalPool } from './global-pool.ts'
import { gatherLookups, type FoundRows } from './lookups.ts'

/** How long the absence of a name is cached. It is short, because another node may create the name at any time. */
const ABSENT_TTL_MS = 500

export interface Caches {
  callers: Cache<Caller>
  buckets: Cache<Bucket>
  bucketLoader: BucketLoader
}

export function createCaches(pool: GlobalPool, keyring: Keyring, cacheTtlMs: number): Caches {
  const shared = {
    isAway: (error: unknown) => AnvilError.is(error, 'MetadataUnavailable'),
    ttlMs: cacheTtlMs,
    absentTtlMs: Math.min(ABSENT_TTL_MS, cacheTtlMs),
    maxEntries: MAX_CACHED_NAMES,
    groupOf: ({ tenantId }: Caller | Bucket) => tenantId,
  }
  const loader = <V>(select: (client: ClientBase, names: string[]) => Promise<FoundRows<V | Promise<V | null>>>) => {
    const known = gatherLookups<V>((names, sinceMs) => pool.read((client) => select(client, names), { sinceMs }))
    const others = gatherLookups<V>((names, sinceMs) =>
      pool.read((client) => select(client, names), { sinceMs, lane: 'unknown names' }),
    )
    return (name: string, isKnown: boolean): Promise<V | null> => (isKnown ? known : others)(name)
  }
  const callers = createCache<Caller>({
    ...shared,
    load: loader<Caller>((client, clientIds) => selectCallers(client, keyring, clientIds)),
    weightOf: weightOfCaller,
  })
  const bucketLoader = new BucketLoader(pool)
  const buckets = createCache<Bucket>({
    ...shared,
    load: loader<Bucket>((client, names) => bucketLoader.named(client, names)),
    weightOf,
  })
  return { callers, buckets, bucketLoader }
}

export interface RefreshOptions {
  pool: GlobalPool
  logger: Logger
  /**
   * Called when this node has changed a bucket or an access key, or has found such a change in the database that no
   * other node has reported. The callback must tell the other nodes, so that they invalidate their caches.
   */
  onOwnChange?: (change: Change) => void
  /** Called when a database may have been added to a region, or an encryption key to the deployment. */
  onDatabase?: () => void
  /** The time until the database is asked for changes again. @default 2 s */
  pollPauseMs?: () => number
}

export interface Refresher {
  feed: ChangeFeed
  /** Call this when another node reports a change. It invalidates the cache entry. */
  hear(change: Change): void
  /** Call this when this node has changed a bucket. It invalidates the cache entry and tells the other nodes. */
  bucketChanged(name: string): void
}

/** Keeps the caches up to date: invalidates changed entries, and tells the other nodes (rule `lost-events`). */
export async function keepFresh(
  { callers, buckets }: Caches,
  { pool, logger, onOwnChange = () => {}, onDatabase = () => {}, pollPauseMs }: RefreshOptions,
): Promise<Refresher> {
  const invalidate = ({ kind, key }: Change): void => (kind === 'app' ? callers : buckets).invalidate(key)
  const expireAll = (): void => {
    callers.expireAll()
    buckets.expireAll()
    onDatabase()
  }
  const announcements = new Announcements()
  const feed = await followChanges({
    pool,
    logger,
    pauseMs: pollPauseMs,
    onChange(change) {
      invalidate(change)
      announcements.found(change)
    },
    onDatabase(number) {
      onDatabase()
      announcements.found({ ...MANY, number })
    },
    onGap(head, isRestored) {
      expireAll()
      announcements.found({ ...(isRestored ? RESTORED : MANY), number: head })
    },
    onPolled: () => announcements.take().forEach((change) => onOwnChange(change)),
  })
  // The first poll always reports a gap. That gap needs no announcement, because nothing is cached yet.
  announcements.take()
  const hear = (change: Change): void => {
    announcements.heard(change)
    if (isRestore(change)) expireAll()
    // All threads of all nodes poll at this moment. They do not announce what they find yet, to avoid a flood.
    if (change.key === MANY.key) void feed.catchUp()
    else invalidate(change)
  }
  const bucketChanged = (key: string): void => {
    invalidate({ kind: 'bucket', key })
    onOwnChange({ kind: 'bucket', key })
  }
  return { feed, hear, bucketChanged }
}

/**
 * Estimates the memory of a cached bucket, in units of about one kilobyte. A bucket without configuration is one unit.
 * Every 256 bytes of its configuration documents add a unit. Every 32 bytes of its policy add another, because a
 * compiled policy takes up to 70 times more memory than its text. Each bucket has its own copy of its tenant's KMS keys.
 */
const weightOf = ({ configuration: { policy }, documentBytes = 0, kmsKeys }: Bucket): number =>
  1 + Math.ceil((policy?.document.length ?? 0) / 32) + Math.floor(documentBytes / 256) + kmsKeys.length

const weightOfCaller = ({ policies = [], boundary = '', grants }: Caller): number =>
  1 + grants.length + Math.ceil(policies.reduce((sum, { length }) => sum + length, boundary.length) / 32)

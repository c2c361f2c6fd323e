/**
 * The regional metadata: what Postgres knows of the objects of one region, and of the shards that hold them. It owns
 * the regional database. It knows nothing of HTTP and never touches the bytes on the drives.
 *
 * Data model (migrations/regional):
 * - `objects` has the live object of each key. Up to 4 KiB, the bytes are in the row. Otherwise the row names a blob,
 *   or the upload whose `parts` it is made of. `object_versions` has the older versions and the delete markers.
 * - `blobs` has a row for everything that lies on drives, with its placement group and the number of its references.
 *   Without any, the blob is in `gc_queue`. `manifests` counts the references to the parts of an upload in the same
 *   way.
 * - `placement_groups` says which drives hold which shards. `placement_group_sizes`, `deleted_groups` and
 *   `share_reports` belong to it.
 * - `bucket_state` is the row that every commit locks. `bucket_usage` and `usage_changes` count what a bucket holds,
 *   `events` has what happened to its objects.
 * - `uploads`, `completed_uploads`, `renames`; `nodes`, `drives`, `data_moves`, `leases`, `journal`; `repair_queue`,
 *   `condemned`, `checks`; `commit_batches`, the outcomes of commits.
 *
 * Operations: contract.ts, an interface for each family of tables. Puts and deletes of single objects are committed in
 * batches (group-commit.ts; programs.ts has the SQL). Everything that decides between two statements is a transaction
 * (transaction.ts). Reads of single objects share queries (reader.ts).
 *
 * Rules, besides those of docs/internals/durability.md, which names their tests:
 * - A write is answered when its outcome is known, also if the connection was lost (faults.test.ts).
 * - Of conditional writes of one key, those win whose condition holds when the row is locked (objects.test.ts).
 * - A blob has as many references as its row says, or it is garbage (counting.test.ts).
 * - A bucket holds as many objects and bytes as `usage` says (counting.test.ts).
 * - Every commit in a bucket that somebody listens to has its event. For one key, events come in the order of the
 *   commits (events.test.ts).
 * - A listing is in the order of the keys' UTF-8 bytes, however it is cut into pages (listing.test.ts).
 * - A row that Postgres refuses, or whose key is locked, fails or waits alone (objects.test.ts, many-parts.test.ts).
 * - An export has every table, or the table is left out on purpose (transfer.test.ts).
 *
 * Mind:
 * - Locks are taken in one order, or writers wait for each other: upload, bucket, placement groups, keys, blobs; within
 *   each by id.
 * - A statement sees only what was committed before it began. What a lock protects is read in a statement after the one
 *   that locked.
 * - A column of the object row is defined in object-row.ts, a new table needs a line in transfer/tables.ts.
 * - All statements run with plans for index lookups (session.ts). One that must read a whole table belongs to the
 *   background.
 */
import { randomUUID } from 'node:crypto'
import type { ClientConfig } from 'pg'
import type { BucketId } from '../../shared/ids.ts'
import { METADATA_WAIT_MS } from '../../shared/limits.ts'
import type { Logger } from '../../shared/logger.ts'
import { randomPauseMs } from '../../shared/random-pause.ts'
import { Appends } from './objects/appends.ts'
import { Blobs } from './storage/blobs.ts'
import { BucketMoves } from './region/bucket-moves.ts'
import { Buckets } from './objects/buckets.ts'
import { Checks } from './storage/checks.ts'
import { Condemned } from './storage/condemned.ts'
import type { ObjectMetadata } from './contract.ts'
import { Copies } from './objects/copies.ts'
import { DataMoves } from './storage/data-moves.ts'
import { DeletedGroups } from './storage/deleted-groups.ts'
import { Drives } from './region/drives.ts'
import { Events } from './features/events.ts'
import { GarbageQueue } from './storage/garbage.ts'
import { GroupCommit } from './commit/group-commit.ts'
import { Identity } from './region/identity.ts'
import { Ledger } from './commit/ledger.ts'
import { Leases } from './region/leases.ts'
import { Imports } from './features/imports.ts'
import { Inventories } from './features/inventories.ts'
import { Journals } from './region/journal.ts'
import { Lifecycle } from './features/lifecycle.ts'
import { Listing } from './objects/listing.ts'
import { Manifests } from './objects/manifests.ts'
import { Nodes } from './region/nodes.ts'
import { ObjectParts } from './objects/object-parts.ts'
import { HEAD, headOf, objectOf, WHOLE } from './commit/object-row.ts'
import { Objects } from './objects/objects.ts'
import { PlacementGroups } from './storage/placement-groups.ts'
import { Pool, type PoolOptions } from '../postgres/pool.ts'
import { WRITER_SETUP } from './commit/programs.ts'
import { Reader, readerSetup } from './objects/reader.ts'
import { divideConnections } from './region/purposes.ts'
import { Renames } from './objects/renames.ts'
import { Repairs } from './storage/repairs.ts'
import { PartitionReports } from './region/partition-reports.ts'
import { counts, Health } from './region/status.ts'
import { Transactions } from './commit/transaction.ts'
import { Uploads } from './objects/uploads.ts'
import { foldUsage } from './commit/usage.ts'
import { Versions } from './objects/versions.ts'
import { WorkState } from './region/work-state.ts'

export interface MetadataOptions {
  /** A URL, or pg's settings. The database has been migrated. */
  connection: string | ClientConfig
  logger: Logger
  /** How long a request waits for Postgres. @default METADATA_WAIT_MS */
  waitMs?: number
  /** A connection whose answer takes longer counts as lost; statements are stopped a little earlier. @default 5000 */
  answerTimeoutMs?: number
  /** Most connections, for all purposes together. @default as many as they can use */
  connections?: number
  /** For threads that only serve requests: no connections for background work and the lease. @default false */
  requestsOnly?: boolean
  /** How many batches of the writer may run at once. @default 2, or fewer if `connections` is small */
  writers?: number
  /** A connection that has been idle for this long is closed. @default 30 s */
  idleMs?: number
  /** Reads of a node whose lease ended longer ago hold no garbage back. @default one hour */
  deadNodeGraceMs?: number
  /** How long a removal waits for standbys to catch up, before it is put off. @default 5 s */
  standbyWaitMs?: number
  /** How often `tidy` runs by itself; 0: never. @default 10 s */
  tidyEveryMs?: number
  /** How many nodes use the database. @default 1 */
  nodes?: () => number
  /** Told of each batch of the writer: its rows, and how long it took until its outcome was known. */
  onBatch?: (rows: number, durationMs: number) => void
}

const HEADS = { name: 'head', selection: HEAD, of: headOf }
const BODIES = { name: 'get', selection: WHOLE, of: objectOf }

const BACKGROUND_TIMEOUT_MS = 60_000
/** Background work of an idle node is short. It shares one connection. */
const BACKGROUND_PATIENCE_MS = 2000
/** A statement that reads all rows of a bucket. */
const WHOLE_TABLE_TIMEOUT_MS = 4 * 3_600_000
/** Completing and aborting uploads. */
const LONG_TIMEOUT_MS = 30_000
/** How long judging waits for transactions older than a condemnation. */
const HORIZON_WAIT_MS = 30_000
/** One node tidies for the whole region while it renews this lease. */
const TIDY_LEASE_MS = 60_000
/** All other nodes together ask for the lease at most this often, on average. */
const TIDY_ASKS_PER_SECOND = 1
/** How long a committed batch of a writer that is gone stays in the ledger. */
const LEDGER_KEPT_MS = 24 * 3_600_000

/** Connects, and fails when the server can never do (too old, not UTF-8) or does not answer in time. */
export async function openObjectMetadata(options: MetadataOptions): Promise<ObjectMetadata> {
  const metadata = objectMetadata(options)
  try {
    await metadata.connect()
  } catch (error) {
    await metadata.close()
    throw error
  }
  return metadata
}

/** Connects when something is asked. */
export function objectMetadata(options: MetadataOptions): ObjectMetadata & { connect(): Promise<void> } {
  const {
    logger,
    waitMs = METADATA_WAIT_MS,
    answerTimeoutMs = 5000,
    tidyEveryMs = 10_000,
    requestsOnly = false,
  } = options
  const sizes = divideConnections(options.connections ?? Infinity, requestsOnly)
  const writers = options.writers ?? sizes.write
  const config = typeof options.connection === 'string' ? { connectionString: options.connection } : options.connection
  const health = new Health(logger)
  const moved = new Map<BucketId, symbol>()
  const common: PoolOptions = {
    config,
    logger,
    waitMs,
    answerTimeoutMs,
    statementTimeoutMs: Math.round(answerTimeoutMs * 0.9),
    lockTimeoutMs: Math.round(answerTimeoutMs * 0.6),
    connectTimeoutMs: answerTimeoutMs,
    pipeline: false,
    setup: '',
    size: sizes.requests,
    idleMs: options.idleMs ?? 30_000,
    onConnect: health.noteConnect,
    onAnswer: health.noteAnswer,
    onMoved: (bucketIds) => bucketIds.forEach((bucketId) => moved.set(bucketId, Symbol())),
  }
  const pool = new Pool(common)
  const readPool = new Pool({ ...common, size: sizes.read, setup: readerSetup([HEADS, BODIES]) })
  const writePool = new Pool({ ...common, size: writers, setup: WRITER_SETUP })
  const uploadPool = new Pool({
    ...common,
    size: sizes.uploads,
    answerTimeoutMs: LONG_TIMEOUT_MS,
    statementTimeoutMs: LONG_TIMEOUT_MS * 0.9,
  })
  const background = requestsOnly
    ? pool
    : new Pool({
        ...common,
        size: sizes.background,
        patienceMs: BACKGROUND_PATIENCE_MS,
        answerTimeoutMs: BACKGROUND_TIMEOUT_MS,
        statementTimeoutMs: BACKGROUND_TIMEOUT_MS * 0.9,
      })
  /** For checks. Its connection is open only while it is used. */
  const wholeTables = requestsOnly
    ? pool
    : new Pool({
        ...common,
        size: 1,
        answerTimeoutMs: WHOLE_TABLE_TIMEOUT_MS,
        statementTimeoutMs: WHOLE_TABLE_TIMEOUT_MS * 0.9,
        setup: 'SET enable_seqscan = on; SET enable_hashjoin = on; SET enable_mergejoin = on',
      })
  const leasePool = requestsOnly ? pool : new Pool({ ...common, size: sizes.lease })
  const pools = new Set([pool, readPool, writePool, uploadPool, background, wholeTables, leasePool])

  const ledger = new Ledger(pool)
  const transactions = new Transactions(pool, ledger)
  const backgroundTransactions = new Transactions(background, ledger)
  const forRequests = { pool, transactions }
  const forBackground = { pool: background, transactions: backgroundTransactions }
  const identity = new Identity(background, logger, options.standbyWaitMs ?? 5000)
  const heads = new Reader(readPool, sizes.read, HEADS)
  const bodies = new Reader(readPool, sizes.read, BODIES)
  const groups = new PlacementGroups(forRequests, forBackground, logger)
  const deletedGroups = new DeletedGroups(background, backgroundTransactions)
  const commits = new GroupCommit({
    pool: writePool,
    ledger,
    logger,
    waitMs,
    lanes: writers,
    onBatch: options.onBatch ?? (() => {}),
    onCommitted: (pgId, bytes) => groups.addBytes(pgId, bytes),
    holds: async ({ bucketId, key, record }) => {
      if (record?.body.kind !== 'blob' || !(await versions.hasContent(bucketId, key, record.body.blob.blobId)))
        return false
      // The commit that wrote it may not have reached the standby: one that comes after it tells (rule
      // `unknown-outcome`).
      await transactions.run(async () => {})
      return true
    },
  })
  const versions = new Versions(forRequests)
  const objects = new Objects(commits, pool)
  const copies = new Copies(transactions, objects)
  const renames = new Renames(forRequests, forBackground)
  const listing = new Listing(pool)
  const longTransactions = new Transactions(uploadPool, ledger)
  const uploads = new Uploads(forRequests, longTransactions, forBackground, groups)
  const appends = new Appends(longTransactions, groups)
  const parts = new ObjectParts(readPool)
  const buckets = new Buckets(forRequests, forBackground)
  const blobs = new Blobs(forRequests, forBackground, groups)
  const nodes = new Nodes(leasePool)
  const drives = new Drives(leasePool, background, backgroundTransactions)
  const dataMoves = new DataMoves(leasePool)
  const leases = new Leases(leasePool)
  const events = new Events(forBackground, leases)
  const lifecycle = new Lifecycle(background)
  const inventories = new Inventories(background)
  const imports = new Imports(pool, forBackground, objects)
  const journal = new Journals(background)
  const garbage = new GarbageQueue(background, backgroundTransactions, identity, {
    deadNodeGraceMs: options.deadNodeGraceMs ?? 3_600_000,
    onForgotten: (pgId, bytes) => groups.addBytes(pgId, -bytes),
  })
  const manifests = new Manifests(background, backgroundTransactions, garbage)
  const repairs = new Repairs(background, backgroundTransactions)
  const condemned = new Condemned(background, backgroundTransactions, identity, logger, HORIZON_WAIT_MS)
  const checks = new Checks(background, backgroundTransactions, wholeTables)
  const partitionReports = new PartitionReports(background)
  const workState = new WorkState(leasePool)
  const bucketMoves = new BucketMoves(forBackground, groups)

  const tidyOwn = async (): Promise<void> => {
    await groups.flushBytes()
    await ledger.tidy()
  }
  const tidyForAll = async (): Promise<void> => {
    await ledger.tidyForAll(background, LEDGER_KEPT_MS)
    await foldUsage(background)
    await groups.tidy()
    await partitionReports.tidy()
    await uploads.tidyAnswers()
    await renames.tidy()
    await manifests.tidy()
    await imports.tidy()
    await leases.tidy()
  }
  const tidy = async (): Promise<void> => {
    await tidyOwn()
    if (!requestsOnly) await tidyForAll()
  }
  const holder = randomUUID()
  let othersTidyUntilMs = -Infinity
  const tidyInTurn = async (): Promise<void> => {
    await tidyOwn()
    if (requestsOnly || performance.now() < othersTidyUntilMs) return
    if (await leases.take('tidying', holder, TIDY_LEASE_MS)) await tidyForAll()
    else
      othersTidyUntilMs =
        performance.now() +
        randomPauseMs({ nodes: options.nodes?.() ?? 1, perSecond: TIDY_ASKS_PER_SECOND, leastMs: TIDY_LEASE_MS })
  }
  let tidying: Promise<void> | null = null
  const timer =
    tidyEveryMs === 0
      ? null
      : setInterval(() => {
          tidying ??= tidyInTurn()
            .catch((error: unknown) => logger.warn({ err: error }, 'tidying the metadata failed, it runs again later'))
            .finally(() => (tidying = null))
        }, tidyEveryMs)
  timer?.unref()

  return {
    connect: async () => pool.release(await pool.acquire()),
    objects: {
      get: (bucketId, key) => bodies.get(bucketId, key),
      head: (bucketId, key) => heads.get(bucketId, key),
      getMany: (bucketId, keys) => bodies.getMany(bucketId, keys),
      put: (record, condition, missing, event, origin) => objects.put(record, condition, missing, event, origin),
      replicate: (name, record, missing, origin) => objects.replicate(name, record, missing, origin),
      putReference: (record, condition, origin) => copies.putReference(record, condition, origin),
      copyOntoItself: (request) => copies.copyOntoItself(request),
      delete: (bucketId, key, condition, version, origin) => objects.delete(bucketId, key, condition, version, origin),
      deleteMany: (bucketId, keys, origin) => objects.deleteMany(bucketId, keys, origin),
      rename: (request) => renames.rename(request),
      append: (request) => appends.append(request),
      expire: (bucketId, row) => objects.expire(bucketId, row),
      list: (request) => listing.list(request),
    },
    versions,
    uploads,
    parts,
    buckets,
    events,
    blobs,
    groups,
    deletedGroups,
    nodes,
    drives,
    dataMoves,
    leases,
    lifecycle,
    inventories,
    imports,
    journal,
    manifests,
    garbage,
    repairs,
    condemned,
    checks,
    workState,
    partitionReports,
    bucketMoves,
    moved,
    database: identity,

    tidy,
    counts: () => counts(background),
    health: health.health,
    waiting: () => pool.waiting,
    async close() {
      if (timer !== null) clearInterval(timer)
      await commits.close()
      await tidying
      if (health.health().state === 'ok') await groups.flushBytes()
      await Promise.all([...pools].map((each) => each.close()))
    },
  }
}

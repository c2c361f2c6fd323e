/**
 * Opens the regional database: creates the connection pools, and the classes that access its tables. README.md has the
 * overview.
 */
import type { BucketId } from '../../shared/ids.ts'
import { Transitions } from './objects/transitions.ts'
import { Appends } from './objects/appends.ts'
import { Classes } from './storage/classes.ts'
import { Blobs } from './storage/blobs.ts'
import { BucketMoves } from './region/bucket-moves.ts'
import { Buckets } from './objects/buckets.ts'
import { Checks } from './storage/checks.ts'
import { Completions } from './objects/completions.ts'
import { Condemned } from './storage/condemned.ts'
import type { ObjectMetadata, ObjectTable } from './contract.ts'
import { Copies } from './objects/copies.ts'
import { CopyPolicy } from './commit/copy-policy.ts'
import { DataMoves } from './storage/data-moves.ts'
import { DeletedGroups } from './storage/deleted-groups.ts'
import { Drives } from './region/drives.ts'
import { Events } from './features/events.ts'
import { ExportHolds } from './storage/export-holds.ts'
import { GarbageQueue } from './storage/garbage.ts'
import { StoredSpace } from './storage/space.ts'
import { GroupCommit, type GroupCommitOptions } from './commit/group-commit.ts'
import { HealthQueries } from './region/health.ts'
import { Identity } from './region/identity.ts'
import { Ledger } from './commit/ledger.ts'
import { Leases } from './region/leases.ts'
import { Imports } from './features/imports.ts'
import { Inventories } from './features/inventories.ts'
import { Invitations } from './region/invitations.ts'
import { Journals } from './region/journal.ts'
import { Lifecycle } from './features/lifecycle.ts'
import { Listing } from './objects/listing.ts'
import { createLookups } from './objects/lookups.ts'
import { Manifests } from './objects/manifests.ts'
import { Nodes } from './region/nodes.ts'
import { ObjectParts } from './objects/object-parts.ts'
import { Objects } from './objects/objects.ts'
import { PlacementGroups } from './storage/placement-groups.ts'
import { Renames } from './objects/renames.ts'
import { forgetRemovedReplicas } from './objects/removed-replicas.ts'
import { Repairs } from './storage/repairs.ts'
import { PartitionReports } from './region/partition-reports.ts'
import { regionalStamps } from './region/restores.ts'
import { counts } from './region/status.ts'
import { Submitter } from './commit/submitter.ts'
import { Transactions, type Lane } from './commit/transaction.ts'
import { Uploads } from './objects/uploads.ts'
import { foldUsage } from './commit/usage.ts'
import { Verdicts } from './region/verdicts.ts'
import { Versions } from './objects/versions.ts'
import { WorkState } from './region/work-state.ts'
import type { MetadataOptions } from './options.ts'
import { createPools, LONG_TIMEOUT_MS, type Pools } from './pools.ts'
import { startTidying, type TidySteps } from './tidying.ts'

export type { MetadataOptions } from './options.ts'

/**
 * Before the shards of a blob without a row (an orphan) are removed, all transactions that could still commit the blob
 * must end. This is the longest wait for them.
 */
const HORIZON_WAIT_MS = 30_000
/** How long `commit_batches` keeps the row of a committed batch whose writer is gone. */
const LEDGER_KEPT_MS = 24 * 3_600_000
/**
 * A batch of writes is aborted if Postgres has waited this long for the rest of its data. The node that sent it has
 * given up by then: its own timeout is half as long.
 */
const STALLED_BATCH_MS = 10_000
const DEAD_NODE_GRACE_MS = 3_600_000

/**
 * Connects to the regional database, and returns its tables. Fails if the server is unsuitable (too old, not UTF-8) or
 * does not answer in time.
 */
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

/** Like `openObjectMetadata`, but does not connect until the database is first used. */
export function objectMetadata(options: MetadataOptions): ObjectMetadata & { connect(): Promise<void> } {
  const pools = createPools(options)
  const ledger = new Ledger(pools.requests)
  const forRequests = { pool: pools.requests, transactions: new Transactions(pools.requests, ledger) }
  const forBackground = { pool: pools.background, transactions: new Transactions(pools.background, ledger) }
  const groups = new PlacementGroups(forRequests, forBackground, options.logger)
  const components: Components = { options, pools, ledger, forRequests, forBackground, groups }

  const { commits, writer, renames, ...ofObjects } = objectTables(components)
  const ofRegion = regionTables(components)
  const ofStorage = storageTables(components, ofRegion.database)
  const imports = new Imports(pools.requests, forBackground, writer)

  const steps: TidySteps = {
    async own() {
      await groups.flushBytes()
      await ledger.tidy()
    },
    async forAll() {
      await ledger.endStalledBatches(pools.background, STALLED_BATCH_MS)
      await ledger.tidyForAll(pools.background, LEDGER_KEPT_MS)
      await foldUsage(pools.background)
      await groups.tidy()
      await ofRegion.partitionReports.tidy()
      await ofObjects.uploads.tidyAnswers()
      await renames.tidy()
      await forgetRemovedReplicas(pools.background)
      await ofStorage.manifests.tidy()
      await imports.tidy()
      await ofRegion.leases.tidy()
    },
  }
  const tidying = startTidying(steps, ofRegion.leases, options)

  return {
    ...ofObjects,
    ...ofRegion,
    ...ofStorage,
    groups,
    classes: new Classes(pools.requests, pools.background),
    imports,
    transitions: new Transitions(forBackground.transactions, groups),
    events: new Events(forBackground, ofRegion.leases),
    lifecycle: new Lifecycle(pools.background),
    inventories: new Inventories(pools.background),
    moved: pools.moved,

    connect: async () => pools.requests.release(await pools.requests.acquire()),
    tidy: () => tidying.now(),
    counts: () => counts(pools.background),
    health: pools.health.health,
    waiting: () => pools.requests.waiting,
    async close() {
      tidying.stop()
      await Promise.all(commits.map((each) => each.close()))
      await tidying.ended()
      if (pools.health.health().state === 'ok') await groups.flushBytes()
      await pools.close()
    },
  }
}

/** The shared dependencies from which the table classes are constructed. */
interface Components {
  options: MetadataOptions
  pools: Pools
  ledger: Ledger
  forRequests: Lane
  forBackground: Lane
  groups: PlacementGroups
}

function objectTables({ options, pools, ledger, forRequests, forBackground, groups }: Components) {
  const ofWrites: GroupCommitOptions = {
    pool: pools.write,
    ledger,
    copyPolicy: new CopyPolicy(options.copy),
    logger: options.logger,
    waitMs: pools.write.waitMs,
    lanes: pools.writers,
    onBatch: options.onBatch ?? (() => {}),
    onCommitted: (pgId, bytes) => groups.addBytes(pgId, bytes),
    holds: async ({ bucketId, key, record }) => {
      if (record?.body.kind !== 'blob' || !(await versions.hasContent(bucketId, key, record.body.blob.blobId)))
        return false
      // An earlier commit wrote this blob, but may not have reached the standby yet. Commit an empty transaction: once
      // that is replicated, the earlier commit is too (rule `unknown-outcome`).
      await forRequests.transactions.run(async () => {})
      return true
    },
  }
  const commits = new GroupCommit(ofWrites)
  // To complete an upload with many parts takes seconds. So those batches have their own connections, and more time.
  const longCommits = new GroupCommit({
    ...ofWrites,
    pool: pools.uploads,
    lanes: pools.completers,
    waitMs: LONG_TIMEOUT_MS,
  })
  const versioned = new Set<BucketId>()
  const submitter = new Submitter(commits, versioned)
  const lookups = createLookups(pools.read, pools.readers)
  const versions: Versions = new Versions(forRequests, submitter)
  const writer = new Objects(submitter, pools.requests)
  const renames = new Renames(forRequests, forBackground)
  const listing = new Listing(pools.requests)
  const longTransactions = new Transactions(pools.uploads, ledger)
  const copies = new Copies({ submitter, revisions: lookups.revisions, transactions: longTransactions, ledger })
  const appends = new Appends(longTransactions, groups)
  const objects: ObjectTable = {
    get: lookups.object,
    head: (bucketId, key) => lookups.heads.get(bucketId, key),
    getMany: (bucketId, keys) => Promise.all(keys.map((key) => lookups.object(bucketId, key))),
    put: (record, condition, missing, event, origin) => writer.put(record, condition, missing, event, origin),
    replicate: (name, record, missing, origin) => writer.replicate(name, record, missing, origin),
    putReference: (record, condition, origin) => copies.putReference(record, condition, origin),
    copyOntoItself: (request) => copies.copyOntoItself(request),
    delete: (bucketId, key, condition, version, origin) => writer.delete(bucketId, key, condition, version, origin),
    deleteMany: (bucketId, keys, origin) => writer.deleteMany(bucketId, keys, origin),
    rename: (request) => renames.rename(request),
    append: (request) => appends.append(request),
    expire: (bucketId, row) => writer.expire(bucketId, row),
    list: (request) => listing.list(request),
  }
  return {
    commits: [commits, longCommits],
    writer,
    renames,
    objects,
    versions,
    uploads: new Uploads({
      pool: pools.requests,
      commits,
      lookup: lookups.uploads,
      completions: new Completions(
        { pool: pools.uploads, transactions: longTransactions },
        new Submitter(longCommits, versioned),
        lookups.uploads,
      ),
      longTransactions,
      background: forBackground,
    }),
    parts: new ObjectParts(pools.read),
    buckets: new Buckets(forRequests, forBackground),
  }
}

function regionTables({ options, pools: { background, lease }, forBackground, groups }: Components) {
  return {
    database: new Identity(background, options.logger, options.standbyWaitMs ?? 5000),
    verdicts: new Verdicts(background),
    stamps: regionalStamps(lease),
    nodes: new Nodes(lease, options.deadNodeGraceMs ?? DEAD_NODE_GRACE_MS),
    drives: new Drives(lease, background, forBackground.transactions),
    leases: new Leases(lease),
    journal: new Journals(background),
    invitations: new Invitations(background),
    partitionReports: new PartitionReports(background),
    healthTable: new HealthQueries(lease, background),
    workState: new WorkState(lease),
    bucketMoves: new BucketMoves(forBackground, groups),
  }
}

function storageTables({ options, pools, forRequests, forBackground, groups }: Components, identity: Identity) {
  const { pool, transactions } = forBackground
  const garbage = new GarbageQueue(pool, transactions, identity, {
    deadNodeGraceMs: options.deadNodeGraceMs ?? DEAD_NODE_GRACE_MS,
    onForgotten: (pgId, bytes) => groups.addBytes(pgId, -bytes),
  })
  return {
    garbage,
    blobs: new Blobs(forRequests, forBackground, groups),
    deletedGroups: new DeletedGroups(pool, transactions),
    dataMoves: new DataMoves(pools.lease),
    manifests: new Manifests(pool, transactions, garbage),
    repairs: new Repairs(pool, transactions),
    condemned: new Condemned(pool, transactions, identity, options.logger, HORIZON_WAIT_MS),
    exportHolds: new ExportHolds(pool),
    space: new StoredSpace(pool),
    checks: new Checks(pool, transactions, pools.wholeTables),
  }
}

/**
 * How often the nodes of a quiet region ask the databases, in simulated time: the rate stays small with a thousand
 * nodes.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import { LocalDrives } from '../../src/main/cluster/drives/local-drives.ts'
import { RegisteredNodes } from '../../src/main/cluster/membership/registered-nodes.ts'
import { Seeds } from '../../src/main/cluster/membership/seeds.ts'
import { Redundancy } from '../../src/main/health/group-risks.ts'
import { RegionWatch } from '../../src/main/cluster/region-watch.ts'
import { BackgroundWork, type BackgroundTask } from '../../src/main/tasks/background.ts'
import { bucketImports, type BucketImportOptions } from '../../src/main/features/imports/task.ts'
import { orphanCollection, type OrphanOptions } from '../../src/main/maintenance/collection/orphans.ts'
import { waitingNotifications } from '../../src/main/features/notifications/waiting.ts'
import { shardRepair } from '../../src/main/maintenance/repair/repair.ts'
import { replication, type ReplicationOptions } from '../../src/main/features/replication/task.ts'
import type { ObjectMetadata } from '../../src/main/metadata/contract.ts'
import { NodeLease } from '../../src/main/node/lease.ts'
import type { PlacementGroups } from '../../src/main/placement/groups.ts'
import type { DeploymentId, NodeId } from '../../src/shared/ids.ts'
import type { Native } from '../../src/shared/native.ts'

/** Idle nodes ask for some things every five minutes only. */
const SECONDS = 300
const STEP_MS = 1000
const logger = { debug() {}, info() {}, warn() {}, error() {} }

/** How many statements a second a thousand nodes may send, by their purpose. */
const MOST = {
  leases: 51,
  looks: 18,
  notifications: 11,
  repairs: 1,
  redundancy: 22,
  addresses: 1.5,
  orphans: 4,
  removals: 4,
  drives: 4,
  /** Only these statements go to the global database. */
  buckets: 22,
}
type Kind = keyof typeof MOST

/** The clocks of this process follow the simulated time, too. */
function simulateTime(t: TestContext): void {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'], now: 1e12 })
  t.mock.method(performance, 'now', () => Date.now())
  t.mock.method(process.hrtime, 'bigint', () => BigInt(Date.now()) * 1_000_000n)
}

function orphans(more: Partial<OrphanOptions>): BackgroundTask {
  const native = { listShards: () => Promise.resolve({ shards: [], cursor: null }) }
  return orphanCollection({
    native,
    drives: () => ['drive'],
    reachable: () => ['drive'],
    minAgeMs: 0,
    processId: '',
    groups: {},
    ...more,
  } as unknown as OrphanOptions)
}

/** Statements a second, by their kind. */
async function statements(t: TestContext, count: number): Promise<Record<Kind, number>> {
  simulateTime(t)
  // Each lease flushes a file there.
  const stateDir = mkdtempSync('/dev/shm/anvil-database-work-')
  const counts = Object.fromEntries(Object.keys(MOST).map((kind) => [kind, 0])) as Record<Kind, number>
  const counting =
    <Result>(kind: Kind, result: Result) =>
    (): Promise<Result> => (counts[kind]++, Promise.resolve(result))
  const metadata = {
    workState: { look: counting('looks', { waits: false, drives: count, mark: '' }) },
    events: { waiting: counting('notifications', new Map()) },
    repairs: { list: counting('repairs', []) },
    nodes: {
      register: () => Promise.resolve(true),
      takeOverLease: () => Promise.resolve(),
      renewLease: counting('leases', true),
      releaseLease: () => Promise.resolve(),
      registrations: counting('removals', { registered: [], removed: [] }),
    },
    drives: {
      list: () => Promise.resolve([]),
      outOfUse: counting('drives', { drained: [], lost: [], kinds: new Map() }),
    },
  } as unknown as ObjectMetadata
  const ofRedundancy = {
    groups: { ofPartition: counting('redundancy', []) },
    blobs: metadata.blobs,
    partitionReports: { exchange: counting('redundancy', []) },
  }
  const ofOrphans = {
    groups: { getMany: () => Promise.resolve(new Map()) },
    leases: { take: counting('orphans', false) },
  } as unknown as ObjectMetadata
  const guard = { database: counting('orphans', {}) } as unknown as OrphanOptions['guard']
  const directory = { configuredBuckets: counting('buckets', []) }
  const nodes = Array.from({ length: count }, (_, i) => `node ${String(i).padStart(4, '0')}` as NodeId)
  const parts: { stop(): unknown }[] = []
  for (const self of nodes) {
    const watch = new RegionWatch({
      databases: () => [metadata],
      self,
      nodes: () => nodes,
      drives: () => count,
      tell: () => {},
      logger,
      settledMs: 0,
    })
    const work = new BackgroundWork(logger, () => count, watch)
    work.start(waitingNotifications({ metadata, directory, region: '', targets: [], limit: 1, logger }))
    work.start(shardRepair({ metadata, native: {} as Native, groups: {} as PlacementGroups, logger, drives: () => [] }))
    work.start(orphans({ metadata: ofOrphans, guard, nodes: () => count }))
    work.start(replication({ directory, region: '', logger } as unknown as ReplicationOptions))
    work.start(bucketImports({ directory, region: '', logger } as unknown as BucketImportOptions))
    const lease = new NodeLease({
      metadata,
      stateDir,
      logger,
      processId: self,
      node: { nodeId: self, addrs: [], grpcAddr: '', zone: '', version: '' },
      report: () => Promise.resolve({ oldestReadMs: null, inUse: new Set() }),
      wanted: () => new Set(),
      nodes: () => count,
      quiet: () => watch.quiet,
      onLost: assert.fail,
    })
    await lease.start()
    const seeds = new Seeds({
      nodeId: self,
      bootstrapAddrs: [],
      resolved: () => {},
      found: () => {},
      others: () => count - 1,
      knownNodes: counting('addresses', []),
      logger,
    })
    seeds.start()
    const drives = new LocalDrives({
      native: { driveStats: () => [] } as unknown as Native,
      metadata,
      logger,
      stateDir,
      paths: [],
      deploymentId: '' as DeploymentId,
      nodeId: self,
      news: watch,
    })
    await drives.start()
    const redundancy = new Redundancy({
      metadata: ofRedundancy,
      readable: () => [],
      self,
      nodes: () => nodes,
      partition: () => ({ from: 0, to: 1 }),
      logger,
    })
    redundancy.start()
    parts.push(watch, work, lease, seeds, drives, redundancy, new RegisteredNodes({ metadata, logger, news: watch }))
  }
  const run = async (seconds: number): Promise<void> => {
    for (let ms = 0; ms < seconds * 1000; ms += STEP_MS) {
      t.mock.timers.tick(STEP_MS)
      await new Promise(setImmediate)
    }
  }
  await run(120) // until all tasks rest
  const before = { ...counts }
  await run(SECONDS)
  const perSecond = Object.fromEntries(
    Object.entries(counts).map(([kind, now]) => [kind, (now - before[kind as Kind]) / SECONDS]),
  ) as Record<Kind, number>
  await Promise.all(parts.map((part) => part.stop()))
  t.mock.timers.reset()
  t.mock.restoreAll()
  rmSync(stateDir, { recursive: true })
  return perSecond
}

test('a thousand nodes of a quiet region ask the databases little more than a hundred times a second', async (t) => {
  for (const count of [10, 1000]) {
    const found = await statements(t, count)
    t.diagnostic(
      `${count} nodes, statements a second: ${Object.entries(found)
        .map(([kind, rate]) => `${kind} ${rate.toFixed(2)}`)
        .join(', ')}`,
    )
    // Each node asks for changes once a minute, in case it has missed a message.
    assert.ok(found.looks > 0.9 && found.looks < 1.1 + count / 60)
    for (const [kind, rate] of Object.entries(found)) assert.ok(rate <= MOST[kind as Kind], `${kind}: ${rate}`)
    for (const kind of ['redundancy', 'addresses', 'orphans'] as const)
      assert.ok(found[kind] > 0, `nobody looks for ${kind}`)
  }
})

test('looking up all shards takes ten connections to the database at most, however many nodes do it', () => {
  for (const count of [1, 10, 100, 1000])
    assert.ok(count / (1 + orphans({ nodes: () => count }).rest!) <= 10, `${count} nodes`)
})

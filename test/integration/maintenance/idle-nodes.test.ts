/** Nodes that have nothing to do leave the database alone, and begin at once when there is work. */
import { after, before, test } from 'node:test'
import { RegionWatch } from '../../../src/main/cluster/region-watch.ts'
import { BackgroundWork } from '../../../src/main/tasks/background.ts'
import { shardRepair } from '../../../src/main/maintenance/repair/repair.ts'
import type { PlacementGroups } from '../../../src/main/placement/groups.ts'
import { newBlobId, type NodeId } from '../../../src/shared/ids.ts'
import type { Native } from '../../../src/shared/native.ts'
import { metadataWith, silent, startMetadata, type TestMetadata } from '../../support/metadata.ts'
import { until } from '../../support/until.ts'

const NODES = Array.from({ length: 3 }, (_, i) => `node ${i}` as NodeId)

let rig: TestMetadata
before(async () => (rig = await startMetadata()))
after(() => rig.stop())

test('nodes of a quiet region do not read the repair queue, and all do once it has an entry', async (t) => {
  const { id: pgId } = await rig.group()
  const looks = { work: 0, queue: new Map(NODES.map((node) => [node, 0])) }
  const watches = new Map<NodeId, RegionWatch>()
  for (const self of NODES) {
    const metadata = metadataWith(rig.metadata, {
      workState: { look: () => (looks.work++, rig.metadata.workState.look()) },
      repairs: {
        list: (...page) => (looks.queue.set(self, looks.queue.get(self)! + 1), rig.metadata.repairs.list(...page)),
      },
    })
    const watch = new RegionWatch({
      self,
      nodes: () => NODES,
      databases: () => [metadata],
      drives: () => 0,
      logger: silent,
      everyMs: 20,
      settledMs: 100,
      tell: (state) => watches.forEach((other, node) => node !== self && other.hear(state)),
    })
    watches.set(self, watch)
    const work = new BackgroundWork(silent, () => NODES.length, watch)
    // No node repairs the entry, so the test needs neither the addon nor the groups.
    work.start({
      ...shardRepair({
        native: {} as Native,
        groups: {} as PlacementGroups,
        metadata,
        logger: silent,
        drives: () => [],
        partition: () => ({ from: 0, to: 0 }),
      }),
      idleMs: 50,
    })
    t.after(async () => {
      watch.stop()
      await work.stop()
    })
  }
  const read = (): number => [...looks.queue.values()].reduce((sum, one) => sum + one)
  // Each task ends one more round after the region has become quiet.
  let last = { read: -1, work: 0 }
  await until('the nodes rest', () => {
    if (looks.work < last.work + 20) return false
    const rests = read() === last.read
    last = { read: read(), work: looks.work }
    return rests
  })
  const rested = new Map(looks.queue)
  await rig.metadata.repairs.report([
    { bucketId: await rig.bucket(), blobId: newBlobId(), pgId, index: 0, reason: 'crc' },
  ])
  await until('every node has read the queue', () => NODES.every((node) => looks.queue.get(node)! > rested.get(node)!))
})

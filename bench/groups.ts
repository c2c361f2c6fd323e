/**
 * Measures what the placement groups of a large cluster cost one node and the database. The code and Postgres are real.
 * The hosts and their full drives are only rows.
 *
 *   node scripts/node24.mjs bench/groups.ts              1,000 hosts with 16 drives of 16 TiB
 *   node scripts/node24.mjs bench/groups.ts --hosts 60
 */
import { parseArgs } from 'node:util'
import type { BackgroundTask } from '../src/main/tasks/background.ts'
import { fullGroupBytes } from '../src/main/placement/slots.ts'
import { DRIVE_BYTES, LargeRegion, nodeOf } from '../test/support/large-region.ts'
import { startMetadata } from '../test/support/metadata.ts'
import { aligned } from './report.ts'

const [K, M] = [4, 2]
const DRIVES_PER_HOST = 16

const hosts = Number(parseArgs({ options: { hosts: { type: 'string', default: '1000' } } }).values.hosts)
const drives = hosts * DRIVES_PER_HOST
const fullBytes = fullGroupBytes(
  Array.from({ length: drives }, () => ({ driveId: '', nodeId: '', zone: '', totalBytes: DRIVE_BYTES })),
)
const count = Math.round((drives * DRIVE_BYTES) / (fullBytes / K) / (K + M))
const round = (task: BackgroundTask): Promise<boolean> =>
  task.round({ now: '', counters: {} }, new AbortController().signal)

const rig = await startMetadata()
try {
  const region = new LargeRegion(rig, DRIVES_PER_HOST)
  await region.join(hosts)
  await region.fill(count, Math.floor(fullBytes))
  const { groups } = rig.metadata
  const work = region.work(nodeOf(0), rig.metadata)
  const rows = [[`${drives} drives, ${count} groups`, 'time', 'groups']]
  const measure = async (name: string, step: () => Promise<number | undefined>): Promise<void> => {
    const beganMs = performance.now()
    const found = await step()
    rows.push([name, `${Math.round(performance.now() - beganMs)} ms`, String(found ?? '')])
  }
  const [{ driveId }] = (await rig.metadata.drives.list()) as unknown as [{ driveId: never }]
  await measure('a node reads its partition', async () => (await groups.ofPartition(work.share())).length)
  await measure('it looks again', async () => (await groups.ofPartition(work.share())).length)
  await measure('it reads the groups of a drive', async () => (await groups.onDrives([driveId])).length)
  await measure('for comparison: it reads all groups', async () => (await groups.list()).length)
  await measure('Postgres adds up the bytes of all drives', async () => void (await groups.bytesOnDrives()))
  await region.join(1)
  await measure('a host joins: a rebalancing begins, and its first moves are planned', async () => {
    await round(work.rebalancing(0.2))
    return (await groups.moving()).length
  })
  const lost = await region.lose(nodeOf(1))
  await measure(
    'a host is lost: the status counts its groups',
    async () => (await groups.belowFull({ k: K, m: M }, lost)).groups,
  )
  await measure('a node checks the risk of its partition', async () => void (await work.risk()))
  await measure('a node measures the repair of its partition', async () => void (await round(work.repairProgress())))
  process.stdout.write(`${aligned(rows)}\n`)
} finally {
  await rig.stop()
}

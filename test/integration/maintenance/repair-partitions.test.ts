/** However many nodes repair, the database reads each entry of the repair queue once in a pass of all of them. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { isMine, ownPartition } from '../../../src/main/tasks/partitions.ts'
import type { RepairEntry } from '../../../src/main/metadata/contract.ts'
import type { NodeId } from '../../../src/shared/ids.ts'
import { startMetadata, type TestMetadata } from '../../support/metadata.ts'
import { until } from '../../support/until.ts'

const GROUPS = 2000
const ENTRIES = 20_000
const PAGE = 200

let rig: TestMetadata
before(async () => {
  rig = await startMetadata()
  await rig.sql(
    `INSERT INTO repair_queue (bucket_id, pg_id, reported_ms, blob_id, shard_index, reason)
     SELECT 1, 1 + i % ${GROUPS}, 0, gen_random_uuid(), 0, 0 FROM generate_series(1, ${ENTRIES}) AS i`,
  )
  await rig.sql('ANALYZE repair_queue')
})
after(() => rig.stop())

/** Rows of the queue that Postgres has read since its start. A connection reports them when it ends. */
async function rowsRead(): Promise<number> {
  const [row] = await rig.sql<[string]>(
    `SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE relname = 'repair_queue'`,
  )
  return Number(row![0])
}

for (const count of [1, 4, 40]) {
  test(`${count} nodes together read the queue once`, async () => {
    const nodes = Array.from({ length: count }, (_, i) => `node ${i}` as NodeId)
    const metadata = await rig.another()
    const readBefore = await rowsRead()
    const seen = new Set<number>()
    for (const self of nodes) {
      const cluster = { self, nodes: () => nodes }
      let page: RepairEntry[] = []
      do {
        page = await metadata.repairs.list(PAGE, page.at(-1) ?? null, ownPartition(cluster))
        for (const { entryId, pgId } of page) {
          assert.ok(isMine(cluster, pgId), `group ${pgId} is work of ${self}`)
          seen.add(entryId)
        }
      } while (page.length === PAGE)
    }
    assert.equal(seen.size, ENTRIES)
    await metadata.close()
    let read = 0
    await until('Postgres has counted the rows', async () => (read = (await rowsRead()) - readBefore) >= ENTRIES)
    assert.ok(read < ENTRIES * 1.1, `Postgres read ${read} rows`)
  })
}

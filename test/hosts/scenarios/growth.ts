/** One host with data grows to four by tokens, and the first host leaves in the end. No request fails or is refused. */
import assert from 'node:assert/strict'
import { blockWith } from '../../support/console/pages.ts'
import { until } from '../../support/until.ts'
import { anvil } from '../anvil-node.ts'
import { ClientLoad } from '../client-load.ts'
import { StoredObjects } from '../objects.ts'
import { follow } from '../reader.ts'
import { Site, statusOf } from '../site.ts'
import type { Scenario } from '../steps.ts'
import type { Runtime } from './runtime.ts'

const SOME = 50

export const growth = (runtime: Runtime): Scenario => ({
  title: `Growth: one host with data becomes four, by tokens (${runtime.name})`,
  async play(stage) {
    const { step, note } = stage
    const site = await Site.made(stage, runtime)
    const objects = new StoredObjects('before')
    const load = new ClientLoad('growth', 100)
    const goesOn = async (): Promise<void> => {
      const before = load.acknowledged
      await until(`${SOME} more objects are written`, () => load.acknowledged > before + SOME, { timeoutMs: 120_000 })
      assert.deepEqual([load.failures, load.refused], [[], 0], await site.logs())
    }
    const first = await step('one host has data, and clients work', async () => {
      const node = await site.startAlone()
      await objects.makeBucket(node)
      await objects.put(node, 'alone')
      load.use(node)
      await load.start()
      await goesOn()
      return node
    })
    for (const host of site.hosts.slice(1))
      await step(`${host.address} joins with one command`, async () => {
        load.use(await site.join(host))
        await goesOn()
      })
    await step('the status says that two hosts may be lost', () => site.untilMayLose(2))
    note(await anvil(first, 'cluster', 'status'))
    const second = site.nodes[1]!
    await step('the database is handed to the second host', async () => {
      const { code, stdout, stderr } = await follow(second, blockWith('docs/operate/cluster.md', 'hand-over'))
      assert.equal(code, 0, stderr)
      note(stdout)
      site.withDatabase = second
      await goesOn()
    })
    await step('the first host is drained and removed', async () => {
      const { nodeId } = await statusOf(first)
      assert.match(await anvil(second, 'admin', 'drain', 'node', nodeId), /may be removed/)
      await load.release(first)
      assert.equal(await first.stop(), 0)
      await anvil(second, 'admin', 'node', 'remove', nodeId)
      await site.wipe(first)
      await goesOn()
      await site.untilMayLose(1)
    })
    await step('everything that was acknowledged is there', async () => {
      await load.stopAndCheck()
      for (const node of site.nodes) await objects.check(node)
    })
    note(`the slowest request took ${(load.slowestMs / 1000).toFixed(1)} s`)
  },
})

/** The old host of the database was off during a restore. It starts before its link to the other host works. */
import assert from 'node:assert/strict'
import { blockWith } from '../../support/console/pages.ts'
import { until } from '../../support/until.ts'
import { anvil, untilReady } from '../anvil-node.ts'
import { cut, heal } from '../partition.ts'
import { follow } from '../reader.ts'
import { Site, statusOf } from '../site.ts'
import type { Scenario } from '../steps.ts'
import type { Runtime } from './runtime.ts'

const PATIENCE = { timeoutMs: 60_000, everyMs: 500 }

export const lateLink = (runtime: Runtime): Scenario => ({
  title: `A late link: the old host of the database has missed a restore (${runtime.name})`,
  async play(stage) {
    const { step } = stage
    const site = await Site.made(stage, runtime)
    const a = await step('the first host runs', () => site.startAlone())
    const b = await step('the second host joins', () => site.join(site.hosts[1]!))
    const sides = [[a.host], [b.host]] as const
    const untilMayFail = (hosts: number): Promise<unknown> =>
      until(
        `${hosts} hosts may be lost`,
        async () => (await statusOf(a)).metadata!.regional!.hostsMayFail === hosts,
        PATIENCE,
      )
    await step('the link fails, and the first host goes on alone', async () => {
      await untilMayFail(1)
      await cut(sides)
      await until('it is alone', async () =>
        /one host only|this host's drives/.test(await anvil(a, 'cluster', 'status')),
      )
    })
    await step('it is off, and the second host restores', async () => {
      await site.powerOff(a)
      const { code, stderr } = await follow(b, blockWith('docs/operate/losses.md', 'restore --missing'))
      assert.equal(code, 0, stderr)
      await anvil(b, 'admin', 'tenant', 'create', '--name', 'after-the-restore')
    })
    await step('the first host starts with its old database', async () => {
      await site.powerOn(a)
      await untilReady(a)
    })
    await step('the link works again, and the first host follows', async () => {
      await heal(sides)
      const follows = async (): Promise<boolean> =>
        /after-the-restore/.test((await a.anvil('admin', 'tenant', 'list')).stdout)
      await until('it uses the restored database', follows, { ...PATIENCE, detail: () => site.logs() })
    })
  },
})

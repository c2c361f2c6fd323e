/**
 * A cluster under load is upgraded, node by node, from the checkout that ANVIL_UPGRADE_FROM names. Old and new nodes
 * serve each other's objects meanwhile, and an old one can still be started again. No request fails.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { VERSION } from '../../../src/main/node/version.ts'
import { until } from '../../support/until.ts'
import { type AnvilNode, anvil, logTail, startNode } from '../anvil-node.ts'
import { ClientLoad } from '../client-load.ts'
import { firstNode, furtherNode, startDatabases } from '../deployment.ts'
import { hostA, joinHost } from '../network.ts'
import type { Scenario } from '../steps.ts'
import type { Runtime } from './runtime.ts'

const PATIENCE_MS = 120_000
const SOME = 100

const versionOf = (checkout: string): string =>
  (JSON.parse(readFileSync(path.join(checkout, 'package.json'), 'utf8')) as { version: string }).version

export const upgrade = (runtime: Runtime): Scenario => ({
  title: `An upgrade: four nodes under load, one after the other (${runtime.name})`,
  lacks: () =>
    process.env['ANVIL_UPGRADE_FROM'] === undefined
      ? 'an earlier version: ANVIL_UPGRADE_FROM names the folder of its checkout'
      : null,
  async play(stage) {
    const { step, note, after, owner } = stage
    const checkout = process.env['ANVIL_UPGRADE_FROM']
    const databases = await step('host A runs both databases', startDatabases)
    after(() => databases.stop())
    const a = hostA(owner)
    const nodes = [runtime.node(stage, { ...firstNode(a), checkout })]
    for (let number = 2; number <= 4; number++) {
      const host = await joinHost(owner, number)
      after(() => host.namespace.remove())
      nodes.push(runtime.node(stage, { ...furtherNode(host, number, a), checkout }))
    }
    await step('four nodes of the earlier version form a cluster', async () => {
      for (const node of nodes) await startNode(node)
    })
    const load = new ClientLoad('upgrade')
    for (const node of nodes) load.use(node)
    await load.start()
    const goesOn = async (): Promise<void> => {
      const before = load.acknowledged
      await until(`${SOME} more objects are written`, () => load.acknowledged > before + SOME, {
        timeoutMs: PATIENCE_MS,
        detail: () => JSON.stringify(load.failures),
      })
      if (load.failures.length > 0)
        throw new Error(`${JSON.stringify(load.failures)}\n${(await Promise.all(nodes.map(logTail))).join('\n')}`)
    }
    const restart = async (node: AnvilNode): Promise<void> => {
      await load.release(node)
      assert.equal(await node.stop(), 0, await logTail(node))
      await startNode(node)
      load.use(node)
      await goesOn()
    }
    await step('clients write and read through all of them', goesOn)
    for (const [i, node] of nodes.entries()) {
      await step(`${node.name} is upgraded`, async () => {
        node.settings.checkout = undefined
        if (i === 0) await anvil(node, 'admin', 'migrate')
        await restart(node)
      })
      if (i === 0 && versionOf(checkout!) !== VERSION) {
        await step('the status names the nodes that are behind', async () => {
          assert.match(
            await anvil(node, 'cluster', 'status'),
            new RegExp(`^3 of 4 nodes run an older version than ${VERSION}:`, 'm'),
          )
        })
      }
      if (i === 0)
        await step('a node of the earlier version starts again with the new schema', () => restart(nodes[1]!))
    }
    note(await anvil(nodes[0]!, 'cluster', 'status'))
    await step('everything that was acknowledged is there', () => load.stopAndCheck())
  },
})

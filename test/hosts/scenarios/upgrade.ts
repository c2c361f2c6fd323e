/**
 * A cluster under load is upgraded, node by node, from the checkout that ANVIL_UPGRADE_FROM names. Old and new nodes
 * serve each other's objects meanwhile, and an old one can still be started again. No request fails.
 */
import assert from 'node:assert/strict'
import { withClient } from '../../../src/main/postgres/connection.ts'
import { runSqlFiles } from '../../support/servers/compose-postgres.ts'
import { until } from '../../support/until.ts'
import { type AnvilNode, anvil, logTail, startNode } from '../anvil-node.ts'
import { ClientLoad } from '../client-load.ts'
import { run } from '../commands.ts'
import { startServers } from '../databases.ts'
import { firstNode, furtherNode, variables } from '../deployment.ts'
import { hostA, joinHost } from '../network.ts'
import type { Scenario, Stage } from '../steps.ts'
import type { Runtime } from './runtime.ts'

const PATIENCE_MS = 120_000
const BUILD_MS = 3_600_000
const SOME = 100

export const upgrade = (runtime: Runtime): Scenario => ({
  title: `An upgrade: four nodes under load, one after the other (${runtime.name})`,
  lacks: () =>
    process.env['ANVIL_UPGRADE_FROM'] === undefined
      ? 'an earlier version: ANVIL_UPGRADE_FROM names the folder of its checkout'
      : null,
  async prepare() {
    // The hosts cannot download anything. Containers get an image of that version instead.
    if (runtime.name !== 'containers')
      await run('npm', ['--prefix', process.env['ANVIL_UPGRADE_FROM']!, 'run', 'build'], { timeoutMs: BUILD_MS })
  },
  async play(stage) {
    const { step, note, after, owner } = stage
    const checkout = process.env['ANVIL_UPGRADE_FROM']
    const databases = await step('host A runs both databases, without a mirror', () =>
      startServers(variables, { scripts: ['role.sql'] }),
    )
    after(() => databases.stop())
    const a = hostA(owner)
    const nodes = [runtime.node(stage, { ...firstNode(a), checkout })]
    for (let number = 2; number <= 4; number++) {
      const host = await joinHost(owner, number)
      after(() => host.namespace.remove())
      nodes.push(runtime.node(stage, { ...furtherNode(host, number, a), checkout, volumes: ['/data', '/state'] }))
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
        if (i === 0) await migrate(stage, runtime, node)
        await restart(node)
      })
      if (i === 0) {
        await step('the status names the nodes that are behind', async () => {
          assert.match(await anvil(node, 'cluster', 'status'), /versions-differ: [^]*runs on 3 nodes/)
        })
      }
      if (i === 0)
        await step('a node of the earlier version starts again with the new schema', () => restart(nodes[1]!))
    }
    await step('the servers are as they were', async () => {
      const { rows } = await withClient(databases.regional.config, (client) =>
        client.query(
          `SELECT current_setting('synchronous_standby_names') AS names, count(*)::int4 AS slots FROM pg_replication_slots`,
        ),
      )
      assert.deepEqual(rows, [{ names: '', slots: 0 }])
    })
    await step('the operator allows the mirror', async () => {
      for (const { config } of [databases.global, databases.regional]) await runSqlFiles(config, ['mirror.sql'], '')
      await until(
        'it is there',
        async () => /both: mirrored on 4 hosts; any 2/.test(await anvil(nodes[0]!, 'cluster', 'status')),
        {
          timeoutMs: PATIENCE_MS,
          everyMs: 1000,
          detail: () => anvil(nodes[0]!, 'cluster', 'status'),
        },
      )
      await goesOn()
    })
    await step('each node restarts once more, now as a receiver', async () => {
      for (const node of nodes) await restart(node)
      assert.equal(load.refused, 0)
    })
    note(await anvil(nodes[0]!, 'cluster', 'status'))
    await step('everything that was acknowledged is there', () => load.stopAndCheck())
  },
})

/** A running container has the earlier version, so the command gets a container of its own. */
async function migrate(stage: Stage, runtime: Runtime, { settings }: AnvilNode): Promise<void> {
  const command = runtime.node(stage, { ...settings, name: 'migrate', args: ['admin', 'migrate'], volumes: [] })
  await command.launch()
  await until('the migration has ended', async () => !(await command.running()), { timeoutMs: PATIENCE_MS })
  assert.match(await command.log(), /regional database: applied .*0039_storage_classes/)
}

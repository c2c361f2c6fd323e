/** Follows docs/operate/automatic-failover.md under load. Then the host of the primary dies, and nobody does anything. */
import assert from 'node:assert/strict'
import { blockWith } from '../../support/console/pages.ts'
import { until } from '../../support/until.ts'
import { anvil, untilReady } from '../anvil-node.ts'
import { ClientLoad } from '../client-load.ts'
import { variables } from '../deployment.ts'
import { PatroniHost, patroniIsInstalled, untilPrimary } from '../patroni.ts'
import { follow } from '../reader.ts'
import { type SetUp, Site } from '../site.ts'
import type { Scenario } from '../steps.ts'
import type { Runtime } from './runtime.ts'

const PAUSE_MS = 60_000
const PATIENCE_MS = 240_000
const SOME = 50

export const wayToPatroni = (runtime: Runtime, setUp: SetUp): Scenario => ({
  title: `The way to automatic failover, ${setUp} (${runtime.name})`,
  lacks: () =>
    patroniIsInstalled()
      ? null
      : 'Patroni, etcd and Postgres 18: docs/internals/development.md has the command that installs them',
  async play(stage) {
    const { step, note } = stage
    const site = await Site.made(stage, runtime)
    const load = new ClientLoad('moved', 100)
    const goesOn = async (): Promise<void> => {
      const before = load.acknowledged
      await until(`${SOME} more objects are written`, () => load.acknowledged > before + SOME, {
        timeoutMs: PATIENCE_MS,
        detail: () => site.logs(),
      })
    }
    await step('four hosts run, and clients work', async () => {
      await site.start(setUp)
      await site.untilMayLose(1)
      for (const node of site.nodes) load.use(node)
      await load.start()
      await goesOn()
    })

    const hosts = site.hosts.slice(0, 3)
    const [HOST_A, HOST_B, HOST_C] = hosts.map(({ address }) => address) as [string, string, string]
    const port = { PATRONI_PORT: '6432' }
    const servers = hosts.map(
      (host) => new PatroniHost(host, { ...variables, ...port, HOST_A, HOST_B, HOST_C }, stage.folder),
    )
    const move = blockWith('docs/operate/automatic-failover.md', 'NEW_GLOBAL')
    const standIns = {
      '203.0.113.3': HOST_C,
      '203.0.113.2': HOST_B,
      '203.0.113.1': HOST_A,
      PASSWORD: variables['POSTGRES_PASSWORD_IN_URL']!,
    }
    const text = Object.entries(standIns).reduce((all, [there, here]) => all.replaceAll(there, here), move.text)
    const url = /REGIONAL_DATABASE_URL='(.*)'/.exec(text)![1]!
    await step('three of the hosts start Patroni beside their nodes', async () => {
      for (const server of servers) server.start()
      await untilPrimary(url, servers)
    })
    await step('one command moves the metadata, while all nodes run', async () => {
      const beganMs = performance.now()
      const { code, stdout, stderr } = await follow(site.nodes[1]!, move, standIns)
      assert.equal(code, 0, `${stderr}${await site.logs()}`)
      for (const node of site.nodes) await untilReady(node)
      await load.writeThroughEach()
      const tookMs = performance.now() - beganMs
      note(`${stdout}All nodes took writes ${(tookMs / 1000).toFixed(1)} s after the command began.`)
      assert.ok(tookMs < PAUSE_MS)
      await goesOn()
      // The nodes have closed their connections once.
      for (const { text: failure } of load.failures.splice(0))
        assert.match(failure, /ECONNRE|socket hang up|EPIPE|aborted/)
    })
    await step('no node waits for a confirmation', async () => {
      for (const node of site.nodes) assert.doesNotMatch(await anvil(node, 'admin', 'background'), /removal confirm/)
      await until(
        'the status names the standby',
        async () => /both: has a synchronous standby/.test(await anvil(site.nodes[3]!, 'cluster', 'status')),
        { timeoutMs: PATIENCE_MS, everyMs: 1000 },
      )
    })
    await step('the host of the primary dies, and another server takes over', async () => {
      const address = await untilPrimary(url, servers)
      const dead = site.nodes.find(({ host }) => host.address === address)!
      load.killed(dead)
      await site.powerOff(dead)
      await site.wipe(dead)
      await goesOn()
      assert.deepEqual(load.failures, [])
    })
    await step('the nodes prove that nothing was lost, and removal goes on', async () => {
      let events = ''
      await until(
        'an event says so',
        async () => /removal goes on/.test((events = await anvil(site.nodes[0]!, 'cluster', 'events'))),
        {
          timeoutMs: PATIENCE_MS,
          everyMs: 3000,
          detail: () => events,
        },
      )
      for (const node of site.nodes)
        await until(
          `${node.name} removes again`,
          async () => !/removal confirm/.test(await anvil(node, 'admin', 'background')),
          {
            timeoutMs: PATIENCE_MS,
            everyMs: 3000,
          },
        )
    })
    await step('everything that was acknowledged is there', () => load.stopAndCheck())
  },
})

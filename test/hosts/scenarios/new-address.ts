/** Hosts get new IP addresses while their nodes run. One of them runs the embedded Postgres. */
import assert from 'node:assert/strict'
import { until } from '../../support/until.ts'
import { anvil, type AnvilNode, startNode } from '../anvil-node.ts'
import { renumber } from '../network.ts'
import { StoredObjects } from '../objects.ts'
import { Site, statusOf } from '../site.ts'
import type { Scenario } from '../steps.ts'
import type { Runtime } from './runtime.ts'

const PATIENCE_MS = 60_000

export const newAddress = (runtime: Runtime): Scenario => ({
  title: `A new address: hosts are renumbered while they run (${runtime.name})`,
  async play(stage) {
    const { step } = stage
    const site = await Site.made(stage, runtime)
    const objects = new StoredObjects('addresses')
    const eventually = (what: string, condition: () => Promise<boolean>): Promise<unknown> =>
      until(what, condition, { timeoutMs: PATIENCE_MS, everyMs: 500, detail: () => site.logs() })
    /** With three hosts, the code is 1+2 only while a node can use the drives of both others. */
    const untilWhole = async (): Promise<void> => {
      for (const node of site.nodes)
        await eventually(`${node.name} uses all drives`, async () => {
          const { nodes, redundancy, metadata } = await statusOf(node)
          const isThere = ({ host }: AnvilNode): boolean =>
            nodes.some(
              ({ state, addrs, grpcAddr }) =>
                state === 'alive' && addrs.join() === multiaddr(host.address) && grpcAddr.includes(`${host.address}:`),
            )
          return site.nodes.every(isThere) && redundancy!.code === '1+2' && metadata!.regional!.state === 'ok'
        })
      for (const node of site.nodes)
        await eventually(`${node.name} takes an object`, () => objects.offer(node, `${objects.count}`, 200_000))
      for (const node of site.nodes) await objects.check(node)
    }
    const move = async (node: AnvilNode, number: number): Promise<void> => {
      await renumber(node.host, number)
      await untilWhole()
      const { address } = node.host
      const row = `SELECT FROM nodes WHERE addrs = '{${multiaddr(address)}}' AND grpc_addr LIKE '%//${address}:%'`
      await eventually('the database has the address', async () => (await site.withDatabase.countRows(row)) === 1)
      const isNoted = async (): Promise<boolean> =>
        (await anvil(node, 'cluster', 'events')).includes(`has a new address: ${multiaddr(address)}`)
      await eventually('the event is noted', isNoted)
    }

    await step('three hosts hold objects', async () => {
      await site.startAlone()
      await objects.makeBucket(site.withDatabase)
      for (const host of site.hosts.slice(1, 3)) await site.join(host)
      await untilWhole()
    })
    const [, second, third] = site.nodes as [AnvilNode, AnvilNode, AnvilNode]
    await step('a host gets a new address, and all use its drive again', () => move(third, 14))
    await step('so does the host that runs the database', () => move(site.withDatabase, 12))
    await step('a node that was off during a change finds the database', async () => {
      assert.equal(await second.stop(), 0)
      await renumber(site.withDatabase.host, 22)
      await eventually('the third host follows', async () => (await anvil(third, 'cluster', 'events')).includes('.22/'))
      await startNode(second)
      await untilWhole()
    })
    await step('a new host joins with an invitation of a renumbered one', () => site.join(site.hosts[3]!))
  },
})

const multiaddr = (address: string): string => `/ip4/${address}/udp/7443/quic-v1`

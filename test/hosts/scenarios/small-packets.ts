/** The path to one host begins to drop large UDP packets, and tells nobody. Later it heals. */
import assert from 'node:assert/strict'
import { until } from '../../support/until.ts'
import { anvil, type AnvilNode } from '../anvil-node.ts'
import type { Host } from '../network.ts'
import { StoredObjects } from '../objects.ts'
import { Site, statusOf } from '../site.ts'
import type { Scenario } from '../steps.ts'
import type { Runtime } from './runtime.ts'

const LARGEST_BYTES = 1280
/** Longer than the idle timeouts of the shard plane and of libp2p. */
const NARROW_MS = 12_000
/** Longer than the pause between two searches for the packet size. */
const PATIENCE_MS = 180_000

export const smallPackets = (runtime: Runtime): Scenario => ({
  title: `Small packets: a path begins to drop those above ${LARGEST_BYTES} bytes (${runtime.name})`,
  async play(stage) {
    const { step, note } = stage
    const site = await Site.made(stage, runtime)
    const objects = new StoredObjects('packets')
    await step('three hosts hold objects', async () => {
      await site.startAlone()
      for (const host of site.hosts.slice(1, 3)) await site.join(host)
      await until('all take shards', async () => (await statusOf(site.nodes[0]!)).redundancy!.code === '1+2')
      await objects.makeBucket(site.nodes[0]!)
      for (const node of site.nodes) await objects.put(node, node.name)
    })
    const narrow = site.nodes[1]!
    let rounds = 0
    const writeAndRead = async (node: AnvilNode): Promise<void> => {
      const fresh = new StoredObjects(objects.bucket)
      await fresh.put(node, `round-${rounds++}`)
      await fresh.check(node)
    }
    await step('no request fails while large packets are dropped', async () => {
      await dropLarge(site.hosts, narrow.host, '-A')
      const endMs = performance.now() + NARROW_MS
      await Promise.all(
        site.nodes.map(async (node) => {
          while (performance.now() < endMs) await writeAndRead(node)
        }),
      )
      await objects.check(narrow)
      assert.ok((await statusOf(narrow)).largestPacketBytes < LARGEST_BYTES)
    })
    note(`${rounds} rounds of five PUTs and five GETs`)
    await step('the path heals, and large packets come back', async () => {
      await dropLarge(site.hosts, narrow.host, '-D')
      const areLarge = async (): Promise<boolean> => (await statusOf(narrow)).smallestPacketBytes > LARGEST_BYTES
      await until('the packets are large', areLarge, { timeoutMs: PATIENCE_MS, everyMs: 500 })
    })
    await step('gossip has suspected nobody', async () =>
      assert.doesNotMatch(await anvil(narrow, 'cluster', 'events'), /suspected/),
    )
  },
})

/** The firewall sees the packets of one system call as one packet, so it also drops batches of small ones. */
async function dropLarge(hosts: readonly Host[], narrow: Host, rule: '-A' | '-D'): Promise<void> {
  const large = ['-p', 'udp', '-m', 'length', '--length', `${LARGEST_BYTES + 1}:65535`, '-j', 'DROP']
  for (const host of hosts) {
    const from = host === narrow ? ['-i', 'eth0'] : ['-s', narrow.address]
    await host.namespace.run('iptables', ['-w', rule, 'INPUT', ...from, ...large])
  }
}

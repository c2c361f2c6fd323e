/** Faults of the network, and what the probes and the status of each host say of them. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3'
import { bytes } from '../../support/bytes.ts'
import { TestCluster } from '../../support/cluster.ts'
import { statusOf, type NodeProcess } from '../../support/node-process.ts'
import { until } from '../../support/until.ts'
import { untilCheck, untilClean, VERDICT_MS } from '../../support/verdict.ts'
import { joinHost, nodeHost, renumber, type Host } from '../network.ts'
import type { Scenario } from '../steps.ts'

const Bucket = 'incidents'

export const incidents: Scenario = {
  title: 'Incidents: a host whose UDP is dropped, a link that works one way, and an address that is fixed',
  async play({ step, after, owner }) {
    const hosts: Host[] = []
    for (let number = 2; number <= 5; number++) hosts.push(await joinHost(owner, number))
    after(() => Promise.all(hosts.map(({ namespace }) => namespace.remove())))
    const places = hosts.map(nodeHost)
    const cluster = await step('four hosts form a cluster', () =>
      TestCluster.started({
        nodes: 4,
        drives: 1,
        nextHost: () => Promise.resolve(places.shift()!),
        envOf: (i) => ({ ANVIL_HOST_NAME: `host${i}` }),
      }),
    )
    after(() => cluster.dispose())
    const { first, nodes } = cluster
    await first.s3().send(new CreateBucketCommand({ Bucket }))
    await first.s3().send(new PutObjectCommand({ Bucket, Key: 'kept', Body: bytes(2_000_000, 1) }))
    const readiness = (): Promise<number[]> => Promise.all(nodes.map(isReady))
    const untilReadiness = (wanted: number[]): Promise<unknown> =>
      until(`the probes answer ${wanted.join()}`, async () => (await readiness()).join() === wanted.join(), {
        timeoutMs: VERDICT_MS,
        detail: async () => (await readiness()).join(),
      })
    const drop = (action: '-A' | '-D', at: number, ...match: string[]): Promise<string> =>
      hosts[at]!.namespace.run('iptables', ['-w', action, 'INPUT', '-p', 'udp', ...match, '-j', 'DROP'])

    await step('one host gets no UDP: it alone is not ready, and all hosts name it', async () => {
      await drop('-A', 3)
      await untilReadiness([200, 200, 200, 503])
      for (const node of nodes) {
        const check = await untilCheck(node, 'node-unreachable', /node host3 runs, but nobody reaches it/)
        assert.deepEqual(check.subjects, ['host3'])
      }
      for (const node of nodes.slice(0, 3))
        await node
          .s3()
          .send(new GetObjectCommand({ Bucket, Key: 'kept' }))
          .then(({ Body }) => Body!.transformToByteArray())
      assert.match((await first.anvil('cluster', 'status')).stdout, /^host3 +unreachable /m)
    })
    await step('no host gets UDP: all stay ready', async () => {
      for (const at of [0, 1, 2]) await drop('-A', at)
      await untilReadiness([200, 200, 200, 200])
      await sleep(10_000)
      assert.deepEqual(await readiness(), [200, 200, 200, 200])
      for (const at of [0, 1, 2, 3]) await drop('-D', at)
      await untilClean(nodes)
    })
    await step('one host does not hear another: a third host says so', async () => {
      await drop('-A', 1, '-s', hosts[2]!.address)
      const check = await untilCheck(first, 'node-unreachable', /host1 .* is not reached by host2/)
      assert.ok(!check.subjects.includes('host0') && !check.subjects.includes('host3'), check.details.join())
      await drop('-D', 1, '-s', hosts[2]!.address)
      await untilClean(nodes)
    })
    await step('a host with PUBLIC_ADDRS gets another address: it says that nobody reaches it', async () => {
      const node = cluster.node(3)
      await node.stop()
      node.env['PUBLIC_ADDRS'] = node.env['QUIC_BIND_ADDR']!
      node.env['QUIC_BIND_ADDR'] = node.env['PUBLIC_ADDRS'].replace(hosts[3]!.address, '0.0.0.0')
      await node.start()
      await untilClean(nodes)
      await renumber(hosts[3]!, 15)
      for (const asked of [node, first])
        await untilCheck(asked, 'node-unreachable', /host3 runs, but nobody reaches it at .*113\.5\/.*its PUBLIC_ADDRS/)
    })
  },
}

const isReady = ({ port, host }: NodeProcess): Promise<number> => statusOf(port, '/-/readyz', host.address)

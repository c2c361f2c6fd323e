/**
 * Six nodes on hosts of their own, with one drive each, and a Postgres that they share. Clients talk to the first node.
 */
import { readFileSync } from 'node:fs'
import type { NodeHost } from '../test/support/node-process.ts'
import { TestCluster } from '../test/support/cluster.ts'
import { cpuSeconds, cpuSecondsOfTree, threadsOf } from './processes.ts'
import type { NetworkCount, Target } from './target.ts'

const NODES = 6
const START_MS = 120_000

/** @param checkout folder of the Anvil to run */
export async function startCluster(
  name: string,
  checkout: string | undefined,
  nextHost: () => Promise<NodeHost>,
): Promise<Target> {
  const cluster = await TestCluster.created({
    nodes: NODES,
    checkout,
    nextHost,
    database: { fsync: 'on', shared_buffers: '256MB' },
    // as users have it, and not the tests
    env: { RUST_LOG: 'warn', ANVIL_METADATA_COPIES: 'auto', ANVIL_UNDELETE_SECS: '3600', ANVIL_MEMORY_LIMIT: '512MiB' },
  })
  try {
    // one after the other: on two cores, a dozen nodes at once start too slowly
    for (let i = 0; i < NODES; i++) {
      const node = await cluster.prepare(i === 0 ? ['--init-cluster'] : [])
      node.launch()
      await node.untilReady(START_MS)
    }
    await cluster.untilWhole(cluster.nodes, START_MS)
  } catch (error) {
    await cluster.dispose()
    throw error
  }
  const { nodes, postgres, first } = cluster
  return {
    name,
    host: first.host.address,
    port: first.port,
    credentials: first.credentials,
    pid: () => first.pid,
    cpu: () => ({
      server: nodes.reduce((sum, { pid }) => sum + cpuSeconds(pid), 0),
      database: cpuSecondsOfTree(postgres.pid()),
    }),
    threads: () => nodes.map(({ pid }) => threadsOf(pid)),
    network: () => nodes.map(({ pid }) => networkOf(pid)).reduce(added),
    stop: () => cluster.dispose(),
  }
}

const added = (a: NetworkCount, b: NetworkCount): NetworkCount => ({
  sentBytes: a.sentBytes + b.sentBytes,
  droppedDatagrams: a.droppedDatagrams + b.droppedDatagrams,
})

/** Of the network that the process is in. */
function networkOf(pid: number): NetworkCount {
  const device = /^ *eth0: *(.*)$/m.exec(readFileSync(`/proc/${pid}/net/dev`, 'utf8'))![1]!.split(/ +/)
  const [names, values] = readFileSync(`/proc/${pid}/net/snmp`, 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('Udp:'))
    .map((line) => line.split(' '))
  return { sentBytes: Number(device[8]), droppedDatagrams: Number(values![names!.indexOf('RcvbufErrors')]) }
}

/**
 * Six nodes on hosts of their own, with one drive each, and a Postgres that they share. Clients talk to the first node.
 */
import { readFileSync } from 'node:fs'
import type { NodeHost, NodeProcess } from '../test/support/node-process.ts'
import { clusterState, TestCluster } from '../test/support/cluster.ts'
import { until } from '../test/support/until.ts'
import { roundTripsOf } from './counts.ts'
import { serverMask } from './cpu-masks.ts'
import { cpuSeconds, cpuSecondsOfTree, networkOf, processesOfTree, threadsOf } from './processes.ts'
import { checkNoDriveWasGivenUp, slowDrivesOn, type SlowDrive } from './slow-drive.ts'
import type { Certificate, Target } from './target.ts'

const START_MS = 120_000

export interface ClusterVariant {
  /** The folder of the Anvil to run. @default this checkout */
  checkout?: string | undefined
  /** With this, the first node serves its clients with TLS. */
  certificate?: Certificate | undefined
  hasSlowDrives?: boolean
  env?: Record<string, string>
  /** What the first node must say before the load begins. */
  isReady?(first: NodeProcess): Promise<boolean>
}

export async function startCluster(
  hosts: readonly NodeHost[],
  { checkout, certificate, hasSlowDrives = false, env, isReady }: ClusterVariant,
): Promise<Target> {
  const freeHosts = [...hosts]
  const cluster = await TestCluster.created({
    nodes: hosts.length,
    checkout,
    nextHost: () => Promise.resolve(freeHosts.shift()!),
    database: { fsync: 'on', shared_buffers: '256MB' },
    // as users have it, and not the tests
    env: {
      RUST_LOG: 'warn',
      ANVIL_METADATA_COPIES: 'auto',
      ANVIL_UNDELETE_SECS: '3600',
      ANVIL_MEMORY_LIMIT: '512MiB',
      ...serverMask,
      ...env,
    },
  })
  const slowDrives: SlowDrive[] = []
  const prepare = async (args: string[], more?: Record<string, string>): Promise<NodeProcess> => {
    const node = await cluster.prepare(args, more)
    if (hasSlowDrives) slowDrives.push(...slowDrivesOn(node.drives))
    return node
  }
  const dispose = (): Promise<void> => {
    for (const drive of slowDrives) drive.remove()
    return cluster.dispose()
  }
  try {
    const tls = certificate && { ANVIL_TLS_CERT_FILE: certificate.certFile, ANVIL_TLS_KEY_FILE: certificate.keyFile }
    const node = await prepare(['--init-cluster'], tls)
    node.env['ANVIL_METRICS_BIND_ADDR'] = node.env['ANVIL_METRICS_BIND_ADDR']!.replace('127.0.0.1', node.host.address)
    node.launch()
    // `untilReady` cannot ask a node that uses TLS.
    await until('the first node runs', () => clusterState(node), { timeoutMs: START_MS, detail: () => node.logTail() })
    await Promise.all(hosts.slice(1).map(async () => (await prepare([])).start()))
    await cluster.untilWhole(cluster.nodes, START_MS)
    if (isReady !== undefined)
      await until('the cluster is ready', () => isReady(node), { timeoutMs: START_MS, everyMs: 1000 })
  } catch (error) {
    await dispose()
    throw error
  }
  const { nodes, postgres, first } = cluster
  return {
    name: 'Anvil',
    host: first.host.address,
    port: first.port,
    credentials: first.credentials,
    certificate,
    pid: () => first.pid,
    processes: () => [...nodes.map(({ pid }) => pid), ...processesOfTree(postgres.pid())],
    folders: nodes.map(({ dir }) => dir),
    roundTrips: () => roundTripsOf(first.env['ANVIL_METRICS_BIND_ADDR']!),
    cpu: () => ({
      server: nodes.reduce((sum, { pid }) => sum + cpuSeconds(pid), 0),
      database: cpuSecondsOfTree(postgres.pid()),
    }),
    threads: () => nodes.map(({ pid }) => threadsOf(pid)),
    network: () => networkOf(nodes.map(({ pid }) => pid)),
    drives: nodes.flatMap(({ drives }) => drives),
    async stop() {
      const logs = nodes.map(({ logFile }) => readFileSync(logFile, 'utf8'))
      await dispose()
      if (hasSlowDrives) logs.forEach(checkNoDriveWasGivenUp)
    },
  }
}

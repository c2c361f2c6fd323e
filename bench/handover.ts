/**
 * What standbys cost, and how long requests wait when the database's host stops or loses power. Three nodes run on this machine. The
 * objects are rows alone, written by SQL. A million takes about five minutes.
 *
 *   node scripts/node24.mjs bench/handover.ts [objects, default 10000]
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { JoinedCluster } from '../test/support/joined-cluster.ts'
import type { NodeProcess } from '../test/support/node-process.ts'
import { signedRequest } from '../test/support/raw-http.ts'
import { until } from '../test/support/until.ts'
import { KIB } from './cases.ts'
import { BUCKET, fill, put } from './many-rows.ts'
import { cpuSeconds, cpuSecondsOfTree } from './processes.ts'

const OBJECTS = Number(process.argv[2] ?? 10_000)
const ROUNDS = 2
const WRITERS = 8
const WRITING_MS = 8000
const PATIENCE_MS = 30 * 60_000

const say = (line: string): void => void process.stdout.write(`${line}\n`)

/** Writes small objects through these nodes while `work` runs. Resolves with the longest request, in ms. */
async function slowestPut(nodes: readonly NodeProcess[], work: () => Promise<unknown>): Promise<number> {
  let [isWriting, slowestMs] = [true, 0]
  const write = async (node: NodeProcess): Promise<void> => {
    while (isWriting) {
      const beganMs = performance.now()
      await put(node, `photos/${crypto.randomUUID()}`, KIB)
      slowestMs = Math.max(slowestMs, performance.now() - beganMs)
    }
  }
  const writers = Array.from({ length: WRITERS }, (_, i) => write(nodes[i % nodes.length]!))
  await Promise.all([work().finally(() => (isWriting = false)), ...writers])
  return slowestMs
}

/** The share of the processes that send the log to the standbys, in the CPU time of the node and its Postgres. */
async function shareOfSenders(host: NodeProcess): Promise<number> {
  const senders = await host.sql<{ pid: number }>(
    `SELECT pid FROM pg_stat_replication WHERE application_name ~ '^standby_'`,
  )
  const used = (): { senders: number; all: number } => ({
    senders: senders.reduce((sum, { pid }) => sum + cpuSeconds(pid), 0),
    all: cpuSeconds(host.pid) + cpuSecondsOfTree(host.postmasterPid()!),
  })
  const before = used()
  await slowestPut([host], () => sleep(WRITING_MS))
  const after = used()
  return (after.senders - before.senders) / (after.all - before.all)
}

async function readyHost(cluster: JoinedCluster): Promise<NodeProcess> {
  const ready = (): Promise<NodeProcess> =>
    cluster
      .untilProtected(1)
      .then(() => cluster.untilStandbys(2))
      .then(() => cluster.untilMayFailOver())
  return until('the standbys are ready', ready, { timeoutMs: PATIENCE_MS })
}

const cluster = await JoinedCluster.started()
try {
  const first = cluster.nodes[0]!
  await signedRequest(first.port, first.credentials, { method: 'PUT', path: `/${BUCKET}` })
  await fill(first, OBJECTS)
  await cluster.grow(2)
  const share = await shareOfSenders(await readyHost(cluster))
  say(`under small PUTs, sending the log to two standbys takes ${(100 * share).toFixed(1)} % of the host's CPU time`)
  const ends: Record<string, (host: NodeProcess) => Promise<unknown>> = {
    stop: (host) => host.stop(),
    'loss of power': (host) => cluster.powerOff(host),
  }
  for (const [name, end] of Object.entries(ends))
    for (let round = 1; round <= ROUNDS; round++) {
      const host = await readyHost(cluster)
      const others = cluster.running.filter((node) => node !== host)
      const slowestMs = await slowestPut(others, () => sleep(WRITING_MS / 2).then(() => end(host)))
      say(`${name} ${round} with ${OBJECTS} objects: the slowest PUT took ${(slowestMs / 1000).toFixed(1)} s`)
      await host.start()
    }
} finally {
  await cluster.dispose()
}

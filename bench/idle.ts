/**
 * Measures idle nodes: their CPU, wake-ups and memory, and the SQL statements that all nodes together send to the
 * regional and the global database. The nodes run on loopback and share one Postgres. Each has one drive and one
 * worker.
 *
 *   node scripts/node24.mjs bench/idle.ts                  clusters of 3 and of 10 nodes, one after the other
 *   node scripts/node24.mjs bench/idle.ts --nodes 1,3,20   other sizes; 1 is a single node with its embedded Postgres
 *   node scripts/node24.mjs bench/idle.ts --seconds 120    instead of 60
 *   node scripts/node24.mjs bench/idle.ts --old FOLDER     also another checkout, in turns with this one
 *   node scripts/node24.mjs bench/idle.ts --details        also prints the threads and the statements
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Client, type ClientConfig } from 'pg'
import { EMBEDDED_DATABASES, embeddedClientConfig } from '../src/main/postgres/embedded/supervisor.ts'
import { TestCluster } from '../test/support/cluster.ts'
import { NodeProcess } from '../test/support/node-process.ts'
import { signedRequest } from '../test/support/raw-http.ts'
import { s3Path } from '../test/support/sigv4.ts'
import { KIB, MIB } from './cases.ts'
import { cpuSecondsOfTree, memoryOfTree, threadsOf, usedSince, type ThreadUse } from './processes.ts'
import { aligned } from './report.ts'

/**
 * The time between the start and the measurement. The nodes open placement groups, and background tasks find that there
 * is no work.
 */
const SETTLE_MS = 90_000
/** At most this many nodes start at the same time. On few cores, more would be slow. */
const STARTED_AT_ONCE = 5
const START_MS = 600_000
const SHOWN = 30

interface Idle {
  /** Whether Postgres counts statements. */
  counted: boolean
  nodes: readonly NodeProcess[]
  /** The process id of the postmaster. */
  postgresPid: number
  postgres: ClientConfig
  stop(): Promise<void>
}

const { values: options } = parseArgs({
  options: {
    nodes: { type: 'string', default: '3,10' },
    seconds: { type: 'string', default: '60' },
    old: { type: 'string' },
    details: { type: 'boolean', default: false },
  },
})
const seconds = Number(options.seconds)
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

const rows = [
  [
    'nodes',
    'checkout',
    'CPU of a node',
    'wake-ups/s',
    'memory',
    'CPU of Postgres',
    'its memory',
    'statements/s',
    'connections of a node',
  ],
]
for (const nodes of options.nodes.split(',').map(Number)) {
  for (const checkout of options.old === undefined ? [undefined] : [options.old, undefined]) {
    const idle = nodes === 1 ? await startOne(checkout) : await startMany(nodes, checkout)
    try {
      await writeSome(idle.nodes[0]!)
      await sleep(SETTLE_MS)
      rows.push([String(nodes), checkout === undefined ? 'new' : 'old', ...(await measure(idle))])
    } finally {
      await idle.stop()
    }
  }
}
process.stdout.write(
  `\n${aligned(rows)}\n\nCPU in percent of a core. Means over ${seconds} s and, but for Postgres, over all nodes.\n`,
)

async function startOne(checkout: string | undefined): Promise<Idle> {
  const node = await NodeProcess.started({
    checkout,
    env: { ANVIL_METADATA_COPIES: 'auto', ANVIL_UNDELETE_SECS: '3600' },
  })
  return {
    counted: false,
    nodes: [node],
    postgresPid: node.postmasterPid()!,
    postgres: embeddedClientConfig(node.stateDir, EMBEDDED_DATABASES.regional),
    stop: () => node.dispose(),
  }
}

async function startMany(nodes: number, checkout: string | undefined): Promise<Idle> {
  const cluster = await TestCluster.created({
    nodes,
    checkout,
    database: { shared_preload_libraries: 'pg_stat_statements', max_connections: '500' },
    env: { ANVIL_METADATA_COPIES: 'auto', ANVIL_UNDELETE_SECS: '3600' },
  })
  try {
    const start = async (args: readonly string[] = []): Promise<void> => {
      const node = await cluster.prepare(args)
      node.launch()
      await node.untilReady(START_MS)
    }
    await start(['--init-cluster'])
    while (cluster.nodes.length < nodes)
      await Promise.all(Array.from({ length: Math.min(STARTED_AT_ONCE, nodes - cluster.nodes.length) }, () => start()))
    await cluster.untilWhole(cluster.nodes, START_MS)
  } catch (error) {
    await cluster.dispose()
    throw error
  }
  const client = new Client(cluster.postgres.config)
  await client.connect()
  await client.query('CREATE EXTENSION pg_stat_statements')
  await client.end()
  return {
    counted: true,
    nodes: cluster.nodes,
    postgresPid: cluster.postgres.pid(),
    postgres: cluster.postgres.config,
    stop: () => cluster.dispose(),
  }
}

/** Writes some objects, so that there are placement groups with data. */
async function writeSome({ port, credentials }: NodeProcess): Promise<void> {
  const paths = [s3Path('bench'), ...Array.from({ length: 50 }, (_, i) => s3Path('bench', `object${i}`))]
  for (const [i, path] of paths.entries()) {
    const { status, text } = await signedRequest(port, credentials, {
      method: 'PUT',
      path,
      body: i === 0 ? undefined : Buffer.alloc(64 * KIB, i),
    })
    if (status !== 200) throw new Error(`PUT ${path}: ${status} ${text}`)
  }
}

async function measure({ counted, nodes, postgresPid, postgres }: Idle): Promise<string[]> {
  const client = new Client(postgres)
  await client.connect()
  try {
    if (counted) await client.query('SELECT pg_stat_statements_reset()')
    const threadsBefore = nodes.map(({ pid }) => threadsOf(pid))
    const postgresBefore = cpuSecondsOfTree(postgresPid)
    const began = performance.now()
    await sleep(seconds * 1000)
    const elapsed = (performance.now() - began) / 1000
    const postgresCpu = (cpuSecondsOfTree(postgresPid) - postgresBefore) / elapsed
    const uses = nodes.map(({ pid }, i) => usedSince(threadsBefore[i]!, threadsOf(pid)))
    const statements = counted
      ? (
          await client.query<{ calls: string; query: string }>(
            `SELECT sum(calls) AS calls, query FROM pg_stat_statements WHERE query NOT LIKE '%pg_stat_statements%' GROUP BY query ORDER BY sum(calls) DESC`,
          )
        ).rows.map(({ calls, query }) => ({ perSecond: Number(calls) / elapsed, query }))
      : []
    const [connections] = (
      await client.query<{ count: number }>(
        `SELECT count(*)::int4 AS count FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()`,
      )
    ).rows
    if (options.details) {
      showThreads(uses, elapsed)
      for (const { perSecond, query } of statements.slice(0, SHOWN))
        process.stdout.write(`${perSecond.toFixed(2).padStart(8)}/s  ${query.replaceAll(/\s+/g, ' ').slice(0, 160)}\n`)
    }
    const perNode = (figure: (use: ThreadUse) => number): number =>
      uses.flat().reduce((sum, use) => sum + figure(use), 0) / nodes.length / elapsed
    return [
      `${(perNode((use) => use.cpuSeconds) * 100).toFixed(2)} %`,
      perNode((use) => use.wakeUps).toFixed(0),
      mebibytes(nodes.reduce((sum, { pid }) => sum + memoryOfTree(pid), 0) / nodes.length),
      `${(postgresCpu * 100).toFixed(2)} %`,
      mebibytes(memoryOfTree(postgresPid)),
      counted ? statements.reduce((sum, { perSecond }) => sum + perSecond, 0).toFixed(1) : '-',
      (connections!.count / nodes.length).toFixed(1),
    ]
  } finally {
    await client.end()
  }
}

function mebibytes(bytes: number): string {
  return `${(bytes / MIB).toFixed(0)} MiB`
}

/** Prints the use of the threads, added up by name, as the mean of all nodes. */
function showThreads(uses: readonly ThreadUse[][], elapsed: number): void {
  const byName = Map.groupBy(uses.flat(), ({ name }) => name)
  const sum = (threads: readonly ThreadUse[], figure: (use: ThreadUse) => number): number =>
    threads.reduce((total, use) => total + figure(use), 0) / uses.length / elapsed
  const lines = [...byName].map(([name, threads]) => ({
    name,
    count: threads.length / uses.length,
    cpu: sum(threads, (use) => use.cpuSeconds) * 100,
    wakeUps: sum(threads, (use) => use.wakeUps),
  }))
  process.stdout.write(
    `${aligned([
      ['thread', 'number', 'CPU', 'wake-ups/s'],
      ...lines
        .toSorted((a, b) => b.cpu - a.cpu)
        .map(({ name, count, cpu, wakeUps }) => [name, count.toFixed(0), `${cpu.toFixed(3)} %`, wakeUps.toFixed(1)]),
    ])}\n`,
  )
}

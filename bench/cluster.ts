/**
 * `npm run bench:cluster`: what it costs to carry bytes from host to host. Six nodes on hosts of their own, which are
 * network namespaces of this machine, with one drive each. Needs root.
 *
 *   npm run bench:cluster                          packets of 1500 bytes
 *   npm run bench:cluster -- --mtu 9000            packets of another size
 *   npm run bench:cluster -- --old FOLDER          also a cluster of another checkout, in turns with this one
 *   npm run bench:cluster -- --against seaweedfs   also another server, which runs on one host
 *   npm run bench:cluster -- --loads 'GET 64'      only loads whose name contains this
 *   npm run bench:cluster -- --rounds 5            instead of 3
 *   npm run bench:cluster -- --threads             also prints what each kind of thread needs
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { NodeHost } from '../test/support/node-process.ts'
import { joinHost, nodeHost } from '../test/hosts/network.ts'
import { owner, restartOnHostA } from '../test/hosts/own-network.ts'
import { missing } from '../test/hosts/requirements.ts'
import { loadName } from './against.ts'
import { KIB, MIB, type Case } from './cases.ts'
import { startCluster } from './cluster-target.ts'
import { createBucket, fill, measure, type Measurement } from './measure.ts'
import { installedBinary, startPeer } from './peers.ts'
import type { ThreadUse } from './processes.ts'
import type { Operation } from './protocol.ts'
import { aligned, failuresOf, median, serverCpu, throughput } from './report.ts'
import type { Target } from './target.ts'

interface Load extends Case {
  /** Objects that GETs go through in turn. */
  objects: number
  /** How many are measured. A fixed number, so that no request is counted that was answered only in part. */
  requests: number
  /**
   * CPU seconds of all nodes and Postgres, without what they take when idle: for 1000 requests up to 64 KiB, and for
   * 10^9 bytes of larger ones.
   */
  goal: number
}

const load = (
  operation: Operation,
  sizeBytes: number,
  connections: number,
  objects: number,
  requests: number,
  goal: number,
): Load => ({
  operation,
  sizeBytes,
  connections,
  signedPayload: operation === 'PUT',
  objects,
  requests,
  goal,
})

const LOADS: readonly Load[] = [
  load('PUT', 64 * KIB, 16, 0, 600, 3),
  load('PUT', MIB, 16, 0, 160, 5),
  load('PUT', 64 * MIB, 4, 0, 4, 4),
  load('GET', 64 * KIB, 64, 500, 2000, 0.7),
  load('GET', MIB, 16, 100, 300, 2.5),
  load('GET', 64 * MIB, 4, 4, 8, 2),
]

/** How long the CPU of an idle cluster is measured. */
const IDLE_MS = 8000

const { values: options } = parseArgs({
  options: {
    mtu: { type: 'string', default: '1500' },
    old: { type: 'string' },
    against: { type: 'string' },
    loads: { type: 'string', default: '' },
    rounds: { type: 'string', default: '3' },
    threads: { type: 'boolean', default: false },
  },
})

if (owner !== null) await measureHere(owner)
else {
  const lacking = missing({ containers: false, standIns: false })
  if (lacking.length > 0) {
    console.error(`npm run bench:cluster needs\n${lacking.map((line) => `  - ${line}`).join('\n')}`)
    process.exitCode = 1
  } else {
    // The server must be installed now, because the hosts of the benchmark have no internet.
    if (options.against !== undefined) installedBinary(options.against)
    process.exitCode = await restartOnHostA(import.meta.filename)
  }
}

async function measureHere(networkOwner: number): Promise<void> {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))
  let hosts = 1
  const nextHost = async (): Promise<NodeHost> =>
    nodeHost(await joinHost(networkOwner, ++hosts, ['ip4'], Number(options.mtu)))
  const targets: Target[] = []
  let failed = false
  try {
    targets.push(await startCluster('new', undefined, nextHost))
    if (options.old !== undefined) targets.push(await startCluster('old', options.old, nextHost))
    if (options.against !== undefined) targets.push(await startPeer(options.against, await nextHost()))
    for (const target of targets) await createBucket(target)
    const idle = await idleShares(targets)
    const rows = [
      ['load (connections)', 'of', 'MB/s', 'p50 ms', 'CPU', 'goal', 'new/this', 'sent', 'dropped', 'failed'],
    ]
    for (const one of LOADS.filter((each) => loadName(each).includes(options.loads))) {
      const rounds = withoutIdle(await measureLoad(targets, one), idle)
      failed ||= rounds.flat().some(({ failures }) => Object.keys(failures).length > 0)
      const of = rowsOf(one, rounds)
      for (const row of of) process.stdout.write(`${row.join('  ')}\n`)
      if (options.threads) process.stdout.write(`\n${aligned(threadRows(rounds.map((round) => round[0]!)))}\n\n`)
      rows.push(...of)
    }
    process.stdout.write(`
MTU ${options.mtu}, medians of ${options.rounds} rounds.
new/this: the CPU time of the new cluster, divided by the CPU time of the server in the same row.
CPU: seconds of all nodes and Postgres, for 1000 requests up to 64 KiB, for a gigabyte of larger ones. Not counted is what they take
when idle, which is ${idle.map((fraction, i) => `${(fraction * 100).toFixed(0)} % of a core (${targets[i]!.name})`).join(' and ')}.
sent: bytes between the nodes for each byte of a body. dropped: datagrams that found a receive buffer full, for each gigabyte.

${aligned(rows)}
`)
  } finally {
    for (const target of targets) await target.stop()
  }
  process.exit(failed ? 1 : 0)
}

/**
 * The part of a core that each cluster takes when it has nothing to do. A slow machine would add much of that to each
 * request.
 */
async function idleShares(targets: readonly Target[]): Promise<number[]> {
  const cpu = (): number[] => targets.map((target) => target.cpu().server + target.cpu().database)
  const before = cpu()
  await sleep(IDLE_MS)
  return cpu().map((seconds, i) => (seconds - before[i]!) / (IDLE_MS / 1000))
}

function withoutIdle(rounds: readonly Measurement[][], idle: readonly number[]): Measurement[][] {
  return rounds.map((round) =>
    round.map((one, i) => ({ ...one, serverCpuSeconds: one.serverCpuSeconds - (one.elapsedMs / 1000) * idle[i]! })),
  )
}

/** One measurement of each target and round. */
async function measureLoad(targets: readonly Target[], one: Load): Promise<Measurement[][]> {
  if (one.operation === 'GET') for (const target of targets) await fill(target, one.sizeBytes, one.objects)
  const rounds: Measurement[][] = []
  // the first round warms up: V8 has to compile the code
  for (let round = -1; round < Number(options.rounds); round++) {
    const measured: Measurement[] = []
    // each goes first as often as the other
    for (let i = 0; i < targets.length; i++) {
      const index = (i + round + 1) % targets.length
      measured[index] = await measure(targets[index]!, one, one.objects, { requests: one.requests })
    }
    if (round >= 0) rounds.push(measured)
  }
  return rounds
}

function cpuOf(one: Measurement): number {
  return one.sizeBytes > 64 * KIB ? (serverCpu(one) / one.bodyBytes) * 1e9 : (serverCpu(one) / one.requests) * 1000
}

/**
 * What the threads of the new cluster need for one request: on the node that the clients talk to, and on the five
 * others together.
 */
function threadRows(rounds: readonly Measurement[]): string[][] {
  const each = (nodes: [number, number], name: string, figure: (use: ThreadUse) => number): number =>
    median(
      rounds.map(
        ({ threads, requests }) =>
          threads
            .slice(...nodes)
            .flat()
            .filter((use) => use.name === name)
            .reduce((sum, use) => sum + figure(use), 0) / requests,
      ),
    )
  const rows = [...new Set(rounds[0]!.threads.flat().map(({ name }) => name))].map((name) => {
    const [cpu, wakeUps] = [(use: ThreadUse): number => use.cpuSeconds * 1000, (use: ThreadUse): number => use.wakeUps]
    return [
      each([0, 1], name, cpu),
      each([1, 6], name, cpu),
      each([0, 1], name, wakeUps),
      each([1, 6], name, wakeUps),
      name,
    ] as const
  })
  return [
    ['thread', 'CPU ms: first node', 'others', 'wake-ups: first node', 'others'],
    ...rows
      .toSorted((a, b) => b[0] + b[1] - a[0] - a[1])
      .slice(0, 15)
      .map(([first, others, woken, othersWoken, name]) => [
        name,
        first.toFixed(3),
        others.toFixed(3),
        woken.toFixed(1),
        othersWoken.toFixed(1),
      ]),
    ['Postgres', median(rounds.map((one) => (one.databaseCpuSeconds / one.requests) * 1000)).toFixed(3), '', '', ''],
  ]
}

/** What goes to clients is no traffic between nodes. */
function sentBytes({ operation, network, bodyBytes }: Measurement): number {
  return network!.sentBytes - (operation === 'GET' ? bodyBytes : 0)
}

function rowsOf(one: Load, rounds: readonly Measurement[][]): string[][] {
  return rounds[0]!.map(({ target }, index) => {
    const of = (figure: (measurement: Measurement) => number, digits: number): string =>
      median(rounds.map((round) => figure(round[index]!))).toFixed(digits)
    const failures = rounds.map((round) => failuresOf(round[index]!)).filter((text) => text !== '0')
    const ratio =
      index === 0 ? '' : `${median(rounds.map((round) => cpuOf(round[0]!) / cpuOf(round[index]!))).toFixed(2)} ×`
    return [
      loadName(one),
      target,
      of(throughput, 1),
      of(({ p50Ms }) => p50Ms, 1),
      of(cpuOf, 2),
      index === 0 ? one.goal.toFixed(1) : '',
      ratio,
      // The other server runs on a single host, so it sends nothing to other hosts.
      ...(rounds[0]![index]!.network === null
        ? ['-', '-']
        : [
            of((each) => sentBytes(each) / each.bodyBytes, 2),
            of((each) => (each.network!.droppedDatagrams / each.bodyBytes) * 1e9, 0),
          ]),
      failures.join('; ') || '0',
    ]
  })
}

/**
 * `npm run bench:cluster`: six nodes on hosts of their own, which are network namespaces of this machine, with one
 * drive each. Needs root. A run of all loads against MinIO alone writes a table of performance.md.
 *
 *   --against minio                      also MinIO on the same six hosts, in turns with Anvil
 *   --against seaweedfs                  also a server that runs on one host; it is only shown, and sets no ratio
 *   --old FOLDER                         also a cluster of another checkout
 *   --tls                                MinIO encrypts between its hosts, as Anvil always does. MinIO's clients must
 *                                        then use TLS, so those of Anvil do too
 *   --mirror                             instead: what the metadata mirror costs small PUTs, beside a standby of Postgres
 *   --mtu 9000                           packets of another size than 1500 bytes
 *   --link 300                           links of so many Mbit/s, and the loads that fill them
 *   --slow-drives                        drives of 150 reads and 150 writes a second; writes no table
 *   --mask sha,gfni,avx512               hides these features of the processor from all servers; writes no table
 *   --counts                             also count the work for each request (needs perf)
 *   --loads 'PUT 64 MiB,GET 4'           only loads whose name contains one of these
 *   --rounds 3 --seconds 3 --warm-up 2   the defaults: turns of each server, and seconds of a turn and of the warm-up
 *   --threads                            also prints what each kind of thread needs
 */
import { parseArgs } from 'node:util'
import { hasFailures } from '../src/main/cli/bench/load.ts'
import { median } from '../src/main/cli/bench/turns.ts'
import { joinHost, limitLink, nodeHost } from '../test/hosts/network.ts'
import { owner, restartOnHostA } from '../test/hosts/own-network.ts'
import { missing } from '../test/hosts/requirements.ts'
import type { NodeHost } from '../test/support/node-process.ts'
import { compare, COMPARISON_FLAGS, comparisonPlan, isPublishable, peerNames, type Contender } from './against.ts'
import { certificateFor } from './certificate.ts'
import { mirrorContenders, mirrorRows } from './cluster-mirror.ts'
import { startCluster } from './cluster-target.ts'
import { countRows, CPU_NOTE, detailText, methodOf, summaryRows } from './comparison-tables.ts'
import { FULL_LINK_LOADS, sixHostLoads, SLOW_DRIVE_LOADS } from './loads.ts'
import type { Measurement } from './measure.ts'
import { MINIO_NOTE, startMinio } from './minio.ts'
import { installedBinary, startPeer } from './peers.ts'
import type { ThreadUse } from './processes.ts'
import { aligned, machine, writeTable } from './report.ts'
import type { Certificate } from './target.ts'

const HOSTS = 6
const USUAL_MTU = '1500'
const MIRROR_PLAN = { loads: 'PUT 4 KiB', rounds: '15', seconds: '2', 'warm-up': '10' }

const { values: options } = parseArgs({
  options: {
    ...COMPARISON_FLAGS,
    mtu: { type: 'string', default: USUAL_MTU },
    link: { type: 'string' },
    tls: { type: 'boolean', default: false },
    'slow-drives': { type: 'boolean', default: false },
    mirror: { type: 'boolean', default: false },
    threads: { type: 'boolean', default: false },
  },
})
const hasSlowDrives = options['slow-drives']
const loads = hasSlowDrives
  ? SLOW_DRIVE_LOADS
  : options.link === undefined
    ? sixHostLoads(options.tls)
    : FULL_LINK_LOADS
const plan = comparisonPlan(loads, options.mirror ? { ...MIRROR_PLAN, ...options } : options)
const peers = peerNames(options.against)

if (owner !== null) await measureHere(owner)
else {
  const lacking = missing({ containers: false, standIns: false })
  if (lacking.length > 0) {
    console.error(`npm run bench:cluster needs\n${lacking.map((line) => `  - ${line}`).join('\n')}`)
    process.exitCode = 1
  } else {
    // The servers must be installed now, because the hosts of the benchmark have no internet.
    for (const peer of peers) installedBinary(peer)
    process.exitCode = await restartOnHostA(import.meta.filename)
  }
}

async function measureHere(networkOwner: number): Promise<void> {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))
  const host = machine()
  const hosts: NodeHost[] = []
  // The load comes from host 1.
  for (let i = 0; i < HOSTS; i++) {
    const joined = await joinHost(networkOwner, i + 2, ['ip4'], Number(options.mtu))
    if (options.link !== undefined) await limitLink(networkOwner, joined, Number(options.link))
    hosts.push(nodeHost(joined))
  }
  const contenders = options.mirror
    ? mirrorContenders(hosts)
    : contendersOn(hosts, options.tls ? await certificateFor(hosts) : undefined)
  const comparisons = await compare(contenders, plan, (one) => {
    process.stdout.write(`${detailText(one)}\n\n`)
    if (options.threads) process.stdout.write(`${aligned(threadRows(one.rounds.map((round) => round[0]!)))}\n\n`)
  })
  const variant = [
    ...(options.tls ? ['TLS'] : []),
    ...(options.mtu === USUAL_MTU ? [] : [`MTU ${options.mtu}`]),
    ...(options.link === undefined ? [] : [`${options.link} Mbit/s`]),
  ]
  const hasGoals = !hasSlowDrives && options.mtu === USUAL_MTU && peers.includes('minio')
  const rows = options.mirror ? mirrorRows(comparisons[0]!) : summaryRows(comparisons, contenders, hasGoals)
  if (plan.hasCounts) process.stdout.write(`${aligned(countRows(comparisons))}\n\n`)
  process.stdout.write(`${aligned(rows)}

MTU ${options.mtu}. ${methodOf(plan)} ${CPU_NOTE}
sent: bytes between the hosts for each byte of a body. dropped: datagrams that found a receive buffer full, for each gigabyte.
`)
  const isWholeTable = plan.loads.length === loads.length && isPublishable(plan)
  if (isWholeTable && !hasSlowDrives && peers.join() === 'minio' && options.old === undefined) {
    const published = summaryRows(comparisons, contenders, false)
    writeTable(['six hosts', ...variant].join(', '), `${MINIO_NOTE}. ${methodOf(plan)}`, host, published)
  }
  if (options.mirror && plan.mask === '' && variant.length === 0)
    writeTable('mirror on six hosts', methodOf(plan), host, rows)
  process.exit(comparisons.some(({ rounds }) => rounds.flat().some(hasFailures)) ? 1 : 0)
}

function contendersOn(hosts: readonly NodeHost[], certificate: Certificate | undefined): Contender[] {
  const anvil = (name: string, checkout?: string): Contender => ({
    name,
    isPeer: false,
    start: () => startCluster(hosts, { checkout, certificate, hasSlowDrives }),
  })
  return [
    anvil('Anvil'),
    ...(options.old === undefined ? [] : [anvil('old', options.old)]),
    ...peers.map((name) =>
      name === 'minio'
        ? { name, isPeer: true, start: () => startMinio(hosts, certificate, hasSlowDrives) }
        : { name, isPeer: false, start: () => startPeer(name, hosts[0]) },
    ),
  ]
}

/**
 * What the threads of Anvil's cluster need for one request: on the node that the clients talk to, and on the five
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

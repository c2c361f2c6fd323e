/**
 * `npm run bench`: signed PUT and GET against one node on the embedded default, over a matrix of worker counts, sizes
 * and connections. Prints every figure, and writes them as JSON. To choose thread counts, use `anvil tune`.
 *
 *   npm run bench                          the whole matrix
 *   npm run bench -- --quick               one short case of each kind; writes no table
 *   npm run bench -- --copies              only what the metadata mirror costs; writes that table of performance.md
 *   npm run bench -- --versioned           only what versions cost a PUT; writes nothing
 *   npm run bench -- --peer versitygw      another server in the same run (also: minio, seaweedfs); may be repeated
 *   npm run bench -- --workers 1,2,4       instead of 1, 2, 4 … up to the number of cores
 *   npm run bench -- --drives 6            drives of the node
 *   npm run bench -- --sizes 4096,65536    only these sizes
 *   npm run bench -- --seconds 2           measured time of each case
 *   npm run bench -- --json FILE           where the JSON goes (default: out/bench.json)
 *
 * `npm run bench -- --against seaweedfs,seaweedfs-fsync,minio`: Anvil with six drives and other servers in turns. A run
 * of all loads against the peers of its table (SETUPS) writes that table of performance.md.
 *
 *   --tls                                  downloads over TLS (MinIO alone)
 *   --slow-drives                          drives of 150 reads and 150 writes a second (MinIO alone; needs root)
 *   --database-delay 1                     a Postgres that is so many milliseconds away (with --old)
 *   --mask sha,gfni,avx512                 hides these features of the processor from all servers; writes no table
 *   --counts                               also count the work for each request (needs root and perf)
 *   --loads 'PUT 64 MiB,HEAD'              only loads whose name contains one of these
 *   --rounds 3 --seconds 3 --warm-up 2     the defaults: turns of each server, and seconds of a turn and of the warm-up
 *   --old FOLDER                           also the Anvil of another checkout
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { failuresOf, hasFailures, sizeName, throughput } from '../src/main/cli/bench/load.ts'
import { LOOPBACK } from '../test/support/node-process.ts'
import { compare, COMPARISON_FLAGS, comparisonPlan, isPublishable, peerNames, type Contender } from './against.ts'
import { startAnvil } from './anvil-target.ts'
import { casesOf, FULL, QUICK, type Plan } from './cases.ts'
import { certificateFor } from './certificate.ts'
import { countRows, CPU_NOTE, detailText, methodOf, summaryRows } from './comparison-tables.ts'
import { measureCopies, type CopiesRound } from './copies.ts'
import { DISTANT_DATABASE_LOADS, ONE_HOST_LOADS, SLOW_DRIVE_LOADS, TLS_LOADS } from './loads.ts'
import { createBucket, fill, measure, type Measurement } from './measure.ts'
import { MINIO_NOTE, startMinio } from './minio.ts'
import { installedBinary, PEERS, startPeer } from './peers.ts'
import { aligned, commit, copiesRows, machine, textTable, today, writeTable } from './report.ts'
import type { Target } from './target.ts'
import { measureVersions } from './versions.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))

const { values: options } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    copies: { type: 'boolean', default: false },
    ...COMPARISON_FLAGS,
    tls: { type: 'boolean', default: false },
    'slow-drives': { type: 'boolean', default: false },
    'database-delay': { type: 'string' },
    versioned: { type: 'boolean', default: false },
    peer: { type: 'string', multiple: true, default: [] },
    workers: { type: 'string' },
    drives: { type: 'string' },
    sizes: { type: 'string' },
    json: { type: 'string', default: join(ROOT, 'out', 'bench.json') },
  },
})

/** 1, 2, 4 … and the number of cores itself. */
function workerCounts(): number[] {
  if (options.workers !== undefined) return options.workers.split(',').map(Number)
  const cores = availableParallelism()
  const counts = [cores]
  for (let count = 1; count < cores; count *= 2) counts.push(count)
  return options.quick ? [cores] : counts.sort((a, b) => a - b)
}

function plan(): Plan {
  const chosen = options.quick ? QUICK : FULL
  const whole = options.seconds === undefined ? chosen : { ...chosen, measureMs: Number(options.seconds) * 1000 }
  if (options.sizes === undefined) return whole
  const wanted = new Set(options.sizes.split(',').map(Number))
  return { ...whole, sizes: whole.sizes.filter(({ sizeBytes }) => wanted.has(sizeBytes)) }
}

async function runTarget(target: Target, into: Measurement[]): Promise<void> {
  const chosen = plan()
  process.stdout.write(`\n${target.name}\n`)
  await createBucket(target)
  const filled = new Set<number>()
  const mine: Measurement[] = []
  for (const one of casesOf(chosen)) {
    if (one.operation === 'GET' && !filled.has(one.sizeBytes)) {
      await fill(target, one.sizeBytes, one.objects)
      filled.add(one.sizeBytes)
    }
    const measured = await measure(target, one, one.objects, chosen)
    const name = `${one.operation} ${sizeName(one.sizeBytes)} x ${one.connections}`
    process.stdout.write(`  ${name}: ${throughput(measured).toFixed(1)} MB/s, failed ${failuresOf(measured)}\n`)
    mine.push(measured)
  }
  process.stdout.write(`${textTable(mine)}\n`)
  into.push(...mine)
}

async function withTarget(start: Promise<Target>, into: Measurement[]): Promise<void> {
  const target = await start
  try {
    await runTarget(target, into)
  } finally {
    await target.stop()
  }
}

// an interrupted run leaves no server behind: what was started is ended on `exit`
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1))

/** A round takes a few seconds for each case. */
const COPIES_ROUNDS = 9

async function runCopies(rounds: number): Promise<CopiesRound[]> {
  process.stdout.write('\nPUT of 4 KiB on six drives, with the metadata mirror and without it\n')
  const copies = await measureCopies(rounds)
  process.stdout.write(`${aligned(copiesRows(copies))}\n`)
  return copies
}

/** Runs all cases, and returns what was measured. */
async function runAll(): Promise<Measurement[]> {
  const startedMs = Date.now()
  const host = machine()
  const matrix: Measurement[] = []
  const others: Measurement[] = []
  const drives = Number(options.drives ?? 1)
  for (const workers of workerCounts()) await withTarget(startAnvil({ workers, gatewayThreads: null, drives }), matrix)
  if (!options.quick) {
    // the gateways' side of the question, with as many workers as cores
    for (const gatewayThreads of [0, 1])
      await withTarget(startAnvil({ workers: availableParallelism(), gatewayThreads, drives }), matrix)
  }
  for (const peer of options.peer) await withTarget(startPeer(peer), others)
  const copies = await runCopies(options.quick ? 1 : COPIES_ROUNDS)

  process.stdout.write(`${Math.round((Date.now() - startedMs) / 1000)} s\n`)

  const report = {
    date: today(),
    commit: commit(),
    machine: host,
    copies,
    command: ['npm run bench', ...(process.argv.length > 2 ? ['--', ...process.argv.slice(2)] : [])].join(' '),
    measurements: [...matrix, ...others],
    notes: options.peer.map((peer) => `${peer}: ${PEERS[peer]!.note}.`),
  }
  mkdirSync(dirname(options.json), { recursive: true })
  writeFileSync(options.json, `${JSON.stringify(report, null, 2)}\n`)
  return [...report.measurements, ...measurementsOf(copies)]
}

async function runCopiesAlone(): Promise<Measurement[]> {
  const host = machine()
  const copies = await runCopies(COPIES_ROUNDS)
  writeTable('metadata mirror', `Medians of ${COPIES_ROUNDS} short rounds.`, host, copiesRows(copies))
  return measurementsOf(copies)
}

const measurementsOf = (copies: readonly CopiesRound[]): Measurement[] =>
  copies.flatMap((round) => [round.with, round.without])

async function runVersions(): Promise<Measurement[]> {
  const fraction = await measureVersions(options.quick ? 3 : COPIES_ROUNDS)
  process.stdout.write(`PUT of 4 KiB into a bucket with versions: ${fraction.toFixed(2)} of those without\n`)
  return []
}

/** The tables of performance.md, each with its loads and its peers. */
const SETUPS = {
  'one host': { loads: ONE_HOST_LOADS, peers: 'minio,seaweedfs,seaweedfs-fsync' },
  'one host, TLS': { loads: TLS_LOADS, peers: 'minio' },
  'slow drives': { loads: SLOW_DRIVE_LOADS, peers: 'minio' },
  'distant database': { loads: DISTANT_DATABASE_LOADS, peers: null },
}

function setupName(): keyof typeof SETUPS {
  if (options['database-delay'] !== undefined) return 'distant database'
  return options['slow-drives'] ? 'slow drives' : options.tls ? 'one host, TLS' : 'one host'
}

async function contendersOf(peers: readonly string[], drives: number): Promise<Contender[]> {
  const { 'slow-drives': hasSlowDrives, 'database-delay': delay } = options
  if ((hasSlowDrives || options.tls) && peers.some((name) => name !== 'minio'))
    throw new Error('--tls and --slow-drives work only against minio')
  for (const peer of peers) installedBinary(peer)
  const certificate = options.tls ? await certificateFor([LOOPBACK]) : undefined
  const databaseDelayMs = delay === undefined ? undefined : Number(delay)
  const settings = { workers: null, gatewayThreads: null, drives, certificate, hasSlowDrives, databaseDelayMs }
  const anvil = (name: string, checkout?: string): Contender => ({
    name,
    isPeer: false,
    start: () => startAnvil({ ...settings, checkout }),
  })
  const peer = (name: string): Contender => ({
    name,
    isPeer: true,
    start: () => (name === 'minio' ? startMinio([LOOPBACK], certificate, hasSlowDrives) : startPeer(name)),
  })
  return [anvil('Anvil'), ...(options.old === undefined ? [] : [anvil('old', options.old)]), ...peers.map(peer)]
}

async function runAgainst(): Promise<Measurement[]> {
  const host = machine()
  const setup = SETUPS[setupName()]
  const sizes = options.sizes?.split(',').map(Number)
  const loads = setup.loads.filter(({ sizeBytes }) => sizes?.includes(sizeBytes) ?? true)
  const chosen = comparisonPlan(loads, options.quick ? { rounds: '1', seconds: '1', ...options } : options)
  const drives = Number(options.drives ?? 6)
  const peers = peerNames(options.against)
  const contenders = await contendersOf(peers, drives)
  const comparisons = await compare(contenders, chosen, (one) => process.stdout.write(`${detailText(one)}\n\n`))
  const summary = summaryRows(comparisons, contenders, drives === 6 && peers.length > 0)
  process.stdout.write(`${aligned(summary)}\n\n${methodOf(chosen)} ${CPU_NOTE}\n`)
  if (chosen.hasCounts) process.stdout.write(`\n${aligned(countRows(comparisons))}\n`)
  const isWholeTable =
    chosen.loads.length === setup.loads.length &&
    isPublishable(chosen) &&
    drives === 6 &&
    options.old === undefined &&
    peers.toSorted().join() === setup.peers
  if (isWholeTable) {
    const notes = [...peers.map((name) => (name === 'minio' ? MINIO_NOTE : PEERS[name]!.note)), methodOf(chosen)]
    writeTable(setupName(), notes.join('. '), host, summaryRows(comparisons, contenders, false))
  }
  return comparisons.flatMap(({ rounds }) => rounds.flat())
}

const chosen =
  options.against.length > 0 || options.old !== undefined
    ? runAgainst
    : options.versioned
      ? runVersions
      : options.copies
        ? runCopiesAlone
        : runAll
const failures = (await chosen()).filter(hasFailures)
for (const one of failures)
  process.stdout.write(
    `failed: ${one.target}, ${one.operation} ${sizeName(one.sizeBytes)} x ${one.connections}: ${failuresOf(one)}\n`,
  )
if (failures.length > 0) process.exitCode = 1

/**
 * Measures the CPU time that each kind of thread needs for a request. From this, it computes how many cores a node can
 * use. Work that runs on a single thread can limit a node before all cores are busy.
 *
 *   node scripts/node24.mjs bench/cores.ts [drives, default 1]
 */
import { threadDefaults } from '../src/main/config/settings.ts'
import { loadName } from '../src/main/cli/bench/load.ts'
import { startAnvil } from './anvil-target.ts'
import { KIB } from './cases.ts'
import { PLAIN_LOADS } from './loads.ts'
import { createBucket, fill, measure } from './measure.ts'
import { threadsOf } from './processes.ts'
import { aligned, failuresOf, median } from './report.ts'
import type { Target } from './target.ts'

const ROUNDS = 5
const TIMES = { sizes: [], warmUpMs: 1000, measureMs: 3000 }
const KINDS: Record<string, string> = { MainThread: 'main', 'gateway-1': 'gateways', WorkerThread: 'workers' }
const CORES = [2, 4, 8, 16]
const OBJECTS = 100

/** Milliseconds of CPU for one request. */
interface Fractions {
  /** Always a single thread. */
  main: number
  /** Shared by ANVIL_GATEWAY_THREADS. */
  gateways: number
  /** Shared by ANVIL_WORKERS. */
  workers: number
  /** The engine, the drives and V8's helpers: as many threads as they need. */
  engine: number
  postgres: number
}

const total = (fractions: Fractions): number => Object.values(fractions).reduce((sum, fraction) => sum + fraction, 0)

/** How many cores the load keeps busy with the default settings, if only the CPU limits it. */
function usedCores(fractions: Fractions, cores: number): number {
  const { gatewayThreads, workers } = threadDefaults(cores)
  const limits =
    gatewayThreads === 0
      ? [1 / (fractions.main + fractions.gateways), workers / fractions.workers]
      : [1 / fractions.main, gatewayThreads / fractions.gateways, workers / fractions.workers]
  return Math.min(cores, ...limits.map((limit) => limit * total(fractions)))
}

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))
const anvil = await startAnvil({ workers: 1, gatewayThreads: 1, drives: Number(process.argv[2] ?? 1) })
try {
  const target: Target = { ...anvil, threads: () => [threadsOf(anvil.pid())] }
  await createBucket(target)

  await fill(target, 4 * KIB, 1000)
  const rows = [
    [
      'load (connections)',
      'CPU ms',
      'main',
      'gateways',
      'workers',
      'engine',
      'Postgres',
      ...CORES.map((cores) => `used of ${cores} cores`),
    ],
  ]
  for (const load of PLAIN_LOADS) {
    if (load.operation === 'GET') await fill(target, load.sizeBytes, load.connections)
    const rounds: Fractions[] = []
    for (let round = 0; round < ROUNDS; round++) {
      const one = await measure(target, load, load.operation === 'GET' ? load.connections : OBJECTS, TIMES)
      if (failuresOf(one) !== '0') throw new Error(`${loadName(load)}: ${failuresOf(one)}`)
      const each = (kind: string): number =>
        (one.threads[0]!.filter(({ name }) => (KINDS[name] ?? 'engine') === kind).reduce(
          (sum, { cpuSeconds }) => sum + cpuSeconds,
          0,
        ) /
          one.requests) *
        1000
      rounds.push({
        main: each('main'),
        gateways: each('gateways'),
        workers: each('workers'),
        engine: each('engine'),
        postgres: (one.databaseCpuSeconds / one.requests) * 1000,
      })
    }
    const middle = (fraction: keyof Fractions): number => median(rounds.map((fractions) => fractions[fraction]))
    const fractions: Fractions = {
      main: middle('main'),
      gateways: middle('gateways'),
      workers: middle('workers'),
      engine: middle('engine'),
      postgres: middle('postgres'),
    }
    rows.push([
      loadName(load),
      total(fractions).toFixed(2),
      ...Object.values(fractions).map((fraction: number) => `${Math.round((fraction / total(fractions)) * 100)} %`),
      ...CORES.map((cores) => usedCores(fractions, cores).toFixed(1)),
    ])
    process.stdout.write(`${rows.at(-1)!.join('  ')}\n`)
  }
  process.stdout.write(
    `\nCPU for one request, by kind of thread: medians of ${ROUNDS} rounds with one gateway thread and one worker. The last columns are computed from them: how many cores the load can use with the default settings.\n\n${aligned(rows)}\n`,
  )
} finally {
  await anvil.stop()
}

/**
 * Measures a node with many drives: how long it takes to start, and what it holds while it is idle. The drives are
 * folders in TMPDIR, so they share one disk.
 *
 *   node scripts/node24.mjs bench/many-drives.ts                 96 drives
 *   node scripts/node24.mjs bench/many-drives.ts --drives 128
 *   node scripts/node24.mjs bench/many-drives.ts --seconds 20    watches each idle phase this long, instead of 70 s
 *   node scripts/node24.mjs bench/many-drives.ts --old FOLDER    another checkout instead of this one
 */
import { globSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { returns, stores } from '../test/support/host-limits.ts'
import { NodeProcess } from '../test/support/node-process.ts'
import { KIB, MIB } from './cases.ts'
import { cpuSeconds, memoryOfTree } from './processes.ts'
import { aligned } from './report.ts'

const OBJECTS = 240
const CLIENTS = 16
const SIZES = [64 * KIB, MIB, 6 * MIB]
/** The threads of the last work end in this time. */
const SETTLE_MS = 5000
const SAMPLE_MS = 250

const { values: options } = parseArgs({
  options: {
    drives: { type: 'string', default: '96' },
    seconds: { type: 'string', default: '70' },
    old: { type: 'string' },
  },
})
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

const node = await NodeProcess.create({
  drives: Number(options.drives),
  checkout: options.old,
  env: { ANVIL_BOOTSTRAP_BUCKETS: 'things' },
})
const rows = [['after', 'took', 'threads', 'at most', 'RSS', 'with Postgres', 'open files', 'on drives', 'CPU']]
try {
  await measure('the first start', () => node.start())
  await measure(`${OBJECTS} PUTs and GETs`, load)
  await node.stop()
  await measure('a restart', () => node.start())
} finally {
  await node.dispose()
}
process.stdout.write(
  `\n${aligned(rows)}\n\n${options.drives} drives, after ${options.seconds} s without requests. ` +
    '"At most" and CPU (of one core) cover that time. "With Postgres" is the PSS of all processes.\n',
)

async function load(): Promise<void> {
  const numbers = Array.from({ length: OBJECTS }, (_, i) => i).values()
  const client = async (): Promise<void> => {
    for (const i of numbers) {
      const body = Buffer.alloc(SIZES[i % SIZES.length]!, i)
      await stores(node, `object${i}`, body)
      await returns(node, `object${i}`, body)
    }
  }
  await Promise.all(Array.from({ length: CLIENTS }, client))
}

async function measure(name: string, work: () => Promise<unknown>): Promise<void> {
  const beganMs = performance.now()
  await work()
  const tookMs = performance.now() - beganMs
  await sleep(SETTLE_MS)
  const [idleSinceMs, cpuBefore] = [performance.now(), cpuSeconds(node.pid)]
  const threads: number[] = []
  for (; performance.now() - idleSinceMs < Number(options.seconds) * 1000; await sleep(SAMPLE_MS))
    threads.push(statusField('Threads'))
  const cpu = (cpuSeconds(node.pid) - cpuBefore) / ((performance.now() - idleSinceMs) / 1000)
  const files = node.drives.flatMap((cwd) => globSync('**', { cwd }).map((file) => join(cwd, file)))
  rows.push([
    name,
    `${(tookMs / 1000).toFixed(1)} s`,
    String(Math.min(...threads)),
    String(Math.max(...threads)),
    mebibytes(statusField('VmRSS') * KIB),
    mebibytes(memoryOfTree(node.pid)),
    String(readdirSync(`/proc/${node.pid}/fd`).length),
    mebibytes(files.reduce((sum, file) => sum + (statSync(file, { throwIfNoEntry: false })?.blocks ?? 0) * 512, 0)),
    `${(cpu * 100).toFixed(1)} %`,
  ])
}

function statusField(name: string): number {
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))![1])
}

function mebibytes(bytes: number): string {
  return `${(bytes / MIB).toFixed(0)} MiB`
}

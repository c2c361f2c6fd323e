/**
 * Small objects under storage classes, on one host. Needs root, and the blkio controller of cgroup v1.
 *
 *   node scripts/node24.mjs bench/classes.ts           SSDs alone, beside spinning disks with and without SSDs
 *   node scripts/node24.mjs bench/classes.ts --codes   4 + 2 beside 8 + 2 and 8 + 3, on twelve folders
 *
 * --loads, --rounds, --seconds and --warm-up work as in main.ts.
 */
import { parseArgs } from 'node:util'
import { figureText, hasFailures, perSecond } from '../src/main/cli/bench/load.ts'
import type { Status } from '../test/support/status.ts'
import { until } from '../test/support/until.ts'
import { compare, COMPARISON_FLAGS, comparisonPlan, isPublishable, type Comparison, type Contender } from './against.ts'
import { startAnvil, type AnvilTarget } from './anvil-target.ts'
import { methodOf } from './comparison-tables.ts'
import { SMALL_LOADS } from './loads.ts'
import { aligned, machine, median, writeTable } from './report.ts'

const SSDS = 4
const DISKS = 6
const DEFAULTS = { workers: null, gatewayThreads: null }

const { values: options } = parseArgs({ options: { ...COMPARISON_FLAGS, codes: { type: 'boolean', default: false } } })
const plan = comparisonPlan(SMALL_LOADS, { rounds: '5', ...options })

const contender = (name: string, start: () => Promise<AnvilTarget>): Contender => ({ name, isPeer: false, start })

const withKinds = (ssds: number, disks: number): Promise<AnvilTarget> =>
  startAnvil({ ...DEFAULTS, drives: ssds + disks, hasSlowDrives: true, fastDrives: ssds })

async function mixed(): Promise<AnvilTarget> {
  const target = await withKinds(SSDS, DISKS)
  const { node } = target
  await node.admin('drive', 'set-kind', 'ssd', ...node.drives.slice(0, SSDS))
  await node.admin('drive', 'set-kind', 'hdd', ...node.drives.slice(SSDS))
  await node.admin('class', 'set', 'STANDARD', '--kind', 'hdd', '--small-on-ssd')
  const isOnSsds = async (): Promise<boolean> => {
    const { drives, metadataCopies } = (await node.adminSocket('GET', '/status')) as Status
    return (
      drives.slice(0, SSDS).filter(({ driveId }) => metadataCopies!.drives.some((id) => id === driveId)).length === 3
    )
  }
  await until('the log of the metadata is on SSDs', isOnSsds, { timeoutMs: 120_000 })
  return target
}

async function withCode(code: string): Promise<AnvilTarget> {
  const target = await startAnvil({ ...DEFAULTS, drives: 12 })
  await target.node.admin('class', 'set', 'STANDARD', '--code', code)
  return target
}

const contenders = options.codes
  ? ['4+2', '8+2', '8+3'].map((code) => contender(code, () => withCode(code)))
  : [
      contender('SSDs', () => withKinds(SSDS, 0)),
      contender('disks with SSDs', mixed),
      contender('disks', () => withKinds(0, DISKS)),
    ]

/** Each ratio is the median of the rounds' ratios. */
function rowOf({ load, rounds }: Comparison): string[] {
  const ratio = (i: number): number => median(rounds.map((round) => perSecond(round[i]!) / perSecond(round[0]!)))
  const first = figureText(median(rounds.map((round) => perSecond(round[0]!))))
  return [load.name, first, ...contenders.slice(1).map((_, i) => ratio(i + 1).toFixed(2))]
}

const host = machine()
const comparisons = await compare(contenders, plan, () => process.stdout.write('.'))
const [first, ...others] = contenders.map(({ name }) => name)
const rows = [['load', `${first}, req/s`, ...others.map((name) => `${name} ÷ ${first}`)], ...comparisons.map(rowOf)]
process.stdout.write(`\n${aligned(rows)}\n\n${methodOf(plan)}\n`)
if (plan.loads.length === SMALL_LOADS.length && isPublishable(plan))
  writeTable(options.codes ? 'wide codes' : 'kinds of drives', methodOf(plan), host, rows)
process.exit(comparisons.some(({ rounds }) => rounds.flat().some(hasFailures)) ? 1 : 0)

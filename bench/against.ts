/**
 * Anvil beside other servers, load by load. All of them run at the same time and take each load in turns, so that
 * whatever else slows the machine down slows all of them. comparison-tables.ts prints the results.
 */
import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { addedFailures } from '../src/main/cli/bench/load.ts'
import { inTurns } from '../src/main/cli/bench/turns.ts'
import { NO_NEW_COPIES_BELOW } from '../src/main/placement/full-copies.ts'
import { bytesOf } from '../src/shared/file-systems.ts'
import { GIB } from '../src/shared/limits.ts'
import { maskEnvironment, serverMask } from './cpu-masks.ts'
import type { NamedLoad } from './loads.ts'
import { createBucket, type Measurement } from './measure.ts'
import { scenarioOf, type Scenario } from './scenarios.ts'
import type { Target } from './target.ts'

/** The flags that both comparisons have, for `parseArgs`. */
export const COMPARISON_FLAGS = {
  against: { type: 'string', multiple: true, default: [] as string[] },
  old: { type: 'string' },
  loads: { type: 'string' },
  rounds: { type: 'string' },
  seconds: { type: 'string' },
  'warm-up': { type: 'string' },
  mask: { type: 'string' },
  counts: { type: 'boolean', default: false },
} as const

/** Figures go into the documentation only with at least so many rounds, of at least so many seconds. */
const PUBLISHED_ROUNDS = 3
const PUBLISHED_SECONDS = 3

export const isPublishable = ({ rounds, measureMs, mask }: ComparisonPlan): boolean =>
  mask === '' && rounds >= PUBLISHED_ROUNDS && measureMs >= PUBLISHED_SECONDS * 1000

export interface ComparisonPlan {
  loads: readonly NamedLoad[]
  rounds: number
  measureMs: number
  warmUpMs: number
  /** Whether each load ends with one more turn, in which the work of each server is counted. */
  hasCounts: boolean
  /** The features of the processor that the servers do not see (cpu-masks.ts). */
  mask: string
}

/** @throws Error if a flag is wrong */
export function comparisonPlan(
  all: readonly NamedLoad[],
  flags: Partial<Record<'loads' | 'mask' | 'rounds' | 'seconds' | 'warm-up', string | undefined>> & {
    counts?: boolean
  },
): ComparisonPlan {
  const parts = flags.loads?.split(',').map((part) => part.trim()) ?? ['']
  const unknown = parts.find((part) => !all.some((load) => load.name.includes(part)))
  if (unknown !== undefined)
    throw new Error(`no load has "${unknown}" in its name: ${all.map(({ name }) => name).join('; ')}`)
  const positive = (name: 'rounds' | 'seconds' | 'warm-up', unset: number): number => {
    const value = Number(flags[name] ?? unset)
    if (!(value > 0)) throw new Error(`--${name} must be a number above 0`)
    return value
  }
  return {
    loads: all.filter((load) => parts.some((part) => load.name.includes(part))),
    rounds: Math.ceil(positive('rounds', PUBLISHED_ROUNDS)),
    measureMs: positive('seconds', PUBLISHED_SECONDS) * 1000,
    warmUpMs: positive('warm-up', 2) * 1000,
    hasCounts: flags.counts === true,
    mask: flags.mask ?? '',
  }
}

/** `--against a,b` and `--against a --against b` mean the same. */
export const peerNames = (flags: readonly string[]): string[] => flags.flatMap((flag) => flag.split(','))

export interface Contender {
  name: string
  /** Whether Anvil is divided by this server, if it is the faster one. Others are only shown. */
  isPeer: boolean
  start(): Promise<Target>
}

export interface Comparison {
  load: NamedLoad
  /** For each round, one measurement of each contender. */
  rounds: Measurement[][]
  /** The turn of each contender that was counted, if the plan has one. */
  counted: Measurement[]
}

/**
 * Once the loads have written this much, all servers start again with empty drives before a load that needs nothing of
 * it. Deleting the objects would not do: Anvil and MinIO free the space later, with CPU that the next load would lack.
 */
const MOST_WRITTEN_BYTES = 6 * GIB
const COUNTED_MS = 1000
const FRESH_MS = 5000

/**
 * @param contenders the first is the Anvil that is judged
 * @param report is called after each load
 */
export async function compare(
  contenders: readonly Contender[],
  plan: ComparisonPlan,
  report: (comparison: Comparison) => void,
): Promise<Comparison[]> {
  Object.assign(serverMask, maskEnvironment(plan.mask))
  useOwnTemporaryFolder()
  const targets: Target[] = []
  const stopAll = async (): Promise<void> => void (await Promise.all(targets.splice(0).map((one) => one.stop())))
  const comparisons: Comparison[] = []
  const fixtures = new Set<string>()
  let writtenBytes = 0
  try {
    for (const load of plan.loads) {
      const scenario = scenarioOf(load)
      if (load.kind === 'fresh') {
        await stopAll()
        const rounds = await inTurns(contenders, plan.rounds, (contender) => measureFresh(contender, scenario))
        comparisons.push({ load, rounds, counted: [] })
        report(comparisons.at(-1)!)
        continue
      }
      const { fixture } = scenario
      if ((writtenBytes > MOST_WRITTEN_BYTES || !hasRoom()) && !fixtures.has(fixture?.name ?? '')) await stopAll()
      if (targets.length === 0) {
        if (!hasRoom())
          throw new Error(`${tmpdir()} is so full that Anvil would store no full copies. Free some space.`)
        await startAll(contenders, targets)
        fixtures.clear()
        writtenBytes = 0
      }
      if (fixture !== undefined && !fixtures.has(fixture.name)) {
        for (const target of targets) await fixture.write(target)
        fixtures.add(fixture.name)
        writtenBytes += fixture.bytes * targets.length
      }
      const { rounds, warmUp, counted } = await measureLoad(targets, scenario, plan)
      if (load.operation === 'PUT' || load.operation === 'COPY')
        for (const one of [...warmUp, ...rounds.flat(), ...counted]) writtenBytes += one.requests * one.sizeBytes
      comparisons.push({ load, rounds, counted })
      report({ load, rounds, counted })
    }
  } finally {
    await stopAll()
  }
  return comparisons
}

/** Whether Anvil goes on storing small objects as full copies during a load. Without them, it is much slower. */
function hasRoom(): boolean {
  const { totalBytes, freeBytes } = bytesOf(statfsSync(tmpdir()))
  return freeBytes > totalBytes * NO_NEW_COPIES_BELOW + 3 * GIB
}

/** Puts the folders of all servers into one that is removed at exit, so that an interrupted run leaves no gigabytes. */
function useOwnTemporaryFolder(): void {
  const dir = mkdtempSync(join(tmpdir(), 'anvil-bench-'))
  // For root, Postgres runs under another account, which must be able to enter the folder.
  chmodSync(dir, 0o755)
  process.env['TMPDIR'] = dir
  process.once('exit', () => rmSync(dir, { recursive: true, force: true, maxRetries: 10 }))
}

/** Servers wait for much of their start, so they start side by side. */
async function startAll(contenders: readonly Contender[], into: Target[]): Promise<void> {
  const starts = await Promise.allSettled(contenders.map(async (one) => ({ ...(await one.start()), name: one.name })))
  for (const start of starts) if (start.status === 'fulfilled') into.push(start.value)
  for (const start of starts) if (start.status === 'rejected') throw start.reason
  for (const target of into) await createBucket(target)
}

/** Measures the first seconds of a server that has just started on empty drives. */
async function measureFresh(contender: Contender, scenario: Scenario): Promise<Measurement> {
  const started: Target[] = []
  try {
    await startAll([contender], started)
    flushDisk()
    return await scenario.turn(started[0]!, { durationMs: FRESH_MS, isCounted: false })
  } finally {
    await started[0]?.stop()
  }
}

/** SeaweedFS does not flush. Without this, the next server would wait for the disk to write SeaweedFS's data. */
const flushDisk = (): void => void execFileSync('sync', ['--file-system', tmpdir()])

async function measureLoad(
  targets: readonly Target[],
  scenario: Scenario,
  { rounds: count, measureMs, warmUpMs, hasCounts }: ComparisonPlan,
): Promise<{ warmUp: Measurement[]; rounds: Measurement[][]; counted: Measurement[] }> {
  const turn = (target: Target, durationMs: number, isCounted = false): Promise<Measurement> => {
    flushDisk()
    return scenario.turn(target, { durationMs, isCounted })
  }
  const warmUp = (await inTurns(targets, 1, (target) => turn(target, warmUpMs)))[0]!
  const rounds = await inTurns(targets, count, (target) => turn(target, measureMs))
  // A request that failed during the warm-up is reported too.
  for (const [i, first] of rounds[0]!.entries()) first.failures = addedFailures([warmUp[i]!, first])
  const counted = await inTurns(targets, hasCounts ? 1 : 0, (target) => turn(target, COUNTED_MS, true))
  return { warmUp, rounds, counted: counted.flat() }
}

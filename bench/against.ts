/**
 * Anvil beside another server, load by load. All of them run at the same time and take each load in turns, so that
 * whatever else slows the machine down slows all of them. The results are ratios.
 */
import { startAnvil } from './anvil-target.ts'
import { KIB, MIB, sizeName, type Case } from './cases.ts'
import { createBucket, fill, measure, type Measurement } from './measure.ts'
import { startPeer } from './peers.ts'
import { aligned, failuresOf, median, perSecond, serverCpu } from './report.ts'
import type { Operation } from './protocol.ts'

interface Load extends Case {
  /** What six drives are to reach against SeaweedFS. */
  goal: { throughput: number; cpu: number }
}

const load = (operation: Operation, sizeBytes: number, connections: number, throughput: number, cpu: number): Load => ({
  operation,
  sizeBytes,
  connections,
  signedPayload: operation === 'PUT',
  goal: { throughput, cpu },
})

export const LOADS: readonly Load[] = [
  load('PUT', 4 * KIB, 1, 2, 0.4),
  load('PUT', 4 * KIB, 64, 3, 0.25),
  load('GET', 4 * KIB, 1, 2.5, 0.3),
  load('GET', 4 * KIB, 64, 4, 0.2),
  load('HEAD', 4 * KIB, 16, 4, 0.2),
  load('LIST', 4 * KIB, 4, 3, 0.25),
  load('PUT', 64 * KIB, 1, 1.5, 0.6),
  load('PUT', 64 * KIB, 16, 2.5, 0.4),
  load('GET', 64 * KIB, 64, 3.5, 0.25),
  load('PUT', MIB, 16, 5, 0.15),
  load('GET', MIB, 16, 2, 0.35),
  load('PUT', 64 * MIB, 4, 6, 0.12),
  load('GET', 64 * MIB, 4, 2, 0.35),
]

/** How many objects the reads go through in turn. A page of a listing has 1000 keys. */
const objectsOf = (sizeBytes: number): number => (sizeBytes <= 64 * KIB ? 1000 : sizeBytes <= MIB ? 100 : 4)

export const loadName = ({ operation, sizeBytes, connections }: Case): string =>
  operation === 'LIST'
    ? `LIST, a page of 1000 (${connections})`
    : `${operation} ${sizeName(sizeBytes)} (${connections})`

export interface Comparison {
  load: Load
  /** One of each target and round, in the order of `targets`. */
  rounds: Measurement[][]
}

/** @param drives how many drives each of Anvil's nodes has */
export async function compare(
  peer: string,
  drives: readonly number[],
  loads: readonly Load[],
  rounds: number,
  measureMs: number,
): Promise<Comparison[]> {
  const targets = []
  try {
    targets.push(await startPeer(peer))
    for (const count of drives) targets.push(await startAnvil({ workers: null, gatewayThreads: null, drives: count }))
    for (const target of targets) await createBucket(target)
    const filled = new Set<number>()
    const comparisons: Comparison[] = []
    for (const load of loads) {
      const objects = objectsOf(load.sizeBytes)
      if (load.operation !== 'PUT' && !filled.has(load.sizeBytes)) {
        for (const target of targets) await fill(target, load.sizeBytes, objects)
        filled.add(load.sizeBytes)
      }
      const comparison: Comparison = { load, rounds: [] }
      for (let round = 0; round < rounds; round++) {
        const measured: Measurement[] = []
        // each goes first as often as the others
        for (let i = 0; i < targets.length; i++) {
          const index = (i + round) % targets.length
          measured[index] = await measure(targets[index]!, load, objects, { sizes: [], warmUpMs: 500, measureMs })
        }
        comparison.rounds.push(measured)
      }
      comparisons.push(comparison)
      process.stdout.write(`${cellsOf(comparison).join('  ')}\n`)
    }
    return comparisons
  } finally {
    for (const target of targets) await target.stop()
  }
}

/** The median of what each round says, against the peer of the same round. */
function ratios({ rounds }: Comparison, index: number): { throughput: number; cpu: number } {
  const against = (figure: (one: Measurement) => number): number =>
    median(rounds.map((round) => figure(round[index]!) / figure(round[0]!)))
  return { throughput: against(perSecond), cpu: against((one) => serverCpu(one) / one.requests) }
}

const times = (ratio: number): string => (Number.isFinite(ratio) ? `${ratio.toFixed(ratio < 0.995 ? 2 : 1)} ×` : '-')

function cellsOf(comparison: Comparison): string[] {
  const {
    load: { goal },
    rounds,
  } = comparison
  const anvils = rounds[0]!.slice(1).map((_, i) => i + 1)
  const failures = rounds
    .flat()
    .filter((one) => failuresOf(one) !== '0')
    .map((one) => `${one.target}: ${failuresOf(one)}`)
  return [
    loadName(comparison.load),
    ...anvils.flatMap((index) => {
      const { throughput, cpu } = ratios(comparison, index)
      return [times(throughput), times(cpu), median(rounds.map((round) => round[index]!.p50Ms)).toFixed(2)]
    }),
    times(goal.throughput),
    times(goal.cpu),
    failures.join('; ') || '0',
  ]
}

export function comparisonRows(comparisons: readonly Comparison[], drives: readonly number[]): string[][] {
  const columns = drives.flatMap((count) =>
    ['throughput', 'CPU', 'p50 ms'].map((name) => `${count === 1 ? 'one drive' : `${count} drives`}: ${name}`),
  )
  return [['load (connections)', ...columns, 'goal: throughput', 'CPU', 'failed'], ...comparisons.map(cellsOf)]
}

export const comparisonText = (comparisons: readonly Comparison[], drives: readonly number[]): string =>
  aligned(comparisonRows(comparisons, drives))

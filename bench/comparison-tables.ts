/** The results of against.ts as tables: for the terminal, and for docs/operate/performance.md. */
import {
  addedFailures,
  carriesBodies,
  failuresOf,
  figureText,
  hasFailures,
  perSecond,
  throughput,
  type Load,
} from '../src/main/cli/bench/load.ts'
import { median } from '../src/main/cli/bench/turns.ts'
import { KIB } from '../src/shared/limits.ts'
import type { Comparison, ComparisonPlan, Contender } from './against.ts'
import type { Measurement } from './measure.ts'
import { aligned, serverCpu } from './report.ts'

type Figure = (one: Measurement) => number

/** Large objects are counted in bytes, and all other loads in requests. */
const isLarge = (load: Load): boolean => carriesBodies(load) && load.sizeBytes > 64 * KIB
const speed: Figure = (one) => (isLarge(one) ? throughput(one) : perSecond(one))
const speedUnit = (load: Load): string => (isLarge(load) ? 'MB/s' : 'req/s')
const cpu: Figure = (one) => serverCpu(one) / (isLarge(one) ? one.bodyBytes / 1e9 : one.requests / 1000)

const medianOf = ({ rounds }: Comparison, index: number, figure: Figure): number =>
  median(rounds.map((round) => figure(round[index]!)))

/** For each round, Anvil's throughput divided by that of another contender. */
const ratios = ({ rounds }: Comparison, index: number): number[] =>
  rounds.map((round) => perSecond(round[0]!) / perSecond(round[index]!))

/** For each round, Anvil's throughput divided by that of the peer with the best median. Empty without peers. */
function ratiosToFasterPeer(comparison: Comparison, contenders: readonly Pick<Contender, 'isPeer'>[]): number[] {
  const all = contenders.flatMap(({ isPeer }, index) => (isPeer ? [ratios(comparison, index)] : []))
  return all.toSorted((a, b) => median(a) - median(b))[0] ?? []
}

/** On one host, PUTs with so many connections should be so much faster than on each peer that flushes. */
const BESIDE_FLUSHING = { connections: 16, ratio: 2, peers: ['minio', 'seaweedfs-fsync'] }

function reachesGoal(comparison: Comparison, contenders: readonly Contender[]): boolean {
  const { goal, operation, connections } = comparison.load
  const isOneHost = comparison.rounds[0]![0]!.network === null
  const isIngest = isOneHost && operation === 'PUT' && connections >= BESIDE_FLUSHING.connections
  return contenders.every(({ name, isPeer }, index) => {
    if (!isPeer || goal === null) return true
    if (goal === 'less CPU') return medianOf(comparison, 0, cpu) < medianOf(comparison, index, cpu)
    const least = isIngest && BESIDE_FLUSHING.peers.includes(name) ? BESIDE_FLUSHING.ratio : 0
    return median(ratios(comparison, index)) >= Math.max(goal, least)
  })
}

export const CPU_NOTE =
  'CPU is the seconds of all processes of a server, with Postgres: for 1000 requests, or for a gigabyte where ' +
  'the unit is MB/s.'

export const methodOf = ({ rounds, measureMs, warmUpMs }: ComparisonPlan): string =>
  `Medians of ${rounds} ${rounds === 1 ? 'round' : 'rounds'} of ${measureMs / 1000} s, after a warm-up of ${warmUpMs / 1000} s.`

/** One row for each load. */
export function summaryRows(
  comparisons: readonly Comparison[],
  contenders: readonly Contender[],
  hasGoals: boolean,
): string[][] {
  const names = contenders.map(({ name }) => name)
  const head = ['load (connections)', 'ratio', 'rounds', ...(hasGoals ? ['goal', 'reached'] : []), 'unit', ...names]
  const rows = comparisons.map((comparison) => {
    const { load, rounds } = comparison
    const all = ratiosToFasterPeer(comparison, contenders)
    const ratio = median(all)
    const each = (figure: Figure): string[] => names.map((_, i) => figureText(medianOf(comparison, i, figure)))
    const isClean = !rounds.flat().some(hasFailures)
    return [
      load.name,
      figureText(ratio),
      `${figureText(Math.min(...all))} to ${figureText(Math.max(...all))}`,
      ...(hasGoals ? [String(load.goal ?? '-'), isClean && reachesGoal(comparison, contenders) ? 'yes' : 'no'] : []),
      speedUnit(load),
      ...each(speed),
      ...each(cpu),
      failuresOf({ failures: addedFailures(rounds.flat()) }),
    ]
  })
  return [[...head, ...names.map((name) => `CPU: ${name}`), 'failed'], ...rows]
}

/** What one request costs each server, for the loads that were counted. */
export function countRows(comparisons: readonly Comparison[]): string[][] {
  const rows = comparisons.flatMap(({ load, counted }) =>
    counted.map(({ target, counts, network, requests }) => {
      const { roundTrips, flushes, writes, reads, systemCalls, writtenBytes, sleeps } = counts!
      const sums = [
        roundTrips,
        flushes,
        writes,
        reads,
        systemCalls,
        (network?.sentBytes ?? NaN) / KIB,
        writtenBytes / KIB,
        sleeps,
      ]
      return [load.name, target, ...sums.map((sum) => figureText(sum / requests))]
    }),
  )
  const head = [
    'round trips',
    'flushes',
    'disk writes',
    'disk reads',
    'system calls',
    'KiB on the links',
    'KiB written',
    'sleeps',
  ]
  return [['for one request', 'server', ...head], ...rows]
}

/** One row for each server. `sent` and `dropped` exist only for servers on several hosts. */
export function detailText(comparison: Comparison): string {
  const { load, rounds } = comparison
  const hasNetwork = rounds[0]!.some(({ network }) => network !== null)
  const rows = rounds[0]!.map(({ target, network }, index) => {
    const of = (figure: Figure): string => figureText(medianOf(comparison, index, figure))
    const between = network === null ? ['-', '-'] : [of(sentPerByte), of(droppedPerGigabyte)]
    return [
      target,
      of(speed),
      of(({ p50Ms }) => p50Ms),
      of(({ p99Ms }) => p99Ms),
      of(cpu),
      of((one) => (one.databaseCpuSeconds / serverCpu(one)) * 100),
      of((one) => (one.loadCpuSeconds / one.elapsedMs) * 1e5),
      ...(hasNetwork ? between : []),
      index === 0 ? '' : ratios(comparison, index).map(figureText).join(' '),
      failuresOf({ failures: addedFailures(rounds.map((round) => round[index]!)) }),
    ]
  })
  const head = [load.name, speedUnit(load), 'p50 ms', 'p99 ms', 'CPU', 'Postgres %', 'load CPU %']
  return aligned([[...head, ...(hasNetwork ? ['sent', 'dropped'] : []), 'Anvil/this, by round', 'failed'], ...rows])
}

/** Bytes between the hosts for each byte of a body. The bodies that go to the client are left out. */
const sentPerByte: Figure = ({ operation, network, bodyBytes }) =>
  network!.sentBytes / bodyBytes - (operation === 'GET' ? 1 : 0)

const droppedPerGigabyte: Figure = ({ network, bodyBytes }) => (network!.droppedDatagrams / bodyBytes) * 1e9

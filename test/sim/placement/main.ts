/**
 * `npm run sim:placement`: the real code of src/main/placement over simulated drives, from a seed.
 * docs/internals/placement.md has the figures.
 *
 *   npm run sim:placement                                   6, 60, 1,000 and 16,000 drives
 *   npm run sim:placement -- --hosts 1000 --drives 16       one cluster
 *   npm run sim:placement -- --hosts 10 --written 8         until the average drive holds 8 TiB
 *   npm run sim:placement -- --hosts 1000 --ssds 2          two of each host's drives are SSDs, with a class of their own
 */
import { parseArgs } from 'node:util'
import { play, straysIn, type Outcome } from './scenario.ts'

const { values } = parseArgs({
  options: {
    hosts: { type: 'string' },
    drives: { type: 'string', default: '16' },
    /** So many of a host's drives are SSDs of 4 TiB. */
    ssds: { type: 'string' },
    /** TiB on the average drive, with parity. Drives have 16 TiB. */
    written: { type: 'string', default: '4' },
    /**
     * Nodes that write, each to its own slots. More nodes take more time. In a cluster of more than 5,000 drives, all
     * nodes write.
     */
    writers: { type: 'string', default: '20' },
    seed: { type: 'string', default: '1' },
  },
})
function positive(name: 'hosts' | 'drives' | 'ssds' | 'written' | 'writers' | 'seed'): number {
  const value = Number(values[name])
  if (!(value > 0)) throw new Error(`--${name} takes a positive number`)
  return value
}

const clusters: [hosts: number, drivesPerHost: number][] =
  values.hosts === undefined
    ? [
        [6, 1],
        [6, 10],
        [100, 10],
        [1000, 16],
      ]
    : [[positive('hosts'), positive('drives')]]
const percent = (share: number): string => `${Math.round(share * 100)} %`
const spread = ({ spread: { least, median, most } }: Pick<Outcome['written'], 'spread'>): string =>
  [least, median, most].map(percent).join(' / ')
const ms = (value: number): string => `${value < 10 ? value.toFixed(1) : Math.round(value)} ms`

const columns: [string, (outcome: Outcome) => string][] = [
  ['least / median / most on a drive, of the average', ({ written }) => spread(written)],
  ['drives without new data', ({ written }) => `${written.spread.none}`],
  ['placement groups', ({ written }) => `${written.groups}`],
  ['open groups', ({ written }) => `${written.open}`],
  ['drives that share an open group with a drive', ({ written }) => written.openNeighbours.toFixed(0)],
  ['drives that share any group with a drive', ({ written }) => written.neighbours.toFixed(0)],
  ['probability that m + 1 lost drives lose a group', ({ written }) => written.lossProbability?.toPrecision(2) ?? '-'],
  ['a host joins: open groups that stay', ({ joined }) => percent(joined.kept)],
  ['rebalancing: moved, of the least', ({ joined }) => percent(joined.movedOfLeast)],
  ['after it: least / median / most', ({ joined }) => spread(joined)],
  ['after it: drives that share any group with a drive', ({ joined }) => joined.neighbours.toFixed(0)],
  ['a host dies: moved, of what it held', ({ died }) => percent(died.movedOfLeast)],
  ['after it: least / median / most', ({ died }) => spread(died)],
  ['after it: drives that share any group with a drive', ({ died }) => died.neighbours.toFixed(0)],
  ['a host is drained: moved, of what it held', ({ drained }) => percent(drained.movedOfLeast)],
  ['after it: least / median / most', ({ drained }) => spread(drained)],
  ['shards on the wrong kind', (outcome) => `${straysIn(outcome)}`],
  ['CPU time: choice of the code', ({ cpu }) => ms(cpu.codeMs)],
  ['CPU time: what all slots of a node want', ({ cpu }) => ms(cpu.wantedMs)],
  ['CPU time: plan of a rebalancing', ({ cpu }) => ms(cpu.balanceMs)],
  ['CPU time: the longest that it blocks', ({ cpu }) => ms(cpu.balanceBlocksMs)],
  ['CPU time: one move', ({ cpu }) => ms(cpu.moveMs)],
]

const ssdsPerHost = values.ssds === undefined ? 0 : positive('ssds')
const outcomes: Outcome[] = []
for (const [hosts, drivesPerHost] of clusters) {
  const [writtenTib, writers, seed] = [positive('written'), positive('writers'), positive('seed')]
  outcomes.push(...(await play({ hosts, drivesPerHost, ssdsPerHost, writtenTib, writers, seed })))
}
const nameOf = ({ written, kind }: Outcome): string => `${written.drives.toLocaleString('en')} ${kind ?? 'drives'}`
console.log(`| | ${outcomes.map(nameOf).join(' | ')} |`)
console.log(`|---|${'---|'.repeat(outcomes.length)}`)
for (const [name, show] of columns) console.log(`| ${name} | ${outcomes.map(show).join(' | ')} |`)
if (outcomes.some((outcome) => straysIn(outcome) > 0)) process.exitCode = 1

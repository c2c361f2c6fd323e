/** Tables for people: on the terminal and in docs/operate/benchmark.md. */
import { readFileSync } from 'node:fs'
import { availableParallelism, cpus, loadavg, release, totalmem } from 'node:os'
import { MIB, sizeName } from './cases.ts'
import type { CopiesRound } from './copies.ts'
import type { Measurement } from './measure.ts'

export interface Machine {
  cpu: string
  cores: number
  memoryGib: number
  kernel: string
  node: string
  features: string
  /** Before the run: near 0, or others were at work on the same cores. */
  loadBefore: number
}

export function machine(): Machine {
  const flags = /^flags\s*:\s*(.*)$/m.exec(readFileSync('/proc/cpuinfo', 'utf8'))?.[1]?.split(' ') ?? []
  return {
    cpu: cpus()[0]?.model.trim() ?? 'unknown',
    cores: availableParallelism(),
    memoryGib: Math.round(totalmem() / 1024 / MIB),
    kernel: release(),
    node: process.version,
    features: ['avx2', 'avx512f', 'gfni', 'sha_ni', 'vaes'].filter((flag) => flags.includes(flag)).join(' '),
    loadBefore: loadavg()[0] ?? 0,
  }
}

const COLUMNS = [
  'op',
  'size',
  'conn',
  'payload',
  'MB/s',
  'req/s',
  'p50 ms',
  'p99 ms',
  'CPU s/GB',
  'CPU s/1000',
  'of it db',
  'peak MiB',
  'load CPU',
  'failed',
] as const

export const throughput = (one: Measurement): number => one.bodyBytes / 1e6 / (one.elapsedMs / 1000)
export const perSecond = (one: Measurement): number => one.requests / (one.elapsedMs / 1000)
export const serverCpu = (one: Measurement): number => one.serverCpuSeconds + one.databaseCpuSeconds
const short = (value: number): string =>
  Number.isFinite(value) ? (value >= 100 ? value.toFixed(0) : value >= 10 ? value.toFixed(1) : value.toFixed(2)) : '-'

export const failuresOf = (one: Measurement): string =>
  Object.keys(one.failures).length === 0
    ? '0'
    : Object.entries(one.failures)
        .map(([what, count]) => `${count}x ${what}`)
        .join(' ')

function cells(one: Measurement): string[] {
  return [
    one.operation,
    sizeName(one.sizeBytes),
    String(one.connections),
    one.operation === 'GET' ? '-' : one.signedPayload ? 'signed' : 'unsigned',
    short(throughput(one)),
    short(perSecond(one)),
    short(one.p50Ms),
    short(one.p99Ms),
    short(serverCpu(one) / (one.bodyBytes / 1e9)),
    short((serverCpu(one) / one.requests) * 1000),
    short((one.databaseCpuSeconds / one.requests) * 1000),
    String(Math.round(one.peakMemoryBytes / MIB)),
    `${Math.round((one.loadCpuSeconds / (one.elapsedMs / 1000)) * 100)} %`,
    failuresOf(one),
  ]
}

export function textTable(measurements: readonly Measurement[]): string {
  return aligned([[...COLUMNS], ...measurements.map(cells)])
}

export function aligned(rows: readonly string[][]): string {
  const widths = rows[0]!.map((_, i) => Math.max(...rows.map((row) => row[i]!.length)))
  return rows.map((row) => row.map((text, i) => text.padStart(widths[i]!)).join('  ')).join('\n')
}

export const markdownRows = ([head, ...rows]: readonly (readonly string[])[]): string =>
  [head!, head!.map(() => '---:'), ...rows].map((row) => `| ${row.join(' | ')} |`).join('\n')

const markdownTable = (measurements: readonly Measurement[]): string =>
  markdownRows([COLUMNS, ...measurements.map(cells)])

const COPIES_COLUMNS = [
  'conn',
  'req/s with',
  'without',
  'cost',
  'p50 ms with',
  'without',
  'p99 ms with',
  'without',
] as const

/** Medians over all rounds; `cost` is the median of the costs of the single rounds. */
function copiesCells(rounds: readonly CopiesRound[]): string[][] {
  return [...Map.groupBy(rounds, ({ connections }) => connections)].map(([connections, list]) => {
    const both = (figure: (one: Measurement) => number): string[] =>
      [list.map((one) => figure(one.with)), list.map((one) => figure(one.without))].map((figures) =>
        short(median(figures)),
      )
    const cost = median(list.map((one) => 1 - perSecond(one.with) / perSecond(one.without)))
    const [withCopies, without] = both(perSecond)
    return [
      String(connections),
      withCopies!,
      without!,
      `${Math.round(cost * 100)} %`,
      ...both(({ p50Ms }) => p50Ms),
      ...both(({ p99Ms }) => p99Ms),
    ]
  })
}

export const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!

export const copiesText = (rounds: readonly CopiesRound[]): string =>
  aligned([[...COPIES_COLUMNS], ...copiesCells(rounds)])

const COPIES_HEADING = '## What the metadata mirror costs'

function copiesMarkdown({ copies, date, commit }: Pick<Report, 'copies' | 'date' | 'commit'>): string {
  const cells = copiesCells(copies)
  return `${COPIES_HEADING}

PUT of 4 KiB on six drives: with the metadata mirror on three of them (the default), and without it (ANVIL_METADATA_COPIES=0). Medians of ${copies.length / cells.length} short rounds in turns, made by \`npm run bench -- --copies\` on ${date} at commit ${commit}. The drives and the embedded Postgres share one disk here. The cost is the median of the rounds' costs, so it need not match the two medians beside it.

${markdownRows([COPIES_COLUMNS, ...cells])}
`
}

/** The document with its last section made anew. */
export const withCopies = (document: string, report: Pick<Report, 'copies' | 'date' | 'commit'>): string =>
  `${document.split(COPIES_HEADING)[0]!.trimEnd()}\n\n${copiesMarkdown(report)}`

const COMPARISON = /(<!-- comparison -->\n)[^]*?(\n<!-- end of the comparison -->)/

/** Latencies stand only in benchmark.md, so that each has one value in the manual. */
function withoutLatencies(rows: readonly string[][]): string[][] {
  const [head = []] = rows
  return rows.map((row) => row.filter((_, column) => !head[column]?.endsWith('p50 ms')))
}

/** docs/operate/performance.md with its table made anew. */
export function withComparison(
  document: string,
  {
    date,
    commit,
    machine: host,
    note,
    rows,
  }: Pick<Report, 'date' | 'commit' | 'machine'> & { note: string; rows: string[][] },
): string {
  if (!COMPARISON.test(document)) throw new Error('the document has no place for the comparison')
  return document.replace(
    COMPARISON,
    (_, begin: string, end: string) => `${begin}
Against ${note}. ${date}, commit ${commit}; ${host.cores} cores (${host.cpu}), load average before the run ${host.loadBefore.toFixed(1)}.

${markdownRows(withoutLatencies(rows))}
${end}`,
  )
}

export interface Advice {
  target: string
  /** Geometric mean over all cases of its throughput against the best in each. 1: best everywhere. */
  score: number
}

/** Which settings to use on this host, best first. Only cases that every target ran count. */
export function ranking(measurements: readonly Measurement[]): Advice[] {
  const byCase = Map.groupBy(
    measurements,
    ({ operation, sizeBytes, connections, signedPayload }) =>
      `${operation} ${sizeBytes} ${connections} ${signedPayload}`,
  )
  const targets = [...new Set(measurements.map((one) => one.target))]
  const logs = new Map(targets.map((target) => [target, { sum: 0, count: 0 }]))
  for (const rivals of byCase.values()) {
    if (rivals.length < targets.length) continue
    const best = Math.max(...rivals.map(throughput))
    for (const one of rivals) {
      const entry = logs.get(one.target)!
      entry.sum += Math.log(Math.max(throughput(one), 1e-9) / best)
      entry.count++
    }
  }
  return [...logs]
    .map(([target, { sum, count }]) => ({ target, score: Math.exp(sum / Math.max(count, 1)) }))
    .sort((a, b) => b.score - a.score)
}

export interface Report {
  machine: Machine
  command: string
  date: string
  commit: string
  measurements: Measurement[]
  copies: CopiesRound[]
  /** Of the settings of one and the same server. */
  ranking: Advice[]
  notes: string[]
}

export function markdown(report: Report): string {
  const { machine: host, measurements, ranking: ranks } = report
  const targets = [...new Set(measurements.map((one) => one.target))]
  return `# Benchmark

Made by \`${report.command}\` on ${report.date} at commit ${report.commit}. Each full run writes this page anew. [performance.md](performance.md) compares Anvil with another server, also with six drives.

Machine: ${host.cpu}, ${host.cores} cores (${host.features}), ${host.memoryGib} GiB, Linux ${host.kernel}, Node ${host.node}. Server, its Postgres and the load (autocannon in a process of its own) share these cores. Load average before the run: ${host.loadBefore.toFixed(1)}${host.loadBefore > 1 ? '. The machine was busy, so throughput is lower and latency higher than on a quiet one. CPU per GB and per 1000 requests depend less on that' : ''}.

| column | meaning |
|---|---|
| conn | connections |
| MB/s | 10^6 bytes of bodies a second |
| CPU s/GB, CPU s/1000 | user and system time of the server and its Postgres, for 10^9 bytes of bodies and for 1000 requests |
| of it db | Postgres alone, in seconds for 1000 requests |
| load CPU | what the load process takes of one core. Near 100 %, it is the limit, not the server. |
| failed | answers that are not 2xx, and broken connections |

## What to use on this host

${ranks.map(({ target, score }, i) => `${i + 1}. ${target}: ${Math.round(score * 100)} % of the best, as a geometric mean over all cases`).join('\n')}
${report.notes.length === 0 ? '' : `\n${report.notes.map((note) => `- ${note}`).join('\n')}\n`}
${targets.map((target) => `## ${target}\n\n${markdownTable(measurements.filter((one) => one.target === target))}`).join('\n\n')}

${copiesMarkdown(report)}`
}

/** The `anvil admin plan` command. */
import { Option, type Command } from 'commander'
import { AdminError } from '../../../../shared/admin-error.ts'
import { formatAge, formatBytes, formatCount, parseBytes } from '../../../../shared/amounts.ts'
import { GIB, MAX_DRIVES_PER_NODE } from '../../../../shared/limits.ts'
import { DRIVE_KINDS, PLAIN_LAYOUT, STANDARD, type DriveKind } from '../../../../shared/s3/storage-classes.ts'
import { commandLine } from '../../../../shared/text/command.ts'
import { drivesInUse } from '../../../admin/classes.ts'
import { reserveBytes } from '../../../cluster/drives/local-drives.ts'
import { chooseClassPlan } from '../../../placement/class-plan.ts'
import { betterCode, codeOptions, type Assumptions, type CodeOption } from '../../../placement/code-options.ts'
import { chooseErasureCode, type PlacementDrive, type PlacementPlan } from '../../../placement/erasure-code.ts'
import { printJson, printLine, printRows } from '../../output.ts'
import { withDatabases } from '../databases.ts'
import { withRegion } from '../region-metadata.ts'

interface PlanOptions {
  hosts?: string
  drives?: string
  size?: string
  kind?: DriveKind
  failures: string
  driveRate: string
  hostRate: string
  json?: boolean
}

interface Cluster {
  drives: readonly PlacementDrive[]
  /** The code that these drives have, or would get by default. */
  present: PlacementPlan
  /** The class that a better code would be for. null: there is none. */
  storageClass: string | null
  delayMs: number
}

const MAX_HOSTS = 1000
const USED_FRACTION = 0.8
/** The default of ANVIL_REPAIR_DELAY_SECS. */
const DEFAULT_DELAY_MS = 900_000

export function addPlanCommand(admin: Command): void {
  admin
    .command('plan')
    .description('compare the erasure codes that fit this cluster, or one that you describe; changes nothing')
    .option('--hosts <number>', 'the hosts of a described cluster')
    .option('--drives <number>', 'the drives of each of these hosts')
    .option('--size <size>', 'the size of each of these drives, such as 20TB')
    .addOption(new Option('--kind <kind>', 'only these drives of this cluster').choices(DRIVE_KINDS))
    .option('--failures <percent>', 'how many drives fail in a year', '2')
    .option('--drive-rate <rate>', 'what a drive reads or writes for a rebuild', '50MB/s')
    .option('--host-rate <rate>', 'what a host receives for a rebuild', '500MB/s')
    .option('--json', 'print JSON')
    .action(plan)
}

async function plan(options: PlanOptions): Promise<void> {
  const given = {
    yearlyFailures: readPercent(options.failures),
    driveRate: readSize('--drive-rate', options.driveRate, 1000),
    hostRate: readSize('--host-rate', options.hostRate, 1000),
  }
  const isDescribed = (options.hosts ?? options.drives ?? options.size) !== undefined
  const { drives, present, storageClass, delayMs } = isDescribed ? described(options) : await own(options.kind)
  const assumptions: Assumptions = { ...given, usedFraction: USED_FRACTION, delayMs }
  const codes = codeOptions(drives, present, assumptions, reserveBytes)
  const better = betterCode(drives, present)
  const suggested = better === null ? null : `${better.k}+${better.m}`
  if (options.json === true) return printJson({ present: `${present.k}+${present.m}`, suggested, assumptions, codes })
  const hosts = new Set(drives.map(({ nodeId }) => nodeId)).size
  const totalBytes = drives.reduce((sum, drive) => sum + drive.totalBytes, 0)
  printLine(
    `${formatCount(drives.length, 'drive')} on ${formatCount(hosts, 'host')}, ${formatBytes(totalBytes)} in all`,
  )
  printLine('')
  const note = ({ k, m, hasSpare }: CodeOption): string =>
    [
      k === present.k && m === present.m && (isDescribed || storageClass === null ? 'default' : 'in use'),
      k === better?.k && m === better.m && 'suggested',
      !hasSpare && `no ${hosts === 1 ? 'drive' : 'host'} to spare`,
    ]
      .filter((text) => text !== false)
      .join(', ')
  const hasZones = drives.some(({ zone }) => zone !== '')
  printRows(
    codes.map((code) => ({ ...rowOf(code, hasZones), note: note(code) })),
    ['code', 'usable', 'mayFail', 'rebuildTraffic', 'rebuildTime', 'yearlyRisk', 'note'],
  )
  for (const line of ['', ...assumptionLines(options, assumptions)]) printLine(line)
  if (suggested === null) return
  const adopt =
    storageClass === null
      ? commandLine`anvil admin class set STANDARD_IA --code ${suggested} --kind ${options.kind!}`
      : commandLine`anvil admin class set ${storageClass} --code ${suggested}`
  printLine('')
  printLine(`To adopt ${suggested}: ${adopt}`)
}

type Column = 'code' | 'usable' | 'mayFail' | 'rebuildTraffic' | 'rebuildTime' | 'yearlyRisk'

function rowOf(code: CodeOption, hasZones: boolean): Record<Column, string> {
  const { drives, nodes, zones } = code.survives
  const mayFail = [
    drives > 0 && formatCount(drives, 'drive'),
    nodes > 0 && formatCount(nodes, 'host'),
    hasZones && zones > 0 && formatCount(zones, 'zone'),
  ]
  return {
    code: `${code.k}+${code.m}`,
    usable: formatBytes(code.usableBytes),
    mayFail: mayFail.filter((text) => text !== false).join(' or ') || 'nothing',
    rebuildTraffic: code.m === 0 ? '-' : formatBytes(code.rebuildBytes),
    rebuildTime: code.m === 0 ? '-' : formatAge(code.rebuildMs),
    yearlyRisk: code.yearlyRisk.toExponential(0),
  }
}

const assumptionLines = (options: PlanOptions, { yearlyFailures, usedFraction, delayMs }: Assumptions): string[] => [
  `The rebuild is that of one drive that is ${usedFraction * 100} % full. It begins after ${formatAge(delayMs)}, ` +
    `with ${options.driveRate} on each drive and ${options.hostRate} on each host.`,
  `The risk is that of losing any object in a year, if ${Number((yearlyFailures * 100).toFixed(3))} % of the drives fail, ` +
    'each by itself, and each is replaced.',
  'It leaves out lost hosts, bad batches of drives, unreadable sectors, the metadata and mistakes. Use it to compare codes.',
]

function described({ hosts, drives, size, kind }: PlanOptions): Cluster {
  if (hosts === undefined || drives === undefined || size === undefined)
    throw new AdminError('give all of --hosts, --drives and --size, or none of them')
  if (kind !== undefined) throw new AdminError('--kind is for the drives of this cluster, and not for a described one')
  const [perHost, totalBytes] = [readNumber('--drives', drives, MAX_DRIVES_PER_NODE), readSize('--size', size, GIB)]
  const all = Array.from({ length: readNumber('--hosts', hosts, MAX_HOSTS) * perHost }, (_, i) => ({
    driveId: i.toString(16).padStart(32, '0'),
    nodeId: `host${Math.floor(i / perHost)}`,
    zone: '',
    totalBytes,
  }))
  return { drives: all, present: chooseErasureCode(all, 'auto')!, storageClass: STANDARD, delayMs: DEFAULT_DELAY_MS }
}

/** Without a kind, these are the drives of STANDARD. */
const own = (kind: DriveKind | undefined): Promise<Cluster> =>
  withDatabases((databases) =>
    withRegion(databases, async (metadata) => {
      const { erasureCode, repairDelayMs: delayMs } = databases.config
      const defined = (await metadata.classes.list()).find((one) =>
        kind === undefined ? one.name === STANDARD : one.kind === kind,
      )
      const all = (await drivesInUse(metadata)).filter((drive) => kind === undefined || drive.kind === kind)
      const { drives, plan: present } = chooseClassPlan(all, defined ?? PLAIN_LAYOUT, erasureCode)
      if (present === null) throw new AdminError(`this region has no ${kind === undefined ? '' : `${kind} `}drives`)
      return { drives, present, storageClass: defined?.name ?? (kind === undefined ? STANDARD : null), delayMs }
    }),
  )

function readNumber(option: string, text: string, most: number): number {
  if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= most) return Number(text)
  throw new AdminError(`${option} is ${text}, must be a number from 1 to ${most}`)
}

function readSize(option: string, text: string, least: number): number {
  const bytes = parseBytes(text.replace(/\/s$/, ''))
  if (bytes !== null && bytes >= least) return bytes
  throw new AdminError(`${option} is ${text}, must be like ${option === '--size' ? '20TB' : '50MB/s'}`)
}

function readPercent(text: string): number {
  const percent = /^\d*\.?\d+ ?%?$/.test(text) ? Number.parseFloat(text) : 0
  if (percent > 0 && percent <= 100) return percent / 100
  throw new AdminError(`--failures is ${text}, must be a percentage above 0, such as 1.5`)
}

/** The `anvil admin fsck` command. It makes the nodes check the whole region, and reports their findings. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { BucketId } from '../../../shared/ids.ts'
import { formatAge, formatCount } from '../../../shared/amounts.ts'
import { AdminError } from '../../../shared/admin-error.ts'
import type { NamedFinding, RegionCheck } from '../../metadata/contract.ts'
import type { RegionMetadata } from '../../metadata/region/whole-region.ts'
import { versionText } from '../../gateway/request/version-id.ts'
import { withDirectory } from './databases.ts'
import { EXIT_FAILURE, ExitError } from '../failure.ts'
import { bucketNames, requireBucketInRegion } from '../../admin/buckets.ts'
import { beginCheck } from '../../admin/checks.ts'
import { operatorName } from '../operator.ts'
import { printJson, printLine, tableLines } from '../output.ts'
import { percentText, withProgress } from '../progress.ts'
import { withRegion } from './region-metadata.ts'

interface FsckOptions {
  repair?: boolean
  deep?: boolean
  bucket?: string
  json?: boolean
  wait: boolean
  report?: boolean
  cancel?: boolean
}

const POLL_MS = 1000
const MAX_FINDINGS_SHOWN = 1000

export function addFsckCommand(admin: Command): void {
  admin
    .command('fsck')
    .description(
      'check the whole region: rows against shards, shards against rows, and the counters of buckets; ' +
        'ends with 1 if it finds a problem, and with 0 if it finds only leftovers',
    )
    .option('--repair', 'have the nodes rebuild missing shards, collect orphans and correct the counters of buckets')
    .option('--bucket <name>', 'only this bucket')
    .option('--deep', 'also begin to read and verify every byte, as `anvil admin scrub` does')
    .option('--json', 'print JSON, with all findings')
    .option('--no-wait', 'return at once')
    .option('--report', 'begin nothing, and show what the last check found')
    .option('--cancel', 'end the check that goes on')
    .action(fsck)
}

async function fsck(options: FsckOptions): Promise<void> {
  const failed = await withDirectory((client, _, databases) =>
    withRegion(databases, async (metadata) => {
      const { config } = databases
      if (options.cancel === true) {
        await metadata.checks.cancel()
        printLine('no check goes on')
        return false
      }
      if (options.report !== true) {
        const bucket =
          options.bucket === undefined ? null : await requireBucketInRegion(client, options.bucket, config.region)
        await beginCheck(
          { metadata, by: operatorName() },
          { repairs: options.repair === true, deep: options.deep === true, bucket },
        )
        if (!options.wait) {
          printLine(
            'the nodes check the region: `anvil admin fsck` shows how far they are, ' +
              '`anvil admin fsck --report` what they have found',
          )
          return false
        }
      }
      const check = await untilEnded(metadata, options.report === true)
      await (options.json === true ? printAsJson : printReport)(metadata, check, await bucketNames(client))
      return check.found > check.leftovers || check.cancelled
    }),
  )
  if (failed) throw new ExitError(EXIT_FAILURE)
}

/**
 * Shows the progress of the consistency check until it has ended, and returns its result. The nodes do the work, so the
 * check continues if the user stops this command.
 */
async function untilEnded(metadata: RegionMetadata, withoutWaiting: boolean): Promise<RegionCheck> {
  let text = 'the check goes on if you stop this command; the same command shows it again'
  return withProgress(
    () => text,
    async () => {
      for (;;) {
        const check = await metadata.checks.progress()
        if (check === null) throw new AdminError('there was no check yet')
        if (check.ended || withoutWaiting) return check
        if (check.done > 0) text = progressText(check)
        await sleep(POLL_MS)
      }
    },
  )
}

function progressText({ done, whole, found, leftovers, elapsedMs }: RegionCheck): string {
  const perSecond = Math.max(1, Math.round((done * 1000) / Math.max(elapsedMs, 1)))
  const left = whole > done ? `, about ${formatAge(((whole - done) / perSecond) * 1000)} left` : ''
  return (
    `checked ${done} of about ${Math.max(whole, done)} shards and rows${percentText(done, whole)}, ` +
    `${perSecond}/s${left}; ${formatCount(found - leftovers, 'finding')}`
  )
}

type BucketNames = ReadonlyMap<BucketId, string>

const bucketOf = ({ bucketId }: NamedFinding, buckets: BucketNames): string | null =>
  bucketId === null ? null : (buckets.get(bucketId) ?? `bucket ${bucketId}`)

async function printAsJson(metadata: RegionMetadata, check: RegionCheck, buckets: BucketNames): Promise<void> {
  const { done, found, leftovers, ended, cancelled, elapsedMs, repairs } = check
  const findings = (await metadata.checks.findings(Number.MAX_SAFE_INTEGER)).map((one) => ({
    kind: one.kind,
    leftover: one.isLeftover,
    bucket: bucketOf(one, buckets),
    key: one.key,
    versions: one.versions.map(({ key, versionId, isCurrent }) => ({
      key,
      versionId: versionText(versionId),
      current: isCurrent,
    })),
    blob: one.blobId,
    text: one.text,
  }))
  const seconds = Math.round(elapsedMs / 1000)
  printJson({
    ended,
    cancelled,
    checked: done,
    seconds,
    found,
    problems: found - leftovers,
    leftovers,
    repairs,
    findings,
  })
}

async function printReport(metadata: RegionMetadata, check: RegionCheck, buckets: BucketNames): Promise<void> {
  const { done, found, leftovers, ended, cancelled, elapsedMs, repairs } = check
  const problems = found - leftovers
  const unfinished = cancelled ? ', then the check was cancelled' : ended ? '' : ', and the check goes on'
  const result =
    problems > 0 ? formatCount(problems, 'finding') : unfinished === '' ? 'everything is right' : 'no findings so far'
  printLine(`checked ${done} shards and rows in ${formatAge(elapsedMs)}${unfinished}: ${result}`)
  const findings =
    problems === 0 ? [] : (await metadata.checks.findings(MAX_FINDINGS_SHOWN)).filter(({ isLeftover }) => !isLeftover)
  if (problems > 0) {
    const names = await metadata.nodes.names()
    const named = findings.map((one) => ({ ...one, text: names.inText(one.text) }))
    for (const line of problemTable(named, buckets)) printLine(line)
    if (problems > findings.length)
      printLine(`and ${problems - findings.length} more: --report --json shows up to 100,000`)
    printAdvice(findings, repairs)
  }
  if (leftovers > 0 && !findings.some(({ kind }) => kind === 'doubted-database'))
    printLine(
      `${formatCount(leftovers, 'leftover shard waits for its', 'leftover shards wait for their')} removal. ` +
        'Leftovers are no damage: no object needs them, and the nodes remove them without your help.',
    )
}

/** One row for each affected version. The column of versions is left out if the keys alone name the objects. */
function problemTable(findings: readonly NamedFinding[], buckets: BucketNames): string[] {
  const rows = findings.flatMap((one) =>
    (one.versions.length === 0 ? [null] : one.versions).map((version) => ({
      bucket: bucketOf(one, buckets),
      key: version?.key,
      version: version === null ? null : versionText(version.versionId),
      finding: one.text,
    })),
  )
  const hasVersions = findings.some(({ versions }) =>
    versions.some(({ versionId, isCurrent }) => versionId !== null || !isCurrent),
  )
  return tableLines(rows, hasVersions ? ['bucket', 'key', 'version', 'finding'] : ['bucket', 'key', 'finding'])
}

function printAdvice(findings: readonly NamedFinding[], repairs: boolean): void {
  if (findings.some(({ kind }) => kind === 'lost-drive'))
    printLine('Lost drives are being repaired: `anvil cluster status` shows how far that is.')
  if (findings.some(({ kind }) => kind === 'beyond-repair'))
    printLine(
      'Repair cannot rebuild an object with too few good shards. If all drives are online and the object cannot be ' +
        'read, upload it again or delete it. In a bucket with versions, delete the damaged version.',
    )
  if (findings.every(({ kind }) => kind === 'absent-drive')) return printLine('Check again when these drives are back.')
  printLine(
    repairs
      ? 'Missing shards are rebuilt, orphans are collected, and counters are right now. ' +
          'Wrong references are left to people.'
      : '--repair has the nodes mend missing shards, orphans and counters.',
  )
}

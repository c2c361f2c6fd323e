/** The `anvil admin fsck` command. It makes the nodes check the whole region, and reports their findings. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { BucketId } from '../../../shared/ids.ts'
import { formatAge, formatCount } from '../../../shared/amounts.ts'
import { AdminError } from '../../../shared/admin-error.ts'
import type { NamedFinding, RegionCheck } from '../../metadata/contract.ts'
import type { RegionMetadata } from '../../metadata/region/whole-region.ts'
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
        'ends with 1 if it finds something',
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
      await report(metadata, check, await bucketNames(client), options.json === true)
      return check.found > 0 || check.cancelled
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

function progressText({ done, whole, found, elapsedMs }: RegionCheck): string {
  const perSecond = Math.max(1, Math.round((done * 1000) / Math.max(elapsedMs, 1)))
  const left = whole > done ? `, about ${formatAge(((whole - done) / perSecond) * 1000)} left` : ''
  return (
    `checked ${done} of about ${Math.max(whole, done)} shards and rows${percentText(done, whole)}, ` +
    `${perSecond}/s${left}; ${formatCount(found, 'finding')}`
  )
}

async function report(
  metadata: RegionMetadata,
  check: RegionCheck,
  buckets: ReadonlyMap<BucketId, string>,
  json: boolean,
): Promise<void> {
  const { done, found, ended, cancelled, elapsedMs, repairs } = check
  const bucketOf = ({ bucketId }: NamedFinding): string | null =>
    bucketId === null ? null : (buckets.get(bucketId) ?? `bucket ${bucketId}`)
  if (json) {
    const findings = (await metadata.checks.findings(Number.MAX_SAFE_INTEGER)).map((one) => ({
      kind: one.kind,
      bucket: bucketOf(one),
      key: one.key,
      blob: one.blobId,
      text: one.text,
    }))
    return printJson({
      ended,
      cancelled,
      checked: done,
      seconds: Math.round(elapsedMs / 1000),
      found,
      repairs,
      findings,
    })
  }
  const unfinished = cancelled ? ', then the check was cancelled' : ended ? '' : ', and the check goes on'
  const result =
    found > 0 ? formatCount(found, 'finding') : unfinished === '' ? 'everything is right' : 'no findings so far'
  printLine(`checked ${done} shards and rows in ${formatAge(elapsedMs)}${unfinished}: ${result}`)
  if (found === 0) return
  const findings = await metadata.checks.findings(MAX_FINDINGS_SHOWN)
  for (const line of tableLines(
    findings.map((one) => ({ bucket: bucketOf(one), key: one.key, finding: one.text })),
    ['bucket', 'key', 'finding'],
  ))
    printLine(line)
  if (found > findings.length) printLine(`and ${found - findings.length} more: --report --json shows up to 100,000`)
  if (findings.some(({ kind }) => kind === 'lost-drive'))
    printLine('Lost drives are being repaired: `anvil cluster status` shows how far that is.')
  if (findings.some(({ kind }) => kind === 'beyond-repair'))
    printLine(
      'Repair cannot rebuild an object with too few good shards. If all drives are online and the object cannot be ' +
        'read, upload it again or delete it. In a bucket with versions, delete the damaged version.',
    )
  printLine(
    repairs
      ? 'Missing shards are rebuilt, orphans are collected, and counters are right now. ' +
          'Wrong references are left to people.'
      : '--repair has the nodes mend missing shards, orphans and counters.',
  )
}

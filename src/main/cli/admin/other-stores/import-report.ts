/** Prints the progress of imports, and what is missing at their end (docs/install/migrate.md). */
import { setTimeout as sleep } from 'node:timers/promises'
import { formatAge, formatBytes, formatCount } from '../../../../shared/amounts.ts'
import { AdminError } from '../../../../shared/admin-error.ts'
import { command } from '../../../../shared/text/command.ts'
import { requireBucket } from '../../../admin/buckets.ts'
import { CANCELLED, importReport, isComplete, type ListedImport, listImports } from '../../../features/imports/admin.ts'
import type { ImportProgress } from '../../../metadata/contract.ts'
import { withClient } from '../../../postgres/connection.ts'
import { withDatabases } from '../databases.ts'
import { printJson, printLine, printRows } from '../../output.ts'
import { withProgress } from '../../progress.ts'
import { withRegion } from '../region-metadata.ts'

const POLL_MS = 1000

const readImports = (tenant?: string): Promise<ListedImport[]> =>
  withDatabases((databases) =>
    withRegion(databases, (_, each) => withClient(databases.global, (client) => listImports(client, each, tenant))),
  )

export async function printImports({ tenant, json = false }: { tenant?: string; json?: boolean }): Promise<void> {
  const imports = await readImports(tenant)
  if (json) return printJson(imports)
  printRows(
    imports.map((one) => ({ ...one, state: stateText(one) })),
    ['bucket', 'from', 'state'],
  )
}

function stateText({
  phase,
  report: { now = '', listed, left, bytesPerSecond = 0, compared },
}: ImportProgress): string {
  if (phase === 'ended' && (compared === undefined || now === CANCELLED))
    return left === undefined ? now : `${now}: ${formatCount(left.objects, 'object was', 'objects were')} not copied`
  if (phase === 'ended') {
    const { equal, changedHere, changedThere, examples, missing = 0 } = compared!
    const differing =
      changedThere === 0
        ? ''
        : `, for example ${examples
            .slice(0, 3)
            .map((key) => JSON.stringify(key))
            .join(', ')}`
    return (
      `has ended: ${formatCount(equal, 'object is', 'objects are')} equal, ${formatCount(changedHere, 'was', 'were')} changed here, ` +
      `${changedThere} in the old store after they were ` +
      `copied${differing}${missing === 0 ? '' : `; ${formatCount(missing, 'is', 'are')} missing here`}`
    )
  }
  if (left === undefined || listed === undefined) return now
  const time =
    bytesPerSecond > 0
      ? `, ${formatBytes(bytesPerSecond)}/s, about ${formatAge((left.bytes / bytesPerSecond) * 1000)} left`
      : ''
  return (
    `${now}: ${left.objects} of ${formatCount(listed.objects, 'object is', 'objects are')} left, ` +
    `${formatBytes(left.bytes)} of ${formatBytes(listed.bytes)}${time}`
  )
}

/** Shows the progress until the import has ended. If the user stops this command, the import continues. */
export async function untilEnded(name: string): Promise<void> {
  let text = `bucket ${name} can be used; the copy goes on if you stop this command`
  const ended = await withProgress(
    () => text,
    async () => {
      for (;;) {
        const one = (await readImports()).find(({ bucket }) => bucket === name)
        if (one === undefined) throw new AdminError(`bucket ${name} was deleted, or is in another region`)
        text = stateText(one)
        if (one.phase === 'ended' && one.from === '') return one
        await sleep(POLL_MS)
      }
    },
  )
  printLine(`bucket ${name}: ${text}`)
  if (!isComplete(ended))
    throw new AdminError(
      `keep the old store: ${command`anvil admin bucket import-report ${name}`} names what is not here`,
    )
}

/**
 * Prints the objects that an import could not copy, or that differ from those in the old store. The objects are printed
 * page by page, so the whole list need not fit in memory.
 */
export async function printReport(name: string, { json = false }: { json?: boolean }): Promise<void> {
  const progress = await withDatabases((databases) =>
    withRegion(databases, async (_, each) => {
      const bucket = await withClient(databases.global, (client) => requireBucket(client, name))
      const report = await importReport(each, bucket)
      for await (const page of report.differences) {
        for (const one of page)
          printLine(json ? JSON.stringify(one) : `${one.kind}  ${JSON.stringify(one.key)}: ${one.reason}`)
      }
      return report.progress
    }),
  )
  if (!isComplete(progress))
    throw new AdminError(`the import of bucket ${name} is not complete: ${stateText(progress)}`)
  if (!json) printLine(`bucket ${name}: ${stateText(progress)}`)
}

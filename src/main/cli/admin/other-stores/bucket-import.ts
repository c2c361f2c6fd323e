/** The commands with which a bucket imports the objects of another S3 store (docs/install/migrate.md). */
import type { Command } from 'commander'
import { AdminError } from '../../../../shared/admin-error.ts'
import { command } from '../../../../shared/text/command.ts'
import { askOtherStore, beginImport, cancelImport, setImportRate } from '../../../features/imports/admin.ts'
import { requireWriteAccess } from '../../../features/replication/admin.ts'
import { accessTo, addStoreOptions, changeAndWake, type StoreOptions } from './other-store.ts'
import { printImports, printReport, untilEnded } from './import-report.ts'
import { printLine } from '../../output.ts'
import { type GivenRate, givenRate } from '../rate.ts'

interface ImportOptions extends StoreOptions {
  from?: string
  bucket?: string
  tenant?: string
  rate?: GivenRate
  writeBack?: boolean
  withoutTags?: boolean
  cancel?: boolean
  wait: boolean
}

export function addImportCommands(bucket: Command): void {
  addStoreOptions(bucket.command('import <name>'))
    .description(
      'take over a bucket of another S3 store: clients can use the new bucket at once, ' +
        'and the objects are copied in the background',
    )
    .option('--from <url>', 'address of the other store; with that of a running import, this renews its keys')
    .option('--bucket <name>', 'bucket in the other store (default: the same name)')
    .option('--tenant <name>', 'owner of the new bucket (default: the only tenant)')
    .option(
      '--rate <rate>',
      'how fast each node copies in the background, such as 50MB/s or unlimited; this also changes a running import',
      givenRate,
    )
    .option(
      '--write-back',
      'also send everything that clients change in the new bucket to the old store, ' +
        'so that they can go back to it; `anvil admin bucket remove-destination` ends this',
    )
    .option('--without-tags', 'leave all tags behind; for an access key that may not read them')
    .option(
      '--cancel',
      'end the import and forget the other store; objects that are not copied yet will be missing here',
    )
    .option('--no-wait', 'return at once; `anvil admin bucket imports` shows the progress')
    .action(run)
  bucket
    .command('imports')
    .description('show the imports of buckets, their progress, and the final comparison with the other store')
    .option('--tenant <name>', 'only of this tenant')
    .option('--json', 'print JSON')
    .action(printImports)
  bucket
    .command('import-report <name>')
    .description(
      'name every object of the other store that is missing here or differs; ' +
        'the exit code is 0 only if the import has ended and is complete',
    )
    .option('--json', 'print a JSON object on each line')
    .action(printReport)
}

async function run(name: string, options: ImportOptions): Promise<void> {
  const { cancel = false, from, tenant, rate, writeBack = false, withoutTags = false, wait } = options
  if (cancel) return stop(name)
  if (from === undefined) {
    if (writeBack)
      throw new AdminError(
        '--write-back needs --from: it must begin with the import, or the old store would miss some changes',
      )
    await changeAndWake(({ client }) => setImportRate(client, name, rate?.bytes))
  } else {
    const source = await accessTo(from, '--from', options.bucket ?? name, options)
    // Send a test request to the other S3 store first. With a wrong access key or bucket name, the command then fails
    // before it has changed anything.
    const has = await askOtherStore(source, source.bucket)
    if (writeBack) await requireWriteAccess(source)
    const wanted = { tenant, rate: rate?.bytes, writeBack, withoutTags }
    await changeAndWake((directory) => beginImport(directory, name, wanted, source, has))
    if (writeBack)
      printLine(
        `what clients change in bucket ${name} is also sent to the old store; ` +
          '`anvil admin bucket replication` shows what waits',
      )
  }
  if (!wait) return printLine(`bucket ${name} can be used; \`anvil admin bucket imports\` shows how far the copy is`)
  await untilEnded(name)
}

async function stop(name: string): Promise<void> {
  let writesBackTo: string | undefined
  await changeAndWake(async (directory) => {
    writesBackTo = await cancelImport(directory, name)
  })
  printLine(
    writesBackTo === undefined
      ? `bucket ${name} has forgotten the other store`
      : `bucket ${name} takes nothing more from the other store, but sends its changes there until you run ` +
          command`anvil admin bucket remove-destination ${name} --name ${writesBackTo}`,
  )
}

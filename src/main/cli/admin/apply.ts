/** The `anvil admin apply` command. */
import type { Command } from 'commander'
import { AnvilError } from '../../../shared/errors.ts'
import { AdminError } from '../../../shared/admin-error.ts'
import type { Change } from '../../provision/run.ts'
import { notifyNode, withDirectory } from './databases.ts'
import { withRegion } from './region-metadata.ts'
import { ExitError, EXIT_USAGE } from '../failure.ts'
import { operatorName } from '../operator.ts'
import { printJson, printLine, printNotice } from '../output.ts'
import { lastBucketId } from '../../objects/last-bucket-id.ts'

export function addApplyCommand(admin: Command): void {
  admin
    .command('apply')
    .description(
      'create and change the storage classes, tenants, buckets, users, groups, policies and keys of a file; deletes nothing',
    )
    .argument('<file>', 'YAML or JSON, as for ANVIL_PROVISION_FILE')
    .option('--dry-run', 'only show what would change')
    .option('--json', 'print JSON')
    .action(async (path: string, { dryRun = false, json = false }: { dryRun?: boolean; json?: boolean }) => {
      const [{ ProvisionError }, { changeLine }] = await Promise.all([
        import('../../provision/mistakes.ts'),
        import('../../provision/run.ts'),
      ])
      const changes = await apply(path, dryRun).catch((error: unknown) => {
        if (AnvilError.is(error, 'MetadataUnavailable'))
          throw new AdminError(`${error.message}; run the command again, and it makes the changes that are left`)
        if (!(error instanceof ProvisionError)) throw error
        for (const line of [...error.lines, 'nothing was changed']) printNotice(`anvil: ${line}`)
        throw new ExitError(EXIT_USAGE)
      })
      if (json) return printJson({ dryRun, changes })
      for (const change of changes) printLine(changeLine(change))
      const count = `${changes.length} ${changes.length === 1 ? 'change' : 'changes'}`
      printLine(changes.length === 0 ? 'nothing differs' : dryRun ? `${count} would be made` : `${count} made`)
    })
}

async function apply(path: string, dryRun: boolean): Promise<Change[]> {
  const [{ readProvisionFile }, { applyProvisionFile }] = await Promise.all([
    import('../../provision/file.ts'),
    import('../../provision/apply.ts'),
  ])
  const file = await readProvisionFile(path, process.env)
  return withDirectory((_client, keyring, databases) =>
    withRegion(databases, async (metadata, each) => {
      const { config, global } = databases
      const changes = await applyProvisionFile(file, {
        config,
        global,
        keyring,
        dryRun,
        bucketTable: ({ database }) => each.get(database?.number ?? 0)!.metadata.buckets,
        lastBucketId: () => lastBucketId(each),
        classRegion: { metadata, erasureCode: config.erasureCode, by: operatorName() },
        by: { actor: operatorName(), action: 'anvil admin apply' },
      })
      if (!dryRun && changes.length > 0) await notifyNode(config.stateDir)
      return changes
    }),
  )
}

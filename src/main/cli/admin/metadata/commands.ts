/**
 * The `anvil admin metadata` commands. They export the metadata, load an export, or restore the embedded Postgres from
 * its copy on the drives (the metadata mirror).
 */
import type { Command } from 'commander'
import type { Config } from '../../../config/contract.ts'
import { AdminError } from '../../../../shared/admin-error.ts'
import { checkKeys } from '../../../directory/deployment.ts'
import { withHeldExport } from '../../../metadata/transfer/hold.ts'
import { loadMetadata, type LoadCheck } from '../../../metadata/transfer/load.ts'
import { fromUuid, type DeploymentId } from '../../../../shared/ids.ts'
import { VERSION } from '../../../node/version.ts'
import { recoveryKey } from '../../../secrets/recovery-kit.ts'
import { requireConfig, withDatabases } from '../databases.ts'
import { addFurtherDatabaseCommands } from './further-databases.ts'
import { addPlaceCommands } from './place.ts'
import { askNode } from '../../node-status.ts'
import { newFilePath, readExport, STANDARD, writeNewFile, writeStandardOutput } from './export-file.ts'
import { keepingText, keepOption, keptText } from '../export-keeping.ts'
import type { RestoreArguments } from './restore.ts'
import { formatBytes, formatCount } from '../../../../shared/amounts.ts'
import { printLine, printNotice } from '../../output.ts'
import { percentText, withProgress } from '../../progress.ts'
import { connectionsOf } from '../region-metadata.ts'

export function addMetadataCommands(admin: Command): void {
  const metadata = admin
    .command('metadata')
    .description('the metadata of the deployment: export it, load an export, or restore it from the metadata mirror')
  metadata
    .command('export')
    .description(
      'write both databases to a file, each as of one moment; ' +
        'secrets in it stay encrypted with ANVIL_SECRET_ENCRYPTION_KEY',
    )
    .requiredOption('--to <path>', 'a new file, a folder, or - for standard output')
    .addOption(keepOption())
    .action(async ({ to, keep }: { to: string; keep: number }) => exportTo(to, keep))
  metadata
    .command('import')
    .description(
      'load an export into two empty databases (GLOBAL_DATABASE_URL, REGIONAL_DATABASE_URL): all of it or nothing',
    )
    .requiredOption('--from <path>', 'a file, or - for standard input')
    .action(async ({ from }: { from: string }) => loadFrom(from))
  metadata
    .command('store-export')
    .description('store a backup of the metadata on the drives now, beside those that the node makes by itself')
    .action(async () => {
      const { config } = requireConfig({ mayGenerate: false })
      const { exportedMs, bytes } = (await askNode(config.stateDir, 'POST', '/metadata/export')) as {
        exportedMs: number
        bytes: number
      }
      printLine(`stored on the drives as of ${new Date(exportedMs).toISOString()}, ${formatBytes(bytes)}`)
    })
  metadata
    .command('restore')
    .description(
      'bring a lost database back from the metadata mirror, with every acknowledged write; ' +
        'in a cluster, run it on any host while the nodes run',
    )
    .option(
      '--to <moment>',
      'restore the state of this moment, such as "2026-12-17 08:00", for example if somebody deleted too much',
    )
    .option('--key <key>', 'the recovery key; needed if the secrets in ANVIL_STATE_DIR are lost as well')
    .option(
      '--missing-hosts-are-off',
      'state that the hosts which do not answer are off; needed if too many are missing',
    )
    .option('--data-folders <folder>', 'write data folders for your own Postgres servers into this empty folder')
    .action(async (options: RestoreArguments) => {
      const { restoreMetadata } = await import('./restore.ts')
      await restoreMetadata(options)
    })
  addPlaceCommands(metadata)
  addFurtherDatabaseCommands(metadata)
  admin
    .command('recovery-kit')
    .description("show the recovery key, which opens the copy of this node's secrets on its drives; keep it elsewhere")
    .action(() => {
      const { config } = requireConfig({ mayGenerate: false })
      printLine(recoveryKey(config.stateDir).key)
    })
}

async function exportTo(to: string, keepMs: number): Promise<void> {
  await withDatabases(async (databases) => {
    const { global, regional, nodeRuns } = databases
    if ((await connectionsOf(databases)).size > 1) {
      throw new AdminError(
        'an export holds one regional database, and this region has several: ' +
          'back each up with the tools of Postgres (docs/operate/postgres.md)',
      )
    }
    const keeping = await withHeldExport({ global, regional }, VERSION, { keepMs }, async (facts, bytes, progress) => {
      const moment = new Date(facts.exportedMs).toISOString()
      const describe = (): string =>
        `exported ${formatCount(progress.rows, 'row')}${percentText(progress.rows, progress.expected)}`
      if (to === STANDARD) await withProgress(describe, () => writeStandardOutput(bytes))
      else {
        const path = newFilePath(to, `anvil-metadata-${facts.region}-${moment.replaceAll(':', '')}.export`)
        const size = await withProgress(describe, () => writeNewFile(path, bytes))
        printLine(
          `${path}: the metadata of deployment ${facts.deploymentId}, region ${facts.region}, as of ${moment}; ` +
            formatBytes(size),
        )
      }
      if (nodeRuns)
        process.stderr.write(
          'anvil: a node is running on these databases, and the export lacks what it writes from now on. ' +
            'To move the deployment, stop the node first\n',
        )
    })
    if (to === STANDARD) printNotice(keepingText(keeping))
    else printLine(keepingText(keeping))
  })
}

async function loadFrom(from: string): Promise<void> {
  await withDatabases(async ({ config, global, regional, nodeRuns }) => {
    if (nodeRuns) throw new AdminError('a node is running on these databases: stop it first')
    const { source, wholeBytes } = readExport(from)
    let bytes = 0
    const counted = async function* (): AsyncGenerator<Buffer, void> {
      for await (const chunk of source) {
        bytes += chunk.length
        yield chunk
      }
    }
    const { head, rows } = await withProgress(
      () => `imported ${formatBytes(bytes)}${percentText(bytes, wholeBytes)}`,
      () => loadMetadata({ global, regional }, counted(), { check: exportCheck(config) }),
    )
    printLine(
      `imported ${formatCount(rows, 'row')} of deployment ${head.deploymentId}, region ${head.region}, ` +
        `as of ${new Date(head.exportedMs).toISOString()}`,
    )
    printLine(keptText(head))
    printLine(
      'The drives know another database, so nodes delete nothing from them until you run ' +
        '`anvil admin removal confirm`.',
    )
    printLine(
      'Check first that the objects are there and can be read. ' +
        'Objects that were written after the export are missing, and their data may be deleted once you confirm.',
    )
  })
}

/**
 * Checks that the export comes from this node's region, and that this node has the encryption keys that the export
 * needs.
 * @throws AdminError, DeploymentError
 */
const exportCheck =
  (config: Config): LoadCheck =>
  async (head, global) => {
    if (head.region !== config.region)
      throw new AdminError(`the export is of region ${head.region}, REGION is ${config.region}`)
    await checkKeys(global, fromUuid<DeploymentId>(head.deploymentId), config.encryptionKeys)
  }

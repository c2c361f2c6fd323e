/** The `anvil admin secrets` commands. */
import type { Command } from 'commander'
import { formatCount } from '../../../shared/amounts.ts'
import type { RewrapProgress } from '../../admin/rewrap/rewrap.ts'
import { printLine } from '../output.ts'
import { percentText, withProgress } from '../progress.ts'
import { noteCommand } from './audited.ts'
import { withDirectory } from './databases.ts'
import { withRegion } from './region-metadata.ts'

export function addSecretCommands(admin: Command): void {
  const secrets = admin.command('secrets').description('change the secrets of the deployment')
  secrets
    .command('rewrap')
    .description(
      'wrap all stored secrets and keys of objects with the first key of ANVIL_SECRET_ENCRYPTION_KEY, so that the ' +
        'old key can be dropped; run it once in each region, and again if it was stopped',
    )
    .action(rewrap)
}

async function rewrap(): Promise<void> {
  const { rewrapSecrets } = await import('../../admin/rewrap/rewrap.ts')
  const progress: RewrapProgress = { step: 'waiting for the nodes', done: 0, total: 0 }
  const describe = (): string => {
    const { step, done, total } = progress
    return total === 0 ? step : `${step}: ${done} of ${formatCount(total, 'row')} done${percentText(done, total)}`
  }
  await withDirectory(async (client, _keyring, databases) => {
    const { region, encryptionKeys: keys } = databases.config
    const { droppable, regionsLeft } = await withRegion(databases, (_all, each) =>
      withProgress(describe, () =>
        rewrapSecrets({
          client,
          region,
          keys,
          regional: databases.regional,
          nodes: each.get(0)!.metadata.nodes,
          progress,
          onRetired: () => noteCommand(client),
        }),
      ),
    )
    printLine(`${formatCount(progress.done, 'row')} rewrapped: region ${region} uses only key ${keys[0]!.id}`)
    for (const other of regionsLeft)
      printLine(`The old key is still needed in region ${other}: run this command there.`)
    for (const id of droppable)
      printLine(
        `Nothing needs key ${id} any more, number ${keys.findIndex((key) => key.id === id) + 1} in ` +
          'ANVIL_SECRET_ENCRYPTION_KEY. Remove it on every node, but keep a copy for older backups of the metadata.',
      )
    if (keys.length > 1 && droppable.length + regionsLeft.length === 0)
      printLine('No key was replaced. To change the key, put the new one first in ANVIL_SECRET_ENCRYPTION_KEY.')
  })
}

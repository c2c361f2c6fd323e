/** The `anvil admin secrets` commands. */
import { Argument, type Command } from 'commander'
import { AdminError } from '../../../shared/admin-error.ts'
import { formatCount } from '../../../shared/amounts.ts'
import type { RewrapProgress } from '../../admin/rewrap/rewrap.ts'
import type { Config } from '../../config/contract.ts'
import { keepSettings, keptSettings, SECRET_VARIABLES, secretsOf } from '../../config/kept-settings.ts'
import { isSet } from '../../config/secret-file.ts'
import { clusterSecrets, encryptionKeys, longSecret } from '../../config/values.ts'
import { withClient } from '../../postgres/connection.ts'
import { answer } from '../question.ts'
import { runningNode } from '../running-node.ts'
import { printJson, printLine } from '../output.ts'
import { percentText, withProgress } from '../progress.ts'
import { noteCommand } from './audited.ts'
import { requireConfig, withDatabases, withDirectory } from './databases.ts'
import { withRegion } from './region-metadata.ts'

const FORMS = {
  JWT_SECRET: longSecret,
  ANVIL_SECRET_ENCRYPTION_KEY: encryptionKeys,
  ANVIL_CLUSTER_SECRET: clusterSecrets,
}

export function addSecretCommands(admin: Command): void {
  const secrets = admin.command('secrets').description('change the secrets of the deployment')
  secrets
    .command('rewrap')
    .description(
      'wrap all stored secrets and keys of objects with the first key of ANVIL_SECRET_ENCRYPTION_KEY, so that the ' +
        'old key can be dropped; run it once in each region, and again if it was stopped',
    )
    .action(rewrap)
  secrets
    .command('show')
    .description("print the three secrets of this host's node, as settings")
    .option('--json', 'print JSON')
    .action(show)
  secrets
    .command('set')
    .description("keep a secret in this host's state folder, for the node's next start; reads it from standard input")
    .addArgument(new Argument('<name>', 'the name of the setting').choices(SECRET_VARIABLES))
    .action(set)
}

function show({ json }: { json?: boolean }): void {
  const { config } = requireConfig({ mayGenerate: false })
  if (json === true) return printJson(secretsOf(config))
  for (const [name, value] of Object.entries(secretsOf(config))) printLine(`${name}=${value}`)
}

async function set(name: (typeof SECRET_VARIABLES)[number]): Promise<void> {
  const { config } = requireConfig({ mayGenerate: false })
  const { stateDir } = config
  const value = await answer(`${name}: `, true)
  const read = FORMS[name](value)
  if ('must' in read) throw new AdminError(`${name} must be ${read.must}`)
  if (name === 'ANVIL_SECRET_ENCRYPTION_KEY') await requireNoNeededKeyDropped(config, value)
  keepSettings(stateDir, { ...keptSettings(stateDir), [name]: value })
  const isOverridden = isSet(runningNode(process.env)?.env ?? process.env, name)
  printLine(
    `${name} is kept in ${stateDir}. Restart the node${isOverridden ? `, without ${name} in its environment` : ''}.`,
  )
}

/** The state folder may hold the only copy of a key. @throws AdminError */
async function requireNoNeededKeyDropped(config: Config, value: string): Promise<void> {
  const idsIn = (text = ''): string[] => {
    const read = encryptionKeys(text)
    return 'must' in read ? [] : read.value.map(({ id }) => id)
  }
  const kept = idsIn(keptSettings(config.stateDir)?.['ANVIL_SECRET_ENCRYPTION_KEY'])
  const dropped = [...kept, ...config.encryptionKeys.map(({ id }) => id)].filter((id) => !idsIn(value).includes(id))
  if (dropped.length === 0) return
  const advice = 'Give both keys as NEW,OLD, until `anvil admin secrets rewrap` says that OLD may go'
  const { rows } = await withDatabases(({ global }) =>
    withClient(global, (client) =>
      client.query<{ key_id: string }>('SELECT key_id FROM encryption_keys WHERE key_id = ANY ($1)', [dropped]),
    ),
  ).catch((error: Error) => {
    throw new AdminError(
      `the value lacks key ${dropped[0]}, and the database cannot say whether it is needed (${error.message}). ${advice}`,
    )
  })
  if (rows.length > 0)
    throw new AdminError(`the value lacks key ${rows[0]!.key_id}, which the database still needs. ${advice}`)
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
    if (keys.length === 1)
      printLine('This host has no other key. To change the key, give every host both keys first, the new one in front.')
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

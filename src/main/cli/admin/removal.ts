/** The `anvil admin removal confirm` command. It works on any host, also where no node runs. */
import type { Command } from 'commander'
import type { ClientConfig } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import { requireCurrentSchema, requireDeployment } from '../../admin/deployment.ts'
import { noteOperator } from '../../admin/journal.ts'
import { deploymentId } from '../../directory/deployment.ts'
import { confirmGlobalDatabase } from '../../directory/restores.ts'
import { describe, withClient } from '../../postgres/connection.ts'
import { ofDeployment } from '../../postgres/own-databases.ts'
import { askNode, NoNodeError } from '../node-status.ts'
import { operatorName } from '../operator.ts'
import { printLine, printNotice } from '../output.ts'
import { withDatabases, type AdminDatabases } from './databases.ts'
import { connectionsOf } from './region-metadata.ts'

export function addRemovalCommands(admin: Command): void {
  admin
    .command('removal')
    .description('deletion of data that no object uses any more')
    .command('confirm')
    .description(
      'say that the databases were checked after a restore or promotion: ' +
        'all nodes of the region may delete data from the drives again',
    )
    .action(() => withDatabases(confirmRegion))
}

/** Confirms each database that answers. @throws AdminError with a line for each step that has failed */
async function confirmRegion(databases: AdminDatabases): Promise<void> {
  const { config, global } = databases
  await requireCurrentSchema(global)
  const owner = await withClient(global, async (client) => {
    await requireDeployment(client, config.encryptionKeys)
    return (await deploymentId(client))!
  })
  const failures: string[] = []
  // The node of this host goes first. If it has not yet noticed a restore, it would pause removal again afterwards.
  await askNode(config.stateDir, 'POST', '/removal/confirm').catch((error: Error) => {
    if (!(error instanceof NoNodeError)) failures.push(`the node of this host has not confirmed: ${error.message}`)
  })
  await withClient(global, confirmGlobalDatabase)
  const running = new Set<NodeId>()
  const earlier = new Set<NodeId>()
  for (const [number, connection] of await connectionsOf(databases)) {
    try {
      const nodes = await confirmDatabase(ofDeployment(connection, 'regional', owner), number)
      for (const nodeId of nodes.running) running.add(nodeId)
      for (const nodeId of nodes.earlier) earlier.add(nodeId)
    } catch (error) {
      failures.push(`the database ${describe(connection)} is not confirmed: ${(error as Error).message}`)
    }
  }
  if (failures.length > 0) throw new AdminError(failures.join('\n'))
  printLine('confirmed for the whole region: the nodes may remove unused data again')
  if (running.size === 0)
    printNotice('anvil: no node runs. If one finds at its start that a database has gone back in time, confirm again')
  if (earlier.size > 0)
    printNotice(`anvil: nodes of an earlier version need this command on their own host: ${[...earlier].join(', ')}`)
}

async function confirmDatabase(
  connection: ClientConfig,
  number: number,
): Promise<{ running: NodeId[]; earlier: NodeId[] }> {
  // The pool below would wait for a database that is away or empty, and would not say why.
  await withClient(connection, (client) => client.query('SELECT'))
  // Import this module only when needed, because it is slow to load.
  const { openObjectMetadata } = await import('../../metadata/index.ts')
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const metadata = await openObjectMetadata({ connection, logger, tidyEveryMs: 0 })
  try {
    await metadata.verdicts.confirm()
    await metadata.stamps.confirm()
    await metadata.deletedGroups.confirmUnknown()
    // The events of a region are in its first database.
    if (number === 0) {
      const text = 'the databases were checked: all nodes of the region may remove unused data again'
      await noteOperator({ metadata, by: operatorName() }, { kind: 'removal-confirmed', text })
    }
    const running = (await metadata.nodes.list()).filter(({ lease }) => lease === 'held').map(({ nodeId }) => nodeId)
    return { running, earlier: await metadata.nodes.ofEarlierVersions() }
  } finally {
    await metadata.close()
  }
}

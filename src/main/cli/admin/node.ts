/** The `anvil admin node` and `anvil admin repair` commands. */
import type { Command } from 'commander'
import { Names } from '../../../shared/text/names.ts'
import { readmitNode, removeNode, repairNow } from '../../admin/losses.ts'
import { changeRate, readTime } from './rebalance.ts'
import { drivesOfHost } from '../../admin/host-drives.ts'
import { operatorName } from '../operator.ts'
import { addMaintenanceCommand } from './maintenance.ts'
import { ownNodeId, withNames } from './named.ts'
import { withMetadata } from './region-metadata.ts'
import { printJson, printRows } from '../output.ts'

const KEPT_SECRETS =
  'The host still has the secrets of the cluster. ' +
  'If you do not trust the host, change them (docs/operate/secrets.md).'

export function addNodeCommands(admin: Command): void {
  const node = admin.command('node').description('nodes of this region')
  node
    .command('list')
    .description('show all nodes with their names and ids, also those that do not answer')
    .option('--json', 'print JSON')
    .action(async ({ json }: { json?: boolean }) => {
      const nodes = await withMetadata((metadata) => metadata.nodes.list())
      const names = new Names(nodes)
      printRows(
        nodes.map((one) => ({ ...one, name: names.node(one.nodeId) })),
        ['nodeId', 'name', 'lease', 'zone', 'version', 'grpcAddr', 'addrs'],
        { json },
      )
    })
  addMaintenanceCommand(node)
  node
    .command('remove <name|id>')
    .description(
      'shut out a node that is gone for good or no longer trusted: it cannot join any more, ' +
        'and its drives count as lost',
    )
    .option(
      '--force',
      'also if objects cannot be read without it, or while it runs: the other nodes disconnect it, and it stops',
    )
    .option('--undo', 'let a node that was removed join again, with the shards that its drives still have')
    .action((name: string, { force = false, undo = false }: { force?: boolean; undo?: boolean }) =>
      withMetadata((metadata, stateDir) =>
        withNames(metadata, async (names) => {
          const region = { metadata, by: operatorName() }
          const id = names.findNode(name, undo)
          if (undo) {
            await readmitNode(region, id)
            return [`node ${id} may join again: start it`]
          }
          const isThere = await drivesOfHost(metadata, stateDir, await ownNodeId(stateDir))
          const cost = await removeNode(region, id, { force, isThere })
          return [`node ${id} is removed, and the other nodes disconnect it within seconds: ${cost}`, KEPT_SECRETS]
        }),
      ),
    )
  const repair = admin.command('repair').description('repair, and how fast data moves between drives')
  repair
    .command('rate <rate>')
    .description(
      'what each node may write for repair, drains and rebalancing, such as 200MB/s, ' +
        'or unlimited to give way to clients (the default); holds at once, and until it is changed. ' +
        'With "normal" instead of a rate, the hours of --from and --to have no rate of their own any more',
    )
    .option('--from <time>', 'only at some hours of each day, from this time, such as 22:00', readTime)
    .option('--to <time>', 'until this time, such as 06:00', readTime)
    .option('--timezone <name>', 'of these times, such as Europe/Berlin (default: that of this host)')
    .action(changeRate)
  repair
    .command('now')
    .description('rebuild the data of nodes and drives that are away, without waiting for ANVIL_REPAIR_DELAY_SECS')
    .option('--json', 'print JSON')
    .action(({ json }: { json?: boolean }) =>
      withMetadata((metadata) =>
        withNames(metadata, async () => {
          const { nodes, drives } = await repairNow({ metadata, by: operatorName() })
          if (json) {
            printJson(nodes)
            return []
          }
          const gone = [...nodes, ...drives]
          return gone.length === 0
            ? ['no node is gone, and no drive. Hosts in maintenance are left alone']
            : [`what lies on ${gone.join(', ')} is rebuilt on other drives now`]
        }),
      ),
    )
}

/** `anvil admin node maintenance`, which keeps the data of a host from being rebuilt while the host is away. */
import type { Command } from 'commander'
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import { beginMaintenance, endMaintenance } from '../../admin/maintenance.ts'
import { stopText } from '../cluster/may-stop.ts'
import { operatorName } from '../operator.ts'
import { durationOption } from './age.ts'
import { withNames } from './named.ts'
import { ANSWER_MS, withMetadata, withOperatedRegion, type NodeAddress } from './region-metadata.ts'

interface MaintenanceOptions extends NodeAddress {
  /** In milliseconds. */
  for?: number
  end?: boolean
  force?: boolean
}

export function addMaintenanceCommand(node: Command): void {
  node
    .command('maintenance <name|id>')
    .description('announce that a host will be away for some time: its data is not rebuilt on the others meanwhile')
    .addOption(durationOption('--for <time>', 'from now, such as 2h; at most 7d').conflicts('end'))
    .option('--end', 'end the maintenance now')
    .option('--force', 'also if `anvil cluster may-stop` says no')
    .option('--host <url>', 'gRPC address of the node to ask (default: PUBLIC_GRPC_ADDR)')
    .option('--tls-ca <file>', "certificates to trust beside the system's")
    .action(maintenance)
}

function maintenance(name: string, { for: forMs, end, force = false, ...where }: MaintenanceOptions): Promise<void> {
  if (end === true)
    return withMetadata((metadata) =>
      withNames(metadata, async (names) => [
        await endMaintenance({ metadata, by: operatorName() }, names.findNode(name) as NodeId),
      ]),
    )
  if (forMs === undefined) throw new AdminError('say for how long, such as --for 2h, or give --end')
  return withOperatedRegion(where, (region, client) =>
    withNames(region.metadata, (names) => {
      const nodeId = names.findNode(name) as NodeId
      return beginMaintenance(region, nodeId, forMs, async () => {
        const answer = force ? null : await client.mayStop(nodeId, 2 * ANSWER_MS)
        if (answer?.mayStop === false)
          throw new AdminError(`${stopText(answer)}. --force begins the maintenance all the same`, 'NeedsForce')
      })
    }),
  )
}

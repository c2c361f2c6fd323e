/** The `anvil admin drain` commands, which take drives and nodes out of use without losing data. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { AdminError } from '../../../shared/admin-error.ts'
import { command } from '../../../shared/text/command.ts'
import type { RegionMetadata } from '../../metadata/region/whole-region.ts'
import { beginDrain, cancelDrain, driveToDrain, nodeToDrain, type DrainTarget } from '../../admin/drains.ts'
import { setRate } from '../../admin/rates.ts'
import { drainText, driveName } from '../cluster/table.ts'
import type { ClusterClient } from '../cluster/grpc-client.ts'
import { operatorName } from '../operator.ts'
import { printLine } from '../output.ts'
import { withProgress } from '../progress.ts'
import { namedDrive, withNames } from './named.ts'
import { type GivenRate, RATE_OPTION } from './rate.ts'
import { ANSWER_MS, type NodeAddress, withMetadata, withOperatedRegion } from './region-metadata.ts'

interface DrainOptions extends NodeAddress {
  cancel?: boolean
  force?: boolean
  wait: boolean
  rate?: GivenRate
}

/** The drive or node that an operator named. */
interface Target extends DrainTarget {
  /** The instruction that tells the operator how to remove the drive or node once it is empty. */
  next: string
  /** `name` without the id. */
  shown: string
}

type Find = (metadata: RegionMetadata, stateDir: string) => Promise<Target>

const POLL_MS = 1000

export function addDrainCommands(admin: Command): void {
  const drain = admin
    .command('drain')
    .description('take drives and nodes out of use: they get no new data, and what they hold moves to others')
  const add = (command: string, description: string, find: (name: string) => Find): void => {
    drain
      .command(command)
      .description(description)
      .option('--cancel', 'use it again; what has moved stays where it is')
      .option('--force', 'also if data is protected less afterwards')
      .option('--no-wait', 'return at once; `anvil cluster status` shows how far it is')
      .option(...RATE_OPTION)
      .option('--host <url>', 'gRPC address of the node to ask (default: PUBLIC_GRPC_ADDR)')
      .option('--tls-ca <file>', "certificates to trust beside the system's")
      .action((name: string, options: DrainOptions) => run(find(name), options))
  }
  add('drive <host:/path|path|id>', 'empty a drive; a path alone is one of this host', findDrive)
  add('node <name|id>', 'empty all drives of a node', findNode)
}

const findDrive =
  (name: string): Find =>
  async (metadata, stateDir) => {
    const names = await metadata.nodes.names()
    const drive = await driveToDrain({ metadata }, await namedDrive(metadata, stateDir, name))
    if (drive === undefined)
      throw new AdminError(`there is no drive ${name}: \`anvil admin drive list\` shows all of them`)
    const shown = names.drive(drive.drives[0]!.driveId)
    return {
      ...drive,
      shown: `drive ${shown}`,
      next: `run ${command`anvil admin drive replace ${shown}`}, and take the disk out`,
    }
  }

const findNode =
  (name: string): Find =>
  async (metadata) => {
    const names = await metadata.nodes.names()
    const nodeId = names.findNode(name)
    const node = await nodeToDrain({ metadata }, nodeId)
    if (node === undefined)
      throw new AdminError(`there is no node ${name}: \`anvil admin node list\` shows all of them`)
    return {
      ...node,
      shown: `node ${names.node(nodeId)}`,
      next: `stop it, and run ${command`anvil admin node remove ${names.node(nodeId)}`}`,
    }
  }

async function run(find: Find, { cancel = false, force = false, wait, rate, ...where }: DrainOptions): Promise<void> {
  if (cancel) {
    const name = await withMetadata(async (metadata, stateDir) => {
      const region = { metadata, by: operatorName() }
      const target = await find(metadata, stateDir)
      await cancelDrain(region, target)
      if (rate !== undefined) await setRate(region, rate.bytes)
      return target.shown
    })
    return printLine(`${name} is used again`)
  }
  await withOperatedRegion(where, async (region, client, stateDir) => {
    const target = await find(region.metadata, stateDir)
    await withNames(region.metadata, () => beginDrain(region, target, force).then(() => []))
    if (rate !== undefined) await setRate(region, rate.bytes)
    if (!wait)
      return printLine(`${target.shown} takes no new data and is emptied; \`anvil cluster status\` shows how far it is`)
    await untilEmpty(client, target)
    printLine(`${target.shown} is empty and may be removed: ${target.next}`)
  })
}

/**
 * Polls the cluster status and shows the progress of the drain, until the drives are empty. The nodes do the work, so
 * the drain continues if the user stops this command.
 */
async function untilEmpty(client: ClusterClient, { shown: name, drives }: Target): Promise<void> {
  const wanted = new Set<string>(drives.map(({ driveId }) => driveId))
  let begun = false
  let text = `${name} takes no new data; the drain goes on if you stop this command`
  await withProgress(
    () => text,
    async () => {
      for (;;) {
        const status = await client.status(ANSWER_MS).catch((error: unknown) => {
          if (!(error instanceof AdminError)) throw error
          text = `${error.message}; trying again`
          return null
        })
        const mine = status?.nodes.flatMap((node) =>
          node.drives.filter(({ id }) => wanted.has(id)).map((drive) => ({ ...drive, shown: driveName(node, drive) })),
        )
        if (mine !== undefined) {
          if (mine.every(({ drain }) => drain?.empty === true)) return
          const isDrained = mine.every(({ drain }) => drain !== null)
          // The first status responses may not show the drain yet. So a missing drain means "cancelled" only if an
          // earlier response has shown the drain.
          if (begun && !isDrained) throw new AdminError(`the drain of ${name} was cancelled`)
          begun ||= isDrained
          text =
            mine
              .flatMap(({ shown, drain }) =>
                drain === null || drain.empty ? [] : [`drive ${shown} ${drainText(drain)}`],
              )
              .join('; ') || text
        }
        await sleep(POLL_MS)
      }
    },
  )
}

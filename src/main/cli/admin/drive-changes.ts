/** `anvil admin drive add` and `drive remove`. The running node does the work (node/drives/drive-changes.ts). */
import type { Command } from 'commander'
import { AdminError } from '../../../shared/admin-error.ts'
import { formatBytes } from '../../../shared/amounts.ts'
import type { AddedDrive, RemovedDrive } from '../../node/drives/drive-changes.ts'
import { askNode, NoNodeError } from '../node-status.ts'
import { operatorName } from '../operator.ts'
import { printLine, printNotice } from '../output.ts'
import { requireConfig, withDirectory } from './databases.ts'

export function addDriveChangeCommands(drive: Command): void {
  drive
    .command('add <path>')
    .description('add a folder as a drive to the node that runs on this host; it stays after a restart')
    .action(add)
  drive
    .command('remove <path>')
    .description('take a drive of `drive add` out of the node on this host, after it was drained or has failed')
    .action(remove)
}

async function add(given: string): Promise<void> {
  const { path, driveId, totalBytes, startedMirror, warnings } = await inNode<AddedDrive>('/drives/add', given)
  printLine(`${path} is drive ${driveId}, with ${formatBytes(totalBytes)}. New objects use it from now on.`)
  if (startedMirror)
    printLine('The drives now mirror the metadata. Keep the key of `anvil admin recovery-kit` on another host.')
  for (const warning of warnings) printNotice(`anvil: ${warning}`)
}

async function remove(given: string): Promise<void> {
  const { path, givenUp } = await inNode<RemovedDrive>('/drives/remove', given)
  if (givenUp !== null) printLine(`drive ${givenUp.driveId} is given up: ${givenUp.cost}.`)
  printLine(`${path} is no longer a drive of this node. Its disk may be unmounted.`)
}

async function inNode<T>(route: string, path: string): Promise<T> {
  const { stateDir } = requireConfig({ mayGenerate: false }).config
  // Ask first, because `withDirectory` would start the embedded Postgres of a stopped node.
  await askNode(stateDir, 'GET', '/ready').catch((error: unknown) => {
    if (!(error instanceof NoNodeError)) throw error
    throw new AdminError(`no node runs on ${stateDir} (ANVIL_STATE_DIR): start it, and run this command on its host`)
  })
  // `withDirectory` writes the command to the audit log.
  return withDirectory(
    async () => (await askNode(stateDir, 'POST', route, undefined, { path, by: operatorName() })) as T,
  )
}

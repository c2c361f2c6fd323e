/** The `anvil admin drive` commands. */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { AdminError } from '../../../shared/admin-error.ts'
import { formatBytes } from '../../../shared/amounts.ts'
import { type DriveId, isId128 } from '../../../shared/ids.ts'
import { command } from '../../../shared/text/command.ts'
import { replaceDrive, takeDriveBack } from '../../admin/losses.ts'
import { driveIn, drivesOfHost } from '../../admin/host-drives.ts'
import { KnownDrives } from '../../cluster/drives/known-drives.ts'
import { operatorName } from '../operator.ts'
import { addDriveKindCommand } from './classes/drive-kind.ts'
import { addDriveChangeCommands } from './drive-changes.ts'
import { DriveHasMoved, namedDrive, ownNodeId, withNames } from './named.ts'
import { withMetadata } from './region-metadata.ts'
import { printJson, printLine, printRows } from '../output.ts'

const NEW_DRIVE =
  'An empty folder in its place becomes a new drive within seconds if the node runs, and else when it starts.'

export function addDriveCommands(admin: Command): void {
  const drive = admin.command('drive').description('drives of the deployment')
  drive
    .command('list')
    .description('show all drives of the region with their ids, states, kinds and sizes')
    .option('--json', 'print JSON')
    .action(async ({ json }: { json?: boolean }) => {
      const rows = await withMetadata(async (metadata) => {
        const names = await metadata.nodes.names()
        return (await metadata.drives.list()).map((one) => ({ ...one, name: names.drive(one.driveId) }))
      })
      if (json) return printJson(rows)
      printRows(
        rows.map((one) => ({ ...one, size: formatBytes(one.totalBytes) })),
        ['driveId', 'name', 'state', 'size', 'kind', 'path', 'totalBytes', 'nodeId'],
      )
    })
  addDriveChangeCommands(drive)
  drive
    .command('replace <host:/path|path|id>')
    .description(
      'give up a drive that is gone or drained: its data is rebuilt on the other drives, ' +
        'and its path may take a new drive',
    )
    .option('--force', 'also if the drive works, or if objects cannot be read without it')
    .option('--undo', 'use a drive again that was given up, with the shards that it still has')
    .action((name: string, { force = false, undo = false }: { force?: boolean; undo?: boolean }) =>
      undo ? takeBack(name) : replace(name, force),
    )
  addDriveKindCommand(drive)
}

async function replace(name: string, force: boolean): Promise<void> {
  await withMetadata(async (metadata, stateDir) => {
    const driveId = await namedDrive(metadata, stateDir, name).catch((error: unknown) => {
      if (!(error instanceof DriveHasMoved)) throw error
      KnownDrives.load(stateDir).forget(error.path)
      printLine(`${error.message}, and stays in use.\n${NEW_DRIVE}`)
      return null
    })
    if (driveId === null) return
    await withNames(metadata, async () => {
      const cost = await replaceDrive({ metadata, by: operatorName() }, driveId, {
        force,
        isThere: await drivesOfHost(metadata, stateDir, await ownNodeId(stateDir)),
      })
      return [`drive ${driveId} is given up: ${cost}.`, NEW_DRIVE]
    })
    // The path may soon have another drive, so this command needs the id.
    printLine(
      `As long as the old drive has its shards, ${command`anvil admin drive replace --undo ${driveId}`} uses it again.`,
    )
  })
}

const takeBack = (name: string): Promise<void> =>
  withMetadata(async (metadata) => {
    const names = await metadata.nodes.names()
    const driveId = (isId128(name) ? name : (names.findDrive(name, true) ?? driveIn(resolve(name)))) as DriveId | null
    if (driveId === null)
      throw new AdminError(`${resolve(name)} holds no drive: mount the disk that was given up there`)
    await takeDriveBack({ metadata, by: operatorName() }, driveId)
    printLine(`drive ${names.drive(driveId)} is used again as soon as its node finds it in its folder`)
    printLine('If `drive remove` has taken that folder out, run `anvil admin drive add` for it again.')
  })

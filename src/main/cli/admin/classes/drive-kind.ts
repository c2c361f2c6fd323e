/** The `anvil admin drive set-kind` command. */
import { Argument, type Command } from 'commander'
import { DRIVE_KINDS, type DriveKind } from '../../../../shared/s3/storage-classes.ts'
import { setDriveKind } from '../../../admin/drive-kinds.ts'
import { operatorName } from '../../operator.ts'
import { namedDrive, withNames } from '../named.ts'
import { withMetadata } from '../region-metadata.ts'

export function addDriveKindCommand(drive: Command): void {
  drive
    .command('set-kind')
    .description('say whether drives are SSDs or spinning disks, if the kernel has it wrong')
    .addArgument(new Argument('<kind>', 'auto lets the kernel decide again').choices([...DRIVE_KINDS, 'auto']))
    .argument('<drives...>', 'each as HOST:/PATH, as a path of this host, or by its id')
    .action((kind: DriveKind | 'auto', given: string[]) =>
      withMetadata((metadata, stateDir) =>
        withNames(metadata, async () => {
          const driveIds = await Promise.all(given.map((name) => namedDrive(metadata, stateDir, name)))
          const drives = await setDriveKind({ metadata, by: operatorName() }, driveIds, kind === 'auto' ? null : kind)
          return drives.map((one) => `drive ${one.driveId} is ${one.kind ?? 'of no known kind'}`)
        }),
      ),
    )
}

/** Lets a command take and show the names of nodes and drives. */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { AdminError } from '../../../shared/admin-error.ts'
import { isId128, type DriveId } from '../../../shared/ids.ts'
import type { Names } from '../../../shared/text/names.ts'
import { knownDriveAt } from '../../admin/host-drives.ts'
import { KnownDrives } from '../../cluster/drives/known-drives.ts'
import type { RegionMetadata } from '../../metadata/region/whole-region.ts'
import { printLine } from '../output.ts'

/** Runs `work`, and prints the lines that it returns. They and its errors get names instead of ids. */
export async function withNames(
  metadata: RegionMetadata,
  work: (names: Names) => Promise<readonly string[]>,
): Promise<void> {
  const names = await metadata.nodes.names()
  try {
    for (const line of await work(names)) printLine(names.inText(line))
  } catch (error) {
    if (error instanceof AdminError) error.message = names.inText(error.message)
    throw error
  }
}

/** The disk that this host has had at `path` belongs to another node now. */
export class DriveHasMoved extends AdminError {
  readonly path: string

  constructor(path: string, newName: string) {
    super(`the drive that was at ${path} has moved to ${newName}`)
    this.path = path
  }
}

/** Finds a drive by its id, as `host:/path`, or by a path of this host. @throws DriveHasMoved, AdminError */
export async function namedDrive(metadata: RegionMetadata, stateDir: string, name: string): Promise<DriveId> {
  if (isId128(name)) return name as DriveId
  const [names, self] = [await metadata.nodes.names(), await ownNodeId(stateDir)]
  const ownPrefix = [self, names.node(self)].map((host) => `${host}:`).find((prefix) => name.startsWith(`${prefix}/`))
  const path = resolve(name.slice(ownPrefix?.length))
  const known = KnownDrives.load(stateDir).at(path)
  const drive = (await metadata.drives.list()).find(({ driveId }) => driveId === known?.driveId)
  if (drive?.state === 'active' && self !== '' && drive.nodeId !== self)
    throw new DriveHasMoved(path, names.drive(drive.driveId))
  return (names.findDrive(name) as DriveId | null) ?? knownDriveAt(stateDir, path)
}

/** Returns '' if no node has run on this state folder. */
export async function ownNodeId(stateDir: string): Promise<string> {
  // libp2p's modules are slow to load.
  const { loadIdentity, nodeKeyFile } = await import('../../node/node-id.ts')
  return existsSync(nodeKeyFile(stateDir)) ? (await loadIdentity(stateDir)).nodeId : ''
}

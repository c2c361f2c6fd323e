/** Decides what a node does with the folder of a drive: open the drive in it, create one, or leave the folder alone. */
import type { DeploymentId, DriveId, NodeId } from '../../../shared/ids.ts'
import type { DriveProbe } from '../../../shared/native/drives.ts'
import { command } from '../../../shared/text/command.ts'
import { AnvilError } from '../../../shared/errors.ts'
import type { DriveRecord } from '../../metadata/contract.ts'
import type { KnownDrives } from './known-drives.ts'

/** `reason` is one line for operators. */
export type FolderVerdict = { does: 'open'; driveId: DriveId } | { does: 'create' } | { does: 'refuse'; reason: string }

export interface FolderOwner {
  deploymentId: DeploymentId
  nodeId: NodeId
  known: KnownDrives
  /** The drives of the region. */
  registered(): Promise<readonly DriveRecord[]>
}

export async function folderVerdict(path: string, found: DriveProbe, owner: FolderOwner): Promise<FolderVerdict> {
  if (found.state === 'drive') return driveVerdict(path, found, owner)
  if (found.state === 'foreign')
    return refusal(`its folder holds other files (${found.found}). Give Anvil a folder of its own`)
  const known = owner.known.at(path)
  if (known === undefined) return { does: 'create' }
  if (await hasMoved(known.driveId, owner))
    return refusal(
      `its disk has moved to another host. To let the folder take a new drive, ` +
        `run ${command`anvil admin drive replace ${path}`} on the host of this folder`,
    )
  return refusal(
    `its folder is ${found.state}. Mount its disk. ` +
      `If the disk is gone for good, run ${command`anvil admin drive replace ${path}`}`,
  )
}

async function driveVerdict(
  path: string,
  found: Extract<DriveProbe, { state: 'drive' }>,
  owner: FolderOwner,
): Promise<FolderVerdict> {
  const { deploymentId, nodeId, known } = owner
  if (found.deploymentId !== deploymentId)
    return refusal(`its folder holds a drive of another deployment (${found.deploymentId})`)
  const registered = (await owner.registered()).find(({ driveId }) => driveId === found.driveId)
  if (registered?.state === 'lost') {
    return refusal(
      `its folder holds drive ${found.driveId}, which was given up: ${command`anvil admin drive replace --undo ${found.driveId}`} ` +
        'uses it and its data again, and an empty folder becomes a new drive',
    )
  }
  // A drive belongs to this node if the database or drives.json says so. drives.json alone is not enough: an operator
  // may replace a drive and then bring it back with `drive replace --undo`. Then only the database lists that drive,
  // and drives.json may list its replacement at the same path.
  const isOurs = registered?.nodeId === nodeId || known.all.some((other) => other.driveId === found.driveId)
  const here = known.at(path)
  if (here !== undefined && !isOurs) {
    return refusal(
      `its folder holds drive ${found.driveId}, which this node has never seen, in place of ${here.driveId}: ` +
        `run ${command`anvil admin drive replace ${path}`} if that one is gone for good`,
    )
  }
  return { does: 'open', driveId: found.driveId as DriveId }
}

/** Returns false while the database is away, so that the operator still learns that the folder is empty. */
async function hasMoved(driveId: string, owner: FolderOwner): Promise<boolean> {
  try {
    const drive = (await owner.registered()).find((one) => one.driveId === driveId)
    return drive?.state === 'active' && drive.nodeId !== owner.nodeId
  } catch (error) {
    if (AnvilError.is(error, 'MetadataUnavailable')) return false
    throw error
  }
}

const refusal = (reason: string): FolderVerdict => ({ does: 'refuse', reason })

/** Lets an operator declare a drive or a node permanently lost ("give it up"), and undo that decision. */
import { AnvilError } from '../../shared/errors.ts'
import type { DriveId, NodeId } from '../../shared/ids.ts'
import { AdminError } from '../../shared/admin-error.ts'
import { command } from '../../shared/text/command.ts'
import type { DriveRecord, LossCost } from '../metadata/contract.ts'
import { requireNoDatabaseHost } from './drains.ts'
import { noteOperator } from './journal.ts'
import type { OperatedRegion } from './region.ts'

type Region = Pick<OperatedRegion, 'metadata' | 'by'>

export interface GiveUp {
  /** Whether to give up the drive or node even if data is lost. */
  force: boolean
  /**
   * For drives that the caller has checked itself: whether each one can be read now. For these drives, the map
   * overrides the state in the database.
   */
  isThere?: ReadonlyMap<DriveId, boolean>
}

/**
 * Declares a drive lost. Its data is rebuilt on the other drives, and its node may create a new drive in its folder.
 * @returns a text for the operator that says how this affects the data
 * @throws AdminError if the drive still works, or data would become unreadable
 */
export async function replaceDrive(region: Region, driveId: DriveId, { force, isThere }: GiveUp): Promise<string> {
  const drives = await drivesNow(region, isThere)
  const drive = drives.find((one) => one.driveId === driveId)
  if (drive === undefined)
    throw new AdminError(`there is no drive ${driveId}: \`anvil admin drive list\` shows all of them`)
  const { path } = drive
  const cost = await costOfLosing(region, [driveId], drives)
  if (!force && drive.state === 'active') {
    requireReadable(`drive ${path}`, cost)
    if (drive.isThere && drive.drain?.state !== 'empty') {
      const remedy = `Empty it first with ${command`anvil admin drain drive ${driveId}`}, or use --force`
      throw new AdminError(
        `drive ${path} works and is not drained. If it is given up, ${costText(cost)}. ${remedy}`,
        'NeedsForce',
      )
    }
  }
  await region.metadata.drives.setState(driveId, 'lost')
  await noteOperator(region, {
    kind: 'drive-replaced',
    text: `drive ${driveId} (${path}) is given up: ${costText(cost)}`,
    details: { drive: driveId, path },
  })
  return costText(cost)
}

/**
 * Undoes `replaceDrive`. Shards that were not rebuilt elsewhere are used again.
 * @throws AdminError if the drive was not declared lost, or its whole node was removed
 */
export async function takeDriveBack(region: Region, driveId: DriveId): Promise<void> {
  const drive = (await region.metadata.drives.list()).find((one) => one.driveId === driveId)
  if (drive?.state !== 'lost')
    throw new AdminError(`no drive ${driveId} was given up: \`anvil admin drive list\` shows all of them`)
  if (!(await region.metadata.nodes.list()).some(({ nodeId }) => nodeId === drive.nodeId)) {
    throw new AdminError(
      `the node of drive ${driveId} was removed: run ${command`anvil admin node remove --undo ${drive.nodeId}`} first`,
    )
  }
  await region.metadata.drives.setState(driveId, 'active')
  await noteOperator(region, {
    kind: 'drive-taken-back',
    text: `drive ${driveId} (${drive.path}) is used again`,
    details: { drive: driveId, path: drive.path },
  })
}

/**
 * Removes a node from the cluster. The node may no longer join, and its drives count as lost.
 * @returns a text for the operator that says how this affects the data
 * @throws AdminError if there is no such node, if the node runs, or if data would be unreadable without its drives
 */
export async function removeNode(region: Region, nodeId: string, { force, isThere }: GiveUp): Promise<string> {
  await requireNoDatabaseHost(region, nodeId)
  const drives = await drivesNow(region, isThere)
  const cost = await costOfLosing(
    region,
    drives.filter((drive) => drive.nodeId === nodeId && drive.state === 'active').map(({ driveId }) => driveId),
    drives,
  )
  if (!force) requireReadable(`node ${nodeId}`, cost)
  const isRemoved = await region.metadata.nodes.remove(nodeId as NodeId, force).catch((error: unknown) => {
    throw AnvilError.is(error, 'InvalidRequest') ? new AdminError(error.message, 'NeedsForce') : error
  })
  if (!isRemoved) throw new AdminError(`there is no node ${nodeId}`)
  await noteOperator(region, { kind: 'node-removed', text: `node ${nodeId} was removed for good: ${costText(cost)}` })
  return costText(cost)
}

/** Undoes `removeNode`. @throws AdminError if no such node was removed */
export async function readmitNode(region: Region, nodeId: string): Promise<void> {
  if (!(await region.metadata.nodes.readmit(nodeId as NodeId))) throw new AdminError(`no node ${nodeId} was removed`)
  await noteOperator(region, { kind: 'node-readmitted', text: `node ${nodeId} may join again, with its drives` })
}

/**
 * Starts rebuilding the data of missing nodes and drives now, without waiting for them to return. Returns the ids of
 * those nodes and drives.
 */
export async function repairNow(region: Region): Promise<{ nodes: NodeId[]; drives: DriveId[] }> {
  const nodes = await region.metadata.nodes.repairWithoutDelay()
  const drives = await region.metadata.drives.repairWithoutDelay()
  const gone = [...nodes, ...drives]
  if (gone.length > 0)
    await noteOperator(region, {
      kind: 'repair-hurried',
      text: `what lies on ${gone.join(', ')} is rebuilt without waiting`,
    })
  return { nodes, drives }
}

type DriveNow = DriveRecord & { isThere: boolean }

/**
 * Lists all drives. `isThere` says whether a drive can be read now. Unless `known` has the answer, it comes from the
 * database: the drive's node must be running, and must not have reported the drive as unusable.
 */
async function drivesNow({ metadata }: Region, known: GiveUp['isThere']): Promise<DriveNow[]> {
  const running = new Set(
    (await metadata.nodes.list()).filter(({ lease }) => lease === 'held').map(({ nodeId }) => nodeId),
  )
  return (await metadata.drives.list()).map((drive) => ({
    ...drive,
    isThere:
      drive.state === 'active' && (known?.get(drive.driveId) ?? (running.has(drive.nodeId) && drive.awayMs === null)),
  }))
}

const costOfLosing = (
  { metadata }: Region,
  driveIds: readonly DriveId[],
  drives: readonly DriveNow[],
): Promise<LossCost> =>
  metadata.groups.withoutDrives(
    driveIds,
    drives.filter(({ isThere }) => !isThere).map(({ driveId }) => driveId),
  )

function requireReadable(name: string, { leastSpare }: LossCost): void {
  if (leastSpare === null || leastSpare >= 0) return
  const remedy = 'Bring back the drives and nodes that are away, or use --force if you accept the loss'
  throw new AdminError(`${name} is needed: without it, objects cannot be read or rebuilt. ${remedy}`, 'NeedsForce')
}

function costText({ groups, leastSpare }: LossCost): string {
  if (leastSpare === null) return 'no data needs it'
  if (leastSpare < 0) return 'objects cannot be read unless other drives come back'
  const spare = ['no further drive', 'one more drive'][leastSpare] ?? `${leastSpare} more drives`
  return (
    `${groups === 1 ? '1 placement group is' : `${groups} placement groups are`} rebuilt, ` +
    `and until then ${spare} may fail`
  )
}

/** Drains drives and nodes: moves their data elsewhere, so that they can be removed without loss. */
import { byFileSystem } from '../../shared/file-systems.ts'
import type { ClusterStatus__Output } from '../grpc/generated/anvil/v1/ClusterStatus.ts'
import { formatBytes } from '../../shared/amounts.ts'
import type { DriveId, NodeId } from '../../shared/ids.ts'
import { AdminError } from '../../shared/admin-error.ts'
import { drainObstacle, type DrainObstacle } from '../maintenance/moves/drain-check.ts'
import type { DriveRecord } from '../metadata/contract.ts'
import { classObstacle } from '../placement/class-plan.ts'
import type { LossesSurvived } from '../placement/losses-survived.ts'
import { noteOperator } from './journal.ts'
import { drivesOf, type OperatedRegion } from './region.ts'

/** The drive or node that a drain empties. */
export interface DrainTarget {
  what: DriveId | { nodeId: NodeId }
  /** The name to show to people. */
  name: string
  drives: readonly DriveRecord[]
}

/** Finds a drive to drain. Returns undefined if there is no such drive, or if it is lost. */
export async function driveToDrain(
  { metadata }: Pick<OperatedRegion, 'metadata'>,
  driveId: string | undefined,
): Promise<DrainTarget | undefined> {
  const drive = (await metadata.drives.list()).find((one) => one.driveId === driveId && one.state === 'active')
  return drive === undefined
    ? undefined
    : { what: drive.driveId, name: `drive ${drive.driveId} (${drive.path})`, drives: [drive] }
}

/** Finds a node to drain, with its drives. Returns undefined if there is no such node. */
export async function nodeToDrain(
  { metadata }: Pick<OperatedRegion, 'metadata'>,
  nodeId: string,
): Promise<DrainTarget | undefined> {
  const node = (await metadata.nodes.list()).find((one) => one.nodeId === nodeId)
  if (node === undefined) return undefined
  return {
    what: { nodeId: node.nodeId },
    name: `node ${nodeId}`,
    drives: (await metadata.drives.list()).filter((drive) => drive.nodeId === nodeId && drive.state === 'active'),
  }
}

/**
 * Starts a drain: the nodes move all data from the given drive or node to other drives, in the background.
 * @param force whether to drain even if the data survives fewer failures afterwards
 * @throws AdminError if the other drives cannot take the data
 */
export async function beginDrain(
  region: OperatedRegion,
  { what, name, drives }: DrainTarget,
  force: boolean,
): Promise<void> {
  const { metadata, erasureCode } = region
  if (typeof what !== 'string') await requireNoDatabaseHost(region, what.nodeId)
  const drained = new Set<string>(drives.map(({ driveId }) => driveId))
  const usable = drivesOf(withSpaceDivided(await region.status())).filter(
    ({ driveId, takesShards }) => takesShards || drained.has(driveId),
  )
  const obstacle = drainObstacle({
    drives: usable,
    drained,
    groups: await metadata.groups.onDrives(drives.map(({ driveId }) => driveId)),
    erasureCode,
  })
  if (obstacle !== null && !(obstacle.kind === 'weaker' && force))
    throw new AdminError(
      `${name} cannot be drained: ${obstacleText(obstacle)}`,
      obstacle.kind === 'weaker' ? 'NeedsForce' : 'Refused',
    )
  const rest = usable.filter(({ driveId }) => !drained.has(driveId))
  for (const defined of force ? [] : await metadata.classes.list()) {
    const why = classObstacle(usable, defined, erasureCode) === '' ? classObstacle(rest, defined, erasureCode) : ''
    if (why !== '')
      throw new AdminError(
        `${name} cannot be drained: the other drives could not carry ${defined.name}, because ${why}. ` +
          'You can force the drain if you accept that',
        'NeedsForce',
      )
  }
  await metadata.drives.drain(what, force)
  await noteOperator(region, {
    kind: 'drain-begun',
    text: `${name} is drained${force ? ', even if data is protected less afterwards' : ''}`,
  })
}

/** @throws AdminError if the node runs the embedded Postgres of its cluster */
export async function requireNoDatabaseHost(
  { metadata }: Pick<OperatedRegion, 'metadata'>,
  nodeId: string,
): Promise<void> {
  if ((await metadata.nodes.databaseHost()) === nodeId)
    throw new AdminError(
      `node ${nodeId} runs the database. First run \`anvil admin metadata hand-over\` on the host that shall run it`,
    )
}

export async function cancelDrain(
  region: Pick<OperatedRegion, 'metadata' | 'by'>,
  { what, name }: DrainTarget,
): Promise<void> {
  await region.metadata.drives.cancelDrain(what)
  await noteOperator(region, { kind: 'drain-cancelled', text: `${name} is used again: its drain was cancelled` })
}

/**
 * Returns a copy of the status in which drives that share a file system each get an equal part of its space. Each such
 * drive reports the size of the whole file system, so a sum would otherwise count that space several times.
 */
function withSpaceDivided(status: ClusterStatus__Output): ClusterStatus__Output {
  const nodes = status.nodes.map((node) => ({
    ...node,
    drives: byFileSystem(node.drives.filter(({ state }) => state !== 'lost')).flatMap((sharing) =>
      sharing.map((drive) => ({
        ...drive,
        totalBytes: drive.totalBytes / sharing.length,
        freeBytes: drive.freeBytes / sharing.length,
      })),
    ),
  }))
  return { ...status, nodes }
}

function obstacleText(obstacle: DrainObstacle): string {
  switch (obstacle.kind) {
    case 'alone':
      return 'at least two other drives must take new data'
    case 'space':
      return (
        `the other drives lack space: about ${formatBytes(obstacle.neededBytes)} must be written, ` +
        `and they have room for ${formatBytes(obstacle.roomBytes)}`
      )
    case 'weaker':
      return (
        `data would be protected less: it would survive the loss of ${lossText(obstacle.afterwards)}, ` +
        `and survives ${lossText(obstacle.now)} now. You can force the drain if you accept that`
      )
  }
}

function lossText({ drives, nodes, zones }: LossesSurvived): string {
  const parts = [
    [drives, 'drive'],
    [nodes, 'node'],
    [zones, 'zone'],
  ] as const
  return (
    parts
      .filter(([count]) => count > 0)
      .map(([count, name]) => `${count} ${name}${count === 1 ? '' : 's'}`)
      .join(' or ') || 'nothing'
  )
}

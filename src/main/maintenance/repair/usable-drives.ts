/**
 * Records in the database which drives of this node are failed, hung or missing. After `delayMs`, all nodes treat such
 * a drive as gone (absent-drives.ts), and its shards are rebuilt elsewhere. This task ends the delay early if one more
 * failure would lose data that has a shard on the drive.
 */
import type { DriveId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import type { MetadataPart } from '../../metadata/contract.ts'
import type { BackgroundTask } from '../../tasks/background.ts'
import type { ClusterView } from '../../tasks/cluster-view.ts'
import { HURRIED_MS } from './absent-drives.ts'

export interface UsableDrivesOptions {
  metadata: MetadataPart<{
    nodes: 'list'
    drives: 'list' | 'noteUsable' | 'repairWithoutDelay'
    groups: 'withoutDrives'
  }>
  cluster: Pick<ClusterView, 'self' | 'local' | 'reachable'>
  delayMs: number
  journal?: Journal
}

const LOOK_MS = 2000

export function usableDrives(options: UsableDrivesOptions): BackgroundTask {
  const { metadata, cluster } = options
  let away: readonly DriveId[] = []
  return {
    name: 'absent drives',
    idleMs: LOOK_MS,
    waitsForNews: () => away.length === 0,
    async round(progress) {
      away = await metadata.drives.noteUsable(cluster.self, cluster.local())
      if (away.length === 0) return false
      progress.now = `this node cannot use ${away.join(', ')}`
      await hurryIfUrgent(options, away)
      return false
    },
  }
}

async function hurryIfUrgent(
  { metadata, cluster, delayMs, journal }: UsableDrivesOptions,
  away: readonly DriveId[],
): Promise<void> {
  const own = (await metadata.nodes.list()).find(({ nodeId }) => nodeId === cluster.self)
  const waitMs = own !== undefined && own.maintenanceLeftMs > 0 ? HURRIED_MS : delayMs
  const drives = await metadata.drives.list()
  const reachable = new Set(cluster.reachable())
  const absent = drives.map(({ driveId }) => driveId).filter((driveId) => !reachable.has(driveId))
  for (const { driveId, path, awayMs } of drives) {
    if (!away.includes(driveId) || awayMs === null || awayMs >= waitMs) continue
    const { leastSpare } = await metadata.groups.withoutDrives([driveId], absent)
    if (leastSpare === null || leastSpare > 0) continue
    await metadata.drives.repairWithoutDelay([driveId])
    const text = `drive ${driveId} (${path}) is rebuilt without waiting: data on it can spare no further shard`
    journal?.note({ kind: 'repair-hurried', text, details: { drive: driveId, path } })
  }
}

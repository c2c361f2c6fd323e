/**
 * Garbage collection: removes the shards of blobs without references, once no running read can need them. The database
 * knows when the oldest running read began. A blob stays in the queue until every drive of its group has removed its
 * shard.
 */
import { formatCount } from '../../../shared/amounts.ts'
import type { BlobId, DriveId, PgId } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Native } from '../../../shared/native.ts'
import type { Garbage, ObjectMetadata } from '../../metadata/contract.ts'
import type { PlacementGroups } from '../../placement/groups.ts'
import { count, type BackgroundTask } from '../../tasks/background.ts'
import type { RemovalGuard } from './removal-guard.ts'
import { lostDrives, ShardRemoval } from './shard-removal.ts'

export interface GarbageOptions {
  native: Native
  metadata: ObjectMetadata
  groups: PlacementGroups
  guard: RemovalGuard
  logger: Logger
  /** Returns the drives of all nodes that can be reached now. */
  drives(): DriveId[]
  /**
   * Data that was deleted after this moment is kept, so that a restore can go back to before the deletion.
   * @default nothing is kept
   */
  deletedBeforeMs?: () => number
  /** Runs before each round, and may end the holds of exports. @default they last until their time */
  limitHolds?: () => Promise<void>
  /** How many blobs one round removes. @default 1000 */
  batch?: number
}

const BATCH = 1000
const IDLE_MS = 5000

export function garbageCollection(options: GarbageOptions): BackgroundTask {
  const { metadata, groups, guard, drives, native, logger, deletedBeforeMs, batch = BATCH } = options
  // The next round continues after this queue entry. So blobs that wait for an absent drive do not block the others.
  let reached: Garbage | undefined
  /** Placement groups that have blobs to remove, but no row in the database. The warning is logged once per group. */
  const told = new Set<PgId>()
  return {
    name: 'garbage collection',
    idleMs: IDLE_MS,
    async round(progress) {
      const database = await guard.database()
      if (database === null) {
        progress.now = `paused: ${guard.reason}`
        return false
      }
      await options.limitHolds?.()
      const releasing = await metadata.manifests.releaseParts()
      const items = await metadata.garbage.list(batch, reached, deletedBeforeMs?.())
      reached = items.length === batch ? items.at(-1) : undefined
      if (items.length === 0) return releasing
      progress.now = `removing ${formatCount(items.length, 'blob')}`
      const lost = await lostDrives(metadata)
      const removal = new ShardRemoval(native, drives())
      const unknown = new Set<BlobId>()
      for (const [pgId, list] of Map.groupBy(items, (item) => item.pgId)) {
        const group = await groups.refresh(pgId)
        if (group === null) {
          // Without the group's row, the drives of these blobs are unknown. Keep the blobs for an operator to check,
          // and go on with the other groups.
          for (const item of list) unknown.add(item.blobId)
          if (!told.has(pgId))
            logger.warn({ pg: pgId, blobs: list.length }, 'garbage in an unknown placement group is kept')
          told.add(pgId)
          continue
        }
        for (const item of list) removal.add(item, group, lost)
      }
      if (unknown.size > 0)
        progress.now =
          `removing ${formatCount(items.length - unknown.size, 'blob')}; ` +
          `${unknown.size} are in unknown placement groups and are kept`
      if (!(await guard.stillAllows(database))) return false
      const failed = await removal.run()
      for (const error of removal.errors)
        logger.warn({ err: error }, 'a drive could not remove garbage, trying again later')
      const gone: Garbage[] = items.filter((item) => !failed.has(item.blobId) && !unknown.has(item.blobId))
      await metadata.garbage.forget(gone, database)
      count(progress, 'blobs', gone.length)
      return releasing || items.length === batch
    },
  }
}

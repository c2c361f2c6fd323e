/**
 * Corrects the drive lists (`members`) of placement groups after older metadata was restored. If shards have moved
 * since the restored moment, a group's row still names their old drive, which may be empty now. So this code asks all
 * drives which shards they hold. Run it only while all nodes of the region are stopped.
 */
import type { BlobId, BucketId, DriveId, PgId } from '../../../shared/ids.ts'
import type { Native, ShardName } from '../../../shared/native.ts'
import type { MetadataPart, PlacementGroup } from '../../metadata/contract.ts'

export interface MovedShardsOptions {
  native: Pick<Native, 'listShards' | 'hasShards'>
  metadata: MetadataPart<{ groups: 'get' | 'list' | 'close' | 'giveUpMove' | 'replaceMember'; blobs: 'ofGroup' }>
  /** All open drives. */
  drives: readonly DriveId[]
}

const PAGE = 1000

/**
 * A placement group's row names one drive for each shard index. If another drive holds more of the shards with that
 * index, this function puts that drive into the row instead. Returns how many drives were replaced in all groups.
 */
export async function adoptMovedShards(options: MovedShardsOptions): Promise<number> {
  const groups = new Map((await options.metadata.groups.list()).map((group) => [group.id, group]))
  let adopted = 0
  for (const [pgId, holders] of await strangers(options, groups)) {
    const group = groups.get(pgId)!
    const members = [...group.members]
    const wanted = new Map<number, DriveId>()
    for (const [index, drives] of holders) wanted.set(index, await bestHolder(options, group, index, drives))
    // A drive can appear only once in `members`. If a wanted drive is still listed at another index, it must wait until
    // it has been replaced there. So repeat until a pass assigns nothing.
    for (let before = -1; before !== wanted.size;) {
      before = wanted.size
      for (const [index, driveId] of wanted) {
        if (members.includes(driveId)) continue
        members[index] = driveId
        wanted.delete(index)
      }
    }
    adopted += await replaceMembers(options, group, members)
  }
  return adopted
}

/**
 * Finds drives that hold shards which, according to the group's row, belong on another drive. Returns these drives by
 * group and shard index.
 */
async function strangers(
  { native, drives }: MovedShardsOptions,
  groups: ReadonlyMap<PgId, PlacementGroup>,
): Promise<Map<PgId, Map<number, Set<DriveId>>>> {
  const found = new Map<PgId, Map<number, Set<DriveId>>>()
  for (const driveId of drives) {
    let cursor: string | null = null
    do {
      const page: Awaited<ReturnType<typeof native.listShards>> = await native.listShards(
        driveId,
        cursor,
        PAGE,
        Number.MAX_SAFE_INTEGER,
      )
      for (const { pgId, index } of page.shards) {
        const group = groups.get(pgId as PgId)
        if (group === undefined || index >= group.members.length || group.members[index] === driveId) continue
        const byIndex = found.get(group.id) ?? new Map<number, Set<DriveId>>()
        found.set(group.id, byIndex.set(index, (byIndex.get(index) ?? new Set()).add(driveId)))
      }
      cursor = page.cursor
    } while (cursor !== null)
  }
  return found
}

/**
 * Chooses the drive for shard `index` of the group. The drive in the group's row stays, unless another drive holds more
 * of these shards. If the drive in the row is absent, only a drive that holds all of the shards replaces it.
 */
async function bestHolder(
  { native, metadata, drives }: MovedShardsOptions,
  group: PlacementGroup,
  index: number,
  others: ReadonlySet<DriveId>,
): Promise<DriveId> {
  const member = group.members[index]!
  const isHere = drives.includes(member)
  const held = new Map([...(isHere ? [member] : []), ...others].map((driveId) => [driveId, 0]))
  let wanted = 0
  for (let after: { bucketId: BucketId; blobId: BlobId } | null = null; ;) {
    const rows = await metadata.blobs.ofGroup(group.id, after, PAGE)
    const names: ShardName[] = rows
      .filter(({ references }) => references > 0)
      .map(({ bucketId, blobId, pgId }) => ({ bucketId, blobId, pgId, index }))
    wanted += names.length
    for (const [driveId, count] of held)
      held.set(driveId, count + (await native.hasShards(driveId, names)).filter(Boolean).length)
    if (rows.length < PAGE) break
    after = rows.at(-1)!
  }
  const [best, most] = [...held].reduce((one, other) => (other[1] > one[1] ? other : one))
  return isHere || (wanted > 0 && most === wanted) ? best : member
}

async function replaceMembers(
  { metadata }: MovedShardsOptions,
  { id, members: before }: PlacementGroup,
  members: readonly DriveId[],
): Promise<number> {
  const changed = members.flatMap((driveId, index) => (driveId === before[index] ? [] : [index]))
  if (changed.length === 0) return 0
  // Shards move only after their group was closed for new blobs. So close the group, in case the restored row is from
  // before that.
  await metadata.groups.close(id)
  const now = async (): Promise<PlacementGroup> => (await metadata.groups.get(id))!
  if ((await now()).incoming !== null) await metadata.groups.giveUpMove(id, (await now()).generation)
  for (const index of changed) {
    const { generation } = await now()
    if (!(await metadata.groups.replaceMember(id, index, before[index]!, members[index]!, generation)))
      throw new Error(`placement group ${id} was changed by another process meanwhile`)
  }
  return changed.length
}

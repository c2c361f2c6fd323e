/** Writes one blob into another placement group, for the task of re-encoding and for lifecycle rules. */
import type { PgId } from '../../shared/ids.ts'
import { nativeError, type Native } from '../../shared/native.ts'
import type { BlobRow, MetadataPart, MissingShard, PlacementGroup } from '../metadata/contract.ts'
import type { PlacementGroups } from './groups.ts'

type Work = 'planned' | 'repair' | 'urgent'

/** Limits the rate of background writes (tasks/pace.ts). */
export interface WritePace {
  /** Waits for the rate. Returns whether the write must give way to clients. */
  take(bytes: number, work: Work): Promise<boolean>
  wrote(bytes: number, work: Work): void
}

export interface BlobReencoding {
  native: Pick<Native, 'reencodeBlob'>
  metadata: MetadataPart<{ blobs: 'get' }>
  groups: PlacementGroups
  /** @default no limit */
  pace?: WritePace
}

export interface ReencodingSteps {
  storageClass: string
  /** Whether a small blob becomes full copies, as in an upload. */
  allowsCopies: boolean
  work: Work
  /** Whether the blob may go into this group. */
  admits(group: PlacementGroup): boolean
  /** Changes the blob's row by compare-and-set, when the new shards are durable. `refused` may be the new group's fault. */
  commit(to: PgId, missing: MissingShard[]): Promise<'moved' | 'refused' | 'changed'>
}

/** Encrypted bytes are moved and rebuilt without decrypting them. */
const NO_KEY = Buffer.alloc(0)

/** Describes a blob to the addon, for work that needs no data key. */
export const storedBytes = ({ bucketId, blobId, pgId, size, stripeBytes, encrypted }: BlobRow): StoredBlob => ({
  bucketId,
  blobId,
  pgId,
  size,
  stripeBytes,
  encrypted,
  dataKey: NO_KEY,
})

type StoredBlob = Parameters<Native['reencodeBlob']>[0]

/** Returns whether the blob lies in a new group now. The addon must know its present group. */
export async function reencodeBlob(
  { native, metadata, groups, pace }: BlobReencoding,
  row: BlobRow,
  steps: ReencodingSteps,
): Promise<boolean> {
  const { bucketId, blobId, pgId } = row
  const code = groups.slots.of(steps.storageClass).plan
  const bytes = code === null ? 0 : (row.size * (code.k + code.m)) / code.k
  const givesWay = await pace?.take(bytes, steps.work)
  const { group, release } = await groups.takeBySize(blobId, steps.allowsCopies ? row.size : -1, steps.storageClass)
  try {
    if (group.id === pgId || !steps.admits(group)) return false
    const left = await native.reencodeBlob(storedBytes(row), group.id, givesWay)
    pace?.wrote(bytes, steps.work)
    const missing = left.map((index) => ({ blobId, pgId: group.id, index }))
    const outcome = await steps.commit(group.id, missing)
    if (outcome !== 'refused') return outcome === 'moved'
    // The database has refused to move the blob's row to the new group. Orphan collection will remove the new shards.
    // If the blob still exists in its old group, the cause lies in the new group. Either that group is closed, or the
    // blob is marked as an orphan in it after an interrupted attempt. So seal the new group: the next attempt then
    // gets another one.
    const now = await metadata.blobs.get(bucketId, blobId)
    if (now !== null && now.references > 0 && now.pgId === pgId) await groups.retire(group.id)
    return false
  } catch (error) {
    // This node may have missed a change of either group.
    groups.noteWriteError(error)
    if (nativeError(error).kind === 'ShardsUnavailable') await groups.refresh(pgId)
    throw error
  } finally {
    release()
  }
}

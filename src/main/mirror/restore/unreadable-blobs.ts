/**
 * Finds the blobs that cannot be read after older metadata was restored. Their rows may name data that was removed
 * after the restored moment, or that is on missing drives.
 */
import type { BlobId, BucketId, DriveId } from '../../../shared/ids.ts'
import type { Native } from '../../../shared/native.ts'
import type { BlobRow, MetadataPart } from '../../metadata/contract.ts'

export interface UnreadableBlobsOptions {
  native: Pick<Native, 'hasShards'>
  metadata: MetadataPart<{ groups: 'list'; blobs: 'ofGroup' }>
  /** All open drives. */
  drives: readonly DriveId[]
}

const PAGE = 1000

/** Yields, in batches, the blobs that have fewer shards on the drives than a read needs (k). */
export async function* unreadableBlobs({
  native,
  metadata,
  drives,
}: UnreadableBlobsOptions): AsyncGenerator<BlobRow[], void> {
  for (const { id, k, members } of await metadata.groups.list()) {
    for (let after: { bucketId: BucketId; blobId: BlobId } | null = null; ;) {
      const page: BlobRow[] = await metadata.blobs.ofGroup(id, after, PAGE)
      const rows = page.filter(({ references }) => references > 0)
      const held = await Promise.all(
        members.map(async (driveId, index) =>
          drives.includes(driveId)
            ? native.hasShards(
                driveId,
                rows.map(({ bucketId, blobId, pgId }) => ({ bucketId, blobId, pgId, index })),
              )
            : [],
        ),
      )
      const unreadable = rows.filter((_, i) => held.filter((shards) => shards[i]).length < k)
      if (unreadable.length > 0) yield unreadable
      if (page.length < PAGE) break
      after = page.at(-1)!
    }
  }
}

/** The part of ../contract.ts for lifecycle rules and inventories. See also event-model.ts and import-model.ts. */
import type { BucketId, UploadId } from '../../../shared/ids.ts'
import type {
  ExpiringObject,
  ExpiringVersion,
  InventoryPlace,
  InventoryRow,
  LifecyclePass,
  OldRows,
  Page,
} from '../model.ts'

/** What lifecycle rules read of a bucket, in the order of its keys. */
export interface LifecycleTable {
  /** Passes over these buckets, and the time by the database's clock. */
  passes(bucketIds: readonly BucketId[]): Promise<{ nowMs: number; passes: Map<BucketId, LifecyclePass> }>
  notePass(bucketId: BucketId, pass: LifecyclePass): Promise<void>
  /** Current versions that one of the filters wants, among the next `limit` rows. */
  objects(bucketId: BucketId, wanted: readonly OldRows[], from: string, limit: number): Promise<Page<ExpiringObject>>
  /** The same for noncurrent versions and delete markers. */
  versions(
    bucketId: BucketId,
    wanted: readonly OldRows[],
    from: { key: string; sequence?: number },
    limit: number,
  ): Promise<Page<ExpiringVersion>>
  uploads(bucketId: BucketId, wanted: readonly OldRows[], limit: number): Promise<{ key: string; uploadId: UploadId }[]>
}

/** What inventories of buckets read and remember. */
export interface InventoryTable {
  /** The newest inventories of these buckets, and the time by the database's clock. `name` is as it was noted. */
  written(
    bucketIds: readonly BucketId[],
  ): Promise<{ nowMs: number; written: { bucketId: BucketId; id: string; name: string }[] }>
  /** Forgets those of the bucket whose ids are not among `present`. */
  noteWritten(bucketId: BucketId, id: string, name: string, present: readonly string[]): Promise<void>
  /** Current objects, or all versions and delete markers, in the order of keys and the newest first. */
  page(
    bucketId: BucketId,
    wanted: { prefix: string; versions: boolean },
    from: InventoryPlace | null,
    limit: number,
  ): Promise<{ rows: InventoryRow[]; next: InventoryPlace | null }>
}

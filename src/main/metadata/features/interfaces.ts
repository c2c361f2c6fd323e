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
  PassKind,
} from '../model.ts'

/** The queries of lifecycle rules. They read a bucket in the order of its keys. */
export interface LifecycleTable {
  /**
   * Returns how far each bucket's pass has come, and the database's time. A pass is one scan of a bucket for objects
   * that its lifecycle rules delete or move.
   */
  passes(
    bucketIds: readonly BucketId[],
    kind: PassKind,
  ): Promise<{ nowMs: number; passes: Map<BucketId, LifecyclePass> }>
  notePass(bucketId: BucketId, pass: LifecyclePass, kind: PassKind): Promise<void>
  /** Scans the next `limit` current versions, and returns those that match one of the filters. */
  objects(bucketId: BucketId, wanted: readonly OldRows[], from: string, limit: number): Promise<Page<ExpiringObject>>
  /** Scans the next `limit` noncurrent versions and delete markers, and returns those that match one of the filters. */
  versions(
    bucketId: BucketId,
    wanted: readonly OldRows[],
    from: { key: string; sequence?: number },
    limit: number,
  ): Promise<Page<ExpiringVersion>>
  uploads(bucketId: BucketId, wanted: readonly OldRows[], limit: number): Promise<{ key: string; uploadId: UploadId }[]>
}

/** The queries of bucket inventories. */
export interface InventoryTable {
  /**
   * For each inventory configuration (`id`) of these buckets, returns the name of its newest report, as saved by
   * `noteWritten`. Also returns the time by the database's clock.
   */
  written(
    bucketIds: readonly BucketId[],
  ): Promise<{ nowMs: number; written: { bucketId: BucketId; id: string; name: string }[] }>
  /**
   * Saves the name of the newest report of the inventory configuration `id`. `present` lists the configurations that
   * the bucket still has; the entries of all others are deleted.
   */
  noteWritten(bucketId: BucketId, id: string, name: string, present: readonly string[]): Promise<void>
  /**
   * Returns a page of current objects, or of all versions and delete markers. They are sorted by key, then newest
   * first.
   */
  page(
    bucketId: BucketId,
    wanted: { prefix: string; versions: boolean },
    from: InventoryPlace | null,
    limit: number,
  ): Promise<{ rows: InventoryRow[]; next: InventoryPlace | null }>
}

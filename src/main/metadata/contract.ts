/**
 * The regional metadata: what Postgres knows of objects, blobs, placement groups and pending work, in Anvil's terms.
 * Other folders import its types from this file. The methods are in `interfaces.ts` of each subfolder.
 *
 * Every method may throw AnvilError MetadataUnavailable when Postgres is away longer than METADATA_WAIT_MS.
 */
import type { BucketId } from '../../shared/ids.ts'
import type { EventTable } from './features/event-model.ts'
import type { ImportTable } from './features/import-model.ts'
import type { InventoryTable, LifecycleTable } from './features/interfaces.ts'
import type {
  BucketTable,
  ManifestTable,
  ObjectTable,
  PartTable,
  UploadTable,
  VersionTable,
} from './objects/interfaces.ts'
import type { BucketMoveTable } from './region/bucket-move-model.ts'
import type {
  DatabaseGuard,
  DriveTable,
  JournalTable,
  LeaseTable,
  NodeTable,
  PartitionReportTable,
  WorkStateTable,
} from './region/interfaces.ts'
import type { CheckTable } from './storage/check-model.ts'
import type {
  BlobTable,
  CondemnedTable,
  DataMoveTable,
  DeletedGroupTable,
  GarbageTable,
  GroupTable,
  RepairTable,
} from './storage/interfaces.ts'

export type * from './features/event-model.ts'
export type * from './features/import-model.ts'
export type * from './features/interfaces.ts'
export type * from './model.ts'
export type * from './objects/interfaces.ts'
export type * from './region/bucket-move-model.ts'
export type * from './region/interfaces.ts'
export type * from './region/journal-model.ts'
export type * from './storage/check-model.ts'
export type * from './storage/data-moves-model.ts'
export type * from './storage/interfaces.ts'

/** The regional database, a member for each family of tables. */
export interface ObjectMetadata {
  objects: ObjectTable
  versions: VersionTable
  uploads: UploadTable
  parts: PartTable
  buckets: BucketTable
  events: EventTable
  blobs: BlobTable
  groups: GroupTable
  deletedGroups: DeletedGroupTable
  nodes: NodeTable
  drives: DriveTable
  dataMoves: DataMoveTable
  leases: LeaseTable
  lifecycle: LifecycleTable
  inventories: InventoryTable
  imports: ImportTable
  journal: JournalTable
  database: DatabaseGuard
  manifests: ManifestTable
  garbage: GarbageTable
  repairs: RepairTable
  condemned: CondemnedTable
  checks: CheckTable
  workState: WorkStateTable
  partitionReports: PartitionReportTable
  bucketMoves: BucketMoveTable

  /**
   * Buckets that have moved to another database, as the connections of this process have reported. Each report sets a
   * new symbol. The list may still have buckets that have come back.
   */
  readonly moved: Map<BucketId, symbol>
  /**
   * Deletes what only had to be kept for a while: settled batches, answers of completed uploads, lists of parts of
   * dropped objects; notes the sizes of placement groups. Runs by itself now and then; tests call it.
   */
  tidy(): Promise<void>
  /** Counts for status and tests. Beyond a million rows they are estimates. */
  counts(): Promise<{
    objects: number
    blobs: number
    garbage: number
    repairs: number
    uploads: number
    condemned: number
  }>
  /** 'ok', or why it is away. */
  health(): { state: 'ok' | 'away'; reason: string }
  /**
   * How many requests wait for a connection. Writes and reads of single objects never count: they share connections.
   */
  waiting(): number
  close(): Promise<void>
}

/** Some methods of some families: `MetadataPart<{ blobs: 'ofGroup'; groups: 'get' | 'list' }>`. */
export type MetadataPart<Methods extends { [Family in keyof ObjectMetadata]?: keyof ObjectMetadata[Family] }> = {
  [Family in keyof Methods & keyof ObjectMetadata]: Pick<
    ObjectMetadata[Family],
    Methods[Family] & keyof ObjectMetadata[Family]
  >
}

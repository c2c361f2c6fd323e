/**
 * The interface to the regional database, which stores objects, blobs, placement groups and pending work. Other folders
 * import its types from this file. The methods are in `interfaces.ts` of each subfolder.
 *
 * Every method may throw AnvilError MetadataUnavailable when Postgres is unreachable for longer than METADATA_WAIT_MS.
 */
import type { StampTable } from '../postgres/stamp-table.ts'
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
import type { TransitionTable } from './objects/transition-model.ts'
import type { BucketMoveTable } from './region/bucket-move-model.ts'
import type { HealthTable } from './region/health-model.ts'
import type {
  DatabaseGuard,
  DriveTable,
  InvitationTable,
  JournalTable,
  LeaseTable,
  NodeTable,
  PartitionReportTable,
  WorkStateTable,
} from './region/interfaces.ts'
import type { VerdictTable } from './region/verdict-model.ts'
import type { ClassTable } from './storage/class-model.ts'
import type { CheckTable } from './storage/check-model.ts'
import type {
  BlobTable,
  CondemnedTable,
  DataMoveTable,
  DeletedGroupTable,
  ExportHoldTable,
  GarbageTable,
  GroupTable,
  RepairTable,
} from './storage/interfaces.ts'
import type { SpaceTable } from './storage/space-model.ts'

export type { DriveStamp, StampComparison, StampTable } from '../postgres/stamp-table.ts'
export type * from './features/event-model.ts'
export type * from './features/import-model.ts'
export type * from './features/interfaces.ts'
export type * from './model.ts'
export type * from './objects/interfaces.ts'
export type * from './objects/replica-model.ts'
export type * from './objects/transition-model.ts'
export type * from './region/bucket-move-model.ts'
export type * from './region/health-model.ts'
export type * from './region/interfaces.ts'
export type * from './region/journal-model.ts'
export type * from './region/verdict-model.ts'
export type * from './storage/check-model.ts'
export type * from './storage/class-model.ts'
export type * from './storage/data-moves-model.ts'
export type * from './storage/interfaces.ts'
export type * from './storage/space-model.ts'

/** The regional database. Each member gives access to one family of tables. */
export interface ObjectMetadata {
  objects: ObjectTable
  versions: VersionTable
  uploads: UploadTable
  parts: PartTable
  transitions: TransitionTable
  buckets: BucketTable
  events: EventTable
  blobs: BlobTable
  groups: GroupTable
  classes: ClassTable
  deletedGroups: DeletedGroupTable
  nodes: NodeTable
  drives: DriveTable
  dataMoves: DataMoveTable
  leases: LeaseTable
  lifecycle: LifecycleTable
  inventories: InventoryTable
  imports: ImportTable
  journal: JournalTable
  invitations: InvitationTable
  database: DatabaseGuard
  verdicts: VerdictTable
  stamps: StampTable
  manifests: ManifestTable
  garbage: GarbageTable
  repairs: RepairTable
  condemned: CondemnedTable
  exportHolds: ExportHoldTable
  checks: CheckTable
  space: SpaceTable
  workState: WorkStateTable
  healthTable: HealthTable
  partitionReports: PartitionReportTable
  bucketMoves: BucketMoveTable

  /**
   * The buckets that may have moved to another database of the region. A bucket may still be in this map after it has
   * moved back. Each new connection reads the moved buckets from the database, and stores a new symbol here for each.
   * So a changed symbol tells a caller that the bucket was reported as moved again since the caller last looked.
   */
  readonly moved: Map<BucketId, symbol>
  /**
   * Deletes rows that are no longer needed: the outcomes of batches, the responses of completed uploads, and the parts
   * of deleted objects. Also saves the sizes of placement groups.
   *
   * A timer runs this cleanup. Tests call it directly.
   */
  tidy(): Promise<void>
  /** Counts rows, for the status and for tests. Counts above a million are estimates. */
  counts(): Promise<{
    objects: number
    blobs: number
    garbage: number
    repairs: number
    uploads: number
    condemned: number
  }>
  /** Whether the database is reachable. If it is not, `reason` says why. */
  health(): { state: 'ok' | 'away'; reason: string }
  /**
   * The number of requests that wait for a connection. Reads and writes of single objects are not counted, because they
   * are batched and do not take a connection each.
   */
  waiting(): number
  close(): Promise<void>
}

/**
 * A subset of the methods of `ObjectMetadata`, such as `MetadataPart<{ blobs: 'ofGroup'; groups: 'get' | 'list' }>`.
 */
export type MetadataPart<Methods extends { [Family in keyof ObjectMetadata]?: keyof ObjectMetadata[Family] }> = {
  [Family in keyof Methods & keyof ObjectMetadata]: Pick<
    ObjectMetadata[Family],
    Methods[Family] & keyof ObjectMetadata[Family]
  >
}

/** The part of contract.ts for versions that replication brings from another bucket. */
import type { BucketId, VersionId } from '../../shared/ids.ts'
import type { EventOrigin, ObjectMetadata, SourceTimes } from '../metadata/contract.ts'

/** The version id and the modification time that a replicated object has in its source bucket. */
export interface ReplicaName {
  /**
   * The version id in the source bucket. If it is null and this bucket has versions, a replica from another Anvil gets
   * a new id. One from MinIO becomes the `null` version.
   */
  versionId: VersionId | null
  modifiedMs: number
  /** Makes the replica the current version, even if another version has a later time. @default false */
  isCurrent?: boolean
  /** Set only for a replica from MinIO. */
  times?: SourceTimes
}

export interface ReplicaOperations {
  /** Adds a delete marker that replication has brought from another bucket. @returns false if it was not new */
  replicateMarker(bucketId: BucketId, key: string, marker: ReplicaName, origin: EventOrigin): Promise<boolean>
  updateReplica: ObjectMetadata['versions']['updateReplica']
}

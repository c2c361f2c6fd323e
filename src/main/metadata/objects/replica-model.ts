/** Types for the versions that MinIO's replication sends (docs/internals/replication.md). */
import type { VersionId } from '../../../shared/ids.ts'
import type { ObjectSettings } from '../model.ts'

/** The times of a version in MinIO, besides `modifiedMs`. They are stored as JSON, so the names must stay. */
export interface SourceTimes {
  /** The nanoseconds by which the version is later than its `modifiedMs`. They order the versions of one millisecond. */
  nanos?: number
  /** When these were last set, in microseconds since 1970. A time is missing if MinIO has not sent that setting. */
  tagsUs?: number
  retentionUs?: number
  legalHoldUs?: number
}

/** The tags and the lock that MinIO has for a version which is here already. Only those with a time count. */
export interface ReplicaUpdate extends Pick<ObjectSettings, 'bucketId' | 'key' | 'tags' | 'retention' | 'legalHold'> {
  versionId: VersionId | null
  /** The ETag that the version must have. */
  etag: string
  times: SourceTimes
  /** Whether the tags also replace stored ones with the same time. @default false */
  tagsWinTies?: boolean
}

/** Makes the object of a multipart upload the version that `UploadRecord.replica` names. */
export interface ReplicaCompletion {
  modifiedMs: number
  nanos: number
  etag: string
}

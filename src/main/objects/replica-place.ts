/**
 * Chooses the time of a replicated version. That time decides its position among the key's versions
 * (rule `newest-replica`).
 */
import { AnvilError } from '../../shared/errors.ts'
import type { BucketId } from '../../shared/ids.ts'
import type { AdoptedName, MetadataPart, ReplicaUpdate, SourceTimes } from '../metadata/contract.ts'
import type { ReplicaName } from './contract.ts'

/** Whether a write is of a replica that is stored under the version id of its source. */
export const keepsItsId = (replica: ReplicaName | undefined): replica is ReplicaName =>
  replica !== undefined && (replica.versionId !== null || replica.times !== undefined)

/**
 * Returns the version id and time under which a replica is stored. A replica that must become the current version gets
 * a later time than the key's newest version, because the sender's clock may be behind.
 */
export async function placeOfReplica(
  { versions }: MetadataPart<{ versions: 'list' }>,
  bucketId: BucketId,
  key: string,
  { versionId, modifiedMs, isCurrent, times }: ReplicaName,
): Promise<AdoptedName & { times: SourceTimes | undefined }> {
  const name = { bucketId, key, versionId, modifiedMs, times }
  if (isCurrent !== true) return name
  const {
    entries: [newest],
  } = await versions.list({ bucketId, prefix: key, delimiter: '', keyAfter: '', limit: 1 })
  if (newest === undefined || newest.kind === 'prefix' || newest.key !== key) return name
  return { ...name, modifiedMs: Math.max(modifiedMs, newest.modifiedMs + 1) }
}

/** Handles a version that MinIO has sent again. Its bytes are not needed, but its tags and its lock may be newer. */
export async function repeatReplica(
  { versions }: MetadataPart<{ versions: 'updateReplica' }>,
  update: ReplicaUpdate,
): Promise<void> {
  try {
    await versions.updateReplica(update)
  } catch (error) {
    // The version was removed after MinIO had sent this request.
    if (!AnvilError.is(error, 'NoSuchVersion')) throw error
  }
}

/** Where a replica goes among the versions of its key. Its time decides that (rule `newest-replica`). */
import type { BucketId } from '../../shared/ids.ts'
import type { AdoptedName, MetadataPart } from '../metadata/contract.ts'
import type { ReplicaName } from './contract.ts'

/**
 * The sender's clock may be behind. So a replica that must become current gets a later time than the newest version.
 */
export async function placeOfReplica(
  { versions }: MetadataPart<{ versions: 'list' }>,
  bucketId: BucketId,
  key: string,
  { versionId, modifiedMs, isCurrent }: ReplicaName,
): Promise<AdoptedName> {
  const name = { bucketId, key, versionId, modifiedMs }
  if (isCurrent !== true) return name
  const {
    entries: [newest],
  } = await versions.list({ bucketId, prefix: key, delimiter: '', keyAfter: '', limit: 1 })
  if (newest === undefined || newest.kind === 'prefix' || newest.key !== key) return name
  return { ...name, modifiedMs: Math.max(modifiedMs, newest.modifiedMs + 1) }
}

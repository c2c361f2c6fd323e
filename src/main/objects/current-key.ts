/**
 * Makes every commit of a data key use the node's current encryption key (rule `encryption-keys`). The record may have
 * an older one: an upload can take hours, and a copy has the wrapped key of its source.
 *
 * Renames, completed uploads and new versions need nothing here. They take a wrapped key from a row that is
 * unchanged when they lock it, so `anvil admin secrets rewrap` finds it in the one row or in the other.
 */
import { withMethods } from '../../shared/with-methods.ts'
import type { ObjectMetadata, ObjectRecord } from '../metadata/contract.ts'
import { rewrapDataKey } from '../secrets/data-keys.ts'
import type { NodeKeyring } from '../secrets/node-keyring.ts'

export function withCurrentKey(metadata: ObjectMetadata, keys: NodeKeyring): ObjectMetadata {
  if (keys.keyIds.length === 1) return metadata
  const committing = <Stored extends Pick<ObjectRecord, 'bucketId' | 'encryption'> | null, Result>(
    record: Stored,
    commit: (record: Stored) => Promise<Result>,
  ): Promise<Result> => {
    if (record === null) return commit(record)
    const { bucketId, encryption } = record
    // With a tenant's own KMS key, `keyId` is the number of that key's secret.
    if (!('keyId' in encryption) || !keys.keyIds.includes(encryption.keyId)) return commit(record)
    return keys.holding((keyring) => commit({ ...record, encryption: rewrapDataKey(keyring, bucketId, encryption) }))
  }
  const { objects, uploads, imports } = metadata
  return {
    ...metadata,
    objects: withMethods(objects, {
      put: (record, ...rest) => committing(record, (now) => objects.put(now, ...rest)),
      putReference: (record, ...rest) => committing(record, (now) => objects.putReference(now, ...rest)),
      replicate: (name, record, ...rest) => committing(record, (now) => objects.replicate(name, now, ...rest)),
    }),
    uploads: withMethods(uploads, {
      create: (upload, ...rest) => committing(upload, (now) => uploads.create(now, ...rest)),
    }),
    imports: withMethods(imports, {
      adopt: (name, record, ...rest) => committing(record, (now) => imports.adopt(name, now, ...rest)),
    }),
  }
}

/**
 * Buckets of other stores to which the bucket may be replicated, as a JSON array. Operators set it
 * (`anvil admin bucket add-destination`).
 */
import { randomUUID } from 'node:crypto'
import type { Keyring } from '../../secrets/keyring.ts'
import type { ConfigurationKind } from './kind.ts'
import { type RemoteAccess, type RemoteBucket, wrapAccess } from './remote-bucket.ts'

/** The secret key is wrapped for `destinationPurpose`. */
export interface ReplicationDestination extends RemoteBucket {
  /** The id stays the same when the address or the keys of the destination change. */
  id: string
  /** Replication rules refer to the destination as `arn:aws:s3:::NAME`. */
  name: string
  /**
   * This is the old store of an import (`anvil admin bucket import --write-back`). It gets all changes, and no rule can
   * name it.
   */
  writeBack?: boolean
}

/** Binds the secret key to its destination. */
export const destinationPurpose = (id: string): string => `replication/${id}`

/** Adds a destination, or gives a present one another address and other keys. */
export function withDestination(
  present: readonly ReplicationDestination[],
  keyring: Keyring,
  { name, writeBack, ...access }: RemoteAccess & Pick<ReplicationDestination, 'name' | 'writeBack'>,
): ReplicationDestination[] {
  const known = present.find((one) => one.name === name)
  const id = known?.id ?? randomUUID()
  // The other address may have another owner.
  const { owner: _owner, ...kept }: Partial<ReplicationDestination> = known ?? {}
  const added = {
    ...kept,
    ...wrapAccess(access, keyring, destinationPurpose(id)),
    id,
    name,
    ...(writeBack === undefined ? {} : { writeBack }),
  }
  return [...present.filter((one) => one !== known), added]
}

export const destinations: ConfigurationKind<readonly ReplicationDestination[]> = {
  parse: (document) => JSON.parse(document) as ReplicationDestination[],
}

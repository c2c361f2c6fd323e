/** The data keys of objects that the deployment's keyring wraps: those of SSE-S3, and of SSE-KMS with the default key. */
import type { BucketId } from '../../shared/ids.ts'
import { rewrap, type Keyring } from './keyring.ts'

/** The fields of an object's encryption that hold its data key. */
export interface WrappedDataKey {
  keyId: string
  wrappedKey: string
  /** The encryption context of SSE-KMS. */
  context?: string
}

/**
 * Returns the label that is authenticated when a data key is wrapped. The label contains the bucket id, so a wrapped
 * key is valid only in its bucket. A copy in another bucket therefore needs a new data key.
 */
export const dataKeyPurpose = (bucketId: BucketId, context?: string): string =>
  `object-data-key/${bucketId}${context === undefined ? '' : `/${context}`}`

/** Returns the encryption with the same data key, wrapped with the current key. @throws KeyringError */
export function rewrapDataKey<Stored extends WrappedDataKey>(
  keyring: Keyring,
  bucketId: BucketId,
  stored: Stored,
): Stored {
  const old = { keyId: stored.keyId, wrapped: stored.wrappedKey }
  const { keyId, wrapped } = rewrap(keyring, old, dataKeyPurpose(bucketId, stored.context))
  return { ...stored, keyId, wrappedKey: wrapped }
}

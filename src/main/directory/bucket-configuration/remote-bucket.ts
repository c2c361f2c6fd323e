import type { Wrapped } from '../../secrets/keyring.ts'

/** A bucket of another S3 store, and the access key for it. */
export interface RemoteBucket {
  endpoint: string
  region: string
  /** The name of the bucket in the other store. */
  bucket: string
  accessKey: string
  secretKey: Wrapped
  /**
   * Requests expect this owner of the bucket. '': the store cannot compare owners. Absent: it was not asked yet
   * (maintenance/remote-owners.ts).
   */
  owner?: string
}

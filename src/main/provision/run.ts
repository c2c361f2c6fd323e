/** What the steps of one run share. */
import type { ClientBase } from 'pg'
import type { ClassRegion } from '../admin/classes.ts'
import type { Config } from '../config/contract.ts'
import type { Bucket } from '../directory/contract.ts'
import type { BucketTable } from '../metadata/contract.ts'
import type { Keyring } from '../secrets/keyring.ts'

/** One difference between the file and the deployment. It never holds a secret. */
export interface Change {
  /** It is '' for a storage class. */
  tenant: string
  /** What is changed, such as `bucket photos`. */
  resource: string
  /** What is done to it, such as `create` or `set lifecycle`. */
  action: string
}

export interface Target {
  config: Pick<Config, 'region' | 'defaultObjectOwnership'>
  keyring: Keyring
  /** Returns the table with the versioning and Object Lock of a bucket, which is in a regional database. */
  bucketTable(bucket: Bucket): BucketTable
  /** Returns `NewBucket.usedId`. */
  lastBucketId(): Promise<number>
  classRegion: ClassRegion
  /** If set, a storage class that the region cannot have yet is no mistake. It is left out, and this gets the reason. */
  postpone?: (reason: string) => void
}

/** The work on one tenant. */
export interface TenantRun extends Target {
  /** The connection to the global database. It is in the transaction of the run. */
  client: ClientBase
  tenantId: number
  /** The storage classes that buckets may name. */
  classNames: ReadonlySet<string>
  note(resource: string, action: string): void
}

export const changeLine = ({ tenant, resource, action }: Change): string =>
  tenant === '' || resource === `tenant ${tenant}`
    ? `${resource}: ${action}`
    : `tenant ${tenant}, ${resource}: ${action}`

/** Inventories, as S3 has them: https://docs.aws.amazon.com/AmazonS3/latest/userguide/storage-inventory.html */

/** In the order in which an inventory has them, by the names that clients choose them with. */
export const INVENTORY_FIELDS = [
  'Size',
  'LastModifiedDate',
  'ETag',
  'StorageClass',
  'IsMultipartUploaded',
  'ReplicationStatus',
  'EncryptionStatus',
  'ObjectLockRetainUntilDate',
  'ObjectLockMode',
  'ObjectLockLegalHoldStatus',
  'IntelligentTieringAccessTier',
  'BucketKeyStatus',
  'ChecksumAlgorithm',
  'ObjectAccessControlList',
  'ObjectOwner',
  'LifecycleExpirationDate',
] as const
export type InventoryField = (typeof INVENTORY_FIELDS)[number]

export interface InventoryTarget {
  bucket: string
  /** As the client gave it. */
  prefix?: string
  /** The owner that the client expects. */
  account?: string
  /** The tenant that had the bucket when the inventory was set up. Earlier versions did not note it. */
  owner?: number
  /**
   * Only without `owner`: the inventory was set up at this time, or earlier.
   * @default when the bucket's inventories were changed last
   */
  chosenMs?: number | undefined
  /** Whoever has set it up could not write to the bucket, so only the bucket's policy allows the inventory. */
  byPolicy?: true
}

export interface InventoryConfiguration {
  id: string
  enabled: boolean
  /** Of the keys that are listed. */
  prefix?: string
  target: InventoryTarget
  format: 'CSV' | 'Parquet'
  /** Of the inventory itself. @default that of the target */
  encryption?: { kind: 's3' } | { kind: 'kms'; key: string }
  frequency: 'Daily' | 'Weekly'
  versions: 'All' | 'Current'
  fields: readonly InventoryField[]
}

/** Where an inventory lies in its target bucket. */
export const inventoryFolder = (
  source: { name: string },
  { id, target: { prefix = '' } }: Pick<InventoryConfiguration, 'id' | 'target'>,
): string => `${prefix}${prefix === '' || prefix.endsWith('/') ? '' : '/'}${source.name}/${id}`

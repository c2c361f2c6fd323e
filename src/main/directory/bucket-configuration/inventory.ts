/** Inventories of the bucket, as a JSON array. The S3 operation has checked them. */
import type { InventoryConfiguration } from '../../../shared/s3/inventory.ts'
import type { ConfigurationKind } from './kind.ts'

export const inventory: ConfigurationKind<readonly InventoryConfiguration[]> = {
  parse: (document) => JSON.parse(document) as InventoryConfiguration[],
}

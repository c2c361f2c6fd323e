/** What background work asks the directory, answered from a list of buckets. */
import { crc32 } from 'node:zlib'
import type { Bucket, Directory } from '../../../src/main/directory/contract.ts'

export const directoryOf = (
  buckets: () => readonly Bucket[],
): Pick<Directory, 'configuredBuckets' | 'bucket' | 'bucketWithId'> => ({
  configuredBuckets: async (_region, kind) =>
    buckets()
      .filter(({ configuration }) => configuration[kind] !== undefined)
      // Any number will do that changes with the configuration.
      .map(({ id, name, tenantId, configuration }) => ({
        id,
        name,
        tenantId,
        databaseNumber: 0,
        changedMs: crc32(JSON.stringify(configuration[kind])),
      })),
  bucket: async (name) => buckets().find((bucket) => bucket.name === name) ?? null,
  bucketWithId: async (id) => buckets().find((bucket) => bucket.id === id) ?? null,
})

/** A host with six SSDs and twelve spinning disks, over a real Postgres. */
import type { Bucket } from '../../../src/main/directory/contract.ts'
import { unspecifiedBody } from '../../../src/main/objects/body-writer.ts'
import type { PutObjectRequest } from '../../../src/main/objects/contract.ts'
import type { ClusterView } from '../../../src/main/tasks/cluster-view.ts'
import type { DriveId, PgId } from '../../../src/shared/ids.ts'
import { GIB } from '../../../src/shared/limits.ts'
import { feed, startStorage, type StorageRig } from '../../support/storage.ts'
import { HERE } from './stage.ts'

export const FAST = { kind: 'ssd', code: { k: 4, m: 2 } } as const
export const WIDE = { kind: 'hdd', code: { k: 8, m: 3 } } as const

export async function startMixed(): Promise<StorageRig> {
  const rig = await startStorage(0, 128 * 1024)
  await Promise.all(Array.from({ length: 18 }, (_, i) => rig.addDrive(i < 6 ? 'ssd' : 'hdd')))
  return rig
}

export const clusterOf = (rig: StorageRig): ClusterView => ({
  processId: 'this process',
  self: HERE,
  local: rig.online,
  reachable: rig.online,
  nodes: () => [HERE],
  isGone: () => false,
  freeBytes: () => GIB,
  placeable: rig.placeable,
})

export async function put(
  rig: StorageRig,
  bucket: Bucket,
  key: string,
  data: Buffer,
  more: Partial<PutObjectRequest> = {},
) {
  const sink = await rig.store.putObject({
    bucket,
    key,
    headers: {},
    userMetadata: {},
    storageClass: 'STANDARD',
    body: unspecifiedBody(data.length, null),
    encryption: { kind: 'bucket-default' },
    condition: {},
    ...more,
  })
  return feed(sink, data)
}

/** Where the blobs of a key's versions lie, such as `STANDARD 4+2 ssd`, the newest version first. */
export async function placesOf(rig: StorageRig, bucket: Bucket, key: string): Promise<string[]> {
  const rows = await rig.database.sql<[PgId]>(
    `SELECT b.pg_id FROM (
       SELECT content_id, NULL AS sequence FROM objects WHERE bucket_id = $1 AND key = $2
       UNION ALL SELECT content_id, sequence FROM object_versions WHERE bucket_id = $1 AND key = $2
     ) AS o LEFT JOIN parts AS p ON p.upload_id = o.content_id
       JOIN blobs AS b ON b.blob_id = coalesce(p.blob_id, o.content_id) AND b.refs > 0
     ORDER BY o.sequence NULLS FIRST, p.part_number`,
    [bucket.id, key],
  )
  const kinds = new Map((await rig.metadata.drives.list()).map(({ driveId, kind }) => [driveId, kind]))
  return Promise.all(
    rows.map(async ([id]) => {
      const { storageClass, k, m, members } = (await rig.metadata.groups.get(id))!
      const used = [...new Set(members.map((driveId: DriveId) => String(kinds.get(driveId))))].sort()
      return `${storageClass} ${k}+${m} ${used.join(' and ')}`
    }),
  )
}

/** Closes all groups, as the upkeep does with those that no slot wants. */
export async function closeGroups({ metadata, groups }: StorageRig): Promise<void> {
  for (const { id } of await metadata.groups.list({ states: ['open', 'sealed'] })) {
    await metadata.groups.close(id)
    await groups.changed(id)
  }
  await metadata.tidy()
}

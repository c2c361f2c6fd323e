/** Lists and configures buckets for an operator. Bucket policies do not restrict these functions. */
import type { ClientBase } from 'pg'
import type { BucketId, TenantId } from '../../shared/ids.ts'
import { AdminError, tellOperator } from '../../shared/admin-error.ts'
import { tenantId } from './tenants.ts'
import { isPublicGrant, withPublicAccess } from '../access/index.ts'
import { configureBucket, selectBucket, selectBuckets, selectNamedBuckets } from '../directory/buckets.ts'
import type { ConfigurationName } from '../directory/bucket-configuration/index.ts'
import type { Bucket } from '../directory/contract.ts'
import type { Quota } from '../../shared/quota.ts'
import { STANDARD } from '../../shared/s3/storage-classes.ts'

/** Lists a tenant's buckets in all regions. If `tenant` is null, lists those of all tenants. */
export async function listBuckets(client: ClientBase, tenant: string | null) {
  const owner = tenant === null ? null : ((await tenantId(client, tenant)) as TenantId)
  const { rows } = await client.query<{ id: number; name: string }>('SELECT id, name FROM tenants')
  const names = new Map(rows.map((row) => [row.id, row.name]))
  const buckets: Bucket[] = []
  for (let after = ''; ;) {
    const page = await selectBuckets(client, owner, { after })
    const found = await selectNamedBuckets(
      client,
      page.map(({ name }) => name),
    )
    buckets.push(...page.flatMap(({ name }) => found.get(name)?.() ?? []))
    const last = page.at(-1)
    if (!last) break
    after = last.name
  }
  return buckets.map(({ createdMs, tenantId: id, configuration, database, ...rest }) => ({
    ...rest,
    database: database?.number ?? 0,
    tenant: names.get(id) ?? String(id),
    publicAccess: configuration.policy?.isPublic === true || hasPublicAcl(configuration),
    defaultEncryption: configuration.encryption !== undefined,
    quota: configuration.quota ?? null,
    storageClass: configuration.storageClass ?? STANDARD,
    createdAt: new Date(createdMs),
  }))
}

const hasPublicAcl = ({
  acl = [],
  ownershipControls = 'BucketOwnerEnforced',
  publicAccessBlock,
}: Bucket['configuration']): boolean =>
  ownershipControls !== 'BucketOwnerEnforced' && publicAccessBlock?.ignorePublicAcls !== true && acl.some(isPublicGrant)

/** Returns the name of every bucket, by bucket id. */
export async function bucketNames(client: ClientBase): Promise<Map<BucketId, string>> {
  const { rows } = await client.query<{ id: BucketId; name: string }>('SELECT id, name FROM buckets')
  return new Map(rows.map(({ id, name }) => [id, name]))
}

/** Finds a bucket by name. @throws AdminError if there is no such bucket */
export async function requireBucket(client: ClientBase, name: string): Promise<Bucket> {
  const found = await selectBucket(client, name)
  if (found === null) throw new AdminError(`there is no bucket ${name}`)
  return found
}

/** Finds a bucket of this region by name. @throws AdminError if the region has no such bucket */
export async function requireBucketInRegion(client: ClientBase, name: string, region: string): Promise<Bucket> {
  const found = await selectBucket(client, name)
  if (found?.region !== region) throw new AdminError(`there is no bucket ${name} in region ${region}`)
  return found
}

/**
 * Makes a bucket public or private, by editing its policy. Anybody may read and list a public bucket. A private bucket
 * also loses the public grants of its ACL.
 */
export async function setPublicAccess(client: ClientBase, name: string, allowed: boolean): Promise<void> {
  await configure(client, name, 'policy', ({ configuration }) =>
    withPublicAccess(configuration.policy?.document ?? null, name, allowed),
  )
  if (allowed) return
  await configure(client, name, 'acl', ({ configuration: { acl } }) =>
    acl === undefined ? null : JSON.stringify(acl.filter((grant) => !isPublicGrant(grant))),
  )
}

export const deleteBucketPolicy = (client: ClientBase, name: string): Promise<void> =>
  configure(client, name, 'policy', () => null)

/**
 * Turns default encryption (SSE-S3) of new objects on or off. Turning it on does not change whether the bucket blocks
 * SSE-C.
 */
export const setDefaultEncryption = (client: ClientBase, name: string, encrypts: boolean): Promise<void> =>
  configure(client, name, 'encryption', ({ configuration: { encryption } }) =>
    encrypts ? JSON.stringify({ algorithm: 'AES256', blocksCustomerKeys: encryption?.blocksCustomerKeys }) : null,
  )

/** Sets the quota of a bucket. A null quota removes the limit. */
export const setBucketQuota = (client: ClientBase, name: string, quota: Quota | null): Promise<void> =>
  configure(client, name, 'quota', () => (quota === null ? null : JSON.stringify(quota)))

/** Sets the storage class of new objects whose request names none. */
export const setBucketClass = (client: ClientBase, name: string, storageClass: string): Promise<void> =>
  configure(client, name, 'storageClass', () => (storageClass === STANDARD ? null : storageClass))

/** Changes one kind of configuration of a bucket. @throws AdminError */
async function configure(
  client: ClientBase,
  name: string,
  kind: ConfigurationName,
  change: (bucket: Bucket) => string | null,
): Promise<void> {
  const { id } = await requireBucket(client, name)
  await configureBucket(client, id, kind, change).catch(tellOperator)
}

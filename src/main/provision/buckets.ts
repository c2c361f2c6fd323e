/**
 * Applies one bucket. Its configurations are in the global database, and are written in the transaction of the run.
 * Its versioning and Object Lock are in a regional database. Those are only checked here, and written after the commit.
 */
import { isDeepStrictEqual } from 'node:util'
import { AdminError } from '../../shared/admin-error.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { TenantId } from '../../shared/ids.ts'
import { transitionsOf } from '../../shared/s3/lifecycle.ts'
import { STANDARD } from '../../shared/s3/storage-classes.ts'
import { parseBucketPolicy, withPublicAccess } from '../access/index.ts'
import { earlierNodesText } from '../admin/classes.ts'
import { tenantId as idOfTenant } from '../admin/tenants.ts'
import type { ConfigurationName } from '../directory/bucket-configuration/index.ts'
import type { PublicAccessBlock } from '../directory/bucket-configuration/public-access-block.ts'
import type { HasVersions } from '../directory/bucket-configuration/versioning.ts'
import { insertBucket, selectBucket, writeConfiguration } from '../directory/buckets.ts'
import type { Bucket } from '../directory/contract.ts'
import { requireNoReplication } from '../gateway/operations/buckets/versioning.ts'
import { hasAcls } from '../gateway/request/acl.ts'
import type { BucketTable, BucketVersions } from '../metadata/contract.ts'
import { bucketMoved } from '../postgres/session.ts'
import { policyText } from './aws-documents.ts'
import type { WantedBucket } from './file.ts'
import { checkedAt, mistake, type Place } from './mistakes.ts'
import type { TenantRun } from './run.ts'

/** The writes to the regional database for one bucket. They are safe to repeat. */
export interface RegionalStep {
  bucket: string
  run: () => Promise<void>
}

const UNVERSIONED: BucketVersions = { versioning: null, objectLock: false, defaultRetention: null }

/** @throws ProvisionError, AnvilError MetadataUnavailable */
export function applyBucket(run: TenantRun, { name, value: wanted, place }: WantedBucket): Promise<RegionalStep[]> {
  return checkedAt(place, async () => {
    const present = await selectBucket(run.client, name)
    if (present !== null && present.tenantId !== run.tenantId)
      throw new AdminError('another tenant has a bucket of this name')
    if (present !== null && present.region !== run.config.region)
      throw new AdminError(`the bucket is in region ${present.region}, and this is region ${run.config.region}`)
    const bucket = present ?? (await create(run, name))
    const versions = present === null ? null : await versionsOf(run.bucketTable(bucket), bucket)
    if (versions === null) run.note(`bucket ${name}`, 'create')

    const steps = await planVersions(run, bucket, versions, wanted)
    for (const kind of ['lifecycle', 'cors', 'quota'] as const) {
      const one = wanted[kind]
      if (one === undefined) continue
      const document = JSON.stringify(one.value)
      if (isDeepStrictEqual(JSON.parse(document), bucket.configuration[kind] ?? {})) continue
      // Only a quota can be empty, and that means no limit.
      await configure(run, bucket, kind, document === '{}' ? null : document, one.place)
    }
    await applyClasses(run, bucket, wanted)
    await applyPolicy(run, bucket, wanted)
    if (wanted.public?.value === false) await ignorePublicAcls(run, bucket, wanted.public.place)
    return steps
  })
}

const create = async ({ client, tenantId, config, lastBucketId }: TenantRun, name: string): Promise<Bucket> =>
  insertBucket(client, {
    name,
    tenantId: tenantId as TenantId,
    region: config.region,
    usedId: await lastBucketId(),
    configuration:
      config.defaultObjectOwnership === 'BucketOwnerEnforced'
        ? {}
        : { ownershipControls: config.defaultObjectOwnership },
  })

async function configure(
  run: TenantRun,
  { id, name }: Bucket,
  kind: ConfigurationName,
  document: string | null,
  place: Place,
): Promise<void> {
  await checkedAt(place, () => writeConfiguration(run.client, id, kind, () => document))
  run.note(`bucket ${name}`, `set ${kind}`)
}

/** Checks the classes that the bucket names, and sets its default class. */
async function applyClasses(
  run: TenantRun,
  bucket: Bucket,
  { lifecycle, storageClass }: WantedBucket['value'],
): Promise<void> {
  const requireDefined = (name: string, place: Place): void => {
    if (!run.classNames.has(name)) throw mistake(place, `${name} is not defined: add it to storageClasses`)
  }
  for (const transition of lifecycle?.value.flatMap(transitionsOf) ?? [])
    requireDefined(transition.storageClass, lifecycle!.place)
  if (storageClass === undefined || storageClass.value === (bucket.configuration.storageClass ?? STANDARD)) return
  const { value: name, place } = storageClass
  requireDefined(name, place)
  // A node of an earlier version cannot serve a bucket with this configuration.
  const earlier = name === STANDARD ? '' : await earlierNodesText(run.classRegion.metadata)
  if (earlier === '') await configure(run, bucket, 'storageClass', name === STANDARD ? null : name, place)
  else if (run.postpone === undefined) throw mistake(place, earlier)
  else run.postpone(earlier)
}

/** `public` is one statement in the policy: in that of the file, or else in the one that the bucket has. */
async function applyPolicy(run: TenantRun, bucket: Bucket, wanted: WantedBucket['value']): Promise<void> {
  const { policy, public: isPublic } = wanted
  const place = policy ?? isPublic?.place
  if (place === undefined) return
  const present = bucket.configuration.policy?.document ?? null
  let document =
    policy === undefined
      ? present
      : await checkedAt(place, () => policyText(policy, (tenant) => idOfTenant(run.client, tenant)))
  if (isPublic !== undefined) document = withPublicAccess(document, bucket.name, isPublic.value)
  if (isPublic?.value === false && document !== null && parseBucketPolicy(document, bucket.name).isPublic)
    throw mistake(isPublic.place, 'is false, but the policy of the bucket allows public access')
  if (!isDeepStrictEqual(JSON.parse(document ?? 'null'), JSON.parse(present ?? 'null')))
    await configure(run, bucket, 'policy', document, place)
}

/** Any object may have a public ACL, and a run cannot read all objects. So the bucket must ignore such ACLs. */
async function ignorePublicAcls(run: TenantRun, bucket: Bucket, place: Place): Promise<void> {
  const present = bucket.configuration.publicAccessBlock
  if (!hasAcls(bucket) || present?.ignorePublicAcls === true) return
  const block: PublicAccessBlock = {
    blockPublicAcls: false,
    blockPublicPolicy: false,
    restrictPublicBuckets: false,
    ...present,
    ignorePublicAcls: true,
  }
  await configure(run, bucket, 'publicAccessBlock', JSON.stringify(block), place)
}

/**
 * Reads the versioning and Object Lock of a bucket. Returns null if the regional database does not know the bucket,
 * because its creation was interrupted.
 */
async function versionsOf(table: BucketTable, { id }: Bucket): Promise<BucketVersions | null> {
  const movedTo = await table.movedTo(id)
  if (movedTo === undefined) return null
  if (movedTo !== null) throw bucketMoved()
  return table.versions(id).catch((error: unknown) => {
    throw AnvilError.is(error, 'NoSuchBucket') ? new AdminError('the bucket is being deleted') : error
  })
}

/** Finds what differs in the versioning and Object Lock. Refuses now what the regional database would refuse later. */
async function planVersions(
  run: TenantRun,
  bucket: Bucket,
  present: BucketVersions | null,
  { versioning, objectLock }: WantedBucket['value'],
): Promise<RegionalStep[]> {
  const { id, name } = bucket
  const before = present ?? UNVERSIONED
  if (before.objectLock && objectLock?.value === false)
    throw mistake(objectLock.place, 'the bucket has Object Lock, which cannot be turned off')
  if (versioning?.value === 'Suspended') {
    if (before.objectLock)
      throw mistake(versioning.place, 'the bucket has Object Lock, so versioning must stay Enabled')
    await checkedAt(versioning.place, () => requireNoReplication(bucket))
  }
  const locks = Boolean(objectLock?.value)
  const status = locks ? 'Enabled' : (versioning?.value ?? before.versioning)
  const retention = typeof objectLock?.value === 'object' ? objectLock.value.retention : before.defaultRetention
  const setsStatus = status !== null && status !== before.versioning
  const setsLock = locks && !(before.objectLock && isDeepStrictEqual(retention, before.defaultRetention))
  if (setsStatus) run.note(`bucket ${name}`, `set versioning to ${status}`)
  if (setsLock) run.note(`bucket ${name}`, 'set Object Lock')
  if (setsStatus || setsLock) {
    const mark: HasVersions = { defaultRetention: retention !== null }
    await writeConfiguration(run.client, id, 'versioning', () => JSON.stringify(mark))
  } else if (present !== null) return []

  const write = async (): Promise<void> => {
    const table = run.bucketTable(bucket)
    if (present === null) await table.create(id, { objectLock: locks })
    if (setsStatus) await table.setVersioning(id, status)
    if (setsLock) await table.setObjectLock(id, retention)
  }
  return [{ bucket: name, run: write }]
}

/**
 * Begins, changes, cancels and lists imports for an operator. An import copies a bucket of another S3 store into Anvil.
 * Every `anvil admin bucket` command loads this file. To keep that fast, the S3 client is loaded only when it is
 * needed.
 */
import { randomUUID } from 'node:crypto'
import type { ClientBase } from 'pg'
import { isBucketName } from '../../../shared/s3/bucket-name.ts'
import type { TenantId } from '../../../shared/ids.ts'
import { destinationListener } from '../../../shared/s3/replication.ts'
import { AdminError, tellOperator } from '../../../shared/admin-error.ts'
import { command } from '../../../shared/text/command.ts'
import { listTenants, tenantId } from '../../admin/tenants.ts'
import { type ReplicationDestination, withDestination } from '../../directory/bucket-configuration/destinations.ts'
import { importPurpose, type ImportConfiguration } from '../../directory/bucket-configuration/import.ts'
import { type RemoteAccess, wrapAccess } from '../../directory/bucket-configuration/remote-bucket.ts'
import { stateOfBucketMove } from '../../directory/bucket-moves.ts'
import { configureBucket, insertBucket, selectBucket, selectBucketWithId } from '../../directory/buckets.ts'
import type { Bucket, NewBucket } from '../../directory/contract.ts'
import type { ImportProgress, ObjectMetadata } from '../../metadata/contract.ts'
import { noteOperator } from '../../admin/journal.ts'
import type { SourceVersions } from './import-source.ts'
import type { Connection } from '../../s3/client.ts'
import type { EachDatabase, OperatedDirectory } from '../../admin/region.ts'
import { lastBucketId } from '../../objects/last-bucket-id.ts'

/** The status text (`ImportReport.now`) of an import that an operator has cancelled. */
export const CANCELLED = 'was cancelled'

export interface ListedImport extends ImportProgress {
  bucket: string
  /** The address and the bucket of the S3 store that is imported. It is '' once the import has ended. */
  from: string
}

export interface WantedImport {
  /**
   * The tenant that will own the bucket, if the import has to create the bucket. It may be undefined if the deployment
   * has only one tenant.
   */
  tenant: string | undefined
  /**
   * The limit for copying, in bytes per second for each node. null means no limit. With undefined, an import that is
   * already running keeps its current limit.
   */
  rate: number | null | undefined
  /** Whether changes that clients make in Anvil are also sent to the old store, so that they can switch back to it. */
  writeBack: boolean
  /**
   * Whether to copy the objects without their tags. The operator needs this if the access key for the old store may not
   * read tags.
   */
  withoutTags: boolean
}

/**
 * Asks another S3 store whether a bucket has versioning and Object Lock. The request also shows whether the credentials
 * and the bucket name are right.
 * @throws AdminError
 */
export async function askOtherStore(connection: Connection, bucket: string): Promise<SourceVersions> {
  const { sourceVersions } = await import('./import-source.ts')
  return sourceVersions(connection, bucket).catch(tellOperator)
}

/**
 * Begins to import the remote bucket `source` into the bucket `name`, which is created if it is missing. If the same
 * import is already running, only its credentials and options are updated.
 * @param has the versioning and Object Lock settings of the remote bucket, from `askOtherStore`
 * @throws AdminError
 */
export async function beginImport(
  { client, keyring, region, by, withRegion }: OperatedDirectory,
  name: string,
  { tenant, rate, writeBack, withoutTags }: WantedImport,
  source: RemoteAccess,
  has: SourceVersions,
): Promise<void> {
  const present = await selectBucket(client, name)
  if (present !== null && present.region !== region)
    throw new AdminError(`the bucket ${name} is in region ${present.region}: run this command in that region`)
  const running = present?.configuration.import
  if (running?.endpoint === source.endpoint && running.bucket === source.bucket) {
    const givesUpTags = withoutTags || running.withoutTags === true
    checkPermissions(has, running.versions, givesUpTags)
    return renew({ client, keyring }, present!, source, { rate, writeBack, withoutTags: givesUpTags })
  }
  if (running !== undefined)
    throw new AdminError(
      `bucket ${name} takes over ${running.endpoint} already: \`anvil admin bucket imports\` shows how far it is`,
    )
  if (present !== null && (await stateOfBucketMove(client, present.id)) !== null)
    throw new AdminError(
      `the bucket ${name} is moving to another database: try again when \`anvil admin metadata move-bucket\` has ended`,
    )
  checkPermissions(has, present === null || present.configuration.versioning !== undefined, withoutTags)
  await withRegion(async (metadata, each) => {
    const bucket =
      present ?? (await createBucket(client, each, { name, region, tenantId: await ownerOf(client, tenant) }, has))
    const versions = has.versioning !== null && bucket.configuration.versioning !== undefined
    const own = each.get(bucket.database?.number ?? 0)!.metadata
    await checkWrittenBack(bucket, own, source)
    if (writeBack) await beginWriteBack({ client, keyring }, bucket, own, source)
    const id = randomUUID()
    // Register the import in the regional database. From now on, that database accepts copied objects for this bucket.
    await own.imports.begin(bucket.id, id)
    const from = { id, ...wrapAccess(source, keyring, importPurpose(id)), withoutTags }
    await configureBucket(client, bucket.id, 'import', () =>
      JSON.stringify({ ...from, rate: rate ?? null, versions } satisfies ImportConfiguration),
    )
    await noteOperator(
      { metadata, by },
      { kind: 'import-begun', text: `bucket ${name} takes over the bucket ${source.bucket} of ${source.endpoint}` },
    )
  })
}

/**
 * Changes the rate limit of a running import. If `rate` is undefined, only checks that the bucket has a running import.
 * @throws AdminError
 */
export async function setImportRate(client: ClientBase, name: string, rate: WantedImport['rate']): Promise<void> {
  const present = await selectBucket(client, name)
  if (present?.configuration.import === undefined)
    throw new AdminError(`bucket ${name} takes over no other store: name one with --from`)
  if (rate !== undefined) await changeImport(client, present, (now) => ({ ...now, rate }))
}

/**
 * Cancels an import, and removes the old store from the import settings of the bucket. An import with write-back sends
 * the bucket's changes to the old store through a replication destination. That destination stays active.
 * @returns the name of that destination, or undefined if the import had no write-back
 * @throws AdminError
 */
export async function cancelImport(
  { client, by, withRegion }: OperatedDirectory,
  name: string,
): Promise<string | undefined> {
  const present = await selectBucket(client, name)
  const running = present?.configuration.import
  if (!present || running === undefined) throw new AdminError(`bucket ${name} takes over no other store`)
  await withRegion(async (metadata, each) => {
    const { imports } = each.get(present.database?.number ?? 0)!.metadata
    const { place, report } = await imports.begin(present.id, running.id)
    await imports.keepFailures(present.id)
    await imports.note(present.id, running.id, {
      phase: 'ended',
      place,
      report: { ...report, now: CANCELLED, left: await imports.left(present.id) },
    })
    await changeImport(client, present, () => null)
    await noteOperator(
      { metadata, by },
      { kind: 'import-cancelled', text: `bucket ${name} no longer takes over ${running.endpoint}` },
    )
  })
  return present.configuration.destinations?.find(({ writeBack }) => writeBack)?.name
}

/**
 * Lists the imports of the region, including those that have ended. With `tenant`, lists only that tenant's imports.
 */
export async function listImports(client: ClientBase, each: EachDatabase, tenant?: string): Promise<ListedImport[]> {
  const progress = (await Promise.all([...each.values()].map(({ metadata }) => metadata.imports.progress()))).flatMap(
    (some) => [...some],
  )
  const owner = tenant === undefined ? null : await tenantId(client, tenant)
  const listed: ListedImport[] = []
  for (const [id, one] of progress) {
    const bucket = await selectBucketWithId(client, id)
    const from = bucket?.configuration.import
    if (bucket !== null && (owner === null || bucket.tenantId === owner))
      listed.push({
        bucket: bucket.name,
        from: from === undefined ? '' : `${from.endpoint}/${from.bucket}`,
        ...one,
      })
  }
  return listed
}

/**
 * Returns the progress of the bucket's latest import. Also returns, page by page, the objects that differ between the
 * bucket and the old store.
 * @throws AdminError if the bucket has had no import
 */
export async function importReport(
  each: EachDatabase,
  bucket: Bucket,
): Promise<{ progress: ImportProgress; differences: ReturnType<ObjectMetadata['imports']['differences']> }> {
  const imports = each.get(bucket.database?.number ?? 0)?.metadata.imports
  const progress = (await imports?.progress())?.get(bucket.id)
  if (progress === undefined) throw new AdminError(`bucket ${bucket.name} has had no import in this region`)
  return { progress, differences: imports!.differences(bucket.id) }
}

/**
 * Whether an import has ended with nothing missing: every object of the old store was copied, and none has changed
 * there since. Objects that clients have changed or deleted in Anvil do not count as missing.
 */
export function isComplete({ phase, report: { now, compared, refused } }: ImportProgress): boolean {
  if (phase !== 'ended' || now === CANCELLED || compared === undefined) return false
  // `refused` counts the keys that are not valid in Anvil. Check it too, because earlier releases did not include those
  // keys in `missing`.
  return compared.changedThere === 0 && (compared.missing ?? 0) === 0 && refused === undefined
}

/**
 * Checks that the access key for the old store may read versions, locks and tags. Without these permissions, the old
 * store answers as if its objects had none, and the import would lose them without any error.
 * @throws AdminError
 */
function checkPermissions({ hidden, hiddenTags }: SourceVersions, withVersions: boolean, withoutTags: boolean): void {
  if (hidden.length > 0 && withVersions) {
    throw new AdminError(
      `the other store refuses ${hidden.join(' and ')} to this access key, ` +
        'so versions or locks of objects could get lost. Allow it, ' +
        'or import into a bucket that you have created here without versions',
    )
  }
  const needed = hiddenTags.filter((permission) => withVersions || permission !== 's3:GetObjectVersionTagging')
  if (needed.length > 0 && !withoutTags) {
    throw new AdminError(
      `the other store refuses ${needed.join(' and ')} to this access key, so tags of objects could get lost. ` +
        'Allow it, or give --without-tags',
    )
  }
}

const writeBackDestination = (
  { configuration: { destinations } }: Bucket,
  source: RemoteAccess,
): ReplicationDestination | undefined =>
  destinations?.find(
    (one) => one.writeBack === true && one.endpoint === source.endpoint && one.bucket === source.bucket,
  )

/**
 * Refuses a new import while write-back (sending Anvil's changes to the old store) still has queued changes from an
 * earlier import. The queue may hold deletions. A new import would copy those deleted objects back from the old store.
 * @throws AdminError
 */
async function checkWrittenBack(bucket: Bucket, { events }: ObjectMetadata, source: RemoteAccess): Promise<void> {
  const destination = writeBackDestination(bucket, source)
  if (destination === undefined || (await events.backlog(bucket.id, destinationListener(destination), 1)).events === 0)
    return
  const again = command`anvil admin bucket add-destination ${bucket.name} --to ${source.endpoint} --bucket ${source.bucket}`
  throw new AdminError(
    `the import of bucket ${bucket.name} has ended, and changes still wait to be sent to the old store. ` +
      `A new import could bring back deleted objects. To give the way back new keys, run ${again} with them`,
  )
}

/**
 * Stores new credentials and options for a running import. If the import also sends changes back to the old store
 * (write-back), that destination gets the new credentials too.
 */
async function renew(
  { client, keyring }: Pick<OperatedDirectory, 'client' | 'keyring'>,
  bucket: Bucket,
  source: RemoteAccess,
  { rate, writeBack, withoutTags }: Omit<WantedImport, 'tenant'>,
): Promise<void> {
  const destination = writeBackDestination(bucket, source)
  if (writeBack && destination === undefined)
    throw new AdminError('--write-back must begin with the import, or the old store would miss some changes')
  await changeImport(client, bucket, (now) => ({
    ...now,
    ...wrapAccess(source, keyring, importPurpose(now.id)),
    withoutTags,
    ...(rate === undefined ? {} : { rate }),
  }))
  if (destination === undefined) return
  await configureBucket(client, bucket.id, 'destinations', ({ configuration: { destinations } }) =>
    destinations === undefined
      ? null
      : JSON.stringify(
          destinations.map((one) =>
            one.id === destination.id ? withDestination([one], keyring, { ...source, name: one.name })[0] : one,
          ),
        ),
  )
}

/**
 * Turns on write-back: adds the old store as a replication destination that gets every change of the bucket from now
 * on.
 */
async function beginWriteBack(
  { client, keyring }: Pick<OperatedDirectory, 'client' | 'keyring'>,
  { id, name }: Bucket,
  { events }: ObjectMetadata,
  source: RemoteAccess,
): Promise<void> {
  const { bucket } = source
  let listener = ''
  await configureBucket(client, id, 'destinations', ({ configuration: { destinations = [] } }) => {
    if (destinations.some((one) => one.name === bucket && one.writeBack !== true))
      throw new AdminError(`bucket ${name} has a destination ${bucket} already: remove it first`)
    const all = withDestination(destinations, keyring, { ...source, name: bucket, writeBack: true })
    listener = destinationListener(all.at(-1)!)
    return JSON.stringify(all)
  })
  await events.listen(id, listener)
}

/** Creates the bucket for an import. It gets the same versioning and Object Lock settings as the old store's bucket. */
async function createBucket(
  client: ClientBase,
  each: EachDatabase,
  bucket: NewBucket,
  { versioning, objectLock }: SourceVersions,
): Promise<Bucket> {
  if (!isBucketName(bucket.name))
    throw new AdminError(
      `${bucket.name} cannot be the name of a bucket here. Choose another name, ` +
        'and give the name in the other store with --bucket',
    )
  const made = await insertBucket(client, {
    ...bucket,
    usedId: await lastBucketId(each),
    configuration: versioning === null ? {} : { versioning: JSON.stringify({ defaultRetention: false }) },
  })
  const { buckets } = each.get(made.database?.number ?? 0)!.metadata
  await buckets.create(made.id, { objectLock })
  if (versioning !== null && !objectLock) await buckets.setVersioning(made.id, versioning)
  return made
}

async function ownerOf(client: ClientBase, tenant: string | undefined): Promise<TenantId> {
  if (tenant !== undefined) return (await tenantId(client, tenant)) as TenantId
  const [first, ...others] = await listTenants(client)
  if (first === undefined || others.length > 0)
    throw new AdminError('--tenant must say who owns the new bucket: `anvil admin tenant list` shows all tenants')
  return first.id as TenantId
}

async function changeImport(
  client: ClientBase,
  { id }: Bucket,
  to: (now: ImportConfiguration) => ImportConfiguration | null,
): Promise<void> {
  await configureBucket(client, id, 'import', ({ configuration: { import: now } }) => {
    const next = now === undefined ? null : to(now)
    return next === null ? null : JSON.stringify(next)
  })
}

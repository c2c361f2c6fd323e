/** anvil admin bucket import: a bucket takes over the objects of another S3 store (docs/install/migrate.md). */
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import type { Command } from 'commander'
import type { Client } from 'pg'
import { isBucketName } from '../../../shared/s3/bucket-name.ts'
import type { TenantId } from '../../../shared/ids.ts'
import { destinationListener } from '../../../shared/s3/replication.ts'
import { AdminError, tellOperator } from '../../../shared/admin-error.ts'
import { listTenants, tenantId } from '../../admin/tenants.ts'
import { type ReplicationDestination, withDestination } from '../../directory/bucket-configuration/destinations.ts'
import { importPurpose, type ImportConfiguration } from '../../directory/bucket-configuration/import.ts'
import { type RemoteAccess, wrapAccess } from '../../directory/bucket-configuration/remote-bucket.ts'
import { stateOfBucketMove } from '../../directory/bucket-moves.ts'
import { configureBucket, insertBucket, selectBucket } from '../../directory/buckets.ts'
import type { Bucket, NewBucket } from '../../directory/contract.ts'
import type { ObjectMetadata } from '../../metadata/contract.ts'
import { noteOperator } from '../../admin/journal.ts'
import type { SourceVersions } from '../../features/imports/import-source.ts'
import type { Connection } from '../../s3/client.ts'
import type { Keyring } from '../../secrets/keyring.ts'
import { type AdminDatabases, withDirectory } from './databases.ts'
import { CANCELLED, listImports, printReport, untilEnded } from './import-report.ts'
import { askNode } from '../node-status.ts'
import { operatorName } from '../operator.ts'
import { printLine } from '../output.ts'
import { answer } from '../question.ts'
import { type GivenRate, givenRate } from './rate.ts'
import { withRegion } from './region-metadata.ts'

/** The options that describe the access to another store. */
export interface StoreOptions {
  region: string
  accessKey?: string
  secretKey?: string
  secretKeyFile?: string
  sessionToken?: string
  virtualHost?: boolean
}

interface ImportOptions extends StoreOptions {
  from?: string
  bucket?: string
  tenant?: string
  rate?: GivenRate
  writeBack?: boolean
  withoutTags?: boolean
  cancel?: boolean
  wait: boolean
}

export function addImportCommands(bucket: Command): void {
  addStoreOptions(bucket.command('import <name>'))
    .description(
      'take over a bucket of another S3 store: clients can use the new bucket at once, and the objects are copied in the background',
    )
    .option('--from <url>', 'address of the other store; with that of a running import, this renews its keys')
    .option('--bucket <name>', 'bucket in the other store (default: the same name)')
    .option('--tenant <name>', 'owner of the new bucket (default: the only tenant)')
    .option(
      '--rate <rate>',
      'how fast each node copies in the background, such as 50MB/s or unlimited; this also changes a running import',
      givenRate,
    )
    .option(
      '--write-back',
      'also send everything that clients change in the new bucket to the old store, so that they can go back to it; `anvil admin bucket remove-destination` ends this',
    )
    .option('--without-tags', 'leave the tags of the objects behind, if the access key may not read them')
    .option(
      '--cancel',
      'end the import and forget the other store; objects that are not copied yet will be missing here',
    )
    .option('--no-wait', 'return at once; `anvil admin bucket imports` shows the progress')
    .action(run)
  bucket
    .command('imports')
    .description('show the imports of buckets, their progress, and the final comparison with the other store')
    .option('--tenant <name>', 'only of this tenant')
    .option('--json', 'print JSON')
    .action(listImports)
  bucket
    .command('import-report <name>')
    .description(
      'name every object of the other store that is missing here or differs; the exit code is 0 only if the import has ended and is complete',
    )
    .option('--json', 'print a JSON object on each line')
    .action(printReport)
}

export const addStoreOptions = (command: Command): Command =>
  command
    .option('--region <name>', 'region of the other store', 'us-east-1')
    .option('--access-key <key>', 'access key for the other store (default: AWS_ACCESS_KEY_ID)')
    .option('--secret-key-file <file>', 'file with the secret key (default: AWS_SECRET_ACCESS_KEY, or a question)')
    .option('--secret-key <key>', 'the secret key; other users of this host may see it in the list of processes')
    .option(
      '--session-token <token>',
      'session token of temporary keys (default: AWS_SESSION_TOKEN, if the access key is AWS_ACCESS_KEY_ID)',
    )
    .option(
      '--virtual-host',
      'name the bucket in the host, as in BUCKET.s3.example.org, for stores that do not take it in the path',
    )

async function run(name: string, options: ImportOptions): Promise<void> {
  const { cancel = false, from, rate, writeBack = false, wait } = options
  if (cancel) return stop(name)
  if (from === undefined) {
    if (writeBack)
      throw new AdminError(
        '--write-back needs --from: it must begin with the import, or the old store would miss some changes',
      )
    await changing(async (client) => {
      const present = await selectBucket(client, name)
      if (present?.configuration.import === undefined)
        throw new AdminError(`bucket ${name} takes over no other store: name one with --from`)
      if (rate !== undefined) await change(client, present, (now) => ({ ...now, rate: rate.bytes }))
    })
  } else {
    const source = await accessTo(from, '--from', options.bucket ?? name, options)
    // This checks the keys and the name of the bucket before anything is changed.
    const has = await versionsThere(source, source.bucket)
    if (writeBack) {
      const { checkWriteAccess } = await import('../../features/replication/replica-target.ts')
      await checkWriteAccess(source, source.bucket).catch(tellOperator)
    }
    await changing((client, keyring, databases) => begin({ client, keyring, databases }, name, options, source, has))
    if (writeBack)
      printLine(
        `what clients change in bucket ${name} is also sent to the old store; \`anvil admin bucket replication\` shows what waits`,
      )
  }
  if (!wait) return printLine(`bucket ${name} can be used; \`anvil admin bucket imports\` shows how far the copy is`)
  await untilEnded(name)
}

/**
 * Asks the other store. Its client is loaded only now, because most commands about buckets do not need it.
 * @throws AdminError
 */
export async function versionsThere(connection: Connection, bucket: string): Promise<SourceVersions> {
  const { sourceVersions } = await import('../../features/imports/import-source.ts')
  return sourceVersions(connection, bucket).catch(tellOperator)
}

/** @throws AdminError */
export async function accessTo(
  url: string,
  option: string,
  bucket: string,
  options: StoreOptions,
): Promise<RemoteAccess> {
  const { region, accessKey, secretKey, secretKeyFile, virtualHost = false } = options
  if (!/^https?:\/\/[^/@]+\/?$/.test(url) || !URL.canParse(url))
    throw new AdminError(`${option} is ${url}, must be the address of an S3 store, such as https://s3.example.org`)
  if (virtualHost && isIP(new URL(url).hostname.replace(/^\[|\]$/g, '')) !== 0)
    throw new AdminError(`--virtual-host needs the name of a host in ${option}, not an IP address`)
  const key = accessKey ?? process.env['AWS_ACCESS_KEY_ID']
  if (key === undefined) throw new AdminError('give --access-key')
  const secret =
    secretKeyFile !== undefined
      ? readFileSync(secretKeyFile, 'utf8').trim()
      : (secretKey ?? process.env['AWS_SECRET_ACCESS_KEY'] ?? (await answer('secret key of the other store: ', true)))
  const sessionToken =
    (
      options.sessionToken ?? (key === process.env['AWS_ACCESS_KEY_ID'] ? process.env['AWS_SESSION_TOKEN'] : undefined)
    )?.trim() || undefined
  if (/[\r\n]/.test(secret + (sessionToken ?? '')))
    throw new AdminError('the secret key and the session token must be one line each')
  return {
    endpoint: url.replace(/\/$/, ''),
    region,
    bucket,
    accessKey: key,
    secretKey: secret,
    sessionToken,
    virtualHost,
  }
}

/** Changes the directory, and wakes the background work of the node on this host. */
export async function changing(
  work: (client: Client, keyring: Keyring, databases: AdminDatabases) => Promise<void>,
): Promise<void> {
  const stateDir = await withDirectory(async (client, keyring, databases) => {
    await work(client, keyring, databases).catch(tellOperator)
    return databases.config.stateDir
  })
  await askNode(stateDir, 'POST', '/run-now').catch((error: unknown) => {
    // No node runs on this host. The nodes on other hosts find the change by themselves.
    if (!(error instanceof AdminError)) throw error
  })
}

interface Deployment {
  client: Client
  keyring: Keyring
  databases: AdminDatabases
}

async function begin(
  { client, keyring, databases }: Deployment,
  name: string,
  { tenant, rate, writeBack = false, withoutTags = false }: ImportOptions,
  source: RemoteAccess,
  has: SourceVersions,
): Promise<void> {
  const { region } = databases.config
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
  await withRegion(databases, async (metadata, each) => {
    const bucket =
      present ?? (await create(client, each, { name, region, tenantId: await ownerOf(client, tenant) }, has))
    const versions = has.versioning !== null && bucket.configuration.versioning !== undefined
    const own = each.get(bucket.database?.number ?? 0)!.metadata
    await checkWrittenBack(bucket, own, source)
    if (writeBack) await beginWriteBack({ client, keyring }, bucket, own, source)
    const id = randomUUID()
    // From now on, the database accepts copied objects for this bucket.
    await own.imports.begin(bucket.id, id)
    const from = { id, ...wrapAccess(source, keyring, importPurpose(id)), withoutTags }
    await configureBucket(client, bucket.id, 'import', () =>
      JSON.stringify({ ...from, rate: rate?.bytes ?? null, versions } satisfies ImportConfiguration),
    )
    await noteOperator(
      { metadata, by: operatorName() },
      { kind: 'import-begun', text: `bucket ${name} takes over the bucket ${source.bucket} of ${source.endpoint}` },
    )
  })
}

/**
 * Without these permissions, the other store answers as if objects had no versions, locks or tags.
 * @throws AdminError
 */
function checkPermissions({ hidden, hiddenTags }: SourceVersions, withVersions: boolean, withoutTags: boolean): void {
  if (hidden.length > 0 && withVersions) {
    throw new AdminError(
      `the other store refuses ${hidden.join(' and ')} to this access key, so versions or locks of objects could get lost. Allow it, or import into a bucket that you have created here without versions`,
    )
  }
  const needed = hiddenTags.filter((permission) => withVersions || permission !== 's3:GetObjectVersionTagging')
  if (needed.length > 0 && !withoutTags) {
    throw new AdminError(
      `the other store refuses ${needed.join(' and ')} to this access key, so tags of objects could get lost. Allow it, or give --without-tags`,
    )
  }
}

const wayBackOf = (
  { configuration: { destinations } }: Bucket,
  source: RemoteAccess,
): ReplicationDestination | undefined =>
  destinations?.find(
    (one) => one.writeBack === true && one.endpoint === source.endpoint && one.bucket === source.bucket,
  )

/** A second import would bring back the objects whose deletion has not reached the old store. @throws AdminError */
async function checkWrittenBack(bucket: Bucket, { events }: ObjectMetadata, source: RemoteAccess): Promise<void> {
  const wayBack = wayBackOf(bucket, source)
  if (wayBack === undefined || (await events.backlog(bucket.id, destinationListener(wayBack), 1)).events === 0) return
  const command = `anvil admin bucket add-destination ${bucket.name} --to ${source.endpoint} --bucket ${source.bucket}`
  throw new AdminError(
    `the import of bucket ${bucket.name} has ended, and changes still wait to be sent to the old store. A new import could bring back deleted objects. To give the way back new keys, run \`${command}\` with them`,
  )
}

/** Gives a running import and its write-back new keys. */
async function renew(
  { client, keyring }: Pick<Deployment, 'client' | 'keyring'>,
  bucket: Bucket,
  source: RemoteAccess,
  { rate, writeBack, withoutTags }: { rate: GivenRate | undefined; writeBack: boolean; withoutTags: boolean },
): Promise<void> {
  const wayBack = wayBackOf(bucket, source)
  if (writeBack && wayBack === undefined)
    throw new AdminError('--write-back must begin with the import, or the old store would miss some changes')
  await change(client, bucket, (now) => ({
    ...now,
    ...wrapAccess(source, keyring, importPurpose(now.id)),
    withoutTags,
    ...(rate === undefined ? {} : { rate: rate.bytes }),
  }))
  if (wayBack === undefined) return
  await configureBucket(client, bucket.id, 'destinations', ({ configuration: { destinations } }) =>
    destinations === undefined
      ? null
      : JSON.stringify(
          destinations.map((one) =>
            one.id === wayBack.id ? withDestination([one], keyring, { ...source, name: one.name })[0] : one,
          ),
        ),
  )
}

/** From now on, the old store gets all changes of the bucket. */
async function beginWriteBack(
  { client, keyring }: Pick<Deployment, 'client' | 'keyring'>,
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

/** The new bucket has versions and Object Lock if the old one has them. */
async function create(
  client: Client,
  each: ReadonlyMap<number, { metadata: ObjectMetadata }>,
  bucket: NewBucket,
  { versioning, objectLock }: SourceVersions,
): Promise<Bucket> {
  if (!isBucketName(bucket.name))
    throw new AdminError(
      `${bucket.name} cannot be the name of a bucket here. Choose another name, and give the name in the other store with --bucket`,
    )
  const made = await insertBucket(client, {
    ...bucket,
    configuration: versioning === null ? {} : { versioning: JSON.stringify({ defaultRetention: false }) },
  })
  const { buckets } = each.get(made.database?.number ?? 0)!.metadata
  await buckets.create(made.id, { objectLock })
  if (versioning !== null && !objectLock) await buckets.setVersioning(made.id, versioning)
  return made
}

async function ownerOf(client: Client, tenant: string | undefined): Promise<TenantId> {
  if (tenant !== undefined) return (await tenantId(client, tenant)) as TenantId
  const [first, ...others] = await listTenants(client)
  if (first === undefined || others.length > 0)
    throw new AdminError('--tenant must say who owns the new bucket: `anvil admin tenant list` shows all tenants')
  return first.id as TenantId
}

async function change(
  client: Client,
  { id }: Bucket,
  to: (now: ImportConfiguration) => ImportConfiguration | null,
): Promise<void> {
  await configureBucket(client, id, 'import', ({ configuration: { import: now } }) => {
    const next = now === undefined ? null : to(now)
    return next === null ? null : JSON.stringify(next)
  })
}

async function stop(name: string): Promise<void> {
  let writesBackTo: string | undefined
  await changing(async (client, _, databases) => {
    const present = await selectBucket(client, name)
    const running = present?.configuration.import
    if (!present || running === undefined) throw new AdminError(`bucket ${name} takes over no other store`)
    await withRegion(databases, async (metadata, each) => {
      const { imports } = each.get(present.database?.number ?? 0)!.metadata
      const { place, report } = await imports.begin(present.id, running.id)
      await imports.keepFailures(present.id)
      await imports.note(present.id, running.id, {
        phase: 'ended',
        place,
        report: { ...report, now: CANCELLED, left: await imports.left(present.id) },
      })
      await change(client, present, () => null)
      await noteOperator(
        { metadata, by: operatorName() },
        { kind: 'import-cancelled', text: `bucket ${name} no longer takes over ${running.endpoint}` },
      )
    })
    writesBackTo = present.configuration.destinations?.find(({ writeBack }) => writeBack)?.name
  })
  printLine(
    writesBackTo === undefined
      ? `bucket ${name} has forgotten the other store`
      : `bucket ${name} takes nothing more from the other store, but sends its changes there until you run \`anvil admin bucket remove-destination ${name} --name ${writesBackTo}\``,
  )
}

/**
 * anvil admin bucket add-destination, remove-destination, replication: where buckets are replicated to
 * (docs/use/replication.md).
 */
import type { Command } from 'commander'
import { formatAge } from '../../../shared/amounts.ts'
import { hasBucketNameForm } from '../../../shared/s3/names.ts'
import { destinationListener } from '../../../shared/s3/replication.ts'
import { AdminError } from '../../../shared/admin-error.ts'
import { tenantId } from '../../admin/tenants.ts'
import { type ReplicationDestination, withDestination } from '../../directory/bucket-configuration/destinations.ts'
import { configureBucket, selectBucket, selectConfiguredBuckets } from '../../directory/buckets.ts'
import { withClient } from '../../postgres/connection.ts'
import type { Keyring } from '../../secrets/keyring.ts'
import { accessTo, addStoreOptions, changing, type StoreOptions, versionsThere } from './bucket-import.ts'
import { withDatabases } from './databases.ts'
import { printJson, printLine, printRows } from '../output.ts'
import { withRegion } from './region-metadata.ts'

interface DestinationOptions extends StoreOptions {
  to: string
  bucket?: string
  name?: string
}

export function addReplicationCommands(bucket: Command): void {
  addStoreOptions(bucket.command('add-destination <bucket>'))
    .description(
      'add a bucket of another S3 store as a destination for the replication rules of a bucket. Run this command again to change the address or the keys',
    )
    .requiredOption('--to <url>', 'address of the other store')
    .option('--bucket <name>', 'bucket in the other store, which must exist (default: the same name)')
    .option(
      '--name <name>',
      'name of the destination in the rules: arn:aws:s3:::NAME (default: the name of the bucket in the other store)',
    )
    .action(add)
  bucket
    .command('remove-destination <bucket>')
    .description('forget a destination and its keys')
    .requiredOption('--name <name>', 'name of the destination')
    .action(remove)
  bucket
    .command('replication')
    .description('show the replicated buckets of this region, and how many changes wait for each destination')
    .option('--tenant <name>', 'only of this tenant')
    .option('--keys', 'also name every key whose changes wait')
    .option('--json', 'print JSON')
    .action(list)
}

async function add(bucketName: string, options: DestinationOptions): Promise<void> {
  const { to, bucket = bucketName, name = bucket } = options
  if (!hasBucketNameForm(name)) throw new AdminError(`--name is ${name}, must have the form of a bucket's name`)
  const access = await accessTo(to, '--to', bucket, options)
  // This checks the keys and the name of the bucket before anything is changed.
  const { versioning } = await versionsThere(access, bucket)
  let writesBack = false
  await change(bucketName, (present, keyring) => {
    writesBack = present.some((one) => one.name === name && one.writeBack)
    return withDestination(present, keyring, { ...access, name })
  })
  printLine(
    writesBack
      ? `all changes of bucket ${bucketName} go there`
      : `rules of bucket ${bucketName} can name arn:aws:s3:::${name}`,
  )
  if (versioning !== 'Enabled')
    printLine(
      `the bucket ${bucket} in the other store keeps no versions, so it will have only the newest version of each object`,
    )
}

async function remove(bucketName: string, { name }: { name: string }): Promise<void> {
  await change(bucketName, (present, _, isUsed) => {
    if (!present.some((one) => one.name === name))
      throw new AdminError(`bucket ${bucketName} has no destination ${name}`)
    if (isUsed(name))
      throw new AdminError(`a replication rule of bucket ${bucketName} names ${name}: delete the rule first`)
    return present.filter((one) => one.name !== name)
  })
  printLine(`bucket ${bucketName} has forgotten the destination ${name}`)
}

/**
 * The queue of a removed destination is in the regional database. Background work ends it
 * (features/replication/stray-queues.ts).
 */
const change = (
  bucketName: string,
  next: (
    present: readonly ReplicationDestination[],
    keyring: Keyring,
    isUsed: (name: string) => boolean,
  ) => readonly ReplicationDestination[],
): Promise<void> =>
  changing(async (client, keyring) => {
    const found = await selectBucket(client, bucketName)
    if (found === null) throw new AdminError(`there is no bucket ${bucketName}`)
    await configureBucket(client, found.id, 'destinations', ({ configuration: { destinations = [], replication } }) => {
      const all = next(
        destinations,
        keyring,
        (name) => replication?.rules.some(({ destination }) => destination === name) === true,
      )
      return all.length === 0 ? null : JSON.stringify(all)
    })
  })

async function list({
  tenant,
  keys = false,
  json = false,
}: {
  tenant?: string
  keys?: boolean
  json?: boolean
}): Promise<void> {
  const { MOST_COUNTED } = await import('../../features/replication/task.ts')
  const rows = await withDatabases((databases) =>
    withRegion(databases, async (_, each) => {
      const buckets = await withClient(databases.global, async (client) => {
        const owner = tenant === undefined ? null : await tenantId(client, tenant)
        return (await selectConfiguredBuckets(client, databases.config.region, 'destinations')).filter(
          (bucket) => owner === null || bucket.tenantId === owner,
        )
      })
      return Promise.all(
        buckets.flatMap(({ id, name: bucket, database, configuration: { destinations = [], replication } }) =>
          destinations.map(async (to) => {
            const { events, imports } = each.get(database?.number ?? 0)!.metadata
            const { events: waiting, oldestMs: lagMs } = await events.backlog(id, destinationListener(to), MOST_COUNTED)
            const writeBack = to.writeBack === true
            const unsent = (writeBack && (await imports.progress()).get(id)?.report.unsent) || {
              changes: 0,
              examples: [],
            }
            const rules = replication?.rules.filter(({ destination }) => destination === to.name).length ?? 0
            const named = keys ? { keys: await events.waitingKeys(id, destinationListener(to)) } : {}
            return {
              bucket,
              destination: to.name,
              to: `${to.endpoint}/${to.bucket}`,
              writeBack,
              rules,
              waiting,
              lagMs,
              unsent,
              ...named,
            }
          }),
        ),
      )
    }),
  )
  if (json) return printJson(rows)
  printRows(
    rows.map((row) => ({ ...row, rules: row.writeBack ? 'all changes' : row.rules, lag: formatAge(row.lagMs) })),
    ['bucket', 'destination', 'to', 'rules', 'waiting', 'lag'],
  )
  for (const { bucket, destination, keys: named = [] } of rows)
    for (const key of named) printLine(`${bucket} to ${destination}: ${JSON.stringify(key)}`)
  for (const {
    bucket,
    unsent: { changes, examples },
  } of rows) {
    if (changes > 0)
      printLine(
        `${changes} changes of bucket ${bucket} are not in the old store, because only clients have the encryption keys of the objects (SSE-C), for example ${examples
          .slice(0, 3)
          .map((key) => JSON.stringify(key))
          .join(', ')}`,
      )
  }
}

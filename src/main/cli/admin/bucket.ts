/** anvil admin bucket … */
import type { Command } from 'commander'
import type { Client } from 'pg'
import type { TenantId } from '../../../shared/ids.ts'
import { AdminError, tellOperator } from '../../../shared/admin-error.ts'
import { tenantId } from '../../admin/tenants.ts'
import { withPublicAccess } from '../../access/index.ts'
import { configureBucket, selectBucket, selectBuckets, selectNamedBuckets } from '../../directory/buckets.ts'
import type { ConfigurationName } from '../../directory/bucket-configuration/index.ts'
import type { Bucket } from '../../directory/contract.ts'
import { addImportCommands } from './bucket-import.ts'
import { addReplicationCommands } from './bucket-replication.ts'
import { withDirectory } from './databases.ts'
import { printLine, printRows } from '../output.ts'
import { addQuotaOptions, type QuotaOptions, quotaOf, quotaText } from './quota.ts'
import { withRegion } from './region-metadata.ts'

interface Switch {
  bucket: string
  allow?: boolean
  deny?: boolean
  on?: boolean
  off?: boolean
}

export function addBucketCommands(admin: Command): void {
  const bucket = admin.command('bucket').description('buckets of the deployment')
  bucket
    .command('list')
    .description('all buckets, with the objects and bytes of those in this region')
    .option('--tenant <name>', 'only of this tenant')
    .option('--json', 'print JSON')
    .action(async ({ tenant, json }: { tenant?: string; json?: boolean }) => {
      const rows = await withDirectory(async (client, _, databases) => {
        const [usage, buckets] = await Promise.all([
          withRegion(databases, (metadata) => metadata.buckets.usage()),
          listBuckets(client, tenant ?? null),
        ])
        return buckets.map((each) => ({
          ...each,
          objects: usage.get(each.id)?.objects ?? null,
          bytes: usage.get(each.id)?.bytes ?? null,
        }))
      })
      printRows(
        rows,
        ['name', 'tenant', 'region', 'publicAccess', 'defaultEncryption', 'objects', 'bytes', 'quota', 'createdAt'],
        { json },
      )
    })
  bucket
    .command('set-public-access')
    .description('let anybody read and list the bucket without keys, or stop that')
    .requiredOption('--bucket <name>')
    .option('--allow', 'anyone may read and list')
    .option('--deny', 'only apps that have a grant for it')
    .action(async ({ bucket: name, allow, deny }: Switch) => {
      const allowed = requireEither('--allow', allow, '--deny', deny)
      await configure(name, 'policy', ({ configuration }) =>
        withPublicAccess(configuration.policy?.document ?? null, name, allowed),
      )
      printLine(
        allowed
          ? `anyone may read and list bucket ${name}`
          : `anyone may no longer read and list bucket ${name}, unless its policy says so`,
      )
    })
  bucket
    .command('delete-policy')
    .description('remove the policy of a bucket, for example one that denies its owner the access to it')
    .requiredOption('--bucket <name>')
    .action(async ({ bucket: name }: Switch) => {
      await configure(name, 'policy', () => null)
      printLine(`bucket ${name} has no policy`)
    })
  bucket
    .command('set-default-encryption')
    .description('encrypt new objects (SSE-S3) even if the request does not ask for it')
    .requiredOption('--bucket <name>')
    .option('--on', 'encrypt new objects')
    .option('--off', 'encrypt only if the request asks for it')
    .action(async ({ bucket: name, on, off }: Switch) => {
      const defaultEncryption = requireEither('--on', on, '--off', off)
      await configure(name, 'encryption', ({ configuration: { encryption } }) =>
        defaultEncryption
          ? JSON.stringify({ algorithm: 'AES256', blocksCustomerKeys: encryption?.blocksCustomerKeys })
          : null,
      )
      printLine(
        `new objects in bucket ${name} are ${defaultEncryption ? 'encrypted' : 'not encrypted unless asked for'}`,
      )
    })
  addQuotaOptions(
    bucket.command('set-quota').description('limit what a bucket may hold').requiredOption('--bucket <name>'),
  ).action(async ({ bucket: name, ...options }: QuotaOptions & { bucket: string }) => {
    const quota = quotaOf(options)
    await configure(name, 'quota', () => (options.none === true ? null : JSON.stringify(quota)))
    printLine(`bucket ${name} may hold ${quotaText(quota)}`)
  })
  addImportCommands(bucket)
  addReplicationCommands(bucket)
}

async function listBuckets(client: Client, tenant: string | null) {
  const of = tenant === null ? null : ((await tenantId(client, tenant)) as TenantId)
  const { rows } = await client.query<{ id: number; name: string }>('SELECT id, name FROM tenants')
  const names = new Map(rows.map((row) => [row.id, row.name]))
  const buckets: Bucket[] = []
  for (let after = ''; ;) {
    const page = await selectBuckets(client, of, { after })
    const found = await selectNamedBuckets(
      client,
      page.map(({ name }) => name),
    )
    buckets.push(...page.flatMap(({ name }) => found.get(name)?.() ?? []))
    const last = page.at(-1)
    if (!last) break
    after = last.name
  }
  return buckets.map(
    ({ createdMs, tenantId: id, configuration: { policy, encryption, quota }, database, ...rest }) => ({
      ...rest,
      database: database?.number ?? 0,
      tenant: names.get(id) ?? String(id),
      publicAccess: policy?.isPublic === true,
      defaultEncryption: encryption !== undefined,
      quota: quota ?? null,
      createdAt: new Date(createdMs),
    }),
  )
}

function requireEither(yes: string, saidYes: boolean | undefined, no: string, saidNo: boolean | undefined): boolean {
  if (saidYes === saidNo) throw new AdminError(`give either ${yes} or ${no}`)
  return saidYes === true
}

async function configure(
  name: string,
  kind: ConfigurationName,
  change: (bucket: Bucket) => string | null,
): Promise<void> {
  await withDirectory(async (client) => {
    const found = await selectBucket(client, name)
    if (!found) throw new AdminError(`there is no bucket ${name}`)
    await configureBucket(client, found.id, kind, change).catch(tellOperator)
  })
}

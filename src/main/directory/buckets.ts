/** Reads and writes buckets and their configurations in the global database. */
import type { ClientBase } from 'pg'
import { accountOf, canonicalIdOf } from '../access/index.ts'
import { AnvilError } from '../../shared/errors.ts'
import type { BucketId, TenantId } from '../../shared/ids.ts'
import type { Quota } from '../../shared/quota.ts'
import { inTransaction } from '../postgres/connection.ts'
import { compileConfiguration, configurationKind, type ConfigurationName } from './bucket-configuration/index.ts'
import type { Bucket, DatabaseLink, ListedBucket, NewBucket } from './contract.ts'
import { kmsKeysOf, type KmsKeyRow } from './kms-keys.ts'
import type { FoundRows } from './lookups.ts'
import { TENANT_QUOTA } from './quotas.ts'
import { LEAST_USED, LINK_OF_BUCKET } from './regional-databases.ts'
import { skipBucketIds } from './restores.ts'

interface ListedRow {
  id: number
  name: string
  tenant_id: number
  region: string
  region_endpoint: string
  created_at: Date
}

export interface BucketRow extends ListedRow {
  /** The bucket's configuration documents, by the name of their kind, such as `cors`. */
  documents: Readonly<Record<string, string>> | null
  kms_keys: KmsKeyRow[] | null
  database: DatabaseLink | null
  tenant_quota: Quota | null
  tenant: NonNullable<Bucket['tenant']>
  changed_ms: NonNullable<Bucket['changedMs']> | null
  document_bytes: number
}

const LISTED_COLUMNS = `id, name, tenant_id, region, created_at,
     (SELECT r.endpoint FROM regions r WHERE r.name = buckets.region) AS region_endpoint`
const LINKED_COLUMNS = `
  (SELECT json_agg(k) FROM kms_keys k WHERE k.tenant_id = buckets.tenant_id) AS kms_keys, ${LINK_OF_BUCKET} AS database,
    (SELECT ${TENANT_QUOTA} FROM tenants t WHERE t.id = buckets.tenant_id) AS tenant_quota`
const OF_BUCKET = 'FROM bucket_configurations c WHERE c.bucket_id = buckets.id'
export const DOCUMENTS = `(SELECT json_object_agg(c.kind, c.document) ${OF_BUCKET})`
export const DOCUMENT_BYTES = `(SELECT coalesce(sum(octet_length(c.document)), 0)::float8 ${OF_BUCKET})`
/** SQL for all columns of a `BucketRow` except its documents. */
export const UNCONFIGURED_COLUMNS = `${LISTED_COLUMNS}, ${LINKED_COLUMNS}, ${DOCUMENT_BYTES} AS document_bytes,
  (SELECT json_object_agg(c.kind, extract(epoch FROM c.changed_at) * 1000 ORDER BY c.kind) ${OF_BUCKET}) AS changed_ms,
  (SELECT json_build_object('name', t.name, 'isOnly', NOT EXISTS (SELECT FROM tenants o WHERE o.id <> t.id))
   FROM tenants t WHERE t.id = buckets.tenant_id) AS tenant`
const COLUMNS = `${UNCONFIGURED_COLUMNS}, ${DOCUMENTS} AS documents`

export async function selectNamedBuckets(client: ClientBase, names: string[]): Promise<FoundRows<Bucket>> {
  const { rows } = await client.query<BucketRow>({
    name: 'buckets',
    text: `SELECT ${COLUMNS} FROM buckets WHERE name = ANY($1)`,
    values: [names],
  })
  return new Map(rows.map((row) => [row.name, () => bucketOf(row)]))
}

export const selectBucket = async (client: ClientBase, name: string): Promise<Bucket | null> =>
  (await selectNamedBuckets(client, [name])).get(name)?.() ?? null

export async function selectConfiguredBuckets(
  client: ClientBase,
  region: string,
  kind: ConfigurationName,
): Promise<Bucket[]> {
  const { rows } = await client.query<BucketRow>(
    `SELECT ${COLUMNS} FROM buckets
     WHERE region = $1 AND id IN (SELECT c.bucket_id FROM bucket_configurations AS c WHERE c.kind = $2) ORDER BY id`,
    [region, kind],
  )
  return rows.map(bucketOf)
}

export async function selectBucketWithId(client: ClientBase, id: BucketId): Promise<Bucket | null> {
  const {
    rows: [row],
  } = await client.query<BucketRow>(`SELECT ${COLUMNS} FROM buckets WHERE id = $1`, [id])
  return row === undefined ? null : bucketOf(row)
}

/** Lists the buckets of a tenant, sorted by name. If `tenantId` is null, lists those of all tenants. */
export async function selectBuckets(
  client: ClientBase,
  tenantId: TenantId | null,
  { prefix = '', after = '', limit = 10_000 }: { prefix?: string; after?: string; limit?: number } = {},
): Promise<ListedBucket[]> {
  const { rows } = await client.query<ListedRow>(
    `SELECT ${LISTED_COLUMNS} FROM buckets
     WHERE ($1::integer IS NULL OR tenant_id = $1) AND name > $2 AND starts_with(name, $3) ORDER BY name LIMIT $4`,
    [tenantId, after, prefix, limit],
  )
  return rows.map(listedOf)
}

/** Returns the names of the tenant's buckets whose policy has one of these ARNs, sorted. */
export async function selectBucketsNaming(
  client: ClientBase,
  tenantId: TenantId,
  arns: readonly string[],
  limit: number,
): Promise<string[]> {
  // JSON may have a backslash before each slash.
  const { rows } = await client.query<{ name: string }>(
    `SELECT b.name FROM buckets b JOIN bucket_configurations c ON c.bucket_id = b.id AND c.kind = 'policy'
     WHERE b.tenant_id = $1
       AND EXISTS (SELECT FROM unnest($2::text[]) AS arn WHERE strpos(replace(c.document, $3, '/'), arn || '"') > 0)
     ORDER BY b.name LIMIT $4`,
    [tenantId, arns, '\\/', limit],
  )
  return rows.map(({ name }) => name)
}

/**
 * Creates a bucket. Names are unique in the deployment: if several clients create the same name at once, one succeeds.
 * @throws AnvilError BucketAlreadyOwnedByYou, BucketAlreadyExists, InvalidArgument (a region that is not registered),
 * TooManyBuckets
 */
export async function insertBucket(
  client: ClientBase,
  { name, tenantId, region, usedId, configuration = {}, maxBuckets }: NewBucket,
): Promise<Bucket> {
  if (maxBuckets !== undefined) await requireRoom(client, tenantId, name, maxBuckets)
  if (usedId !== undefined) await skipBucketIds(client, usedId)
  // Retry, because the bucket that has the name may be deleted between the INSERT and the SELECT.
  for (let tries = 0; tries < 5; tries++) {
    const { rows } = await client.query<Omit<BucketRow, 'documents'>>(
      `WITH made AS (
         INSERT INTO buckets (name, tenant_id, region, database_number) SELECT $1, $2, r.name, ${LEAST_USED}
         FROM regions r WHERE r.name = $3 ON CONFLICT (name) DO NOTHING RETURNING *
       ), configured AS (
         INSERT INTO bucket_configurations (bucket_id, kind, document) SELECT made.id, c.key, c.value
         FROM made, json_each_text($4) AS c
       )
       SELECT ${UNCONFIGURED_COLUMNS} FROM made AS buckets`,
      [name, tenantId, region, JSON.stringify(configuration)],
    )
    if (rows[0]) return bucketOf({ ...rows[0], documents: configuration })
    const holder = await selectBucket(client, name)
    if (holder) {
      // This may be the retry of a request whose commit has not reached the standby. A row lock is logged, so this
      // statement waits until the standby has everything before it.
      if (holder.tenantId === tenantId) await client.query('SELECT FROM buckets WHERE name = $1 FOR KEY SHARE', [name])
      throw holder.tenantId === tenantId
        ? new AnvilError(
            'BucketAlreadyOwnedByYou',
            'Your previous request to create the named bucket succeeded and you already own it.',
          )
        : new AnvilError(
            'BucketAlreadyExists',
            'The requested bucket name is not available. ' +
              'The bucket namespace is shared by all users of the system. Select a different name and try again.',
          )
    }
    const known = await client.query('SELECT FROM regions WHERE name = $1', [region])
    if (!known.rowCount)
      throw new AnvilError('InvalidArgument', `There is no region ${region}.`, {
        details: { argument: 'LocationConstraint', value: region },
      })
  }
  throw new AnvilError('ConditionalRequestConflict', 'The bucket is being created and deleted at the same time.')
}

/** A name that is taken needs no room. So a program that creates its bucket at each start also works at the limit. */
async function requireRoom(client: ClientBase, tenantId: TenantId, name: string, maxBuckets: number): Promise<void> {
  // The tenant's buckets are read only if the ids of all buckets lie so far apart that it could have that many.
  const { rowCount } = await client.query(
    `SELECT FROM buckets
     WHERE tenant_id = $1 AND NOT EXISTS (SELECT FROM buckets WHERE name = $2)
       AND (SELECT max(id) - min(id) FROM buckets) >= $3::int8
     OFFSET $3 LIMIT 1`,
    [tenantId, name, maxBuckets - 1],
  )
  if (!rowCount) return
  throw new AnvilError(
    'TooManyBuckets',
    `A tenant may have ${maxBuckets} buckets. Delete some, or ask the operator to raise ANVIL_MAX_BUCKETS.`,
  )
}

/** Deletes a bucket's row and configurations. Returns its name, or null if it was already gone. */
export async function deleteBucket(client: ClientBase, id: BucketId): Promise<string | null> {
  const { rows } = await client.query<{ name: string }>('DELETE FROM buckets WHERE id = $1 RETURNING name', [id])
  return rows[0]?.name ?? null
}

/**
 * Sets one kind of configuration. Changes of one bucket run one at a time, so each is checked against the current
 * state.
 * @param change makes the new document from the current bucket. It returns null to remove the configuration.
 * @returns the bucket's name
 * @throws AnvilError NoSuchBucket, InvalidConfiguration, AccessDenied
 */
export const configureBucket: typeof writeConfiguration = (client, ...rest) =>
  inTransaction(client, () => writeConfiguration(client, ...rest))

/** Like `configureBucket`, but in a transaction that the caller has begun. */
export async function writeConfiguration(
  client: ClientBase,
  id: BucketId,
  kind: ConfigurationName,
  change: (present: Bucket) => string | null,
): Promise<string> {
  const {
    rows: [locked],
  } = await client.query<{ name: string }>('SELECT name FROM buckets WHERE id = $1 FOR NO KEY UPDATE', [id])
  const bucket = locked === undefined ? null : await selectBucket(client, locked.name)
  if (bucket === null) throw new AnvilError('NoSuchBucket', 'The specified bucket does not exist.')
  const document = change(bucket)
  if (document === null)
    await client.query('DELETE FROM bucket_configurations WHERE bucket_id = $1 AND kind = $2', [id, kind])
  else {
    const { parse, checkWrite } = configurationKind(kind)
    await checkWrite?.(parse(document, bucket.name), {
      present: bucket.configuration,
      unknownPrincipal: (principals) => unknownPrincipal(client, principals),
    })
    await client.query(
      `INSERT INTO bucket_configurations (bucket_id, kind, document) VALUES ($1, $2, $3)
         ON CONFLICT (bucket_id, kind) DO UPDATE SET document = excluded.document, changed_at = now()`,
      [id, kind, document],
    )
  }
  return bucket.name
}

async function unknownPrincipal(client: ClientBase, principals: readonly string[]): Promise<string | null> {
  if (principals.length === 0) return null
  const named = principals.map((name) => /^(?:arn:aws:iam::)?(\d{12})(?::((?:user|role)\/.*)|:root)?$/.exec(name) ?? [])
  const apps = named.flatMap(([, , app]) => (app === undefined || app.includes('\0') ? [] : [app]))
  const canonicalIds = principals.filter((name) => /^[\da-f]{64}$/.test(name))
  const { rows } = await client.query<{ id: number; app: string | null }>(
    `SELECT t.id, a.name AS app FROM tenants t
     LEFT JOIN (SELECT tenant_id, kind || path || name AS name FROM identities WHERE kind <> 'group') a
       ON a.tenant_id = t.id AND a.name = ANY($2)
     WHERE t.id = ANY($1::bigint[]) OR encode(sha256(convert_to('anvil tenant ' || t.id, 'UTF8')), 'hex') = ANY($3)`,
    [named.map(([, account]) => account), apps, canonicalIds],
  )
  const existing = new Set(
    rows.flatMap(({ id, app }) => [
      accountOf(id),
      canonicalIdOf(id),
      `arn:aws:iam::${accountOf(id)}:root`,
      ...(app === null ? [] : [`arn:aws:iam::${accountOf(id)}:${app}`]),
    ]),
  )
  for (const session of await sessionsOfRoles(client, principals)) existing.add(session)
  return principals.find((name) => !existing.has(name)) ?? null
}

/**
 * Returns those of `principals` that are the ARN of a session of an existing role. Such an ARN has only the role's
 * name, without its path, so the role is looked up by name.
 */
async function sessionsOfRoles(client: ClientBase, principals: readonly string[]): Promise<string[]> {
  const sessions = principals.flatMap((name) => {
    const found = /^arn:aws:sts::(\d{12}):assumed-role\/([\w+=,.@-]+)\/[\w+=,.@-]{2,64}$/.exec(name)
    return found === null ? [] : [found]
  })
  if (sessions.length === 0) return []
  const { rows } = await client.query<{ arn: string }>(
    `SELECT s.arn FROM unnest($1::text[], $2::bigint[], $3::text[]) AS s (arn, tenant_id, name)
     JOIN identities i ON i.tenant_id = s.tenant_id AND i.kind = 'role' AND i.name = s.name`,
    [0, 1, 2].map((part) => sessions.map((session) => session[part])),
  )
  return rows.map(({ arn }) => arn)
}

const listedOf = (row: ListedRow): ListedBucket => ({
  id: row.id as BucketId,
  name: row.name,
  tenantId: row.tenant_id as TenantId,
  region: row.region,
  regionEndpoint: row.region_endpoint,
  createdMs: row.created_at.getTime(),
})

export const bucketOf = (row: BucketRow): Bucket => ({
  ...listedOf(row),
  ...(row.database === null ? {} : { database: row.database }),
  ...(row.tenant_quota === null ? {} : { tenantQuota: row.tenant_quota }),
  kmsKeys: kmsKeysOf(row.tenant_id, row.region, row.kms_keys),
  configuration: compileConfiguration(row.name, row.documents),
  changedMs: row.changed_ms ?? {},
  documentBytes: row.document_bytes,
  tenant: row.tenant,
})

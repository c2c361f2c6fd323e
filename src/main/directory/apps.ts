/** Reads and writes access keys (table `apps`) in the global database. Their secret keys are stored encrypted. */
import type { ClientBase } from 'pg'
import { AnvilError } from '../../shared/errors.ts'
import type { TenantId } from '../../shared/ids.ts'
import type { Keyring } from '../secrets/keyring.ts'
import type { Grant } from '../access/index.ts'
import type { Caller } from './contract.ts'
import type { FoundRows } from './lookups.ts'
import { markOf, PASSWORD_IS_LOCKED } from './passwords.ts'

interface AppRow {
  client_id: string
  tenant_id: number
  tenant: string
  name: string
  /** The id of the key that encrypts `secret`. Both are null for a role or a password, which have no secret key. */
  secret_key_id: string | null
  secret: string | null
  old_secret_key_id: string | null
  old_secret: string | null
  disabled: boolean
  secret_dropped: boolean
  rate_limit: NonNullable<Caller['rateLimit']> | null
  grants: Grant[]
  user_id: string
  path: string
  root: boolean
  policies: string[]
  boundary: string | null
  password: string | null
  key_policy: string | null
  expires_at: Date | null
}

/**
 * The context string with which a secret key is encrypted. Decryption needs the same string. It contains the access key
 * id, so an encrypted secret that is copied to another row cannot be decrypted.
 */
export const appSecretPurpose = (clientId: string): string => `app-secret/${clientId}`

export const wrapAppSecret = (keyring: Keyring, clientId: string, secret: string): { keyId: string; wrapped: string } =>
  keyring.wrap(Buffer.from(secret), appSecretPurpose(clientId))

/** SQL for the rate limit of the access key with the table alias `a`, as JSON. It is null if there is no limit. */
export const RATE_LIMIT = `CASE WHEN coalesce(a.requests_per_second, a.bytes_per_second) IS NOT NULL
  THEN json_strip_nulls(json_build_object('requests', a.requests_per_second, 'bytes', a.bytes_per_second)) END`

/** SQL for whether the access key with the table alias `a` is disabled. See the migration `limited_keys`. */
export const KEY_IS_DISABLED = 'coalesce(a.inactive, a.disabled)'

export async function insertApp(
  client: ClientBase,
  keyring: Keyring,
  app: { accessKey: string; secretKey: string; tenantId: number; name: string },
): Promise<void> {
  const secret = wrapAppSecret(keyring, app.accessKey, app.secretKey)
  await client.query(
    'INSERT INTO apps (client_id, tenant_id, name, secret_key_id, secret) VALUES ($1, $2, $3, $4, $5)',
    [app.accessKey, app.tenantId, app.name, secret.keyId, secret.wrapped],
  )
}

/**
 * Reads callers with their permissions in one query. A caller here is an access key, a role, or a user with a password.
 * `clientIds` are the ids of the access keys, roles or users.
 */
export async function selectCallers(
  client: ClientBase,
  keyring: Keyring,
  clientIds: string[],
): Promise<FoundRows<Caller>> {
  const { rows } = await client.query<AppRow>({
    name: 'apps',
    text: `SELECT a.client_id, i.tenant_id, t.name AS tenant, i.name, a.secret_key_id, a.secret,
             a.old_secret_key_id, a.old_secret, a.disabled OR i.disabled AS disabled, a.secret_dropped,
             ${RATE_LIMIT} AS rate_limit,
             i.id AS user_id, i.path, i.root, ARRAY(SELECT policies_of(i.id)) AS policies,
             boundary_document(i.boundary_id) AS boundary,
             coalesce(
               (
                 SELECT json_agg(DISTINCT jsonb_build_object('action', g.action, 'resource', g.resource))
                 FROM grants g WHERE g.user_id = i.id
               ),
               '[]'
             ) AS grants,
             a.password, a.key_policy, a.expires_at
           FROM (
             SELECT client_id, user_id, secret_key_id, secret, old_secret_key_id, old_secret,
               ${KEY_IS_DISABLED} AS disabled, secret_dropped, requests_per_second, bytes_per_second, NULL AS password,
               policy AS key_policy, expires_at
             FROM apps a WHERE client_id = ANY($1)
             UNION ALL SELECT id, id, NULL, NULL, NULL, NULL, false, false, NULL, NULL, NULL, NULL, NULL
             FROM identities WHERE id = ANY($1) AND kind = 'role'
             UNION ALL SELECT user_id, user_id, NULL, NULL, NULL, NULL, ${PASSWORD_IS_LOCKED}, false, NULL, NULL,
               password, NULL, NULL
             FROM login_profiles p WHERE user_id = ANY($1)
           ) AS a JOIN identities i ON i.id = a.user_id JOIN tenants t ON t.id = i.tenant_id`,
    values: [clientIds],
  })
  return new Map(rows.map((row) => [row.client_id, () => callerOf(row, keyring)]))
}

function callerOf(row: AppRow, keyring: Keyring): Caller {
  const unwrap = (keyId: string, wrapped: string): string => {
    try {
      return keyring.unwrap(keyId, wrapped, appSecretPurpose(row.client_id)).toString()
    } catch (cause) {
      throw new AnvilError('Internal', `the secret of app ${row.client_id} cannot be unwrapped`, { cause })
    }
  }
  const secrets = row.secret !== null && row.secret_key_id !== null ? [unwrap(row.secret_key_id, row.secret)] : []
  if (row.old_secret !== null && row.old_secret_key_id !== null)
    secrets.push(unwrap(row.old_secret_key_id, row.old_secret))
  return {
    clientId: row.client_id,
    tenantId: row.tenant_id as TenantId,
    tenant: row.tenant,
    name: row.name,
    secrets,
    grants: row.grants,
    disabled: row.disabled,
    ...(row.secret_dropped ? { secretDropped: true } : {}),
    ...(row.rate_limit === null ? {} : { rateLimit: row.rate_limit }),
    userId: row.user_id,
    path: row.path,
    root: row.root,
    policies: row.policies,
    ...(row.boundary === null ? {} : { boundary: row.boundary }),
    ...(row.key_policy === null ? {} : { keyPolicy: row.key_policy }),
    ...(row.expires_at === null ? {} : { expiresMs: row.expires_at.getTime() }),
    ...(row.password === null ? {} : { passwordMark: markOf(row.password) }),
  }
}

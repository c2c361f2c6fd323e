/** Creates, lists and changes apps for an operator. An app is a user together with its access key. */
import type { ClientBase } from 'pg'
import { inTransaction } from '../postgres/connection.ts'
import type { Keyring } from '../secrets/keyring.ts'
import { AdminError } from '../../shared/admin-error.ts'
import { command } from '../../shared/text/command.ts'
import { grant } from './grants.ts'
import { insertApp, KEY_IS_DISABLED, RATE_LIMIT, wrapAppSecret } from '../directory/apps.ts'
import { FIRST_TENANT } from '../directory/deployment.ts'
import { makeCredentials, makeSecretKey, type Credentials } from '../directory/credentials.ts'

export interface AppSummary {
  /** The id of the access key. */
  clientId: string
  tenant: string
  name: string
  disabled: boolean
  /** How many secret keys of the app are valid. Normally 1. It is 2 during a rotation: the old and the new key. */
  secrets: number
  grants: number
  /** How many requests and bytes per second each node allows this access key, or null for no limit. */
  rateLimit: { requests?: number; bytes?: number } | null
  createdAt: Date
  /** Only an `active` key works. */
  state: 'active' | 'disabled' | 'user-disabled' | 'expired'
}

/** A service account of the root has its expiry in a policy (features/minio-admin/service-accounts.ts). */
const HAS_EXPIRED_BY_POLICY = `EXISTS (
  SELECT FROM inline_policies p, substring(p.document FROM '"aws:CurrentTime": *"([^"]+)"') AS expiry
  WHERE p.identity_id = a.user_id AND p.name = 'minio-expiry'
    AND CASE WHEN pg_input_is_valid(expiry, 'timestamptz') THEN expiry::timestamptz <= now() END)`

/** SQL for the state of the access key with the table alias `a`. */
const KEY_STATE = `CASE WHEN a.expires_at <= now() OR ${HAS_EXPIRED_BY_POLICY} THEN 'expired'
  WHEN (SELECT disabled FROM identities WHERE id = a.user_id) THEN 'user-disabled'
  WHEN ${KEY_IS_DISABLED} THEN 'disabled' ELSE 'active' END`

/**
 * Creates an app: a user with one access key. A new app has no permissions until it gets a grant (grants.ts). With
 * `root`, the app may do everything in its tenant.
 * @throws AdminError if the tenant already has an app of that name
 */
export async function createApp(
  client: ClientBase,
  keyring: Keyring,
  { root = false, ...app }: { tenantId: number; name: string; root?: boolean },
): Promise<Credentials> {
  const credentials = makeCredentials()
  return inTransaction(client, async () => {
    const { rowCount } = await client.query(
      `INSERT INTO identities (id, tenant_id, kind, name, root)
       VALUES (new_identity_id('AIDA'), $1, 'user', $2, $3) ON CONFLICT DO NOTHING`,
      [app.tenantId, app.name, root],
    )
    if (!rowCount) throw new AdminError(`the tenant has an app ${app.name} already`)
    await insertApp(client, keyring, { ...credentials, ...app })
    if (root) await grant(client, credentials.accessKey, { action: '*', resource: '*' })
    return credentials
  })
}

/** Lists the apps of a tenant, or of all tenants if `tenant` is null. They are sorted by tenant and name. */
export async function listApps(client: ClientBase, tenant: string | null): Promise<AppSummary[]> {
  const { rows } = await client.query<AppSummary>(
    `SELECT a.client_id AS "clientId", t.name AS tenant, a.name, ${KEY_IS_DISABLED} AS disabled,
       CASE WHEN a.old_secret IS NULL THEN 1 ELSE 2 END AS secrets,
       (SELECT count(*)::integer FROM grants g WHERE g.user_id = a.user_id) AS grants,
       ${RATE_LIMIT} AS "rateLimit", a.created_at AS "createdAt", ${KEY_STATE} AS state
     FROM apps a JOIN tenants t ON t.id = a.tenant_id WHERE $1::text IS NULL OR t.name = $1 ORDER BY t.name, a.name`,
    [tenant],
  )
  return rows
}

/**
 * Sets how many requests and bytes a second each node allows this access key. An absent field means no limit.
 * @throws AdminError
 */
export async function setRateLimit(
  client: ClientBase,
  clientId: string,
  { requests = null, bytes = null }: { requests?: number | null; bytes?: number | null },
): Promise<void> {
  const { rowCount } = await client.query(
    'UPDATE apps SET requests_per_second = $2, bytes_per_second = $3 WHERE client_id = $1',
    [clientId, requests, bytes],
  )
  if (!rowCount) throw new AdminError(`there is no access key ${clientId}`)
}

/** The command-line options with which an operator selects an app. */
export interface AppReference {
  /** The id of the app's access key, the app's name, or `tenant/name`. */
  app: string
  /** The tenant of the app. Needed if several tenants have an app of this name. */
  tenant?: string | undefined
}

/**
 * Finds the access key that an operator has named, and returns its id.
 * @param anyKey if true, and the user has several access keys, any one of them is returned. Use this for a change that
 * concerns the whole user.
 * @default false
 * @throws AdminError
 */
export async function findApp(
  client: ClientBase,
  { app, tenant }: AppReference,
  { anyKey = false } = {},
): Promise<string> {
  const { rows } = await client.query<{ client_id: string; user_id: string; tenant: string; exact: boolean }>(
    `SELECT a.client_id, a.user_id, t.name AS tenant, a.client_id = $1 AS exact
     FROM apps a JOIN tenants t ON t.id = a.tenant_id
     WHERE (a.client_id = $1 OR a.name = $1 OR t.name || '/' || a.name = $1) AND ($2::text IS NULL OR t.name = $2)
     ORDER BY exact DESC, t.name`,
    [app, tenant],
  )
  const [first, second] = rows
  if (!first) throw new AdminError(`there is no app ${app}${tenant === undefined ? '' : ` in tenant ${tenant}`}`)
  const isOneUser = rows.every(({ user_id }) => user_id === first.user_id)
  // A tenant can choose the id of a key. Such an id must not catch a command that names an app of another tenant.
  const isExact = first.exact && (first.tenant === FIRST_TENANT || rows.every((row) => row.tenant === first.tenant))
  if (second && !isExact && isOneUser && !anyKey)
    throw new AdminError(
      `${app} has several access keys; name one of them: ${rows.map(({ client_id }) => client_id).join(', ')}`,
    )
  if (second && !isExact && !isOneUser)
    throw new AdminError(
      `several tenants have an app ${app}; name one of them with --tenant: ` +
        [...new Set(rows.map((row) => row.tenant))].join(', '),
    )
  return first.client_id
}

/**
 * Gives the app a second secret key. Both keys work until `dropOldSecret` is called.
 * @throws AdminError if the app already has two secret keys
 */
export async function rotateSecret(client: ClientBase, keyring: Keyring, clientId: string): Promise<Credentials> {
  const secretKey = makeSecretKey()
  const { keyId, wrapped } = wrapAppSecret(keyring, clientId, secretKey)
  const { rowCount } = await client.query(
    `UPDATE apps SET old_secret_key_id = secret_key_id, old_secret = secret, secret_key_id = $2, secret = $3
     WHERE client_id = $1 AND old_secret IS NULL`,
    [clientId, keyId, wrapped],
  )
  if (!rowCount)
    throw new AdminError(
      `app ${clientId} has two live secrets already; drop the old one first: ` +
        command`anvil admin app drop-old-secret --app ${clientId}`,
    )
  return { accessKey: clientId, secretKey }
}

/**
 * Ends the rotation that `rotateSecret` began: the app's old secret key stops working.
 * @throws AdminError if the app has only one secret
 */
export async function dropOldSecret(client: ClientBase, clientId: string): Promise<void> {
  const { rowCount } = await client.query(
    'UPDATE apps SET old_secret = NULL, old_secret_key_id = NULL WHERE client_id = $1 AND old_secret IS NOT NULL',
    [clientId],
  )
  if (!rowCount) throw new AdminError(`app ${clientId} has no old secret`)
}

/** Lists the other enabled access keys of the user who owns the key `clientId`. */
export async function otherActiveKeys(client: ClientBase, clientId: string): Promise<string[]> {
  const { rows } = await client.query<{ client_id: string }>(
    `SELECT client_id FROM apps a WHERE user_id = (SELECT user_id FROM apps WHERE client_id = $1)
       AND client_id <> $1 AND ${KEY_STATE} = 'active' ORDER BY client_id`,
    [clientId],
  )
  return rows.map((row) => row.client_id)
}

/**
 * Disables or enables an access key. While the key is disabled, the IAM API cannot activate it, and the password of its
 * user does not work.
 * @throws AdminError
 */
export async function setAppDisabled(client: ClientBase, clientId: string, disabled: boolean): Promise<void> {
  if (!disabled) await requireWouldWork(client, clientId)
  const { rowCount } = await client.query('UPDATE apps SET disabled = $2, locked = $2 WHERE client_id = $1', [
    clientId,
    disabled,
  ])
  if (!rowCount) throw new AdminError(`there is no access key ${clientId}`)
}

/** @throws AdminError if the key would be refused although it is enabled */
async function requireWouldWork(client: ClientBase, clientId: string): Promise<void> {
  const { rows } = await client.query<Pick<AppSummary, 'state' | 'name'>>(
    `SELECT ${KEY_STATE} AS state, i.name FROM apps a JOIN identities i ON i.id = a.user_id WHERE client_id = $1`,
    [clientId],
  )
  const [key] = rows
  if (key?.state === 'expired')
    throw new AdminError(`access key ${clientId} has expired: make a new one, or give it a later expiry first`)
  if (key?.state === 'user-disabled')
    throw new AdminError(
      `the user of access key ${clientId} is disabled: run ${command`mc admin user enable ALIAS ${key.name}`} first`,
    )
}

/** Deletes the user of an access key, with all its keys, grants and policies. Buckets belong to the tenant and stay. */
export async function deleteApp(client: ClientBase, clientId: string): Promise<void> {
  await client.query('DELETE FROM identities WHERE id = (SELECT user_id FROM apps WHERE client_id = $1)', [clientId])
}

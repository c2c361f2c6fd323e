/** Compares the settings for the first users with a deployment that exists already. */
import type { ClientBase } from 'pg'
import type { Logger } from '../../../shared/logger.ts'
import type { Config } from '../../config/contract.ts'
import { inTransaction } from '../../postgres/connection.ts'
import type { Keyring } from '../../secrets/keyring.ts'
import { hashPassword, isPassword } from '../../secrets/passwords.ts'
import { selectCallers, wrapAppSecret } from '../apps.ts'
import { insertAudit } from '../audit-log.ts'
import type { Caller } from '../contract.ts'
import type { Credentials } from '../credentials.ts'
import { DeploymentError, FIRST_TENANT } from '../deployment.ts'
import { writingKeyring } from '../encryption-keys/recorded-keys.ts'

/**
 * Replaces the first key if the settings ask for that. Warns of each setting that the deployment does not match.
 * @throws DeploymentError if the new access key belongs to another user
 */
export async function reconcileFirstKeys(client: ClientBase, config: Config, logger: Logger): Promise<void> {
  const keyring = await writingKeyring(client, config.encryptionKeys)
  const warn = (variable: string, advice: string): void =>
    logger.warn({}, `${variable} differs from the deployment, and has no effect after the first start. ${advice}`)
  const compare = async (prefix: string, id: string | null, secret: string | null): Promise<Caller | undefined> => {
    if (id === null || secret === null) return undefined
    const key = await findKey(client, keyring, id)
    if (key === undefined) warn(`${prefix}_ACCESS_KEY`, '`anvil admin app list` shows the keys that work')
    else if (!key.secrets.includes(secret))
      warn(
        `${prefix}_SECRET_KEY`,
        'The stored secret stays valid; `anvil admin app rotate-secret` and `drop-old-secret` end it',
      )
    return key
  }

  const { bootstrapAccessKey: accessKey, bootstrapSecretKey: secretKey, bootstrapUserPolicy: policy } = config
  if (config.replaceFirstKey && accessKey !== null && secretKey !== null) {
    const isReplaced = await inTransaction(client, () => replaceFirstKey(client, keyring, { accessKey, secretKey }))
    if (isReplaced) logger.info({}, 'the key of the first app is replaced; the old one and its sessions no longer work')
  }
  await compare('ANVIL_BOOTSTRAP', accessKey, secretKey)
  const user = await compare('ANVIL_BOOTSTRAP_USER', config.bootstrapUserAccessKey, config.bootstrapUserSecretKey)
  if (policy !== null && user?.policies?.includes(policy) === false)
    warn('ANVIL_BOOTSTRAP_USER_POLICY', 'Change the policies of the user with IAM or the console')
}

const findKey = async (client: ClientBase, keyring: Keyring, id: string): Promise<Caller | undefined> =>
  (await selectCallers(client, keyring, [id])).get(id)?.()

/** Returns whether the key has changed. It keeps its status and its rate limit, and a deleted key stays deleted. */
async function replaceFirstKey(
  client: ClientBase,
  keyring: Keyring,
  { accessKey, secretKey }: Credentials,
): Promise<boolean> {
  await client.query('SELECT FROM tenants WHERE name = $1 FOR NO KEY UPDATE', [FIRST_TENANT])
  const setting = await noteSetting(client, `${accessKey}\n${secretKey}`)
  if (setting === 'unchanged') return false
  // The first key was made in one transaction with its user, so both have the same time. If that key is deleted, the
  // settings may name another key of the user.
  const {
    rows: [first],
  } = await client.query<{ id: string; userId: string; isRotated: boolean }>(
    `SELECT a.client_id AS id, i.id AS "userId", a.secret_dropped OR a.old_secret IS NOT NULL AS "isRotated"
     FROM apps a JOIN identities i ON i.id = a.user_id JOIN tenants t ON t.id = i.tenant_id
     WHERE t.name = $1 AND i.root AND i.name = 'first' AND (a.created_at = i.created_at OR a.client_id = $2)
     ORDER BY a.created_at LIMIT 1`,
    [FIRST_TENANT, accessKey],
  )
  // Without an earlier setting to compare with, this one may be the secret that an operator has rotated.
  if (first === undefined || (setting === 'new' && first.isRotated)) return false
  const present = await findKey(client, keyring, accessKey)
  if (present !== undefined && present.userId !== first.userId)
    throw new DeploymentError(
      `the access key ${accessKey} (MINIO_ROOT_USER or ANVIL_BOOTSTRAP_ACCESS_KEY) belongs to another user than ` +
        'the first app: choose another one',
    )
  if (first.id === accessKey && present?.secrets.includes(secretKey) === true) return false
  if (first.id !== accessKey) {
    await client.query('DELETE FROM apps WHERE client_id = $1 AND user_id = $2', [accessKey, first.userId])
    await client.query('DELETE FROM key_uses WHERE client_id = $1', [first.id])
  }
  const { keyId, wrapped } = wrapAppSecret(keyring, accessKey, secretKey)
  await client.query(
    `UPDATE apps SET client_id = $2, secret_key_id = $3, secret = $4, old_secret_key_id = NULL, old_secret = NULL,
       secret_dropped = true
     WHERE client_id = $1`,
    [first.id, accessKey, keyId, wrapped],
  )
  // Running nodes must forget the old id too.
  await client.query("SELECT record_change('app', $1)", [first.id])
  await insertAudit(client, {
    tenantId: null,
    actor: 'the start of a node',
    address: '',
    action: 'ANVIL_REPLACE_FIRST_KEY',
    resource: 'user first',
    details: { from: first.id, to: accessKey },
  })
  return true
}

/** Stores a hash of the setting, and tells how it compares with the one before. */
async function noteSetting(client: ClientBase, setting: string): Promise<'new' | 'changed' | 'unchanged'> {
  const { rows } = await client.query<{ hash: string | null }>('SELECT first_key_hash AS hash FROM deployment')
  const { hash } = rows[0]!
  if (hash !== null && (await isPassword(setting, hash))) return 'unchanged'
  await client.query('UPDATE deployment SET first_key_hash = $1', [await hashPassword(setting)])
  return hash === null ? 'new' : 'changed'
}

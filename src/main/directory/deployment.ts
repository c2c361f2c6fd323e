/**
 * Creates and checks the basic records of a deployment in the global database: its id, its encryption keys (rule
 * `encryption-keys`), its regions, and its first "app", which is a root user with one access key.
 */
import type { Client, ClientBase } from 'pg'
import { fromUuid, randomId, type DeploymentId } from '../../shared/ids.ts'
import { checkNewPolicy, PolicyError } from '../access/index.ts'
import { inTransaction } from '../postgres/connection.ts'
import type { Logger } from '../../shared/logger.ts'
import { keyVerifier, verifierMatches, type EncryptionKey } from '../secrets/keyring.ts'
import { makeCredentials, type Credentials } from './credentials.ts'
import { insertApp } from './apps.ts'
import { writingKeyring } from './encryption-keys/recorded-keys.ts'
import { firstAppFile } from './first-app-file.ts'
import { MAX_INLINE_CHARS } from './iam/inline-policies.ts'

/** This node cannot take part in the deployment. The message says why, and what to do. */
export class DeploymentError extends Error {
  override readonly name = 'DeploymentError'
}

export interface DeploymentOptions {
  region: string
  stateDir: string
  encryptionKeys: readonly EncryptionKey[]
  /** The keys that the operator chose for the first user of the deployment. If it is null, they are generated. */
  credentials: Credentials | null
  /** A second user that the operator wants, with its IAM policy. @default none */
  user?: (Credentials & { policy: string }) | null
}

/** Returns the id of the deployment, or null if there is no deployment yet. */
export async function deploymentId(client: ClientBase): Promise<DeploymentId | null> {
  const { rows } = await client.query<{ id: string }>('SELECT id FROM deployment')
  return rows[0] ? fromUuid<DeploymentId>(rows[0].id) : null
}

/**
 * Creates the missing parts of the deployment: its row, this region, the first tenant and the first app (a root user
 * with one access key). Several processes may do this at once, and again at any time.
 * @returns the deployment's id, and the first app's credentials if this call created the app
 * @throws DeploymentError if the deployment has another encryption key
 */
export async function ensureDeployment(
  client: Client,
  options: DeploymentOptions,
  logger: Logger,
): Promise<{ id: DeploymentId; made: Credentials | null }> {
  return inTransaction(client, async () => {
    await client.query(`SELECT pg_advisory_xact_lock(${BEGIN_LOCK})`)
    await client.query('INSERT INTO deployment (id) SELECT $1 WHERE NOT EXISTS (SELECT FROM deployment)', [
      randomId<DeploymentId>(),
    ])
    const id = (await deploymentId(client))!
    await checkKeys(client, id, options.encryptionKeys)
    const region = await client.query('INSERT INTO regions (name) VALUES ($1) ON CONFLICT DO NOTHING', [options.region])
    if (region.rowCount) logger.info({ region: options.region }, 'region registered')
    const made = await createFirstApp(client, options)
    return { id, made }
  })
}

/**
 * Checks that this node has every encryption key that the deployment has recorded. A new deployment records the first
 * key of the list. Later keys are recorded by encryption-keys/node-keys.ts.
 * @throws DeploymentError
 */
export async function checkKeys(client: ClientBase, id: DeploymentId, keys: readonly EncryptionKey[]): Promise<void> {
  const { rows } = await client.query<{ key_id: string; verifier: Buffer }>(
    'SELECT key_id, verifier FROM encryption_keys ORDER BY created_at',
  )
  for (const row of rows) {
    const key = keys.find((one) => one.id === row.key_id)
    if (!key || !verifierMatches(key.key, id, row.verifier)) {
      const have = keys.map((one) => one.id).join(', ')
      throw new DeploymentError(
        `ANVIL_SECRET_ENCRYPTION_KEY lacks key ${row.key_id} of this deployment (it lists ${have}): ` +
          'what that key wraps could not be read. Set the keys that the other nodes have; ' +
          'an old key is needed until `anvil admin secrets rewrap` says otherwise',
      )
    }
  }
  if (rows.length > 0) return
  const current = keys[0]!
  await client.query('INSERT INTO encryption_keys (key_id, verifier) VALUES ($1, $2) ON CONFLICT DO NOTHING', [
    current.id,
    keyVerifier(current.key, id),
  ])
}

/**
 * Gives a regional database that is still free to this deployment and region.
 * @throws DeploymentError if it belongs to another deployment
 */
export async function claimRegionalDatabase(client: Client, id: DeploymentId, region: string): Promise<void> {
  await client.query('UPDATE regional_marker SET deployment_id = $1, region = $2 WHERE deployment_id IS NULL', [
    id,
    region,
  ])
  const { rows } = await client.query<{ owner: string; region: string }>(
    'SELECT deployment_id AS owner, region FROM regional_marker',
  )
  const owner = fromUuid<DeploymentId>(rows[0]!.owner)
  if (owner !== id)
    throw new DeploymentError(
      `REGIONAL_DATABASE_URL: this database belongs to deployment ${owner}, region ${rows[0]!.region}`,
    )
}

export async function isRegionRegistered(client: Client, name: string): Promise<boolean> {
  const { rowCount } = await client.query('SELECT FROM regions WHERE name = $1', [name])
  return rowCount === 1
}

/** Stores the region's S3 endpoint if none is set yet. Other regions redirect clients to this endpoint. */
export async function setDefaultEndpoint(client: Client, region: string, endpoint: string): Promise<void> {
  await client.query("UPDATE regions SET endpoint = $2 WHERE name = $1 AND endpoint = ''", [region, endpoint])
}

/** The name of the tenant that a new deployment starts with. The first user belongs to it. */
export const FIRST_TENANT = 'default'

/** The advisory lock for creating the deployment. It is 'anvilbeg' in ASCII. */
const BEGIN_LOCK = '0x616e76696c626567'

async function createFirstApp(
  client: Client,
  { stateDir, encryptionKeys, credentials, user }: DeploymentOptions,
): Promise<Credentials | null> {
  const apps = await client.query('SELECT FROM apps LIMIT 1')
  if (apps.rowCount) return null
  if (user != null) requirePolicy(user.policy)
  const tenant = await client.query<{ id: number }>(
    'INSERT INTO tenants (name) VALUES ($1) ON CONFLICT (name) DO UPDATE SET name = excluded.name RETURNING id',
    [FIRST_TENANT],
  )
  // Save the generated keys to a file before the commit. Otherwise a crash could leave a first user whose secret key
  // nobody knows.
  const chosen = credentials ?? firstAppFile(stateDir).keep(makeCredentials())
  const keyring = await writingKeyring(client, encryptionKeys)
  await insertApp(client, keyring, { ...chosen, tenantId: tenant.rows[0]!.id, name: 'first' })
  await client.query(`INSERT INTO grants (client_id, action, resource) VALUES ($1, '*', '*')`, [chosen.accessKey])
  await client.query('UPDATE identities SET root = true WHERE id = (SELECT user_id FROM apps WHERE client_id = $1)', [
    chosen.accessKey,
  ])
  if (user != null) {
    if (user.accessKey === chosen.accessKey)
      throw new DeploymentError('ANVIL_BOOTSTRAP_USER_ACCESS_KEY must differ from the access key of the first app')
    await insertApp(client, keyring, { ...user, tenantId: tenant.rows[0]!.id, name: 'app' })
    await client.query(
      `INSERT INTO inline_policies (identity_id, name, document) SELECT user_id, 'bootstrap', $2 FROM apps
       WHERE client_id = $1`,
      [user.accessKey, user.policy],
    )
  }
  return chosen
}

function requirePolicy(document: string): void {
  if (document.replace(/\s/g, '').length > MAX_INLINE_CHARS.user)
    throw new DeploymentError(`ANVIL_BOOTSTRAP_USER_POLICY has more than ${MAX_INLINE_CHARS.user} characters`)
  try {
    checkNewPolicy(document, 'identity')
  } catch (error) {
    throw error instanceof PolicyError
      ? new DeploymentError(`ANVIL_BOOTSTRAP_USER_POLICY must be an IAM policy: ${error.message}`)
      : error
  }
}

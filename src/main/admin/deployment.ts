/** The checks that run before every command that uses the global database. */
import type { Client, ClientConfig } from 'pg'
import { AdminError } from '../../shared/admin-error.ts'
import { checkKeys, deploymentId } from '../directory/deployment.ts'
import { writingKeyring } from '../directory/encryption-keys/recorded-keys.ts'
import { MIGRATIONS, schemaState } from '../postgres/migrate.ts'
import type { EncryptionKey, Keyring } from '../secrets/keyring.ts'

const NO_DEPLOYMENT = 'the global database holds no deployment yet: start its first node with `anvil --init-cluster`'

/** Checks the schema of the global database. @throws AdminError if it is empty or lacks migrations */
export async function requireCurrentSchema(global: ClientConfig): Promise<void> {
  const { empty, pending } = await schemaState(global, MIGRATIONS.global)
  if (empty) throw new AdminError(NO_DEPLOYMENT)
  if (pending.length > 0)
    throw new AdminError(`the global database lacks ${pending.join(', ')}: run \`anvil admin migrate\``)
}

/**
 * Checks that the global database holds a deployment (an installation of Anvil), and that `keys` are the encryption
 * keys of that deployment.
 * @returns the keyring for the command
 * @throws AdminError if there is no deployment, DeploymentError if it has other encryption keys
 */
export async function requireDeployment(client: Client, keys: readonly EncryptionKey[]): Promise<Keyring> {
  const id = await deploymentId(client)
  if (id === null) throw new AdminError(NO_DEPLOYMENT)
  await checkKeys(client, id, keys)
  return writingKeyring(client, keys)
}

/** The encryption keys that the deployment has recorded, and which of them a process writes with. */
import type { ClientBase } from 'pg'
import { keyringWrappingWith, KeyringError, type EncryptionKey, type Keyring } from '../../secrets/keyring.ts'

export interface RecordedKeys {
  /** Stored secrets may be wrapped with these keys, so every node must have them. */
  needed: string[]
  /** Nobody writes with these keys again. They are also in `needed` until everything is rewrapped. */
  retired: string[]
}

export async function recordedKeys(client: ClientBase): Promise<RecordedKeys> {
  const { rows } = await client.query<RecordedKeys>(
    `SELECT ARRAY(SELECT key_id FROM encryption_keys ORDER BY created_at) AS needed,
       ARRAY(SELECT key_id FROM retired_keys ORDER BY retired_at) AS retired`,
  )
  return rows[0]!
}

/** A process writes with the first key of its setting that is recorded and not retired. */
export const writingKeyId = (keyIds: readonly string[], { needed, retired }: RecordedKeys): string | undefined =>
  keyIds.find((id) => needed.includes(id) && !retired.includes(id))

/** The keyring for a short task, such as a command. @throws KeyringError if it has no key to write with */
export async function writingKeyring(client: ClientBase, keys: readonly EncryptionKey[]): Promise<Keyring> {
  const keyIds = keys.map(({ id }) => id)
  const id = writingKeyId(keyIds, await recordedKeys(client))
  if (id === undefined) throw new KeyringError('ANVIL_SECRET_ENCRYPTION_KEY lacks the current key of this deployment')
  return keyringWrappingWith(keys, id)
}

/** The two steps that end an old encryption key: nobody writes with it again, and later nobody needs it. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientBase } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import {
  listedProcesses,
  namesOf,
  noteLeases,
  readLeases,
  recordNewKey,
  runningNodes,
  underKeysLock,
  type LeaseHolder,
  type NodeKeys,
} from '../../directory/encryption-keys/node-keys.ts'
import { recordedKeys, writingKeyId } from '../../directory/encryption-keys/recorded-keys.ts'
import type { EncryptionKey } from '../../secrets/keyring.ts'
import { GLOBAL_PLACES } from './places.ts'
import { countRows } from './rows.ts'

/** How long nodes get to change to a key that was just recorded, and to end their commits with the old one. */
const SWITCH_WAIT_MS = 30_000
const POLL_MS = 250

export interface Retirement {
  /** A connection to the global database. */
  client: ClientBase
  region: string
  /** The nodes in the first database of the region. */
  nodes: { leaseHolders(): Promise<LeaseHolder[]> }
  keys: readonly EncryptionKey[]
  /** @default SWITCH_WAIT_MS */
  switchWaitMs?: number
}

/**
 * Retires all recorded keys but the first of `keys`, as soon as every running node writes only with that one.
 * @returns the ids of all retired keys, also those of earlier changes: a restored database may name them again
 * @throws AdminError if a node does not write with the key
 */
export async function retireOtherKeys(retirement: Retirement): Promise<string[]> {
  const { client, region, nodes, keys, switchWaitMs = SWITCH_WAIT_MS } = retirement
  const key = keys[0]!
  for (const deadlineMs = Date.now() + switchWaitMs; ; await sleep(POLL_MS)) {
    const leases = await readLeases(region, await listedProcesses(client, region), nodes)
    // What the leases say is committed even if the key must wait, because other regions depend on it.
    const waiting = await underKeysLock(client, 'exclusive', async () => {
      await noteLeases(client, leases)
      return recordNewKey(client, key)
    })
    if (waiting !== '') throw new AdminError(`${waiting}. Give all nodes the key first`)
    const late = await underKeysLock(client, 'exclusive', () => retireUnlessUsed(client, keys))
    if (late.length === 0) return (await recordedKeys(client)).retired
    if (Date.now() >= deadlineMs)
      throw new AdminError(
        `an old key may still be in use: ${namesOf(late, () => 'has not ended its writes with it')}. ` +
          'Upgrade, start or remove such a node, and run this command again',
      )
  }
}

/** Returns the nodes that have not finished their change to the first key. If there are none, retires the others. */
async function retireUnlessUsed(client: ClientBase, keys: readonly EncryptionKey[]): Promise<NodeKeys[]> {
  const { id } = keys[0]!
  const recorded = await recordedKeys(client)
  if (recorded.retired.includes(id))
    throw new AdminError(
      `the first key of ANVIL_SECRET_ENCRYPTION_KEY (${id}) was replaced, and is not used again: put the new key first`,
    )
  const others = recorded.needed.filter((other) => other !== id)
  if (others.length === 0) return []
  const lacked = others.find((other) => !keys.some((key) => key.id === other))
  if (lacked !== undefined) throw new AdminError(`ANVIL_SECRET_ENCRYPTION_KEY lacks the newer key ${lacked}`)
  const nodes = await runningNodes(client)
  const choiceOf = ({ keyIds }: NodeKeys): string | undefined => writingKeyId(keyIds ?? [], recorded)
  const differing = nodes.filter((node) => node.keyIds !== null && choiceOf(node) !== id)
  if (differing.length > 0)
    throw new AdminError(
      `this command would wrap with key ${id}, but ${namesOf(differing, (node) => `writes with key ${choiceOf(node)}`)}. ` +
        'Put the new key first in ANVIL_SECRET_ENCRYPTION_KEY, for every node and for this command',
    )
  const late = nodes.filter(({ usedKeyIds }) => usedKeyIds?.join() !== id)
  if (late.length === 0)
    await client.query('INSERT INTO retired_keys (key_id) SELECT unnest($1::text[]) ON CONFLICT DO NOTHING', [others])
  return late
}

/**
 * Notes that the databases of this region no longer need these retired keys. Removes each from the recorded keys once
 * that holds for every region with buckets.
 * @returns the regions that are not done, or null if the global database names one of the keys again
 */
export function dropUnneededKeys(
  client: ClientBase,
  region: string,
  keyIds: readonly string[],
): Promise<string[] | null> {
  return underKeysLock(client, 'exclusive', async () => {
    // Whoever writes a secret into the global database locks the row of its key. So the count misses no write.
    const { rows: locked } = await client.query<{ id: string }>(
      'SELECT key_id AS id FROM encryption_keys WHERE key_id = ANY ($1) ORDER BY key_id FOR UPDATE',
      [keyIds],
    )
    if ((await countRows(client, GLOBAL_PLACES, keyIds)) > 0) return null
    const { rows } = await client.query<{ id: string; left: string[] }>(
      `UPDATE retired_keys SET done_regions = array_remove(done_regions, $2::text) || $2::text WHERE key_id = ANY ($1)
       RETURNING key_id AS id,
         ARRAY(SELECT DISTINCT region FROM buckets WHERE region <> ALL (new.done_regions) ORDER BY 1) AS left`,
      [locked.map(({ id }) => id), region],
    )
    // A node of an earlier version can record a dropped key again. Then every region must be searched again.
    await client.query(
      `WITH dropped AS (DELETE FROM encryption_keys WHERE key_id = ANY ($1))
       UPDATE retired_keys SET done_regions = '{}' WHERE key_id = ANY ($1)`,
      [rows.filter(({ left }) => left.length === 0).map(({ id }) => id)],
    )
    return [...new Set(rows.flatMap(({ left }) => left))]
  })
}

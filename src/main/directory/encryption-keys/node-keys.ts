/**
 * Which encryption keys the running nodes of all regions have. A new key is recorded only when all of them have it
 * (rule `encryption-keys`).
 *
 * A node takes its lease, and then checks and reports its keys under the lock that recording takes, too. So either the
 * node finds a new key and does not start, or the recorder finds the node.
 */
import type { ClientBase } from 'pg'
import { inTransaction } from '../../postgres/connection.ts'
import { keyVerifier, type EncryptionKey } from '../../secrets/keyring.ts'
import { deploymentId } from '../deployment.ts'
import { recordedKeys } from './recorded-keys.ts'

/** A process that has taken the lease of a node, and has not released it. */
export interface LeaseHolder {
  processId: string
  nodeId: string
  addrs: readonly string[]
  isRunning: boolean
}

export interface Leases {
  region: string
  holders: readonly LeaseHolder[]
  /** The processes that have a row in `node_keys`, but have ended. */
  ended: readonly string[]
}

/** A running node. Its lists are null if it has not reported them. */
export interface NodeKeys {
  name: string
  keyIds: string[] | null
  usedKeyIds: string[] | null
}

/** The advisory lock for `node_keys` and for changes of the recorded keys. It is 'anvilkey' in ASCII. */
const KEYS_LOCK = '0x616e76696c6b6579'
/** A process that is paused while it has the lock must not keep all nodes from starting. */
const IDLE_LOCK_MS = 10_000
const MAX_NAMED = 5

/** Runs `work` in a transaction. The shared lock is enough for a node that only reports its own keys. */
export const underKeysLock = <T>(
  client: ClientBase,
  mode: 'exclusive' | 'shared',
  work: () => Promise<T>,
): Promise<T> =>
  inTransaction(client, async () => {
    await client.query(
      `SET LOCAL idle_in_transaction_session_timeout = ${IDLE_LOCK_MS};
       SELECT pg_advisory_xact_lock${mode === 'shared' ? '_shared' : ''}(${KEYS_LOCK})`,
    )
    return work()
  })

/** The processes of a region that have a row. */
export async function listedProcesses(client: ClientBase, region: string): Promise<string[]> {
  const { rows } = await client.query<{ id: string }>('SELECT process_id AS id FROM node_keys WHERE region = $1', [
    region,
  ])
  return rows.map(({ id }) => id)
}

/**
 * Reads the leases of a region, without a lock in the global database.
 * @param listed from `listedProcesses`. It must be read first, or a node that starts in between would seem to have ended
 */
export async function readLeases(
  region: string,
  listed: readonly string[],
  nodes: { leaseHolders(): Promise<LeaseHolder[]> },
): Promise<Leases> {
  const holders = await nodes.leaseHolders()
  const holding = new Set(holders.map(({ processId }) => processId))
  return { region, holders, ended: listed.filter((id) => !holding.has(id)) }
}

/** Removes the rows of processes that have ended, and adds those of nodes that have not reported. Needs the lock. */
export async function noteLeases(client: ClientBase, { region, holders, ended }: Leases): Promise<void> {
  const rows = holders.map(({ addrs, ...holder }) => ({ ...holder, host: addrs[0]?.split('/')[2] ?? '' }))
  await client.query(
    `WITH holder AS (
       SELECT * FROM json_to_recordset($2) AS h ("processId" text, "nodeId" text, host text, "isRunning" boolean)
     ), ended AS (
       DELETE FROM node_keys WHERE process_id = ANY ($3)
     ), changed AS (
       UPDATE node_keys SET is_running = "isRunning" FROM holder
       WHERE process_id = "processId" AND is_running <> "isRunning"
     ), added AS (
       INSERT INTO node_keys (process_id, region, node_id, host, is_running)
       SELECT "processId", $1, "nodeId", host, "isRunning" FROM holder ON CONFLICT DO NOTHING
     )
     INSERT INTO node_key_regions (region) VALUES ($1) ON CONFLICT DO NOTHING`,
    [region, JSON.stringify(rows), ended],
  )
}

/** Writes the keys of a node into its row. Returns false if it has none. Needs the lock. */
export async function reportKeys(
  client: ClientBase,
  processId: string,
  keyIds: readonly string[],
  usedKeyIds: readonly string[],
): Promise<boolean> {
  const { rowCount } = await client.query(
    'UPDATE node_keys SET is_running = true, key_ids = $2, used_key_ids = $3 WHERE process_id = $1',
    [processId, keyIds, usedKeyIds],
  )
  return rowCount === 1
}

export async function withdrawKeys(client: ClientBase, processId: string): Promise<void> {
  await client.query('DELETE FROM node_keys WHERE process_id = $1', [processId])
}

/**
 * Lists the running nodes of all regions. A region that has never reported stands for its nodes, unless it has no
 * endpoint: the first node of a region sets that.
 */
export async function runningNodes(client: ClientBase): Promise<NodeKeys[]> {
  const { rows } = await client.query<NodeKeys>(
    `SELECT format('node %s (%s) of region %s', node_id, host, region) AS name, key_ids AS "keyIds",
       used_key_ids AS "usedKeyIds"
     FROM node_keys WHERE is_running
     UNION ALL
     SELECT 'region ' || name, NULL, NULL FROM regions
     WHERE endpoint <> '' AND name NOT IN (SELECT region FROM node_key_regions)
     ORDER BY name`,
  )
  return rows
}

/**
 * Records a key that is new to the deployment, if every running node has it. Call `noteLeases` first, under the same
 * exclusive lock.
 * @returns why the key must wait, or '' if it need not
 */
export async function recordNewKey(client: ClientBase, { id, key }: EncryptionKey): Promise<string> {
  const { needed, retired } = await recordedKeys(client)
  if (needed.includes(id) || retired.includes(id)) return ''
  const lacking = (await runningNodes(client)).filter(({ keyIds }) => keyIds?.includes(id) !== true)
  if (lacking.length > 0) return `the new encryption key ${id} is not used yet: ${namesOf(lacking, () => 'lacks it')}`
  await client.query('INSERT INTO encryption_keys (key_id, verifier) VALUES ($1, $2)', [
    id,
    keyVerifier(key, (await deploymentId(client))!),
  ])
  // After a change of this kind, every node looks at its databases and its keys again.
  await client.query("SELECT record_change('database', '')")
  return ''
}

/** Names the first few nodes, each with what is wrong with it. */
export function namesOf(nodes: readonly NodeKeys[], fault: (node: NodeKeys) => string): string {
  const named = nodes
    .slice(0, MAX_NAMED)
    .map((node) => `${node.name} ${node.keyIds === null ? 'has not reported its keys' : fault(node)}`)
  return [...named, ...(nodes.length > MAX_NAMED ? [`and ${nodes.length - MAX_NAMED} more`] : [])].join('; ')
}

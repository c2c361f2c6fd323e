/**
 * Wraps all stored secrets of the global database and of one region with the current key, so that the old keys can be
 * dropped (rule `encryption-keys`). It keeps no position: a new run skips the rows that are done.
 *
 * Once the old keys are retired, no new row names one. But such a row can still move: by a rename, into the versions,
 * or with its bucket into another database. So passes repeat until a count finds none, and no bucket has moved.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientBase, ClientConfig } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import { formatCount } from '../../../shared/amounts.ts'
import { databaseOf, fromUuid, type DeploymentId } from '../../../shared/ids.ts'
import { deploymentId } from '../../directory/deployment.ts'
import { recordedKeys } from '../../directory/encryption-keys/recorded-keys.ts'
import { pastHorizon } from '../../metadata/storage/horizon.ts'
import { withClient } from '../../postgres/connection.ts'
import { createKeyring } from '../../secrets/keyring.ts'
import { furtherConnections } from '../connections.ts'
import { GLOBAL_PLACES, REGIONAL_PLACES, type Row } from './places.ts'
import { dropUnneededKeys, retireOtherKeys, type Retirement } from './retire.ts'
import { countRows, rewrapRows, type RowsRewrap } from './rows.ts'

/** After this many passes in a row without progress, the command gives up. */
const MAX_IDLE_PASSES = 10
const IDLE_PAUSE_MS = 1000
const HORIZON_WAIT_MS = 60_000
const MAX_NAMED_ROWS = 10

export interface RewrapProgress {
  step: 'waiting for the nodes' | 'counting' | 'rewrapping'
  /** The rows that this run has rewrapped. */
  done: number
  /** `done`, plus the rows that were left at the last count. */
  total: number
}

export interface RewrapOptions extends Retirement {
  /** The first database of the region. */
  regional: ClientConfig
  /** It is updated while the work goes on. */
  progress: RewrapProgress
  /** Called when old keys are retired, before the long work begins. */
  onRetired(): Promise<void>
}

export interface Rewrapped {
  /** The keys of the setting that nothing needs any more. */
  droppable: string[]
  /** The regions in which the command must still run. */
  regionsLeft: string[]
}

/** @throws AdminError if something is left that names an old key. What was rewrapped until then stays so */
export async function rewrapSecrets(options: RewrapOptions): Promise<Rewrapped> {
  const { client, keys } = options
  await requireOwnDatabase(options, 0, options.regional)
  const oldKeyIds = await retireOtherKeys(options)
  if (oldKeyIds.length === 0) return { droppable: [], regionsLeft: [] }
  await options.onRetired()
  for (const [number, connection] of await databasesOf(options)) {
    await requireOwnDatabase(options, number, connection)
    await withClient(connection, untilOlderCommitsEnd)
  }
  const regionsLeft = await rewrapAll(options, oldKeyIds)
  const { needed } = await recordedKeys(client)
  return {
    droppable: keys.map(({ id }) => id).filter((id) => oldKeyIds.includes(id) && !needed.includes(id)),
    regionsLeft,
  }
}

/** Returns the regions that are not done. */
async function rewrapAll(options: RewrapOptions, oldKeyIds: readonly string[]): Promise<string[]> {
  const { client, region, progress } = options
  for (let idlePasses = 0; ;) {
    progress.step = 'counting'
    const before = await movesOf(options)
    const left = await countAll(options, oldKeyIds)
    const after = await movesOf(options)
    if (left === 0 && after.moving.length > 0)
      throw new AdminError(
        `bucket ${await bucketName(client, after.moving[0]!)} is being moved to another database: ` +
          'run this command again when the move has ended',
      )
    if (left === 0 && before.mark === after.mark) {
      const regionsLeft = await dropUnneededKeys(client, region, oldKeyIds)
      if (regionsLeft !== null) return regionsLeft
    }
    const doneBefore = progress.done
    Object.assign(progress, { step: 'rewrapping', total: doneBefore + left })
    await onePass(options, oldKeyIds)
    idlePasses = progress.done > doneBefore ? 0 : idlePasses + 1
    if (idlePasses === MAX_IDLE_PASSES)
      throw new AdminError(`others keep ${formatCount(left, 'row')} with an old key locked: run this command again`)
    if (idlePasses > 0) await sleep(IDLE_PAUSE_MS)
  }
}

async function countAll(options: RewrapOptions, oldKeyIds: readonly string[]): Promise<number> {
  let count = await countRows(options.client, GLOBAL_PLACES, oldKeyIds)
  for (const connection of (await databasesOf(options)).values())
    count += await withClient(connection, (regional) => countRows(regional, REGIONAL_PLACES, oldKeyIds))
  return count
}

/** @throws AdminError at its end, if some secrets could not be unwrapped */
async function onePass(options: RewrapOptions, oldKeyIds: readonly string[]): Promise<void> {
  const { client, keys, progress } = options
  const named: { table: string; name: Row; reason: string }[] = []
  let damaged = 0
  const work: RowsRewrap = {
    keyring: createKeyring(keys),
    oldKeyIds,
    onRewrapped: (rows) => void (progress.done += rows),
    onDamaged(table, name, { message: reason }) {
      if (++damaged <= MAX_NAMED_ROWS) named.push({ table, name, reason })
    },
  }
  for (const place of GLOBAL_PLACES) await rewrapRows(client, place, work)
  for (const connection of (await databasesOf(options)).values()) {
    await withClient(connection, async (regional) => {
      for (const place of REGIONAL_PLACES) await rewrapRows(regional, place, work)
    })
  }
  if (damaged === 0) return
  const lines = [`the old key stays, because the secrets of ${formatCount(damaged, 'row')} cannot be unwrapped:`]
  for (const { table, name, reason } of named) {
    const { bucket_id: id, ...rest } = name
    const bucket = typeof id === 'number' ? { bucket: await bucketName(client, id) } : {}
    lines.push(`  ${table} ${JSON.stringify({ ...bucket, ...rest })}: ${reason}`)
  }
  throw new AdminError(lines.join('\n'))
}

/** The list is read each time, because an operator may add a database meanwhile. */
const databasesOf = async ({ client, keys, region, regional }: RewrapOptions): Promise<Map<number, ClientConfig>> =>
  new Map([[0, regional], ...(await furtherConnections(client, createKeyring(keys), region))])

/**
 * Finds the buckets that are being moved. `mark` changes with each move, because the database that a bucket has left
 * keeps a row for it.
 */
async function movesOf(options: RewrapOptions): Promise<{ moving: number[]; mark: string }> {
  const all: { database: number; id: string; revision: string; isMoving: boolean }[] = []
  for (const [database, connection] of await databasesOf(options)) {
    const { rows } = await withClient(connection, (regional) =>
      regional.query<Omit<(typeof all)[number], 'database'>>(
        `SELECT bucket_id AS id, xmin::text AS revision, move_id IS NOT NULL AS "isMoving" FROM bucket_state
         WHERE moved_to IS NOT NULL OR move_id IS NOT NULL ORDER BY bucket_id`,
      ),
    )
    for (const row of rows) all.push({ database, ...row })
  }
  return { moving: all.filter(({ isMoving }) => isMoving).map(({ id }) => Number(id)), mark: JSON.stringify(all) }
}

/** With a wrong database, the command would find nothing to do, and drop a key that the right one needs. */
async function requireOwnDatabase(
  { client, region }: RewrapOptions,
  number: number,
  connection: ClientConfig,
): Promise<void> {
  const { rows } = await withClient(connection, (regional) =>
    regional.query<{ deployment: string; region: string; group: string }>(
      `SELECT deployment_id AS deployment, region, (SELECT last_value FROM placement_group_id) AS group
       FROM regional_marker WHERE deployment_id IS NOT NULL`,
    ),
  )
  const [marker] = rows
  if (
    marker?.region !== region ||
    fromUuid<DeploymentId>(marker.deployment) !== (await deploymentId(client)) ||
    databaseOf(Number(marker.group)) !== number
  )
    throw new AdminError(
      `${number === 0 ? 'REGIONAL_DATABASE_URL' : `database ${number}`} is not the database that the nodes of ` +
        `region ${region} use: run this command with the settings of a node`,
    )
}

/** A node may have given up on a commit, or may have been killed, while Postgres still works on it. */
async function untilOlderCommitsEnd(regional: ClientBase): Promise<void> {
  const query = async <Values extends unknown[]>(text: string, values: unknown[] = []): Promise<Values[]> =>
    (await regional.query<Values>({ text, values, rowMode: 'array' })).rows
  if (!(await pastHorizon({ query }, HORIZON_WAIT_MS)))
    throw new AdminError('a transaction in the regional database does not end: run this command again when it has')
}

async function bucketName(client: ClientBase, id: number): Promise<string> {
  const { rows } = await client.query<{ name: string }>('SELECT name FROM buckets WHERE id = $1', [id])
  return rows[0]?.name ?? `number ${id}`
}

/**
 * Keeps a node out of databases that do not hold its deployment (rule `own-deployment`). The expectation is part of the
 * settings of a connection, so it reaches every thread and every pool. client.ts checks it before anybody can use a new
 * connection. If the check fails, the database counts as away.
 */
import pg from 'pg'
import type { DeploymentId } from '../../shared/ids.ts'

/** The database is empty, or belongs to another deployment. An import may still fill it. */
export class NotOwnDatabaseError extends Error {
  override readonly name = 'NotOwnDatabaseError'
}

export type Expectation = { database: 'global' | 'regional' } & (
  | {
      deploymentId: DeploymentId
      /** How many migrations it must have. The import of an older export applies the last ones after its commit. */
      migrations: number
    }
  | {
      /** A starting node accepts any deployment here. It compares the deployment with its settings and drives later. */
      deploymentId: null
      /** What the operator should do about an empty database. */
      advice: string
    }
)

export interface ExpectingConfig extends pg.ClientConfig {
  expects?: Expectation | undefined
}

const DEPLOYMENT = { global: 'SELECT id FROM deployment', regional: 'SELECT deployment_id FROM regional_marker' }
const UNDEFINED_TABLE = '42P01'
const UNDEFINED_DATABASE = '3D000'

/** @throws NotOwnDatabaseError */
export async function requireExpected(client: pg.Client, { expects, ...config }: ExpectingConfig): Promise<void> {
  if (expects === undefined) return
  const { database } = expects
  const firstRow = async <Row extends object>(text: string): Promise<Row> =>
    (await client.query<Row>({ text, query_timeout: config.connectionTimeoutMillis } as pg.QueryConfig)).rows[0]!
  const found = await firstRow<{ id: string | null; migrations: number }>(
    `SELECT replace((${DEPLOYMENT[database]})::text, '-', '') AS id,
       (SELECT count(*)::int4 FROM anvil_migrations WHERE set = '${database}') AS migrations`,
  ).catch((error: unknown) => {
    if (error instanceof pg.DatabaseError && error.code === UNDEFINED_TABLE) return { id: null, migrations: 0 }
    throw error
  })
  if (expects.deploymentId === null) {
    if (found.id !== null) return
    // Without a schema that the role may use, any database looks empty. The next step of the start names that mistake.
    if ((await firstRow<{ name: string | null }>('SELECT current_schema()::text AS name')).name === null) return
    throw new NotOwnDatabaseError(`the ${database} database is empty, but ${expects.advice}`)
  }
  if (found.id !== expects.deploymentId) {
    const instead =
      found.id === null ? 'It is empty: load an export with `anvil admin metadata import`' : `It holds ${found.id}`
    throw new NotOwnDatabaseError(
      `the ${database} database does not hold this node's deployment ${expects.deploymentId}. ${instead}`,
    )
  }
  if (found.migrations < expects.migrations)
    throw new NotOwnDatabaseError(
      `the ${database} database lacks migrations: unless an import is running, run \`anvil admin migrate\``,
    )
}

/** For a node that has used a database, a missing one is no mistake in its URL: somebody is replacing the database. */
export function explainMissingDatabase(error: unknown, { expects }: ExpectingConfig): unknown {
  const isMissing = error instanceof pg.DatabaseError && error.code === UNDEFINED_DATABASE
  return isMissing && expects?.deploymentId != null ? new NotOwnDatabaseError(error.message, { cause: error }) : error
}

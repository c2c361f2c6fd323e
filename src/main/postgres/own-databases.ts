/** Builds the settings of connections that expect a deployment (expected-deployment.ts). */
import type { ClientConfig } from 'pg'
import type { DeploymentId } from '../../shared/ids.ts'
import type { Expectation, ExpectingConfig } from './expected-deployment.ts'
import { migrationNames, MIGRATIONS } from './migrate.ts'

interface Databases {
  global: ExpectingConfig
  regional: ExpectingConfig
  isEmbedded: boolean
}

/** Connections with the returned settings use the database only while it holds this deployment. */
export const ofDeployment = (
  config: ClientConfig,
  database: Expectation['database'],
  deploymentId: DeploymentId,
): ExpectingConfig => ({
  ...config,
  expects: { database, deploymentId, migrations: migrationNames(MIGRATIONS[database]).length },
})

/**
 * For a starting node: connections with the returned settings take an empty database for one that is away.
 * @param folders those of the node that belong to a deployment. Without any, the node may begin a new one
 */
export function unlessEmpty<T extends Databases>(databases: T, folders: readonly string[]): T {
  if (folders.length === 0) return databases
  const bringBack = !databases.isEmbedded
    ? 'Correct the URL, or load an export with `anvil admin metadata import`: the node then goes on'
    : 'Stop the node, and run `anvil admin metadata import` or `anvil admin metadata restore`'
  const advice =
    `this node belongs to a deployment. ${bringBack}. ` +
    `To begin with nothing instead, stop the node and empty ${folders.join(', ')}`
  const expecting = (database: Expectation['database']): ExpectingConfig => ({
    ...databases[database],
    expects: { database, deploymentId: null, advice },
  })
  return { ...databases, global: expecting('global'), regional: expecting('regional') }
}

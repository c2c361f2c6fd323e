/**
 * Prepares both databases for a node: connects, migrates, and checks that they belong to its deployment and know its
 * region.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientConfig } from 'pg'
import type { DeploymentId } from '../../shared/ids.ts'
import type { Config } from '../config/contract.ts'
import { describe, isUnavailable, withClient } from '../postgres/connection.ts'
import type { Logger } from '../../shared/logger.ts'
import { command } from '../../shared/text/command.ts'
import { migrate, MIGRATIONS, SchemaError, schemaState } from '../postgres/migrate.ts'
import { ofDeployment, unlessEmpty } from '../postgres/own-databases.ts'
import { checkDatabase } from '../postgres/requirements.ts'
import { whileAway } from '../postgres/while-away.ts'
import type { Credentials } from './credentials.ts'
import {
  ensureDeployment,
  checkKeys,
  claimRegionalDatabase,
  DeploymentError,
  deploymentId,
  isRegionRegistered,
  setDefaultEndpoint,
} from './deployment.ts'
import { firstAppFile } from './first-app-file.ts'
import { reconcileFirstKeys } from './iam/first-keys.ts'
import { rememberExternalDatabases } from './external-databases.ts'

export interface Servers {
  global: ClientConfig
  regional: ClientConfig
  /** Whether the databases are in the embedded Postgres of this node, or of another one. */
  isEmbedded: boolean
}

/** Connections with these settings use a database only while it holds the deployment (rule `own-deployment`). */
export interface PreparedDatabases extends Servers {
  deploymentId: DeploymentId
  /**
   * The keys of the deployment's first user, or null if this node does not have them. `created` is true if this start
   * of the node has created that user. The keys are then printed for the operator.
   */
  firstApp: (Credentials & { created: boolean; file: string | null }) | null
}

export interface PrepareOptions {
  /** Whether the node was started with `--init-cluster`. */
  initCluster: boolean
  /** The node's folders that belong to a deployment. If there is one, the node leaves empty databases alone. */
  ownedFolders?: readonly string[]
  logger: Logger
  /** Aborts the wait for a database or a deployment. */
  signal?: AbortSignal
}

const RETRY_MS = 1000
const LOG_EVERY_MS = 30_000

/**
 * Waits for databases that cannot be reached yet. With `initCluster` it creates what is missing; without, it waits for a
 * deployment.
 * @throws AdminError, SchemaError, DeploymentError: the message is for the operator
 */
export async function prepareDatabases(
  config: Config,
  found: Servers,
  options: PrepareOptions,
): Promise<PreparedDatabases> {
  const { logger, signal } = options
  const servers = unlessEmpty(found, options.ownedFolders ?? [])
  const begun = options.initCluster ? await begin(config, servers, options) : await join(config, servers, options)
  await whenReachable(servers.global, logger, signal, () =>
    withClient(servers.global, (client) => reconcileFirstKeys(client, config, logger)),
  )
  await whenReachable(servers.regional, logger, signal, () =>
    withClient(servers.regional, (client) => claimRegionalDatabase(client, begun.deploymentId, config.region)),
  )
  if (!servers.isEmbedded) rememberExternalDatabases(config.stateDir, servers)
  const global = ofDeployment(servers.global, 'global', begun.deploymentId)
  const regional = ofDeployment(servers.regional, 'regional', begun.deploymentId)
  return { global, regional, isEmbedded: servers.isEmbedded, ...begun }
}

type Begun = Pick<PreparedDatabases, 'deploymentId' | 'firstApp'>

async function begin(config: Config, servers: Servers, { logger, signal }: PrepareOptions): Promise<Begun> {
  const { global, regional } = servers
  await whenReachable(global, logger, signal, () => migrate(global, MIGRATIONS.global, logger))
  await whenReachable(regional, logger, signal, () => migrate(regional, MIGRATIONS.regional, logger))
  await checkServers(servers, logger, signal)
  const { bootstrapAccessKey: accessKey, bootstrapSecretKey: secretKey } = config
  const credentials = accessKey !== null && secretKey !== null ? { accessKey, secretKey } : null
  const { id, made } = await whenReachable(global, logger, signal, () =>
    withClient(global, async (client) => {
      const begun = await ensureDeployment(client, { ...config, credentials, user: firstUser(config) }, logger)
      await setDefaultEndpoint(client, config.region, s3Endpoint(config))
      return begun
    }),
  )
  return {
    deploymentId: id,
    firstApp: made
      ? { ...made, created: true, file: credentials ? null : firstAppFile(config.stateDir).path }
      : storedFirstApp(config),
  }
}

async function join(config: Config, servers: Servers, { logger, signal }: PrepareOptions): Promise<Begun> {
  const { global, regional, isEmbedded } = servers
  const id = await waitForDeployment(config, servers, logger, signal)
  await whenReachable(global, logger, signal, () =>
    withClient(global, async (client) => {
      await checkKeys(client, id, config.encryptionKeys)
      if (await isRegionRegistered(client, config.region))
        return setDefaultEndpoint(client, config.region, s3Endpoint(config))
      throw new DeploymentError(
        `region ${config.region} (REGION) is not registered: ` +
          `run ${command`anvil admin regions create --name ${config.region}`}, or correct REGION`,
      )
    }),
  )
  await whenReachable(regional, logger, signal, async () => {
    const state = await schemaState(regional, MIGRATIONS.regional)
    // An empty or embedded database is migrated here. An external database that is in use is migrated by the operator.
    if (state.empty || isEmbedded) await migrate(regional, MIGRATIONS.regional, logger)
    else requireMigrated('regional', regional, state.pending)
  })
  await checkServers(servers, logger, signal)
  return { deploymentId: id, firstApp: storedFirstApp(config) }
}

async function checkServers(servers: Servers, logger: Logger, signal?: AbortSignal): Promise<void> {
  if (servers.isEmbedded) return
  for (const kind of ['global', 'regional'] as const)
    await whenReachable(servers[kind], logger, signal, () => checkDatabase(servers[kind], kind, logger))
}

async function waitForDeployment(
  config: Config,
  { global, isEmbedded }: Servers,
  logger: Logger,
  signal?: AbortSignal,
): Promise<DeploymentId> {
  const look = async (): Promise<DeploymentId | null> => {
    if (isEmbedded) await migrate(global, MIGRATIONS.global, logger)
    const state = await schemaState(global, MIGRATIONS.global)
    if (state.empty) return null
    requireMigrated('global', global, state.pending)
    return withClient(global, deploymentId)
  }
  for (let loggedMs = -Infinity; ;) {
    const id = await whenReachable(global, logger, signal, look)
    if (id !== null) return id
    if (performance.now() - loggedMs > LOG_EVERY_MS) {
      loggedMs = performance.now()
      const what = isEmbedded
        ? `there is no deployment in ${config.stateDir} (ANVIL_STATE_DIR) yet; ` +
          `stop this process and start it with --init-cluster to make one`
        : `the global database ${describe(global)} holds no deployment yet; ` +
          `waiting until its first node was started with --init-cluster`
      logger.warn({}, what)
    }
    await sleep(RETRY_MS, undefined, { signal })
  }
}

const firstUser = ({
  bootstrapUserAccessKey: accessKey,
  bootstrapUserSecretKey: secretKey,
  bootstrapUserPolicy: policy,
}: Config): (Credentials & { policy: string }) | null =>
  accessKey === null || secretKey === null || policy === null ? null : { accessKey, secretKey, policy }

/** The URL of S3 on this node: the host of PUBLIC_GRPC_ADDR, and the port that S3 listens on. */
function s3Endpoint({ publicGrpcAddr, http, tls }: Config): string {
  return `${tls === null ? 'http' : 'https'}://${new URL(publicGrpcAddr).hostname}:${http.port}`
}

function requireMigrated(which: 'global' | 'regional', config: ClientConfig, pending: string[]): void {
  if (pending.length === 0) return
  throw new SchemaError(
    `the ${which} database ${describe(config)} lacks ${pending.join(', ')}: run \`anvil admin migrate\``,
  )
}

/** Runs `work`, and retries it while the database is unreachable. The database may start later than this node. */
const whenReachable = <T>(
  config: ClientConfig,
  logger: Logger,
  signal: AbortSignal | undefined,
  work: () => Promise<T>,
): Promise<T> =>
  whileAway(
    {
      what: describe(config),
      isAway: (error) => !(error instanceof SchemaError) && isUnavailable(error),
      logger,
      signal,
    },
    work,
  )

function storedFirstApp(config: Config): PreparedDatabases['firstApp'] {
  // A generated key no longer works once the settings have replaced it.
  if (config.replaceFirstKey && config.bootstrapAccessKey !== null) return null
  const file = firstAppFile(config.stateDir)
  const kept = file.read()
  return kept ? { ...kept, created: false, file: file.path } : null
}

/** `anvil --join TOKEN`: gets this host's settings from the node that has invited it, and keeps them. */
import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { AdminError } from '../../shared/admin-error.ts'
import { KnownCluster } from '../cluster/known-cluster.ts'
import { PeerRefusal } from '../cluster/transport/contract.ts'
import { startGuest, type Guest } from '../cluster/transport/guests.ts'
import type { NodeIdentity } from '../cluster/transport/identity.ts'
import type { Config } from '../config/contract.ts'
import { keepSettings, keptSettings, SECRET_VARIABLES, secretsOf } from '../config/kept-settings.ts'
import { namesServers } from '../config/load.ts'
import { writePlace } from '../config/metadata-place.ts'
import { isSet } from '../config/secret-file.ts'
import { clientConfigOfUrl, describe, withClient } from '../postgres/connection.ts'
import { hasDatabase } from '../postgres/embedded/data-folder.ts'
import { lockState } from '../postgres/embedded/state-lock.ts'
import { readSecrets } from '../secrets/generated.ts'
import type { JoinRequest, JoinResponse, Welcome } from './contract.ts'
import type { Token } from './token.ts'

export interface JoinOptions {
  /** The settings of this host, without those that the cluster gives it. */
  config: Config
  token: Token
  version: string
  /** Reads the node's key from the state folder, or creates it. */
  identity(): Promise<NodeIdentity>
  /** QUIC_BIND_ADDR */
  listen: { host: string; port: number }
  /** The addresses at which other nodes reach this one, if it listens on this port. */
  addrs(port: number): string[]
  /** Says what is wrong with a folder for a drive, or returns ''. */
  driveProblem(path: string): Promise<string>
}

const CONNECT_MS = 10_000

/** Whether the state folder is that of a node in the token's cluster. The token is then not needed. */
export function isMember({ stateDir }: Config, { deploymentId }: Token): boolean {
  const hasRun = keptSettings(stateDir) !== null || existsSync(join(stateDir, 'drives.json'))
  return hasRun && new KnownCluster(stateDir).content?.deploymentId === deploymentId
}

/** @throws AdminError with a message for the operator. The state folder then has at most a key for this node */
export async function joinByToken(options: JoinOptions): Promise<void> {
  const { config, token, listen } = options
  const { stateDir } = config
  await requireNoOtherData(options)
  mkdirSync(stateDir, { recursive: true, mode: 0o700 })
  const lock = await lockState(stateDir, 'node')
  const identity = await options.identity()
  const guest = await startGuest({ identity, listen }).catch((error: Error) => {
    throw new AdminError(
      `QUIC_BIND_ADDR is ${config.quicBindAddr}, must be an address that this node can listen on alone: ${error.message}`,
    )
  })
  try {
    await requireUsable(config, await ask(guest, options, 'ask'))
    const { settings, place, nodes } = await ask(guest, options, 'enter')
    // The settings come last, because they make `isMember` true.
    const cluster = new KnownCluster(stateDir)
    cluster.remove()
    cluster.begin(token.deploymentId)
    cluster.setNodes(nodes)
    writePlace(stateDir, { place, replaces: null })
    keepSettings(stateDir, settings)
  } finally {
    await guest.close()
    lock.release()
  }
}

async function requireNoOtherData({ config, driveProblem }: JoinOptions): Promise<void> {
  const { stateDir, dataDirs } = config
  const refuse = (what: string): never => {
    throw new AdminError(
      `this host cannot join, because ${what}. Nothing was changed. ` +
        'Give it an empty ANVIL_STATE_DIR and empty folders in ANVIL_DATA_DIRS',
    )
  }
  const hasRun = ['drives.json', 'database-servers.json', 'settings.json'].some((name) =>
    existsSync(join(stateDir, name)),
  )
  if (hasRun || hasDatabase(stateDir) || readSecrets(stateDir) !== null)
    refuse(`${stateDir} (ANVIL_STATE_DIR) has the state of another node`)
  for (const path of dataDirs) {
    const problem = await driveProblem(path)
    if (problem !== '') refuse(`${path} ${problem}`)
  }
}

async function ask(
  guest: Guest,
  { config, token, version, addrs }: JoinOptions,
  step: JoinRequest['step'],
): Promise<Welcome> {
  const request: JoinRequest = {
    step,
    secret: token.secret.toString('hex'),
    addrs: addrs(guest.port),
    grpcAddr: config.publicGrpcAddr,
    zone: config.zone,
    version,
    obeysLease: true,
  }
  const body = await guest
    .ask(token.inviter, token.addrs, Buffer.from(JSON.stringify(request)))
    .catch((error: Error) => {
      const advice =
        error instanceof PeerRefusal
          ? 'Check that it runs, and that its UDP port is open for this host'
          : 'It may still be starting: try again'
      throw new AdminError(
        `the node that has made the token does not answer at ${token.addrs.join(', ')} (${error.message}). ${advice}`,
      )
    })
  const response = JSON.parse(Buffer.from(body).toString()) as JoinResponse
  if ('refusal' in response) throw new AdminError(`the cluster does not let this host join: ${response.refusal}`)
  return response.welcome
}

/** The environment overrides what a host gets, so it must not contradict the cluster. @throws AdminError */
async function requireUsable(config: Config, { settings, place }: Welcome): Promise<void> {
  const again = 'The token still works for this state folder'
  const own: Record<string, string> = { REGION: config.region, ...secretsOf(config) }
  for (const name of ['REGION', ...SECRET_VARIABLES])
    if (isSet(process.env, name) && own[name] !== settings[name])
      throw new AdminError(`${name} is not that of the cluster. Leave it out, because the cluster sends it. ${again}`)
  if (place.host !== null) {
    if (!namesServers(process.env)) return
    throw new AdminError(`the cluster uses its embedded Postgres: leave out both database URLs. ${again}`)
  }
  for (const url of [
    config.globalDatabaseUrl ?? settings['GLOBAL_DATABASE_URL']!,
    config.regionalDatabaseUrl ?? settings['REGIONAL_DATABASE_URL']!,
  ]) {
    let name = 'a database of the cluster'
    try {
      const server = { ...clientConfigOfUrl(url), connectionTimeoutMillis: CONNECT_MS }
      name = `the database ${describe(server)}`
      await withClient(server, (client) => client.query('SELECT'))
    } catch (error) {
      throw new AdminError(
        `this host cannot use ${name}: ${(error as Error).message}. Open its port, copy the files that its URL names, ` +
          `or set GLOBAL_DATABASE_URL and REGIONAL_DATABASE_URL for this host. ${again}`,
      )
    }
  }
}

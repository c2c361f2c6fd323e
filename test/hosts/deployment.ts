/**
 * The tutorial's deployment: two databases on host A, and nodes whose settings are those of the compose files, with one
 * .env for all. The password has what a URL cannot hold as it is.
 */
import { randomBytes } from 'node:crypto'
import { CREDENTIALS, type NodeSettings } from './anvil-node.ts'
import { composeService } from './compose.ts'
import { type Databases, startServers } from './databases.ts'
import { type Host, HOST_A } from './network.ts'
import type { Namespace } from './namespaces.ts'

const PASSWORD = 'p@ss/word:#1%?'

/** What stands in .env. */
export const variables: Record<string, string> = {
  POSTGRES_PASSWORD: PASSWORD,
  POSTGRES_PASSWORD_IN_URL: encodeURIComponent(PASSWORD),
  JWT_SECRET: randomBytes(32).toString('hex'),
  ANVIL_SECRET_ENCRYPTION_KEY: randomBytes(32).toString('hex'),
  ANVIL_CLUSTER_SECRET: randomBytes(32).toString('hex'),
  ANVIL_BOOTSTRAP_ACCESS_KEY: CREDENTIALS.accessKeyId,
  ANVIL_BOOTSTRAP_SECRET_KEY: CREDENTIALS.secretAccessKey,
}

/** Both servers of host A, in whose network this process runs. */
export const startDatabases = (): Promise<Databases> => startServers(variables)

/** anvil1 of docker/docker-compose.yml; the tutorial's is on host A. */
export function firstNode(host: Host, namespace: Namespace = host.namespace): NodeSettings {
  const { environment, command = [] } = composeService('docker-compose.yml', 'anvil1', {
    ...variables,
    HOST_A: host.address,
  })
  // The names that the compose network has for the databases.
  const env = Object.fromEntries(
    Object.entries(environment).map(([name, value]) => [
      name,
      value.replace(/@postgres-(global|regional):/, `@${HOST_A}:`),
    ]),
  )
  return { name: 'anvil1', host, namespace, env, args: command, volumes: ['/data', '/state'] }
}

/** anvil2 of docker/docker-compose.node.yml on another host: only its address differs from the tutorial's. */
export function furtherNode(
  host: Host,
  number: number,
  bootstrap: Host,
  namespace: Namespace = host.namespace,
): NodeSettings {
  const { environment, command = [] } = composeService('docker-compose.node.yml', 'anvil2', {
    ...variables,
    HOST_A,
    HOST_B: host.address,
    BOOTSTRAP_HOST: bootstrap.address,
  })
  return { name: `anvil${number}`, host, namespace, env: environment, args: command }
}

/** A node of docker/docker-compose.ha.yml. @param addresses HOST_A, HOST_B and HOST_C */
export function redundantNode(host: Host, number: number, addresses: Record<string, string>): NodeSettings {
  const { environment, command = [] } = composeService('docker-compose.ha.yml', 'anvil', {
    ...variables,
    ...addresses,
    HOST: host.address,
  })
  return {
    name: `anvil${number}`,
    host,
    namespace: host.namespace,
    env: environment,
    args: command,
    volumes: ['/data', '/state'],
  }
}

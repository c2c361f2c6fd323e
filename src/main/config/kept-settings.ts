/**
 * The settings that a node's state folder keeps. ANVIL_STATE_DIR/settings.json has those that the host got when it
 * joined by a token, and those of `anvil admin secrets set`. The environment overrides them.
 */
import { join } from 'node:path'
import { AdminError } from '../../shared/admin-error.ts'
import { readSecrets, type GeneratedSecrets } from '../secrets/generated.ts'
import { readStateFile, writeStateFile } from '../secrets/state-file.ts'
import type { Config } from './contract.ts'
import type { Environment } from './load.ts'
import { readPlace, serversOf, type KeptPlace } from './metadata-place.ts'
import { fileVariable, isSet, readSecretFile, secretFromFile, textOf } from './secret-file.ts'

export const SECRET_VARIABLES = ['JWT_SECRET', 'ANVIL_SECRET_ENCRYPTION_KEY', 'ANVIL_CLUSTER_SECRET'] as const
const URL_VARIABLES = ['GLOBAL_DATABASE_URL', 'REGIONAL_DATABASE_URL'] as const

type Settings = Record<string, string>

const fileOf = (stateDir: string): string => join(stateDir, 'settings.json')

export const keptSettings = (stateDir: string): Settings | null =>
  readStateFile<{ settings: Settings }>(fileOf(stateDir), ({ settings }) => typeof settings === 'object')?.settings ??
  null

export const keepSettings = (stateDir: string, settings: Settings): void =>
  writeStateFile(fileOf(stateDir), { settings })

/** The secrets of a node, as the text of their settings. */
export const secretsOf = ({ jwtSecret, encryptionKeys, clusterSecrets }: Config): Settings =>
  secretVariables({
    jwtSecret,
    encryptionKey: encryptionKeys.map(({ key }) => key.toString('hex')).join(),
    clusterSecret: clusterSecrets.join(),
  })

const secretVariables = ({ jwtSecret, encryptionKey, clusterSecret }: GeneratedSecrets): Settings => ({
  JWT_SECRET: jwtSecret,
  ANVIL_SECRET_ENCRYPTION_KEY: encryptionKey,
  ANVIL_CLUSTER_SECRET: clusterSecret,
})

/** Adds what the state folder keeps to the environment. Returns `given` itself if the folder keeps nothing. */
export function withKeptSettings(given: Environment, stateDir: string): Environment {
  const region = isSet(given, 'REGION') ? undefined : regionOfCluster(stateDir)
  const env = region === undefined ? given : { ...given, REGION: region }
  const [settings, kept] = [keptSettings(stateDir), readPlace(stateDir)]
  if (settings === null && kept === null) return env
  const generated = readSecrets(stateDir)
  const merged: Record<string, string | undefined> = { ...env }
  const defaults = { ...(generated === null ? {} : { REGION: 'local', ...secretVariables(generated) }), ...settings }
  for (const [name, value] of Object.entries(defaults)) if (!isSet(env, name)) merged[name] = value
  if (kept === null || isOverridden(kept, env)) return merged
  const { host, urls } = kept.place
  if (host === null && urls === null) return merged
  for (const name of URL_VARIABLES) merged[name] = merged[fileVariable(name)] = undefined
  return { ...merged, GLOBAL_DATABASE_URL: urls?.global, REGIONAL_DATABASE_URL: urls?.regional }
}

/** cluster/known-cluster.ts writes this file, and reports damage. Commands such as `secrets show` must work without it. */
function regionOfCluster(stateDir: string): string | undefined {
  try {
    return readStateFile<{ region?: string }>(join(stateDir, 'cluster.json'), () => true)?.region
  } catch (error) {
    if (error instanceof AdminError) return undefined
    throw error
  }
}

/** Whether the operator has named other servers since the node has learned of the place. */
export function isOverridden({ place, replaces }: KeptPlace, env: Environment): boolean {
  const named = namedServers(env)
  return named !== null && named !== replaces && (place.host !== null || place.urls !== null)
}

/** The servers that the environment names, or null if it does not name both. */
export function namedServers(env: Environment): string | null {
  const [global, regional] = URL_VARIABLES.map((name) => {
    const fromFile = secretFromFile(env, name, readSecretFile)
    return fromFile !== null && 'value' in fromFile ? fromFile.value : textOf(env, name)
  })
  return global == null || regional == null ? null : serversOf({ global, regional })
}

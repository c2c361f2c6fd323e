/** Loads the settings of this process from its environment, its host, and what its state folder keeps. */
import { generateSecrets, keepSecrets, readSecrets, type GeneratedSecrets } from '../secrets/generated.ts'
import { stateDir as stateDirOf } from './folders.ts'
import { SECRET_VARIABLES, withKeptSettings } from './kept-settings.ts'
import { loadConfig, type Environment, type LoadedConfig } from './load.ts'
import { folderFacts, platformFacts } from './platform.ts'
import { isSet, textOf } from './secret-file.ts'

/**
 * Loads the settings. With the embedded Postgres, the secrets come from the state folder.
 * @param mayGenerate what to do if the state folder has no secrets. If true, generate and save them, as a starting node
 * does. If false, fail, as `anvil admin` does, because new keys could not decrypt the node's data.
 * With 'unkept', saved secrets are not read at all. Temporary secrets are used instead, and are not saved.
 * @param workingDir the base of relative paths.
 * @default the working directory of this process
 * @throws Error if the saved secrets are damaged, or cannot be read or written
 */
export function loadNodeConfig(
  given: Environment,
  { mayGenerate, workingDir }: { mayGenerate: boolean | 'unkept'; workingDir?: string },
): LoadedConfig {
  const facts = { ...platformFacts(), ...folderFacts(given), ...(workingDir === undefined ? {} : { workingDir }) }
  const folder = stateDirOf(textOf(given, 'ANVIL_STATE_DIR') ?? 'anvil-data', facts)
  const env = 'value' in folder ? withKeptSettings(given, folder.value) : given
  const fresh = generateSecrets()
  const loaded = loadConfig(env, facts, fresh)
  if ('mistakes' in loaded || loaded.config.globalDatabaseUrl !== null || mayGenerate === 'unkept') return loaded
  if (env !== given && SECRET_VARIABLES.every((name) => isSet(env, name))) return loaded
  const kept = mayGenerate ? keepSecrets(loaded.config.stateDir, fresh) : requireSecrets(loaded.config.stateDir)
  return loadConfig(env, facts, kept)
}

/** Thrown if the state folder has no secrets, which usually means that no node has run there yet. */
export class NoDeploymentError extends Error {
  override readonly name = 'NoDeploymentError'
}

function requireSecrets(stateDir: string): GeneratedSecrets {
  const kept = readSecrets(stateDir)
  if (kept) return kept
  throw new NoDeploymentError(
    `there is no deployment in ${stateDir} (ANVIL_STATE_DIR): start a node with \`anvil --init-cluster\`, ` +
      'or set GLOBAL_DATABASE_URL and REGIONAL_DATABASE_URL',
  )
}

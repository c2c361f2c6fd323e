/**
 * Reads the settings of one node from its environment. Pure: the same environment and facts give the same
 * answer, and every mistake is found at once. load-node-config.ts adds the files that a node keeps.
 */
import { resolve } from 'node:path'
import type { GeneratedSecrets } from '../secrets/generated.ts'
import type { Config, ConfigMistake } from './contract.ts'
import type { PlatformFacts } from './platform.ts'
import { fileVariable, isSet, secretFromFile, textOf } from './secret-file.ts'
import { readSettings, type Setting } from './settings.ts'

export type Environment = Readonly<Record<string, string | undefined>>

export type LoadedConfig = { config: Config; warnings: string[] } | { mistakes: ConfigMistake[] }

/**
 * @param generated the secrets that the embedded default uses where the environment gives none
 * @returns the settings with warnings (lines for the log), or every mistake
 */
export function loadConfig(env: Environment, facts: PlatformFacts, generated: GeneratedSecrets): LoadedConfig {
  const mistakes: ConfigMistake[] = []
  const warnings: string[] = []
  const known = new Set<string>()
  const ownServers = namesServers(env)

  const read = <T>(variable: string, setting: Setting<T>): T => {
    known.add(variable)
    if (setting.secret) known.add(fileVariable(variable))
    const fromFile = setting.secret
      ? secretFromFile(env, variable, (path) => facts.readText(resolve(facts.workingDir, path)))
      : null
    if (fromFile !== null && 'must' in fromFile) {
      mistakes.push({
        variable: fileVariable(variable),
        was: shown(textOf(env, fileVariable(variable))),
        must: fromFile.must,
      })
      return setting.unset
    }
    const text = fromFile?.value ?? textOf(env, variable)
    const mistake = (must: string): T => {
      mistakes.push({
        variable: fromFile === null ? variable : fileVariable(variable),
        was: shown(text, setting.secret),
        must,
      })
      return setting.unset
    }
    if (text === null) {
      if (ownServers && setting.requiredWithServers !== undefined) return mistake(setting.requiredWithServers)
      if (setting.together !== undefined && isSet(env, setting.together))
        return mistake(`set, since ${setting.together} is`)
      return setting.unset
    }
    const result = setting.read(text)
    if ('value' in result && result.warning !== undefined) warnings.push(`${variable}: ${result.warning}`)
    return 'value' in result ? result.value : mistake(result.must)
  }
  const config = readSettings(read, facts, generated)
  return mistakes.length > 0 ? { mistakes } : { config, warnings: [...warnings, ...unknownVariables(env, known)] }
}

/** Whether the settings name Postgres servers. Then the node starts no embedded Postgres, and generates no secrets. */
export const namesServers = (env: Environment): boolean =>
  isSet(env, 'GLOBAL_DATABASE_URL') || isSet(env, 'REGIONAL_DATABASE_URL')

/** One line per mistake, for standard error. */
export const mistakeLine = (mistake: ConfigMistake): string =>
  `${mistake.variable}: was ${mistake.was}, must be ${mistake.must}`

function shown(text: string | null, secret = false): string {
  if (text === null) return 'not set'
  return secret ? `(secret, ${text.length} characters)` : JSON.stringify(text)
}

/** An ANVIL_* variable that no setting reads is likely misspelt. */
function unknownVariables(env: Environment, known: Set<string>): string[] {
  return Object.keys(env)
    .filter((name) => name.startsWith('ANVIL_') && !known.has(name))
    .toSorted()
    .map((name) => `${name} is set, but ${NOT_NEEDED[name] ?? 'Anvil has no setting of that name'}`)
}

/** Settings of earlier releases whose work is now done without them. */
export const NOT_NEEDED: Readonly<Record<string, string>> = {
  ANVIL_METADATA_EXPORT_PERIOD_SECS:
    'it is not needed: every commit is copied to the drives at once (ANVIL_METADATA_COPIES)',
}

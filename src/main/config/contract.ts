import type { readSettings } from './settings.ts'

/**
 * The settings of one node, parsed and checked; settings.ts defines each. Secrets are in here: never log this object.
 */
export type Config = ReturnType<typeof readSettings>

/** One wrong setting, for one line on standard error. */
export interface ConfigMistake {
  variable: string
  was: string
  must: string
}

/** The definition of one setting. */
import type { Read } from './values.ts'

/** The sections of docs/reference/settings.md, in their order. */
export const GROUPS = [
  'Start',
  'Drives',
  'Network',
  'Databases',
  'Security',
  'Limits',
  'Tuning',
  'Background work',
  'Traces',
] as const

export interface Setting<T> {
  group: (typeof GROUPS)[number]
  /** What it does, in one plain sentence or two. */
  meaning: string
  /** The default, as people read it. */
  shown: string
  /** The value of a text, or what the text must be instead. */
  read: (text: string) => Read<T>
  /** The value if the variable is not set. */
  unset: NoInfer<T>
  /** No message repeats the value. The value can also come from a file that `VARIABLE_FILE` names (secret-file.ts). */
  secret?: true
  /** With Postgres servers of the operator's own there is no default. This says what the variable must be. */
  requiredWithServers?: string
  /** Another variable that must be set if this one is. */
  together?: string
}

/** Called once for each setting: reads it from an environment, or collects it for docs/reference/settings.md. */
export type ReadSetting = <T>(variable: string, setting: Setting<T>) => T

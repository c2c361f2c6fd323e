/** Which tests the arguments of `npm test` choose. */
import { parseArgs } from 'node:util'

export interface Selection {
  /** Empty: all stages that fit the other fields. */
  stages: string[]
  /** Parts of the names of test files. Empty: all files. */
  fileParts: string[]
  /** A part of the names of tests. null: all tests. */
  name: string | null
  /** Also the slow files. A file that is named always runs. */
  all: boolean
}

export const USAGE = 'npm test -- [STAGE…] [PART-OF-A-FILE-NAME…] [--name PART-OF-A-TEST-NAME] [--all]'

/** @throws TypeError for an unknown option */
export function selectionOf(args: string[], stageNames: readonly string[]): Selection {
  const options = { name: { type: 'string' }, all: { type: 'boolean' } } as const
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true })
  return {
    stages: positionals.filter((arg) => stageNames.includes(arg)),
    fileParts: positionals.filter((arg) => !stageNames.includes(arg)),
    name: values.name ?? null,
    all: values.all === true || values.name !== undefined,
  }
}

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
  slow: boolean
  /** Also the slow and the long files. */
  all: boolean
  /** A skipped test is a failure, unless skips.ts allows it. */
  strict: boolean
  /** How many files and tools run at once. null: as many as keep the processors busy. */
  jobs: number | null
}

export const USAGE =
  'npm test -- [STAGE…] [PART-OF-A-FILE-NAME…] [--name PART-OF-A-TEST-NAME] [--slow | --all] [--strict] [--jobs N]'

/** @throws TypeError for an unknown option */
export function selectionOf(args: string[], stageNames: readonly string[]): Selection {
  const options = {
    name: { type: 'string' },
    slow: { type: 'boolean' },
    all: { type: 'boolean' },
    strict: { type: 'boolean' },
    jobs: { type: 'string' },
  } as const
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true })
  if (values.jobs !== undefined && !/^[1-9]\d*$/.test(values.jobs)) throw new TypeError('--jobs must be 1 or more')
  return {
    stages: positionals.filter((arg) => stageNames.includes(arg)),
    fileParts: positionals.filter((arg) => !stageNames.includes(arg)),
    name: values.name ?? null,
    slow: values.slow === true,
    all: values.all === true || values.name !== undefined,
    strict: values.strict === true,
    jobs: values.jobs === undefined ? null : Number(values.jobs),
  }
}

/** The stages of `npm test`, cheapest first. */
import { installed, runModel, runRust, runTool } from './commands.ts'
import { type Counts, plus } from './counts.ts'
import { type NodeTestOptions, runNodeTests } from './node-tests.ts'
import type { Selection } from './selection.ts'

export interface Stage {
  name: string
  /** What its tests can be chosen by. */
  narrowsBy: readonly ('file' | 'name')[]
  /** @param progress says what the stage does now */
  run(selection: Selection, progress: (text: string) => void): Promise<Counts>
}

const nodeStages: Record<'tidy' | 'unit' | 'integration' | 'hostile' | 'e2e', NodeTestOptions> = {
  tidy: { patterns: ['test/tidy/**/*.test.ts'], concurrency: 2, timeoutMs: 60_000, idleMs: 90_000 },
  unit: {
    patterns: [
      'src/**/*.test.ts',
      'scripts/**/*.test.ts',
      'bench/**/*.test.ts',
      'test/sim/**/*.test.ts',
      'test/chaos/**/*.test.ts',
      'test/histories/**/*.test.ts',
      'test/fuzz/**/*.test.ts',
    ],
    concurrency: 2,
    timeoutMs: 30_000,
    idleMs: 120_000,
  },
  integration: { patterns: ['test/integration/**/*.test.ts'], concurrency: 2, timeoutMs: 120_000, idleMs: 300_000 },
  hostile: { patterns: ['test/hostile/**/*.test.ts'], concurrency: 2, timeoutMs: 120_000, idleMs: 300_000 },
  e2e: {
    patterns: ['test/e2e/**/*.test.ts'],
    concurrency: 2,
    timeoutMs: 300_000,
    idleMs: 600_000,
    alone: ['test/e2e/sigterm.test.ts'],
    longest: [
      'test/e2e/pages.test.ts',
      'test/e2e/drives.test.ts',
      'test/e2e/restart.test.ts',
      'test/e2e/cluster.test.ts',
    ],
  },
}

/** What the tidy test checks every test file against. */
export const testPatterns = Object.values(nodeStages).flatMap(({ patterns }) => patterns)

/**
 * The stages of a step run side by side. Those with tests that wait for real processes have the cores to themselves.
 */
export const steps: Stage[][] = [
  [
    { name: 'types', narrowsBy: [], run: runTypes },
    {
      name: 'lint',
      narrowsBy: [],
      run: () => runTool('oxlint', installed('oxlint'), ['--type-aware', '--deny-warnings']),
    },
    { name: 'format', narrowsBy: [], run: () => runTool('oxfmt (npm run format)', installed('oxfmt'), ['--check']) },
    nodeStage('tidy'),
  ],
  [nodeStage('unit'), { name: 'model', narrowsBy: [], run: runModel }],
  [{ name: 'rust', narrowsBy: ['name'], run: runRust }],
  [nodeStage('integration')],
  [nodeStage('hostile')],
  [nodeStage('e2e')],
]

async function runTypes(): Promise<Counts> {
  return plus(
    await runTool('tsc --noEmit', installed('tsc'), ['--noEmit']),
    await runTool('tsc of the browser app', installed('tsc'), ['--noEmit', '--project', 'src/console']),
  )
}

function nodeStage(name: keyof typeof nodeStages): Stage {
  return {
    name,
    narrowsBy: ['file', 'name'],
    run: (selection, progress) => runNodeTests(nodeStages[name], selection, progress),
  }
}

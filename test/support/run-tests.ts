/** The whole of `npm test` (docs/internals/development.md). The last line is `N passed, N failed, N skipped`. */
import { type Counts, noCounts, plus } from './runner/counts.ts'
import { stopEverything } from './runner/process.ts'
import { noteProgress, say } from './runner/progress.ts'
import { type Selection, selectionOf, USAGE } from './runner/selection.ts'
import { type Stage, steps } from './runner/stages.ts'

const selection = readArguments()
const isNarrowed = selection.fileParts.length > 0 || selection.name !== null

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
  process.once(signal, () => {
    stopEverything()
    process.exit(1)
  })
}

let total: Counts = { ...noCounts }
for (const step of steps) total = (await Promise.all(step.filter(isChosen).map(runStage))).reduce(plus, total)
if (isEmpty(total)) {
  say(`no test matches ${process.argv.slice(2).join(' ')}`)
  total.failed++
}
say(summary(total))
process.exit(total.failed > 0 ? 1 : 0)

function readArguments(): Selection {
  try {
    return selectionOf(
      process.argv.slice(2),
      steps.flat().map(({ name }) => name),
    )
  } catch (error) {
    console.error(`${(error as Error).message}\n${USAGE}`)
    return process.exit(2)
  }
}

function isChosen({ name, narrowsBy }: Stage): boolean {
  if (selection.stages.length > 0) return selection.stages.includes(name)
  if (selection.fileParts.length > 0) return narrowsBy.includes('file')
  return selection.name === null || narrowsBy.includes('name')
}

async function runStage(stage: Stage): Promise<Counts> {
  const startedMs = performance.now()
  noteProgress(stage.name, '')
  const counts = await stage.run(selection, (text) => noteProgress(stage.name, text))
  noteProgress(stage.name, null)
  if (isEmpty(counts)) {
    if (isNarrowed) return counts
    say(`✖ ${stage.name}: no test ran`)
    counts.failed++
  }
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1)
  say(`${counts.failed > 0 ? '✖' : '✔'} ${stage.name}: ${summary(counts)} (${seconds} s)`)
  return counts
}

function isEmpty({ passed, failed, skipped }: Counts): boolean {
  return passed + failed + skipped === 0
}

function summary({ passed, failed, skipped }: Counts): string {
  return `${passed} passed, ${failed} failed, ${skipped} skipped`
}

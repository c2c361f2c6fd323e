/** The `anvil` command. Without a subcommand it runs a node. README.md has the overview and the rules. */
import { CommanderError } from 'commander'
import { addSpellings, ownWords } from './habits.ts'
import { outliveReaders } from './output.ts'
import { allCommands, anvilCommand, groupCommands } from './program.ts'
import { unknownCommandIn, unknownCommandText } from './unknown-command.ts'

const program = anvilCommand()
const line = ownWords(program, process.argv.slice(2))

// Load the `admin` and `cluster` commands only if the command line names them, because they are slow to load.
const words = line.slice(0, 2)
if (words.includes('admin'))
  await (await import('./admin/commands.ts')).addAdminCommands(program, words[0] === 'admin' ? words[1] : undefined)
else program.command('admin').description('manage the deployment')
if (words.includes('cluster')) (await import('./cluster/commands.ts')).addClusterCommands(program)
else program.command('cluster').description('the cluster of a region, as one of its nodes sees it')

if (line.includes('--help') || line.includes('-h') || words.includes('help'))
  (await import('./examples.ts')).addExamples(program)

groupCommands(program)
addSpellings(program)
outliveReaders()

try {
  const unknown = unknownCommandIn(program, line)
  if (unknown !== null) program.showHelpAfterError(false).error(unknownCommandText(await allCommands(), unknown))
  await program.parseAsync(line, { from: 'user' })
} catch (error) {
  // The commander library also throws after --help and --version, with exit code 0. That is not a failure, so do not
  // report it.
  if (!(error instanceof CommanderError && error.exitCode === 0))
    process.exitCode = (await import('./failure.ts')).report(error)
}

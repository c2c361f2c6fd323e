/**
 * Cli: the `anvil` command. Without a subcommand it runs a node (run-node.ts).
 *
 * A file holds one group of commands and adds them with a function `add…Commands`. There are four ways to do the work:
 * - `anvil ls`, `cp` and the like (files/) are a client of S3.
 * - `anvil admin …` opens the databases itself (admin-databases.ts), so it works without a running node.
 * - What only the running node knows goes over its admin socket (node-status.ts).
 * - `anvil cluster …` asks any node over gRPC (grpc-client.ts).
 *
 * Rules:
 * - Commands that only show something write to no database (test/e2e/only-looking.test.ts, which also lists every
 *   command).
 * - A mistake of the operator is one line that says what to do; a mistake of ours shows its stack (failure.ts).
 * - Standard output is for results, standard error for everything else. `--json` prints one object.
 * - A command finishes its work although nobody reads its output any more (output.ts).
 * - Every command answers within 0.3 s. This file loads the group that is asked for alone, and no command loads the
 *   addon before its action runs.
 *
 * To add a command: a file here, a line in admin.ts, an example in examples.ts, and its name in the list of that test.
 * Then `npm run generate:reference` writes it into docs/reference/commands.md.
 */
import { CommanderError } from 'commander'
import { outliveReaders } from './output.ts'
import { anvilCommand } from './program.ts'

const program = anvilCommand()

// `anvil admin …` and `anvil help admin` load their commands.
const words = process.argv.slice(2, 4)
if (words.includes('admin'))
  await (await import('./admin/commands.ts')).addAdminCommands(program, words[0] === 'admin' ? words[1] : undefined)
else program.command('admin').description('manage the deployment')
if (words.includes('cluster')) (await import('./cluster/commands.ts')).addClusterCommands(program)
else program.command('cluster').description('the cluster of a region, as one of its nodes sees it')

if (process.argv.includes('--help') || process.argv.includes('-h') || words[0] === 'help')
  (await import('./examples.ts')).addExamples(program)

outliveReaders()

try {
  await program.parseAsync()
} catch (error) {
  // Help and version end like this too, and need none of what failure.ts loads.
  if (!(error instanceof CommanderError && error.exitCode === 0))
    process.exitCode = (await import('./failure.ts')).report(error)
}

/** Builds the command `anvil` and its subcommands. */
import { Command } from 'commander'
import { FULL_VERSION } from '../node/version.ts'
import { addBenchCommands } from './bench/commands.ts'
import { addFileCommands } from './files/commands.ts'
import { addModelCommands } from './models/commands.ts'

/**
 * Builds the `anvil` command without the subcommands `admin` and `cluster`. These two are slow to load, so main.ts adds
 * them only when needed.
 */
export function anvilCommand(): Command {
  const program = new Command('anvil')
    .description('S3-compatible, erasure-coded, strictly durable object store. Without a command: run a node.')
    .version(FULL_VERSION)
    .option(
      '--init-cluster',
      "for the first node: create the databases' tables, the region and the first app; does no harm if they exist",
    )
    .option('--join <token>', 'for a new host: join the cluster on which `anvil cluster invite` has printed the token')
    .allowExcessArguments(false)
    .addHelpText('after', '\n`anvil status` is short for `anvil admin status`.')
    .addHelpText('after', '\nSettings are environment variables: docs/reference/settings.md lists them.')
    .showHelpAfterError('(see anvil --help)')
    .commandsGroup('Set up:')
    .helpCommand(true)
    .exitOverride()
    .action(async (options: { initCluster?: boolean; join?: string }) =>
      (await import('./run-node.ts')).runNodeCommand(options),
    )
  addFileCommands(program)
  addModelCommands(program)
  addBenchCommands(program)
  return program
}

/** The headings of `anvil --help`. A command that is not named here is for buckets and objects. */
const HELP_GROUPS: Record<string, string[]> = {
  'Copy files:': ['cp', 'mv', 'sync', 'copy', 'mirror'],
  'Models and tokens:': ['models', 'token'],
  'Operate:': ['admin', 'cluster', 'bench', 'tune'],
  'Set up:': ['login', 'completion'],
}

/** Call it when all subcommands are added. */
export function groupCommands(program: Command): void {
  for (const command of program.commands) {
    const heading = Object.keys(HELP_GROUPS).find((one) => HELP_GROUPS[one]!.includes(command.name()))
    command.helpGroup(heading ?? 'Buckets and objects:')
  }
}

/**
 * Builds the `anvil` command with all subcommands and examples. The generated reference, shell completion and tests use
 * it.
 */
export async function allCommands(): Promise<Command> {
  const program = anvilCommand()
  const [{ addClusterCommands }, { addAdminCommands }, { addExamples }] = await Promise.all([
    import('./cluster/commands.ts'),
    import('./admin/commands.ts'),
    import('./examples.ts'),
  ])
  addClusterCommands(program)
  await addAdminCommands(program)
  addExamples(program)
  return program
}

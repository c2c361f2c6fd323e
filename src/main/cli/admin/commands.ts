/** Registers all `anvil admin` commands. Most of them open the databases directly. */
import type { Command } from 'commander'
import { auditCommand } from './audited.ts'

type Add = (admin: Command) => void

/**
 * The read-only commands. Any command that is not listed here is written to the audit log after it has changed the
 * global database.
 */
export const ONLY_LOOKING: ReadonlySet<string> = new Set([
  'app list',
  'audit',
  'background',
  'bucket import-report',
  'bucket imports',
  'bucket list',
  'bucket replication',
  'class list',
  'drive list',
  'invitation list',
  'kms-key list',
  'metadata databases',
  'node list',
  'plan',
  'policy list',
  'regions list',
  'secrets show',
  'status',
  'tenant list',
])

/** This command writes one audit entry for each change that it makes, and none if it changes nothing. */
const AUDITS_ITSELF = 'apply'

/**
 * Says which file defines each command. A command loads only its own file, and `anvil admin --help` loads all files.
 */
const FILES: { commands: string[]; load: () => Promise<Add> }[] = [
  { commands: ['migrate'], load: async () => (await import('./migrate.ts')).addMigrateCommand },
  { commands: ['apply'], load: async () => (await import('./apply.ts')).addApplyCommand },
  { commands: ['regions'], load: async () => (await import('./regions.ts')).addRegionCommands },
  { commands: ['tenant'], load: async () => (await import('./tenant.ts')).addTenantCommands },
  { commands: ['app'], load: async () => (await import('./app.ts')).addAppCommands },
  { commands: ['policy'], load: async () => (await import('./policy.ts')).addPolicyCommands },
  { commands: ['bucket'], load: async () => (await import('./bucket.ts')).addBucketCommands },
  { commands: ['kms-key'], load: async () => (await import('./kms-key.ts')).addKmsKeyCommands },
  { commands: ['secrets'], load: async () => (await import('./secrets.ts')).addSecretCommands },
  { commands: ['drive'], load: async () => (await import('./drive.ts')).addDriveCommands },
  { commands: ['class'], load: async () => (await import('./classes/storage-class.ts')).addClassCommands },
  { commands: ['plan'], load: async () => (await import('./classes/plan.ts')).addPlanCommand },
  { commands: ['drain'], load: async () => (await import('./drain.ts')).addDrainCommands },
  { commands: ['rebalance'], load: async () => (await import('./rebalance.ts')).addRebalanceCommands },
  { commands: ['fsck'], load: async () => (await import('./fsck.ts')).addFsckCommand },
  { commands: ['audit'], load: async () => (await import('./audit.ts')).addAuditCommand },
  {
    commands: ['metadata', 'recovery-kit'],
    load: async () => (await import('./metadata/commands.ts')).addMetadataCommands,
  },
  { commands: ['invitation'], load: async () => (await import('../cluster/invitations.ts')).addInvitationCommands },
  { commands: ['node', 'repair'], load: async () => (await import('./node.ts')).addNodeCommands },
  {
    commands: ['status', 'background', 'scrub'],
    load: async () => (await import('./background.ts')).addBackgroundCommands,
  },
  { commands: ['removal'], load: async () => (await import('./removal.ts')).addRemovalCommands },
]

/**
 * Adds the `anvil admin` commands. `wanted` is the word after `admin` on the command line. If that word is a known
 * command, only the file of that command is loaded.
 */
export async function addAdminCommands(program: Command, wanted?: string): Promise<void> {
  const admin = program
    .command('admin')
    .description(
      'manage the deployment; needs the same settings as a node, and takes effect on running nodes within 2 seconds',
    )
    .hook('preAction', (_, action) => {
      if (!ONLY_LOOKING.has(pathOf(action)) && pathOf(action) !== AUDITS_ITSELF)
        auditCommand(`anvil admin ${pathOf(action)}`, { ...argumentsOf(action), ...action.opts() })
    })
  const one = FILES.filter(({ commands }) => wanted !== undefined && commands.includes(wanted))
  for (const add of await Promise.all((one.length > 0 ? one : FILES).map(({ load }) => load()))) add(admin)
}

/** Returns the positional arguments of a command, by name. */
const argumentsOf = ({ registeredArguments, args }: Command): Record<string, string> =>
  Object.fromEntries(
    registeredArguments
      .slice(0, args.length)
      .map((argument, i) => [argument.name(), argument.variadic ? args.slice(i).join(' ') : args[i]!]),
  )

/** Returns the words of a command after `admin`, such as `tenant list`. */
const pathOf = (command: Command): string =>
  command.parent === null || command.parent.name() === 'admin'
    ? command.name()
    : `${pathOf(command.parent)} ${command.name()}`

/** `anvil cluster invite`. */
import { Option, type Command } from 'commander'
import { AdminError } from '../../../shared/admin-error.ts'
import { formatCount, parseDurationMs } from '../../../shared/amounts.ts'
import { INVITATION, type Invitation } from '../../joining/contract.ts'
import { requireConfig } from '../admin/databases.ts'
import { askNode } from '../node-status.ts'
import { printJson, printLine } from '../output.ts'

export function addInviteCommand(cluster: Command): void {
  cluster
    .command('invite')
    .description('print the command with which a new host joins; run it on the host of a running node')
    .addOption(
      new Option('--valid <time>', 'how long the token works, such as 30m, 12h or 7d')
        .argParser(readValidity)
        .default(INVITATION.validMs, '1h'),
    )
    .addOption(new Option('--uses <number>', 'how many hosts may join with it').argParser(readUses).default(1))
    .option('--json', 'print JSON')
    .action(invite)
}

async function invite({ valid, uses, json }: { valid: number; uses: number; json?: boolean }): Promise<void> {
  const { config } = requireConfig({ mayGenerate: false })
  const made = (await askNode(config.stateDir, 'POST', '/invitations', 30_000, { validMs: valid, uses })) as Invitation
  if (json === true) return printJson(made)
  const lines = [
    'On the new host, run:',
    `  ${made.command}`,
    'In a checkout, put `npx` before it. With Docker:',
    `  ${made.dockerCommand}`,
    '',
    'Ports to open:',
    ...made.ports.map((port) => `  ${port}`),
    '',
    `The token works for ${formatCount(uses, 'host')}, until ${new Date(made.expiresMs).toISOString()}. ` +
      'Whoever joins with it gets all secrets of the cluster.',
    ...made.warnings,
  ]
  for (const line of lines) printLine(line)
}

function readValidity(text: string): number {
  const ms = parseDurationMs(text)
  if (ms !== null && ms > 0 && ms <= INVITATION.maxValidMs) return ms
  throw new AdminError(`--valid is ${text}, must be a time of at most 365d, such as 30m, 12h or 7d`)
}

function readUses(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= INVITATION.maxUses) return Number(text)
  throw new AdminError(`--uses is ${text}, must be a number from 1 to ${INVITATION.maxUses}`)
}

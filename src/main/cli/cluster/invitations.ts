/** The `anvil admin invitation` commands. */
import type { Command } from 'commander'
import { AdminError } from '../../../shared/admin-error.ts'
import { formatCount } from '../../../shared/amounts.ts'
import { noteOperator } from '../../admin/journal.ts'
import { withMetadata } from '../admin/region-metadata.ts'
import { operatorName } from '../operator.ts'
import { printLine, printRows } from '../output.ts'

export function addInvitationCommands(admin: Command): void {
  const invitation = admin.command('invitation').description('the tokens of `anvil cluster invite`')
  invitation
    .command('list')
    .description('show the invitations, without their tokens')
    .option('--json', 'print JSON')
    .action(async ({ json }: { json?: boolean }) => {
      const listed = await withMetadata((metadata) => metadata.invitations.list())
      const rows = listed.map(({ expiresMs, ...rest }) => ({ ...rest, expiresAt: new Date(expiresMs) }))
      printRows(rows, ['id', 'state', 'used', 'uses', 'expiresAt'], { json })
    })
  invitation
    .command('revoke [id]')
    .description('let no further host join with a token; hosts that have joined stay')
    .option('--all', 'revoke all invitations')
    .action(revoke)
}

async function revoke(id: string | undefined, { all = false }: { all?: boolean }): Promise<void> {
  if (all === (id !== undefined)) throw new AdminError('give the id of an invitation, or --all')
  await withMetadata(async (metadata) => {
    if (!all && !(await metadata.invitations.list()).some((one) => one.id === id))
      throw new AdminError(`there is no invitation ${id}: \`anvil admin invitation list\` shows all of them`)
    const count = await metadata.invitations.revoke(id ?? null)
    if (count === 0) return printLine(all ? 'no invitation is open' : `invitation ${id} has ended already`)
    const text = `${formatCount(count, 'invitation is', 'invitations are')} revoked`
    await noteOperator({ metadata, by: operatorName() }, { kind: 'invitation-revoked', text })
    printLine(text)
  })
}

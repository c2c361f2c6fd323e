/** The `anvil admin metadata` commands that change where the databases are, or which hosts their commits wait for. */
import type { Command } from 'commander'
import { AdminError } from '../../../../shared/admin-error.ts'
import { formatCount } from '../../../../shared/amounts.ts'
import { readSecretFile, secretFromFile, textOf } from '../../../config/secret-file.ts'
import { databaseUrl } from '../../../config/values.ts'
import type { Moved } from '../../../mirror/place/move.ts'
import { askNode } from '../../node-status.ts'
import { printLine } from '../../output.ts'
import { withProgress } from '../../progress.ts'
import { requireConfig } from '../databases.ts'
import { followInNode, inNode, untilNodeServes } from './in-node.ts'

export function addPlaceCommands(metadata: Command): void {
  metadata
    .command('hand-over')
    .description('hand the embedded Postgres to the node on this host; requests wait for some seconds')
    .option('--to <node>', 'the name or id of another node that shall run it')
    .action(handOver)
  metadata
    .command('move')
    .description(
      'move the metadata to the two empty databases that NEW_GLOBAL_DATABASE_URL and NEW_REGIONAL_DATABASE_URL ' +
        'name; the nodes keep running, and follow after a pause',
    )
    .option('--cancel', 'let the old databases take writes again, after a move that was cut off')
    .action(move)
  metadata
    .command('resume')
    .description('let a database commit again that waits for too many lost hosts of its mirror')
    .requiredOption('--missing-hosts-are-off', 'state that the hosts which do not answer are off, and run no restore')
    .action(resume)
}

const stateDir = (): string => requireConfig({ mayGenerate: false }).config.stateDir

async function handOver({ to }: { to?: string }): Promise<void> {
  const path = `/metadata/hand-over${to === undefined ? '' : `?to=${encodeURIComponent(to)}`}`
  const done = (await withProgress(
    () => 'waiting for a standby on the new host, while the database is used',
    () => inNode(() => askNode(stateDir(), 'POST', path)),
  )) as { to: string; pauseMs: number }
  printLine(`${done.to} runs the database now. Requests have waited for ${(done.pauseMs / 1000).toFixed(1)} s.`)
}

async function move({ cancel = false }: { cancel?: boolean }): Promise<void> {
  if (cancel) {
    await askNode(stateDir(), 'POST', '/metadata/move/cancel')
    return printLine('The metadata stays where it is, and takes writes.')
  }
  const urls = { global: newUrl('NEW_GLOBAL_DATABASE_URL'), regional: newUrl('NEW_REGIONAL_DATABASE_URL') }
  const folder = stateDir()
  const { rows, missing } = await followInNode<Moved>(folder, '/metadata/move', urls)
  printLine(`moved ${formatCount(rows, 'row')} to the new servers`)
  for (const name of missing) printLine(`${name} does not answer. It follows when it is back.`)
  await untilNodeServes(folder)
  printLine('The nodes use the new servers, also after a restart. The old databases are no longer used.')
}

/** The URLs come from the environment, because other users can read a password on a command line. */
function newUrl(variable: string): string {
  const text = textOf(process.env, variable)
  const given = secretFromFile(process.env, variable, readSecretFile) ?? (text === null ? null : { value: text })
  const read =
    given === null ? { must: 'the URL of an empty database' } : 'value' in given ? databaseUrl(given.value) : given
  if ('must' in read) throw new AdminError(`${variable} must be ${read.must}`)
  return read.value
}

async function resume(): Promise<void> {
  const { dropped } = (await askNode(stateDir(), 'POST', '/metadata/resume')) as { dropped: string[] }
  printLine(
    dropped.length === 0 ? 'No commit waits for a lost host.' : `Commits no longer wait for ${dropped.join(', ')}.`,
  )
}

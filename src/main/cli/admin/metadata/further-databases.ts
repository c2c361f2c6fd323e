/** The `anvil admin metadata` commands for a region with several databases. */
import type { Command } from 'commander'
import { databaseUrl } from '../../../config/values.ts'
import { AdminError, tellOperator } from '../../../../shared/admin-error.ts'
import {
  addDatabase,
  changeDatabaseUrl,
  listDatabases,
  MAX_DATABASES,
  untilBucketMoved,
} from '../../../admin/databases.ts'
import { wantBucketMove } from '../../../directory/bucket-moves.ts'
import { formatBytes } from '../../../../shared/amounts.ts'
import { clientConfigOfUrl, describe } from '../../../postgres/connection.ts'
import { withDirectory } from '../databases.ts'
import { noteCommand } from '../audited.ts'
import { printJson, printLine, printRows } from '../../output.ts'
import { operatedDirectory } from '../region-metadata.ts'

export function addFurtherDatabaseCommands(metadata: Command): void {
  metadata
    .command('add-database <url>')
    .description(
      'give this region a further Postgres database, which must be empty: new buckets go to the smallest one',
    )
    .action(add)
  metadata
    .command('set-database-url <number> <url>')
    .description(
      'say where a further database is reached from now on, for example with another password; ' +
        'each node uses it after its next start',
    )
    .action(setUrl)
  metadata
    .command('move-bucket <name>')
    .description(
      'move a bucket to another database of this region while it is used; to undo an unfinished move, ' +
        'name the database that the bucket is in',
    )
    .requiredOption('--to <number>', 'the database, as `anvil admin metadata databases` shows it')
    .action(moveBucket)
  metadata
    .command('databases')
    .description('the databases of this region, their buckets and sizes, and whether they answer')
    .option('--json', 'print JSON')
    .action(list)
}

async function add(url: string): Promise<void> {
  const config = connectionTo(url)
  const number = await withDirectory(async (client, keyring, databases) => {
    if (databases.embedded)
      throw new AdminError(
        'the metadata of this node is in its embedded Postgres: ' +
          'move it to servers of your own first (docs/operate/postgres.md)',
      )
    return addDatabase(operatedDirectory(client, keyring, databases), databases.regional, url)
  })
  printLine(
    `${describe(config)} is database ${number} of the region. ` +
      'It gets buckets as soon as all running nodes use it: `anvil admin metadata databases` shows that',
  )
}

async function setUrl(text: string, url: string): Promise<void> {
  const config = connectionTo(url)
  await withDirectory((client, keyring, databases) =>
    changeDatabaseUrl(operatedDirectory(client, keyring, databases), text, url),
  )
  printLine(`database ${text} is at ${describe(config)} for each node that starts from now on`)
}

async function moveBucket(name: string, options: { to: string }): Promise<void> {
  const to = Number(options.to)
  if (!Number.isInteger(to) || to < 0 || to >= MAX_DATABASES)
    throw new AdminError(
      `--to is ${options.to}, must be the number of a database: \`anvil admin metadata databases\` shows them`,
    )
  await withDirectory(async (client, _, { config: { region } }) => {
    const { id, from } = await wantBucketMove(client, region, name, to).catch(tellOperator)
    // From now on, the nodes move the bucket even if the user stops this command. So write the command to the audit log
    // before waiting.
    await noteCommand(client)
    await untilBucketMoved(client, { id, name, from, to }, printLine)
  })
  printLine(`the bucket ${name} is in database ${to}`)
}

async function list(options: { json?: boolean }): Promise<void> {
  const rows = await withDirectory((client, keyring, databases) =>
    listDatabases(operatedDirectory(client, keyring, databases), databases.regional),
  )
  if (options.json) return printJson(rows)
  printRows(
    rows.map((row) => ({ ...row, size: row.bytes === null ? null : formatBytes(row.bytes) })),
    ['number', 'server', 'buckets', 'size', 'state'],
  )
}

function connectionTo(url: string): ReturnType<typeof clientConfigOfUrl> {
  const read = databaseUrl(url)
  if ('must' in read) throw new AdminError(`the URL must be ${read.must}`)
  return clientConfigOfUrl(url)
}

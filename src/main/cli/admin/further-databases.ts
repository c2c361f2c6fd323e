/** anvil admin metadata add-database, databases: a region with more than one Postgres. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { databaseUrl } from '../../config/values.ts'
import { AdminError, tellOperator } from '../../../shared/admin-error.ts'
import { deploymentId } from '../../directory/deployment.ts'
import { stateOfBucketMove, wantBucketMove } from '../../directory/bucket-moves.ts'
import { connectionOf, insertDatabase, selectDatabases, setDatabaseUrl } from '../../directory/regional-databases.ts'
import { prepareFurtherDatabase } from '../../metadata/region/further-database.ts'
import { formatBytes } from '../../../shared/amounts.ts'
import { AnvilError } from '../../../shared/errors.ts'
import { databaseOf } from '../../../shared/ids.ts'
import { clientConfigOfUrl, describe, inTransaction, withClient } from '../../postgres/connection.ts'
import { migrate, MIGRATIONS } from '../../postgres/migrate.ts'
import { type AdminDatabases, withDirectory } from './databases.ts'
import { noteCommand } from './audited.ts'
import { noteOperator } from '../../admin/journal.ts'
import { operatorName } from '../operator.ts'
import { printJson, printLine, printRows } from '../output.ts'
import { withRegion } from './region-metadata.ts'

const MOST_DATABASES = 512
const LOOK_AGAIN_MS = 200

export function addFurtherDatabaseCommands(metadata: Command): void {
  metadata
    .command('add-database <url>')
    .description(
      'give this region a further Postgres database, which must be empty: new buckets go to the smallest one',
    )
    .action(addDatabase)
  metadata
    .command('set-database-url <number> <url>')
    .description(
      'say where a further database is reached from now on, for example with another password; each node uses it after its next start',
    )
    .action(setUrl)
  metadata
    .command('move-bucket <name>')
    .description(
      'move a bucket to another database of this region while it is used; to undo an unfinished move, name the database that the bucket is in',
    )
    .requiredOption('--to <number>', 'the database, as `anvil admin metadata databases` shows it')
    .action(moveBucket)
  metadata
    .command('databases')
    .description('the databases of this region, their buckets and sizes, and whether they answer')
    .option('--json', 'print JSON')
    .action(list)
}

async function addDatabase(url: string): Promise<void> {
  const config = connectionTo(url)
  const number = await withDirectory(async (client, keyring, databases) => {
    const {
      config: { region },
      regional,
      embedded,
    } = databases
    if (embedded)
      throw new AdminError(
        'the metadata of this node is in its embedded Postgres: move it to servers of your own first (docs/operate/postgres.md)',
      )
    await migrate(config, MIGRATIONS.regional)
    const added = await inTransaction(client, async () => {
      // One at a time, since each takes the next number.
      await client.query('SELECT FROM regions WHERE name = $1 FOR NO KEY UPDATE', [region])
      const taken = (await selectDatabases(client, region)).map((one) => one.number)
      const next = Math.max(0, ...taken) + 1
      if (next >= MOST_DATABASES) throw new AdminError(`a region has at most ${MOST_DATABASES} databases`)
      const id = (await deploymentId(client))!
      await withClient(regional, (first) =>
        withClient(config, (further) =>
          prepareFurtherDatabase({ first, client: further, number: next, taken, deploymentId: id, region }),
        ),
      ).catch((error: unknown) => {
        throw AnvilError.is(error, 'InvalidRequest') ? new AdminError(error.message) : error
      })
      await insertDatabase(client, keyring, region, next, url)
      return next
    })
    await withRegion(databases, (metadata) =>
      noteOperator(
        { metadata, by: operatorName() },
        { kind: 'database-added', text: `database ${added} (${describe(config)}) was added to the region` },
      ),
    )
    return added
  })
  printLine(
    `${describe(config)} is database ${number} of the region. It gets buckets as soon as all running nodes use it: \`anvil admin metadata databases\` shows that`,
  )
}

async function setUrl(text: string, url: string): Promise<void> {
  const config = connectionTo(url)
  await withDirectory(async (client, keyring, { config: { region } }) => {
    const number = Number(text)
    const known = (await selectDatabases(client, region)).find((one) => one.number === number)
    if (known?.link == null)
      throw new AdminError(`there is no further database ${text}: \`anvil admin metadata databases\` shows them`)
    const {
      rows: [there],
    } = await withClient(config, (further) =>
      further.query<{ last: string }>('SELECT last_value AS last FROM placement_group_id'),
    )
    if (databaseOf(Number(there!.last)) !== number)
      throw new AdminError(`${describe(config)} is not database ${number} of the region`)
    await setDatabaseUrl(client, keyring, region, number, url)
  })
  printLine(`database ${text} is at ${describe(config)} for each node that starts from now on`)
}

async function moveBucket(name: string, options: { to: string }): Promise<void> {
  const to = Number(options.to)
  if (!Number.isInteger(to) || to < 0 || to >= MOST_DATABASES)
    throw new AdminError(
      `--to is ${options.to}, must be the number of a database: \`anvil admin metadata databases\` shows them`,
    )
  await withDirectory(async (client, _, { config: { region } }) => {
    const { id, from } = await wantBucketMove(client, region, name, to).catch(tellOperator)
    // From now on, the nodes move the bucket even if this command is stopped. So write the audit log now.
    await noteCommand(client)
    let last = ''
    for (let state = await stateOfBucketMove(client, id); state !== null; state = await stateOfBucketMove(client, id)) {
      if (state !== '' && state !== last) printLine(state)
      last = state
      await sleep(LOOK_AGAIN_MS)
    }
    if (from === to) return
    const {
      rows: [bucket],
    } = await client.query<{ number: number }>('SELECT database_number AS number FROM buckets WHERE id = $1', [id])
    if (bucket?.number !== to)
      throw new AdminError(
        bucket === undefined
          ? `the bucket ${name} was deleted meanwhile`
          : `another command has stopped the move: the bucket ${name} is in database ${bucket.number}`,
      )
  })
  printLine(`the bucket ${name} is in database ${to}`)
}

async function list(options: { json?: boolean }): Promise<void> {
  const rows = await withDirectory(async (client, keyring, { config: { region }, regional }: AdminDatabases) => {
    const listed = await selectDatabases(client, region)
    const {
      rows: [all],
    } = await client.query<{ buckets: number }>('SELECT count(*)::integer AS buckets FROM buckets WHERE region = $1', [
      region,
    ])
    const known = listed.length > 0 ? listed : [{ number: 0, link: null, bytes: 0, buckets: all!.buckets }]
    return Promise.all(
      known.map(async ({ number, link, bytes, buckets }) => {
        const connection = link === null ? regional : connectionOf(keyring, region, link)
        const now = await withClient(connection, (one) =>
          one.query<{ bytes: string }>('SELECT pg_database_size(current_database()) AS bytes'),
        ).then(
          ({ rows: [row] }) => ({ bytes: Number(row!.bytes), state: bytes === null ? 'waits for nodes' : 'ok' }),
          (error: Error) => ({ bytes, state: `away: ${error.message}` }),
        )
        return { number, server: describe(connection), buckets, ...now }
      }),
    )
  })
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

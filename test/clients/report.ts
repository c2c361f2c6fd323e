/** The table of results, on the terminal and in docs/use/clients.md. */
import fs from 'node:fs'
import path from 'node:path'

export interface Result {
  client: string
  scenario: string
  /** Label of the server it ran against: a column. */
  server: string
  outcome: 'pass' | 'FAIL' | 'skipped'
  /** Why it failed or was skipped. */
  detail: string
  seconds: number
}

export function printTable(results: Result[]): void {
  for (const line of table(results)) console.log(line)
}

const FILE = path.resolve(import.meta.dirname, '../../docs/use/clients.md')
const INTRODUCTION =
  '`npm run test:clients` writes this page. It runs each scenario against Anvil with one and with six drives, and ' +
  'checks every byte. `npm run test:clients -- rclone nginx` renews only the rows of these clients. With ENDPOINT, ' +
  'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, it tests a server that runs already, and writes nothing.'
const CONDITIONS =
  "Anvil runs with `ANVIL_SIGNATURE_V2=true`, which only s3cmd's scenario for that signature needs. Guzzle's requests are " +
  'signed by AsyncAws; the AWS SDK for PHP itself is not tested, because Debian has no package of it.'

/** Puts the results into docs/use/clients.md. Clients that did not run keep theirs: a run of all takes long. */
export function writeReport(results: Result[], versions: Record<string, string>): void {
  const byClient = Map.groupBy(results, ({ client }) => client)
  const [oldClients = [], oldFailures = []] = fs
    .readFileSync(FILE, 'utf8')
    .split('\n## ')
    .map((section) => rows(section).filter((row) => !byClient.has(clientOf(row))))
  const clients = [...byClient].map(([client, own]) => `| ${client} | ${versions[client] ?? '-'} | ${passed(own)} |`)
  const failures = [...oldFailures, ...results.filter(({ outcome }) => outcome !== 'pass').map(failureRow)]
  fs.writeFileSync(
    FILE,
    [
      '# Clients that work with Anvil',
      '',
      INTRODUCTION,
      '',
      CONDITIONS,
      '',
      '| client | version | scenarios that pass |',
      '|---|---|---|',
      ...inOrder([...oldClients, ...clients]),
      ...(failures.length === 0
        ? []
        : ['', '## What did not pass', '', '| client | scenario | why |', '|---|---|---|', ...inOrder(failures)]),
      '',
    ].join('\n'),
  )
}

/** The scenarios of one client that have passed on every server. */
const passed = (results: Result[]): string =>
  [...Map.groupBy(results, ({ scenario }) => scenario)]
    .filter(([, runs]) => runs.every(({ outcome }) => outcome === 'pass'))
    .map(([scenario]) => scenario)
    .join('; ') || 'none'

const failureRow = ({ client, scenario, server, outcome, detail }: Result): string =>
  `| ${client} | ${scenario} | ${server}: ${outcome}, ${detail.trim().split('\n').at(-1)} |`

const inOrder = (lines: string[]): string[] =>
  lines.toSorted((a, b) => clientOf(a).localeCompare(clientOf(b), 'en', { sensitivity: 'base' }))

/** The rows of a section's table, without its head. */
const rows = (section: string): string[] =>
  section
    .split('\n')
    .filter((text) => text.startsWith('| '))
    .slice(1)
const clientOf = (row: string): string => row.split('|')[1]!.trim()

function table(results: Result[]): string[] {
  const servers = [...new Set(results.map(({ server }) => server))]
  const rows = [
    ...new Map(results.map(({ client, scenario }) => [`${client}\0${scenario}`, { client, scenario }])).values(),
  ]
  const cell = (client: string, scenario: string, server: string): string => {
    const found = results.find(
      (result) => result.client === client && result.scenario === scenario && result.server === server,
    )
    return found === undefined ? '' : `${found.outcome} (${found.seconds.toFixed(1)} s)`
  }
  return [
    `| client | scenario | ${servers.join(' | ')} |`,
    `|---|---|${servers.map(() => '---|').join('')}`,
    ...rows.map(
      ({ client, scenario }) =>
        `| ${client} | ${scenario} | ${servers.map((server) => cell(client, scenario, server)).join(' | ')} |`,
    ),
  ]
}

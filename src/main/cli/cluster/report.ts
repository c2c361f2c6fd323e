/** `anvil cluster report`. */
import { closeSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { hostname } from 'node:os'
import type { Command } from 'commander'
import { AdminError } from '../../../shared/admin-error.ts'
import type { Report } from '../../node/inquiries/report.ts'
import { software } from '../../node/inquiries/software.ts'
import { hasCode } from '../../secrets/private-file.ts'
import { requireConfig } from '../admin/databases.ts'
import { askNode } from '../node-status.ts'
import { printJson, printLine, printNotice } from '../output.ts'
import { connect, type ConnectOptions, ownNode } from './connect.ts'

interface ReportOptions extends ConnectOptions {
  json?: boolean
}

const TIMEOUT_MS = 20_000

export function addReportCommand(cluster: Command): void {
  cluster
    .command('report')
    .description('write one file for a bug report: versions, settings without secrets, health, events and metrics')
    .argument('[file]', 'a file that does not exist yet (default: anvil-report-TIME.json)')
    .option('--json', 'print JSON: the name of the file, and what it lacks')
    .option('--host <url>', 'gRPC address of the node to ask (default: PUBLIC_GRPC_ADDR)')
    .option('--tls-ca <file>', "certificates to trust beside the system's")
    .action(report)
}

async function report(given: string | undefined, { json = false, ...where }: ReportOptions): Promise<void> {
  const time = new Date().toISOString()
  const file = resolve(given ?? `anvil-report-${time.replace(/[-:]|\.\d+/g, '')}.json`)
  const gathered = await gather(where)
  const written = { time, writtenBy: { host: hostname(), versions: software() }, ...gathered }
  createFile(file, `${JSON.stringify(written, null, 2)}\n`)
  if (json) return printJson({ file, missing: gathered.missing })
  for (const line of gathered.missing) printNotice(`not in the report: ${line}`)
  printLine(`wrote ${file}`)
  printNotice('It has no secrets, but names of hosts, folders, buckets and users. Read it before you publish it.')
}

/** If no node answers, the report has only the reason and the settings of this host. */
async function gather(where: ReportOptions): Promise<Report> {
  try {
    return (await ask(where)) as Report
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    return {
      missing: [
        `the whole cluster: ${error.message.replace(/:\/\/[^/\s]*@/g, '://')}. Name a running node with --host`,
      ],
      settings: requireConfig({ mayGenerate: false }).harmless,
    }
  }
}

async function ask(where: ConnectOptions): Promise<unknown> {
  const node = where.host === undefined ? ownNode() : null
  if (node !== null) return askNode(node.stateDir, 'GET', '/report', TIMEOUT_MS)
  const client = await connect(where)
  try {
    return await client.report(TIMEOUT_MS)
  } finally {
    client.close()
  }
}

/** Creates a private file. It never writes through a link. @throws AdminError */
function createFile(file: string, text: string): void {
  let fd: number | undefined
  try {
    fd = openSync(file, 'wx', 0o600)
    writeFileSync(fd, text)
  } catch (cause) {
    if (fd !== undefined) rmSync(file)
    const why = hasCode(cause, 'EEXIST') ? 'it exists already' : (cause as Error).message
    throw new AdminError(`cannot write ${file}: ${why}. Name another file`, 'Refused', { cause })
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}

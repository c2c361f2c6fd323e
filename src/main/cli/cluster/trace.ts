/** `anvil cluster trace`. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import { AdminError } from '../../../shared/admin-error.ts'
import { formatBytes, formatCount, parseDurationMs } from '../../../shared/amounts.ts'
import { MIB } from '../../../shared/limits.ts'
import { shown } from '../../../shared/text/controls.ts'
import { msText, spentText, type TraceBatch, type TraceLine } from '../../../shared/trace/lines.ts'
import { type TraceOutput, TraceReader } from '../../../shared/trace/reader.ts'
import { askNode } from '../node-status.ts'
import { endWithReader, printLine, printNotice } from '../output.ts'
import { connect, type ConnectOptions, ownNode } from './connect.ts'

interface TraceOptions extends ConnectOptions {
  bucket?: string
  user?: string
  errors?: boolean
  slowerThan?: number
  json?: boolean
}

const TIMEOUT_MS = 10_000
/** While this much output is unread, further lines are dropped. */
const MAX_UNREAD_BYTES = MIB

export function addTraceCommand(cluster: Command): void {
  cluster
    .command('trace')
    .description('show the requests of all nodes as they end, and where each spent its time')
    .option('--bucket <name>', 'only requests for this bucket')
    .option('--user <name>', 'only requests of this user or role: NAME, or TENANT/NAME')
    .option('--errors', 'only requests that failed')
    .addOption(
      new Option('--slower-than <time>', 'only requests that took at least this long, such as 200ms or 2s').argParser(
        readThreshold,
      ),
    )
    .option('--json', 'print JSON: one object for each request, and for each notice')
    .option('--host <url>', 'gRPC address of the node to ask (default: PUBLIC_GRPC_ADDR)')
    .option('--tls-ca <file>', "certificates to trust beside the system's")
    .action(trace)
}

function readThreshold(text: string): number {
  const ms = /^\d+(\.\d+)? ?ms$/.test(text) ? Number.parseFloat(text) : parseDurationMs(text)
  if (ms === null) throw new AdminError(`--slower-than is ${text}, must be a time such as 200ms or 2s`)
  return ms
}

async function trace(options: TraceOptions): Promise<void> {
  const { bucket = '', user = '', errors = false, slowerThan = 0, json = false } = options
  endWithReader()
  const reader = new TraceReader({ bucket, user, errors, slowerThanMs: slowerThan }, json ? AS_JSON : AS_TEXT)
  const node = options.host === undefined ? ownNode() : null
  const client = node === null ? await connect(options) : null
  const take = (): Promise<TraceBatch> =>
    client?.takeTrace(reader.request, TIMEOUT_MS) ??
    (askNode(node!.stateDir, 'POST', '/trace', TIMEOUT_MS, reader.request) as Promise<TraceBatch>)
  try {
    const first = await take()
    const heard = first.nodes.filter(({ problem }) => problem === '').length
    printNotice(`tracing ${heard} of ${formatCount(first.nodes.length, 'node')}; Ctrl-C ends`)
    reader.show(first)
    await follow(reader, take)
  } finally {
    client?.close()
  }
}

/** Goes on until the process ends, also while the node that is asked restarts. */
async function follow(reader: TraceReader, take: () => Promise<TraceBatch>): Promise<never> {
  for (let isAway = false; ;) {
    await sleep(reader.pauseMs)
    try {
      reader.show(await take())
      isAway = false
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      if (!isAway) printNotice(`anvil: ${error.message}; trying again`)
      isAway = true
    }
  }
}

const isFull = (): boolean => process.stdout.writableLength > MAX_UNREAD_BYTES

const AS_JSON: TraceOutput = {
  isFull,
  line: ({ startedMs, ...line }) =>
    printLine(
      JSON.stringify({ type: 'request', time: new Date(startedMs), ...line }, (_, value: unknown) =>
        typeof value === 'number' ? Math.round(value * 1000) / 1000 : value,
      ),
    ),
  notice: (notice) => printLine(JSON.stringify(notice)),
}

const AS_TEXT: TraceOutput = {
  isFull,
  line: (line) => printLine(shown(lineText(line))),
  notice: ({ text }) => printNotice(shown(text)),
}

/** Formats a request, with its start in this host's time zone. */
function lineText(line: TraceLine): string {
  const { startedMs, bucket, key, query, receivedBytes, sentBytes, spent } = line
  const time = new Date(startedMs - new Date(startedMs).getTimezoneOffset() * 60_000).toISOString().slice(11, 23)
  const target = bucket === '' ? line.path : key === '' ? bucket : `${bucket}/${key}`
  return [
    time,
    line.host,
    [line.status || '---', line.error, line.aborted ? '(cut)' : ''].filter((part) => part !== '').join(' '),
    `${line.operation} ${target}${query === '' ? '' : `?${query}`}`,
    `${line.user === '' ? '-' : `${line.tenant}/${line.user}`} ${line.client}`.trimEnd(),
    receivedBytes > 0 ? `in ${formatBytes(receivedBytes)}` : '',
    sentBytes > 0 ? `out ${formatBytes(sentBytes)}` : '',
    `${msText(line.durationMs)}${spent === null ? '' : ` (${spentText(spent)})`}`,
  ]
    .filter((part) => part !== '')
    .join('  ')
}

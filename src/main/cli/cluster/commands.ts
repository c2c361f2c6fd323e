/** The `anvil cluster` commands. They ask any node for the state of the cluster, its events, or an invitation. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { ClusterStatus__Output } from '../../grpc/generated/anvil/v1/ClusterStatus.ts'
import type { Event__Output } from '../../grpc/generated/anvil/v1/Event.ts'
import { AdminError } from '../../../shared/admin-error.ts'
import { sinceOption } from '../admin/age.ts'
import { clusterTable } from './table.ts'
import { connect, type ConnectOptions, ownNode } from './connect.ts'
import { addInviteCommand } from './invite.ts'
import { addMayStopCommand } from './may-stop.ts'
import { addReportCommand } from './report.ts'
import { addTraceCommand } from './trace.ts'
import { askNode } from '../node-status.ts'
import { endWithReader, printJson, printLine } from '../output.ts'

interface StatusOptions extends ConnectOptions {
  watch?: boolean
  json?: boolean
}

export function addClusterCommands(program: Command): void {
  const cluster = program.command('cluster').description('the cluster of a region, as one of its nodes sees it')
  cluster
    .command('status')
    .description('health, nodes, drives, redundancy, databases')
    .option('--watch', 'keep running, and show each change')
    .option('--json', 'print JSON: one object, or with --watch one for each change')
    .option('--host <url>', 'gRPC address of the node to ask (default: PUBLIC_GRPC_ADDR)')
    .option('--tls-ca <file>', "certificates to trust beside the system's")
    .action(status)
  cluster
    .command('events')
    .description('what happened in the region and why, in the last 30 days')
    .addOption(sinceOption('how far back, such as 30m, 12h or 7d', '1d'))
    .option('--follow', 'keep running, and show each new event')
    .option('--json', 'print JSON: one array, or with --follow one object for each event')
    .option('--host <url>', 'gRPC address of the node to ask (default: PUBLIC_GRPC_ADDR)')
    .option('--tls-ca <file>', "certificates to trust beside the system's")
    .action(events)
  addMayStopCommand(cluster)
  addTraceCommand(cluster)
  addReportCommand(cluster)
  addInviteCommand(cluster)
}

interface EventsOptions extends ConnectOptions {
  since: number
  follow?: boolean
  json?: boolean
}

/** The timeout of one request to the node. */
const TIMEOUT_MS = 10_000
const POLL_MS = 1000

/**
 * Each poll for new events starts this many ids before the last event that it has seen. Events that are written at the
 * same time may become visible out of order, so a poll without this overlap could miss one.
 */
const OVERLAP = 100

async function events({ since, follow = false, json = false, ...where }: EventsOptions): Promise<void> {
  endWithReader()
  const node = follow || where.host !== undefined ? null : ownNode()
  const client = node === null ? await connect(where) : null
  const next = (after: number): Promise<Event__Output[]> =>
    client?.events({ youngerThanMs: since, afterId: after }, TIMEOUT_MS) ??
    (askNode(node!.stateDir, 'GET', `/events?younger=${since}&after=${after}`, TIMEOUT_MS) as Promise<Event__Output[]>)
  let shown = new Set<number>()
  let last = 0
  /** Fetches the events that were not shown yet. */
  const fresh = async (): Promise<Event__Output[]> => {
    const found: Event__Output[] = []
    for (let after = Math.max(0, last - OVERLAP); ; after = last) {
      const page = await next(after)
      found.push(...page.filter(({ id }) => !shown.has(id)))
      if (page.length === 0 || page.at(-1)!.id <= last) break
      last = page.at(-1)!.id
      shown = new Set([...shown, ...page.map(({ id }) => id)].filter((id) => id > last - 2 * OVERLAP))
    }
    // Sort by time, not by id. While the database is down, nodes hold their events in memory and store them later. So
    // an older event can have a higher id.
    return found.toSorted((a, b) => a.timeMs - b.timeMs)
  }
  const show = (event: Event__Output): void => printLine(json ? JSON.stringify(eventJson(event)) : eventLine(event))
  try {
    if (!follow) {
      const all = await fresh()
      if (json) printJson(all.map(eventJson))
      else if (all.length === 0) printLine('nothing happened')
      else all.forEach(show)
      return
    }
    await pollForEver(async () => {
      for (const event of await fresh()) show(event)
    })
  } finally {
    client?.close()
  }
}

const eventJson = ({ timeMs, details, ...event }: Event__Output): object => ({
  time: new Date(timeMs).toISOString(),
  ...event,
  details: details === '' ? {} : (JSON.parse(details) as object),
})

/** Formats an event in this host's time zone: `2026-03-01 12:30:05  host3  drive /mnt/a is full`. */
function eventLine({ timeMs, nodeId, nodeName, text, namedText }: Event__Output): string {
  const time = new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000)
    .toISOString()
    .slice(0, 19)
    .replace('T', ' ')
  const writer = nodeId === '' ? 'operator' : nodeName && nodeName !== nodeId ? nodeName : nodeId.slice(-8)
  return `${time}  ${writer.padEnd(8)}  ${namedText || text}`
}

/** Calls `look` every POLL_MS, until the process ends. If the node does not answer, prints the error and continues. */
async function pollForEver(look: () => Promise<void>): Promise<never> {
  for (;;) {
    try {
      await look()
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      process.stderr.write(`anvil: ${error.message}; trying again\n`)
    }
    await sleep(POLL_MS)
  }
}

async function status({ watch = false, json = false, ...where }: StatusOptions): Promise<void> {
  endWithReader()
  const show = (answer: ClusterStatus__Output): void => {
    if (json) return watch ? printLine(JSON.stringify(answer)) : printJson(answer)
    if (watch && process.stdout.isTTY) process.stdout.write('\x1b[2J\x1b[H')
    for (const line of clusterTable(answer, Date.now())) printLine(line)
    if (watch) printLine('')
  }
  const node = watch || where.host !== undefined ? null : ownNode()
  if (node !== null) return show((await askNode(node.stateDir, 'GET', '/cluster', TIMEOUT_MS)) as ClusterStatus__Output)
  const client = await connect(where)
  try {
    if (!watch) return show(await client.status(TIMEOUT_MS))
    await pollForEver(async () => {
      for await (const answer of client.watch()) show(answer)
    })
  } finally {
    client.close()
  }
}

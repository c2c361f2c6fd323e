/** Gathers what `anvil cluster report` writes. A part that fails or hangs is named, and the others go on. */
import { within } from '../../../shared/concurrency/timeout.ts'
import { DAY_MS } from '../../../shared/s3/lifecycle.ts'
import { withoutUrlSecrets } from '../../../shared/s3/url-secrets.ts'
import { nextEvents } from '../../grpc/event-pages.ts'
import type { MetadataPart } from '../../metadata/contract.ts'
import type { AllNodes } from './all-nodes.ts'

/** The parts of a report by name. No part may have a secret. */
export type ReportParts = Readonly<Record<string, () => unknown>>

/** `missing` has one line for each part or node that the report lacks. */
export type Report = { missing: string[] } & Record<string, unknown>

/** The status of the cluster waits five seconds for a busy database. */
const REGION_PART_MS = 8000
const NODE_PART_MS = 4000
const NODE_MS = 8000
const EVENTS_AGE_MS = 7 * DAY_MS
const MAX_EVENTS = 5000

/**
 * @param parts.node what each node says of itself
 * @param parts.region what only the node that is asked says
 */
export async function offerReport(
  nodes: AllNodes,
  parts: { node: ReportParts; region: ReportParts },
): Promise<() => Promise<Report>> {
  const ask = await nodes.offer<null, Report>('report', NODE_MS, () => gather(parts.node, NODE_PART_MS))
  return async () => {
    const [{ missing, ...region }, { answered, silent }] = await Promise.all([
      gather(parts.region, REGION_PART_MS),
      ask(null),
    ])
    return withoutSecrets({
      missing: [
        ...missing,
        ...silent.map(({ host, nodeId, problem }) => `${host} (node ${nodeId}): ${problem}`),
        ...answered.flatMap(({ host, nodeId, output }) =>
          output.missing.map((one) => `${host} (node ${nodeId}): ${one}`),
        ),
      ],
      ...region,
      nodes: answered.map(({ host, nodeId, output }) => ({ host, nodeId, ...output })),
      silentNodes: silent,
    })
  }
}

async function gather(parts: ReportParts, timeoutMs: number): Promise<Report> {
  const missing: string[] = []
  const entries = await Promise.all(
    Object.entries(parts).map(async ([name, part]): Promise<[string, unknown]> => {
      try {
        return [name, await within(timeoutMs, Promise.resolve(part()))]
      } catch (error) {
        missing.push(`${name}: ${(error as Error).message}`)
        return [name, null]
      }
    }),
  )
  return { missing, ...Object.fromEntries(entries) }
}

/** The newest events of the last week, oldest first. */
export async function recentEvents(metadata: MetadataPart<{ journal: 'list' }>): Promise<unknown[]> {
  let events: Awaited<ReturnType<typeof nextEvents>> = []
  for (;;) {
    const page = await nextEvents(metadata, { youngerThanMs: EVENTS_AGE_MS, afterId: events.at(-1)?.id })
    if (page.length === 0) return events
    events = [...events, ...page].slice(-MAX_EVENTS)
  }
}

/** The texts of errors come from libraries and other servers too, and may repeat a URL with its password. */
const withoutSecrets = (report: Report): Report =>
  JSON.parse(JSON.stringify(report), (_, value: unknown) =>
    typeof value === 'string' ? withoutUrlSecrets(value).replace(/:\/\/[^/\s]*@/g, '://REDACTED@') : value,
  ) as Report

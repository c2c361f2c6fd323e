/** `anvil bench`: measures a running node or cluster over S3, as any client would. */
import { formatCount } from '../../../shared/amounts.ts'
import { S3Client, type Connection } from '../../s3/client.ts'
import type { ConnectionOptions } from '../files/connection.ts'
import { EXIT_FAILED, explained, FileCommandError } from '../files/outcome.ts'
import { inSession } from '../files/session.ts'
import { printJson, printLine, printNotice } from '../output.ts'
import { withProgress } from '../progress.ts'
import type { LoadOptions } from './commands.ts'
import { carriesBodies, failuresOf, figureText, hasFailures, loadName, perSecond, throughput } from './load.ts'
import type { Load, LoadResult } from './load.ts'
import { isLimitedByLoad, planOf, PlanRun } from './plan.ts'
import { withScratchBucket } from './scratch-bucket.ts'

interface BenchOptions extends LoadOptions, ConnectionOptions {
  nodes?: string[]
}

type Measured = Load & LoadResult

export function bench(options: BenchOptions): Promise<void> {
  // The test bucket is created and removed through a single endpoint. If the user gave no --endpoint, use the first
  // address of --nodes.
  const endpoint = options.endpoint ?? options.nodes?.[0]
  return inSession({ ...options, ...(endpoint !== undefined && { endpoint }) }, async ({ client, signal }) => {
    const plan = planOf(options)
    const { connection } = client
    const nodes = options.nodes?.map((url) => ({ ...connection, endpoint: url })) ?? [connection]
    const endpoints = nodes.map((node) => node.endpoint)
    // With --json, standard output is only for the JSON. The table then goes to standard error, to show the progress.
    const show = options.json ? printNotice : printLine
    const results: Measured[] = []
    const kernels: Record<string, string[]> = {}
    await withScratchBucket(connection, async (bucket) => {
      for (const node of nodes) kernels[node.endpoint] = await checkNode(node, bucket, signal)
      printNotice(`Measuring ${endpoints.join(', ')} in anvil://${bucket}`)
      for (const [url, names] of Object.entries(kernels))
        if (names.length > 0) printNotice(`Kernels of ${url}: ${names.join(', ')}`)
      show(row(HEAD))
      const run = new PlanRun(plan, { nodes, bucket, signal })
      for (const [index, load] of plan.loads.entries()) {
        const progress = (): string =>
          `${index + 1} of ${plan.loads.length}: ${run.doing}, ${formatCount(plan.generator.startedRequests, 'request')}`
        results.push({ ...load, ...(await withProgress(progress, () => run.measure(load))) })
        show(row(cellsOf(results.at(-1)!)))
      }
    })
    if (options.json) printJson({ endpoints, results: results.map(jsonOf), kernels })
    const limited = results.filter(isLimitedByLoad).map(loadName)
    if (limited.length > 0)
      printNotice(
        `The load itself was the limit for ${limited.join(', ')}. Try more --load-threads, or more client hosts.`,
      )
    if (results.some(hasFailures))
      throw new FileCommandError('some requests failed; they count in no throughput and no latency', EXIT_FAILED)
  })
}

/**
 * Checks that the node can list the test bucket, which shows that it belongs to the same cluster. The request also
 * verifies the node's TLS certificate, which autocannon does not do.
 * @returns the node's kernels for hashes and parity. Other servers and older nodes name none
 */
async function checkNode(node: Connection, bucket: string, signal: AbortSignal): Promise<string[]> {
  const client = new S3Client(node, signal)
  try {
    await client.text({ method: 'GET', bucket, query: { 'list-type': '2' } })
    const { headers } = await client.text({ method: 'HEAD', bucket, headers: { 'x-anvil-kernels': 'true' } })
    return String(headers['x-anvil-kernels'] ?? '').match(/[\w:+/-]+/g) ?? []
  } catch (error) {
    const why = explained(error, node.endpoint)
    if (why === null) throw error
    throw new FileCommandError(`cannot use the new bucket at ${node.endpoint}: ${why.text}`, why.exitCode)
  } finally {
    client.close()
  }
}

const HEAD = ['LOAD (CONNECTIONS)', 'REQUESTS/S', 'MB/S', 'P50 MS', 'P99 MS', 'FAILED']

const cellsOf = (one: Measured): string[] => [
  loadName(one),
  ...[perSecond(one), carriesBodies(one) ? throughput(one) : NaN, one.p50Ms, one.p99Ms].map(figureText),
  failuresOf(one),
]

/**
 * Formats one row of the table. The column widths are fixed, because each row is printed before the later rows are
 * known.
 */
const row = ([name, ...cells]: readonly string[]): string =>
  [name!.padEnd(26), ...cells.slice(0, -1).map((cell) => cell.padStart(10)), cells.at(-1)].join('  ')

const jsonOf = (one: Measured): object => ({
  operation: one.operation,
  sizeBytes: one.sizeBytes,
  connections: one.connections,
  signedPayload: one.signedPayload,
  seconds: one.elapsedMs / 1000,
  requests: one.requests,
  requestsPerSecond: perSecond(one),
  bytesPerSecond: throughput(one) * 1e6,
  p50Ms: one.p50Ms,
  p99Ms: one.p99Ms,
  maxMs: one.maxMs,
  failures: one.failures,
  limitedByLoad: isLimitedByLoad(one),
})

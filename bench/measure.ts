/** Runs one load against one target, and measures what it costs the target. */
import { addedFailures, type Load, type LoadResult, type RunLimit } from '../src/main/cli/bench/load.ts'
import { LoadGenerator } from '../src/main/cli/bench/load-generator.ts'
import type { RequestPattern } from '../src/main/cli/bench/request-heads.ts'
import { prefixOf, runLoad, writeObjects, type Workload } from '../src/main/cli/bench/workload.ts'
import { S3Client } from '../src/main/s3/client.ts'
import { timesOf, type Plan } from './cases.ts'
import { combined, counting, type Counts } from './counts.ts'
import { peakMemoryBytes, resetPeakMemory, usedSince, type NetworkCount, type ThreadUse } from './processes.ts'
import { connectionTo, type Target } from './target.ts'

export interface Measurement extends Load, LoadResult {
  target: string
  serverCpuSeconds: number
  databaseCpuSeconds: number
  network: NetworkCount | null
  counts: Counts | null
  /** What the threads of each node used. */
  threads: ThreadUse[][]
  /** The peak memory of the server process during this load. */
  peakMemoryBytes: number
}

export const BUCKET = 'bench'

const generator = new LoadGenerator()
const workloadOf = (target: Target, bucket: string): Workload => ({ generator, nodes: [connectionTo(target)], bucket })

export async function createBucket(target: Target, bucket = BUCKET): Promise<void> {
  const client = new S3Client(connectionTo(target))
  await client.text({ method: 'PUT', bucket }).finally(() => client.close())
}

/** Writes the objects that loads of this size read. */
export const fill = (target: Target, sizeBytes: number, objects: number): Promise<void> =>
  writeObjects(workloadOf(target, BUCKET), sizeBytes, objects)

/** @param plan a plan begins with its warm-up; a limit has none */
export async function measure(
  target: Target,
  load: Load,
  objects: number,
  plan: Plan | RunLimit,
  bucket = BUCKET,
): Promise<Measurement> {
  const run = (limit: RunLimit): Promise<LoadResult> => runLoad(workloadOf(target, bucket), load, limit, objects)
  const warmUp = 'warmUpMs' in plan ? [await run({ durationMs: plan.warmUpMs })] : []
  const limit = 'warmUpMs' in plan ? { durationMs: timesOf(plan, load).measureMs } : plan
  const measured = await measureRun(target, load, () => run(limit))
  return { ...measured, failures: addedFailures([...warmUp, measured]) }
}

/** Sends the requests of a pattern, or reads `objects` of those that `fill` has written. */
export const send = (
  target: Target,
  load: Load,
  limit: RunLimit,
  { objects = 0, pattern }: { objects?: number; pattern?: RequestPattern },
): Promise<LoadResult> =>
  generator.run({
    load,
    nodes: [connectionTo(target)],
    bucket: BUCKET,
    prefix: prefixOf(load.sizeBytes),
    objects,
    pattern,
    limit,
  })

/** Adds up two measurements of one load. Latencies, threads and memory are those of the first. */
export const sumOf = (a: Measurement, b: Measurement): Measurement => ({
  ...a,
  elapsedMs: a.elapsedMs + b.elapsedMs,
  requests: a.requests + b.requests,
  bodyBytes: a.bodyBytes + b.bodyBytes,
  failures: addedFailures([a, b]),
  loadCpuSeconds: a.loadCpuSeconds + b.loadCpuSeconds,
  serverCpuSeconds: a.serverCpuSeconds + b.serverCpuSeconds,
  databaseCpuSeconds: a.databaseCpuSeconds + b.databaseCpuSeconds,
  network: a.network && b.network && combined(a.network, b.network),
  counts: a.counts && b.counts && combined(a.counts, b.counts),
})

/** Measures what `run` costs the target. */
export async function measureRun(
  target: Target,
  load: Load,
  run: () => Promise<LoadResult>,
  isCounted = false,
): Promise<Measurement> {
  resetPeakMemory(target.pid())
  const before = { cpu: target.cpu(), network: target.network?.(), threads: target.threads?.() ?? [] }
  const [result, counts] = isCounted ? await counting(target, run) : [await run(), null]
  const after = { cpu: target.cpu(), network: target.network?.(), threads: target.threads?.() ?? [] }
  return {
    target: target.name,
    operation: load.operation,
    sizeBytes: load.sizeBytes,
    connections: load.connections,
    signedPayload: load.signedPayload,
    ...result,
    counts,
    serverCpuSeconds: after.cpu.server - before.cpu.server,
    databaseCpuSeconds: after.cpu.database - before.cpu.database,
    peakMemoryBytes: peakMemoryBytes(target.pid()),
    threads: after.threads.map((uses, i) => usedSince(before.threads[i]!, uses)),
    network: after.network && before.network ? combined(after.network, before.network, -1) : null,
  }
}

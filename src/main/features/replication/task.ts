/**
 * Replicates buckets to other stores (docs/internals/replication.md). Each destination has its own queue, so a slow
 * destination delays no other.
 */
import { waitAtMost } from '../../../shared/concurrency/timeout.ts'
import { formatAge, formatCount } from '../../../shared/amounts.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import { destinationListener, usedDestinations } from '../../../shared/s3/replication.ts'
import type { ConfiguredBucket, Directory } from '../../directory/contract.ts'
import type { MetadataPart } from '../../metadata/contract.ts'
import type { BackgroundTask, Progress } from '../../tasks/background.ts'
import { ReplicationQueue, type QueueOptions } from './queue.ts'

/** How far the replication of one bucket to one destination is behind. */
export interface ReplicationLag {
  bucket: string
  destination: string
  /** The number of changes that are not sent yet. Counting stops at 100,000 (MOST_COUNTED). */
  waiting: number
  /** How long the oldest change has waited. */
  lagMs: number
}

export interface ReplicationOptions extends QueueOptions {
  metadata: QueueOptions['metadata'] & MetadataPart<{ events: 'backlog' }>
  directory: Pick<Directory, 'bucketWithId' | 'configuredBuckets'>
  region: string
}

/** The pause between rounds while no bucket has a replication destination. */
const IDLE_MS = 15_000
const LOOK_MS = 1000
const MEASURE_MS = 5000
export const MOST_COUNTED = 100_000

interface Running {
  queue: ReplicationQueue
  /** The current or most recent call of `queue.run`. It has ended if `isRunning` is false. */
  run: Promise<void>
  isRunning: boolean
}

export function replication(
  options: ReplicationOptions,
): BackgroundTask & { lags(): readonly ReplicationLag[]; warnings(): string[] } {
  const { metadata, directory, region, logger } = options
  const queues = new Map<string, Running>()
  let lags = new Map<string, ReplicationLag>()
  let measuredMs = -Infinity

  const destinationsOf = async ({ id: bucketId, name: bucket }: ConfiguredBucket) =>
    usedDestinations((await directory.bucketWithId(bucketId))?.configuration ?? {}).map((to) => ({
      id: to.id,
      name: to.name,
      listener: destinationListener(to),
      bucketId,
      bucket,
    }))

  return {
    name: 'replication',
    get idleMs() {
      return queues.size === 0 ? IDLE_MS : LOOK_MS
    },
    lags: () => [...lags.values()],
    warnings: () => [...lags.values()].filter(({ waiting }) => waiting >= MOST_COUNTED).map(backlogWarning),
    async round(progress, signal) {
      const wanted: Awaited<ReturnType<typeof destinationsOf>> = []
      for (const bucket of await directory.configuredBuckets(region, 'destinations'))
        wanted.push(...(await destinationsOf(bucket)))
      for (const to of wanted) {
        let one = queues.get(to.id)
        if (one === undefined)
          queues.set(
            to.id,
            (one = { queue: new ReplicationQueue(options, to.bucketId, to), run: Promise.resolve(), isRunning: false }),
          )
        if (!one.isRunning) beginRun(one, logger, progress, signal)
      }
      for (const [id, { isRunning }] of queues)
        if (!isRunning && !wanted.some((one) => one.id === id)) queues.delete(id)
      const runs = Promise.all([...queues.values()].map(({ run }) => run))
      await waitAtMost(LOOK_MS, runs)
      if (monotonicMs() - measuredMs > MEASURE_MS) {
        measuredMs = monotonicMs()
        lags = new Map(
          await Promise.all(
            wanted.map(async ({ id, bucketId, bucket, name, listener }) => {
              const { events, oldestMs } = await metadata.events.backlog(bucketId, listener, MOST_COUNTED)
              return [id, { bucket, destination: name, waiting: events, lagMs: oldestMs }] as const
            }),
          ),
        )
      }
      progress.now = [...lags]
        .filter(([, { waiting }]) => waiting !== 0)
        .map(([id, lag]) => describeLag(lag, queues.get(id)?.queue.problem ?? ''))
        .join('; ')
      // On shutdown, the node waits only for this round. So wait here until the changes in flight are sent.
      if (signal.aborted) await runs
      return [...queues.values()].some(({ isRunning }) => isRunning)
    },
  }
}

function beginRun(one: Running, logger: QueueOptions['logger'], progress: Progress, signal: AbortSignal): void {
  one.isRunning = true
  one.run = one.queue
    .run(progress, signal)
    .catch((error: unknown) => {
      const why = error instanceof Error ? error.message : String(error)
      if (!signal.aborted) logger.warn({ err: error }, `replication was interrupted, and goes on: ${why}`)
    })
    .finally(() => (one.isRunning = false))
}

const describeLag = ({ bucket, destination, waiting, lagMs }: ReplicationLag, problem: string): string =>
  `${bucket} to ${destination}: ${formatCount(waiting, 'change waits', 'changes wait')}, the oldest for ${formatAge(lagMs)}` +
  (problem === '' ? '' : ` (${problem})`)

const backlogWarning = ({ bucket, destination }: ReplicationLag): string =>
  `${MOST_COUNTED} or more changes of bucket ${bucket} wait for the destination ${destination} ` +
  'and take space in the database: `anvil admin background` shows why'

/**
 * Scans the buckets that have lifecycle rules. A "pass" is one scan of a bucket. It runs once a day, and after each
 * change of the rules. Each round of the task handles one page and saves the position, so any node can continue the pass.
 */
import type { Logger } from '../../../shared/logger.ts'
import type { Bucket, Directory } from '../../directory/contract.ts'
import type { LifecyclePlace, MetadataPart, PassKind } from '../../metadata/contract.ts'
import { count, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import { remembered } from '../../tasks/remembered.ts'
import { TenantTurns } from '../../tasks/tenant-turns.ts'

const IDLE_MS = 60_000
/** How long the list of buckets with lifecycle rules is cached. New rules are noticed after this time. */
const RULES_KNOWN_MS = 5000
const START: LifecyclePlace = { table: 'objects', key: '' }

export interface PassOptions {
  metadata: MetadataPart<{ lifecycle: 'passes' | 'notePass' }>
  directory: Pick<Directory, 'configuredBuckets' | 'bucketWithId'>
  region: string
  logger: Pick<Logger, 'warn'>
  dayMs: number
}

export interface PageWork {
  bucket: Bucket
  place: LifecyclePlace
  /** By the database's clock. */
  nowMs: number
  progress: Progress
  signal: AbortSignal
}

export interface Pass {
  name: string
  kind: PassKind
  /** A change of this text begins a new pass through each bucket. @default '' */
  version?(): string
  /** Handles one page. Returns the position of the next one, null if the bucket is finished, or `waits`. */
  page(work: PageWork): Promise<LifecyclePlace | null | 'waits'>
}

export function bucketPasses({ metadata, directory, region, dayMs, logger }: PassOptions, work: Pass): BackgroundTask {
  const configured = remembered(RULES_KNOWN_MS, () => directory.configuredBuckets(region, 'lifecycle'))
  const idleMs = Math.min(IDLE_MS, dayMs / 2)
  const turns = new TenantTurns()
  return {
    name: work.name,
    idleMs,
    async round(progress, signal) {
      const buckets = await configured()
      const { nowMs, passes } = await metadata.lifecycle.passes(
        buckets.map(({ id }) => id),
        work.kind,
      )
      const next = turns.next(
        buckets.flatMap((bucket) => {
          const pass = `${Math.floor(nowMs / dayMs)} ${bucket.changedMs}${work.version?.() ?? ''}`
          const last = passes.get(bucket.id)
          // If the bucket has an unfinished scan, continue that scan first, even if it began on an earlier day.
          if (last !== undefined && last.place !== null) return [{ ...bucket, pass: last.name, place: last.place }]
          return last?.name === pass ? [] : [{ ...bucket, pass, place: START }]
        }),
      )
      if (next === undefined) return false
      progress.now = `${next.name}: ${next.place.table} from ${JSON.stringify(next.place.key)}`
      try {
        await turns.run(next, async () => {
          const bucket = await directory.bucketWithId(next.id)
          // Skip a bucket while it imports from another store. The import would not know that a lifecycle rule has
          // deleted an object, and would copy the object again.
          const place =
            bucket === null || bucket.configuration.import !== undefined
              ? 'waits'
              : await work.page({ bucket, place: next.place, nowMs, progress, signal })
          if (place === 'waits') return turns.rest(next, Math.min(idleMs, RULES_KNOWN_MS))
          if (!signal.aborted) await metadata.lifecycle.notePass(next.id, { name: next.pass, place }, work.kind)
        })
      } catch (error) {
        if (signal.aborted) throw error
        turns.rest(next, idleMs)
        count(progress, 'failed')
        const why = error instanceof Error ? error.message : String(error)
        logger.warn(
          { err: error, bucket: next.name, tenantId: next.tenantId },
          `${work.name} failed, trying again later: ${why}`,
        )
      }
      return true
    },
  }
}

/**
 * Deletes the objects, versions and uploads that have expired under the lifecycle rules of their bucket.
 * A deletion is committed like a client's DELETE, but only if the row has not changed since the scan read it.
 */
import { TimeSlices } from '../../../shared/time-slices.ts'
import { AnvilError } from '../../../shared/errors.ts'
import { daysAgoMs, type LifecycleRule } from '../../../shared/s3/lifecycle.ts'
import type { Bucket } from '../../directory/contract.ts'
import type {
  ExpiringObject,
  ExpiringVersion,
  LifecyclePlace,
  MetadataPart,
  OldRows,
  Page,
} from '../../metadata/contract.ts'
import type { ObjectStore } from '../../objects/contract.ts'
import { count, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import { type ReplicationMetadata, withoutUnreplicated } from '../replication/unreplicated.ts'
import { dueTransition, expires } from './conflicts.ts'
import { bucketPasses, type PageWork, type PassOptions } from './passes.ts'

/**
 * After each page, the task pauses for REST times the time that the page took. This leaves most of the time to client
 * requests.
 */
const REST = 4
const PAGE_ROWS = 10_000
/**
 * How many deletions are sent to the database at once. The number is limited, because the writes of clients wait in the
 * same queue to be committed.
 */
const DELETED_TOGETHER = 250

export interface LifecycleOptions extends PassOptions {
  metadata: MetadataPart<{
    lifecycle: 'passes' | 'notePass' | 'objects' | 'versions' | 'uploads'
    objects: 'expire'
    uploads: 'abort'
    buckets: 'versions'
  }> &
    ReplicationMetadata
  store: Pick<ObjectStore, 'knownClasses'>
  /** The rows per database query. @default PAGE_ROWS */
  pageRows?: number
}

export function lifecycle(options: LifecycleOptions): BackgroundTask {
  const { metadata, store, dayMs, pageRows = PAGE_ROWS } = options
  return { ...bucketPasses(options, { name: 'lifecycle rules', kind: 'expiry', page }), rest: REST }

  /**
   * Applies the lifecycle rules to one page of rows. Returns the position of the next page, or null if the bucket is
   * finished.
   */
  async function page({ bucket, place, nowMs, progress, signal }: PageWork): Promise<LifecyclePlace | null> {
    const { id, configuration } = bucket
    const rules = (configuration.lifecycle ?? []).filter(({ enabled }) => enabled)
    const ago = (days: number): number => daysAgoMs(days, nowMs, dayMs)
    const after = <Row>(
      { next }: Page<Row>,
      table: LifecyclePlace['table'],
      following: LifecyclePlace | null,
    ): LifecyclePlace | null => (next === null ? following : { table, ...next })
    switch (place.table) {
      case 'objects': {
        const found = await metadata.lifecycle.objects(id, expiringObjects(rules, nowMs, ago), place.key, pageRows)
        const due = await withoutMoving(bucket, rules, nowMs, found.rows)
        if (due.length < found.rows.length) count(progress, 'moves first', found.rows.length - due.length)
        await expire(bucket, due, 'objects', progress, signal)
        return after(found, 'objects', { table: 'versions', key: '' })
      }
      case 'versions': {
        const found = await metadata.lifecycle.versions(id, expiringVersions(rules, nowMs, ago), place, pageRows)
        const expired: ExpiringVersion[] = []
        const slices = new TimeSlices()
        for (const version of found.rows) {
          await slices.pause()
          if (rules.some((rule) => expires(rule, version, ago))) expired.push(version)
        }
        await expire(bucket, expired, 'versions', progress, signal)
        return after(found, 'versions', { table: 'uploads', key: '' })
      }
      case 'uploads': {
        const old = rules.flatMap(({ filter, abortUploadsAfterDays: days }): OldRows[] =>
          days === undefined ? [] : [{ filter, beforeMs: ago(days) }],
        )
        const found = old.length === 0 ? [] : await metadata.lifecycle.uploads(id, old, DELETED_TOGETHER)
        for (const { key, uploadId } of found) {
          if (signal.aborted) break
          await metadata.uploads.abort(id, key, uploadId).then(() => count(progress, 'uploads'), unlessGone)
        }
        return found.length === DELETED_TOGETHER ? place : null
      }
    }
  }

  /** Leaves out the objects whose transition comes before their delete marker. A later pass finds them again. */
  async function withoutMoving(
    { id }: Bucket,
    rules: readonly LifecycleRule[],
    nowMs: number,
    rows: readonly ExpiringObject[],
  ): Promise<readonly ExpiringObject[]> {
    if (rows.length === 0 || rules.every(({ transitions }) => transitions === undefined)) return rows
    const { versioning } = await metadata.buckets.versions(id)
    if (versioning === null) return rows
    const ruled = { rules, versioning, classes: store.knownClasses(), nowMs, dayMs }
    const staying: ExpiringObject[] = []
    const slices = new TimeSlices()
    for (let at = 0; at < rows.length; at += DELETED_TOGETHER) {
      const some = rows.slice(at, at + DELETED_TOGETHER)
      const objects = await Promise.all(some.map(({ key }) => metadata.objects.head(id, key)))
      for (const [i, object] of objects.entries()) {
        await slices.pause()
        const target = object === null ? null : dueTransition(ruled, object, null)
        if (target === null || target === object?.storageClass) staying.push(some[i]!)
      }
    }
    return staying
  }

  async function expire(
    bucket: Bucket,
    rows: readonly ExpiringObject[],
    counter: string,
    progress: Progress,
    signal: AbortSignal,
  ): Promise<void> {
    for (let at = 0; at < rows.length && !signal.aborted; at += DELETED_TOGETHER) {
      const due = rows.slice(at, at + DELETED_TOGETHER)
      const free = await withoutUnreplicated(metadata, bucket, due)
      if (free.length < due.length) count(progress, 'not replicated', due.length - free.length)
      const outcomes = await Promise.all(free.map((row) => metadata.objects.expire(bucket.id, row)))
      for (const outcome of outcomes) count(progress, outcome === 'expired' ? counter : outcome)
    }
  }
}

/** Ignores the error if somebody has completed or aborted the upload meanwhile. */
function unlessGone(error: unknown): void {
  if (!AnvilError.is(error, 'NoSuchUpload')) throw error
}

const expiringObjects = (rules: readonly LifecycleRule[], nowMs: number, ago: (days: number) => number): OldRows[] =>
  rules.flatMap(({ filter, expiration: { days, dateMs } = {} }) => {
    if (days !== undefined) return [{ filter, beforeMs: ago(days) }]
    return dateMs !== undefined && dateMs <= nowMs ? [{ filter, beforeMs: nowMs }] : []
  })

/**
 * Returns the conditions for the database query that finds versions that may have expired. A rule counts the days since
 * a version became noncurrent, but the query counts the days since it was written. A version is written before it
 * becomes noncurrent, so the query may return too many rows but misses none. `expires` then does the exact check.
 */
const expiringVersions = (rules: readonly LifecycleRule[], nowMs: number, ago: (days: number) => number): OldRows[] =>
  rules.flatMap(({ filter, noncurrent, expiration: { days, deleteMarkers } = {} }) => [
    ...(noncurrent === undefined ? [] : [{ filter, beforeMs: ago(noncurrent.days) }]),
    ...(deleteMarkers === true || days !== undefined
      ? [{ filter, beforeMs: days === undefined ? nowMs : ago(days), deleteMarkers: true as const }]
      : []),
  ])

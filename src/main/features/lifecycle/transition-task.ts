/**
 * Moves objects and versions to the storage classes that the lifecycle rules of their bucket name. It is a task of its
 * own, because moving takes much longer than deleting, which must not wait for it.
 */
import { AnvilError } from '../../../shared/errors.ts'
import { nativeErrorKind } from '../../../shared/native.ts'
import { forEachOf } from '../../../shared/concurrency/for-each.ts'
import { daysAgoMs, transitionFilter, type LifecycleRule } from '../../../shared/s3/lifecycle.ts'
import type { StorageClass } from '../../../shared/s3/storage-classes.ts'
import type {
  DatabaseIdentity,
  ExpiringObject,
  ExpiringVersion,
  LifecyclePlace,
  MetadataPart,
  OldRows,
} from '../../metadata/contract.ts'
import type { ObjectStore, TransitionRequest } from '../../objects/contract.ts'
import { count, type BackgroundTask } from '../../tasks/background.ts'
import { withoutUnreplicated, type ReplicationMetadata } from '../replication/unreplicated.ts'
import { dueTransition, type RuledBucket } from './conflicts.ts'
import { bucketPasses, type PageWork, type PassOptions } from './passes.ts'

const PAGE_ROWS = 1000
const CONCURRENCY = 4
/** After a page with nothing to move, the task pauses this many times as long as the page took. */
const REST = 4

export interface TransitionOptions extends PassOptions, Pick<TransitionRequest, 'pace' | 'usualCode'> {
  metadata: PassOptions['metadata'] &
    MetadataPart<{ lifecycle: 'objects' | 'versions'; database: 'identity'; buckets: 'versions' }> &
    ReplicationMetadata
  store: Pick<ObjectStore, 'of' | 'knownClasses'>
  /** The rows per database query. @default PAGE_ROWS */
  pageRows?: number
}

export function transitions(options: TransitionOptions): BackgroundTask {
  const { store } = options
  let hasMoved = false
  const task = bucketPasses(options, {
    name: 'lifecycle transitions',
    kind: 'transitions',
    version: () =>
      ` ${store
        .knownClasses()
        .map(({ definedMs }) => definedMs)
        .join()}`,
    async page(work) {
      const { rows, next } = await duePage(options, work)
      hasMoved = rows.length > 0
      return (await moveAll(options, work, rows)) ? next : 'waits'
    },
  })
  return {
    ...task,
    get rest() {
      return hasMoved ? 0 : REST
    },
  }
}

const rulesOf = ({ bucket }: PageWork): LifecycleRule[] =>
  (bucket.configuration.lifecycle ?? []).filter(({ enabled }) => enabled)

/** Lets the database select the rows of one page that may be due. `dueTransition` decides. */
async function duePage(
  { metadata, store, dayMs, pageRows = PAGE_ROWS }: TransitionOptions,
  work: PageWork,
): Promise<{ rows: (ExpiringObject | ExpiringVersion)[]; next: LifecyclePlace | null }> {
  const { bucket, place, nowMs } = work
  const classes = new Map<string, StorageClass>(store.knownClasses().map((one) => [one.name, one]))
  const isCurrent = place.table === 'objects'
  const wanted = rulesOf(work).flatMap((rule) =>
    ((isCurrent ? rule.transitions : rule.noncurrentTransitions) ?? []).flatMap((transition): OldRows[] => {
      const { days, dateMs = Infinity, storageClass } = transition
      const toClass = classes.get(storageClass)
      if (toClass === undefined || (days === undefined && dateMs > nowMs)) return []
      const beforeMs = days === undefined ? nowMs : daysAgoMs(days, nowMs, dayMs)
      return [{ filter: transitionFilter(rule.filter), beforeMs, toClass }]
    }),
  )
  const { rows, next } = await (isCurrent
    ? metadata.lifecycle.objects(bucket.id, wanted, place.key, pageRows)
    : metadata.lifecycle.versions(bucket.id, wanted, place, pageRows))
  return {
    rows,
    next: next === null ? (isCurrent ? { table: 'versions', key: '' } : null) : { ...next, table: place.table },
  }
}

/** Returns false if the page must be done again later. Rows that fail are left to the next pass. */
async function moveAll(options: TransitionOptions, work: PageWork, due: readonly ExpiringObject[]): Promise<boolean> {
  if (due.length === 0) return true
  const { metadata, store, logger, dayMs } = options
  const { bucket, nowMs, progress, signal } = work
  const { versioning } = await metadata.buckets.versions(bucket.id)
  const ruled = { rules: rulesOf(work), versioning, classes: store.knownClasses(), nowMs, dayMs }
  const under = await metadata.database.identity()
  const rows = await withoutUnreplicated(metadata, bucket, due)
  if (rows.length < due.length) count(progress, 'not replicated', due.length - rows.length)
  let isDone = true
  const moveOne = async (row: ExpiringObject): Promise<void> => {
    try {
      if (!(await move(options, work, ruled, row, under))) isDone = false
    } catch (error) {
      // After a failover, every further row of the page would be written and then refused.
      const { systemId, timeline } = await metadata.database.identity()
      if (systemId !== under.systemId || timeline !== under.timeline) return void (isDone = false)
      count(progress, 'failed')
      // The log limits repeats of one message. With the kind in it, a frequent cause cannot hide a rare one.
      const kind = AnvilError.is(error) ? error.kind : (nativeErrorKind(error) ?? 'Internal')
      logger.warn(
        { err: error, bucket: bucket.name, key: row.key },
        `an object could not be moved to another storage class, trying again in the next pass (${kind})`,
      )
    }
  }
  await forEachOf(rows, CONCURRENCY, moveOne, () => isDone && !signal.aborted)
  return isDone
}

/** Returns false if the row must wait. */
async function move(
  { metadata, store, pace, usualCode }: TransitionOptions,
  { bucket, progress, signal }: PageWork,
  ruled: RuledBucket,
  row: ExpiringObject | ExpiringVersion,
  under: DatabaseIdentity,
): Promise<boolean> {
  const { key, versionId, revision } = row
  const record = await (versionId === undefined
    ? metadata.objects.head(bucket.id, key)
    : metadata.versions.head(bucket.id, key, versionId))
  if (record === null || 'deleteMarker' in record) return true
  const version = 'noncurrentSinceMs' in row ? row : null
  const storageClass = dueTransition(ruled, record, version)
  if (storageClass === null) return true
  const name = { key, revision, ...(versionId !== undefined && { versionId }) }
  const request = { bucket, row: name, record, storageClass, under, pace, usualCode, signal }
  const outcome = await store.of(bucket).transitionObject(request)
  if (outcome === 'waits') {
    progress.now = `${bucket.name} waits for drives that can take ${storageClass}`
    return false
  }
  count(progress, outcome === 'changed' ? outcome : version === null ? 'objects' : 'versions')
  if (outcome === 'moved') count(progress, 'bytes', record.size)
  return true
}

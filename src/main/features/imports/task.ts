/**
 * The background task that imports buckets from another S3 store, the "old store" (docs/internals/bucket-imports.md).
 * One node, the leader, lists the old store at the start and compares both stores at the end. All nodes copy objects,
 * each node its own share of the keys. The progress is saved in the database, so an import continues after a restart.
 */
import { waitAtMost } from '../../../shared/concurrency/timeout.ts'
import { forEachOf } from '../../../shared/concurrency/for-each.ts'
import { formatBytes, formatCount } from '../../../shared/amounts.ts'
import { AnvilError } from '../../../shared/errors.ts'
import type { BucketId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import type { Logger } from '../../../shared/logger.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import type { Bucket, ConfiguredBucket, Directory } from '../../directory/contract.ts'
import type {
  ImportComparison,
  ImportedKey,
  ImportProgress,
  MetadataPart,
  PendingKey,
} from '../../metadata/contract.ts'
import type { Importer } from './contract.ts'
import { count, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import type { ClusterView } from '../../tasks/cluster-view.ts'
import { comparePage, type ComparisonOptions, EXAMPLES, impossibleKeys, isKey } from './comparison.ts'
import { Pace } from '../../tasks/pace.ts'
import { isMine } from '../../tasks/partitions.ts'

export interface BucketImportOptions {
  metadata: MetadataPart<{
    imports: 'begin' | 'note' | 'add' | 'settle' | 'pending' | 'left' | 'noteFailure' | 'failures' | 'forgetCompared'
    leases: 'take'
  }> &
    ComparisonOptions['metadata']
  directory: Pick<Directory, 'configuredBuckets' | 'bucketWithId' | 'configureBucket'>
  region: string
  importer: Importer
  cluster: Pick<ClusterView, 'self' | 'nodes' | 'processId'>
  logger: Logger
  journal: Journal
}

/**
 * How often a node looks for new imports while none is running. The node on whose host the operator begins an import
 * does not wait this long, because the command wakes it.
 */
const IDLE_MS = 15_000
/** The pause before the next attempt, if the old store is unreachable or refuses to send objects. */
const RETRY_MS = 5000
/**
 * The duration of the lease that makes one node the leader of an import. The leader lists the old store, and compares
 * both stores at the end. If it dies, another node takes over within this time.
 * Copying a large object can take longer than the lease. Two nodes then act as leader for a moment, which is harmless.
 */
const LEASE_MS = 10_000
/**
 * An import works in rounds, and a round starts no new copy after this time. Short rounds let the import renew its
 * lease, and notice a changed rate limit. They also keep a slow import from delaying others.
 */
const ROUND_MS = 5000
/** How many keys are read from the database at once. */
const KEYS = 1000
const COPIES_AT_ONCE = 16
/** The shortest pause between two database queries that count the objects that are left to copy. */
const NOTE_MS = 2000
/**
 * The query that counts the remaining objects can be slow. It may take at most this fraction of the import's time, so
 * the pause between two counts grows with the duration of the query.
 */
const COUNT_FRACTION = 0.2
/** After this many failed copies in a row, the round stops and checks whether the old store is reachable at all. */
const MANY_FAILURES = 2 * COPIES_AT_ONCE

const NOTHING_COMPARED: ImportComparison = { equal: 0, changedHere: 0, changedThere: 0, examples: [] }

export function bucketImports(options: BucketImportOptions): BackgroundTask {
  const { directory, region, logger } = options
  const imports = new Map<BucketId, { id: string; work: BucketImport }>()
  /**
   * The imports that this node is working on now, by bucket. They run independently, so a huge object or a hanging old
   * store delays only its own import.
   */
  const running = new Map<BucketId, Promise<void>>()
  let listed = 0

  /**
   * Runs rounds of one bucket's import, until there is no work left for now. Errors are logged, so it never rejects.
   */
  const run = async (
    { id: bucketId, name }: ConfiguredBucket,
    progress: Progress,
    signal: AbortSignal,
  ): Promise<void> => {
    try {
      for (let more = true; more && !signal.aborted;) {
        const bucket = await directory.bucketWithId(bucketId)
        const id = bucket?.configuration.import?.id
        if (bucket === null || id === undefined) return
        if (imports.get(bucketId)?.id !== id) imports.set(bucketId, { id, work: new BucketImport(options) })
        more = await imports.get(bucketId)!.work.round(bucket, progress, signal)
      }
    } catch (error) {
      if (!signal.aborted)
        logger.warn(
          { err: error, bucket: name },
          `the import of bucket ${name} was interrupted, trying again: ` +
            (error instanceof Error ? error.message : String(error)),
        )
    }
  }

  return {
    name: 'imports of buckets',
    get idleMs() {
      return listed === 0 ? IDLE_MS : RETRY_MS
    },
    async round(progress, signal) {
      const buckets = await directory.configuredBuckets(region, 'import')
      listed = buckets.length
      for (const id of imports.keys())
        if (!running.has(id) && !buckets.some((bucket) => bucket.id === id)) imports.delete(id)
      for (const bucket of buckets.filter(({ id }) => !running.has(id))) {
        running.set(
          bucket.id,
          run(bucket, progress, signal).finally(() => running.delete(bucket.id)),
        )
      }
      const runs = Promise.all(running.values())
      if (running.size > 0) await waitAtMost(RETRY_MS, runs)
      // On shutdown, the node waits only for this `round` call. So wait here until the running copies have ended.
      if (signal.aborted) await runs
      return running.size > 0
    },
  }
}

/**
 * Thrown if the time of a round (ROUND_MS) runs out while a copy waits for the rate limit. The next round copies that
 * object.
 */
class RoundOver extends Error {}

class BucketImport {
  readonly #options: BucketImportOptions
  readonly #pace: Pace
  /** The key after which this node's next round of copying continues. */
  #after = ''
  /**
   * This node scans the uncopied keys again and again. If this field is true, the current scan copies only keys that
   * have failed before. If it is false, the scan copies only the other keys. The two kinds of scans alternate, so that
   * failing keys do not delay the others.
   */
  #retries = false
  #endMs = 0
  #rate: number | null = null
  #notedMs = -Infinity
  #countMs = 0
  /**
   * The starting point for computing the speed of the import: how many bytes were left at this node's first count, and
   * the time of that count.
   */
  #measured: { bytes: number; ms: number } | null = null

  constructor(options: BucketImportOptions) {
    this.#options = options
    const rate = (): Promise<number | null> =>
      monotonicMs() > this.#endMs ? Promise.reject(new RoundOver()) : Promise.resolve(this.#rate)
    this.#pace = new Pace({ dataMoves: { rate, noteRepaired: () => Promise.resolve() } })
  }

  /**
   * Does one round of work for the current phase of the import: listing, copying, comparing or cleaning up.
   * @returns true if the next round should start at once
   */
  async round(bucket: Bucket, progress: Progress, signal: AbortSignal): Promise<boolean> {
    const { metadata, cluster } = this.#options
    const { id, rate } = bucket.configuration.import!
    this.#rate = rate
    const state = await metadata.imports.begin(bucket.id, id)
    const leads = await metadata.leases.take(`import ${id}`, cluster.processId, LEASE_MS)
    progress.now = `${bucket.name}: ${state.phase}`
    this.#endMs = monotonicMs() + ROUND_MS
    try {
      if (leads && state.phase === 'listing') return await this.#list(bucket, state, signal)
      if (leads && state.phase === 'comparing') return await this.#compare(bucket, state, signal)
      if (state.phase === 'ended') return leads && (await this.#letGo(bucket, state))
      return await this.#copy(bucket, state, leads, progress, signal)
    } catch (error) {
      if (leads && !signal.aborted) {
        // Save the error in the import's status, so that operators see it. Read the state again first, because the
        // failed round may have saved progress. For a running import, `begin` only returns the state.
        const now = await metadata.imports.begin(bucket.id, id)
        await this.#note(bucket, {
          ...now,
          report: { ...now.report, now: `waits: ${error instanceof Error ? error.message : String(error)}` },
        })
      }
      throw error
    }
  }

  #note(bucket: Bucket, state: ImportProgress): Promise<void> {
    return this.#options.metadata.imports.note(bucket.id, bucket.configuration.import!.id, state)
  }

  async #list(bucket: Bucket, { place, report }: ImportProgress, signal: AbortSignal): Promise<boolean> {
    const { metadata } = this.#options
    const listed = { objects: 0, bytes: 0, ...report.listed }
    const refused = { objects: 0, examples: [] as string[], ...report.refused }
    let next: string | null = place
    while (next !== null && monotonicMs() < this.#endMs && !signal.aborted) {
      const page = await this.#keys(bucket, next)
      const keys = page.keys.filter(({ key }) => isKey(key))
      await metadata.imports.add(bucket.id, keys)
      await metadata.imports.noteDifferences(bucket.id, impossibleKeys(page.keys))
      listed.objects += keys.length
      listed.bytes += keys.reduce((sum, { current }) => sum + (current?.size ?? 0), 0)
      refused.objects += page.keys.length - keys.length
      refused.examples = [
        ...refused.examples,
        ...page.keys.flatMap(({ key }) => (isKey(key) ? [] : [key.replaceAll('\0', '')])),
      ].slice(0, EXAMPLES)
      next = page.next
      await this.#note(bucket, {
        phase: next === null ? 'copying' : 'listing',
        place: next ?? '',
        report: {
          now: `reads the list of the old store: ${formatCount(listed.objects, 'object')}`,
          listed,
          ...(refused.objects === 0 ? {} : { refused }),
        },
      })
    }
    return true
  }

  #keys(bucket: Bucket, place: string): Promise<{ keys: ImportedKey[]; next: string | null }> {
    return this.#options.importer.sourceOf(bucket).keys(place, bucket.configuration.import!.versions)
  }

  /**
   * Reads the next page of uncopied keys from the database, and copies those that belong to this node's share. Returns
   * true if the next round should start at once.
   */
  async #copy(
    bucket: Bucket,
    state: ImportProgress,
    leads: boolean,
    progress: Progress,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { metadata, cluster } = this.#options
    const page = await metadata.imports.pending(bucket.id, this.#after, KEYS)
    const mine = page.filter(({ key }) => isMine(cluster, key))
    // `isHere` means that a client has already written this key in Anvil. The object from the old store is then needed
    // only if the bucket has versioning, where it becomes an older version.
    const needsCopy = ({ isHere }: PendingKey): boolean => !isHere || bucket.configuration.versioning !== undefined
    const wanted = mine.filter((one) => needsCopy(one) && one.hasFailed === this.#retries)
    const settled = mine.filter((one) => !needsCopy(one)).map(({ key }) => key)
    if (settled.length > 0) await metadata.imports.settle(bucket.id, settled)
    let copied = 0
    let failedInARow = 0
    let last = this.#after
    let isOver = false
    const copy = async (next: PendingKey): Promise<void> => {
      last = next.key
      try {
        await this.#pace.take(next.size)
        count(progress, 'copied bytes', (await this.#options.importer.bring(bucket, next.key, next.etag)) ?? 0)
        count(progress, 'copied objects')
        copied++
        failedInARow = 0
      } catch (error) {
        if (error instanceof RoundOver) {
          isOver = true
          return void wanted.unshift(next)
        }
        failedInARow++
        await this.#noteFailure(bucket, next, error)
      }
      if (leads && state.phase === 'copying') await this.#measure(bucket, state)
    }
    const goesOn = (): boolean => !isOver && !signal.aborted && failedInARow < MANY_FAILURES
    await forEachOf(takenFrom(wanted), COPIES_AT_ONCE, copy, goesOn)
    if (failedInARow >= MANY_FAILURES) {
      // Many copies in a row have failed. The old store may refuse only these objects, so let the next round continue
      // after them.
      this.#after = last
      // Test whether the old store is reachable at all. If not, this request throws and ends the round.
      await this.#options.importer.sourceOf(bucket).list({ prefix: '', delimiter: '', after: '', limit: 1 })
      if (leads && state.phase === 'copying') await this.#measure(bucket, state, this.#retries)
      // If these keys had already failed before, return false, so that the task pauses before the next round.
      return !this.#retries
    }
    if (wanted.length > 0) {
      // The round has ended before all keys of the page were tried. Continue at the first untried key. If the next
      // round started the page again, the same slow, failing keys could use up every round.
      this.#after = page[page.findIndex((one) => wanted.includes(one)) - 1]?.key ?? this.#after
      return true
    }
    this.#after = page.length < KEYS ? '' : page.at(-1)!.key
    if (page.length < KEYS) this.#retries = !this.#retries && state.phase === 'copying'
    if (leads && state.phase === 'copying') {
      const left = await this.#measure(bucket, state, page.length < KEYS)
      if (left?.objects === 0) {
        await this.#note(bucket, {
          phase: 'comparing',
          place: '',
          report: { ...state.report, now: 'compares', left, compared: NOTHING_COMPARED },
        })
        return true
      }
    }
    return copied + settled.length > 0 || page.length === KEYS || this.#retries
  }

  async #noteFailure(bucket: Bucket, { key }: PendingKey, error: unknown): Promise<void> {
    const text = error instanceof Error ? error.message : String(error)
    this.#options.logger.debug(
      { err: error, bucket: bucket.name, key },
      'an object could not be copied from the old store of its bucket',
    )
    await this.#options.metadata.imports.noteFailure(bucket.id, key, text)
  }

  /**
   * Counts the objects and bytes that are left to copy, saves them as the import's progress, and returns them. Returns
   * null without counting if the last count was too recent, unless `now` is true.
   */
  async #measure(
    bucket: Bucket,
    { phase, place, report }: ImportProgress,
    now = false,
  ): Promise<{ objects: number; bytes: number } | null> {
    const { imports } = this.#options.metadata
    const beganMs = monotonicMs()
    if (!now && beganMs - this.#notedMs < Math.max(NOTE_MS, this.#countMs / COUNT_FRACTION)) return null
    this.#notedMs = beganMs
    const [left, failures] = [await imports.left(bucket.id), await imports.failures(bucket.id)]
    this.#countMs = monotonicMs() - beganMs
    this.#measured ??= { bytes: left.bytes, ms: beganMs }
    const elapsedMs = beganMs - this.#measured.ms
    const bytesPerSecond =
      elapsedMs < NOTE_MS ? 0 : Math.round(((this.#measured.bytes - left.bytes) / elapsedMs) * 1000)
    const failed =
      failures.first === null
        ? ''
        : `; ${failures.objects} could not be copied yet, ` +
          `the first is ${JSON.stringify(failures.first.key)}: ${failures.first.failure}`
    await this.#note(bucket, { phase, place, report: { ...report, now: `copies${failed}`, left, bytesPerSecond } })
    return left
  }

  async #compare(bucket: Bucket, state: ImportProgress, signal: AbortSignal): Promise<boolean> {
    let compared: ImportComparison | null = { ...NOTHING_COMPARED, ...state.report.compared }
    let next: string | null = state.place
    if (next === '') await this.#options.metadata.imports.forgetCompared(bucket.id)
    while (next !== null && monotonicMs() < this.#endMs && !signal.aborted) {
      const page = await this.#keys(bucket, next)
      compared = await comparePage(this.#options, bucket, page.keys, compared)
      if (compared === null) {
        await this.#note(bucket, {
          phase: 'copying',
          place: '',
          report: { ...state.report, now: 'copies what is new in the old store' },
        })
        return true
      }
      next = page.next
      await this.#note(bucket, {
        phase: next === null ? 'ended' : 'comparing',
        place: next ?? '',
        report: { ...state.report, now: next === null ? 'has ended' : 'compares', compared },
      })
    }
    return true
  }

  /**
   * Finishes an import: removes the old store and its credentials from the configuration of the bucket, and records the
   * result as an event for operators.
   */
  async #letGo(bucket: Bucket, { report: { compared = NOTHING_COMPARED, listed } }: ImportProgress): Promise<boolean> {
    const { directory, journal } = this.#options
    await directory
      .configureBucket(bucket.id, 'import', (present) => {
        const { import: now } = present.configuration
        return now === undefined || now.id === bucket.configuration.import!.id ? null : JSON.stringify(now)
      })
      .catch((error: unknown) => {
        if (!AnvilError.is(error, 'NoSuchBucket')) throw error
      })
    const { missing = 0 } = compared
    const outcome =
      missing === 0
        ? 'all objects of its old store'
        : `ended its import, but ${formatCount(missing, 'object')} of its old store ${missing === 1 ? 'is' : 'are'} missing`
    journal.note({
      kind: 'import-ended',
      once: `import-ended ${bucket.configuration.import!.id}`,
      details: {
        bucket: bucket.name,
        equal: compared.equal,
        changedHere: compared.changedHere,
        changedThere: compared.changedThere,
        missing,
      },
      text:
        `bucket ${bucket.name} has ${outcome} (${formatBytes(listed?.bytes ?? 0)}): ` +
        `${compared.equal} are equal, ${compared.changedHere} were changed here, ` +
        `${compared.changedThere} in the old store after they were copied`,
    })
    return true
  }
}

/** Yields the items, and removes each from the list. */
function* takenFrom<T>(items: T[]): Generator<T> {
  while (items.length > 0) yield items.shift()!
}

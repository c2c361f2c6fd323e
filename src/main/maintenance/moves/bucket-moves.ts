/**
 * Moves buckets to another database of the region when an operator asks for it (docs/internals/bucket-moves.md). An
 * attempt first copies the whole bucket while clients keep using it. Then it copies what has changed meanwhile. Writes
 * are stopped only while the last changes are copied. After a failure, the next attempt starts from the beginning, but
 * skips the blobs that are already in the new database.
 */
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { forEachOf } from '../../../shared/concurrency/for-each.ts'
import { formatBytes } from '../../../shared/amounts.ts'
import { AnvilError } from '../../../shared/errors.ts'
import type { BlobId, BucketId, PgId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import type { Logger } from '../../../shared/logger.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import type { Native } from '../../../shared/native.ts'
import type { BucketOrders, ListedDatabase } from '../../directory/contract.ts'
import type { BlobRow, MissingShard, ObjectMetadata } from '../../metadata/contract.ts'
import type { GroupLease, PlacementGroups } from '../../placement/groups.ts'
import { count, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import type { Pace } from '../../tasks/pace.ts'
import { storedBytes } from '../../placement/reencode-blob.ts'

export interface BucketMoveOptions {
  native: Pick<Native, 'reencodeBlob'>
  directory: BucketOrders
  region: string
  /** The databases of the region, by number. */
  databases: ReadonlyMap<number, MovePlace>
  pace: Pick<Pace, 'take'>
  logger: Logger
  journal: Journal
}

export interface MovePlace {
  metadata: ObjectMetadata
  groups: PlacementGroups
}

const IDLE_MS = 2000
const NOTE_MS = 2000
/**
 * When a batch of copied changes is smaller than this, the copy has nearly caught up. The move then stops writes to the
 * bucket, and switches to the new database.
 */
const FEW_CHANGES = 500
/** The longest time for copying the last changes while writes are stopped. Then writes resume until the next try. */
const STOPPED_MS = 4000
const AGAIN_MS = 2000
const MOST_AGAIN_MS = 30_000
const BLOBS_AT_ONCE = 8
const BLOB_ATTEMPTS = 20
const BLOB_PAUSE_MS = 100

/**
 * Thrown to end an attempt to move a bucket. Either another attempt has taken over, an operator has changed or
 * cancelled the move, or this node is stopping.
 */
class Superseded extends Error {}

export function bucketMoves(options: BucketMoveOptions): BackgroundTask {
  const { databases, directory, region, logger } = options
  return {
    name: 'moves of buckets',
    idleMs: IDLE_MS,
    async round(progress, signal) {
      // With only one database no bucket can move, so skip the query. Most regions have only one.
      if (databases.size === 1) return false
      const wanted = await directory.bucketMoves(region)
      let moved = 0
      for (const { bucketId, to } of wanted) {
        try {
          await new BucketMove(options, bucketId, to, progress, signal).run()
          moved++
        } catch (error) {
          if (signal.aborted || error instanceof Superseded) return false
          logger.warn({ err: error, bucketId, to }, 'a bucket could not be moved to another database, trying again')
          await directory.noteBucketMove(
            bucketId,
            `trying again after an error: ${error instanceof Error ? error.message : String(error)}`,
          )
        }
      }
      if (moved > 0) return true
      for (const [number, { metadata }] of databases) {
        if (metadata.health().state === 'away') continue
        for (const bucketId of await metadata.bucketMoves.unfinished()) {
          if (wanted.some((order) => order.bucketId === bucketId)) continue
          try {
            await tidyUp(options, bucketId, number)
          } catch (error) {
            if (!(error instanceof Superseded)) throw error
          }
        }
      }
      return false
    },
  }
}

const placeOf = ({ databases }: BucketMoveOptions, number: number): MovePlace => {
  const place = databases.get(number)
  if (place === undefined) throw new AnvilError('MetadataUnavailable', `this node does not use database ${number} yet`)
  return place
}

/**
 * Finds the regional database that has the bucket, and corrects the bucket's entry in the directory (the global
 * database). If a failed attempt has left writes to the bucket stopped, lets them continue.
 * @param listed the bucket's entry in the directory, or null if the bucket was deleted
 * @returns the number of the database that has the bucket, or null if the listed database does not know the bucket
 */
async function settle(
  options: BucketMoveOptions,
  bucketId: BucketId,
  moveId: string,
  listed: ListedDatabase | null,
): Promise<number | null> {
  if (listed === null) return null
  const [said, { directory }] = [listed.number, options]
  const own = placeOf(options, said).metadata.bucketMoves
  const state = await own.state(bucketId)
  if (state === null) return null
  const other = state.movedTo
  if (other === null) return said
  // Database `said` has stopped the bucket's writes for a move to `other`. Find out whether that move finished: `fence`
  // returns false if `other` has the bucket. Otherwise, it has blocked other attempts from finishing the move.
  if (!(await placeOf(options, other).metadata.bucketMoves.fence(bucketId, moveId, said))) {
    mustBe(await directory.setBucketDatabase(bucketId, other, listed))
    return other
  }
  // If this node was paused, that move may have finished, and a later one may have stopped the writes in `other`. The
  // directory shows this, because it is updated before a later move begins.
  mustBe((await directory.bucketDatabase(bucketId))?.number === said)
  if (!state.isTracked) {
    // The bucket is not moving away from `said`. The directory is outdated, as after a failover of its database.
    await directory.setBucketDatabase(bucketId, other, listed)
    throw new Superseded()
  }
  mustBe(await own.resume(bucketId, state))
  return said
}

/** Removes the rows and blobs that a finished or cancelled move of a bucket has left in database `number`. */
async function tidyUp(options: BucketMoveOptions, bucketId: BucketId, number: number): Promise<void> {
  const moveId = randomUUID()
  const own = placeOf(options, number).metadata.bucketMoves
  const home = await settle(options, bucketId, moveId, await options.directory.bucketDatabase(bucketId))
  const there = home === null ? null : placeOf(options, home).metadata
  const seen = await own.state(bucketId)
  const elsewhere = seen?.movedTo ?? null
  mustBe(await (elsewhere === null ? own.takeOver(bucketId, moveId) : own.expect(bucketId, moveId, elsewhere, seen)))
  // If this node was paused, a later move may have stopped writes here, and these rows are then the only complete copy.
  // So check after `expect` that the bucket's home takes writes.
  if (there !== null && (await there.buckets.movedTo(bucketId)) !== null) return
  if (!(await own.untrack(bucketId, moveId))) return
  if (elsewhere !== null) {
    // Keep the bucket's old rows while a failover of the new database could still undo the move
    // (rule `lesser-database`).
    if (there !== null && !(await there.database.mayRemove(await there.database.identity()))) return
    if (!(await own.clear(bucketId, moveId))) return
    for (let blobs = await own.blobs(bucketId, null); blobs.length > 0; blobs = await own.blobs(bucketId, null)) {
      // The blobs become garbage. Garbage collection waits for running reads before it removes them.
      if (!(await own.setReferences(bucketId, moveId, new Map(blobs.map(({ blobId }) => [blobId, 0]))))) return
    }
  }
  await own.finish(bucketId, moveId)
}

class BucketMove {
  readonly #options: BucketMoveOptions
  readonly #bucketId: BucketId
  readonly #to: number
  readonly #target: MovePlace
  readonly #progress: Progress
  readonly #signal: AbortSignal
  readonly #moveId = randomUUID()
  #source!: MovePlace
  /** The groups of the new database that were open or sealed when this attempt began. It must not write to them. */
  #olderGroups!: ReadonlySet<PgId>
  #notedMs = -Infinity
  #bytes = 0

  constructor(options: BucketMoveOptions, bucketId: BucketId, to: number, progress: Progress, signal: AbortSignal) {
    this.#options = options
    this.#bucketId = bucketId
    this.#to = to
    this.#target = placeOf(options, to)
    this.#progress = progress
    this.#signal = signal
  }

  /** Runs one attempt to move the bucket. */
  async run(): Promise<void> {
    const [id, moveId, { directory, journal }] = [this.#bucketId, this.#moveId, this.#options]
    const listed = await directory.bucketDatabase(id)
    if (listed === null) return
    const from = await settle(this.#options, id, moveId, listed)
    if (from === null || from === this.#to) return mustBe(await directory.setBucketDatabase(id, this.#to, listed))
    this.#source = placeOf(this.#options, from)
    const [source, target] = [this.#source.metadata.bucketMoves, this.#target.metadata.bucketMoves]
    // Keep this order. `takeOver` proves that the bucket is still in the old database. `expect` then fails if the new
    // database's row has changed since `seen`, so a paused node cannot overwrite the state of a later move.
    const seen = await target.state(id)
    mustBe(await source.takeOver(id, moveId))
    mustBe(await target.expect(id, moveId, from, seen))
    // If this node was paused, the bucket may just have moved back to `from`. Go on only if the directory already says
    // so. Otherwise `settle` could later resume writes in the wrong database.
    mustBe((await directory.bucketDatabase(id))?.number === from)
    // List the groups only after `expect`. From then on, no earlier attempt can add a blob to a group.
    const groups = await this.#target.metadata.groups.list({ states: ['open', 'sealed'] })
    this.#olderGroups = new Set(groups.map((group) => group.id))
    mustBe(await source.track(id, moveId))
    // If the bucket has left the new database before, that move's triggers may still be there. Drop them, because they
    // would refuse the copied rows.
    mustBe(await target.untrack(id, moveId))
    mustBe(await target.clear(id, moveId))
    await this.#copy()
    await this.#dropUnknownBlobs()
    for (let attempt = 1; ; attempt++) {
      while ((await this.#catchUp()) >= FEW_CHANGES) await this.#note(() => 'copying what has changed meanwhile')
      if (await this.#switch()) break
      mustBe((await source.state(id))?.moveId === moveId)
      await this.#note(
        () =>
          'writes could not be stopped: a transaction, a connection or the last changes took too long, ' +
          'or very many notifications wait. Trying again',
        true,
      )
      await sleep(Math.min(attempt * AGAIN_MS, MOST_AGAIN_MS), undefined, { signal: this.#signal })
    }
    journal.note({
      kind: 'bucket-moved',
      text: `bucket ${id} has moved from database ${from} to database ${this.#to}`,
      details: { bucketId: id, from, to: this.#to },
    })
  }

  async #copy(): Promise<void> {
    const {
      metadata: { bucketMoves: source },
    } = this.#source
    const lastBlob = await source.lastKey(this.#bucketId, 'blobs')
    for (let after: BlobId | null = null; lastBlob !== null;) {
      const blobs = await source.blobs(this.#bucketId, after, lastBlob[0])
      if (blobs.length === 0) break
      await this.#takeBlobs(blobs.map(({ blobId }) => blobId))
      after = blobs.at(-1)!.blobId
    }
    for (const table of source.tables) {
      const lastKey = await source.lastKey(this.#bucketId, table)
      for (let after: string[] | null = null; lastKey !== null;) {
        const page = await source.page(this.#bucketId, table, after, lastKey)
        if (page === null) break
        mustBe(await this.#target.metadata.bucketMoves.receive(this.#bucketId, this.#moveId, page))
        after = page.last
        await this.#note(() => `copying ${table.replace('_', ' ')}`)
      }
    }
  }

  /**
   * Checks each blob in the new database against the old one. This drops blobs that an earlier attempt has copied, but
   * that clients have deleted since.
   */
  async #dropUnknownBlobs(): Promise<void> {
    const {
      metadata: { bucketMoves: target },
    } = this.#target
    for (
      let blobs = await target.blobs(this.#bucketId, null);
      blobs.length > 0;
      blobs = await target.blobs(this.#bucketId, blobs.at(-1)!.blobId)
    ) {
      await this.#takeBlobs(blobs.map(({ blobId }) => blobId))
    }
  }

  /** Copies one batch of the changes that clients have made during the move, oldest first. Returns how many. */
  async #catchUp(): Promise<number> {
    const {
      metadata: { bucketMoves: source },
    } = this.#source
    const { ids, pages, blobIds } = await source.changes(this.#bucketId)
    if (ids.length === 0) return 0
    await this.#takeBlobs(blobIds)
    for (const page of pages)
      mustBe(await this.#target.metadata.bucketMoves.receive(this.#bucketId, this.#moveId, page))
    mustBe(await source.forgetChanges(this.#bucketId, this.#moveId, ids))
    return ids.length
  }

  /**
   * Stops writes to the bucket, copies the last changes, and opens the bucket in the new database. Returns false if
   * that takes too long. Then writes continue in the old database.
   */
  async #switch(): Promise<boolean> {
    const [id, moveId] = [this.#bucketId, this.#moveId]
    const [source, target] = [this.#source.metadata.bucketMoves, this.#target.metadata.bucketMoves]
    await this.#note(() => 'stopping writes for a moment', true)
    const begunMs = monotonicMs()
    try {
      if (await source.stop(id, moveId, this.#to)) {
        let left = 1
        while (left > 0 && monotonicMs() - begunMs < STOPPED_MS) left = await this.#catchUp()
        if (left === 0) {
          const rows = await source.wholeRows(id)
          if (await source.disconnectAll()) {
            mustBe(await target.open(id, moveId, rows))
            this.#options.logger.info(
              { bucketId: id, to: this.#to, stoppedMs: Math.round(monotonicMs() - begunMs) },
              'a bucket has moved to another database',
            )
            return true
          }
        }
      }
    } finally {
      // After a success, this records the bucket's new database in the global database. After a failure, it allows
      // writes in the old database again.
      await settle(this.#options, id, moveId, await this.#options.directory.bucketDatabase(id))
    }
    return false
  }

  /** Copies the blobs that the new database lacks. For blobs that it already has, only updates the reference count. */
  async #takeBlobs(ids: readonly BlobId[]): Promise<void> {
    const [old, known] = await Promise.all(
      [this.#source, this.#target].map(({ metadata }) => metadata.blobs.getMany(this.#bucketId, [...ids])),
    )
    const isKnown = (i: number): boolean => (known![i]?.references ?? 0) > 0
    const references = new Map(
      ids.flatMap((blobId, i) => (isKnown(i) ? [[blobId, old![i]?.references ?? 0] as const] : [])),
    )
    mustBe(await this.#target.metadata.bucketMoves.setReferences(this.#bucketId, this.#moveId, references))
    let missing = old!.filter((row, i): row is BlobRow => row !== null && row.references > 0 && !isKnown(i))
    while (missing.length > 0) missing = await this.#write(missing)
  }

  /**
   * Copies blobs into placement groups of the new database. Returns the blobs whose rows that database refused. The
   * caller must copy these again, and they then go to other groups.
   */
  async #write(rows: readonly BlobRow[]): Promise<BlobRow[]> {
    const written: Written[] = []
    const write = async (row: BlobRow): Promise<void> => {
      const copy = await this.#reencode(row)
      if (copy !== null) written.push(copy)
    }
    try {
      const [ended] = await Promise.allSettled([forEachOf(rows, BLOBS_AT_ONCE, write)])
      // Commit the copies even if another blob has failed. Otherwise each attempt would leave them behind as orphans.
      const refused = await this.#target.metadata.bucketMoves.receiveBlobs(this.#bucketId, this.#moveId, written)
      if (refused === null) throw new Superseded()
      for (const pgId of new Set(written.filter(({ blobId }) => refused.includes(blobId)).map(({ pgId }) => pgId)))
        await this.#target.groups.retire(pgId)
      if (ended.status === 'rejected') throw ended.reason
      return rows.filter(({ blobId }) => refused.includes(blobId))
    } finally {
      for (const { release } of written) release()
    }
  }

  /** Copies one blob into a placement group of the new database. Returns null if the blob was deleted meanwhile. */
  async #reencode(row: BlobRow): Promise<Written | null> {
    const { native, pace } = this.#options
    for (let now: BlobRow | null = row, attempt = 1; ; attempt++) {
      await this.#note(() => `copying objects: ${formatBytes(this.#bytes)} so far`)
      const { group, release } = await this.#takeNewGroup(now)
      try {
        const givesWay = await pace.take((now.size * (group.k + group.m)) / group.k)
        await this.#source.groups.ensure(now.pgId)
        const left = await native.reencodeBlob(storedBytes(now), group.id, givesWay)
        count(this.#progress, 'blobs')
        count(this.#progress, 'bytes', now.size)
        this.#bytes += now.size
        return {
          ...now,
          pgId: group.id,
          missing: left.map((index) => ({ blobId: row.blobId, pgId: group.id, index })),
          release,
        }
      } catch (error) {
        release()
        this.#target.groups.noteWriteError(error)
        // Read the blob's row again and retry. The blob may have been deleted or moved to another group, or some drives
        // may be unreachable for a moment.
        const [present] = await this.#source.metadata.blobs.getMany(this.#bucketId, [row.blobId])
        if (present == null || present.references === 0) return null
        if (attempt === BLOB_ATTEMPTS) throw error
        now = present
        await sleep(BLOB_PAUSE_MS)
        await this.#source.groups.reload(now.pgId)
      }
    }
  }

  /**
   * Returns a group that was opened after this attempt began, and seals older ones (rule `new-groups`). An older group
   * may have held the same blob before. A garbage collector could still be removing that copy, and would remove the new
   * shards with it, because they have the same names.
   */
  async #takeNewGroup({ blobId, pgId }: BlobRow): Promise<GroupLease> {
    const { storageClass } = await this.#source.groups.ensure(pgId)
    const { groups } = this.#target
    for (;;) {
      const lease = await groups.take(blobId, storageClass)
      if (!this.#olderGroups.has(lease.group.id)) return lease
      lease.release()
      await groups.retire(lease.group.id)
    }
  }

  /**
   * Shows the operator what the move does now.
   * @throws Superseded if the operator has changed or cancelled the move, or this node is stopping
   */
  async #note(state: () => string, always = false): Promise<void> {
    if (this.#signal.aborted) throw new Superseded()
    if (!always && monotonicMs() - this.#notedMs < NOTE_MS) return
    this.#notedMs = monotonicMs()
    this.#progress.now = `bucket ${this.#bucketId} to database ${this.#to}: ${state()}`
    mustBe((await this.#options.directory.noteBucketMove(this.#bucketId, state())) === this.#to)
  }
}

interface Written extends BlobRow {
  missing: MissingShard[]
  /** Call this when the blob is committed. Until then, its group cannot be closed. */
  release(): void
}

function mustBe(goesOn: boolean): void {
  if (!goesOn) throw new Superseded()
}

/**
 * Commits a body whose shards are durable. Sometimes the body cannot be committed in its placement group. Its shards
 * are then written into another group and committed there, so the client need not send the body again. This happens in
 * four cases:
 * - Too few drives stored their shard for a safe write, but enough to read the body (rule `write-quorum`).
 * - The commit was refused and had no effect: the group was closed meanwhile (rule `group-lock`), or the shards had no
 *   row for so long that they were marked for removal as orphans (rule `orphans`).
 * - The bucket has moved to another database, which has groups of its own (docs/internals/bucket-moves.md).
 * - The body is appended to an object that has got another storage class meanwhile.
 *
 * Orphan collection later removes the shards in the old group. If they cannot be read, the request fails.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { AnvilError } from '../../shared/errors.ts'
import { databaseOf, type BucketId, type DriveId } from '../../shared/ids.ts'
import { nativeError } from '../../shared/native.ts'
import type { BlobLayout, PlacementGroup } from '../metadata/contract.ts'
import type { GroupLease } from '../placement/groups.ts'
import type { BodyWriterOptions, WrittenBody } from './body-writer.ts'

export interface SealedPlace {
  bucketId: BucketId
  encrypted: boolean
}

type Storage = Pick<BodyWriterOptions, 'native' | 'groups' | 'groupsIn'>

/** Where a refused body must go. Without a field, that stays as it is. */
interface Redirection {
  /** The number of the database that the bucket has moved to. */
  database?: number
  storageClass?: string
}

/**
 * The maximum number of attempts to commit a body. After a refusal, the body moves to another placement group, so the
 * second attempt normally succeeds.
 */
const MAX_ATTEMPTS = 3
const REFUSALS: readonly unknown[] = ['placement-group-closed', 'condemned', 'class-changed']
/** Moving a blob needs no data key, because encrypted bytes are moved without decrypting them. */
const NO_KEY = Buffer.alloc(0)
/** After drives have failed during an upload, this is how long to wait for a placement group without these drives. */
const PATIENCE_MS = 10_000
/** How long a move of the blob is retried while memory is short or drives do not answer. */
const TRY_MS = 10_000
const LOOK_AGAIN_MS = 100

/**
 * Calls `write` to commit the body. If its placement group is unusable, moves the body to another group and commits it
 * there. @throws AnvilError the error of `write`, or the error that stopped the move
 */
export function commitSealed<Result>(
  storage: Storage,
  place: SealedPlace,
  written: WrittenBody,
  write: (written: WrittenBody) => Promise<Result>,
): Promise<Result> {
  // An inline body is stored in its row, so it has no placement group that could refuse the commit.
  return written.body.kind === 'inline' ? write(written) : commitBlob(storage, place, written, write)
}

async function commitBlob<Result>(
  storage: Storage,
  place: SealedPlace,
  written: WrittenBody,
  write: (written: WrittenBody) => Promise<Result>,
): Promise<Result> {
  const leases: GroupLease[] = []
  const moved = async (from: WrittenBody, to: Redirection = {}): Promise<WrittenBody> => {
    const { body, lease } = await intoAnotherGroup(storage, place, from, to)
    leases.push(lease)
    return body
  }
  try {
    for (let attempt = 1, now = written; ; attempt++) {
      if (now.belowQuorum) now = await moved(now)
      try {
        return await write(now)
      } catch (error) {
        if (attempt === MAX_ATTEMPTS || !isRefusal(error)) throw error
        now = await moved(now, error.details)
      }
    }
  } finally {
    for (const lease of leases) lease.release()
  }
}

/** Writes the blob again into another placement group. */
async function intoAnotherGroup(
  { native, groups, groupsIn }: Storage,
  { bucketId, encrypted }: SealedPlace,
  from: WrittenBody,
  { database, storageClass }: Redirection,
) {
  if (from.body.kind !== 'blob') throw new Error('an inline body lies in no group')
  const { blob } = from.body
  const into = database === undefined ? groups : groupsIn!(database)
  const old = await groups.ensure(blob.pgId)
  // The addon must know the drives of the old group to read the blob, so register the group again. All threads share
  // the addon, and another thread may have unregistered the group because it was deleted.
  native.setPg({ pgId: old.id, generation: old.generation, k: old.k, m: old.m, members: [...old.members] })
  // If the group refused the commit, seal it, so that no more uploads begin in it. Do not seal it if the problem was
  // that too few drives stored their shard. New uploads avoid the group anyway while these drives are down, and can use
  // it again when they are back.
  const hasRefused = !from.belowQuorum && storageClass === undefined
  if (hasRefused && (database === undefined || databaseOf(blob.pgId) === database)) {
    await into.retire(blob.pgId)
    // After a restore of the database, the other cached groups would refuse it, too.
    into.leave()
  }
  const failed = new Set(from.belowQuorum ? from.missing.map(({ index }) => old.members[index]!) : [])
  const deadline = performance.now() + PATIENCE_MS
  let tryUntil = Infinity
  for (;;) {
    const lease = await livingGroup(into, { ...blob, storageClass: storageClass ?? old.storageClass }, failed, deadline)
    tryUntil = Math.min(tryUntil, performance.now() + TRY_MS)
    const pgId = lease.group.id
    try {
      const left = await native.reencodeBlob({ ...blob, bucketId, encrypted, dataKey: NO_KEY }, pgId)
      const missing = left.map((index) => ({ blobId: blob.blobId, pgId, index }))
      const body: WrittenBody = {
        ...from,
        body: { kind: 'blob', blob: { ...blob, pgId } },
        missing,
        belowQuorum: false,
      }
      return { body, lease }
    } catch (cause) {
      lease.release()
      into.noteWriteError(cause)
      const error = nativeError(cause)
      if (
        performance.now() > tryUntil ||
        !(await isRetryable(
          native,
          error,
          { ...blob, bucketId },
          old.members.filter((drive) => !failed.has(drive)),
          old,
        ))
      )
        throw error
      await sleep(LOOK_AGAIN_MS)
      // Reload the old group before the retry. A failover of Postgres raises the group's version (generation), and
      // drives that know the new generation refuse reads that use the old one.
      await groups.refresh(old.id)
    }
  }
}

/**
 * Whether a retry of the move may succeed. A lack of memory and a busy host are temporary. But if too many shards are
 * gone from their drives, the blob can never be read again.
 */
async function isRetryable(
  native: Storage['native'],
  error: AnvilError,
  blob: BlobLayout & { bucketId: BucketId },
  holders: readonly DriveId[],
  { k, members }: PlacementGroup,
): Promise<boolean> {
  if (AnvilError.is(error, 'SlowDown') || AnvilError.is(error, 'InsufficientRedundancy')) return true
  if (!AnvilError.is(error, 'ShardsUnavailable')) return false
  const mayHave = await Promise.all(
    holders.map(async (driveId) => {
      try {
        return (await native.hasShards(driveId, [{ ...blob, index: members.indexOf(driveId) }]))[0]
      } catch {
        return true // The drive does not answer, so it may still have its shard.
      }
    }),
  )
  return mayHave.filter(Boolean).length >= k
}

/**
 * Leases another placement group for the blob. Until `deadline`, it accepts only a group that has none of the `failed`
 * drives. After that, it accepts any other group.
 */
async function livingGroup(
  groups: Storage['groups'],
  { blobId, pgId, storageClass }: BlobLayout & { storageClass: string },
  failed: ReadonlySet<DriveId>,
  deadline: number,
): Promise<GroupLease> {
  for (;;) {
    await groups.waitForDrives()
    const lease = await groups.take(blobId, storageClass)
    const late = performance.now() > deadline
    if (lease.group.id !== pgId && (late || !lease.group.members.some((drive) => failed.has(drive)))) return lease
    lease.release()
    if (late) {
      await groups.retire(pgId)
      continue
    }
    await sleep(LOOK_AGAIN_MS)
  }
}

/** Thrown by the `write` of `commitSealed`, it has the body moved into this class, and `write` called again. */
export const classChanged = (storageClass: string): AnvilError =>
  new AnvilError('MetadataUnavailable', 'the object got another storage class during the upload', {
    details: { reason: 'class-changed', storageClass },
  })

export const isRefusal = (error: unknown): error is AnvilError =>
  AnvilError.is(error, 'MetadataUnavailable') && REFUSALS.includes(error.details['reason'])

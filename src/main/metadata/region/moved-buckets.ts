/**
 * Sends requests to the database that has the bucket (rule `one-home`, docs/internals/bucket-moves.md). While a bucket
 * moves and no database takes its writes, requests wait. A node's cache may still name the old database of a bucket.
 * That is safe, for these reasons:
 * - The old database refuses writes.
 * - The old database may still answer reads from rows that the move has left there. But a move ends all connections to
 *   that database, and each new connection first reads the list of moved buckets. After each answer, we check whether
 *   the bucket is on that list. If it is, we ask the other database.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { AnvilError } from '../../../shared/errors.ts'
import { databaseOf, type BucketId } from '../../../shared/ids.ts'
import { METADATA_WAIT_MS } from '../../../shared/limits.ts'
import { withMethods } from '../../../shared/with-methods.ts'
import type { ObjectMetadata } from '../contract.ts'
import { bucketMoved } from '../../postgres/session.ts'

/** The methods that concern a single bucket. Their first parameter is a bucket id, or an object with a `bucketId`. */
const REQUESTS = {
  // A successful write needs no check for a move: it held the bucket's lock, so this database owned the bucket.
  writes: {
    objects: ['put', 'replicate', 'putReference', 'copyOntoItself', 'delete', 'rename', 'append'],
    versions: ['setTags', 'setAcl', 'setReplication', 'setRetention', 'setLegalHold', 'updateReplica'],
    uploads: ['create', 'putPart', 'complete', 'abort'],
    buckets: ['setVersioning', 'setObjectLock', 'beginDelete'],
  },
  // These requests are safe to repeat. After each one, check whether the bucket has moved.
  others: {
    objects: ['get', 'head', 'getMany', 'list'],
    versions: ['get', 'head', 'marker', 'list'],
    uploads: ['get', 'listParts', 'list'],
    parts: ['inRange', 'get', 'list'],
    buckets: ['versions', 'finishDelete'],
    events: ['listen', 'ignore', 'listeners', 'test'],
    blobs: ['get'],
  },
} as const satisfies Record<
  'writes' | 'others',
  { [Family in keyof ObjectMetadata]?: readonly (keyof ObjectMetadata[Family])[] }
>

const PAUSE_MS = 50

export interface OtherDatabases {
  /** The number of the database that `followingMoves` wraps. */
  number: number
  /**
   * Opens another database of the region. The result asks only that database, and does not redirect requests for moved
   * buckets.
   */
  metadataIn(database: number): Promise<ObjectMetadata>
  /** How long a request waits while the bucket moves. @default METADATA_WAIT_MS */
  waitMs?: number
}

/** Wraps `metadata`, so that requests for moved buckets go to the database that has the bucket. */
export function followingMoves(metadata: ObjectMetadata, others: OtherDatabases): ObjectMetadata {
  const { number, metadataIn } = others
  const ask = requestFollower(metadata, others)

  type Family = keyof typeof REQUESTS.writes | keyof typeof REQUESTS.others
  type Methods = Record<string, (...parameters: unknown[]) => Promise<unknown>>
  const family = <Name extends Family>(name: Name, more: Partial<ObjectMetadata[Name]> = {}): ObjectMetadata[Name] => {
    const methods: Methods = {}
    for (const [kind, families] of Object.entries(REQUESTS)) {
      for (const method of (families as Partial<Record<Family, readonly string[]>>)[name] ?? []) {
        const here = (metadata[name] as unknown as Methods)[method]!.bind(metadata[name])
        const isWrite = kind === 'writes'
        const follow = (bucketId: BucketId, parameters: unknown[]): Promise<unknown> =>
          ask(bucketId, isWrite, (at) => (at[name] as unknown as Methods)[method]!(...parameters))
        methods[method] = (...parameters) => {
          const first = parameters[0] as BucketId | { bucketId: BucketId }
          const bucketId = typeof first === 'object' ? first.bucketId : first
          if (metadata.moved.has(bucketId)) return follow(bucketId, parameters)
          // The fast path, for a bucket that has not moved. It avoids `ask`, which would create three more promises per
          // request.
          return here(...parameters).then(
            (answer) => (isWrite || !metadata.moved.has(bucketId) ? answer : follow(bucketId, parameters)),
            (error: unknown) => {
              if (isMoved(error)) metadata.moved.set(bucketId, Symbol())
              else if (AnvilError.is(error, 'MetadataUnavailable') || !metadata.moved.has(bucketId)) throw error
              return follow(bucketId, parameters)
            },
          )
        }
      }
    }
    return withMethods(metadata[name], { ...methods, ...more } as Partial<ObjectMetadata[Name]>)
  }

  const objects: ObjectMetadata['objects'] = family('objects', {
    /** Deletes the keys here first. Only the keys that this database refuses are retried in the other database. */
    async deleteMany(bucketId, keys, origin) {
      const outcomes = await metadata.objects.deleteMany(bucketId, keys, origin)
      return Promise.all(
        outcomes.map(async (outcome, i) => {
          const isElsewhere =
            'error' in outcome &&
            (isMoved(outcome.error) ||
              (metadata.moved.has(bucketId) && !AnvilError.is(outcome.error, 'MetadataUnavailable')))
          if (!isElsewhere) return outcome
          const { key, version, ...condition } = keys[i]!
          return objects.delete(bucketId, key, condition, version, origin).catch((error: unknown) => ({ error }))
        }),
      )
    },
  })
  return {
    ...metadata,
    objects,
    versions: family('versions'),
    uploads: family('uploads'),
    parts: family('parts'),
    buckets: family('buckets'),
    events: family('events'),
    blobs: family('blobs'),
    groups: withMethods(metadata.groups, {
      // The objects of a moved bucket refer to placement groups of the new database. So look a group up in the database
      // that owns it. The group's id says which database that is.
      get: async (id) => (databaseOf(id) === number ? metadata : await metadataIn(databaseOf(id))).groups.get(id),
    }),
  }
}

/** Sends a request to the database that has the bucket, and again if the bucket moves meanwhile. */
type Ask = <Answer>(
  bucketId: BucketId,
  isWrite: boolean,
  request: (at: ObjectMetadata) => Promise<Answer>,
) => Promise<Answer>

function requestFollower(
  metadata: ObjectMetadata,
  { number, metadataIn, waitMs = METADATA_WAIT_MS }: OtherDatabases,
): Ask {
  /** Finds the database that has the bucket. @throws AnvilError MetadataUnavailable if none has it by the deadline */
  const whereIs = async (bucketId: BucketId, deadlineMs: number): Promise<{ at: ObjectMetadata; database: number }> => {
    let [at, database] = [metadata, number]
    for (let steps = 1; ; steps++) {
      const knownMove = at.moved.get(bucketId)
      const next = await at.buckets.movedTo(bucketId)
      if (next === null || next === undefined) {
        // This database has the bucket, or does not know it. So take the bucket off the list of moved buckets. But keep
        // it there if it was listed again during the query, because it may have moved since.
        if (at.moved.get(bucketId) === knownMove) at.moved.delete(bucketId)
        return { at, database }
      }
      if (Date.now() >= deadlineMs) throw bucketMoved()
      // While the bucket moves, each of the two databases says that the other one has it. Pause before asking again.
      if (steps > 1) await sleep(PAUSE_MS)
      at = next === number ? metadata : await metadataIn(next)
      database = next
    }
  }

  return async (bucketId, isWrite, request) => {
    const deadlineMs = Date.now() + waitMs
    let { at, database } = { at: metadata, database: number }
    for (;;) {
      if (at.moved.has(bucketId)) ({ at, database } = await whereIs(bucketId, deadlineMs))
      try {
        const answer = await request(at)
        if (isWrite || !at.moved.has(bucketId)) return answer
      } catch (error) {
        if (isMoved(error)) at.moved.set(bucketId, Symbol())
        // Add the number of the bucket's database to the error. If a write was refused because its body is in a
        // placement group of the old database, commit-sealed.ts uses the number to write the body again.
        else if (AnvilError.is(error, 'MetadataUnavailable'))
          throw at === metadata
            ? error
            : new AnvilError(error.kind, error.message, { cause: error, details: { ...error.details, database } })
        else if (!at.moved.has(bucketId)) throw error
      }
      if (Date.now() >= deadlineMs) throw bucketMoved()
    }
  }
}

const isMoved = (error: unknown): boolean =>
  AnvilError.is(error, 'MetadataUnavailable') && error.details['reason'] === 'bucket-moved'

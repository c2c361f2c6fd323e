import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ReplicationQueue, type QueueOptions } from '../../../src/main/features/replication/queue.ts'
import type { ObjectEvent } from '../../../src/main/metadata/contract.ts'
import { AnvilError } from '../../../src/shared/errors.ts'
import type { BucketId } from '../../../src/shared/ids.ts'
import type { ReplicationRule } from '../../../src/shared/s3/replication.ts'

const bucketId = 1 as BucketId
const everything: ReplicationRule = {
  id: 'a',
  enabled: true,
  priority: 1,
  filter: {},
  destination: 'there',
  deleteMarkers: true,
  sinceMs: 0,
}

/** A queue of delete markers. */
function queueOf(
  keys: string[],
  markDeleted: (key: string) => Promise<string | null>,
  more: { isAway?: boolean; isLeased?(): boolean; onTake?(): void; rules?(): ReplicationRule[] } = {},
) {
  let waiting = keys.map((key, eventId): ObjectEvent => ({
    eventId,
    key,
    kind: 'deleteMarker',
    timeMs: 1,
    size: null,
    etag: null,
    versionId: null,
    origin: null,
  }))
  const drop = (events: ObjectEvent[]): Promise<void> => {
    waiting = waiting.filter((one) => !events.includes(one))
    return Promise.resolve()
  }
  const clock = { nowMs: 0, pausesMs: [] as number[] }
  const options = {
    nowMs: () => clock.nowMs,
    metadata: {
      events: {
        take(listener: string, holder: string, limit: number, _leaseMs: number, without: string[]) {
          more.onTake?.()
          const events = waiting.filter(({ key }) => !without.includes(key)).slice(0, limit)
          return Promise.resolve(
            events.length === 0 || more.isLeased?.() === false ? null : { listener, holder, bucketId, events },
          )
        },
        delivered: ({ events }: { events: ObjectEvent[] }) => drop(events),
        done: ({ events }: { events: ObjectEvent[] }, pauseMs: number) => (clock.pausesMs.push(pauseMs), drop(events)),
      },
    },
    directory: {
      bucketWithId: () =>
        Promise.resolve({
          configuration: {
            destinations: [{ id: 'd', name: 'there' }],
            replication: { rules: more.rules?.() ?? [everything] },
          },
        }),
    },
    replicaTargets: () => ({ markDeleted, answers: () => Promise.resolve(more.isAway !== true) }),
    holder: 'a node',
    logger: { warn() {} },
  }
  const queue = new ReplicationQueue(options as unknown as QueueOptions, bucketId, {
    id: 'd',
    name: 'there',
    listener: 'replicate/d',
  })
  return {
    clock,
    run: () => queue.run({ now: '', counters: {} }, new AbortController().signal),
    left: () => waiting.length,
  }
}

test('thousands of refused objects do not delay the objects behind them in the queue', async () => {
  const sent: string[] = []
  const refused = Array.from({ length: 2500 }, (_, i) => `refused/${i}`)
  let refuses = true
  const { run, left, clock } = queueOf([...refused, 'fine'], (key) => {
    if (refuses && key !== 'fine') return Promise.reject(new Error('AccessDenied'))
    sent.push(key)
    return Promise.resolve(null)
  })
  await run()
  assert.deepEqual([sent, left(), clock.pausesMs], [['fine'], refused.length, [0]])
  refuses = false
  await run()
  assert.equal(left(), refused.length, 'they pause')
  clock.nowMs += 1000
  await run()
  assert.equal(left(), 0)
})

test('the rules for a change are read after the change', async () => {
  const sent: string[] = []
  let rules: ReplicationRule[] = []
  const { run } = queueOf(['a'], (key) => Promise.resolve(sent.push(key)).then(() => null), {
    rules: () => rules,
    // The rule was set, and the object deleted, a moment before.
    onTake: () => (rules = [everything]),
  })
  await run()
  assert.deepEqual(sent, ['a'])
})

test('the whole queue pauses only if the destination is away', async () => {
  for (const isAway of [true, false]) {
    let attempts = 0
    const keys = Array.from({ length: 200 }, (_, i) => String(i))
    const { run, clock } = queueOf(
      keys,
      () => (attempts++, Promise.reject(new AnvilError('SourceUnavailable', 'InternalError'))),
      { isAway },
    )
    for (let rounds = 0; rounds < 2; rounds++) await run()
    assert.deepEqual([clock.pausesMs, attempts === keys.length], isAway ? [[2000, 4000], false] : [[0], true])
  }
})

test('after a stall, the other changes of a key are sent only if the lease is still there', async () => {
  let sent = 0
  const { run, left, clock } = queueOf(
    ['a', 'a', 'a'],
    () => {
      clock.nowMs += 60_000
      sent++
      return Promise.resolve(null)
    },
    { isLeased: () => sent < 2 },
  )
  await run()
  assert.deepEqual([sent, left()], [2, 1])
})

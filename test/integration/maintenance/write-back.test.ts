/** Which changes of a bucket are sent to the old store of its import. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import { writeBack, type WriteBackOptions } from '../../../src/main/features/replication/write-back.ts'
import type { Progress } from '../../../src/main/tasks/background.ts'
import type { ObjectEvent, ObjectHead } from '../../../src/main/metadata/contract.ts'
import { AnvilError } from '../../../src/shared/errors.ts'
import type { VersionId } from '../../../src/shared/ids.ts'

const [first, second] = ['1', '2'] as [VersionId, VersionId]

interface Situation {
  hasVersions?: boolean
  /** The objects by their versions, the current one first. */
  objects?: { versionId: VersionId | null; modifiedMs?: number; etag?: string; encryption?: { kind: 'c' } }[]
  /** The ETag of the object in the old store. */
  there?: string
  refusal?: string
  /** Whether a client deletes the object while it is sent. */
  isGone?: boolean
}

/** Returns the changes that are sent to the old store, and 'UNSENT' if that is the outcome. */
async function sent(
  { hasVersions = false, objects = [], there, refusal = '', isGone = false }: Situation,
  event: Partial<ObjectEvent>,
): Promise<string[]> {
  const changes: string[] = []
  const change = (what: string): Promise<string | null> => {
    if (isGone) return Promise.reject(new AnvilError('NoSuchKey', 'gone'))
    changes.push(what)
    return Promise.resolve(refusal === '' ? null : refusal)
  }
  const options = {
    bucket: { configuration: { import: {}, ...(hasVersions ? { versioning: {} } : {}) } } as Bucket,
    importer: { settle: () => Promise.resolve(void changes.push('settled')), markWrittenBack: async () => {} },
    store: {
      describeObject({ versionId }: { versionId?: VersionId | null }) {
        const found = objects.find((one) => versionId === undefined || one.versionId === versionId)
        return found === undefined
          ? Promise.reject(new AnvilError('NoSuchKey', 'gone'))
          : Promise.resolve({ encryption: { kind: 'none' }, ...found } as unknown as ObjectHead)
      },
    },
    target: {
      put: ({ object }: { object: ObjectHead }) => change(`put ${object.etag} ${object.modifiedMs}`),
      markDeleted: () => change('delete'),
      setTags: () => change('tags'),
      has: ({ etag }: ObjectHead) => Promise.resolve(etag === there),
    },
  } as unknown as WriteBackOptions
  const progress: Progress = { now: '', counters: {} }
  const outcome = await writeBack(
    options,
    { key: 'a', versionId: null, timeMs: 10, ...event } as ObjectEvent,
    progress,
    new AbortController().signal,
  )
  assert.equal(changes.shift(), 'settled', 'the import must not copy what was sent')
  assert.equal(
    Object.values(progress.counters).reduce((sum, count) => sum + count, 0),
    changes.length,
    'operators see how much was sent',
  )
  return outcome === null ? changes : [...changes, outcome]
}

test('without versions, the old store gets the newest object once', async () => {
  assert.deepEqual(
    await sent({ objects: [{ versionId: null, modifiedMs: 10, etag: 'a' }] }, { kind: 'put', etag: 'a', timeMs: 1 }),
    ['put a 10'],
  )
  assert.deepEqual(await sent({ objects: [{ versionId: null, etag: 'b' }] }, { kind: 'put', etag: 'a' }), [])
  assert.deepEqual(await sent({}, { kind: 'put' }), [])
  assert.deepEqual(await sent({ objects: [{ versionId: null, modifiedMs: 10 }], isGone: true }, { kind: 'put' }), [])
  assert.deepEqual(await sent({}, { kind: 'delete' }), ['delete'])
  assert.deepEqual(await sent({}, { kind: 'expire' }), ['delete'])
  assert.deepEqual(await sent({ objects: [{ versionId: null, modifiedMs: 11 }] }, { kind: 'delete' }), [])
})

test('with versions, the old store gets each version, and the one that is current after a deletion', async () => {
  const objects = [
    { versionId: second, modifiedMs: 20, etag: 'b' },
    { versionId: first, modifiedMs: 10, etag: 'a' },
  ]
  assert.deepEqual(await sent({ hasVersions: true, objects }, { kind: 'complete', versionId: first }), ['put a 10'])
  assert.deepEqual(await sent({ hasVersions: true }, { kind: 'deleteMarker', versionId: second }), ['delete'])
  const deleted = { kind: 'delete', versionId: 'a delete marker' as VersionId, timeMs: 30 } as const
  assert.deepEqual(await sent({ hasVersions: true, objects }, deleted), ['put b 30'])
  assert.deepEqual(await sent({ hasVersions: true, objects, there: 'b' }, deleted), ['tags'])
  assert.deepEqual(await sent({ hasVersions: true }, { kind: 'expire', versionId: first }), [])
  assert.deepEqual(await sent({ hasVersions: true, objects }, { kind: 'tags', versionId: second }), ['tags'])
  assert.deepEqual(await sent({ hasVersions: true, objects }, { kind: 'tags', versionId: first }), [])
})

test('a change that the old store never accepts stays in the queue, where operators see it', async () => {
  await assert.rejects(
    sent({ objects: [{ versionId: null, modifiedMs: 1 }], refusal: 'KeyTooLongError' }, { kind: 'put' }),
    /KeyTooLongError/,
  )
})

test('what only clients can decrypt is reported, and does not wait', async () => {
  const objects = [{ versionId: null, modifiedMs: 1, etag: 'a', encryption: { kind: 'c' as const } }]
  for (const kind of ['put', 'tags'] as const)
    assert.deepEqual(await sent({ objects }, { kind, etag: 'a' }), ['UNSENT'])
  assert.deepEqual(await sent({ hasVersions: true, objects }, { kind: 'delete', versionId: first }), ['UNSENT'])
})

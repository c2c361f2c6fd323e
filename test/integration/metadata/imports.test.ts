/** The keys of an import (rule `newer-wins`): copies race with clients on two nodes, and lose. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, before, test } from 'node:test'
import type { ImportedKey, ObjectMetadata } from '../../../src/main/metadata/contract.ts'
import { newVersionId, type BucketId, type VersionId } from '../../../src/shared/ids.ts'
import { blobRecord, inlineRecord, startMetadata, uploadRecord, type TestMetadata } from '../../support/metadata.ts'
import { checkReferences, checkUsage } from './accounts.ts'

const WRITTEN_MS = Date.UTC(2020, 1, 2)
const importId = randomUUID()

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

const listed = (key: string): ImportedKey => ({
  key,
  current: { size: 3, etag: 'old', modifiedMs: WRITTEN_MS, storageClass: 'STANDARD' },
})

async function importing(): Promise<BucketId> {
  const bucket = await t.bucket()
  assert.equal((await t.metadata.imports.begin(bucket, importId)).phase, 'listing')
  return bucket
}

/**
 * What a client may do to a key, and the ETag of the object afterwards. null: there is no object. undefined: the client
 * has changed nothing.
 */
const CLIENTS: {
  result: string | null | undefined
  act(metadata: ObjectMetadata, bucket: BucketId, key: string): Promise<void>
}[] = (() => {
  const put = async (metadata: ObjectMetadata, bucket: BucketId, key: string): Promise<void> =>
    void (await metadata.objects.put(inlineRecord(bucket, key, 'new', { etag: 'new' }), {}, []))
  const remove = async (metadata: ObjectMetadata, bucket: BucketId, key: string): Promise<void> => {
    await metadata.imports.settle(bucket, [key])
    await metadata.objects.delete(bucket, key, {})
  }
  return [
    { result: undefined, act: () => Promise.resolve() },
    { result: 'new', act: put },
    { result: null, act: remove },
    { result: null, act: async (...what) => (await put(...what), remove(...what)) },
    { result: 'new', act: async (...what) => (await remove(...what), put(...what)) },
  ]
})()

test('a copy never replaces an object that a client has written, and never brings back a deleted one', async () => {
  const bucket = await importing()
  const pg = await t.group()
  const nodes = [t.metadata, await t.another()]
  const keys = Array.from({ length: 250 }, (_, i) => `key ${i}`)
  // Half of the keys are in the list already. The others are copied before the list has reached them.
  await t.metadata.imports.add(bucket, keys.filter((_, i) => i % 2 === 0).map(listed))
  const copy = (metadata: ObjectMetadata, key: string, i: number): Promise<boolean> =>
    metadata.imports.adopt(
      { bucketId: bucket, key, modifiedMs: WRITTEN_MS, versionId: null },
      i % 3 === 0 ? blobRecord(bucket, key, pg.id, { etag: 'old' }) : inlineRecord(bucket, key, 'old', { etag: 'old' }),
      [],
    )
  await Promise.all(
    keys.map(async (key, i) => {
      const { act, result } = CLIENTS[i % CLIENTS.length]!
      const copies = nodes.map((node) => copy(node, key, i))
      await act(nodes[i % 2]!, bucket, key)
      const now = async (): Promise<string | null> => (await t.metadata.objects.head(bucket, key))?.etag ?? null
      if (result !== undefined) assert.equal(await now(), result, `${key} after the client`)
      const copied = await Promise.all(copies)
      assert.ok(copied.filter(Boolean).length <= 1, `${key} was copied twice`)
      assert.equal(await copy(nodes[1]!, key, i), false)
      assert.equal(await now(), result === undefined ? 'old' : result, `${key} at the end`)
    }),
  )
  assert.equal((await t.metadata.objects.head(bucket, 'key 0'))!.modifiedMs, WRITTEN_MS)
  await checkReferences(t, bucket)
  await checkUsage(t, bucket)
})

test('copied versions are older than those of clients, in their order, and each comes once', async () => {
  const bucket = await importing()
  await t.metadata.buckets.setVersioning(bucket, 'Enabled')
  await t.metadata.objects.put(inlineRecord(bucket, 'written', 'new', { etag: 'new' }), {}, [])
  await t.metadata.objects.delete(bucket, 'deleted', {})
  const [third, second] = [newVersionId(), newVersionId()]
  const history: [string | null, VersionId | null][] = [
    ['third', third],
    [null, second],
    ['first', null],
  ]
  const wanted: Record<string, (string | null)[]> = {
    written: ['new', 'third', null, 'first'],
    deleted: [null, 'third', null, 'first'],
    untouched: ['third', null, 'first'],
  }
  for (const key of Object.keys(wanted)) {
    // The second pass repeats the copy, as after an interruption.
    for (const isNew of [true, false]) {
      for (const [etag, versionId] of history) {
        const record = etag === null ? null : inlineRecord(bucket, key, etag, { etag, versionId })
        assert.equal(
          await t.metadata.imports.adopt({ bucketId: bucket, key, modifiedMs: WRITTEN_MS, versionId }, record, []),
          isNew,
        )
      }
    }
    const { entries } = await t.metadata.versions.list({
      bucketId: bucket,
      prefix: key,
      delimiter: '',
      keyAfter: '',
      limit: 10,
    })
    assert.deepEqual(
      entries.map((entry) => (entry.kind === 'version' ? entry.etag : null)),
      wanted[key],
    )
    assert.deepEqual(
      entries.slice(-3).map((entry) => (entry.kind === 'prefix' ? '' : entry.versionId)),
      [third, second, null],
    )
  }
  assert.equal((await t.metadata.objects.head(bucket, 'untouched'))?.etag, 'third')
  await t.metadata.imports.settle(bucket, ['untouched'])
  assert.equal(
    await t.metadata.imports.adopt(
      { bucketId: bucket, key: 'untouched', modifiedMs: 0, versionId: newVersionId() },
      null,
      [],
    ),
    false,
  )
  await checkUsage(t, bucket)
})

test('a copy in several parts settles its key in the same way, and tells listeners nothing', async () => {
  const bucket = await importing()
  await t.metadata.events.listen(bucket, 'somebody')
  const complete = async (key: string): Promise<unknown> => {
    const upload = uploadRecord(bucket, key)
    await t.metadata.uploads.create(upload)
    const { body } = inlineRecord(bucket, key)
    await t.metadata.uploads.putPart(
      bucket,
      upload.uploadId,
      {
        partNumber: 1,
        size: 1,
        etag: 'part',
        checksum: null,
        modifiedMs: 0,
        body: body as Extract<typeof body, { kind: 'inline' }>,
      },
      [],
    )
    return t.metadata.uploads.complete({
      bucketId: bucket,
      uploadId: upload.uploadId,
      key,
      parts: [{ partNumber: 1, etag: 'part' }],
      condition: { ifNoneMatch: '*' },
      adoptedMs: WRITTEN_MS,
      assemble: () => ({ size: 1, etag: 'old-1', checksum: null }),
    })
  }
  await complete('copied')
  assert.equal((await t.metadata.objects.head(bucket, 'copied'))?.modifiedMs, WRITTEN_MS)
  assert.equal(await t.metadata.imports.look(bucket, 'copied'), 'settled')
  assert.equal((await t.metadata.events.waiting(10)).get('somebody') ?? 0, 0)
  await t.metadata.imports.settle(bucket, ['deleted'])
  await assert.rejects(complete('deleted'), { kind: 'PreconditionFailed' })
  await t.metadata.objects.put(inlineRecord(bucket, 'written'), {}, [])
  await assert.rejects(complete('written'), { kind: 'PreconditionFailed' })
  assert.equal((await t.metadata.events.waiting(10)).get('somebody'), 1)
})

test('the old store hears that a client has deleted an object that was never copied, and nobody else does', async () => {
  const bucket = await importing()
  const { imports, events } = t.metadata
  for (const listener of ['write-back/old', 'replicate/there']) await events.listen(bucket, listener)
  await imports.add(bucket, ['a', 'b'].map(listed))
  await imports.settle(bucket, ['a'])
  await imports.settleDeleted(bucket, ['a', 'b', 'b', 'unlisted'])
  await imports.settleDeleted(bucket, ['b'])
  const told = await events.take('write-back/old', 'somebody', 10, 1000)
  assert.deepEqual(
    told?.events.map(({ kind, key }) => [kind, key]),
    [
      ['delete', 'b'],
      ['delete', 'unlisted'],
    ],
  )
  assert.equal(await events.take('replicate/there', 'somebody', 10, 1000), null)
})

test('pending keys are listed, counted and forgotten', async () => {
  const bucket = await importing()
  const { imports } = t.metadata
  await imports.add(bucket, [...['a/1', 'a/2', 'b', 'c/1'].map(listed), { key: 'only older', current: null }])
  const list = async (after: string): Promise<unknown[]> => {
    const { entries, truncated, complete } = await imports.list({
      bucketId: bucket,
      prefix: '',
      delimiter: '/',
      after,
      limit: 2,
    })
    return [entries.map((entry) => (entry.kind === 'prefix' ? entry.prefix : entry.key)), truncated, complete]
  }
  assert.deepEqual(await list(''), [['a/', 'b'], true, false])
  assert.equal(await imports.look(bucket, 'unknown'), 'unlisted')
  await imports.note(bucket, importId, { phase: 'copying', place: '', report: {} })
  assert.deepEqual(await list('b'), [['c/'], false, true])
  await t.metadata.objects.put(inlineRecord(bucket, 'b'), {}, [])
  assert.deepEqual(
    await imports.pending(bucket, 'a/1', 3),
    ['a/2', 'b', 'c/1'].map((key) => ({ key, etag: 'old', size: 3, isHere: key === 'b', hasFailed: false })),
  )
  await imports.settle(bucket, ['b', 'a/1'])
  await imports.noteFailure(bucket, 'a/2', 'denied')
  assert.deepEqual(await imports.left(bucket), { objects: 3, bytes: 6 })
  assert.deepEqual(await imports.failures(bucket), { objects: 1, first: { key: 'a/2', failure: 'denied' } })
  assert.deepEqual(await Promise.all(['a/1', 'a/2', 'unknown'].map((key) => imports.look(bucket, key))), [
    'settled',
    'pending',
    'absent',
  ])
  await assert.rejects(t.metadata.buckets.beginDelete(bucket), { kind: 'BucketNotEmpty' })
  await imports.note(bucket, importId, { phase: 'ended', place: '', report: {} })
  assert.equal(
    await imports.adopt(
      { bucketId: bucket, key: 'a/2', modifiedMs: 0, versionId: null },
      inlineRecord(bucket, 'a/2'),
      [],
    ),
    false,
  )
  await t.sql('UPDATE bucket_imports SET ended_ms = ended_ms - 3600000 WHERE bucket_id = $1', [bucket])
  await t.metadata.tidy()
  assert.deepEqual(await t.sql('SELECT key FROM import_keys WHERE bucket_id = $1', [bucket]), [])
})

test('in a bucket with versions, a deleted object is not listed, even if its old versions are still to be copied', async () => {
  const bucket = await importing()
  const { imports } = t.metadata
  await t.metadata.buckets.setVersioning(bucket, 'Enabled')
  await imports.add(bucket, ['deleted', 'there'].map(listed))
  await t.metadata.objects.delete(bucket, 'deleted', {})
  const { entries } = await imports.list({ bucketId: bucket, prefix: '', delimiter: '', after: '', limit: 10 })
  assert.deepEqual(
    entries.map((entry) => (entry.kind === 'object' ? entry.key : null)),
    ['there'],
  )
  assert.deepEqual(await imports.known(bucket, ['deleted', 'there']), new Set(['deleted']))
  assert.equal(await imports.look(bucket, 'deleted'), 'pending')
})

test('the keys of an import are deleted even if its bucket is deleted right after the end of the import', async () => {
  const bucket = await importing()
  await t.metadata.imports.add(bucket, [listed('a')])
  await t.metadata.imports.note(bucket, importId, { phase: 'ended', place: '', report: {} })
  await t.metadata.buckets.beginDelete(bucket)
  await t.metadata.buckets.finishDelete(bucket)
  await t.sql('UPDATE bucket_imports SET ended_ms = ended_ms - 3600000 WHERE bucket_id = $1', [bucket])
  await t.metadata.tidy()
  assert.deepEqual(
    await t.sql(
      `SELECT bucket_id FROM import_keys WHERE bucket_id = $1 UNION ALL SELECT bucket_id FROM bucket_imports
       WHERE bucket_id = $1`,
      [bucket],
    ),
    [],
  )
})

test('changes that cannot be sent back are counted, also during and after the import', async () => {
  const bucket = await importing()
  const { imports } = t.metadata
  const unsent = async (): Promise<unknown> => (await imports.progress()).get(bucket)!.report.unsent
  await imports.noteUnsent(bucket, ['a', 'b'])
  await imports.note(bucket, importId, { phase: 'copying', place: '', report: { now: 'copies' } })
  await imports.noteUnsent(bucket, ['a'])
  assert.deepEqual(await unsent(), { changes: 3, examples: ['a', 'b'] })
  await imports.note(bucket, importId, {
    phase: 'ended',
    place: '',
    report: { now: 'has ended', unsent: { changes: 2, examples: ['a', 'b'] } },
  })
  await imports.noteUnsent(
    bucket,
    Array.from({ length: 100 }, (_, i) => `key ${i}`),
  )
  const { changes, examples } = (await unsent()) as { changes: number; examples: string[] }
  assert.deepEqual([changes, examples.length], [103, 20])
})

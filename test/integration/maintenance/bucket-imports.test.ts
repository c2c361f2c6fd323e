/**
 * The background work of an import. Meanwhile, the old store refuses some objects, changes others, and gets new ones.
 */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, before, test } from 'node:test'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import { bucketImports } from '../../../src/main/features/imports/task.ts'
import type { ImportSource } from '../../../src/main/features/imports/contract.ts'
import { AnvilError } from '../../../src/shared/errors.ts'
import type { NodeId } from '../../../src/shared/ids.ts'
import type { Happening } from '../../../src/shared/journal.ts'
import { inlineRecord, silent, startMetadata, type TestMetadata } from '../../support/metadata.ts'
import { until } from '../../support/until.ts'
import { directoryOf } from './listed-buckets.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

test('refused objects do not stop an import, and it ends when both stores were compared', async () => {
  /** ETags by key. */
  const old = new Map([
    ['a', '1'],
    ['b', '1'],
    ['c', '1'],
    ['d', '1'],
    ['k'.repeat(1025), '1'],
  ])
  /**
   * So many refusals that the import believes the old store to be unreachable. It must still copy the other objects.
   */
  const archived = Array.from({ length: 100 }, (_, i) => `archived ${i}`)
  for (const key of archived) old.set(key, '1')
  const refused = new Set(['b', ...archived])
  const bucketId = await t.bucket()
  const from = {
    id: randomUUID(),
    endpoint: '',
    region: '',
    bucket: '',
    accessKey: '',
    secretKey: { keyId: '', wrapped: '' },
    versions: false,
    rate: null,
  }
  let configured = [{ id: bucketId, name: 'new', configuration: { import: from } } as unknown as Bucket]
  const happened: Happening[] = []
  const keys: ImportSource['keys'] = () =>
    Promise.resolve({
      keys: [...old].map(([key, etag]) => ({
        key,
        current: { size: 1, etag, modifiedMs: 0, storageClass: 'STANDARD' },
      })),
      next: null,
    })
  const task = bucketImports({
    metadata: t.metadata,
    region: '',
    logger: silent,
    cluster: { self: 'node' as NodeId, nodes: () => ['node' as NodeId], processId: randomUUID() },
    journal: { note: (happening) => void happened.push(happening) },
    directory: { ...directoryOf(() => configured), configureBucket: () => Promise.resolve(void (configured = [])) },
    importer: {
      sourceOf: () =>
        ({ keys, list: () => Promise.resolve({ entries: [], truncated: false }) }) as unknown as ImportSource,
      isThere: () => Promise.resolve(true),
      settle: () => Promise.resolve(),
      markWrittenBack: () => Promise.resolve(),
      async bring(_, key) {
        if (refused.has(key)) throw new AnvilError('SourceUnavailable', 'AccessDenied')
        return (await t.metadata.imports.adopt(
          { bucketId, key, modifiedMs: 0, versionId: null },
          inlineRecord(bucketId, key, 'x', { etag: old.get(key)! }),
          [],
        ))
          ? 1
          : null
      },
    },
  })
  const rounds = async (): Promise<void> => {
    while (await task.round({ now: '', counters: {} }, new AbortController().signal));
  }
  const state = async () => (await t.metadata.imports.progress()).get(bucketId)!

  const waiting = await until('only refused objects are left', async () => {
    await rounds()
    const now = await state()
    return now.report.left?.objects === refused.size &&
      /101 could not be copied yet, the first is "archived 0": AccessDenied/.test(now.report.now!)
      ? now
      : null
  })
  assert.equal(waiting.phase, 'copying')
  assert.deepEqual(waiting.report.refused, { objects: 1, examples: ['k'.repeat(1025)] })

  // A client writes here, somebody else writes to the old store, and there is a new object.
  await t.metadata.objects.put(inlineRecord(bucketId, 'c', 'new', { etag: 'new' }), {}, [])
  old.set('d', '2').set('e', '1')
  refused.clear()
  await rounds()
  const { phase, report } = await state()
  assert.equal(phase, 'ended')
  assert.deepEqual(report.compared, {
    equal: 3 + archived.length,
    changedHere: 1,
    changedThere: 1,
    examples: ['d'],
    missing: 1,
  })
  assert.deepEqual(
    await Promise.all(
      ['a', 'b', 'c', 'd', 'e'].map(async (key) => (await t.metadata.objects.head(bucketId, key))?.etag),
    ),
    ['1', '1', 'new', '1', '1'],
  )
  assert.deepEqual(configured, [])
  assert.deepEqual(
    happened.map(({ kind }) => kind),
    ['import-ended'],
  )
})

test('objects that fail slowly again and again do not keep another one from its second attempt', async ({ mock }) => {
  const realNs = process.hrtime.bigint.bind(process.hrtime)
  let aheadNs = 0n
  mock.method(process.hrtime, 'bigint', () => realNs() + aheadNs)
  const hanging = Array.from({ length: 16 }, (_, i) => `hangs ${i}`)
  const bucketId = await t.bucket()
  const configured = [
    {
      id: bucketId,
      name: 'new',
      configuration: { import: { id: randomUUID(), versions: false, rate: null } },
    } as unknown as Bucket,
  ]
  const current = { size: 1, etag: '1', modifiedMs: 0, storageClass: 'STANDARD' }
  const keys: ImportSource['keys'] = () =>
    Promise.resolve({ keys: [...hanging, 'last'].map((key) => ({ key, current })), next: null })
  const stopping = new AbortController()
  const attempts = { hanging: 0, last: 0 }
  const task = bucketImports({
    metadata: t.metadata,
    region: '',
    logger: silent,
    cluster: { self: 'node' as NodeId, nodes: () => ['node' as NodeId], processId: randomUUID() },
    journal: { note() {} },
    directory: { ...directoryOf(() => configured), configureBucket: () => Promise.resolve() },
    importer: {
      sourceOf: () => ({ keys }) as unknown as ImportSource,
      isThere: () => Promise.resolve(true),
      settle: () => Promise.resolve(),
      markWrittenBack: () => Promise.resolve(),
      bring(_, key) {
        attempts[key === 'last' ? 'last' : 'hanging']++
        if (key !== 'last') aheadNs += 15_000_000_000n
        if (attempts.last === 2 || attempts.hanging > 10 * hanging.length) stopping.abort()
        return Promise.reject(new AnvilError('SourceUnavailable', 'no answer'))
      },
    },
  })
  while (!stopping.signal.aborted) await task.round({ now: '', counters: {} }, stopping.signal)
  assert.equal(attempts.last, 2)
})

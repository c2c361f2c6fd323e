/** Inventories over real metadata: complete across pages and files, and nothing is left of one that was cut off. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { parquetReadObjects } from 'hyparquet'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import type { BackgroundTask, Progress } from '../../../src/main/tasks/background.ts'
import { inventories, type InventoriesOptions } from '../../../src/main/features/inventories/task.ts'
import type { BucketId, TenantId } from '../../../src/shared/ids.ts'
import type { InventoryConfiguration } from '../../../src/shared/s3/inventory.ts'
import { DAY_MS } from '../../../src/shared/s3/lifecycle.ts'
import { inlineRecord, startMetadata, type TestMetadata } from '../../support/metadata.ts'
import { directoryOf } from './listed-buckets.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

const CSV: InventoryConfiguration = {
  id: 'all',
  enabled: true,
  target: { bucket: 'lists' },
  format: 'CSV',
  frequency: 'Daily',
  versions: 'All',
  fields: ['Size'],
}
const bucketOf = (id: BucketId, name: string, inventory: InventoryConfiguration[] = []): Bucket => ({
  id,
  name,
  tenantId: 1 as TenantId,
  region: 'local',
  regionEndpoint: '',
  createdMs: 0,
  kmsKeys: [],
  configuration: { inventory },
})

/** What the task writes. `onWrite` is called before each object. */
class Written {
  readonly objects = new Map<string, Uint8Array>()
  readonly warnings: string[] = []
  onWrite: (key: string) => void = () => {}

  readonly store: InventoriesOptions['store'] = {
    writeObject: async ({ key }, chunks) => {
      this.onWrite(key)
      const parts: Uint8Array[] = []
      for await (const chunk of chunks) parts.push(chunk)
      this.objects.set(key, Buffer.concat(parts))
      return { versionId: null, etag: '', size: 0, tags: {}, checksum: null, encryption: { kind: 'none' } }
    },
    of: () => ({ deleteObject: async (_bucketId, key) => ({ existed: this.objects.delete(key) }) }),
  }

  /** Of the only manifest. */
  files(): Uint8Array[] {
    const manifests = [...this.objects].filter(([key]) => key.endsWith('/manifest.json'))
    assert.equal(manifests.length, 1)
    const { files } = JSON.parse(Buffer.from(manifests[0]![1]).toString()) as { files: { key: string }[] }
    assert.deepEqual(
      files.map(({ key }) => key).sort(),
      [...this.objects.keys()].filter((key) => key.includes('/data/')).sort(),
    )
    return files.map(({ key }) => this.objects.get(key)!)
  }
}

const taskFor = (source: Bucket, { store, warnings }: Written): BackgroundTask =>
  inventories({
    metadata: t.metadata,
    directory: directoryOf(() => [source, bucketOf(99 as BucketId, 'lists')]),
    logger: { warn: (_, message) => warnings.push(message) },
    store,
    region: 'local',
    dayMs: DAY_MS,
    pageRows: 7,
    fileRows: 20,
  })
const round = (task: BackgroundTask, signal = new AbortController().signal): Promise<boolean> =>
  task.round({ now: '', counters: {} } satisfies Progress, signal)

/** 40 keys with two versions each, and a delete marker on every fourth. */
async function versions(bucketId: BucketId): Promise<string[]> {
  await t.metadata.buckets.create(bucketId, { objectLock: false })
  await t.metadata.buckets.setVersioning(bucketId, 'Enabled')
  const keys = Array.from({ length: 40 }, (_, n) => `${n % 2 === 0 ? 'a' : 'b'}/${String(n).padStart(2, '0')}`).sort()
  for (const key of [...keys, ...keys]) await t.metadata.objects.put(inlineRecord(bucketId, key), {}, [])
  for (const key of keys.filter((_, n) => n % 4 === 0)) await t.metadata.objects.delete(bucketId, key, {})
  return keys
}

test('lists every version once, whatever pages and files they fall into', async () => {
  const keys = await versions(501 as BucketId)
  const written = new Written()
  const task = taskFor(bucketOf(501 as BucketId, 'source', [CSV]), written)
  assert.equal(await round(task), true)
  assert.equal(await round(task), false, 'once a day')
  const files = written.files()
  assert.ok(files.length > 3)
  const rows = files.flatMap((file) =>
    gunzipSync(file)
      .toString()
      .trimEnd()
      .split('\n')
      .map((line) => line.slice(1, -1).split('","')),
  )
  assert.deepEqual(
    rows.map(([, key, , isLatest, isMarker]) => [key, isLatest, isMarker]),
    keys.flatMap((key, n) => [
      ...(n % 4 === 0 ? [[key, 'true', 'true']] : []),
      [key, String(n % 4 !== 0), 'false'],
      [key, 'false', 'false'],
    ]),
  )
  assert.equal(new Set(rows.map(([, key, versionId]) => `${key} ${versionId}`)).size, rows.length)
})

test('lists current objects under a prefix as Parquet', async () => {
  const keys = await versions(502 as BucketId)
  const written = new Written()
  await round(
    taskFor(
      bucketOf(502 as BucketId, 'source', [{ ...CSV, format: 'Parquet', versions: 'Current', prefix: 'b/' }]),
      written,
    ),
  )
  const rows = (
    await Promise.all(written.files().map((file) => parquetReadObjects({ file: new Uint8Array(file).buffer })))
  ).flat()
  assert.deepEqual(
    rows.map((row) => row['key']),
    keys.filter((key, n) => key.startsWith('b/') && n % 4 !== 0),
  )
})

test('leaves nothing of an inventory that is cut off, and begins again', async () => {
  await versions(503 as BucketId)
  const written = new Written()
  const source = bucketOf(503 as BucketId, 'source', [CSV])
  const stop = new AbortController()
  let files = 0
  written.onWrite = () => void (++files === 2 && stop.abort())
  await assert.rejects(round(taskFor(source, written), stop.signal), { name: 'AbortError' })
  assert.deepEqual([...written.objects.keys()], [])
  // The manifest itself cannot be written.
  written.onWrite = (key) => {
    if (key.endsWith('manifest.json')) throw new Error('no room')
  }
  await round(taskFor(source, written))
  assert.match(written.warnings.join(), /no room/)
  assert.deepEqual(
    [...written.objects.keys()].filter((key) => !key.includes('/hive/')),
    [],
  )
  written.onWrite = () => {}
  await round(taskFor(source, written))
  assert.equal(written.files().length > 3, true)
})

test('an object that expires beyond the calendar does not stop the inventory', async () => {
  const keys = await versions(509 as BucketId)
  const lifecycle = [{ id: 'never', enabled: true, filter: { prefix: 'a/02' }, expiration: { days: 999_999_999 } }]
  const source = bucketOf(509 as BucketId, 'source', [{ ...CSV, fields: ['LifecycleExpirationDate'] }])
  const written = new Written()
  await round(taskFor({ ...source, configuration: { ...source.configuration, lifecycle } }, written))
  assert.deepEqual(written.warnings, [])
  const text = written
    .files()
    .map((file) => gunzipSync(file).toString())
    .join('')
  assert.deepEqual(
    keys.filter((key) => !text.includes(key)),
    [],
  )
})

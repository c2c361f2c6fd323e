/** A bucket that takes over another store, with real metadata and drives. The old store is a list of versions. */
import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import { after, before, test } from 'node:test'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import { unspecifiedBody } from '../../../src/main/objects/body-writer.ts'
import type { ImportSource, SourceObject, SourceVersion } from '../../../src/main/features/imports/contract.ts'
import { ImportCopier } from '../../../src/main/features/imports/copy.ts'
import { importedStore } from '../../../src/main/features/imports/imported-store.ts'
import type { ObjectStore, PutObjectRequest } from '../../../src/main/objects/contract.ts'
import { createKeyring } from '../../../src/main/secrets/keyring.ts'
import { AnvilError } from '../../../src/shared/errors.ts'
import { newVersionId } from '../../../src/shared/ids.ts'
import { GIB } from '../../../src/shared/limits.ts'
import { feed, startStorage, type StorageRig } from '../../support/storage.ts'

let rig: StorageRig
before(async () => (rig = await startStorage(1)))
after(() => rig.stop())

const objectOf = (more: Partial<SourceObject> = {}): SourceObject => ({
  size: 1,
  etag: 'old',
  md5: null,
  hidesMd5: false,
  encryptedBy: null,
  versionId: null,
  modifiedMs: 0,
  storageClass: 'STANDARD',
  headers: {},
  userMetadata: {},
  isTagged: false,
  retention: null,
  legalHold: false,
  checksum: null,
  ...more,
})

/** A bucket with versions. The old store has these objects, the newest first, for every key. */
async function importing(
  objects: readonly SourceObject[],
): Promise<{ bucket: Bucket; store: ObjectStore; copier: ImportCopier }> {
  const id = randomUUID()
  const from = {
    id,
    endpoint: '',
    region: '',
    bucket: '',
    accessKey: '',
    secretKey: { keyId: '', wrapped: '' },
    versions: true,
    rate: null,
  }
  const bucket = await rig.bucket({ configuration: { versioning: { defaultRetention: false }, import: from } })
  await rig.metadata.buckets.setVersioning(bucket.id, 'Enabled')
  await rig.metadata.imports.begin(bucket.id, id)
  const versions = objects.map((_, i): SourceVersion => ({
    name: String(i),
    id: newVersionId(),
    isDeleteMarker: false,
    modifiedMs: 0,
    current: null,
  }))
  const source = {
    head: () => Promise.resolve(objects[0]!),
    isAlias: () => Promise.resolve(false),
    versions: () => Promise.resolve(versions),
    read: (_: string, { version = '0' } = {}) =>
      Promise.resolve({ object: objects[Number(version)]!, length: 1, chunks: [Buffer.from('x')], close() {} }),
  } as unknown as ImportSource
  const { native, metadata, groups } = rig
  const copier = new ImportCopier(
    () => source,
    () => ({ native, metadata, groups, etag: 'md5', keys: createKeyring([{ id: 'one', key: randomBytes(32) }]) }),
  )
  return { bucket, copier, store: importedStore(rig.store, bucket, metadata, copier) }
}

test('a key that a client has deleted can be created again, even if its old versions are still to be copied', async () => {
  const { bucket, store } = await importing([objectOf()])
  const create = async (): Promise<unknown> =>
    feed(
      await store.putObject({
        bucket,
        key: 'a',
        headers: {},
        userMetadata: {},
        tags: {},
        storageClass: 'STANDARD',
        condition: { ifNoneMatch: '*' },
        encryption: { kind: 'bucket-default' },
        body: unspecifiedBody(1, null),
      } as unknown as PutObjectRequest),
      Buffer.from('n'),
    )
  await assert.rejects(create(), { kind: 'PreconditionFailed' })
  await store.deleteObject(bucket.id, 'a', {})
  await create()
})

test('If-None-Match with an ETag is compared with the object of the old store', async () => {
  const { bucket, store } = await importing([objectOf()])
  const put = async (key: string, etag: string): Promise<unknown> =>
    feed(
      await store.putObject({
        bucket,
        key,
        headers: {},
        userMetadata: {},
        storageClass: 'STANDARD',
        condition: { ifNoneMatch: [etag] },
        encryption: { kind: 'bucket-default' },
        body: unspecifiedBody(1, null),
      }),
      Buffer.from('n'),
    )
  await assert.rejects(put('a', 'old'), { kind: 'PreconditionFailed' })
  await put('b', 'other')
})

test('If-Range is compared with the object of the old store', async () => {
  const { bucket, store } = await importing([objectOf({ size: 10 })])
  const range = { kind: 'bytes', first: 5, last: null } as const
  const startFor = async (etag: string): Promise<number> =>
    (await store.headObject({ bucket, key: 'a', range, conditions: { ifRange: { etag } }, readKey: null })).start
  assert.deepEqual([await startFor('old'), await startFor('older')], [5, 0])
})

test('If-None-Match fails if the database cannot tell whether the object exists', async (t) => {
  t.mock.method(rig.store, 'describeObject', () => Promise.reject(new AnvilError('MetadataUnavailable', 'away')))
  const { bucket, store } = await importing([objectOf()])
  await assert.rejects(
    store.putObject({ bucket, key: 'a', condition: { ifNoneMatch: '*' } } as unknown as PutObjectRequest),
    { kind: 'MetadataUnavailable' },
  )
})

test('locks are not copied into a bucket without Object Lock, because nobody could remove them', async () => {
  const { bucket, store, copier } = await importing([
    objectOf({ legalHold: true, retention: { mode: 'COMPLIANCE', untilMs: Date.now() + 1e9 } }),
  ])
  await copier.bring(bucket, 'a')
  const { versionId, legalHold, retention } = await store.describeObject({ bucket, key: 'a' })
  assert.deepEqual([legalHold, retention], [false, null])
  await store.deleteObject(bucket.id, 'a', {}, { id: versionId, bypassGovernance: false })
})

test('a key with a version that cannot be copied stays pending', async () => {
  const large = objectOf({ size: 6 * GIB })
  for (const objects of [
    [large, objectOf()],
    [objectOf(), large],
  ]) {
    const { bucket, copier } = await importing(objects)
    await assert.rejects(copier.bring(bucket, 'a'), /5 GiB/)
    assert.equal(await copier.isThere(bucket, 'a'), true)
  }
})

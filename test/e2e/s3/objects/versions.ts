import assert from 'node:assert/strict'
import { it } from 'node:test'
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateMultipartUploadCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetBucketVersioningCommand,
  DeleteObjectTaggingCommand,
  GetObjectAttributesCommand,
  GetObjectCommand,
  GetObjectTaggingCommand,
  PutObjectTaggingCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  UploadPartCommand,
  type BucketVersioningStatus,
  type ListObjectVersionsCommandOutput,
  type S3Client,
} from '@aws-sdk/client-s3'
import { bytes } from '../../../support/bytes.ts'
import { signedRequest } from '../../../support/raw-http.ts'
import { s3Path } from '../../../support/sigv4.ts'
import { fails, newBucket, read, sameBytes, type Context } from './context.ts'

const setVersioning = (s3: S3Client, Bucket: string, Status: BucketVersioningStatus) =>
  s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status } }))

async function versionedBucket(context: Context): Promise<string> {
  const Bucket = await newBucket(context)
  await setVersioning(context.s3, Bucket, 'Enabled')
  return Bucket
}

export function versionTests(context: Context): void {
  it('keeps every version, and brings the one before back', async () => {
    const { s3 } = context
    const Bucket = await versionedBucket(context)
    const put = async (Body: string | Buffer) =>
      (await s3.send(new PutObjectCommand({ Bucket, Key: 'k', Body }))).VersionId!
    const get = async (VersionId?: string) => read(await s3.send(new GetObjectCommand({ Bucket, Key: 'k', VersionId })))
    const large = bytes(300_000)
    const [first, second, third] = [await put('one'), await put(large), await put('three')]
    assert.equal(new Set([first, second, third]).size, 3)
    sameBytes(await get(), Buffer.from('three'))
    sameBytes(await get(first), Buffer.from('one'))
    sameBytes(await get(second), large)
    const head = await s3.send(new HeadObjectCommand({ Bucket, Key: 'k', VersionId: second }))
    assert.deepEqual([head.VersionId, head.ContentLength], [second, large.length])
    const attributes = await s3.send(
      new GetObjectAttributesCommand({ Bucket, Key: 'k', VersionId: first, ObjectAttributes: ['ObjectSize'] }),
    )
    assert.deepEqual([attributes.ObjectSize, attributes.VersionId], [3, first])

    const removed = await s3.send(new DeleteObjectCommand({ Bucket, Key: 'k', VersionId: third }))
    assert.deepEqual([removed.VersionId, removed.DeleteMarker], [third, undefined])
    sameBytes(await get(), large)
    await fails(get(third), 'NoSuchVersion', 404)
    await fails(get('no id'), 'InvalidArgument', 400)
  })

  it('hides a deleted key behind a delete marker', async () => {
    const { s3, node } = context
    const Bucket = await versionedBucket(context)
    const { VersionId } = await s3.send(new PutObjectCommand({ Bucket, Key: 'k', Body: 'x' }))
    const marker = await s3.send(new DeleteObjectCommand({ Bucket, Key: 'k' }))
    assert.equal(marker.DeleteMarker, true)
    const path = s3Path(Bucket, 'k')
    const hidden = await signedRequest(node.port, node.credentials, { method: 'GET', path })
    assert.deepEqual(
      [hidden.status, hidden.code, hidden.headers['x-amz-delete-marker'], hidden.headers['x-amz-version-id']],
      [404, 'NoSuchKey', 'true', marker.VersionId],
    )
    const named = await signedRequest(node.port, node.credentials, {
      method: 'GET',
      path,
      query: { versionId: marker.VersionId! },
    })
    assert.deepEqual(
      [named.status, named.code, named.headers['x-amz-delete-marker'], named.headers['allow']],
      [405, 'MethodNotAllowed', 'true', 'DELETE'],
    )
    assert.equal((await s3.send(new ListObjectsV2Command({ Bucket }))).KeyCount, 0)
    await fails(s3.send(new DeleteBucketCommand({ Bucket })), 'BucketNotEmpty', 409)

    const undone = await s3.send(new DeleteObjectCommand({ Bucket, Key: 'k', VersionId: marker.VersionId }))
    assert.deepEqual([undone.VersionId, undone.DeleteMarker], [marker.VersionId, true])
    assert.equal((await s3.send(new GetObjectCommand({ Bucket, Key: 'k' }))).VersionId, VersionId)
    await s3.send(new DeleteObjectCommand({ Bucket, Key: 'k', VersionId }))
    await s3.send(new DeleteBucketCommand({ Bucket }))
  })

  it('replaces only the null version while versioning is suspended', async () => {
    const { s3 } = context
    const Bucket = await newBucket(context)
    const put = async (Body: string) => (await s3.send(new PutObjectCommand({ Bucket, Key: 'k', Body }))).VersionId
    const list = async () => await s3.send(new ListObjectVersionsCommand({ Bucket }))
    const status = async () => (await s3.send(new GetBucketVersioningCommand({ Bucket }))).Status
    assert.equal(await put('before'), undefined)
    assert.equal((await s3.send(new GetObjectCommand({ Bucket, Key: 'k' }))).VersionId, undefined)
    assert.equal(await status(), undefined)
    await setVersioning(s3, Bucket, 'Enabled')
    assert.equal(await status(), 'Enabled')
    const version = await put('kept')
    await setVersioning(s3, Bucket, 'Suspended')
    assert.equal(await status(), 'Suspended')
    assert.equal(await put('null'), undefined)
    assert.equal(await put('null again'), undefined)
    assert.deepEqual(
      (await list()).Versions!.map((each) => [each.VersionId, each.IsLatest, each.Size]),
      [
        ['null', true, 10],
        [version, false, 4],
      ],
    )
    assert.equal((await s3.send(new GetObjectCommand({ Bucket, Key: 'k' }))).VersionId, 'null')
    const marker = await s3.send(new DeleteObjectCommand({ Bucket, Key: 'k' }))
    assert.deepEqual([marker.VersionId, marker.DeleteMarker], ['null', true])
    const after = await list()
    assert.deepEqual(
      [after.DeleteMarkers!.map((each) => each.VersionId), after.Versions!.map((each) => each.VersionId)],
      [['null'], [version]],
    )
  })

  it('lists versions in pages, with prefixes and delimiters', async () => {
    const { s3 } = context
    const Bucket = await versionedBucket(context)
    const keys = ['a', 'b/1', 'b/2', 'c']
    for (const Key of [...keys, ...keys]) await s3.send(new PutObjectCommand({ Bucket, Key, Body: Key }))
    await s3.send(new DeleteObjectCommand({ Bucket, Key: 'a' }))
    const all = async (more: { Prefix?: string; Delimiter?: string; MaxKeys: number }): Promise<string[]> => {
      const found: string[] = []
      let marker: { KeyMarker?: string; VersionIdMarker?: string } = {}
      for (let isTruncated = true; isTruncated;) {
        const page: ListObjectVersionsCommandOutput = await s3.send(
          new ListObjectVersionsCommand({ Bucket, ...more, ...marker }),
        )
        isTruncated = page.IsTruncated!
        marker = { KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker }
        const entries = [
          ...(page.Versions ?? []).map((each) => each.Key!),
          ...(page.DeleteMarkers ?? []).map((each) => `${each.Key} deleted`),
          ...(page.CommonPrefixes ?? []).map((each) => each.Prefix!),
        ]
        assert.ok(entries.length <= more.MaxKeys)
        found.push(...entries)
      }
      return found
    }
    for (const MaxKeys of [1, 2, 1000]) {
      assert.deepEqual((await all({ MaxKeys })).sort(), ['a', 'a', 'a deleted', 'b/1', 'b/1', 'b/2', 'b/2', 'c', 'c'])
      assert.deepEqual((await all({ MaxKeys, Delimiter: '/' })).sort(), ['a', 'a', 'a deleted', 'b/', 'c', 'c'])
      assert.deepEqual(await all({ MaxKeys, Prefix: 'b/' }), ['b/1', 'b/1', 'b/2', 'b/2'])
    }
    await fails(s3.send(new ListObjectVersionsCommand({ Bucket, VersionIdMarker: 'null' })), 'InvalidArgument', 400)
  })

  it('goes on behind a marker whose version was deleted, so a script can keep the newest versions', async () => {
    const { s3 } = context
    const Bucket = await versionedBucket(context)
    const setVersioning = (Status: 'Enabled' | 'Suspended') =>
      s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status } }))
    const put = async (Key: string) => (await s3.send(new PutObjectCommand({ Bucket, Key, Body: Key }))).VersionId
    await setVersioning('Suspended')
    await put('a')
    await setVersioning('Enabled')
    const written = ['null']
    for (let i = 0; i < 5; i++) written.unshift((await put('a'))!)
    written.push((await put('b'))!)
    const listed: string[] = []
    for (let marker: object | null = {}; marker !== null;) {
      const page: ListObjectVersionsCommandOutput = await s3.send(
        new ListObjectVersionsCommand({ Bucket, MaxKeys: 3, ...marker }),
      )
      for (const { Key, VersionId } of page.Versions!)
        if (listed.push(VersionId!) > 2) await s3.send(new DeleteObjectCommand({ Bucket, Key, VersionId }))
      marker = page.IsTruncated ? { KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker } : null
    }
    assert.deepEqual(listed, written)
  })

  it('copies versions, and makes versions of multipart uploads', async () => {
    const { s3 } = context
    const Bucket = await versionedBucket(context)
    const old = bytes(200_000)
    const { VersionId: first } = await s3.send(new PutObjectCommand({ Bucket, Key: 'k', Body: old }))
    const { UploadId } = await s3.send(new CreateMultipartUploadCommand({ Bucket, Key: 'k' }))
    const { ETag } = await s3.send(new UploadPartCommand({ Bucket, Key: 'k', UploadId, PartNumber: 1, Body: 'part' }))
    const complete = () =>
      s3.send(
        new CompleteMultipartUploadCommand({
          Bucket,
          Key: 'k',
          UploadId,
          MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] },
        }),
      )
    const completed = await complete()
    assert.equal((await complete()).VersionId, completed.VersionId, 'the answer of a retry')
    sameBytes(
      await read(await s3.send(new GetObjectCommand({ Bucket, Key: 'k', VersionId: completed.VersionId }))),
      Buffer.from('part'),
    )
    // A copy of an older version onto its own key makes it current again.
    const copied = await s3.send(
      new CopyObjectCommand({ Bucket, Key: 'k', CopySource: `${Bucket}/k?versionId=${first}` }),
    )
    assert.equal(copied.CopySourceVersionId, first)
    assert.ok(copied.VersionId !== undefined && copied.VersionId !== first)
    await s3.send(new DeleteObjectCommand({ Bucket, Key: 'k', VersionId: first }))
    sameBytes(await read(await s3.send(new GetObjectCommand({ Bucket, Key: 'k' }))), old)
  })

  it('decides conditions by the current version', async () => {
    const { s3 } = context
    const Bucket = await versionedBucket(context)
    const put = (Body: string, conditions: object) =>
      s3.send(new PutObjectCommand({ Bucket, Key: 'k', Body, ...conditions }))
    const first = await put('1', { IfNoneMatch: '*' })
    await fails(put('2', { IfNoneMatch: '*' }), 'PreconditionFailed', 412)
    await put('2', { IfMatch: first.ETag })
    await fails(put('3', { IfMatch: first.ETag }), 'PreconditionFailed', 412)
    await fails(s3.send(new DeleteObjectCommand({ Bucket, Key: 'k', IfMatch: first.ETag })), 'PreconditionFailed', 412)
    await s3.send(new DeleteObjectCommand({ Bucket, Key: 'k' }))
    await fails(put('3', { IfMatch: '*' }), 'NoSuchKey', 404)
    await put('3', { IfNoneMatch: '*' })
  })

  it('DeleteObjects removes versions and makes delete markers', async () => {
    const { s3 } = context
    const Bucket = await versionedBucket(context)
    const ids: (string | undefined)[] = []
    for (let i = 0; i < 5; i++)
      ids.push((await s3.send(new PutObjectCommand({ Bucket, Key: 'k', Body: `${i}` }))).VersionId)
    const marked = await s3.send(
      new DeleteObjectsCommand({
        Bucket,
        Delete: { Objects: [{ Key: 'k' }, { Key: 'none' }, { Key: 'k', VersionId: 'x' }] },
      }),
    )
    assert.deepEqual(
      marked.Deleted!.map((each) => [each.Key, each.DeleteMarker, typeof each.DeleteMarkerVersionId]),
      [
        ['k', true, 'string'],
        ['none', true, 'string'],
      ],
    )
    assert.deepEqual(
      marked.Errors!.map((each) => [each.Key, each.VersionId, each.Code]),
      [['k', 'x', 'NoSuchVersion']],
    )
    const { Versions = [], DeleteMarkers = [] } = await s3.send(new ListObjectVersionsCommand({ Bucket }))
    assert.deepEqual(
      Versions.map((each) => each.VersionId),
      ids.toReversed(),
    )
    await s3.send(
      new DeleteObjectsCommand({
        Bucket,
        Delete: { Objects: [...Versions, ...DeleteMarkers].map(({ Key, VersionId }) => ({ Key, VersionId })) },
      }),
    )
    await s3.send(new DeleteBucketCommand({ Bucket }))
  })

  it('keeps tags of each version', async () => {
    const { s3 } = context
    const Bucket = await versionedBucket(context)
    const ids: string[] = []
    for (const Tagging of ['v=1', 'v=2'])
      ids.push((await s3.send(new PutObjectCommand({ Bucket, Key: 'k', Body: 'x', Tagging }))).VersionId!)
    const tagsOf = async (VersionId?: string) => s3.send(new GetObjectTaggingCommand({ Bucket, Key: 'k', VersionId }))
    const changed = await s3.send(
      new PutObjectTaggingCommand({
        Bucket,
        Key: 'k',
        VersionId: ids[0],
        Tagging: { TagSet: [{ Key: 'v', Value: 'old' }] },
      }),
    )
    assert.equal(changed.VersionId, ids[0])
    assert.deepEqual((await tagsOf(ids[0])).TagSet, [{ Key: 'v', Value: 'old' }])
    const current = await tagsOf()
    assert.deepEqual([current.TagSet, current.VersionId], [[{ Key: 'v', Value: '2' }], ids[1]])
    await s3.send(new DeleteObjectTaggingCommand({ Bucket, Key: 'k', VersionId: ids[1] }))
    assert.deepEqual((await tagsOf()).TagSet, [])
  })
}

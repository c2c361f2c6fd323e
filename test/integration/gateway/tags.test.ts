/** Tags of objects and buckets, and policies that depend on them. */
import assert from 'node:assert/strict'
import { after, before, beforeEach, test } from 'node:test'
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteBucketPolicyCommand,
  DeleteBucketTaggingCommand,
  DeleteObjectTaggingCommand,
  GetBucketTaggingCommand,
  GetObjectCommand,
  GetObjectTaggingCommand,
  HeadObjectCommand,
  PutBucketPolicyCommand,
  PutBucketTaggingCommand,
  PutObjectCommand,
  PutObjectTaggingCommand,
  UploadPartCommand,
  type S3Client,
  type Tag,
} from '@aws-sdk/client-s3'
import type { Grant } from '../../../src/main/access/index.ts'
import { formOf, signedFields } from '../../support/upload-form.ts'
import { ACCESS_KEY, SECRET_KEY, startHarness, type Harness } from './harness.ts'

const Bucket = 'tagged'
const denied = { name: 'AccessDenied' }
let harness: Harness
let s3: S3Client

before(async () => {
  harness = await startHarness()
  s3 = harness.client()
  await s3.send(new CreateBucketCommand({ Bucket }))
})
beforeEach(async () => {
  await s3.send(new DeleteBucketPolicyCommand({ Bucket }))
})
after(() => harness.stop())

const tags = (of: Record<string, string>): Tag[] => Object.entries(of).map(([Key, Value]) => ({ Key, Value }))
const numbered = (count: number): Tag[] => Array.from({ length: count }, (_, i) => ({ Key: `k${i}`, Value: '' }))
const put = (Key: string, Tagging?: string, client = s3) =>
  client.send(new PutObjectCommand({ Bucket, Key, Body: Key, Tagging }))
const setTags = (Key: string, TagSet: Tag[], client = s3) =>
  client.send(new PutObjectTaggingCommand({ Bucket, Key, Tagging: { TagSet } }))
const tagsOf = async (Key: string, client = s3): Promise<Tag[] | undefined> =>
  (await client.send(new GetObjectTaggingCommand({ Bucket, Key }))).TagSet
const as = (name: string, grants: Grant[]): S3Client => {
  harness.directory.addApp(name, ['s'], grants)
  return harness.client({ credentials: { accessKeyId: name, secretAccessKey: 's' } })
}
const policy = (...statements: object[]) =>
  s3.send(
    new PutBucketPolicyCommand({
      Bucket,
      Policy: JSON.stringify({
        Version: '2012-10-17',
        Statement: statements.map((one) => ({
          Effect: 'Allow',
          Principal: '*',
          Resource: `arn:aws:s3:::${Bucket}/*`,
          ...one,
        })),
      }),
    }),
  )

test('tags come with an upload, are replaced as a whole, and are counted in answers', async () => {
  await put('a', 'team=blue+one&umlaut=%C3%BC&empty=')
  assert.deepEqual(await tagsOf('a'), tags({ team: 'blue one', umlaut: 'ü', empty: '' }))
  assert.equal((await s3.send(new GetObjectCommand({ Bucket, Key: 'a' }))).TagCount, 3)
  await setTags('a', tags({ x: '1' }))
  assert.deepEqual(await tagsOf('a'), tags({ x: '1' }))
  assert.equal((await s3.send(new HeadObjectCommand({ Bucket, Key: 'a' }))).TagCount, 1)
  await s3.send(new DeleteObjectTaggingCommand({ Bucket, Key: 'a' }))
  assert.deepEqual(await tagsOf('a'), [])
  assert.equal((await s3.send(new HeadObjectCommand({ Bucket, Key: 'a' }))).TagCount, undefined)
  for (const call of [
    () => tagsOf('none'),
    () => setTags('none', []),
    () => s3.send(new DeleteObjectTaggingCommand({ Bucket, Key: 'none' })),
  ])
    await assert.rejects(call, { name: 'NoSuchKey' })
})

test('a copy takes the tags along, or the ones that replace them', async () => {
  await put('source', 'a=1')
  await s3.send(new CopyObjectCommand({ Bucket, Key: 'copy', CopySource: `${Bucket}/source`, Tagging: 'ignored=1' }))
  assert.deepEqual(await tagsOf('copy'), tags({ a: '1' }))
  await s3.send(
    new CopyObjectCommand({
      Bucket,
      Key: 'copy',
      CopySource: `${Bucket}/source`,
      TaggingDirective: 'REPLACE',
      Tagging: 'b=2',
    }),
  )
  assert.deepEqual(await tagsOf('copy'), tags({ b: '2' }))
})

test('multipart uploads and forms bring tags', async () => {
  const { UploadId } = await s3.send(new CreateMultipartUploadCommand({ Bucket, Key: 'parts', Tagging: 'a=1' }))
  const { ETag } = await s3.send(new UploadPartCommand({ Bucket, Key: 'parts', UploadId, PartNumber: 1, Body: 'x' }))
  await s3.send(
    new CompleteMultipartUploadCommand({
      Bucket,
      Key: 'parts',
      UploadId,
      MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] },
    }),
  )
  assert.deepEqual(await tagsOf('parts'), tags({ a: '1' }))
  const tagging = '<Tagging><TagSet><Tag><Key>a b</Key><Value>1&amp;2</Value></Tag></TagSet></Tagging>'
  const post = (document: string) =>
    fetch(`${harness.endpoint}/${Bucket}`, {
      method: 'POST',
      body: formOf(
        signedFields(
          { key: 'form', tagging: document },
          { credentials: { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY }, bucket: Bucket },
        ),
        'x',
      ),
    })
  assert.match(await (await post(tagging)).text(), /InvalidTag/, 'an ampersand is no character of a tag')
  assert.equal((await post(tagging.replace('&amp;', '+'))).status, 204)
  assert.deepEqual(await tagsOf('form'), tags({ 'a b': '1+2' }))
})

test('the limits are those of AWS', async () => {
  await put('limits', 'kept=1')
  await setTags('limits', numbered(10))
  const longest = tags({ ['k'.repeat(128)]: 'v'.repeat(256) })
  await setTags('limits', longest)
  await assert.rejects(setTags('limits', numbered(11)), { name: 'BadRequest' })
  for (const set of [
    tags({ ['k'.repeat(129)]: '' }),
    tags({ k: 'v'.repeat(257) }),
    tags({ '': 'v' }),
    tags({ 'aws:x': '' }),
    tags({ 'a#b': '' }),
    [...tags({ a: '1' }), ...tags({ a: '2' })],
  ])
    await assert.rejects(setTags('limits', set), { name: 'InvalidTag' }, JSON.stringify(set))
  assert.deepEqual(await tagsOf('limits'), longest)
  await assert.rejects(
    put(
      'limits',
      numbered(11)
        .map(({ Key }) => `${Key}=`)
        .join('&'),
    ),
    { name: 'BadRequest' },
  )
  await assert.rejects(put('limits', 'a=1&a=2'), { name: 'InvalidArgument' })
})

test('buckets have up to fifty tags, from the beginning if wanted', async () => {
  const of = async (name: string) => (await s3.send(new GetBucketTaggingCommand({ Bucket: name }))).TagSet
  await assert.rejects(of(Bucket), { name: 'NoSuchTagSet' })
  await s3.send(new PutBucketTaggingCommand({ Bucket, Tagging: { TagSet: numbered(50) } }))
  assert.equal((await of(Bucket))?.length, 50)
  await assert.rejects(s3.send(new PutBucketTaggingCommand({ Bucket, Tagging: { TagSet: numbered(51) } })), {
    name: 'BadRequest',
  })
  await s3.send(new DeleteBucketTaggingCommand({ Bucket }))
  await assert.rejects(of(Bucket), { name: 'NoSuchTagSet' })
  await s3.send(
    new CreateBucketCommand({ Bucket: 'born-tagged', CreateBucketConfiguration: { Tags: tags({ team: 'blue' }) } }),
  )
  assert.deepEqual(await of('born-tagged'), tags({ team: 'blue' }))
})

test('tags need permissions of their own', async () => {
  await put('secret', 'a=1')
  const plain = as('plain', [])
  await policy({ Action: ['s3:GetObject', 's3:PutObject'] })
  assert.equal((await plain.send(new GetObjectCommand({ Bucket, Key: 'secret' }))).TagCount, undefined)
  await put('plain', undefined, plain)
  for (const call of [
    () => put('plain', 'a=1', plain),
    () => tagsOf('secret', plain),
    () => setTags('plain', [], plain),
    () => plain.send(new CopyObjectCommand({ Bucket, Key: 'plain', CopySource: `${Bucket}/secret` })),
  ])
    await assert.rejects(call, denied)
  await plain.send(new CopyObjectCommand({ Bucket, Key: 'copy-of-plain', CopySource: `${Bucket}/plain` }))
})

test('a policy can depend on the tags that an object has', async () => {
  await put('open', 'Access=public')
  await put('closed', 'Access=internal')
  await put('bare')
  const reader = as('tag-reader', [])
  const read = (Key: string) =>
    reader.send(new HeadObjectCommand({ Bucket, Key })).then(
      () => true,
      () => false,
    )
  await policy({ Action: 's3:GetObject', Condition: { StringEquals: { 's3:ExistingObjectTag/Access': 'public' } } })
  assert.deepEqual(
    [await read('open'), await read('closed'), await read('bare'), await read('none')],
    [true, false, false, false],
  )
  await policy(
    { Action: 's3:GetObject' },
    {
      Effect: 'Deny',
      Action: 's3:GetObject',
      Condition: { StringNotEquals: { 's3:ExistingObjectTag/Access': 'public' } },
    },
  )
  assert.deepEqual([await read('open'), await read('closed'), await read('bare')], [true, false, false])
  await assert.rejects(s3.send(new CopyObjectCommand({ Bucket, Key: 'copy', CopySource: `${Bucket}/closed` })), denied)
  await s3.send(new CopyObjectCommand({ Bucket, Key: 'copy', CopySource: `${Bucket}/open` }))
})

test('a policy can depend on the tags that a request brings, in its head or its body', async () => {
  const writer = as('tag-writer', [])
  await policy({
    Action: ['s3:PutObject', 's3:PutObjectTagging'],
    Condition: {
      StringEquals: { 's3:RequestObjectTag/team': ['blue', 'red'] },
      'ForAllValues:StringEquals': { 's3:RequestObjectTagKeys': ['team', 'cost'] },
    },
  })
  await put('w', 'team=blue&cost=1', writer)
  await setTags('w', tags({ team: 'red' }), writer)
  for (const call of [
    () => put('w', undefined, writer),
    () => put('w', 'team=green', writer),
    () => put('w', 'team=blue&other=1', writer),
    () => setTags('w', tags({ team: 'green' }), writer),
    () => setTags('w', tags({ team: 'red', other: '' }), writer),
    () => setTags('w', [], writer),
  ])
    await assert.rejects(call, denied)
  assert.deepEqual(await tagsOf('w'), tags({ team: 'red' }))
})

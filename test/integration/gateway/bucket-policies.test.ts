/**
 * Bucket policies and public access blocks: what the AWS SDK sets, and what tenants, apps and strangers may do after
 * it.
 */
import assert from 'node:assert/strict'
import { after, before, beforeEach, test } from 'node:test'
import {
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteBucketPolicyCommand,
  DeleteObjectsCommand,
  DeletePublicAccessBlockCommand,
  GetBucketPolicyCommand,
  GetBucketPolicyStatusCommand,
  GetObjectCommand,
  GetPublicAccessBlockCommand,
  HeadBucketCommand,
  ListObjectsV2Command,
  PutBucketPolicyCommand,
  PutObjectCommand,
  PutPublicAccessBlockCommand,
  type S3Client,
} from '@aws-sdk/client-s3'
import { getSignedUrl } from '@aws-sdk/s3-request-presigner'
import type { Grant } from '../../../src/main/access/index.ts'
import { formOf } from '../../support/upload-form.ts'
import { startHarness, type Harness } from './harness.ts'

const Bucket = 'docs'
const OWNER = '000000000001'
const OTHER = '000000000002'
const BUCKET = `arn:aws:s3:::${Bucket}`
const KEYS = `${BUCKET}/*`
const denied = { name: 'AccessDenied' }

let harness: Harness
let owner: S3Client
let other: S3Client

before(async () => {
  harness = await startHarness({ limits: { connections: 100, minBodyBytesPerSec: 0, trustedProxies: ['127.0.0.1'] } })
  owner = harness.client()
  other = as('partner', [{ action: '*', resource: '*' }], 2)
  await owner.send(new CreateBucketCommand({ Bucket }))
  for (const Key of ['a', 'public/a']) await owner.send(new PutObjectCommand({ Bucket, Key, Body: Key }))
})
beforeEach(async () => {
  await owner.send(new DeletePublicAccessBlockCommand({ Bucket }))
  await owner.send(new DeleteBucketPolicyCommand({ Bucket }))
})
after(() => harness.stop())

function as(name: string, grants: Grant[], tenant = 1): S3Client {
  harness.directory.addApp(name, ['s'], grants, tenant)
  return harness.client({ credentials: { accessKeyId: name, secretAccessKey: 's' } })
}

type Statement = Record<string, unknown>
const document = (...statements: Statement[]): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: statements.map((one) => ({
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:GetObject',
      Resource: KEYS,
      ...one,
    })),
  })
const put = (...statements: Statement[]) =>
  owner.send(new PutBucketPolicyCommand({ Bucket, Policy: document(...statements) }))
const get = async (client: S3Client, Key = 'a'): Promise<string> =>
  (await client.send(new GetObjectCommand({ Bucket, Key }))).Body!.transformToString()
const anonymous = async (path: string, init?: RequestInit): Promise<number> =>
  (await fetch(`${harness.endpoint}/${Bucket}${path}`, init)).status

test('a policy is kept as it was written, and can be taken back', async () => {
  await assert.rejects(owner.send(new GetBucketPolicyCommand({ Bucket })), { name: 'NoSuchBucketPolicy' })
  const Policy = document({ Principal: { AWS: OTHER } }).replace('{', '{ ')
  await owner.send(new PutBucketPolicyCommand({ Bucket, Policy }))
  assert.equal((await owner.send(new GetBucketPolicyCommand({ Bucket }))).Policy, Policy)
  assert.equal((await owner.send(new GetBucketPolicyStatusCommand({ Bucket }))).PolicyStatus?.IsPublic, false)
  await put({})
  assert.equal((await owner.send(new GetBucketPolicyStatusCommand({ Bucket }))).PolicyStatus?.IsPublic, true)
  await owner.send(new DeleteBucketPolicyCommand({ Bucket }))
  await assert.rejects(owner.send(new GetBucketPolicyStatusCommand({ Bucket })), { name: 'NoSuchBucketPolicy' })
})

test('what cannot be meant is refused with MalformedPolicy and the reason', async () => {
  for (const [statement, message] of [
    [{ Resource: 'arn:aws:s3:::other/*' }, /not in this bucket/],
    [{ Principal: { AWS: `arn:aws:iam::${OWNER}:user/nobody` } }, /Invalid principal in policy/],
    [{ Action: 's3:GetObjekt' }, /invalid action/],
    [{ Action: 's3:ListBucket' }, /does not apply/],
    [{ Condition: { StringEquals: { 'aws:ResourceTag/team': 'a' } } }, /invalid condition key/],
    [{ Sid: 'x'.repeat(20 * 1024) }, /maximum allowed document size/],
  ] as const)
    await assert.rejects(put(statement), { name: 'MalformedPolicy', message }, JSON.stringify(statement).slice(0, 100))
  await assert.rejects(owner.send(new PutBucketPolicyCommand({ Bucket, Policy: 'no JSON' })), {
    name: 'MalformedPolicy',
  })
})

test('another tenant gets what the policy allows and its own grants allow, and never the policy itself', async () => {
  await assert.rejects(get(other), denied)
  await put({ Principal: { AWS: `arn:aws:iam::${OTHER}:root` }, Action: 's3:*', Resource: [BUCKET, KEYS] })
  assert.equal(await get(other), 'a')
  await other.send(new HeadBucketCommand({ Bucket }))
  await other.send(new PutObjectCommand({ Bucket, Key: 'from-partner', Body: 'x' }))
  await other.send(new CreateBucketCommand({ Bucket: 'partners-own' }))
  await other.send(new CopyObjectCommand({ Bucket: 'partners-own', Key: 'copy', CopySource: `${Bucket}/a` }))
  assert.equal(
    (await other.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects: [{ Key: 'from-partner' }] } }))).Deleted
      ?.length,
    1,
  )
  await assert.rejects(get(as('partner-without-grants', [], 2)), denied)
  await assert.rejects(get(as('third', [{ action: '*', resource: '*' }], 3)), denied)
  await assert.rejects(other.send(new GetBucketPolicyCommand({ Bucket })), denied)
  await assert.rejects(other.send(new DeleteBucketPolicyCommand({ Bucket })), denied)
})

test('in the same tenant the policy alone can allow, and its deny wins over any grant', async () => {
  const reader = as('reader', [])
  await assert.rejects(get(reader), denied)
  await put(
    { Principal: { AWS: `arn:aws:iam::${OWNER}:user/reader` } },
    { Effect: 'Deny', Resource: `${BUCKET}/public/*` },
  )
  assert.equal(await get(reader), 'a')
  await assert.rejects(get(reader, 'public/a'), denied)
  await assert.rejects(get(owner, 'public/a'), denied)
  await assert.rejects(
    owner.send(new CopyObjectCommand({ Bucket, Key: 'copy', CopySource: `${Bucket}/public/a` })),
    denied,
  )
})

test('strangers get what the policy allows everybody, and a block takes it back', async () => {
  const block = (flags: object) =>
    owner.send(new PutPublicAccessBlockCommand({ Bucket, PublicAccessBlockConfiguration: flags }))
  await put({ Resource: `${BUCKET}/public/*` }, { Principal: { AWS: OTHER }, Resource: `${BUCKET}/a` })
  assert.deepEqual(
    [
      await anonymous('/public/a'),
      await anonymous('/a'),
      await anonymous('?list-type=2'),
      await anonymous('/public/b', { method: 'PUT', body: 'x' }),
    ],
    [200, 403, 403, 403],
  )

  await assert.rejects(owner.send(new GetPublicAccessBlockCommand({ Bucket })), {
    name: 'NoSuchPublicAccessBlockConfiguration',
  })
  await block({ BlockPublicPolicy: true })
  assert.deepEqual((await owner.send(new GetPublicAccessBlockCommand({ Bucket }))).PublicAccessBlockConfiguration, {
    BlockPublicAcls: false,
    IgnorePublicAcls: false,
    BlockPublicPolicy: true,
    RestrictPublicBuckets: false,
  })
  assert.equal(await anonymous('/public/a'), 200, 'a policy that was there goes on')
  await assert.rejects(put({}), denied)

  await block({ RestrictPublicBuckets: true })
  assert.equal(await anonymous('/public/a'), 403)
  await assert.rejects(get(other), denied, 'other tenants lose what a public policy gives them, too')
  assert.equal(await get(owner), 'a')
  await owner.send(new DeletePublicAccessBlockCommand({ Bucket }))
  assert.deepEqual([await anonymous('/public/a'), await get(other)], [200, 'a'])
})

test('conditions see the request as S3 documents it', async () => {
  const sourceIp = (address: string) => ({ headers: { 'x-forwarded-for': `192.0.2.1, ${address}` } })
  await put({ Condition: { IpAddress: { 'aws:SourceIp': '198.51.100.0/24' } } })
  assert.deepEqual(
    [
      await anonymous('/a', sourceIp('198.51.100.7')),
      await anonymous('/a', sourceIp('203.0.113.7')),
      await anonymous('/a'),
    ],
    [200, 403, 403],
  )

  await put({}, { Effect: 'Deny', Condition: { Bool: { 'aws:SecureTransport': 'false' } } })
  await assert.rejects(get(owner), denied)

  await put({
    Effect: 'Deny',
    Action: 's3:PutObject',
    Condition: { Null: { 's3:x-amz-server-side-encryption': 'true' } },
  })
  await assert.rejects(owner.send(new PutObjectCommand({ Bucket, Key: 'b', Body: 'b' })), denied)
  await owner.send(new PutObjectCommand({ Bucket, Key: 'b', Body: 'b', ServerSideEncryption: 'AES256' }))

  await put({
    Effect: 'Deny',
    Action: 's3:PutObject',
    Condition: { StringLike: { 's3:x-amz-copy-source': `${Bucket}/public/*` } },
  })
  for (const CopySource of [`${Bucket}/public/a`, `/${Bucket}/public/a`, `${Bucket}/%70ublic/a`])
    await assert.rejects(owner.send(new CopyObjectCommand({ Bucket, Key: 'c', CopySource })), denied, CopySource)
  await owner.send(new CopyObjectCommand({ Bucket, Key: 'c', CopySource: `${Bucket}/a` }))

  const lister = as('lister', [])
  await put({
    Principal: { AWS: `arn:aws:iam::${OWNER}:user/lister` },
    Action: 's3:ListBucket',
    Resource: BUCKET,
    Condition: {
      StringEquals: { 's3:prefix': 'public/', 's3:delimiter': '/' },
      NumericLessThanEquals: { 's3:max-keys': 10 },
    },
  })
  await lister.send(new ListObjectsV2Command({ Bucket, Prefix: 'public/', Delimiter: '/', MaxKeys: 10 }))
  for (const input of [
    { Prefix: 'public/', Delimiter: '/' },
    { Prefix: 'public/', MaxKeys: 10 },
    { Delimiter: '/', MaxKeys: 10 },
  ])
    await assert.rejects(lister.send(new ListObjectsV2Command({ Bucket, ...input })), denied)

  await put({ Effect: 'Deny', Condition: { StringEquals: { 's3:authType': 'REST-QUERY-STRING' } } })
  const url = await getSignedUrl(owner, new GetObjectCommand({ Bucket, Key: 'a' }))
  assert.deepEqual([(await fetch(url)).status, await get(owner)], [403, 'a'])
  await put({ Effect: 'Deny', Condition: { NumericGreaterThan: { 's3:signatureAge': '600000' } } })
  assert.equal((await fetch(url)).status, 200)

  await put(
    { Principal: '*', Resource: `${BUCKET}/\${aws:username}` },
    { NotResource: `${BUCKET}/\${aws:username}`, Resource: undefined },
  )
  assert.equal(await anonymous('/a'), 403, 'a variable without a value allows nothing')
})

test('uploads of HTML forms are asked for like others', async () => {
  const upload = async (headers: Record<string, string>): Promise<number> =>
    (await fetch(`${harness.endpoint}/${Bucket}`, { method: 'POST', body: formOf({ key: 'inbox/a' }, 'x'), headers }))
      .status
  assert.equal(await upload({}), 403)
  await put({
    Action: 's3:PutObject',
    Resource: `${BUCKET}/inbox/*`,
    Condition: { StringLike: { 'aws:Referer': 'https://site.test/*' } },
  })
  assert.deepEqual(
    [
      await upload({ referer: 'https://site.test/form' }),
      await upload({ referer: 'https://other.test/' }),
      await upload({}),
    ],
    [204, 403, 403],
  )
})

test('a Deny cannot be escaped with a parameter that only listings have', async () => {
  await put({}, { Effect: 'Deny', Condition: { StringNotEquals: { 's3:prefix': 'public/' } } })
  assert.equal(await anonymous('/a?prefix=public/'), 403)
})

test('a Deny of a version cannot be escaped with dashes in its id', async () => {
  await put({
    Effect: 'Deny',
    Action: 's3:GetObjectVersion',
    Condition: { StringEquals: { 's3:VersionId': '018f3c2e5b7a7c3d8e4f0123456789ab' } },
  })
  for (const VersionId of ['018f3c2e5b7a7c3d8e4f0123456789ab', '018f3c2e-5b7a-7c3d-8e4f-0123456789ab']) {
    await assert.rejects(owner.send(new GetObjectCommand({ Bucket, Key: 'a', VersionId })), denied, VersionId)
  }
})

test('a Deny of a version also holds for the source of a copy, and for the entries of DeleteObjects', async () => {
  const [denies, allows] = ['018f3c2e5b7a7c3d8e4f0123456789ab', '018f3c2e5b7a7c3d8e4f0123456789ac']
  const versioned = 'versioned'
  await owner.send(new CreateBucketCommand({ Bucket: versioned }))
  await harness.directory.configureBucket(
    (await harness.directory.bucket(versioned))!.id,
    'versioning',
    '{"defaultRetention":false}',
  )
  await owner.send(new PutObjectCommand({ Bucket: versioned, Key: 'a', Body: 'a' }))
  const Action = ['s3:GetObjectVersion', 's3:DeleteObjectVersion']
  const Condition = { StringEquals: { 's3:VersionId': [denies, 'null'] } }
  await owner.send(
    new PutBucketPolicyCommand({
      Bucket: versioned,
      Policy: document({ Effect: 'Deny', Action, Resource: `arn:aws:s3:::${versioned}/*`, Condition }),
    }),
  )

  const copy = (versionId: string) =>
    owner.send(new CopyObjectCommand({ Bucket, Key: 'copy', CopySource: `${versioned}/a?versionId=${versionId}` }))
  for (const versionId of [denies, '018f3c2e-5b7a-7c3d-8e4f-0123456789ab', 'null'])
    await assert.rejects(copy(versionId), denied, versionId)
  await copy(allows)
  const Objects = [denies, 'null', allows, undefined].map((VersionId) => ({ Key: 'a', VersionId }))
  const { Errors = [], Deleted = [] } = await owner.send(
    new DeleteObjectsCommand({ Bucket: versioned, Delete: { Objects } }),
  )
  assert.deepEqual(
    [Errors.map(({ VersionId, Code }) => `${VersionId} ${Code}`), Deleted.map(({ VersionId }) => VersionId)],
    [
      [`${denies} AccessDenied`, 'null AccessDenied'],
      [allows, undefined],
    ],
  )
})

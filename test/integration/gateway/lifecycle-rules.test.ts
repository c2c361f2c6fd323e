/** Lifecycle configurations through the AWS SDK, and the documents that AWS refuses. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import {
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteBucketLifecycleCommand,
  GetBucketLifecycleConfigurationCommand,
  GetObjectCommand,
  HeadObjectCommand,
  PutBucketLifecycleConfigurationCommand,
  PutObjectCommand,
  type LifecycleRule,
  type S3Client,
} from '@aws-sdk/client-s3'
import { startHarness, type Harness } from './harness.ts'

const Bucket = 'rules'
let harness: Harness
let s3: S3Client

before(async () => {
  harness = await startHarness()
  s3 = harness.client()
  await s3.send(new CreateBucketCommand({ Bucket }))
})
after(() => harness.stop())

const put = (...Rules: LifecycleRule[]) =>
  s3.send(new PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules } }))
const get = () => s3.send(new GetBucketLifecycleConfigurationCommand({ Bucket }))
const rule = (more: Partial<LifecycleRule> = {}): LifecycleRule => ({
  ID: 'r',
  Status: 'Enabled',
  Filter: { Prefix: 'a' },
  Expiration: { Days: 1 },
  ...more,
})

test('rules are kept as they were set', async () => {
  await assert.rejects(get(), { name: 'NoSuchLifecycleConfiguration' })
  const rules = [
    rule({ ID: 'one', Filter: { Prefix: '' } }),
    rule({
      ID: 'two',
      Filter: { Tag: { Key: 'k', Value: 'v w' } },
      Expiration: { Date: new Date('2030-01-02T00:00:00Z') },
    }),
    rule({
      ID: 'three',
      Status: 'Disabled',
      Filter: {
        And: {
          Prefix: 'p/',
          Tags: [
            { Key: 'a', Value: '1' },
            { Key: 'b', Value: '2' },
          ],
          ObjectSizeGreaterThan: 5,
          ObjectSizeLessThan: 9,
        },
      },
    }),
    rule({
      ID: 'four',
      Filter: { ObjectSizeGreaterThan: 0 },
      NoncurrentVersionExpiration: { NoncurrentDays: 3, NewerNoncurrentVersions: 2 },
      Expiration: { ExpiredObjectDeleteMarker: true },
    }),
    {
      ID: 'five',
      Status: 'Enabled' as const,
      Filter: { Prefix: 'up' },
      AbortIncompleteMultipartUpload: { DaysAfterInitiation: 7 },
    },
  ]
  await put(...rules)
  assert.deepEqual((await get()).Rules, rules)
  const old: LifecycleRule = { ID: 'old form', Status: 'Enabled', Prefix: 'logs/', Expiration: { Days: 2 } }
  await put(old)
  assert.deepEqual((await get()).Rules, [old])
  await put(rule({ ID: undefined }))
  assert.ok((await get()).Rules?.[0]?.ID)
  await s3.send(new DeleteBucketLifecycleCommand({ Bucket }))
  await assert.rejects(get(), { name: 'NoSuchLifecycleConfiguration' })
})

test('rules that AWS refuses are refused', async () => {
  const refused: [string, LifecycleRule[]][] = [
    ['InvalidArgument', [rule(), rule()]],
    ['InvalidArgument', [rule({ ID: 'x'.repeat(256) })]],
    ['InvalidArgument', [rule({ Expiration: { Days: 0 } })]],
    ['InvalidArgument', [rule({ Expiration: { Days: -1 } })]],
    ['InvalidArgument', [rule({ Expiration: { Date: new Date('2030-01-02T03:00:00Z') } })]],
    ['InvalidArgument', [rule({ NoncurrentVersionExpiration: { NoncurrentDays: 0 } })]],
    ['InvalidArgument', [rule({ NoncurrentVersionExpiration: { NoncurrentDays: 1, NewerNoncurrentVersions: 101 } })]],
    ['InvalidRequest', [rule({ Expiration: undefined })]],
    [
      'InvalidRequest',
      [rule({ Filter: { Tag: { Key: 'a', Value: 'b' } }, AbortIncompleteMultipartUpload: { DaysAfterInitiation: 1 } })],
    ],
    [
      'InvalidRequest',
      [rule({ Filter: { Tag: { Key: 'a', Value: 'b' } }, Expiration: { ExpiredObjectDeleteMarker: true } })],
    ],
    ['InvalidRequest', [rule({ Filter: { And: { ObjectSizeGreaterThan: 5, ObjectSizeLessThan: 5 } } })]],
    ['InvalidRequest', [rule(), { ID: 'old', Status: 'Enabled', Prefix: '', Expiration: { Days: 1 } }]],
    ['MalformedXML', []],
    ['MalformedXML', [rule({ Filter: undefined })]],
    ['MalformedXML', [rule({ Prefix: 'a' })]],
    ['MalformedXML', [rule({ Status: 'enabled' as 'Enabled' })]],
    ['MalformedXML', [rule({ Expiration: { Days: 1, ExpiredObjectDeleteMarker: true } })]],
    ['MalformedXML', Array.from({ length: 1001 }, (_, i) => rule({ ID: `${i}` }))],
    ['NotImplemented', [rule({ Transitions: [{ Days: 1, StorageClass: 'GLACIER' }] })]],
    ['NotImplemented', [rule({ NoncurrentVersionTransitions: [{ NoncurrentDays: 1, StorageClass: 'GLACIER' }] })]],
  ]
  for (const [name, rules] of refused) await assert.rejects(put(...rules), { name }, JSON.stringify(rules.slice(0, 2)))
  await assert.rejects(get(), { name: 'NoSuchLifecycleConfiguration' })
  await put(...Array.from({ length: 1000 }, (_, i) => rule({ ID: `${i}` })))
})

test('answers say when an object expires', async () => {
  await put(
    rule({
      ID: 'old files',
      Filter: { And: { Prefix: 'a', Tags: [{ Key: 'k', Value: 'v' }] } },
      Expiration: { Date: new Date('2040-01-02T00:00:00Z') },
    }),
  )
  const wanted = 'expiry-date="Mon, 02 Jan 2040 00:00:00 GMT", rule-id="old%20files"'
  assert.equal(
    (await s3.send(new PutObjectCommand({ Bucket, Key: 'a', Body: 'x', Tagging: 'k=v' }))).Expiration,
    wanted,
  )
  assert.equal((await s3.send(new HeadObjectCommand({ Bucket, Key: 'a' }))).Expiration, wanted)
  const read = await s3.send(new GetObjectCommand({ Bucket, Key: 'a' }))
  await read.Body!.transformToByteArray()
  assert.equal(read.Expiration, wanted)
  const copy = (Key: string) => s3.send(new CopyObjectCommand({ Bucket, Key, CopySource: `${Bucket}/a` }))
  assert.deepEqual([(await copy('a2')).Expiration, (await copy('b')).Expiration], [wanted, undefined])
  assert.equal((await s3.send(new PutObjectCommand({ Bucket, Key: 'a', Body: 'x' }))).Expiration, undefined)
})

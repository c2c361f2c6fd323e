import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  CopyObjectCommand,
  CreateBucketCommand,
  GetBucketRequestPaymentCommand,
  GetObjectCommand,
  ListBucketMetricsConfigurationsCommand,
  PutBucketPolicyCommand,
  PutBucketRequestPaymentCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3'
import { startHarness } from './harness.ts'

test('where the requester pays, other tenants must agree to it, and strangers cannot', async (t) => {
  const harness = await startHarness()
  t.after(() => harness.stop())
  const [s3, Bucket] = [harness.client(), 'paid']
  harness.directory.addApp('partner', ['s'], [{ action: '*', resource: '*' }], 2)
  const partner = harness.client({ credentials: { accessKeyId: 'partner', secretAccessKey: 's' } })
  await s3.send(new CreateBucketCommand({ Bucket }))
  await partner.send(new CreateBucketCommand({ Bucket: 'partners' }))
  await s3.send(new PutObjectCommand({ Bucket, Key: 'a', Body: 'a' }))
  await s3.send(
    new PutBucketPolicyCommand({
      Bucket,
      Policy: JSON.stringify({
        Statement: [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${Bucket}/*` }],
      }),
    }),
  )
  const payer = async () => (await s3.send(new GetBucketRequestPaymentCommand({ Bucket }))).Payer
  const set = (Payer: 'Requester' | 'BucketOwner') =>
    s3.send(new PutBucketRequestPaymentCommand({ Bucket, RequestPaymentConfiguration: { Payer } }))
  const stranger = async (): Promise<number> =>
    (await fetch(`${harness.endpoint}/${Bucket}/a`, { headers: { 'x-amz-request-payer': 'requester' } })).status
  assert.deepEqual([await payer(), await stranger()], ['BucketOwner', 200])
  await set('Requester')
  assert.deepEqual([await payer(), await stranger()], ['Requester', 403])
  await s3.send(new GetObjectCommand({ Bucket, Key: 'a' }))
  const copy = { Bucket: 'partners', Key: 'a', CopySource: `${Bucket}/a` }
  await assert.rejects(partner.send(new GetObjectCommand({ Bucket, Key: 'a' })), { name: 'AccessDenied' })
  await assert.rejects(partner.send(new CopyObjectCommand(copy)), { name: 'AccessDenied' })
  await partner.send(new GetObjectCommand({ Bucket, Key: 'a', RequestPayer: 'requester' }))
  await partner.send(new CopyObjectCommand({ ...copy, RequestPayer: 'requester' }))
  await set('BucketOwner')
  assert.deepEqual([await payer(), await stranger()], ['BucketOwner', 200])
  assert.equal((await s3.send(new ListBucketMetricsConfigurationsCommand({ Bucket }))).IsTruncated, false)
})

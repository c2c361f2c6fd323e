/** Access logs: what can be set, and the lines that arrive. */
import assert from 'node:assert/strict'
import { after, before, it } from 'node:test'
import {
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetBucketLoggingCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutBucketLoggingCommand,
  PutBucketPolicyCommand,
  PutObjectCommand,
  type LoggingEnabled,
  type S3Client,
} from '@aws-sdk/client-s3'
import { getSignedUrl } from '@aws-sdk/s3-request-presigner'
import { until } from '../../support/until.ts'
import { ACCESS_KEY, startHarness, type Harness } from './harness.ts'

let harness: Harness
let s3: S3Client
const outcomes = { delivered: 0, dropped: 0 }

before(async () => {
  harness = await startHarness({
    accessLog: { intervalMs: 50, maxBytes: 30_000 },
    onLogLines: (outcome, lines) => void (outcomes[outcome] += lines),
  })
  s3 = harness.client()
  for (const Bucket of ['source', 'logs', 'other']) await s3.send(new CreateBucketCommand({ Bucket }))
})
after(() => harness.stop())

const logInto = (Bucket: string, LoggingEnabled?: Partial<LoggingEnabled>, client = s3) =>
  client.send(
    new PutBucketLoggingCommand({
      Bucket,
      BucketLoggingStatus:
        LoggingEnabled === undefined
          ? {}
          : { LoggingEnabled: { TargetBucket: 'logs', TargetPrefix: '', ...LoggingEnabled } },
    }),
  )

/** Fields of a line. Texts in quotes and the time are one field each. */
const fieldsOf = (line: string): string[] => line.match(/\[[^\]]*\]|"[^"]*"|\S+/g)!

/** Delivered lines under a prefix, by their operation. */
async function lines(Prefix: string): Promise<Map<string, string[]>> {
  const { Contents = [] } = await s3.send(new ListObjectsV2Command({ Bucket: 'logs', Prefix }))
  const texts = await Promise.all(
    Contents.map(async ({ Key }) =>
      (await s3.send(new GetObjectCommand({ Bucket: 'logs', Key }))).Body!.transformToString(),
    ),
  )
  return new Map(
    texts
      .join('')
      .trimEnd()
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => [fieldsOf(line)[6]!, fieldsOf(line)]),
  )
}

it('writes a line for each request, in the form of AWS', async () => {
  await logInto('source', { TargetPrefix: 'a/' })
  assert.deepEqual((await s3.send(new GetBucketLoggingCommand({ Bucket: 'source' }))).LoggingEnabled, {
    TargetBucket: 'logs',
    TargetPrefix: 'a/',
  })
  const Key = 'föl der/a b"c'
  await s3.send(new PutObjectCommand({ Bucket: 'source', Key, Body: 'hello' }))
  const { $metadata } = await s3
    .send(new GetObjectCommand({ Bucket: 'source', Key, Range: 'bytes=1-2' }))
    .then(async (answer) => {
      await answer.Body!.transformToString()
      return answer
    })
  await assert.rejects(s3.send(new HeadObjectCommand({ Bucket: 'source', Key: 'gone' })))
  await s3.send(new CopyObjectCommand({ Bucket: 'other', Key: 'copy', CopySource: 'source/f%C3%B6l%20der/a%20b%22c' }))
  await s3.send(new DeleteObjectsCommand({ Bucket: 'source', Delete: { Objects: [{ Key }] } }))
  // A signed URL with a quote and a line end for its user agent's text, and a signature that is still valid.
  const url = await getSignedUrl(s3, new ListObjectsV2Command({ Bucket: 'source' }))
  assert.equal((await fetch(url, { headers: { 'user-agent': 'x" 200 - "', referer: 'http://here/' } })).status, 200)
  const stranger = harness.client({ credentials: { accessKeyId: ACCESS_KEY, secretAccessKey: 'wrong' } })
  await assert.rejects(stranger.send(new DeleteObjectCommand({ Bucket: 'source', Key: 'refused' })))
  await until('all lines arrive', async () => (await lines('a/')).size === 9, {
    detail: async () => [...(await lines('a/')).keys()].join(),
  })
  const found = await lines('a/')
  for (const fields of found.values()) assert.equal(fields.length, 27, fields.join(' '))
  const encoded = 'f%C3%B6l%20der/a%20b%22c'
  const get = found.get('REST.GET.OBJECT')!
  assert.match(get[0]!, /^[\da-f]{64}$/)
  assert.match(get[2]!, /^\[\d\d\/\w{3}\/\d{4}:\d\d:\d\d:\d\d \+0000\]$/)
  assert.match(get[4]!, /^arn:aws:iam::\d{12}:user\//)
  assert.deepEqual(
    [get[1], get[3], get[5], get[7], ...get.slice(9, 13)],
    ['source', '127.0.0.1', $metadata.requestId, encoded, '206', '-', '2', '5'],
  )
  assert.match(get[8]!, /^"GET \/source\/f%C3%B6l%20der\/a%20b%22c\?x-id=GetObject HTTP\/1.1"$/)
  assert.ok([get[13], get[14]].every((ms) => /^\d+$/.test(ms!)))
  assert.deepEqual(get.slice(17), [
    '-',
    $metadata.extendedRequestId,
    'SigV4',
    '-',
    'AuthHeader',
    `127.0.0.1:${harness.port}`,
    '-',
    '-',
    '-',
    '-',
  ])
  const refused = found.get('REST.DELETE.OBJECT')!
  assert.deepEqual([refused[4], refused[7], refused[9], refused[10]], ['-', 'refused', '403', 'SignatureDoesNotMatch'])
  assert.deepEqual(found.get('REST.PUT.OBJECT')!.slice(9, 13), ['200', '-', '-', '5'])
  assert.deepEqual(found.get('REST.HEAD.OBJECT')!.slice(7, 11).toSpliced(1, 1), ['gone', '404', 'NoSuchKey'])
  assert.deepEqual(found.get('REST.COPY.OBJECT_GET')!.slice(7, 11).toSpliced(1, 1), [encoded, '200', '-'])
  assert.deepEqual(found.get('BATCH.DELETE.OBJECT')!.slice(7, 11).toSpliced(1, 1), [encoded, '204', '-'])
  assert.equal(found.get('REST.POST.MULTI_OBJECT_DELETE')![9], '200')
  const list = found.get('REST.GET.BUCKET')!
  assert.deepEqual([list[15], list[16], list[21]], ['"http://here/"', '"x%22 200 - %22"', 'QueryString'])
  assert.match(list[8]!, /X-Amz-Signature=REDACTED/)
  assert.equal(found.get('REST.PUT.LOGGING_STATUS'), undefined, 'the request that turns it on comes before the log')
})

it('makes keys with folders, and stops when it is turned off', async () => {
  await logInto('source', {
    TargetPrefix: 'p/',
    TargetObjectKeyFormat: { PartitionedPrefix: { PartitionDateSource: 'EventTime' } },
  })
  assert.deepEqual(
    (await s3.send(new GetBucketLoggingCommand({ Bucket: 'source' }))).LoggingEnabled!.TargetObjectKeyFormat,
    { PartitionedPrefix: { PartitionDateSource: 'EventTime' } },
  )
  const keys = async (): Promise<string[]> =>
    ((await s3.send(new ListObjectsV2Command({ Bucket: 'logs', Prefix: 'p/' }))).Contents ?? []).map(({ Key }) => Key!)
  await until('a log arrives', async () => (await keys()).length > 0)
  const day = new Date().toISOString().slice(0, 10)
  assert.match(
    (await keys())[0]!,
    new RegExp(`^p/\\d{12}/us-east-1/source/${day.replaceAll('-', '/')}/${day}-00-00-00-[\\dA-F]{16}$`),
  )
  await logInto('source')
  assert.equal((await s3.send(new GetBucketLoggingCommand({ Bucket: 'source' }))).LoggingEnabled, undefined)
})

it('does not log its own deliveries, so a bucket can log into itself', async () => {
  await logInto('logs', { TargetPrefix: 'self/' })
  await s3.send(new PutObjectCommand({ Bucket: 'logs', Key: 'x', Body: 'x' }))
  const count = (): number =>
    [...harness.store.objects.get(harness.directory.buckets.get('logs')!.id)!.keys()].filter((key) =>
      key.startsWith('self/'),
    ).length
  await until('the log arrives', () => count() > 0)
  const before = count()
  await new Promise((resolve) => setTimeout(resolve, 300))
  assert.equal(count(), before)
  await logInto('logs')
})

it('refuses targets that cannot take a log', async () => {
  const TARGET = { name: 'InvalidTargetBucketForLogging' }
  await assert.rejects(logInto('source', { TargetBucket: 'nowhere' }), TARGET)
  await assert.rejects(logInto('source', { TargetPrefix: 'x'.repeat(801) }), { name: 'InvalidArgument' })
  await assert.rejects(
    logInto('source', {
      TargetGrants: [
        { Grantee: { Type: 'Group', URI: 'http://acs.amazonaws.com/groups/global/AllUsers' }, Permission: 'READ' },
      ],
    }),
    { name: 'NotImplemented' },
  )
  const statement = {
    Principal: { Service: 'logging.s3.amazonaws.com' },
    Action: 's3:PutObject',
    Resource: 'arn:aws:s3:::logs/p/*',
    Condition: { ArnLike: { 'aws:SourceArn': 'arn:aws:s3:::source' } },
  }
  await s3.send(
    new PutBucketPolicyCommand({
      Bucket: 'logs',
      Policy: JSON.stringify({ Statement: [{ Effect: 'Deny', ...statement }] }),
    }),
  )
  await assert.rejects(logInto('source', { TargetPrefix: 'p/' }), TARGET)
  // Who may set the log but not write into the target needs a policy, as on AWS.
  harness.directory.addApp('AKIDLIMITED00000', ['limited'], [])
  await s3.send(
    new PutBucketPolicyCommand({
      Bucket: 'source',
      Policy: JSON.stringify({
        Statement: [
          {
            Effect: 'Allow',
            Principal: { AWS: 'arn:aws:iam::000000000001:user/AKIDLIMITED00000' },
            Action: 's3:PutBucketLogging',
            Resource: 'arn:aws:s3:::source',
          },
        ],
      }),
    }),
  )
  const limited = harness.client({ credentials: { accessKeyId: 'AKIDLIMITED00000', secretAccessKey: 'limited' } })
  await assert.rejects(logInto('source', { TargetPrefix: 'q/' }, limited), TARGET)
  await s3.send(
    new PutBucketPolicyCommand({
      Bucket: 'logs',
      Policy: JSON.stringify({ Statement: [{ Effect: 'Allow', ...statement }] }),
    }),
  )
  await logInto('source', { TargetPrefix: 'p/' }, limited)
  await assert.rejects(logInto('source', { TargetPrefix: 'q/' }, limited), TARGET)
  await assert.rejects(logInto('other', { TargetPrefix: 'p/' }, limited), { name: 'AccessDenied' })
  await logInto('source')
})

it('keeps a bounded number of lines while they cannot be written', async () => {
  await logInto('source', { TargetPrefix: 'late/' })
  harness.store.openError = new Error('away')
  const before = { ...outcomes }
  for (let n = 0; n < 40; n++)
    await assert.rejects(s3.send(new HeadObjectCommand({ Bucket: 'source', Key: 'x'.repeat(900) })))
  assert.ok(outcomes.dropped > before.dropped)
  harness.store.openError = null
  await until(
    'the others arrive',
    () => outcomes.delivered - before.delivered + outcomes.dropped - before.dropped >= 40,
  )
  assert.ok(outcomes.delivered > before.delivered)
})

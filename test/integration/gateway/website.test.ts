/** Buckets as websites: what is set, and what visitors get. */
import assert from 'node:assert/strict'
import { request } from 'node:http'
import { after, before, test } from 'node:test'
import {
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteBucketWebsiteCommand,
  GetBucketWebsiteCommand,
  HeadObjectCommand,
  PutBucketPolicyCommand,
  PutBucketWebsiteCommand,
  PutObjectCommand,
  type S3Client,
  type WebsiteConfiguration,
} from '@aws-sdk/client-s3'
import { startHarness, type Harness } from './harness.ts'

const Bucket = 'site'
const IndexDocument = { Suffix: 'index.html' }
let harness: Harness
let s3: S3Client

before(async () => {
  harness = await startHarness({ websiteDomain: 'web.s3.test' })
  s3 = harness.client()
  await s3.send(new CreateBucketCommand({ Bucket }))
  for (const Key of ['index.html', 'docs/index.html', 'error.html', 'a.txt'])
    await s3.send(new PutObjectCommand({ Bucket, Key, Body: Key, ContentType: 'text/html' }))
  const allowed = { Effect: 'Allow', Principal: '*' }
  await s3.send(
    new PutBucketPolicyCommand({
      Bucket,
      Policy: JSON.stringify({
        Statement: [
          { ...allowed, Action: 's3:GetObject', Resource: `arn:aws:s3:::${Bucket}/*` },
          { ...allowed, Action: 's3:ListBucket', Resource: `arn:aws:s3:::${Bucket}` },
        ],
      }),
    }),
  )
})
after(() => harness.stop())

const set = (WebsiteConfiguration: WebsiteConfiguration) =>
  s3.send(new PutBucketWebsiteCommand({ Bucket, WebsiteConfiguration }))

interface Page {
  status: number
  location: string | undefined
  type: string | undefined
  text: string
}
const visit = (path: string, { method = 'GET', bucket = Bucket, headers = {} } = {}): Promise<Page> =>
  new Promise((resolve, reject) => {
    request({ port: harness.port, path, method, headers: { ...headers, host: `${bucket}.web.s3.test` } }, (answer) => {
      let text = ''
      answer
        .setEncoding('utf8')
        .on('data', (chunk: string) => (text += chunk))
        .on('end', () => {
          resolve({
            status: answer.statusCode!,
            location: answer.headers.location,
            type: answer.headers['content-type'],
            text,
          })
        })
    })
      .on('error', reject)
      .end()
  })
const seen = async (path: string): Promise<unknown[]> => {
  const { status, location, text } = await visit(path)
  return location === undefined ? [status, text] : [status, location]
}

test('the configuration is kept as it was set, and what cannot be meant is refused', async () => {
  await assert.rejects(s3.send(new GetBucketWebsiteCommand({ Bucket })), { name: 'NoSuchWebsiteConfiguration' })
  const website = {
    IndexDocument,
    ErrorDocument: { Key: 'error.html' },
    RoutingRules: [
      {
        Condition: { KeyPrefixEquals: 'old/', HttpErrorCodeReturnedEquals: '404' },
        Redirect: {
          Protocol: 'https' as const,
          HostName: 'a.test',
          HttpRedirectCode: '302',
          ReplaceKeyPrefixWith: 'new/',
        },
      },
    ],
  }
  await set(website)
  const { $metadata: _, ...kept } = await s3.send(new GetBucketWebsiteCommand({ Bucket }))
  assert.deepEqual(kept, website)
  for (const wrong of [
    { IndexDocument: { Suffix: 'a/b' } },
    { IndexDocument, RoutingRules: [{ Redirect: { HttpRedirectCode: '200' } }] },
    { RedirectAllRequestsTo: { HostName: 'a.test' }, IndexDocument },
    { IndexDocument, RoutingRules: [{ Redirect: { ReplaceKeyWith: 'a', ReplaceKeyPrefixWith: 'b' } }] },
    { RedirectAllRequestsTo: { HostName: 'a.test/path' } },
  ])
    await assert.rejects(set(wrong), /./, JSON.stringify(wrong))
  await s3.send(new DeleteBucketWebsiteCommand({ Bucket }))
  assert.deepEqual([(await visit('/')).status, (await visit('/', { bucket: 'nobodys' })).status], [404, 404])
})

test('visitors get the index of a folder, and the error page with the status of the error', async () => {
  await set({ IndexDocument, ErrorDocument: { Key: 'error.html' } })
  assert.deepEqual(await seen('/'), [200, 'index.html'])
  assert.deepEqual(await seen('/docs/'), [200, 'docs/index.html'])
  assert.deepEqual(await seen('/docs'), [302, '/docs/'])
  assert.deepEqual(await seen('/a.txt?X-Amz-Signature=x'), [200, 'a.txt'])
  assert.deepEqual(await seen('/none'), [404, 'error.html'])
  assert.equal((await visit('/a.txt', { headers: { range: 'bytes=0-0' } })).text, 'a')
  const head = await visit('/none', { method: 'HEAD' })
  assert.deepEqual([head.status, head.text], [404, ''])
  assert.equal((await visit('/a.txt', { method: 'DELETE' })).status, 405)
  await set({ IndexDocument })
  const page = await visit('/<none>')
  assert.deepEqual([page.status, page.type], [404, 'text/html; charset=utf-8'])
  assert.match(page.text, /<h1>404 NoSuchKey<\/h1>/)
})

test('what is not public stays closed to visitors, also with a signature', async () => {
  const closed = 'closed'
  await s3.send(new CreateBucketCommand({ Bucket: closed }))
  await s3.send(new PutObjectCommand({ Bucket: closed, Key: 'index.html', Body: 'secret' }))
  await s3.send(new PutBucketWebsiteCommand({ Bucket: closed, WebsiteConfiguration: { IndexDocument } }))
  const page = await visit('/', { bucket: closed })
  assert.deepEqual([page.status, page.text.includes('secret')], [403, false])
})

test('rules redirect by the path, and by what would have been answered', async () => {
  await set({
    IndexDocument,
    RoutingRules: [
      { Condition: { KeyPrefixEquals: 'old/' }, Redirect: { ReplaceKeyPrefixWith: 'docs/' } },
      {
        Condition: { KeyPrefixEquals: 'out/' },
        Redirect: { HostName: 'other.test', Protocol: 'https', HttpRedirectCode: '307', ReplaceKeyWith: 'in?' },
      },
      { Condition: { KeyPrefixEquals: 'strip/' }, Redirect: { ReplaceKeyPrefixWith: '' } },
      {
        Condition: { HttpErrorCodeReturnedEquals: '404' },
        Redirect: { ReplaceKeyWith: 'index.html', HttpRedirectCode: '302' },
      },
    ],
  })
  assert.deepEqual(await seen('/old/a%20b'), [301, '/docs/a%20b'])
  assert.deepEqual(await seen('/out/x'), [307, 'https://other.test/in%3F'])
  assert.deepEqual(await seen('/strip//other.test'), [301, '/%2Fother.test'], 'and not to another host')
  assert.deepEqual(await seen('/none'), [302, '/index.html'])
  assert.deepEqual(await seen('/a.txt'), [200, 'a.txt'])
  await set({ RedirectAllRequestsTo: { HostName: 'new.test' } })
  assert.deepEqual(await seen('/a/b'), [301, 'http://new.test/a/b'])
})

test('an object can redirect its visitors', async () => {
  await set({ IndexDocument })
  const WebsiteRedirectLocation = '/docs/'
  await s3.send(new PutObjectCommand({ Bucket, Key: 'moved', Body: 'x', WebsiteRedirectLocation }))
  assert.deepEqual(await seen('/moved'), [301, '/docs/'])
  assert.equal(
    (await s3.send(new HeadObjectCommand({ Bucket, Key: 'moved' }))).WebsiteRedirectLocation,
    WebsiteRedirectLocation,
  )
  await assert.rejects(
    s3.send(new PutObjectCommand({ Bucket, Key: 'wrong', Body: 'x', WebsiteRedirectLocation: 'docs' })),
    { name: 'InvalidRedirectLocation' },
  )
  await s3.send(
    new CopyObjectCommand({
      Bucket,
      Key: 'moved',
      CopySource: `${Bucket}/moved`,
      WebsiteRedirectLocation: 'https://a.test/',
    }),
  )
  assert.deepEqual(await seen('/moved'), [301, 'https://a.test/'])
})

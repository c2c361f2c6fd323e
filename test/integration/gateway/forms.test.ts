/** Uploads of HTML forms (POST Object), made by FormData and by hand. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { after, before, test } from 'node:test'
import {
  CreateBucketCommand,
  GetObjectCommand,
  HeadObjectCommand,
  PutBucketPolicyCommand,
  type S3Client,
} from '@aws-sdk/client-s3'
import { MIB } from '../../../src/shared/limits.ts'
import { eventually, RawSocket } from '../../support/raw-socket.ts'
import { type FormOptions, formOf, signedFields } from '../../support/upload-form.ts'
import { ACCESS_KEY, type Harness, SECRET_KEY, startHarness } from './harness.ts'

const Bucket = 'forms'
let harness: Harness
let s3: S3Client

before(async () => {
  harness = await startHarness()
  s3 = harness.client()
  await s3.send(new CreateBucketCommand({ Bucket }))
})
after(() => harness.stop())

const options: FormOptions = { credentials: { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY }, bucket: Bucket }
const signed = (fields: Record<string, string>, more: Partial<FormOptions> = {}): Record<string, string> =>
  signedFields(fields, { ...options, ...more })

const post = (
  fields: Record<string, string>,
  file: Blob | string = 'hello',
  fileName?: string,
  headers: Record<string, string> = {},
): Promise<Response> =>
  fetch(`${harness.endpoint}/${Bucket}`, {
    method: 'POST',
    body: formOf(fields, file, fileName),
    redirect: 'manual',
    headers,
  })

async function codeOf(answer: Response | Promise<Response>): Promise<string> {
  const { status, text } = await Promise.resolve(answer).then(async (response) => ({
    status: response.status,
    text: await response.text(),
  }))
  return `${status} ${/<Code>(\w+)/.exec(text)?.[1] ?? ''}`
}

const contentOf = async (Key: string): Promise<string> =>
  (await s3.send(new GetObjectCommand({ Bucket, Key }))).Body!.transformToString()
const isThere = (Key: string): Promise<boolean> =>
  s3.send(new HeadObjectCommand({ Bucket, Key })).then(
    () => true,
    () => false,
  )

test('the fields describe the object, as headers do', async () => {
  const answer = await post(
    signed(
      {
        key: 'photos/${filename}',
        'Content-Type': 'image/png',
        'Cache-Control': 'no-store',
        'x-amz-meta-from': 'ü ${filename}',
        acl: 'private',
        'x-amz-server-side-encryption': 'AES256',
        'x-amz-checksum-sha256': createHash('sha256').update('hello').digest('base64'),
      },
      {
        conditions: [
          ['starts-with', '$key', 'photos/a ü'],
          ['starts-with', '$content-type', 'image/'],
          ['starts-with', '$cache-control', ''],
          ['eq', '$x-amz-meta-from', 'ü a ü.png'],
          { acl: 'private' },
          ['starts-with', '$x-amz-server-side-encryption', ''],
          ['starts-with', '$x-amz-checksum-sha256', ''],
          ['content-length-range', 5, 5],
        ],
      },
    ),
    'hello',
    'C:\\dir\\a ü.png',
  )
  assert.equal(answer.status, 204, await answer.clone().text())
  assert.equal(answer.headers.get('etag'), `"${createHash('md5').update('hello').digest('hex')}"`)
  assert.equal(answer.headers.get('location'), `${harness.endpoint}/${Bucket}/photos/a%20%C3%BC.png`)
  const object = await s3.send(new GetObjectCommand({ Bucket, Key: 'photos/a ü.png', ChecksumMode: 'ENABLED' }))
  assert.equal(await object.Body!.transformToString(), 'hello')
  assert.deepEqual(
    [object.ContentType, object.CacheControl, object.ServerSideEncryption],
    ['image/png', 'no-store', 'AES256'],
  )
  assert.ok(object.ChecksumSHA256 !== undefined && object.Metadata?.['from']?.startsWith('=?UTF-8?B?'))
  assert.ok(harness.counters().requests['PostObject']?.[204] === 1)
})

test('what the form asks for is answered', async () => {
  const created = await post(signed({ key: 'a&b', success_action_status: '201' }))
  assert.equal(created.status, 201)
  assert.match(
    await created.text(),
    /<PostResponse.*<Location>http:.*\/forms\/a%26b<\/Location><Bucket>forms<\/Bucket><Key>a&amp;b<\/Key><ETag>&quot;5d41/,
  )
  assert.equal((await post(signed({ key: 'a', success_action_status: '200' }))).status, 200)
  assert.equal((await post(signed({ key: 'a', success_action_status: '500' }))).status, 204)
  const redirected = await post(signed({ key: 'a/b', success_action_redirect: 'https://site.test/done?x=1' }))
  assert.deepEqual(
    [redirected.status, redirected.headers.get('location')],
    [303, 'https://site.test/done?x=1&bucket=forms&key=a%2Fb&etag=%225d41402abc4b2a76b9719d911017c592%22'],
  )
  assert.equal((await post(signed({ key: 'a', success_action_redirect: 'javascript:alert(1)' }))).status, 204)
})

test('a form that its policy does not allow stores nothing', async () => {
  const key = 'refused'
  const fields = signed({ key })
  const other = harness.directory.addApp('READER', ['secret of the reader'], [{ action: 'object:read', resource: '*' }])
  const refused: [string, Record<string, string>, string?][] = [
    ['403 AccessDenied', { ...fields, 'x-amz-meta-more': 'x' }],
    ['403 AccessDenied', signed({ key }, { conditions: [{ key: 'other' }] })],
    ['403 AccessDenied', signed({ key }, { expiration: new Date(Date.now() - 1000) })],
    ['403 AccessDenied', signed({ key }, { bucket: 'another' })],
    [
      '403 AccessDenied',
      signed({ key }, { credentials: { accessKeyId: other.clientId, secretAccessKey: 'secret of the reader' } }),
    ],
    ['403 AccessDenied', { key }],
    ['403 SignatureDoesNotMatch', { ...fields, 'x-amz-signature': '0'.repeat(64) }],
    ['403 SignatureDoesNotMatch', { ...fields, policy: `${fields['policy']}=` }],
    ['403 InvalidAccessKeyId', signed({ key }, { credentials: { accessKeyId: 'NOBODY', secretAccessKey: 'x' } })],
    ['400 InvalidPolicyDocument', signed({ key }, { conditions: [['like', '$key', 'r%']] })],
    ['400 InvalidArgument', signed({})],
    ['400 InvalidArgument', signed({ key: '' })],
    ['400 KeyTooLongError', signed({ key: 'k'.repeat(1025) })],
    ['400 EntityTooSmall', signed({ key }, { conditions: [{ key }, ['content-length-range', 6, 10]] })],
    ['400 EntityTooLarge', signed({ key }, { conditions: [{ key }, ['content-length-range', 0, 4]] })],
    ['400 BadDigest', signed({ key, 'x-amz-checksum-crc32': 'AAAAAA==' })],
    ['400 BadDigest', signed({ key, 'Content-MD5': createHash('md5').update('x').digest('base64') })],
    ['400 MalformedXML', signed({ key, tagging: '<Tagging/>' })],
    ['400 AccessControlListNotSupported', signed({ key, acl: 'public-read' })],
    ['400 MaxPostPreDataLengthExceeded', signed({ key, 'x-amz-meta-a': 'x'.repeat(21_000) })],
  ]
  for (const [code, form] of refused) assert.equal(await codeOf(post(form)), code, JSON.stringify(form).slice(0, 300))
  assert.equal(await isThere(key), false)
  assert.equal(
    await codeOf(
      fetch(`${harness.endpoint}/none`, { method: 'POST', body: formOf(signed({ key }, { bucket: 'none' }), 'x') }),
    ),
    '404 NoSuchBucket',
  )
  assert.equal(
    await codeOf(fetch(`${harness.endpoint}/${Bucket}`, { method: 'POST', body: 'x' })),
    '412 PreconditionFailed',
  )
})

test('a form without a signature is for buckets whose policy lets anybody write', async () => {
  const Statement = [
    { Effect: 'Allow', Principal: '*', Action: 's3:PutObject', Resource: `arn:aws:s3:::${Bucket}/open/*` },
  ]
  await s3.send(new PutBucketPolicyCommand({ Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) }))
  assert.equal((await post({ key: 'open/${filename}' })).status, 204)
  assert.equal(await contentOf('open/file.txt'), 'hello')
  assert.equal(await codeOf(post({ key: 'closed/${filename}' })), '403 AccessDenied')
  // Half a signature is none.
  assert.equal(await codeOf(post({ key: 'open/a', policy: 'e30=' })), '400 InvalidArgument')
})

test('If-None-Match keeps what is there', async () => {
  assert.equal((await post(signed({ key: 'once' }), 'first', undefined, { 'if-none-match': '*' })).status, 204)
  assert.equal(
    await codeOf(post(signed({ key: 'once' }), 'second', undefined, { 'if-none-match': '*' })),
    '412 PreconditionFailed',
  )
  assert.equal(await contentOf('once'), 'first')
})

test('a large file is never held whole, and fields after it are ignored', async () => {
  const file = Buffer.alloc(64 * MIB, 'line\r\n--almost')
  const form = formOf(signed({ key: 'large' }), new Blob([file]))
  form.append('key', 'ignored')
  harness.store.writeDelayMs = 2
  harness.store.peakBuffered = 0
  const answer = await fetch(`${harness.endpoint}/${Bucket}/`, { method: 'POST', body: form })
  harness.store.writeDelayMs = 0
  assert.equal(answer.status, 204)
  assert.ok(harness.store.peakBuffered < 32 * MIB, `${harness.store.peakBuffered} bytes were held`)
  const stored = await (await s3.send(new GetObjectCommand({ Bucket, Key: 'large' }))).Body!.transformToByteArray()
  assert.ok(file.equals(stored))
  assert.equal(await isThere('ignored'), false)
})

const byHand = (fields: Record<string, string>, file: string, end = '\r\n--XX--\r\n'): string =>
  `${Object.entries(fields)
    .map(([name, value]) => `--XX\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`)
    .join('')}--XX\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\n${file}${end}`
const headOf = (body: string): string =>
  `POST /${Bucket} HTTP/1.1\r\nHost: h\r\nContent-Type: multipart/form-data; boundary=XX\r\nContent-Length: ${body.length}\r\n\r\n`

test('a form that arrives in pieces', async () => {
  const body = byHand(signed({ key: 'pieces' }), 'some\r\ncontent')
  const raw = await RawSocket.open(harness.port)
  for (const cut of [
    10,
    body.indexOf('filename'),
    body.indexOf('some'),
    body.indexOf('some') + 3,
    body.length - 9,
    body.length - 5,
  ]) {
    raw.send(headOf(body), body.slice(0, cut))
    await new Promise((done) => setTimeout(done, 20))
    assert.equal((await raw.send(body.slice(cut)).answer({ head: true })).status, 204, `cut at ${cut}`)
    assert.equal(await contentOf('pieces'), 'some\r\ncontent')
  }
  raw.close()
})

test('a form without its end, and a client that goes away, store nothing', async () => {
  const raw = await RawSocket.open(harness.port)
  for (const end of ['', '\r\n--XX', '\r\n--XXYZ']) {
    const body = byHand(signed({ key: 'cut' }), 'content', end)
    const answer = await raw.send(headOf(body), body).answer()
    assert.match(answer.body, /<Code>MalformedPOSTRequest</)
  }
  const body = byHand(signed({ key: 'cut' }), 'content')
  raw.send(headOf(body), body.slice(0, -12))
  await eventually('the upload is open', () => harness.store.openSinks === 1)
  raw.close()
  await eventually('the upload is gone', () => harness.store.openSinks === 0)
  assert.equal(await isThere('cut'), false)
})

test('a form counts for the rate limit of its access key', async () => {
  harness.directory.addApp('EAGER', ['secret of the eager']).rateLimit = { bytes: 1 }
  const fields = signed(
    { key: 'limited' },
    { credentials: { accessKeyId: 'EAGER', secretAccessKey: 'secret of the eager' } },
  )
  const posted = (): number => harness.counters().requests['PostObject']?.[204] ?? 0
  const before = posted()
  assert.equal((await post(fields)).status, 204)
  await eventually('the first request has ended, and its bytes count', () => posted() > before)
  assert.equal(await codeOf(post(fields)), '503 SlowDown')
})

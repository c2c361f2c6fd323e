/** CORS rules, and what a browser is answered. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import {
  CreateBucketCommand,
  DeleteBucketCorsCommand,
  GetBucketCorsCommand,
  PutBucketCorsCommand,
  PutBucketPolicyCommand,
  PutObjectCommand,
  type CORSRule,
  type S3Client,
} from '@aws-sdk/client-s3'
import { startHarness, type Harness } from './harness.ts'

const Bucket = 'cors'
let harness: Harness
let s3: S3Client

before(async () => {
  harness = await startHarness()
  s3 = harness.client()
  await s3.send(new CreateBucketCommand({ Bucket }))
  await s3.send(new PutObjectCommand({ Bucket, Key: 'a', Body: 'a' }))
  await s3.send(
    new PutBucketPolicyCommand({
      Bucket,
      Policy: JSON.stringify({
        Statement: [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: `arn:aws:s3:::${Bucket}/*` }],
      }),
    }),
  )
})
after(() => harness.stop())

const put = (...CORSRules: CORSRule[]) =>
  s3.send(new PutBucketCorsCommand({ Bucket, CORSConfiguration: { CORSRules } }))
const rule = (more: Partial<CORSRule> = {}): CORSRule => ({ AllowedMethods: ['GET'], AllowedOrigins: ['*'], ...more })

async function ask(
  method: string,
  headers: Record<string, string>,
  path = '/a',
): Promise<{ status: number; cors: Record<string, string>; text: string }> {
  const answer = await fetch(`${harness.endpoint}/${Bucket}${path}`, { method, headers })
  const cors = Object.fromEntries(
    [...answer.headers].flatMap(([name, value]) =>
      name.startsWith('access-control-') ? [[name.slice('access-control-'.length), value]] : [],
    ),
  )
  return { status: answer.status, cors, text: await answer.text() }
}
const preflight = (origin: string, method: string, wanted?: string) =>
  ask('OPTIONS', {
    origin,
    'access-control-request-method': method,
    ...(wanted === undefined ? {} : { 'access-control-request-headers': wanted }),
  })

test('rules are kept as they were set', async () => {
  await assert.rejects(s3.send(new GetBucketCorsCommand({ Bucket })), { name: 'NoSuchCORSConfiguration' })
  const rules = [
    rule({
      ID: 'one',
      AllowedMethods: ['GET', 'PUT'],
      AllowedOrigins: ['https://*.site.test'],
      AllowedHeaders: ['x-amz-*'],
      ExposeHeaders: ['ETag'],
      MaxAgeSeconds: 60,
    }),
    rule(),
  ]
  await put(...rules)
  assert.deepEqual((await s3.send(new GetBucketCorsCommand({ Bucket }))).CORSRules, rules)
  await s3.send(new DeleteBucketCorsCommand({ Bucket }))
  await assert.rejects(s3.send(new GetBucketCorsCommand({ Bucket })), { name: 'NoSuchCORSConfiguration' })
})

test('rules that AWS refuses are refused', async () => {
  for (const wrong of [
    { AllowedMethods: ['PATCH'] },
    { AllowedMethods: ['get'] },
    { AllowedOrigins: ['http://*.*'] },
    { AllowedHeaders: ['x-*-*'] },
    { ExposeHeaders: ['x-*'] },
  ]) {
    await assert.rejects(put(rule(wrong)), { name: 'InvalidRequest' }, JSON.stringify(wrong))
  }
  for (const rules of [
    [],
    Array.from({ length: 101 }, () => rule()),
    [rule({ ID: 'x'.repeat(256) })],
    [rule({ AllowedOrigins: [] })],
  ])
    await assert.rejects(put(...rules), { name: 'MalformedXML' })
})

test('a preflight is allowed by the first rule that fits the origin, the method and all headers', async () => {
  await put(
    rule({
      AllowedMethods: ['GET', 'PUT'],
      AllowedOrigins: ['https://app.test', 'https://*.site.test'],
      AllowedHeaders: ['x-amz-*', 'Content-Type'],
      ExposeHeaders: ['ETag', 'x-amz-meta-a'],
      MaxAgeSeconds: 600,
    }),
    rule({ MaxAgeSeconds: 20 }),
  )
  const allowed = await preflight('https://app.test', 'PUT', 'X-Amz-Date,content-type')
  assert.deepEqual(
    [allowed.status, allowed.text, allowed.cors],
    [
      200,
      '',
      {
        'allow-origin': 'https://app.test',
        'allow-methods': 'GET, PUT',
        'allow-headers': 'x-amz-date, content-type',
        'expose-headers': 'ETag, x-amz-meta-a',
        'max-age': '600',
        'allow-credentials': 'true',
      },
    ],
  )
  assert.deepEqual((await preflight('https://other.test', 'GET')).cors, {
    'allow-origin': '*',
    'allow-methods': 'GET',
    'max-age': '20',
  })
  assert.equal((await preflight('https://a.site.test', 'PUT')).status, 200)
  for (const [origin, method, headers] of [
    ['https://app.test', 'PUT', 'authorization'],
    ['https://app.test', 'DELETE'],
    ['https://app.test.evil', 'PUT'],
    ['https://site.test', 'PUT'],
    ['https://other.test', 'GET', 'x-amz-date'],
  ] as const) {
    const refused = await preflight(origin, method, headers)
    assert.deepEqual([refused.status, refused.cors], [403, {}], `${origin} ${method} ${headers}`)
    assert.match(refused.text, /<Code>AccessForbidden<\/Code>/)
  }
  assert.equal((await ask('OPTIONS', { origin: 'https://app.test' })).status, 400)
  assert.equal((await ask('OPTIONS', {})).status, 400)
})

test('each answer to an allowed origin can be read by the page, errors too', async () => {
  await put(rule({ AllowedMethods: ['GET', 'PUT'], AllowedOrigins: ['https://app.test'], ExposeHeaders: ['ETag'] }))
  const origin = 'https://app.test'
  for (const [method, path, status] of [
    ['GET', '/a', 200],
    ['GET', '/none', 403],
    ['PUT', '/a', 403],
    ['GET', '?list-type=2', 403],
    ['GET', '/a?X-Amz-Algorithm=x', 400],
    ['PUT', '/a?torrent', 405],
  ] as const) {
    const answer = await ask(method, { origin }, path)
    assert.deepEqual(
      [answer.status, answer.cors['allow-origin'], answer.cors['expose-headers']],
      [status, origin, 'ETag'],
      `${method} ${path}`,
    )
  }
  for (const [method, headers] of [
    ['GET', {}],
    ['GET', { origin: 'https://other.test' }],
    ['DELETE', { origin }],
  ] as const)
    assert.deepEqual((await ask(method, headers)).cors, {})
})

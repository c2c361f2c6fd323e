import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { RequestHeaders } from '../http/headers.ts'
import { Query } from '../request/query.ts'
import { matchesV2, parseSignatureV2 } from './signature-v2.ts'

const SECRET = 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY'
const EXPIRES = 1175139620
const NOW = EXPIRES * 1000 - 60_000

function matches(
  resource: string,
  query: string,
  text: string | null,
  { method = 'GET', headers = {}, nowMs = NOW } = {},
): boolean {
  const signature =
    text === null ? '' : `&Signature=${encodeURIComponent(createHmac('sha1', SECRET).update(text).digest('base64'))}`
  const parsed = parseSignatureV2(
    { method, headers: RequestHeaders.of(Object.entries(headers)) },
    new Query(`AWSAccessKeyId=AKID&Expires=${EXPIRES}${query}${signature}`),
    resource,
    nowMs,
  )
  return matchesV2(SECRET, parsed)
}

test('the example of the AWS documentation', () => {
  assert.ok(matches('/johnsmith/photos/puppy.jpg', '&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D', null))
  assert.ok(!matches('/johnsmith/photos/kitten.jpg', '&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D', null))
})

test('headers in the request and in the URL, and parameters that change the answer, are signed', () => {
  const put = `PUT\n\ntext/x\n${EXPIRES}\nx-amz-acl:private\nx-amz-meta-a:1\n/b/k`
  assert.ok(
    matches('/b/k', '&x-amz-meta-a=1&content-type=text%2Fx', put, {
      method: 'PUT',
      headers: { 'content-type': 'text/x', 'x-amz-acl': 'private' },
    }),
  )
  assert.ok(
    !matches('/b/k', '&x-amz-meta-a=1', put, {
      method: 'PUT',
      headers: { 'content-type': 'text/html', 'x-amz-acl': 'private' },
    }),
  )
  const get = `GET\n\n\n${EXPIRES}\n/b/k?response-content-type=a b&versionId=null`
  assert.ok(matches('/b/k', '&versionId=null&response-content-type=a%20b', get))
  assert.ok(!matches('/b/k', '&versionId=null&response-content-type=text/html', get))
})

test('what the signature would not cover is refused', () => {
  const refused = (resource: string, query: string, more = {}) => {
    assert.throws(
      () => matches(resource, query, 'any', more),
      (error: { code: string }) => ['AccessDenied', 'InvalidRequest'].includes(error.code),
      query,
    )
  }
  refused('/b/k', '&attributes')
  refused('/b/k', '&legal-hold')
  refused('/b', '')
  refused('/b/', '&prefix=x')
  refused('/b/k', '', { nowMs: EXPIRES * 1000 + 1 })
  refused('/b/k', '', { nowMs: NOW - 8 * 86_400_000 })
  refused('/b/k', '&x-amz-checksum-crc32=a%0Ax-amz-meta-b:2')
  refused('/b/k', '&response-content-disposition=x%26response-content-type=text/html')
})

/**
 * Values in the request line and headers that have a syntax of their own. The first character of an input selects the
 * parser.
 */
import assert from 'node:assert/strict'
import { parseAmzDate } from '../../../src/shared/dates.ts'
import type { BucketId } from '../../../src/shared/ids.ts'
import { canonicalQuery } from '../../../src/main/gateway/auth/canonical.ts'
import { checkPolicy } from '../../../src/main/gateway/auth/post-policy.ts'
import { formatAmzDate, parseCredential, scopeOf } from '../../../src/main/s3/credential.ts'
import { S3Error } from '../../../src/main/s3/errors.ts'
import { RequestHeaders } from '../../../src/main/gateway/http/headers.ts'
import { decodeToken, encodeToken } from '../../../src/main/gateway/operations/continuation-token.ts'
import { parseAddress } from '../../../src/main/gateway/request/address.ts'
import { parseBodyChecksum } from '../../../src/main/gateway/request/checksum.ts'
import { parseReadConditions, parseWriteCondition } from '../../../src/main/gateway/request/conditions.ts'
import { parseCopySource } from '../../../src/main/gateway/request/copy-source.ts'
import { decodePath, uriEncodePath } from '../../../src/main/s3/percent.ts'
import { Query } from '../../../src/main/gateway/request/query.ts'
import { parseCopyRange, parseRange } from '../../../src/main/gateway/request/range.ts'
import { refused } from '../refused.ts'
import type { FuzzTarget } from '../target.ts'

const BUCKET = 7 as BucketId

const checks: Record<string, (text: string) => void> = {
  q(text) {
    const canonical = canonicalQuery(new Query(text))
    assert.equal(canonicalQuery(new Query(canonical)), canonical)
  },
  a(text) {
    const { bucket, key } = parseAddress('host', `/${text}`, null)
    assert.deepEqual(parseAddress('host', `/${encodeURIComponent(bucket)}/${uriEncodePath(key)}`, null), {
      bucket,
      key,
      virtualHost: false,
    })
    assert.deepEqual(parseAddress(`b${text}.s3.test`, '/key', 's3.test').key, 'key')
  },
  p: (text) => assert.equal(decodePath(uriEncodePath(decodePath(text))), decodePath(text)),
  c(text) {
    const { bucket, key } = parseCopySource(text)
    assert.deepEqual(parseCopySource(`/${encodeURIComponent(bucket)}/${uriEncodePath(key)}`), { bucket, key })
  },
  r(text) {
    for (const range of [parseRange(text), parseCopyRange(text)]) {
      if (range.kind === 'bytes')
        assert.ok(
          Number.isSafeInteger(range.first) &&
            (range.last === null || (Number.isSafeInteger(range.last) && range.last >= range.first)),
        )
    }
  },
  t(text) {
    const after = decodeToken(text, BUCKET)
    assert.equal(decodeToken(encodeToken(after, BUCKET), BUCKET), after)
  },
  d(text) {
    const credential = parseCredential(text)
    if (credential !== null) assert.equal(`${credential.accessKeyId}/${scopeOf(credential)}`, text)
    const ms = parseAmzDate(text)
    if (ms !== null) assert.equal(parseAmzDate(formatAmzDate(ms)), ms)
  },
  f(text) {
    const { min, max } = checkPolicy(
      Buffer.from(text).toString('base64'),
      new Map([
        ['key', 'a/b'],
        ['bucket', 'b'],
      ]),
      Date.parse('2026-01-01'),
    )
    assert.ok(min <= max || text.match(/range/gi)!.length > 1)
  },
  h(text) {
    const headers = RequestHeaders.of(
      text.split('\n').map((line) => [line.split(':')[0]!, line.slice(line.indexOf(':') + 1)]),
    )
    for (const parse of [
      parseReadConditions,
      parseWriteCondition,
      (given: RequestHeaders) => parseBodyChecksum(given, []),
    ])
      refused(S3Error, () => parse(headers))
  },
}

export default {
  seeds: [
    'qlist-type=2&prefix=a%2Fb&max-keys=10&delimiter=%2F',
    'qx=+&y&=z&&%2B=%C3%BC',
    'abucket/a%2Fb//c+d',
    'p%E2%82%AC/%25',
    'c/bucket/key%20x?versionId=null',
    'cbucket%2Fkey',
    'rbytes=0-9',
    'rbytes=-5',
    'rbytes=5-',
    `t${encodeToken('photos/ü', BUCKET)}`,
    'dAKID/with/20260101/eu-west-1/s3/aws4_request',
    'd20260101T000000Z',
    'f{"expiration":"2026-01-02T00:00:00Z","conditions":[{"bucket":"b"},["starts-with","$key","a/"],["content-length-range",1,5]]}',
    'hif-match:"a", W/"b"\nif-none-match:*\nif-modified-since:Thu, 17 Dec 2026 08:00:00 GMT',
    'hx-amz-checksum-crc32:NhCmhg==\nx-amz-sdk-checksum-algorithm:CRC32\ncontent-md5:x',
  ],
  tokens: [
    '"eq"',
    '"$key"',
    '\\$',
    '%00',
    '%2F',
    '%25',
    '%C3',
    '%ff',
    '+',
    '&',
    '=',
    '..',
    '//',
    '?versionId=',
    'bytes=',
    '9007199254740993',
    '\ufffd',
    'arn:',
    'x-amz-checksum-',
  ],
  check(input) {
    const text = input.toString('utf8')
    refused(S3Error, () => checks[text[0] ?? '']?.(text.slice(1)))
  },
} satisfies FuzzTarget

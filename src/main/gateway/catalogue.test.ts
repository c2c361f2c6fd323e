import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as sdk from '@aws-sdk/client-s3'
import { S3_OPERATIONS } from './catalogue.ts'

/** Each has an endpoint of its own. */
const ELSEWHERE = new Set(['ListDirectoryBuckets', 'WriteGetObjectResponse'])
/** SDKs do not have these. */
const FOR_BROWSERS = new Set(['PostObject', 'PreflightRequest'])

/** What the SDK knows of an operation: `[9, namespace, name, { http: [method, path, status] }, …]`. */
const described = Object.values(sdk as Record<string, unknown>)
  .filter(
    (schema): schema is [number, string, string, { http: [string, string, number] }] =>
      Array.isArray(schema) && schema[0] === 9,
  )
  .map(
    ([
      ,
      ,
      name,
      {
        http: [method, path],
      },
    ]) => ({ name, method, path }),
  )

test('the catalogue has the operations of the AWS SDK, with their methods and sub-resources', () => {
  const known = Object.keys(S3_OPERATIONS).filter((name) => !FOR_BROWSERS.has(name))
  assert.ok(known.length > 100)
  assert.deepEqual(
    described
      .map(({ name }) => name)
      .filter((name) => !ELSEWHERE.has(name))
      .sort(),
    known.sort(),
  )
  for (const { name, method, path } of described) {
    if (ELSEWHERE.has(name)) continue
    const [ownMethod, target, query] = S3_OPERATIONS[name as keyof typeof S3_OPERATIONS].split(/[ ?]/)
    assert.equal(ownMethod, method, name)
    assert.equal(target === '/bucket/key', path.startsWith('/{Key+}'), name)
    for (const parameter of path.split('?')[1]?.split('&') ?? []) {
      assert.ok(parameter.startsWith('x-id=') || query?.split('&').includes(parameter), `${name}: ${parameter}`)
    }
  }
})

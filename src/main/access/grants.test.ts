import assert from 'node:assert/strict'
import { test } from 'node:test'
import { S3_ACTIONS, type S3Action } from './actions.ts'
import { policyOfGrants, type Action, type Grant } from './grants.ts'

/** `key` is the prefix for listings; undefined where there is none. */
function granted(grants: Grant[], action: S3Action, bucket: string, key?: string): boolean {
  const ofObject = S3_ACTIONS[action] === 'object'
  return (
    policyOfGrants(grants).evaluate({
      principal: { account: '000000000001', arn: 'arn:aws:iam::000000000001:user/app' },
      action,
      resource: `arn:aws:s3:::${bucket}${ofObject ? `/${key}` : ''}`,
      values: (name) => (name === 's3:prefix' && !ofObject && key !== undefined ? [key] : undefined),
    }) === 'allow'
  )
}

const allowed = (resource: string, action: Action | '*', asked: S3Action, bucket: string, key?: string): boolean =>
  granted([{ action, resource }], asked, bucket, key)

test('`*` is everything', () => {
  assert.ok(allowed('*', 'bucket:create', 's3:CreateBucket', 'b'))
  assert.ok(allowed('*', 'object:write', 's3:PutObject', 'b', 'k'))
  for (const action of Object.keys(S3_ACTIONS) as S3Action[]) assert.ok(allowed('*', '*', action, 'b', 'k'), action)
})

test('a bucket is itself and every key in it, and no other', () => {
  assert.ok(allowed('b', 'bucket:delete', 's3:DeleteBucket', 'b'))
  assert.ok(allowed('b', 'object:read', 's3:GetObject', 'b', 'any/key'))
  assert.ok(allowed('b', 'object:list', 's3:ListBucket', 'b'))
  assert.ok(allowed('b', 'object:list', 's3:ListBucket', 'b', 'any'))
  assert.ok(!allowed('b', 'object:read', 's3:GetObject', 'bb', 'k'))
  assert.ok(!allowed('bb', 'object:read', 's3:GetObject', 'b', 'k'))
  for (const action of Object.keys(S3_ACTIONS) as S3Action[]) {
    assert.ok(allowed('b', '*', action, 'b', 'k'), action)
    assert.ok(!allowed('b', '*', action, 'c', 'k'), action)
  }
})

test('`bucket/*` is the keys and not the bucket', () => {
  assert.ok(allowed('b/*', 'object:read', 's3:GetObject', 'b', 'k'))
  assert.ok(allowed('b/*', 'object:list', 's3:ListBucket', 'b'))
  assert.ok(!allowed('b/*', 'bucket:delete', 's3:DeleteBucket', 'b'))
  assert.ok(!allowed('b/*', '*', 's3:DeleteBucket', 'b'))
  assert.ok(!allowed('b/*', 'object:read', 's3:GetObject', 'c', 'k'))
})

test('`bucket/prefix/*` is what begins so', () => {
  for (const action of ['object:read', '*'] as const) {
    assert.ok(allowed('b/logs/*', action, 's3:GetObject', 'b', 'logs/1'))
    assert.ok(!allowed('b/logs/*', action, 's3:GetObject', 'b', 'logs'))
    assert.ok(!allowed('b/logs/*', action, 's3:GetObject', 'b', 'logs-old/1'))
  }
  for (const action of ['object:list', '*'] as const) {
    assert.ok(allowed('b/logs/*', action, 's3:ListBucket', 'b', 'logs/'))
    assert.ok(allowed('b/logs/*', action, 's3:ListBucket', 'b', 'logs/2026/'))
    for (const prefix of ['logs', '', undefined]) assert.ok(!allowed('b/logs/*', action, 's3:ListBucket', 'b', prefix))
  }
  assert.ok(!allowed('b/logs/*', 'bucket:read', 's3:GetBucketCORS', 'b'))
})

test('what a grant names is no pattern', () => {
  assert.ok(allowed('b/a?${x}/*', 'object:read', 's3:GetObject', 'b', 'a?${x}/1'))
  assert.ok(!allowed('b/a?/*', 'object:read', 's3:GetObject', 'b', 'ab/1'))
  assert.ok(!allowed('b/a?/*', 'object:list', 's3:ListBucket', 'b', 'ab/'))
})

test('anything else grants nothing', () => {
  for (const resource of ['', '/', 'b/', 'b/k', 'b*', 'b/logs*', '*/*', '**', 'B'])
    assert.ok(!allowed(resource, 'object:read', 's3:GetObject', 'b', 'k'), resource)
})

test('an action grants itself, `*` grants all', () => {
  assert.ok(!allowed('*', 'object:write', 's3:GetObject', 'b', 'k'))
  assert.ok(allowed('b', '*', 's3:DeleteObject', 'b', 'k'))
  assert.ok(!granted([], 's3:GetObject', 'b', 'k'))
  assert.ok(policyOfGrants([{ action: 'bucket:list', resource: 'b' }]).allowsSomewhere('s3:ListAllMyBuckets'))
  assert.ok(!policyOfGrants([{ action: 'object:read', resource: '*' }]).allowsSomewhere('s3:ListAllMyBuckets'))
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parsePolicy, type Policy } from './index.ts'
import { asSent, translatePolicy } from './minio-policies.ts'

const policyOf = (...Statement: object[]): Policy => parsePolicy(translatePolicy({ Statement }), 'identity')

const verdict = (policy: Policy, action: string, resource = '*'): string =>
  policy.evaluate({
    principal: null,
    action,
    resource,
    values: (key) => (key === 'aws:username' ? ['ann'] : undefined),
  })

test('a policy without a version has variables, and loses its principal', () => {
  const policy = policyOf({
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:*',
    Resource: 'arn:aws:s3:::b/${aws:username}/*',
  })
  assert.equal(verdict(policy, 's3:GetObject', 'arn:aws:s3:::b/ann/x'), 'allow')
  assert.equal(verdict(policy, 's3:GetObject', 'arn:aws:s3:::b/bob/x'), 'none')
})

test('admin:* allows IAM, and does not widen the other actions of its statement', () => {
  const policy = policyOf({ Effect: 'Allow', Action: ['admin:*', 's3:GetObject'], Resource: ['arn:aws:s3:::b/*'] })
  assert.equal(verdict(policy, 'iam:CreateUser'), 'allow')
  assert.equal(verdict(policy, 's3:GetObject', 'arn:aws:s3:::b/x'), 'allow')
  assert.equal(verdict(policy, 's3:GetObject', 'arn:aws:s3:::other/x'), 'none')
  assert.throws(() => policyOf({ Effect: 'Allow', Action: ['admin:*', 's3:*'] }), /Missing required field Resource/)
})

test('admin actions never allow more than in MinIO', () => {
  assert.equal(verdict(policyOf({ Effect: 'Allow', Action: ['admin:ListUsers', 'kms:*'] }), 'iam:CreateUser'), 'none')
  const all = { Effect: 'Allow', Action: 'admin:*' }
  assert.equal(verdict(policyOf(all, { Effect: 'Deny', Action: 'admin:CreateUser' }), 'iam:CreateUser'), 'deny')
  assert.equal(
    verdict(policyOf({ ...all, Condition: { StringEquals: { 'aws:username': 'bob' } } }), 'iam:GetUser'),
    'none',
  )
  assert.throws(() => policyOf({ Effect: 'Allow', NotAction: 'admin:*', Resource: '*' }), /NotAction/)
})

test('deep JSON is refused', () => {
  const Statement: unknown = JSON.parse('['.repeat(50_000) + ']'.repeat(50_000))
  assert.throws(() => translatePolicy({ Statement }), /too deeply/)
})

test('as in MinIO, `bucket/*` allows listing the bucket, but here it does not allow changing it', () => {
  const [bucket, Resource] = ['arn:aws:s3:::b', ['arn:aws:s3:::b/*', 'arn:aws:s3:::c/a/*', 'arn:aws:s3:::*-logs/*']]
  const policy = policyOf({ Effect: 'Allow', Action: 's3:*', Resource })
  assert.equal(verdict(policy, 's3:ListBucket', bucket), 'allow')
  assert.equal(verdict(policy, 's3:GetBucketLocation', bucket), 'allow')
  assert.equal(verdict(policy, 's3:PutBucketPolicy', bucket), 'none')
  assert.equal(verdict(policy, 's3:ListBucket', 'arn:aws:s3:::c'), 'none')
  assert.equal(verdict(policy, 's3:ListBucket', 'arn:aws:s3:::web-logs'), 'allow')
  assert.equal(verdict(policy, 's3:GetObject', 'arn:aws:s3:::other/web-logs'), 'none')
  const Condition = { StringEquals: { 'aws:username': 'bob' } }
  for (const more of [{ Action: 's3:GetObject' }, { NotAction: 's3:List*' }, { Action: 's3:*', Condition }])
    assert.equal(verdict(policyOf({ Effect: 'Allow', Resource, ...more }), 's3:ListBucket', bucket), 'none')
})

test('as in MinIO, a Deny or a NotResource with `bucket/*` also protects the bucket', () => {
  const [all, bucket] = [{ Effect: 'Allow', Action: 's3:*' }, 'arn:aws:s3:::b']
  const denying = policyOf({ ...all, Resource: '*' }, { Effect: 'Deny', Action: 's3:*', Resource: `${bucket}/*` })
  assert.equal(verdict(denying, 's3:PutBucketPolicy', bucket), 'deny')
  assert.equal(verdict(policyOf({ ...all, NotResource: [`${bucket}/*`] }), 's3:PutBucketPolicy', bucket), 'none')
})

test('a translated policy stays the same when it is translated again', () => {
  const Statement = [
    { Effect: 'Allow', Action: ['s3:*', 'admin:*'], Resource: 'arn:aws:s3:::a/*' },
    { Effect: 'Deny', Action: 's3:*', Resource: 'arn:aws:s3:::b/*' },
  ]
  const once = translatePolicy({ Statement })
  assert.equal(translatePolicy(JSON.parse(once) as Record<string, unknown>), once)
})

test('a policy reads back as it was sent, but a statement cannot hide behind the Sid of added ones', () => {
  const on = (Effect: string, Resource: string) => ({
    Effect,
    Action: ['s3:*'],
    Resource: [`arn:aws:s3:::${Resource}`],
  })
  const sent = { Version: '2012-10-17', Statement: [on('Allow', 'a/*'), { Sid: 'Mine', ...on('Deny', 'b/*') }] }
  assert.equal(JSON.parse(translatePolicy(sent)).Statement.length, 4)
  assert.deepEqual(JSON.parse(asSent(translatePolicy(sent))), sent)
  const hiding = { ...sent, Statement: [on('Allow', 'a'), { Sid: 'AnvilAdded1', ...on('Allow', '*') }] }
  assert.equal(asSent(JSON.stringify(hiding)), JSON.stringify(hiding))
  assert.throws(() => translatePolicy(hiding), /must not begin with/)
})

test('changed statements read back as they were sent', () => {
  const Condition = { StringEquals: { 'aws:username': 'ann' } }
  const Statement = [
    { Sid: 'Mine', Effect: 'Allow', Action: ['s3:*'], NotResource: ['arn:aws:s3:::b/*'] },
    { Effect: 'Allow', Action: 's3:GetObject', NotResource: 'arn:aws:s3:::c/*' },
    { Sid: 'Admins', Effect: 'Allow', Action: ['admin:*'], Condition },
    { Effect: 'Allow', Action: ['admin:*', 's3:*'], Resource: ['arn:aws:s3:::a/*'] },
    { Effect: 'Allow', Action: ['kms:*', 'admin:ListUsers'] },
    { Effect: 'Deny', Action: ['admin:CreateUser'] },
    { Effect: 'Deny', Action: ['s3:*', 'admin:DeleteUser'], Resource: ['arn:aws:s3:::d/*'] },
  ]
  for (const statements of [Statement, ...Statement.map((one) => [one])]) {
    const sent = { Version: '2012-10-17', ID: 'mine', Statement: statements }
    const stored = translatePolicy(sent)
    parsePolicy(stored, 'identity')
    assert.deepEqual(JSON.parse(asSent(stored)), sent)
    assert.equal(translatePolicy(JSON.parse(stored) as Record<string, unknown>), stored)
  }
})

test('a Sid that looks like that of a changed statement neither hides nor adds a permission', () => {
  const [narrow, wide] = ['arn:aws:s3:::a/x', '*']
  const policyWith = (Sid: string, Resource: string) => ({
    Version: '2012-10-17',
    Statement: [{ Sid, Effect: 'Allow', Action: 's3:*', Resource }],
  })
  const claiming = (fields: object) => `AnvilChanged${JSON.stringify({ Sid: null, ...fields })}`
  for (const Sid of [
    claiming({ Resource: narrow }),
    claiming({ NotAction: 'admin:*' }),
    'AnvilChanged{',
    'AnvilAdmin',
  ]) {
    const stored = JSON.stringify(policyWith(Sid, wide))
    assert.equal(asSent(stored), stored)
  }
  const sent = policyWith(claiming({ Resource: wide }), narrow)
  assert.deepEqual(JSON.parse(translatePolicy(sent)), sent)
})

test('a policy that the added statements would make too long has the buckets in its own statements', () => {
  const Statement = [{ Effect: 'Deny', Action: 's3:*', Resource: 'arn:aws:s3:::a/*' }]
  assert.deepEqual(JSON.parse(translatePolicy({ Statement }, 150)).Statement, [
    { ...Statement[0], Resource: ['arn:aws:s3:::a/*', 'arn:aws:s3:::a'] },
  ])
})

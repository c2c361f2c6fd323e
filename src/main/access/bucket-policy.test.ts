/**
 * Cases from https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html and
 * example-bucket-policies.html.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseBucketPolicy, withPublicAccess, type BucketPolicy } from './bucket-policy.ts'
import { isAllowed, isAllowedSomewhere } from './decide.ts'
import { policyOfGrants } from './grants.ts'
import { PolicyError, type AccessRequest } from './policy.ts'
import { principalOf, type Principal } from './principal.ts'

type Json = Record<string, unknown>

const BUCKET = 'arn:aws:s3:::docs'
const document = (...statements: Json[]): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: statements.map((one) => ({
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:GetObject',
      Resource: `${BUCKET}/*`,
      ...one,
    })),
  })
const policy = (...statements: Json[]): BucketPolicy => parseBucketPolicy(document(...statements), 'docs')

const owner = principalOf({ tenantId: 1, name: 'jane' })
const guest = principalOf({ tenantId: 2, name: 'guest' })
const everything = policyOfGrants([{ action: '*', resource: '*' }])
const request = (
  principal: Principal | null,
  action = 's3:GetObject',
  resource = `${BUCKET}/a`,
  values: Record<string, string> = {},
): AccessRequest => ({
  principal,
  action,
  resource,
  values: (key) => (values[key] === undefined ? undefined : [values[key]]),
})

test('what counts as public', () => {
  const isPublic = (statement: Json): boolean => policy(statement).isPublic
  assert.ok(isPublic({}))
  assert.ok(isPublic({ Principal: { AWS: '*' } }))
  assert.ok(isPublic({ Principal: { AWS: ['000000000002', '*'] } }))
  assert.ok(!isPublic({ Effect: 'Deny' }))
  assert.ok(!isPublic({ Principal: { AWS: '000000000002' } }))
  const under = (operator: string, key: string, value: unknown): boolean =>
    isPublic({ Condition: { [operator]: { [key]: value } } })
  assert.ok(!under('IpAddress', 'aws:SourceIp', ['203.0.113.0/24', '2001:db8::/32']))
  assert.ok(
    under('IpAddress', 'aws:SourceIp', ['203.0.113.0/24', '0.0.0.0/1']),
    'one of the networks is nearly everything',
  )
  assert.ok(under('IpAddress', 'aws:SourceIp', '2000::/3'))
  assert.ok(under('NotIpAddress', 'aws:SourceIp', '203.0.113.0/24'))
  assert.ok(!under('StringEquals', 'aws:PrincipalAccount', '000000000002'))
  assert.ok(under('StringLike', 'aws:PrincipalAccount', '0000000000*'))
  assert.ok(under('StringEquals', 'aws:PrincipalArn', 'arn:aws:iam::000000000002:user/${aws:username}'))
  assert.ok(under('StringEqualsIfExists', 'aws:PrincipalAccount', '000000000002'))
  assert.ok(under('Bool', 'aws:SecureTransport', 'true'))
  assert.ok(policy({ Principal: { AWS: '000000000002' } }, {}).isPublic, 'one public statement is enough')
})

test('what a bucket policy must not say', () => {
  const refused = (statement: Json, reason: RegExp): void => {
    assert.throws(
      () => policy(statement),
      (error) => error instanceof PolicyError && reason.test(error.message),
      JSON.stringify(statement),
    )
  }
  for (const Resource of [
    '*',
    'arn:aws:s3:::*',
    'arn:aws:s3:::docs2/*',
    'arn:aws:s3:::doc',
    'arn:aws:s3:::docs*',
    [`${BUCKET}/*`, 'arn:aws:s3:::other/*'],
  ])
    refused({ Resource }, /not in this bucket/)
  refused({ Resource: undefined, NotResource: 'arn:aws:s3:::other/*' }, /not in this bucket/)
  refused({ Action: 's3:GetObjects' }, /invalid action/)
  refused({ Action: 's3:HeadBucket', Resource: BUCKET }, /invalid action/)
  refused({ Action: ['s3:GetObject', 'ec2:*'] }, /invalid action/)
  refused({ Resource: BUCKET }, /does not apply/)
  refused({ Action: ['s3:GetObject', 's3:ListBucket'] }, /does not apply/)
  refused({ Principal: { CanonicalUser: 'a'.repeat(64) } }, /account/)
  refused({ Sid: { a: 1 } }, /Sid/)
  assert.throws(() => policy(), PolicyError, 'no statement')
  for (const key of [
    's3:ExistingObjectTag',
    's3:ExistingObjectTag/',
    'aws:RequestTag/team',
    's3:TlsVersion',
    'aws:PrincipalTag/team',
  ]) {
    refused({ Effect: 'Deny', Condition: { StringNotEquals: { [key]: 'a' } } }, /condition key/)
    refused({ Effect: 'Deny', Resource: `${BUCKET}/\${${key}}/*` }, /no variable/)
  }
  policy(
    { Action: 's3:*' },
    { Action: ['s3:GetObject', 's3:ListBucket'], Resource: [BUCKET, `${BUCKET}/*`] },
    { Action: undefined, NotAction: 's3:ListBucket' },
  )
})

test('a variable without a value never allows, and never lets anyone escape a Deny', () => {
  const decide = (statement: Json, values: Record<string, string>) =>
    policy(statement).evaluate(request(null, 's3:GetObject', `${BUCKET}/home/john/a`, values))
  const home = `${BUCKET}/home/\${aws:username}/*`
  const jane = { 'aws:username': 'jane' }
  assert.equal(decide({ Resource: undefined, NotResource: home }, jane), 'allow')
  assert.equal(decide({ Resource: undefined, NotResource: home }, {}), 'none')
  assert.equal(decide({ Resource: undefined, NotResource: home, Effect: 'Deny' }, {}), 'deny')
  const unlike = { StringNotEquals: { 'aws:userid': '${aws:username}' } }
  assert.equal(decide({ Condition: unlike }, { ...jane, 'aws:userid': 'x' }), 'allow')
  assert.equal(decide({ Condition: unlike }, { 'aws:userid': 'x' }), 'none')
  assert.equal(decide({ Condition: unlike, Effect: 'Deny' }, { 'aws:userid': 'x' }), 'deny')
})

test('who may list may ask whether the bucket exists', () => {
  const listing = policy({ Action: 's3:ListBucket', Resource: BUCKET })
  assert.equal(listing.evaluate(request(null, 's3:HeadBucket', BUCKET)), 'allow')
  assert.equal(
    policy({ Action: 's3:GetBucketLocation', Resource: BUCKET }).evaluate(request(null, 's3:HeadBucket', BUCKET)),
    'none',
  )
  assert.equal(
    policy({ Effect: 'Deny', Action: 's3:ListBucket', Resource: BUCKET }).evaluate(
      request(null, 's3:HeadBucket', BUCKET),
    ),
    'deny',
  )
})

test('other accounts never manage the policy; under RestrictPublicBuckets they get nothing at all', () => {
  const all = policy({ Action: 's3:*', Resource: [BUCKET, `${BUCKET}/*`] })
  const may = (principal: Principal | null, action: string, ownAccountOnly = false): boolean =>
    isAllowed(request(principal, action, action === 's3:GetObject' ? `${BUCKET}/a` : BUCKET), owner.account, {
      identity: principal === null ? null : everything,
      resource: [all],
      ownAccountOnly,
    })
  for (const action of ['s3:PutBucketPolicy', 's3:DeleteBucketPolicy', 's3:PutBucketPublicAccessBlock']) {
    assert.deepEqual([may(owner, action), may(guest, action), may(null, action)], [true, false, false], action)
  }
  assert.deepEqual(
    [may(owner, 's3:GetObject'), may(guest, 's3:GetObject'), may(null, 's3:GetObject')],
    [true, true, true],
  )
  assert.deepEqual(
    [may(owner, 's3:GetObject', true), may(guest, 's3:GetObject', true), may(null, 's3:GetObject', true)],
    [true, false, false],
  )
})

test('who has no chance is known without the resource', () => {
  const somewhere = (
    principal: Principal | null,
    grants: Parameters<typeof policyOfGrants>[0],
    ...statements: Json[]
  ): boolean =>
    isAllowedSomewhere({ principal, action: 's3:DeleteObject' }, owner.account, {
      identity: principal === null ? null : policyOfGrants(grants),
      resource: statements.length === 0 ? [] : [policy(...statements)],
    })
  const deleting = { Action: 's3:DeleteObject' }
  assert.ok(somewhere(owner, [{ action: 'object:delete', resource: 'docs/tmp/*' }]))
  assert.ok(!somewhere(owner, [{ action: 'object:read', resource: '*' }]))
  assert.ok(somewhere(owner, [], deleting))
  assert.ok(!somewhere(guest, [{ action: '*', resource: '*' }]))
  assert.ok(!somewhere(guest, [], deleting))
  assert.ok(somewhere(guest, [{ action: '*', resource: '*' }], deleting))
  assert.ok(somewhere(null, [], deleting))
  assert.ok(!somewhere(null, [], {}))
})

test('public access is one statement beside others', () => {
  const opened = withPublicAccess(null, 'docs', true)!
  assert.ok(parseBucketPolicy(opened, 'docs').isPublic)
  assert.equal(withPublicAccess(opened, 'docs', true), opened)
  assert.equal(withPublicAccess(opened, 'docs', false), null)
  assert.equal(withPublicAccess(null, 'docs', false), null)
  const own = document({ Principal: { AWS: '000000000002' } })
  assert.equal(withPublicAccess(withPublicAccess(own, 'docs', true), 'docs', false), own)
})

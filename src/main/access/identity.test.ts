import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isAllowed } from './decide.ts'
import { identityOf, type IdentityDescription } from './identity.ts'

const policy = (Effect: string, Action: string, Resource = '*'): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect, Action, Resource }] })

function may(description: Partial<IdentityDescription>, action: string, resource = 'arn:aws:s3:::photos/a'): boolean {
  const { principal, policy: identity, session } = identityOf({ tenantId: 1, name: 'user', grants: [], ...description })
  return isAllowed({ principal, action, resource, values: () => undefined }, '000000000001', {
    identity,
    session,
    resource: [],
  })
}

test('grants and policies add up, and a deny in any of them wins', () => {
  const grants = [{ action: 'object:read', resource: 'photos' }] as const
  assert.equal(may({}, 's3:GetObject'), false)
  assert.equal(may({ grants }, 's3:GetObject'), true)
  assert.equal(may({ grants, policies: [policy('Allow', 's3:PutObject')] }, 's3:GetObject'), true)
  assert.equal(may({ grants, policies: [policy('Allow', 's3:PutObject')] }, 's3:PutObject'), true)
  assert.equal(
    may({ grants, policies: [policy('Allow', 's3:*'), policy('Deny', 's3:GetObject')] }, 's3:GetObject'),
    false,
  )
})

test('a policy of AWS is meant by its ARN', () => {
  assert.equal(may({ policies: ['arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess'] }, 's3:GetObject'), true)
  assert.equal(may({ policies: ['arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess'] }, 's3:PutObject'), false)
})

test('only the root manages users without a policy, whatever was granted on S3', () => {
  const user = 'arn:aws:iam::000000000001:user/a'
  assert.equal(may({ grants: [{ action: '*', resource: '*' }] }, 'iam:CreateUser', user), false)
  assert.equal(may({ root: true }, 'iam:CreateUser', user), true)
  assert.equal(may({ policies: [policy('Allow', 'iam:*')] }, 'iam:CreateUser', user), true)
})

test('a session may do what both the identity and the policies of the session allow', () => {
  const policies = [policy('Allow', 's3:*')]
  assert.equal(may({ policies, sessionPolicies: [policy('Allow', 's3:GetObject')] }, 's3:GetObject'), true)
  assert.equal(may({ policies, sessionPolicies: [policy('Allow', 's3:GetObject')] }, 's3:PutObject'), false)
  assert.equal(may({ sessionPolicies: [policy('Allow', 's3:GetObject')] }, 's3:GetObject'), false)
})

/** Permissions boundaries. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { credentialsOf, type IamCredentials } from '../../support/iam-client.ts'
import { allow, BUCKET, iamRig, statusOf } from './rig.ts'

const iam = await iamRig()
after(() => iam.stop())
const { root } = iam

const ADMIN = 'arn:aws:iam::aws:policy/AdministratorAccess'
const DENIED = { name: 'AccessDenied' }
const arn = (resource: string): string => `arn:aws:iam::000000000001:${resource}`
const policyOf = (...Statement: object[]): string => JSON.stringify({ Version: '2012-10-17', Statement })
const managed = async (PolicyName: string, PolicyDocument: string): Promise<string> =>
  (await root('CreatePolicy', { PolicyName, PolicyDocument })).text('Arn')
const trusting = (AWS: string): string => policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS } })
const assume = async (role: string, by = root): Promise<IamCredentials> =>
  credentialsOf(await by('AssumeRole', { RoleArn: arn(`role/${role}`), RoleSessionName: 'work' }))

async function setBucketPolicy(...statements: object[]): Promise<void> {
  const all = statements.map((one) => ({
    Effect: 'Allow',
    Action: 's3:ListBucket',
    Resource: `arn:aws:s3:::${BUCKET}`,
    ...one,
  }))
  await iam.directory.configureBucket(
    (await iam.directory.bucket(BUCKET))!.id,
    'policy',
    all.length === 0 ? null : policyOf(...all),
  )
}

const ELSEWHERE = await managed('elsewhere', allow('s3:GetObject'))

test('a user may do what both its policies and its boundary allow, and changes count at once', async () => {
  const PermissionsBoundary = await managed('listing', allow('s3:ListBucket'))
  const UserName = 'bounded'
  assert.equal(
    (await root('CreateUser', { UserName, PermissionsBoundary })).text('PermissionsBoundaryArn'),
    PermissionsBoundary,
  )
  const key = credentialsOf(await root('CreateAccessKey', { UserName }))
  const session = credentialsOf(await iam.as(key)('GetSessionToken'))
  const statuses = (): Promise<unknown[]> => Promise.all([key, session].map((one) => statusOf(iam.s3(one))))
  assert.deepEqual(await statuses(), [403, 403], 'a boundary allows nothing')
  await root('AttachUserPolicy', { UserName, PolicyArn: ADMIN })
  assert.deepEqual(await statuses(), [200, 200])
  await assert.rejects(iam.as(key)('DeleteUserPermissionsBoundary', { UserName }), DENIED)
  await root('CreatePolicyVersion', {
    PolicyArn: PermissionsBoundary,
    PolicyDocument: allow('iam:ListUsers'),
    SetAsDefault: 'true',
  })
  assert.deepEqual(await statuses(), [403, 403])
  await iam.as(key)('ListUsers')
  await root('PutUserPermissionsBoundary', {
    UserName,
    PermissionsBoundary: 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess',
  })
  assert.deepEqual(await statuses(), [200, 200])
  await assert.rejects(iam.as(key)('ListUsers'), DENIED)
  await root('DeleteUserPermissionsBoundary', { UserName })
  await iam.as(key)('ListUsers')
  await assert.rejects(root('DeleteUserPermissionsBoundary', { UserName }), { name: 'NoSuchEntity' })
})

test('a boundary must exist in the account, and the root has none', async () => {
  const foreign = (
    await iam.as(await iam.otherAccount('other'))('CreatePolicy', { PolicyName: 'p', PolicyDocument: allow('*') })
  ).text('Arn')
  for (const PermissionsBoundary of [arn('policy/missing'), foreign]) {
    await assert.rejects(root('CreateUser', { UserName: 'unborn', PermissionsBoundary }), { name: 'NoSuchEntity' })
  }
  await assert.rejects(root('CreateUser', { UserName: 'unborn', PermissionsBoundary: 'listing' }), {
    name: 'ValidationError',
  })
  await assert.rejects(root('GetUser', { UserName: 'unborn' }), { name: 'NoSuchEntity' })
  await assert.rejects(root('PutUserPermissionsBoundary', { UserName: 'first', PermissionsBoundary: ELSEWHERE }), {
    name: 'ValidationError',
  })
})

test('answers show boundaries and their uses, and a boundary in use cannot be deleted', async () => {
  const PolicyArn = await managed('counted', allow('s3:*'))
  await root('CreateUser', { UserName: 'shown', Path: '/shown/', PermissionsBoundary: PolicyArn })
  await root('CreateRole', {
    RoleName: 'shown',
    Path: '/shown/',
    AssumeRolePolicyDocument: trusting('*'),
    PermissionsBoundary: PolicyArn,
  })
  for (const action of ['GetUser', 'GetRole', 'ListUsers', 'ListRoles']) {
    const answer = await root(action, { UserName: 'shown', RoleName: 'shown', PathPrefix: '/shown/' })
    assert.deepEqual(answer.all('PermissionsBoundaryArn'), [PolicyArn], action)
  }
  const policy = await root('GetPolicy', { PolicyArn })
  assert.deepEqual([policy.text('PermissionsBoundaryUsageCount'), policy.text('AttachmentCount')], ['2', '0'])
  for (const [PolicyUsageFilter, isListed] of [
    ['PermissionsBoundary', true],
    ['PermissionsPolicy', false],
  ] as const) {
    assert.equal((await root('ListPolicies', { PolicyUsageFilter })).all('Arn').includes(PolicyArn), isListed)
    const holders = await root('ListEntitiesForPolicy', { PolicyArn, PolicyUsageFilter })
    assert.deepEqual([...holders.all('UserName'), ...holders.all('RoleName')], isListed ? ['shown', 'shown'] : [])
  }
  await root('DeleteUser', { UserName: 'shown' })
  await assert.rejects(root('DeletePolicy', { PolicyArn }), { name: 'DeleteConflict' })
  await root('DeleteRolePermissionsBoundary', { RoleName: 'shown' })
  await root('DeletePolicy', { PolicyArn })
})

test('a bucket policy reaches beyond a boundary for a user or a session, but not for a role', async (t) => {
  t.after(() => setBucketPolicy())
  const key = await iam.user('named')
  await root('PutUserPermissionsBoundary', { UserName: 'named', PermissionsBoundary: ELSEWHERE })
  await root('CreateRole', {
    RoleName: 'named',
    Path: '/p/',
    AssumeRolePolicyDocument: trusting('*'),
    PermissionsBoundary: ELSEWHERE,
  })
  const session = await assume('p/named')
  const statuses = async (...statements: object[]): Promise<unknown[]> => {
    await setBucketPolicy(...statements)
    return Promise.all([key, session].map((one) => statusOf(iam.s3(one))))
  }
  const sessionArn = 'arn:aws:sts::000000000001:assumed-role/named/work'
  assert.deepEqual(await statuses({ Principal: { AWS: [arn('user/named'), arn('role/p/named')] } }), [200, 403])
  const direct = { Principal: { AWS: [arn('user/named'), sessionArn] } }
  assert.deepEqual(await statuses(direct), [200, 200])
  assert.deepEqual(await statuses(direct, { Effect: 'Deny', NotPrincipal: direct.Principal }), [403, 403])
  const denying = await managed('denying', policyOf({ Effect: 'Deny', Action: 's3:ListBucket', Resource: '*' }))
  await root('PutUserPermissionsBoundary', { UserName: 'named', PermissionsBoundary: denying })
  await root('PutRolePermissionsBoundary', { RoleName: 'named', PermissionsBoundary: denying })
  assert.deepEqual(await statuses(direct), [403, 403])
})

test('towards another account and for taking on a role, the boundary must allow it', async (t) => {
  t.after(() => setBucketPolicy())
  const partner = iam.as(await iam.otherAccount('partner'))
  const guestArn = (await partner('CreateUser', { UserName: 'guest' })).text('Arn')
  await partner('AttachUserPolicy', { UserName: 'guest', PolicyArn: ADMIN })
  const guest = credentialsOf(await partner('CreateAccessKey', { UserName: 'guest' }))
  await setBucketPolicy({ Principal: { AWS: guestArn } })
  await root('CreateRole', { RoleName: 'for-guests', AssumeRolePolicyDocument: trusting(guestArn) })
  assert.equal(await statusOf(iam.s3(guest)), 200)
  await assume('for-guests', iam.as(guest))
  await partner('PutUserPermissionsBoundary', {
    UserName: 'guest',
    PermissionsBoundary: 'arn:aws:iam::aws:policy/IAMFullAccess',
  })
  assert.equal(await statusOf(iam.s3(guest)), 403)
  await assert.rejects(assume('for-guests', iam.as(guest)), DENIED)

  const own = iam.as(await iam.user('climber', '*'))
  await root('PutUserPermissionsBoundary', { UserName: 'climber', PermissionsBoundary: ELSEWHERE })
  await root('CreateRole', { RoleName: 'for-all', AssumeRolePolicyDocument: trusting('000000000001') })
  await root('CreateRole', { RoleName: 'for-one', AssumeRolePolicyDocument: trusting(arn('user/climber')) })
  await assert.rejects(assume('for-all', own), DENIED)
  await assume('for-one', own)
})

test('somebody who manages users within a boundary cannot get out of it', async () => {
  const PermissionsBoundary = await managed('staff', allow('s3:ListBucket'))
  const deputy = iam.as(await iam.user('deputy'))
  const within = { StringEquals: { 'iam:PermissionsBoundary': PermissionsBoundary } }
  await root('PutUserPolicy', {
    UserName: 'deputy',
    PolicyName: 'own',
    PolicyDocument: policyOf(
      { Effect: 'Allow', Action: 'iam:*', Resource: '*', Condition: within },
      { Effect: 'Deny', Action: 'iam:Attach*', Resource: '*', Condition: { ArnEquals: { 'iam:PolicyARN': ADMIN } } },
    ),
  })
  const PolicyArn = 'arn:aws:iam::aws:policy/AmazonS3FullAccess'
  for (const kind of ['User', 'Role']) {
    const who = { [`${kind}Name`]: 'hired', AssumeRolePolicyDocument: trusting('*') }
    await assert.rejects(deputy(`Create${kind}`, who), DENIED)
    await assert.rejects(deputy(`Create${kind}`, { ...who, PermissionsBoundary: ADMIN }), DENIED)
    await deputy(`Create${kind}`, { ...who, PermissionsBoundary })
    await deputy(`Attach${kind}Policy`, { ...who, PolicyArn })
    await assert.rejects(deputy(`Attach${kind}Policy`, { ...who, PolicyArn: ADMIN }), DENIED)
    await assert.rejects(deputy(`Put${kind}PermissionsBoundary`, { ...who, PermissionsBoundary: ADMIN }), DENIED)
  }
  // A parameter that the operation does not have gives the condition no value.
  await assert.rejects(deputy('AttachUserPolicy', { UserName: 'deputy', PolicyArn, PermissionsBoundary }), DENIED)
  await assert.rejects(deputy('CreateGroup', { GroupName: 'hired', PermissionsBoundary }), DENIED)
  await deputy('UpdateAssumeRolePolicy', { RoleName: 'hired', PolicyDocument: trusting('000000000001') })
  await assert.rejects(deputy('UpdateAssumeRolePolicy', { RoleName: 'for-all', PolicyDocument: trusting('*') }), DENIED)
})

test('a simulation has the boundary of its user, or another one, and the policy of a resource', async () => {
  await iam.user('simulated', 's3:*')
  await root('PutUserPermissionsBoundary', { UserName: 'simulated', PermissionsBoundary: ELSEWHERE })
  const simulate = async (more: Record<string, string> = {}): Promise<string[]> => {
    const answer = await root('SimulatePrincipalPolicy', {
      PolicySourceArn: arn('user/simulated'),
      'ActionNames.member.1': 's3:PutObject',
      'ResourceArns.member.1': 'arn:aws:s3:::b/k',
      ...more,
    })
    return [answer.text('EvalDecision'), answer.text('AllowedByPermissionsBoundary')]
  }
  assert.deepEqual(await simulate(), ['implicitDeny', 'false'])
  assert.deepEqual(await simulate({ 'PermissionsBoundaryPolicyInputList.member.1': allow('s3:Put*') }), [
    'allowed',
    'true',
  ])
  const ResourcePolicy = allow('s3:PutObject', 'arn:aws:s3:::b/*', { Principal: { AWS: arn('user/simulated') } })
  assert.deepEqual(await simulate({ ResourcePolicy }), ['allowed', 'false'])
  assert.deepEqual(await simulate({ ResourcePolicy: ResourcePolicy.replace('Allow', 'Deny') }), [
    'explicitDeny',
    'false',
  ])
  assert.deepEqual(await simulate({ ResourcePolicy, CallerArn: arn('user/another') }), ['implicitDeny', 'false'])
  assert.deepEqual(await simulate({ ResourcePolicy, ResourceOwner: 'arn:aws:iam::000000000009:root' }), [
    'implicitDeny',
    'false',
  ])
})

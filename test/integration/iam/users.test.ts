/** Users, their keys and their policies over HTTP, against a real database. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { selectAudit } from '../../../src/main/directory/audit-log.ts'
import { until } from '../../support/until.ts'
import { allow, iamRig, statusOf, type IamRig } from './rig.ts'

let iam: IamRig

before(async () => {
  iam = await iamRig()
})
after(() => iam?.stop())

const refused = (code: string) => ({ name: code })

test('everybody learns who they are; the root is a user of its account', async () => {
  const user = await iam.user('curious')
  const [root, own] = [await iam.root('GetCallerIdentity'), await iam.as(user)('GetCallerIdentity')]
  assert.equal(root.text('Arn'), 'arn:aws:iam::000000000001:user/first')
  assert.equal(own.text('Arn'), 'arn:aws:iam::000000000001:user/curious')
  assert.equal(own.text('Account'), '000000000001')
  assert.match(own.text('UserId'), /^AIDA[0-9A-F]{17}$/)
})

test('a policy decides at once what its user may do on S3, and a deny wins', async () => {
  const s3 = iam.s3(await iam.user('reader'))
  assert.equal(await statusOf(s3), 403)
  await iam.root('PutUserPolicy', { UserName: 'reader', PolicyName: 'a', PolicyDocument: allow('s3:ListBucket') })
  assert.equal(await statusOf(s3), 200)
  await iam.root('PutUserPolicy', {
    UserName: 'reader',
    PolicyName: 'b',
    PolicyDocument: allow('s3:*').replace('Allow', 'Deny'),
  })
  assert.equal(await statusOf(s3), 403)
  assert.deepEqual((await iam.root('ListUserPolicies', { UserName: 'reader' })).all('member'), ['a', 'b'])
  await iam.root('DeleteUserPolicy', { UserName: 'reader', PolicyName: 'b' })
  assert.equal(await statusOf(s3), 200)
  assert.equal(
    decodeURIComponent(
      (await iam.root('GetUserPolicy', { UserName: 'reader', PolicyName: 'a' })).text('PolicyDocument'),
    ),
    allow('s3:ListBucket'),
  )
})

test('a user has two keys with the same rights; one that is inactive or deleted is refused at once', async () => {
  const first = await iam.user('rotating', 's3:ListBucket')
  const made = await iam.root('CreateAccessKey', { UserName: 'rotating' })
  const second = { accessKeyId: made.text('AccessKeyId'), secretAccessKey: made.text('SecretAccessKey') }
  await assert.rejects(iam.root('CreateAccessKey', { UserName: 'rotating' }), refused('LimitExceeded'))
  for (const key of [first, second]) assert.equal(await statusOf(iam.s3(key)), 200)
  await iam.root('UpdateAccessKey', { UserName: 'rotating', AccessKeyId: first.accessKeyId, Status: 'Inactive' })
  assert.equal(await statusOf(iam.s3(first)), 403)
  assert.deepEqual((await iam.root('ListAccessKeys', { UserName: 'rotating' })).all('Status').sort(), [
    'Active',
    'Inactive',
  ])
  await iam.root('DeleteAccessKey', { UserName: 'rotating', AccessKeyId: first.accessKeyId })
  await assert.rejects(
    iam.root('DeleteAccessKey', { UserName: 'rotating', AccessKeyId: first.accessKeyId }),
    refused('NoSuchEntity'),
  )
  assert.equal(await statusOf(iam.s3(second)), 200)
  await assert.rejects(iam.root('DeleteUser', { UserName: 'rotating' }), refused('DeleteConflict'))
})

test('of many keys made at once, two are left', async () => {
  await iam.root('CreateUser', { UserName: 'crowd' })
  const results = await Promise.allSettled(
    Array.from({ length: 6 }, () => iam.root('CreateAccessKey', { UserName: 'crowd' })),
  )
  assert.equal(results.filter(({ status }) => status === 'fulfilled').length, 2)
})

test('the last use of a key is known soon after', async () => {
  const key = await iam.user('used', 's3:ListBucket')
  const lastUsed = () => iam.root('GetAccessKeyLastUsed', { AccessKeyId: key.accessKeyId })
  assert.equal((await lastUsed()).text('ServiceName'), 'N/A')
  await statusOf(iam.s3(key))
  await until('the use is written', async () => (await lastUsed()).text('ServiceName') === 's3', { timeoutMs: 5000 })
  assert.match((await lastUsed()).text('LastUsedDate'), /^\d{4}-/)
})

test('who has no permission learns nothing, and a policy can allow one path only', async () => {
  const user = iam.as(await iam.user('nobody'))
  for (const [action, parameters] of [
    ['ListUsers', {}],
    ['GetUser', { UserName: 'first' }],
    ['GetUser', { UserName: 'missing' }],
    ['CreateUser', { UserName: 'x' }],
    ['CreateAccessKey', {}],
  ] as const) {
    await assert.rejects(user(action, parameters), refused('AccessDenied'))
  }
  await iam.root('PutUserPolicy', {
    UserName: 'nobody',
    PolicyName: 'team',
    PolicyDocument: allow('iam:*', 'arn:aws:iam::000000000001:user/team/*'),
  })
  await user('CreateUser', { UserName: 'member', Path: '/team/' })
  await assert.rejects(user('CreateUser', { UserName: 'stranger' }), refused('AccessDenied'))
  await assert.rejects(user('UpdateUser', { UserName: 'member', NewPath: '/' }), refused('AccessDenied'))
  await user('DeleteUser', { UserName: 'member' })
})

test('nobody else gets a key of the root or changes it', async () => {
  const admin = iam.as(await iam.user('admin', 'iam:*'))
  for (const [action, parameters] of [
    ['CreateAccessKey', {}],
    ['DeleteUser', {}],
    ['UpdateUser', { NewUserName: 'last' }],
    ['DeleteAccessKey', { AccessKeyId: 'FIRST' }],
    ['UpdateAccessKey', { AccessKeyId: 'FIRST', Status: 'Inactive' }],
    ['PutUserPolicy', { PolicyName: 'x', PolicyDocument: allow('s3:*') }],
  ] as const)
    await assert.rejects(admin(action, { UserName: 'first', ...parameters }), refused('AccessDenied'), action)
  await admin('GetUser', { UserName: 'first' })
})

test('an account sees and changes its own users only', async () => {
  await iam.user('mine')
  const key = (await iam.root('ListAccessKeys', { UserName: 'mine' })).text('AccessKeyId')
  const other = iam.as(await iam.otherAccount('neighbour'))
  assert.deepEqual((await other('ListUsers')).all('UserName'), ['owner'])
  await assert.rejects(other('GetUser', { UserName: 'mine' }), refused('NoSuchEntity'))
  await assert.rejects(other('GetAccessKeyLastUsed', { AccessKeyId: key }), refused('NoSuchEntity'))
  await assert.rejects(other('DeleteAccessKey', { AccessKeyId: key }), refused('NoSuchEntity'))
  await other('CreateUser', { UserName: 'mine' })
  await other('DeleteUser', { UserName: 'mine' })
  assert.equal((await iam.root('GetUser', { UserName: 'mine' })).text('UserName'), 'mine')
})

test('long lists come in pages', async () => {
  for (const name of ['p1', 'p2', 'p3']) await iam.root('CreateUser', { UserName: name, Path: '/pages/' })
  const first = await iam.root('ListUsers', { PathPrefix: '/pages/', MaxItems: '2' })
  assert.deepEqual([first.all('UserName'), first.text('IsTruncated')], [['p1', 'p2'], 'true'])
  const second = await iam.root('ListUsers', { PathPrefix: '/pages/', MaxItems: '2', Marker: first.text('Marker') })
  assert.deepEqual([second.all('UserName'), second.text('IsTruncated'), second.text('Marker')], [['p3'], 'false', ''])
})

test('a request that is not signed, wrong, or too large is refused with the code that AWS has', async () => {
  const key = await iam.user('wrong')
  await assert.rejects(iam.as(null)('ListUsers'), refused('MissingAuthenticationToken'))
  await assert.rejects(iam.as({ ...key, secretAccessKey: 'other' })('ListUsers'), refused('SignatureDoesNotMatch'))
  await assert.rejects(iam.as({ ...key, accessKeyId: 'MISSING' })('ListUsers'), refused('InvalidClientTokenId'))
  await assert.rejects(iam.root('MakeCoffee'), refused('InvalidAction'))
  await assert.rejects(iam.root('CreateUser'), refused('ValidationError'))
  await assert.rejects(iam.root('CreateUser', { UserName: 'a/b' }), refused('ValidationError'))
  await assert.rejects(iam.root('CreateUser', { UserName: 'wrong' }), refused('EntityAlreadyExists'))
  await assert.rejects(iam.root('ListUsers', { MaxItems: '0' }), refused('ValidationError'))
  await assert.rejects(
    iam.root('PutUserPolicy', { UserName: 'wrong', PolicyName: 'x', PolicyDocument: '{' }),
    refused('MalformedPolicyDocument'),
  )
  await assert.rejects(
    iam.root('PutUserPolicy', {
      UserName: 'wrong',
      PolicyName: 'x',
      PolicyDocument: allow('s3:*', `arn:aws:s3:::${'x'.repeat(3000)}`),
    }),
    refused('MalformedPolicyDocument'),
  )
  await assert.rejects(iam.root('CreateUser', { UserName: 'x'.repeat(200_000) }), refused('EntityTooLarge'))
})

test('every change is in the audit log with the one who made it, and what was refused is not', async () => {
  const user = await iam.user('auditor', 'iam:CreateUser')
  await iam.as(user)('CreateUser', { UserName: 'made-by-auditor' })
  await assert.rejects(iam.as(user)('DeleteUser', { UserName: 'made-by-auditor' }), refused('AccessDenied'))
  const [last, before] = await iam.rig.admin((client) => selectAudit(client))
  assert.deepEqual(
    [last!.action, last!.actor, last!.details],
    ['CreateUser', 'arn:aws:iam::000000000001:user/auditor', { UserName: 'made-by-auditor' }],
  )
  assert.equal(before!.action, 'CreateAccessKey')
})

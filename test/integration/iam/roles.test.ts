/** Roles and temporary credentials: who gets them, what they allow, and what ends them. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { HeadBucketCommand, ListObjectsV2Command } from '@aws-sdk/client-s3'
import { getSignedUrl } from '@aws-sdk/s3-request-presigner'
import type { Answered, IamClient, IamCredentials } from '../../support/iam-client.ts'
import { allow, BUCKET, iamRig, statusOf, type IamRig } from './rig.ts'

let iam: IamRig
let nowMs: number | null = null

before(async () => {
  iam = await iamRig({ clock: () => nowMs ?? Date.now() })
})
after(() => iam?.stop())

const refused = (code: string) => ({ name: code })
const trusting = (AWS: string, more: object = {}): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal: { AWS }, Action: 'sts:AssumeRole', ...more }],
  })
const arnOf = (role: string): string => `arn:aws:iam::000000000001:role/${role}`
const credentialsOf = (answer: Answered): Required<IamCredentials> => ({
  accessKeyId: answer.text('AccessKeyId'),
  secretAccessKey: answer.text('SecretAccessKey'),
  sessionToken: answer.text('SessionToken'),
})

async function createRole(name: string, trust: string, ...actions: string[]): Promise<void> {
  await iam.root('CreateRole', { RoleName: name, AssumeRolePolicyDocument: trust })
  if (actions.length > 0)
    await iam.root('PutRolePolicy', { RoleName: name, PolicyName: 'own', PolicyDocument: allow(actions) })
}
const assume = async (client: IamClient, role: string, more: Record<string, string> = {}) =>
  credentialsOf(await client('AssumeRole', { RoleArn: arnOf(role), RoleSessionName: 'work', ...more }))

test('a session has the rights of the role, not those of its user, and ends with the role', async () => {
  const key = await iam.user('worker')
  await createRole('lister', trusting('arn:aws:iam::000000000001:user/worker'), 's3:ListBucket')
  const session = await assume(iam.as(key), 'lister')
  assert.equal(
    (await iam.as(session)('GetCallerIdentity')).text('Arn'),
    'arn:aws:sts::000000000001:assumed-role/lister/work',
  )
  assert.equal(await statusOf(iam.s3(key)), 403)
  assert.equal(await statusOf(iam.s3(session)), 200)
  const url = await getSignedUrl(iam.s3(session), new HeadBucketCommand({ Bucket: BUCKET }))
  assert.equal((await fetch(url, { method: 'HEAD' })).status, 200)
  await iam.root('PutRolePolicy', { RoleName: 'lister', PolicyName: 'own', PolicyDocument: allow('s3:GetObject') })
  assert.equal(await statusOf(iam.s3(session)), 403)
  await iam.root('PutRolePolicy', { RoleName: 'lister', PolicyName: 'own', PolicyDocument: allow('s3:ListBucket') })
  assert.equal(await statusOf(iam.s3(session)), 200)
  await iam.root('DeleteRolePolicy', { RoleName: 'lister', PolicyName: 'own' })
  await iam.root('DeleteRole', { RoleName: 'lister' })
  await assert.rejects(iam.as(session)('GetCallerIdentity'), refused('InvalidClientTokenId'))
})

test('a session ends with the key that it came from', async () => {
  const key = await iam.user('leaver', 's3:ListBucket')
  await createRole('outliving', trusting('arn:aws:iam::000000000001:user/leaver'), 's3:ListBucket')
  const sessions = [await assume(iam.as(key), 'outliving'), credentialsOf(await iam.as(key)('GetSessionToken'))]
  for (const session of sessions) assert.equal(await statusOf(iam.s3(session)), 200)
  await iam.root('UpdateAccessKey', { UserName: 'leaver', AccessKeyId: key.accessKeyId, Status: 'Inactive' })
  for (const session of sessions) assert.equal(await statusOf(iam.s3(session)), 400)
})

test('only whom the trust policy allows gets a role; naming the account leaves it to the policies of the user', async () => {
  const [stranger, trusted] = [iam.as(await iam.user('stranger')), iam.as(await iam.user('trusted', 'sts:AssumeRole'))]
  await createRole('shared', trusting('000000000001'))
  await createRole('others', trusting('arn:aws:iam::000000000001:user/first'))
  await assume(trusted, 'shared')
  await assert.rejects(assume(stranger, 'shared'), refused('AccessDenied'))
  for (const client of [stranger, trusted])
    for (const role of ['others', 'missing']) await assert.rejects(assume(client, role), refused('AccessDenied'))
  await createRole('guarded', trusting('000000000001', { Condition: { StringEquals: { 'sts:ExternalId': 'agreed' } } }))
  await assert.rejects(assume(trusted, 'guarded'), refused('AccessDenied'))
  await assert.rejects(assume(trusted, 'guarded', { ExternalId: 'guessed' }), refused('AccessDenied'))
  await assume(trusted, 'guarded', { ExternalId: 'agreed' })
})

test('another account needs both: the trust of the role, and a policy of its own', async () => {
  const owner = await iam.otherAccount('partner')
  const account = (await iam.as(owner)('GetCallerIdentity')).text('Account')
  await createRole('for-partners', trusting(`arn:aws:iam::${account}:root`), 's3:ListBucket')
  await createRole('for-us', trusting('000000000001'), 's3:ListBucket')
  const session = await assume(iam.as(owner), 'for-partners')
  assert.equal(await statusOf(iam.s3(session)), 200)
  assert.equal((await iam.as(session)('GetCallerIdentity')).text('Account'), '000000000001')
  await assert.rejects(assume(iam.as(owner), 'for-us'), refused('AccessDenied'))
  await iam.as(owner)('CreateUser', { UserName: 'plain' })
  const made = await iam.as(owner)('CreateAccessKey', { UserName: 'plain' })
  await createRole('for-plain', trusting(`arn:aws:iam::${account}:user/plain`))
  // an empty token is no token
  await assert.rejects(assume(iam.as(credentialsOf(made)), 'for-plain'), refused('InvalidClientTokenId'))
  await assert.rejects(
    assume(
      iam.as({ accessKeyId: made.text('AccessKeyId'), secretAccessKey: made.text('SecretAccessKey') }),
      'for-plain',
    ),
    refused('AccessDenied'),
  )
})

test('session policies only take away', async () => {
  await createRole('wide', trusting('000000000001'), 's3:ListBucket')
  const limited = (document: string) => assume(iam.root, 'wide', { Policy: document })
  assert.equal(await statusOf(iam.s3(await limited(allow('s3:GetObject')))), 403)
  assert.equal(await statusOf(iam.s3(await limited(allow('s3:*')))), 200)
  await assert.rejects(iam.as(await limited(allow('*')))('ListUsers'), refused('AccessDenied'))
  const managed = (arn: string) => assume(iam.root, 'wide', { 'PolicyArns.member.1.arn': arn })
  assert.equal(await statusOf(iam.s3(await managed('arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess'))), 200)
  assert.equal(await statusOf(iam.s3(await managed('arn:aws:iam::aws:policy/IAMFullAccess'))), 403)
})

test('a session of the root cannot call IAM, so it makes no lasting keys, nor a longer session', async () => {
  const session = iam.as(credentialsOf(await iam.root('GetSessionToken')))
  await assert.rejects(session('CreateAccessKey', { UserName: 'first' }), refused('AccessDenied'))
  await assert.rejects(session('GetSessionToken'), refused('AccessDenied'))
})

test('a token is good for its own key only, for its time only, and cannot be changed', async () => {
  await createRole('timed', trusting('000000000001'), 's3:ListBucket')
  const [one, two] = [await assume(iam.root, 'timed', { DurationSeconds: '900' }), await assume(iam.root, 'timed')]
  const { sessionToken } = one
  const middle = sessionToken.length >> 1
  const changed = `${sessionToken.slice(0, middle)}${sessionToken[middle] === 'A' ? 'B' : 'A'}${sessionToken.slice(middle + 1)}`
  for (const wrong of [two.sessionToken, changed, 'x', '.', 'A'.repeat(9000)])
    assert.equal(await statusOf(iam.s3({ ...one, sessionToken: wrong })), 400, wrong.slice(0, 20))
  assert.equal(await statusOf(iam.s3({ accessKeyId: one.accessKeyId, secretAccessKey: one.secretAccessKey })), 403)
  assert.equal(await statusOf(iam.s3({ ...one, secretAccessKey: two.secretAccessKey })), 403)
  assert.equal(await statusOf(iam.s3(one)), 200)
  nowMs = Date.now() + 901_000
  const late = iam.harness.client({ credentials: one, systemClockOffset: 901_000 })
  await assert.rejects(late.send(new ListObjectsV2Command({ Bucket: BUCKET })), refused('ExpiredToken'))
  nowMs = null
  for (const DurationSeconds of ['899', '3601', '99999'])
    await assert.rejects(assume(iam.root, 'timed', { DurationSeconds }), refused('ValidationError'))
})

test('the id of a role is no access key', async () => {
  await createRole('keyless', trusting('000000000001'), 's3:ListBucket')
  const accessKeyId = (await iam.root('GetRole', { RoleName: 'keyless' })).text('RoleId')
  await assert.rejects(
    iam.as({ accessKeyId, secretAccessKey: '' })('GetCallerIdentity'),
    refused('InvalidClientTokenId'),
  )
})

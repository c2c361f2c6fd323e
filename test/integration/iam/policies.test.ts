/** Managed policies and groups: what they allow on S3, and their rules. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { allow, iamRig, statusOf, type IamRig } from './rig.ts'

let iam: IamRig

before(async () => {
  iam = await iamRig()
})
after(() => iam?.stop())

const refused = (code: string) => ({ name: code })
const deny = (action: string): string => allow(action).replace('Allow', 'Deny')
const createPolicy = async (name: string, document: string): Promise<string> =>
  (await iam.root('CreatePolicy', { PolicyName: name, PolicyDocument: document })).text('Arn')

test('an attached policy allows what its default version does, for everybody who has it', async () => {
  const users = [await iam.user('one'), await iam.user('two')].map((key) => iam.s3(key))
  const statuses = () => Promise.all(users.map(statusOf))
  const PolicyArn = await createPolicy('listing', allow('s3:ListBucket'))
  assert.equal(PolicyArn, 'arn:aws:iam::000000000001:policy/listing')
  assert.deepEqual(await statuses(), [403, 403])
  for (const UserName of ['one', 'two']) await iam.root('AttachUserPolicy', { UserName, PolicyArn })
  assert.deepEqual(await statuses(), [200, 200])
  await iam.root('CreatePolicyVersion', { PolicyArn, PolicyDocument: deny('s3:*') })
  assert.deepEqual(await statuses(), [200, 200])
  await iam.root('SetDefaultPolicyVersion', { PolicyArn, VersionId: 'v2' })
  assert.deepEqual(await statuses(), [403, 403])
  await assert.rejects(iam.root('DeletePolicyVersion', { PolicyArn, VersionId: 'v2' }), refused('DeleteConflict'))
  await iam.root('CreatePolicyVersion', { PolicyArn, PolicyDocument: allow('s3:*'), SetAsDefault: 'true' })
  assert.deepEqual(await statuses(), [200, 200])
  assert.deepEqual((await iam.root('ListPolicyVersions', { PolicyArn })).all('VersionId'), ['v3', 'v2', 'v1'])
  assert.equal((await iam.root('GetPolicy', { PolicyArn })).text('AttachmentCount'), '2')
  assert.deepEqual((await iam.root('ListEntitiesForPolicy', { PolicyArn })).all('UserName'), ['one', 'two'])
  await assert.rejects(iam.root('DeletePolicy', { PolicyArn }), refused('DeleteConflict'))
  await iam.root('DetachUserPolicy', { UserName: 'one', PolicyArn })
  await assert.rejects(iam.root('DetachUserPolicy', { UserName: 'one', PolicyArn }), refused('NoSuchEntity'))
  assert.deepEqual(await statuses(), [403, 200])
})

test("a policy has at most five versions, and AWS's own are there for everybody", async () => {
  const PolicyArn = await createPolicy('versions', allow('s3:*'))
  for (let i = 2; i <= 5; i++) await iam.root('CreatePolicyVersion', { PolicyArn, PolicyDocument: allow('s3:*') })
  await assert.rejects(
    iam.root('CreatePolicyVersion', { PolicyArn, PolicyDocument: allow('s3:*') }),
    refused('LimitExceeded'),
  )
  const ofAws = 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess'
  await assert.rejects(
    iam.root('CreatePolicyVersion', { PolicyArn: ofAws, PolicyDocument: allow('s3:*') }),
    refused('ValidationError'),
  )
  const s3 = iam.s3(await iam.user('visitor'))
  await iam.root('AttachUserPolicy', { UserName: 'visitor', PolicyArn: ofAws })
  assert.equal(await statusOf(s3), 200)
  assert.deepEqual((await iam.root('ListAttachedUserPolicies', { UserName: 'visitor' })).all('PolicyArn'), [ofAws])
  assert.ok((await iam.root('ListPolicies', { Scope: 'AWS' })).all('Arn').includes(ofAws))
  assert.ok(!(await iam.root('ListPolicies', { Scope: 'Local' })).all('Arn').includes(ofAws))
  assert.deepEqual((await iam.root('ListPolicies', { Scope: 'AWS', OnlyAttached: 'true' })).all('PolicyName'), [
    'AmazonS3ReadOnlyAccess',
  ])
})

test('members of a group have its policies, until they leave', async () => {
  const s3 = iam.s3(await iam.user('member'))
  await iam.root('CreateGroup', { GroupName: 'staff' })
  await iam.root('PutGroupPolicy', { GroupName: 'staff', PolicyName: 'list', PolicyDocument: allow('s3:ListBucket') })
  assert.equal(await statusOf(s3), 403)
  await iam.root('AddUserToGroup', { GroupName: 'staff', UserName: 'member' })
  assert.equal(await statusOf(s3), 200)
  assert.deepEqual((await iam.root('GetGroup', { GroupName: 'staff' })).all('UserName'), ['member'])
  assert.deepEqual((await iam.root('ListGroupsForUser', { UserName: 'member' })).all('GroupName'), ['staff'])
  await iam.root('PutGroupPolicy', { GroupName: 'staff', PolicyName: 'list', PolicyDocument: deny('s3:ListBucket') })
  assert.equal(await statusOf(s3), 403)
  await iam.root('PutGroupPolicy', { GroupName: 'staff', PolicyName: 'list', PolicyDocument: allow('s3:ListBucket') })
  await assert.rejects(iam.root('DeleteGroup', { GroupName: 'staff' }), refused('DeleteConflict'))
  await iam.root('RemoveUserFromGroup', { GroupName: 'staff', UserName: 'member' })
  assert.equal(await statusOf(s3), 403)
  await assert.rejects(
    iam.root('AddUserToGroup', { GroupName: 'staff', UserName: 'first' }),
    refused('ValidationError'),
  )
})

test('policies and groups of another account cannot be seen or used', async () => {
  const PolicyArn = await createPolicy('private', allow('s3:*'))
  await iam.root('CreateGroup', { GroupName: 'private' })
  const other = iam.as(await iam.otherAccount('stranger'))
  for (const action of ['GetPolicy', 'DeletePolicy', 'ListPolicyVersions'])
    await assert.rejects(other(action, { PolicyArn }), refused('NoSuchEntity'), action)
  await assert.rejects(other('AttachUserPolicy', { UserName: 'owner', PolicyArn }), refused('NoSuchEntity'))
  await assert.rejects(other('AddUserToGroup', { GroupName: 'private', UserName: 'owner' }), refused('NoSuchEntity'))
  assert.deepEqual((await other('ListPolicies', { Scope: 'Local' })).all('Arn'), [])
  assert.deepEqual((await other('ListGroups')).all('GroupName'), [])
})

test('a policy of thousands can be changed, and holds at once', async () => {
  const s3 = iam.s3(await iam.user('one-of-many'))
  await iam.root('CreateGroup', { GroupName: 'everybody' })
  // Without triggers: only the change of the policy is of interest.
  await iam.rig.admin((client) =>
    client.query(`
    SET session_replication_role = replica;
    INSERT INTO identities (id, tenant_id, kind, name) SELECT 'AIDAMANY' || n, 1, 'user', 'many-' || n FROM generate_series(1, 4900) AS n;
    INSERT INTO apps (client_id, tenant_id, name, user_id, secret_key_id, secret) SELECT 'MANY' || n, 1, 'many-' || n, 'AIDAMANY' || n, (SELECT key_id FROM encryption_keys), '' FROM generate_series(1, 4900) AS n;
    INSERT INTO group_members (group_id, user_id) SELECT g.id, u.id FROM identities g, identities u WHERE g.name = 'everybody' AND (u.name LIKE 'many-%' OR u.name = 'one-of-many')`),
  )
  for (const [effect, status] of [
    ['Allow', 200],
    ['Deny', 403],
    ['Allow', 200],
  ] as const) {
    await iam.root('PutGroupPolicy', {
      GroupName: 'everybody',
      PolicyName: 'list',
      PolicyDocument: allow('s3:ListBucket').replace('Allow', effect),
    })
    assert.equal(await statusOf(s3), status)
  }
})

test('all policies of a user together are bounded, because each request looks at them', async () => {
  await iam.user('hoarder')
  const long = allow(
    's3:GetObject',
    Array.from({ length: 118 }, (_, i) => `arn:aws:s3:::a-bucket-with-a-long-name-${i}/*`),
  )
  for (const group of ['g1', 'g2']) {
    await iam.root('CreateGroup', { GroupName: group })
    for (let i = 0; i < 6; i++)
      await iam.root('AttachGroupPolicy', { GroupName: group, PolicyArn: await createPolicy(`${group}-${i}`, long) })
  }
  await iam.root('AddUserToGroup', { GroupName: 'g1', UserName: 'hoarder' })
  await assert.rejects(iam.root('AddUserToGroup', { GroupName: 'g2', UserName: 'hoarder' }), refused('LimitExceeded'))
  assert.deepEqual((await iam.root('ListGroupsForUser', { UserName: 'hoarder' })).all('GroupName'), ['g1'])
})

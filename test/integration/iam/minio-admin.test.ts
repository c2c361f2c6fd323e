/** MinIO's admin API: its permissions, tenants, transactions and bad input. test/e2e has the real clients. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { findApp, setAppDisabled } from '../../../src/main/admin/apps.ts'
import { selectAudit } from '../../../src/main/directory/audit-log.ts'
import { decrypt, deriveKey, encrypt, newRecipe, recipeOf } from '../../../src/main/features/minio-admin/encryption.ts'
import { routes } from '../../../src/main/features/minio-admin/index.ts'
import type { IamCredentials } from '../../support/iam-client.ts'
import { type RawAnswer, rawRequest, type SignedRequest, signedRequest } from '../../support/raw-http.ts'
import { startHarness } from '../gateway/harness.ts'
import { allow, BUCKET, iamRig, statusOf } from './rig.ts'

let aheadMs = 0
const iam = await iamRig({ clock: () => Date.now() + aheadMs })
after(() => iam.stop())
const { port } = iam.harness
const root = { accessKeyId: iam.rig.first.accessKey, secretAccessKey: iam.rig.first.secretKey }
const keyOf = (name: string): IamCredentials => ({ accessKeyId: name, secretAccessKey: `secret of ${name}` })

interface Sent extends Partial<SignedRequest> {
  as?: IamCredentials
  plain?: object
  sealed?: object
  port?: number
}

/** @param route such as `PUT add-user?accessKey=ann` */
async function admin(route: string, { as = root, plain, sealed, ...more }: Sent = {}): Promise<RawAnswer> {
  const [method, name, query] = route.split(/[ ?]/) as [string, string, string?]
  const json = Buffer.from(plain || sealed ? JSON.stringify(plain ?? sealed) : '')
  const body = sealed ? encrypt(await deriveKey(as.secretAccessKey, { ...newRecipe(), algorithm: 2 }), json) : json
  const path = `/minio/admin/v3/${name}`
  const request = { method, path, query: Object.fromEntries(new URLSearchParams(query)), body, region: '', ...more }
  return signedRequest(more.port ?? port, as, request)
}

/** `OK`, or the code of the error. */
async function outcome(route: string, sent?: Sent): Promise<string> {
  const { status, text } = await admin(route, sent)
  return status < 300 ? 'OK' : (JSON.parse(text) as { Code: string }).Code
}

async function done(route: string, sent?: Sent): Promise<RawAnswer> {
  const answer = await admin(route, sent)
  assert.ok(answer.status < 300, answer.text)
  return answer
}

const addUser = (name: string, as = root): Promise<string> =>
  outcome(`PUT add-user?accessKey=${encodeURIComponent(name)}`, {
    as,
    sealed: { secretKey: keyOf(name).secretAccessKey },
  })
const attach = (user: string, policies: string[], as = root): Promise<string> =>
  outcome('POST idp/builtin/policy/attach', { as, sealed: { user, policies } })
const addAccount = (name: string, more: object = {}, as = root): Promise<string> =>
  outcome('PUT add-service-account', {
    as,
    sealed: { accessKey: name, secretKey: keyOf(name).secretAccessKey, ...more },
  })
const statusFor = (name: string): Promise<number | undefined> => statusOf(iam.s3(keyOf(name)))

test('each route refuses strangers, and users without permission, before it looks at the body', async () => {
  const as = await iam.user('only-s3', 's3:*')
  for (const route of routes.keys()) {
    const [method, name] = route.split(' ') as [string, string]
    assert.equal((await rawRequest(port, { method, path: `/minio/admin/v3/${name}` })).status, 403, route)
    assert.equal(await outcome(route, { as: { ...root, secretAccessKey: 'wrong' } }), 'SignatureDoesNotMatch', route)
    if (name !== 'datausageinfo') assert.equal(await outcome(route, { as }), 'AccessDenied', route)
  }
})

test('IAM checks each step, and a refused step undoes the earlier ones', async () => {
  const as = await iam.user('delegate', 'iam:Get*', 'iam:List*', 'iam:CreateUser')
  const PolicyDocument = allow('iam:CreateAccessKey', 'arn:aws:iam::*:user/team-*')
  await iam.root('PutUserPolicy', { UserName: 'delegate', PolicyName: 'team', PolicyDocument })
  assert.equal(await addUser('team-ann', as), 'OK')
  assert.equal(await addUser('stranger', as), 'AccessDenied')
  assert.equal(await outcome('GET user-info?accessKey=stranger'), 'XMinioAdminNoSuchUser')
  // A new secret replaces a key, so it needs iam:DeleteAccessKey.
  assert.equal(await addUser('team-ann', as), 'AccessDenied')
  assert.equal(await attach('team-ann', ['readwrite', 'unknown']), 'XMinioAdminNoSuchPolicy')
  assert.equal(await statusFor('team-ann'), 403)
})

test('the audit log has the steps, without the secret', async () => {
  await addUser('audited')
  const [key, user] = await iam.rig.admin((client) => selectAudit(client, { limit: 2 }))
  assert.deepEqual(
    [user?.action, key?.action, key?.details?.['AccessKeyId']],
    ['CreateUser', 'CreateAccessKey', 'audited'],
  )
  assert.doesNotMatch(JSON.stringify([key, iam.harness.lines]), /secret of/)
})

test('nobody gets a key of the root, or of a user that only has the same name', async () => {
  const as = await iam.user('all-of-iam', 'iam:*')
  assert.equal(await addAccount('of-root', { targetUser: 'first' }, as), 'AccessDenied')
  for (const name of ['first', 'all-of-iam', root.accessKeyId]) assert.equal(await addUser(name), 'EntityAlreadyExists')
  assert.equal(
    await outcome(`DELETE delete-service-account?accessKey=${root.accessKeyId}`),
    'XMinioInvalidIAMCredentials',
  )
  assert.equal(await outcome('DELETE remove-user?accessKey=first'), 'XMinioAdminInvalidArgument')
  assert.equal(await outcome('DELETE remove-user?accessKey=first', { as }), 'AccessDenied')
})

test('another tenant sees nothing, takes no key, and is no operator', async () => {
  const as = await iam.otherAccount('outside')
  await addUser('inside')
  await addAccount('inside-key', { targetUser: 'inside' })
  const { body } = await done('GET list-users', { as })
  const listed = decrypt(await deriveKey(as.secretAccessKey, recipeOf(body)), body)
  assert.deepEqual(Object.keys(JSON.parse(listed.toString()) as object), ['owner'])
  assert.equal(await addUser('inside', as), 'EntityAlreadyExists')
  assert.equal(
    await outcome('DELETE delete-service-account?accessKey=inside-key', { as }),
    'XMinioInvalidIAMCredentials',
  )
  for (const route of ['GET info', `PUT set-bucket-quota?bucket=${BUCKET}`])
    assert.equal(await outcome(route, { as }), 'AccessDenied')
  const userId = (await iam.root('GetUser', { UserName: 'inside' })).text('UserId')
  assert.equal(await addUser(userId, as), 'ValidationError')
  // An operator who names the app `first` must not get the key that this tenant has chosen.
  assert.equal(await addUser('first', as), 'OK')
  await assert.rejects(
    iam.rig.admin((client) => findApp(client, { app: 'first' })),
    /several tenants/,
  )
})

test('the same requests at the same time all succeed', async () => {
  const many = (ask: () => Promise<string>): Promise<string[]> => Promise.all([ask(), ask(), ask(), ask()])
  assert.deepEqual(new Set(await many(() => addUser('raced'))), new Set(['OK']))
  const attached = await many(() => attach('raced', ['writeonly']))
  assert.deepEqual(attached.toSorted(), ['OK', ...Array<string>(3).fill('XMinioAdminPolicyChangeAlreadyApplied')])
})

test('a disabled user has no working service account, and enabling it leaves a disabled one off', async () => {
  await addUser('paused')
  await attach('paused', ['readwrite'])
  await addAccount('paused-key', { targetUser: 'paused' })
  const set = async (status: string): Promise<unknown[]> => {
    await done(`PUT set-user-status?accessKey=paused&status=${status}`)
    return [await statusFor('paused'), await statusFor('paused-key')]
  }
  assert.deepEqual(await set('disabled'), [403, 403])
  assert.deepEqual(await set('enabled'), [200, 200])
  await done('POST update-service-account?accessKey=paused-key', { sealed: { newStatus: 'off' } })
  await set('disabled')
  assert.deepEqual(await set('enabled'), [200, 403])
  await iam.rig.admin((client) => setAppDisabled(client, 'paused', true))
  assert.equal(await addUser('paused'), 'AccessDenied')
})

test('a policy and an expiry limit a service account of the root', async (t) => {
  const policy = JSON.parse(allow('s3:GetObject')) as object
  const expiration = new Date(Date.now() + 300_000).toISOString()
  assert.equal(await addAccount('narrow', { policy }), 'OK')
  assert.equal(await addAccount('brief', { expiration }), 'OK')
  assert.deepEqual([await statusFor('narrow'), await statusFor('brief')], [403, 200])
  aheadMs = 400_000
  t.after(() => (aheadMs = 0))
  assert.equal(await statusFor('brief'), 403)
  assert.equal(await addAccount('late', { expiration: '2020-01-01T00:00:00Z' }), 'XMinioAdminInvalidArgument')
})

test("a user's service account may do what both the user and its own policy allow, until it expires", async (t) => {
  const policyOf = (action: string): object => JSON.parse(allow(action)) as object
  const edit = (sealed: object) => done('POST update-service-account?accessKey=child', { sealed })
  await addUser('parent')
  assert.equal(await addAccount('child', { targetUser: 'parent', policy: policyOf('s3:*') }), 'OK')
  assert.equal(await statusFor('child'), 403, 'the user may do nothing')
  await attach('parent', ['readwrite'])
  assert.equal(await statusFor('child'), 200)
  const made = await iam.as(keyOf('child'))('GetSessionToken', {})
  const session = {
    accessKeyId: made.text('AccessKeyId'),
    secretAccessKey: made.text('SecretAccessKey'),
    sessionToken: made.text('SessionToken'),
  }
  const statuses = async () => [await statusFor('child'), await statusOf(iam.s3(session)), await statusFor('parent')]
  await edit({ newPolicy: policyOf('s3:PutObject') })
  assert.deepEqual(await statuses(), [403, 403, 200])
  await edit({ newPolicy: policyOf('s3:*'), newExpiration: new Date(Date.now() + 300_000) })
  assert.deepEqual(await statuses(), [200, 200, 200])
  for (const [newStatus, status] of [
    ['off', 403],
    ['on', 200],
  ] as const) {
    await edit({ newStatus })
    assert.equal(await statusFor('child'), status)
  }
  aheadMs = 400_000
  t.after(() => (aheadMs = 0))
  assert.deepEqual(await statuses(), [403, 400, 200])
  await assert.rejects(iam.as(keyOf('child'))('GetCallerIdentity', {}), /does not exist/)
  await edit({ newExpiration: '1970-01-01T00:00:00Z' })
  assert.deepEqual(await statuses(), [200, 200, 200])
})

test('disabling a service account needs no permission to make keys', async () => {
  const as = await iam.user('revoker', 'iam:Get*', 'iam:UpdateAccessKey')
  await addUser('careless')
  await addAccount('leaked', { targetUser: 'careless', expiration: new Date(Date.now() + 300_000) })
  const edit = (sealed: object) => outcome('POST update-service-account?accessKey=leaked', { as, sealed })
  assert.equal(await edit({ newStatus: 'off' }), 'OK')
  assert.equal(await edit({ newExpiration: '1970-01-01T00:00:00Z' }), 'AccessDenied')
})

test('nodes of earlier versions see a limited key as disabled, and can still disable it', async () => {
  const sql = (text: string) => iam.rig.admin(async (client) => (await client.query(text)).rows)
  await addUser('elder')
  await attach('elder', ['readwrite'])
  await addAccount('limited', { targetUser: 'elder', expiration: new Date(Date.now() + 300_000) })
  for (const disabled of [true, false]) {
    const rows = await sql(`UPDATE apps SET disabled = ${disabled} WHERE client_id = 'limited' RETURNING disabled`)
    assert.deepEqual(rows, [{ disabled: true }])
    await iam.directory.refresh()
    assert.equal(await statusFor('limited'), disabled ? 403 : 200)
  }
})

test('a user has up to 50 keys through service accounts, and IAM adds none to them', async () => {
  await addUser('ann+ci@example.org')
  await attach('ann+ci@example.org', ['readwrite'])
  const add = (name: string): Promise<string> => addAccount(name, { targetUser: 'ann+ci@example.org' })
  for (let i = 1; i < 50; i++) assert.equal(await add(`job@${i}`), 'OK')
  assert.equal(await add('one-too-many'), 'LimitExceeded')
  assert.deepEqual([await statusFor('ann+ci@example.org'), await statusFor('job@49')], [200, 200])
  await done('DELETE delete-service-account?accessKey=job@49')
  assert.equal(await statusFor('job@49'), 403)
  await assert.rejects(iam.root('CreateAccessKey', { UserName: 'ann+ci@example.org' }), /AccessKeysPerUser: 2/)
  await done('DELETE remove-user?accessKey=ann%2Bci@example.org')
  assert.equal(await statusFor('job@1'), 403)
})

test('a policy can be replaced any number of times, also by a file that Windows saved', async () => {
  for (let i = 0; i < 8; i++) {
    const text = `\ufeff${allow('s3:GetObject', `arn:aws:s3:::b${i}/*`)}\r\n`
    await done('PUT add-canned-policy?name=changing', { body: Buffer.from(text, i % 2 === 0 ? 'utf8' : 'utf16le') })
    assert.match((await done('GET info-canned-policy?name=changing')).text, new RegExp(`:::b${i}/`))
  }
  await done('DELETE remove-canned-policy?name=changing')
  assert.equal(await outcome('GET info-canned-policy?name=changing'), 'XMinioAdminNoSuchPolicy')
})

test('a user with a password, a group and policies can be removed', async () => {
  await addUser('leaving')
  await attach('leaving', ['readwrite', 'AmazonS3ReadOnlyAccess'])
  await iam.root('CreateLoginProfile', { UserName: 'leaving', Password: 'a long enough password' })
  await done('PUT update-group-members', { plain: { group: 'left', members: ['leaving'] } })
  await done('DELETE remove-user?accessKey=leaving')
  assert.equal(await statusFor('leaving'), 403)
})

test('a quota keeps the limit for objects, and is in the audit log', async () => {
  const { id } = (await iam.directory.bucket(BUCKET))!
  await iam.directory.configureBucket(id, 'quota', '{"objects":7}')
  await done(`PUT set-bucket-quota?bucket=${BUCKET}`, { plain: { size: 1000 } })
  assert.deepEqual((await iam.directory.bucket(BUCKET))?.configuration.quota, { bytes: 1000, objects: 7 })
  const [entry] = await iam.rig.admin((client) => selectAudit(client, { limit: 1 }))
  assert.equal(entry?.action, 'anvil:SetBucketQuota')
})

test('bad input gets a clear error', async () => {
  const add = 'PUT add-user?accessKey=bad'
  const cases: [string, Sent, string][] = [
    [add, {}, 'XMinioAdminConfigBadJSON'],
    [add, { body: Buffer.alloc(100, 2) }, 'XMinioAdminConfigBadJSON'],
    [add, { body: Buffer.alloc(200_000) }, 'EntityTooLarge'],
    [add, { sealed: {}, payloadHash: 'UNSIGNED-PAYLOAD' }, 'XAmzContentSHA256Mismatch'],
    [add, { sealed: [] }, 'XMinioAdminInvalidArgument'],
    [add, { sealed: { secretKey: 12_345_678 } }, 'XMinioAdminInvalidArgument'],
    [add, { sealed: { secretKey: 'short' } }, 'ValidationError'],
    [add, { sealed: { secretKey: 'from a file\r' } }, 'ValidationError'],
    ['PUT add-user?accessKey=ab', { sealed: { secretKey: '12345678' } }, 'ValidationError'],
    ['PUT add-user', {}, 'XMinioAdminInvalidArgument'],
    ['GET user-info?accessKey=a%00b', {}, 'InvalidURI'],
    ['PUT update-group-members', { plain: { group: 'a\0b' } }, 'ValidationError'],
    ['PUT add-canned-policy?name=bad', { body: Buffer.from('{') }, 'XMinioAdminInvalidArgument'],
    ['PUT add-canned-policy?name=bad', { plain: { Statement: [null] } }, 'MalformedPolicyDocument'],
    ['PUT update-group-members', { plain: { members: [] } }, 'ValidationError'],
    [`PUT set-bucket-quota?bucket=${BUCKET}`, { plain: { quota: -1 } }, 'XMinioAdminInvalidArgument'],
    ['PUT set-group-status?group=unknown&status=enabled', {}, 'XMinioAdminNoSuchGroup'],
    ['PUT set-group-status?group=left&status=disabled', {}, 'NotImplemented'],
    ['POST service?action=restart', {}, 'NotImplemented'],
    ['GET info', { path: '/minio/admin/v4/info' }, 'XMinioAdminVersionMismatch'],
  ]
  for (const [route, sent, code] of cases) assert.equal(await outcome(route, sent), code, route)
})

test('only a port with IAM answers', async (t) => {
  for (const [answers, expected] of [
    ['S3 and STS', 'AccessDenied'],
    ['IAM and STS', 'OK'],
  ] as const) {
    const other = await startHarness({ directory: iam.directory, answers })
    t.after(() => other.stop())
    assert.equal(await outcome('GET groups', { port: other.port }), expected)
  }
})

test('a bucket named minio keeps all its keys', async () => {
  assert.equal(await outcome('GET groups', { region: 'us-east-1' }), 'OK')
  await iam.directory.createBucket({ name: 'minio', tenantId: iam.rig.tenant, region: 'local' })
  await done('PUT groups', { region: 'us-east-1', body: Buffer.from('an object') })
  assert.equal((await done('GET groups', { region: 'us-east-1' })).text, 'an object')
  assert.ok(Array.isArray(JSON.parse((await done('GET groups')).text)))
})

/** Temporary credentials, cookies and links end with the secret or password that they came from. */
// @set safety
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { PutObjectCommand, S3Client } from '@aws-sdk/client-s3'
import { ConsoleClient } from '../../support/console/console-client.ts'
import { credentialsOf, iamClient, type IamCredentials } from '../../support/iam-client.ts'
import { enableDevice } from '../../support/console/mfa-device.ts'
import { mc, withoutMc } from '../../support/minio-clients.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { until } from '../../support/until.ts'

const node = await NodeProcess.started()
after(() => node.dispose())
const root = iamClient(node.endpoint, node.credentials)
const operator = new ConsoleClient(node)
await operator.signIn()
await operator.s3('PUT', '/photos')
await operator.s3('PUT', '/photos/a', { body: 'a' })

const PASSWORD = 'the first password'
const ROLE = { RoleArn: 'arn:aws:iam::000000000001:role/anybody', RoleSessionName: 'work' }
await root('CreateRole', {
  RoleName: 'anybody',
  AssumeRolePolicyDocument: JSON.stringify({
    Statement: { Effect: 'Allow', Principal: '*', Action: 'sts:AssumeRole' },
  }),
})

async function administrator(UserName: string): Promise<IamCredentials> {
  await root('CreateUser', { UserName })
  await root('AttachUserPolicy', { UserName, PolicyArn: 'arn:aws:iam::aws:policy/AdministratorAccess' })
  await root('CreateLoginProfile', { UserName, Password: PASSWORD })
  return credentialsOf(await root('CreateAccessKey', { UserName }))
}

async function signedIn(userName: string): Promise<ConsoleClient> {
  const person = new ConsoleClient(node)
  assert.equal((await person.api('POST', '/session', { account: 'default', userName, password: PASSWORD })).status, 204)
  return person
}

/** Ways in, by name. Each says whether it still works. */
type Ways = Record<string, () => Promise<boolean>>

const signs = (credentials: IamCredentials) => (): Promise<boolean> =>
  iamClient(
    node.endpoint,
    credentials,
  )('GetCallerIdentity').then(
    () => true,
    ({ name }: Error) => {
      assert.match(name, /InvalidClientTokenId|SignatureDoesNotMatch/)
      return false
    },
  )

async function waysOfConsole(person: ConsoleClient): Promise<Ways> {
  const { url } = (await person.api('POST', '/share', { bucket: 'photos', key: 'a', seconds: 600 })).json as {
    url: string
  }
  const { text } = await person.iam({ Action: 'AssumeRole', Version: '2011-06-15', ...ROLE })
  const role = credentialsOf({ text: (name) => new RegExp(`<${name}>([^<]*)`).exec(text)![1]! })
  return {
    cookie: async () => (await person.api('GET', '/session')).status === 200,
    link: async () => (await fetch(url)).ok,
    'role of the cookie': signs(role),
    'role of that role': signs(credentialsOf(await iamClient(node.endpoint, role)('AssumeRole', ROLE))),
  }
}

async function waysOfKey(key: IamCredentials): Promise<Ways> {
  const [client, person] = [iamClient(node.endpoint, key), new ConsoleClient(node)]
  await person.signIn(key)
  return {
    token: signs(credentialsOf(await client('GetSessionToken'))),
    role: signs(credentialsOf(await client('AssumeRole', ROLE))),
    ...(await waysOfConsole(person)),
  }
}

async function working(ways: Ways): Promise<string[]> {
  const found: string[] = []
  for (const [name, works] of Object.entries(ways)) if (await works()) found.push(name)
  return found
}

test('what an old secret has made ends with that secret, also if it was made while the secret rotated', async () => {
  const old = await administrator('rotated')
  const before = await waysOfKey(old)
  const { secretKey } = JSON.parse(await node.admin('app', 'rotate-secret', '--app', 'rotated', '--json')) as {
    secretKey: string
  }
  const fresh = { ...old, secretAccessKey: secretKey }
  await until('the new secret works', signs(fresh))
  const [during, ofFresh] = [await waysOfKey(old), await waysOfKey(fresh)]
  assert.deepEqual(await working(before), Object.keys(before))

  for (const command of ['disable', 'drop-old-secret', 'enable']) await node.admin('app', command, '--app', 'rotated')
  await until('only the new secret works', async () => !(await signs(old)()) && (await signs(fresh)()))
  assert.deepEqual([await working(before), await working(during)], [[], []])
  assert.deepEqual(await working(ofFresh), Object.keys(ofFresh))
})

test('what a password has made ends with that password', async () => {
  await administrator('renewed')
  const ways = await waysOfConsole(await signedIn('renewed'))
  assert.deepEqual(await working(ways), Object.keys(ways))
  await root('UpdateLoginProfile', { UserName: 'renewed', Password: 'the second password' })
  assert.deepEqual(await working(ways), [])
})

test('an app that an operator has disabled has no password, and only an operator enables it', async () => {
  const key = await administrator('suspended')
  const ways = await waysOfConsole(await signedIn('suspended'))
  await node.admin('app', 'disable', '--app', 'suspended')
  await until('the key is refused', async () => !(await signs(key)()))
  assert.deepEqual(await working(ways), [])
  await assert.rejects(signedIn('suspended'), { actual: 403 })
  const update = (Status: string): Promise<unknown> =>
    root('UpdateAccessKey', { UserName: 'suspended', AccessKeyId: key.accessKeyId, Status })
  await update('Inactive')
  await assert.rejects(update('Active'), { name: 'AccessDenied' })

  await node.admin('app', 'enable', '--app', 'suspended')
  await until('the key works', signs(key))
  // A key that the tenant itself makes inactive does not stop the password.
  await update('Inactive')
  assert.equal((await (await signedIn('suspended')).api('GET', '/session')).status, 200)
  await update('Active')
})

test('the key of a disabled user is not said to be enabled', { skip: withoutMc }, async () => {
  const key = await administrator('barred')
  assert.equal(await mc(node, 'admin', 'user', 'disable', 'anvil', 'barred').exit, 0)
  const { code, stderr } = await node.anvil('admin', 'app', 'enable', '--app', 'barred')
  assert.equal(code, 1)
  assert.match(await node.admin('app', 'list'), / barred .* user-disabled$/m)
  const advice = /`mc (.*?)`/.exec(stderr)![1]!.replace('ALIAS', 'anvil')
  assert.equal(await mc(node, ...advice.split(' ')).exit, 0)
  await until('the key works', signs(key))
})

test('deleting a key that an operator has disabled does not bring the password back', async () => {
  const key = await administrator('leaked')
  const ways = await waysOfConsole(await signedIn('leaked'))
  await node.admin('app', 'disable', '--app', 'leaked')
  await root('DeleteAccessKey', { UserName: 'leaked', AccessKeyId: key.accessKeyId })
  assert.deepEqual(await working(ways), [])
  await assert.rejects(signedIn('leaked'), { actual: 403 })

  await root('CreateLoginProfile', { UserName: 'leaked', Password: PASSWORD })
  const { accessKeyId } = credentialsOf(await root('CreateAccessKey', { UserName: 'leaked' }))
  await root('DeleteAccessKey', { UserName: 'leaked', AccessKeyId: accessKeyId })
  await signedIn('leaked')
  assert.deepEqual(await working(ways), [])
})

test('disabling a key names the other keys of its user, which somebody may have made with it', async () => {
  const key = await administrator('copied')
  const second = credentialsOf(await iamClient(node.endpoint, key)('CreateAccessKey'))
  assert.match(await node.admin('app', 'disable', '--app', key.accessKeyId), new RegExp(second.accessKeyId))
  const activate = iamClient(node.endpoint, second)('UpdateAccessKey', {
    AccessKeyId: key.accessKeyId,
    Status: 'Active',
  })
  await assert.rejects(activate, { name: 'AccessDenied' })
})

test('a new password does not make a session longer', async () => {
  await administrator('staying')
  const person = await signedIn('staying')
  const before = await person.get<{ endsMs: number }>('/session')
  await person.api('PUT', '/session/password', { oldPassword: PASSWORD, newPassword: 'the second password' })
  assert.equal((await person.get<{ endsMs: number }>('/session')).endsMs, before.endsMs)
})

test('a password that is changed at sign-in is in the audit log', async () => {
  await administrator('newcomer')
  await root('UpdateLoginProfile', { UserName: 'newcomer', PasswordResetRequired: 'true' })
  const who = { account: 'default', userName: 'newcomer', password: PASSWORD, newPassword: 'the second password' }
  assert.equal((await new ConsoleClient(node).api('POST', '/session', who)).status, 204)
  const [entry] = await operator.get<object[]>('/audit')
  assert.partialDeepStrictEqual(entry, {
    action: 'ChangePassword',
    actor: 'arn:aws:iam::000000000001:user/newcomer',
    address: '127.0.0.1',
    tenantId: 1,
  })
  assert.doesNotMatch(JSON.stringify(entry), /first password|second password/)
})

test('aws:userid is the id that GetCallerIdentity returns, for every kind of credential', async () => {
  await root('CreateUser', { UserName: 'homely' })
  await root('CreateLoginProfile', { UserName: 'homely', Password: PASSWORD })
  const key = credentialsOf(await root('CreateAccessKey', { UserName: 'homely' }))
  const [client, withKey] = [iamClient(node.endpoint, key), new ConsoleClient(node)]
  await withKey.signIn(key)
  const policy = {
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:PutObject',
    Resource: 'arn:aws:s3:::photos/home/${aws:userid}/*',
  }
  await operator.s3('PUT', '/photos?policy', { body: JSON.stringify({ Version: '2012-10-17', Statement: policy }) })
  const paths = (id: string): string[] => [id, '', key.accessKeyId].map((home) => `home/${home}/x`)

  const id = (await client('GetCallerIdentity')).text('UserId')
  assert.match(id, /^AIDA/)
  for (const person of [withKey, await signedIn('homely')]) {
    const answers = await Promise.all(paths(id).map((path) => person.s3('PUT', `/photos/${path}`)))
    assert.deepEqual(
      answers.map(({ status }) => status),
      [200, 403, 403],
    )
  }
  const sessions = [await client('GetSessionToken'), await client('AssumeRole', ROLE)].map(credentialsOf)
  for (const credentials of [key, ...sessions]) {
    const s3 = new S3Client({ endpoint: node.endpoint, region: 'us-east-1', forcePathStyle: true, credentials })
    const own = (await iamClient(node.endpoint, credentials)('GetCallerIdentity')).text('UserId')
    const answers = await Promise.allSettled(
      paths(own).map((Key) => s3.send(new PutObjectCommand({ Bucket: 'photos', Key }))),
    )
    s3.destroy()
    assert.deepEqual(
      answers.map(({ status }) => status),
      ['fulfilled', 'rejected', 'rejected'],
    )
  }
})

test('cookies of earlier sign-ins give no further guesses of a code, and none after a new password', async () => {
  await administrator('guessed')
  const earlier: ConsoleClient[] = []
  for (let i = 0; i < 3; i++) earlier.push(await signedIn('guessed'))
  await enableDevice(root, 'guessed')
  /** How many wrong codes the node looks at before it makes the client wait. */
  const guesses = async (person: ConsoleClient, password: string): Promise<number> => {
    const who = { account: 'default', userName: 'guessed', password, code: 'wrong' }
    const answers = []
    for (let i = 0; i < 11; i++) answers.push(await person.api('POST', '/session', who))
    return answers.filter(({ text }) => text.includes('CodeWrong')).length
  }
  assert.deepEqual([await guesses(earlier[0]!, PASSWORD), await guesses(earlier[1]!, PASSWORD)], [10, 0])
  await root('UpdateLoginProfile', { UserName: 'guessed', Password: 'the second password' })
  // The third browser is a stranger now, and uses up what all strangers have.
  assert.equal(await guesses(earlier[2]!, 'the second password'), 10)
  assert.equal(await guesses(new ConsoleClient(node), 'the second password'), 0)
})

/** One account cannot use up what IAM and STS have for all. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { setRateLimit } from '../../../src/main/admin/apps.ts'
import { MAX_IAM_PAGE_CHARS, MAX_IAM_PARAMETERS } from '../../../src/shared/limits.ts'
import { credentialsOf } from '../../support/iam-client.ts'
import { until } from '../../support/until.ts'
import { iamRig } from './rig.ts'

const iam = await iamRig()
after(() => iam.stop())
const { root } = iam

const outcomes = async (count: number, call: () => Promise<unknown>): Promise<string[]> => [
  ...new Set(
    await Promise.all(
      Array.from({ length: count }, () =>
        call().then(
          () => 'done',
          ({ name }: Error) => name,
        ),
      ),
    ),
  ),
]

test('calls of IAM and STS count for the rate limit of their key', async () => {
  const key = await iam.user('hasty', 'iam:*')
  const session = credentialsOf(await iam.as(key)('GetSessionToken'))
  await iam.directory.administer((client) => setRateLimit(client, key.accessKeyId, { requests: 1 }))
  assert.ok((await outcomes(30, () => iam.as(key)('GetUser'))).includes('Throttling'))
  assert.ok((await outcomes(30, () => iam.as(session)('GetCallerIdentity'))).includes('Throttling'))
})

test('no password is hashed, and no policy compiled, for a caller without permission', async () => {
  const stranger = iam.as(await iam.user('stranger'))
  // Each of these values would be refused if it were looked at.
  const parameters = {
    UserName: 'stranger',
    Password: 'short',
    RoleName: 'r',
    AssumeRolePolicyDocument: '{',
    PolicyDocument: '{',
  }
  for (const action of ['CreateLoginProfile', 'UpdateLoginProfile', 'CreateRole', 'UpdateAssumeRolePolicy']) {
    await assert.rejects(stranger(action, parameters), { name: 'AccessDenied' }, action)
  }
})

test('changes of one account that have to wait take only one connection', async () => {
  const other = iam.as(await iam.otherAccount('other'))
  await iam.rig.admin(async (client) => {
    await client.query('BEGIN; SELECT FROM tenants WHERE id = 1 FOR NO KEY UPDATE')
    const waiting = outcomes(5, () => root('TagUser', { UserName: 'first' }))
    const blocked = async (): Promise<number> =>
      (await client.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount!
    await until('the changes wait', async () => iam.harness.gateway.active === 5 && (await blocked()) > 0)
    await other('CreateUser', { UserName: 'unhindered' })
    assert.equal(await blocked(), 1)
    await client.query('COMMIT')
    await waiting
  })
})

test('a page of long items ends early, and the next pages have the rest', async () => {
  const statement = { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: '*' }
  const AssumeRolePolicyDocument = JSON.stringify({ Statement: statement }) + ' '.repeat(100_000)
  const names = Array.from({ length: 25 }, (_, i) => `long-${10 + i}`)
  for (const RoleName of names) await root('CreateRole', { RoleName, AssumeRolePolicyDocument })
  const listed: string[] = []
  for (let Marker: string | null = null; Marker !== '';) {
    const page = await root('ListRoles', Marker === null ? {} : { Marker })
    assert.ok(page.xml.length < 2 * MAX_IAM_PAGE_CHARS)
    listed.push(...page.all('RoleName'))
    Marker = page.text('Marker')
  }
  assert.deepEqual(listed, names)
})

test('the inputs of a simulation have limits', async () => {
  const many = (count: number, name: (i: number) => string): Record<string, string> =>
    Object.fromEntries(Array.from({ length: count }, (_, i) => [name(i + 1), 'x']))
  const key = { 'ContextEntries.member.1.ContextKeyName': 'aws:UserAgent' }
  for (const more of [
    { 'ActionNames.member.1': 'a'.repeat(129) },
    { 'ResourceArns.member.1': 'a'.repeat(2049) },
    { ...key, 'ContextEntries.member.1.ContextKeyValues.member.1': 'a'.repeat(2049) },
    { ...key, ...many(51, (i) => `ContextEntries.member.1.ContextKeyValues.member.${i}`) },
    many(101, (i) => `ContextEntries.member.${i}.ContextKeyName`),
    many(MAX_IAM_PARAMETERS, String),
  ]) {
    await assert.rejects(root('SimulateCustomPolicy', { 'ActionNames.member.1': 's3:GetObject', ...more }), {
      name: 'ValidationError',
    })
  }
})

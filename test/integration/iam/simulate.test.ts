/** Simulations and tags. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { allow, iamRig, type IamRig } from './rig.ts'

let iam: IamRig

before(async () => {
  iam = await iamRig()
})
after(() => iam?.stop())

const members = (name: string, values: readonly string[], field = ''): Record<string, string> =>
  Object.fromEntries(values.map((value, i) => [`${name}.member.${i + 1}${field}`, value]))

test('a simulation answers as a request would be, for users, groups and what was granted', async () => {
  await iam.user('asked', 's3:GetObject')
  const PolicySourceArn = 'arn:aws:iam::000000000001:user/asked'
  const decisions = async (more: Record<string, string> = {}) =>
    (
      await iam.root('SimulatePrincipalPolicy', {
        PolicySourceArn,
        ...members('ActionNames', ['s3:GetObject', 's3:PutObject']),
        ...members('ResourceArns', ['arn:aws:s3:::b/k']),
        ...more,
      })
    ).all('EvalDecision')
  assert.deepEqual(await decisions(), ['allowed', 'implicitDeny'])
  assert.deepEqual(await decisions(members('PolicyInputList', [allow('s3:*').replace('Allow', 'Deny')])), [
    'explicitDeny',
    'explicitDeny',
  ])
  const conditional = allow('s3:PutObject', '*', { Condition: { IpAddress: { 'aws:SourceIp': '10.0.0.0/8' } } })
  const put = await iam.root('SimulateCustomPolicy', {
    ...members('PolicyInputList', [conditional]),
    ...members('ActionNames', ['s3:PutObject']),
  })
  assert.deepEqual([put.text('EvalDecision'), put.text('member')], ['implicitDeny', 'aws:sourceip'])
  assert.deepEqual(
    await decisions({
      ...members('PolicyInputList', [conditional]),
      ...members('ContextEntries', ['aws:SourceIp'], '.ContextKeyName'),
      'ContextEntries.member.1.ContextKeyValues.member.1': '10.1.2.3',
    }),
    ['allowed', 'allowed'],
  )
  await assert.rejects(
    iam.root('SimulatePrincipalPolicy', {
      PolicySourceArn,
      ...members('ActionNames', Array<string>(101).fill('s3:GetObject')),
    }),
    { name: 'ValidationError' },
  )
  await assert.rejects(
    iam.root('SimulatePrincipalPolicy', {
      PolicySourceArn: `${PolicySourceArn}x`,
      ...members('ActionNames', ['s3:GetObject']),
    }),
    { name: 'NoSuchEntity' },
  )
  await assert.rejects(
    iam.root('SimulateCustomPolicy', {
      ...members('PolicyInputList', ['{']),
      ...members('ActionNames', ['s3:GetObject']),
    }),
    { name: 'MalformedPolicyDocument' },
  )
})

test('tags are added, replaced and removed', async () => {
  const tag = (key: string, value: string) => ({ 'Tags.member.1.Key': key, 'Tags.member.1.Value': value })
  await iam.root('CreateUser', { UserName: 'tagged', ...tag('team', 'a') })
  await iam.root('TagUser', { UserName: 'tagged', ...tag('cost', '7') })
  await iam.root('TagUser', { UserName: 'tagged', ...tag('team', 'b') })
  assert.deepEqual((await iam.root('ListUserTags', { UserName: 'tagged' })).all('Value').sort(), ['7', 'b'])
  await iam.root('UntagUser', { UserName: 'tagged', 'TagKeys.member.1': 'team' })
  assert.deepEqual((await iam.root('ListUserTags', { UserName: 'tagged' })).all('Key'), ['cost'])
  await assert.rejects(iam.root('TagUser', { UserName: 'tagged', ...tag('', 'x') }), { name: 'ValidationError' })
})

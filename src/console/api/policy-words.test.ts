import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseBucketPolicy } from '../../main/access/bucket-policy.ts'
import { inWords, type Level, LEVELS, parsed, withGrant } from './policy-words.ts'

const arn = 'arn:aws:iam::000000000001:user/anna'
const request = (action: string, resource: string, values: Record<string, string> = {}) => ({
  principal: { arn, account: '000000000001' } as never,
  action,
  resource: `arn:aws:s3:::photos${resource}`,
  values: (name: string) => (values[name] === undefined ? undefined : [values[name]]),
})

test('every grant is a policy that the node accepts, and means what its words say', () => {
  for (const level of Object.keys(LEVELS) as Level[]) {
    for (const folder of ['', '2024/']) {
      const document = withGrant('', 'photos', { who: arn, level, folder })
      const policy = parseBucketPolicy(document, 'photos')
      assert.equal(policy.evaluate(request('s3:GetObject', '/2024/a.jpg')), 'allow', document)
      assert.equal(
        policy.evaluate(request('s3:GetObject', '/other')),
        folder === '' || level === 'all' ? 'allow' : 'none',
      )
      assert.equal(policy.evaluate(request('s3:PutObject', '/2024/a.jpg')), level === 'read' ? 'none' : 'allow')
      assert.equal(policy.evaluate(request('s3:ListBucket', '', { 's3:prefix': '2024/' })), 'allow')
    }
  }
})

test('grants are added to what is there', () => {
  const first = withGrant('', 'photos', { who: '*', level: 'read', folder: '' })
  const both = parsed(withGrant(first, 'photos', { who: arn, level: 'write', folder: '' }))
  assert.deepEqual(
    both.Statement.map((one) => inWords(one)).map(({ who, may, where }) => [who, may, where]),
    [
      ['Everybody', 'Read', 'photos'],
      ['anna', 'Read and write', 'photos'],
    ],
  )
})

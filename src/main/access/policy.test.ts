/** Cases from AWS's documentation, and the compiled form beside one that reads the document anew for each request. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { isAllowed } from './decide.ts'
import { parsePolicy, PolicyError, type AccessRequest, type PolicyKind } from './policy.ts'
import type { Principal } from './principal.ts'

type Json = Record<string, unknown>

const OWNER = '111122223333'
const OTHER = '444455556666'
const jane: Principal = { account: OWNER, arn: `arn:aws:iam::${OWNER}:user/jane` }
const guest: Principal = { account: OTHER, arn: `arn:aws:iam::${OTHER}:user/guest` }

const policy = (statements: Json | Json[], kind: PolicyKind = 'identity', version = '2012-10-17') =>
  parsePolicy(JSON.stringify({ Version: version, Statement: statements }), kind)

function request(
  action: string,
  resource: string,
  values: Record<string, string | string[]> = {},
  principal: Principal | null = jane,
): AccessRequest {
  const lower = new Map(Object.entries(values).map(([key, value]) => [key.toLowerCase(), [value].flat()]))
  return { principal, action: `s3:${action}`, resource: `arn:aws:s3:::${resource}`, values: (key) => lower.get(key) }
}

const read = { Effect: 'Allow', Action: 's3:GetObject', Resource: 'arn:aws:s3:::docs/*' }

test('actions and resources: wildcards, letter case, NotAction, NotResource', () => {
  const verdict = (statement: Json, action: string, resource: string) =>
    policy({ ...read, ...statement }).evaluate(request(action, resource))
  assert.equal(verdict({}, 'GetObject', 'docs/a/b'), 'allow')
  assert.equal(verdict({}, 'GetObject', 'docs'), 'none')
  assert.equal(verdict({ Action: 's3:get*' }, 'GetObjectTagging', 'docs/a'), 'allow')
  assert.equal(verdict({ Action: ['s3:PutObject', 's3:*Acl'] }, 'GetObjectAcl', 'docs/a'), 'allow')
  assert.equal(verdict({ Action: undefined, NotAction: 's3:Delete*' }, 'DeleteObject', 'docs/a'), 'none')
  assert.equal(verdict({ Action: undefined, NotAction: 's3:Delete*' }, 'PutObject', 'docs/a'), 'allow')
  assert.equal(verdict({ Resource: 'arn:aws:s3:::docs/20??/*.txt' }, 'GetObject', 'docs/2026/a/b.txt'), 'allow')
  assert.equal(verdict({ Resource: 'arn:aws:s3:::docs/20??/*.txt' }, 'GetObject', 'docs/202/b.txt'), 'none')
  assert.equal(
    verdict({ Resource: undefined, NotResource: 'arn:aws:s3:::docs/private/*' }, 'GetObject', 'docs/private/a'),
    'none',
  )
  assert.equal(
    verdict({ Resource: undefined, NotResource: 'arn:aws:s3:::docs/private/*' }, 'GetObject', 'docs/a'),
    'allow',
  )
})

test('variables: a home folder for each user, a fallback, and the three characters themselves', () => {
  const home = policy({ ...read, Resource: 'arn:aws:s3:::docs/home/${aws:username}/*' })
  assert.equal(home.evaluate(request('GetObject', 'docs/home/jane/a', { 'aws:username': 'jane' })), 'allow')
  assert.equal(home.evaluate(request('GetObject', 'docs/home/john/a', { 'aws:username': 'jane' })), 'none')
  assert.equal(
    home.evaluate(request('GetObject', 'docs/home/john/a', { 'aws:username': '*' })),
    'none',
    'a value is no pattern',
  )
  assert.equal(home.evaluate(request('GetObject', 'docs/home//a')), 'none')
  const fallback = policy({ ...read, Resource: "arn:aws:s3:::docs/${aws:username, 'everyone'}/*" })
  assert.equal(fallback.evaluate(request('GetObject', 'docs/everyone/a')), 'allow')
  const characters = policy({ ...read, Resource: 'arn:aws:s3:::docs/${*}${?}${$}' })
  assert.equal(characters.evaluate(request('GetObject', 'docs/*?$')), 'allow')
  assert.equal(characters.evaluate(request('GetObject', 'docs/abc')), 'none')
  const old = policy({ ...read, Resource: 'arn:aws:s3:::docs/${aws:username}' }, 'identity', '2008-10-17')
  assert.equal(
    old.evaluate(request('GetObject', 'docs/${aws:username}', { 'aws:username': 'jane' })),
    'allow',
    'the old version has no variables',
  )
})

/** [operator, value of the policy, value of the request, whether it holds] */
const operatorCases: [string, unknown, string | string[] | undefined, boolean][] = [
  ['StringEquals', 'a', 'a', true],
  ['StringEquals', 'a', 'A', false],
  ['StringEquals', ['b', 'a'], 'a', true],
  ['StringEquals', 'a*', 'ab', false],
  ['StringEquals', 'a', undefined, false],
  ['StringEqualsIfExists', 'a', undefined, true],
  ['StringNotEquals', 'a', undefined, true],
  ['StringNotEquals', ['a', 'b'], 'b', false],
  ['StringNotEquals', ['a', 'b'], 'c', true],
  ['StringEqualsIgnoreCase', 'AbC', 'aBc', true],
  ['StringNotEqualsIgnoreCase', 'AbC', 'aBc', false],
  ['StringLike', 'lo?s/*', 'logs/1', true],
  ['StringNotLike', 'logs/*', 'logs/1', false],
  ['NumericLessThanEquals', '10', '10', true],
  ['NumericLessThan', 10, '10', false],
  ['NumericGreaterThan', '9.5', '10', true],
  ['NumericEquals', '10', 'ten', false],
  // As earlier versions have stored it.
  ['DateEquals', '2026-02-30T00:00:00Z', '2026-03-02T00:00:00Z', true],
  ['DateEquals', '2026-03-02T00:00:00Z', '2026-02-30T00:00:00Z', false],
  ['NumericNotEquals', '10', '11', true],
  ['DateGreaterThan', '2026-01-01T00:00:00Z', '2026-06-01T00:00:00Z', true],
  ['DateLessThan', '2026-01-01T00:00:00Z', '1767225601', false],
  ['Bool', 'true', 'true', true],
  ['Bool', false, 'true', false],
  ['Bool', 'true', undefined, false],
  ['BoolIfExists', 'true', undefined, true],
  ['IpAddress', '203.0.113.0/24', '203.0.113.9', true],
  ['IpAddress', '203.0.113.0/24', '203.0.114.9', false],
  ['NotIpAddress', '203.0.113.0/24', '203.0.113.9', false],
  ['IpAddress', '2001:db8::/32', '2001:db8::1', true],
  ['IpAddress', ['10.0.0.1', '2001:db8::/32'], '10.0.0.1', true],
  ['IpAddress', '10.0.0.1', '10.0.0.2', false],
  ['ArnLike', 'arn:aws:iam::*:user/j*', 'arn:aws:iam::111122223333:user/jane', true],
  ['ArnEquals', 'arn:aws:*:user/jane', 'arn:aws:iam::111122223333:user/jane', false],
  ['ArnNotLike', 'arn:aws:iam::*:user/j*', 'arn:aws:iam::111122223333:user/jane', false],
  ['Null', 'true', undefined, true],
  ['Null', 'true', 'x', false],
  ['Null', 'false', 'x', true],
  ['BinaryEquals', 'QmluYXJ5', 'QmluYXJ5', true],
  ['ForAnyValue:StringEquals', ['a', 'b'], ['x', 'b'], true],
  ['ForAnyValue:StringEquals', ['a', 'b'], ['x', 'y'], false],
  ['ForAnyValue:StringEquals', 'a', undefined, false],
  ['ForAllValues:StringEquals', ['a', 'b'], ['a', 'b', 'a'], true],
  ['ForAllValues:StringEquals', ['a', 'b'], ['a', 'c'], false],
  ['ForAllValues:StringEquals', 'a', undefined, true],
  ['Null', 'true', [], true],
  ['Null', 'true', '', true],
  ['Null', 'false', '', false],
  ['ForAllValues:StringEquals', 'a', '', true],
  ['StringEquals', '', '', true],
  ['StringEquals', '', undefined, false],
  ['StringEqualsIfExists', 'a', '', false],
  ['StringLike', '*', '', true],
  ['IpAddress', '::/0', '203.0.113.9', false],
  ['IpAddress', '0.0.0.0/0', '2001:db8::1', false],
  ['IpAddress', '0.0.0.0/0', '::ffff:203.0.113.9', true],
  ['DateEquals', '2026-01-01T00:00:00', '2026-01-01T00:00:00Z', true],
  ['StringLike', '*b?d*', 'abbcde', true],
  ['StringLike', '*b?d*', 'abbce', false],
  ['ForAnyValue:StringNotEquals', ['a', 'b'], ['a', 'c'], true],
  ['ForAllValues:StringNotEquals', ['a'], ['a', 'c'], false],
]

test('condition operators', () => {
  for (const [operator, wanted, actual, holds] of operatorCases) {
    const statement = { ...read, Condition: { [operator]: { 's3:prefix': wanted } } }
    const verdict = policy(statement).evaluate(
      request('GetObject', 'docs/a', actual === undefined ? {} : { 's3:prefix': actual }),
    )
    assert.equal(verdict, holds ? 'allow' : 'none', JSON.stringify([operator, wanted, actual]))
  }
})

test('every operator, with the key present, empty and absent', () => {
  /** [operator, its negation, value of the policy, a value that matches, one that does not] */
  const families = [
    ['StringEquals', 'StringNotEquals', 'a', 'a', 'b'],
    ['StringEqualsIgnoreCase', 'StringNotEqualsIgnoreCase', 'a', 'A', 'b'],
    ['StringLike', 'StringNotLike', 'a*', 'ab', 'b'],
    ['IpAddress', 'NotIpAddress', '10.0.0.0/8', '10.1.1.1', '11.1.1.1'],
    ['ArnEquals', 'ArnNotEquals', 'arn:aws:s3:::a*', 'arn:aws:s3:::ab', 'b'],
    ['ArnLike', 'ArnNotLike', 'arn:aws:s3:::a*', 'arn:aws:s3:::ab', 'b'],
    ['Bool', null, 'true', 'true', 'false'],
    ['BinaryEquals', null, 'YQ==', 'YQ==', 'Yg=='],
    ...['Numeric', 'Date'].flatMap((kind) => [
      [`${kind}Equals`, `${kind}NotEquals`, '5', '5', '6'],
      [`${kind}LessThan`, null, '5', '4', '5'],
      [`${kind}LessThanEquals`, null, '5', '5', '6'],
      [`${kind}GreaterThan`, null, '5', '6', '5'],
      [`${kind}GreaterThanEquals`, null, '5', '5', '4'],
    ]),
  ] as [string, string | null, string, string, string][]
  // For a value that matches, one that does not, an empty one, and none.
  const forms = {
    '%': ['1000', '0111'],
    '%IfExists': ['1001', '0111'],
    'ForAnyValue:%': ['1000', '0110'],
    'ForAllValues:%': ['1011', '0111'],
  }
  for (const [positive, negative, wanted, ...given] of families) {
    for (const [form, expected] of Object.entries(forms)) {
      for (const [i, name] of (negative === null ? [positive] : [positive, negative]).entries()) {
        const compiled = policy({ ...read, Condition: { [form.replace('%', name)]: { 's3:prefix': wanted } } })
        const holds = [...given, '', undefined].map((value) =>
          compiled.evaluate(request('GetObject', 'docs/a', value === undefined ? {} : { 's3:prefix': value })),
        )
        assert.equal(holds.map((verdict) => Number(verdict === 'allow')).join(''), expected[i], form.replace('%', name))
      }
    }
  }
})

test('an ARN in a condition may have a variable in any part', () => {
  const own = policy({
    ...read,
    Condition: { ArnLike: { 'aws:PrincipalArn': 'arn:aws:iam::${aws:ResourceAccount}:user/*' } },
  })
  const verdict = (account: string) =>
    own.evaluate(request('GetObject', 'docs/a', { 'aws:PrincipalArn': jane.arn, 'aws:ResourceAccount': account }))
  assert.deepEqual([verdict(OWNER), verdict(OTHER)], ['allow', 'none'])
})

test('a decision that needs too many steps denies, and the next one has its own steps', () => {
  for (const wanted of [
    `*${'a?'.repeat(3000)}b*`,
    '${aws:UserAgent}'.repeat(1000),
    Array.from({ length: 2000 }, (_, i) => `*${i}*`),
  ]) {
    const costly = policy([read, { ...read, Effect: 'Deny', Condition: { StringLike: { 'aws:UserAgent': wanted } } }])
    const verdict = (agent: string) => costly.evaluate(request('GetObject', 'docs/a', { 'aws:UserAgent': agent }))
    assert.deepEqual([verdict('a'.repeat(30_000)), verdict('a'.repeat(200))], ['deny', 'allow'])
  }
})

test('all conditions of a statement must hold', () => {
  const both = policy({
    ...read,
    Condition: { StringEquals: { 's3:prefix': 'a', 'aws:username': 'jane' }, Bool: { 'aws:SecureTransport': 'true' } },
  })
  const values = { 's3:prefix': 'a', 'aws:username': 'jane', 'aws:SecureTransport': 'true' }
  assert.equal(both.evaluate(request('GetObject', 'docs/a', values)), 'allow')
  for (const key of Object.keys(values))
    assert.equal(both.evaluate(request('GetObject', 'docs/a', { ...values, [key]: 'other' })), 'none', key)
})

test('who allows what: an explicit deny, the own account, another one, anonymous, temporary credentials', () => {
  const allowing = policy(read)
  const denying = policy([read, { ...read, Effect: 'Deny' }])
  const nothing = policy({ ...read, Action: 's3:PutObject' })
  const bucket = (Principal: unknown, more: Json = {}) => [policy({ ...read, Principal, ...more }, 'bucket')]
  const may = (principal: Principal | null, policies: Parameters<typeof isAllowed>[2]): boolean =>
    isAllowed(request('GetObject', 'docs/a', {}, principal), OWNER, policies)

  assert.equal(may(jane, { identity: nothing, resource: [] }), false)
  assert.equal(may(jane, { identity: allowing, resource: [] }), true)
  assert.equal(may(jane, { identity: denying, resource: bucket('*') }), false)
  assert.equal(may(jane, { identity: allowing, resource: bucket('*', { Effect: 'Deny' }) }), false)
  assert.equal(may(jane, { identity: nothing, resource: bucket({ AWS: jane.arn }) }), true)
  assert.equal(
    may(jane, { identity: nothing, resource: bucket({ AWS: OWNER }) }),
    false,
    'an account passes on what it may do by policies of its own',
  )

  assert.equal(may(guest, { identity: allowing, resource: [] }), false)
  assert.equal(may(guest, { identity: nothing, resource: bucket({ AWS: guest.arn }) }), false)
  for (const Principal of [guest.arn, OTHER, `arn:aws:iam::${OTHER}:root`, '*'])
    assert.equal(may(guest, { identity: allowing, resource: bucket({ AWS: Principal }) }), true, Principal)
  assert.equal(may(guest, { identity: allowing, resource: bucket({ AWS: jane.arn }) }), false)

  assert.equal(may(null, { identity: null, resource: [] }), false)
  assert.equal(may(null, { identity: null, resource: bucket('*') }), true)
  assert.equal(may(null, { identity: null, resource: bucket({ AWS: '*' }) }), true)
  assert.equal(may(null, { identity: null, resource: bucket({ AWS: OTHER }) }), false)

  assert.equal(may(jane, { identity: allowing, session: nothing, resource: bucket('*') }), false)
  assert.equal(may(jane, { identity: allowing, session: allowing, resource: [] }), true)

  const others = bucket(undefined, { Effect: 'Deny', NotPrincipal: { AWS: jane.arn } })
  assert.equal(may(jane, { identity: allowing, resource: others }), true)
  assert.equal(may({ ...jane, arn: `${jane.arn}t` }, { identity: allowing, resource: others }), false)
})

test('what cannot be meant is refused with its reason', () => {
  const refused = (document: unknown, reason: RegExp, kind: PolicyKind = 'bucket'): void =>
    assert.throws(
      () => parsePolicy(typeof document === 'string' ? document : JSON.stringify(document), kind),
      (error) => error instanceof PolicyError && reason.test(error.message),
      JSON.stringify(document),
    )
  const one = (change: Json) => ({ Version: '2012-10-17', Statement: { ...read, Principal: '*', ...change } })
  refused('{', /valid JSON/)
  refused('{\n"Statement": [],\n}', /line 3, column 1: remove the comma/)
  refused('[]', /must be an object/)
  refused({ Version: '2012-10-17' }, /required field Statement/)
  refused({ ...one({}), Version: '2020-01-01' }, /valid version/)
  refused({ ...one({}), Statements: [] }, /no field Statements/)
  refused(one({ Effect: 'allow' }), /Effect/)
  refused(one({ Effects: 'Allow' }), /no field Effects/)
  refused(one({ Principal: undefined }), /required field Principal/)
  refused(one({ Principal: { AWS: 'jane' } }), /Invalid principal/)
  refused(one({ Principal: { AWS: `arn:aws:iam::${OWNER}:user/*` } }), /Invalid principal/)
  refused(one({ Principal: undefined, NotPrincipal: '*' }), /NotPrincipal/)
  refused(one({}), /must not have a Principal/, 'identity')
  refused(one({ Action: undefined }), /required field Action/)
  refused(one({ Action: 'GetObject' }), /invalid action/)
  refused(one({ Action: [] }), /text or a list/)
  refused(one({ NotAction: 's3:*' }), /not both/)
  refused(one({ Resource: 'docs/*' }), /invalid resource/)
  refused(one({ Resource: 'arn:aws:s3:::docs/${aws:username' }), /not closed/)
  refused(one({ Condition: { StringEqual: { 's3:prefix': 'a' } } }), /not a condition operator/)
  refused(one({ Condition: { StringEquals: { 's3:prefixes': 'a' } } }), /invalid condition key/)
  refused(one({ Condition: { IpAddress: { 'aws:SourceIp': '10.0.0.0/33' } } }), /not an address/)
  refused(one({ Condition: { NumericEquals: { 's3:max-keys': 'ten' } } }), /not a number/)
  refused(one({ Condition: { StringEquals: 's3:prefix' } }), /must be an object/)
})

/** The document, read anew: regular expressions and no shortcuts. */
function naive(statements: Json[], { action, resource, values }: AccessRequest): string {
  const like = (text: string, flags = ''): RegExp =>
    new RegExp(
      `^${text
        .replace(/[.+^${}()|[\]\\]/g, '\\$&')
        .replaceAll('*', '.*')
        .replaceAll('?', '.')}$`,
      `s${flags}`,
    )
  const fits = (statement: Json): boolean =>
    (statement['Action'] as string[]).some((name) => like(name, 'i').test(action)) &&
    (statement['Resource'] as string[]).some((name) => like(name).test(resource)) &&
    Object.entries((statement['Condition'] ?? {}) as Record<string, Record<string, string[]>>).every(
      ([operator, keys]) =>
        Object.entries(keys).every(([key, wanted]) => {
          const actual = values(key)
          const matches = (value: string): boolean =>
            wanted.some((one) => (operator.endsWith('Like') ? like(one).test(value) : one === value))
          if (operator.includes('Not')) return !(actual ?? []).some(matches)
          return (actual ?? []).some(matches)
        }),
    )
  const fitting = statements.filter(fits).map((statement) => statement['Effect'])
  return fitting.includes('Deny') ? 'deny' : fitting.includes('Allow') ? 'allow' : 'none'
}

test('the compiled form decides as the plain reading of the document does', () => {
  const text = (alphabet: string, maxLength: number) =>
    fc.string({ unit: fc.constantFrom(...alphabet.split('')), maxLength })
  const some = <T>(one: fc.Arbitrary<T>) => fc.array(one, { minLength: 1, maxLength: 3 })
  const statement = fc.record({
    Effect: fc.constantFrom('Allow', 'Deny'),
    Action: some(fc.constantFrom('s3:GetObject', 's3:Get*', 's3:PUTObject', 's3:*t', '*', 's3:????bject')),
    Resource: some(text('ab/*?', 8).map((name) => `arn:aws:s3:::${name}*`)),
    Condition: fc.option(
      fc.dictionary(
        fc.constantFrom('StringEquals', 'StringLike', 'StringNotEquals', 'StringNotLike'),
        fc.record({ 's3:prefix': some(text('ab*?', 4)) }),
        { maxKeys: 2 },
      ),
      { nil: undefined },
    ),
  })
  fc.assert(
    fc.property(
      fc.array(statement, { minLength: 1, maxLength: 4 }),
      fc.constantFrom('GetObject', 'PutObject', 'GetObjectAcl'),
      text('ab/', 10),
      fc.option(text('ab', 4), { nil: undefined }),
      (statements, action, resource, prefix) => {
        const asked = request(action, resource, prefix === undefined ? {} : { 's3:prefix': prefix })
        assert.equal(policy(statements).evaluate(asked), naive(statements, asked))
      },
    ),
    { numRuns: 1000 },
  )
})

test('a pattern that was made to be slow is not', () => {
  const slow = policy({ ...read, Resource: `arn:aws:s3:::docs/${'a*'.repeat(5000)}b` })
  assert.equal(slow.evaluate(request('GetObject', `docs/${'a'.repeat(1024)}`)), 'none')
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RequestHead } from '../gateway/http/exchange.ts'
import { RequestHeaders } from '../gateway/http/headers.ts'
import { sessionCookies, setSession } from './cookie.ts'

const head = (secure: boolean, ...headers: [string, string][]): RequestHead => ({
  method: 'POST',
  rawPath: '/',
  rawQuery: '',
  headers: RequestHeaders.of(headers),
  remoteAddress: '127.0.0.1',
  secure,
})

test('no script and no other site gets the cookie, and over TLS it never goes out in the clear', () => {
  const [, plain] = setSession(head(false), 'x', 10)
  assert.equal(plain, 'anvil-console=x; Path=/; Max-Age=10; HttpOnly; SameSite=Strict')
  for (const one of [head(true), head(false, ['x-forwarded-proto', 'https'])])
    assert.equal(setSession(one, 'x', 10)[1], `${plain}; Secure`)
})

test('each cookie of the name is found among others, once', () => {
  const [one, two] = [`COOKIE.${'a'.repeat(100)}=b==`, 'c'.repeat(100)]
  const found = (line: string): string[] => sessionCookies(RequestHeaders.of([['cookie', line]]))
  assert.deepEqual(found(`a=b; anvil-console=${one}; other=anvil-console=${two}`), [one])
  assert.deepEqual(found(`anvil-console=${two}; anvil-console=${one}; anvil-console=${two}`), [two, one])
  assert.deepEqual(found(`xanvil-console=${one}; anvil-consoles=${two}; anvil-console; anvil-console=short`), [])
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseToken, tokenText, type Token } from './token.ts'

const token = {
  deploymentId: '0123456789abcdef'.repeat(2),
  secret: Buffer.alloc(16, 7),
  inviter: '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo',
  addrs: ['/ip4/203.0.113.1/udp/7443/quic-v1', '/ip6/2001:db8::1/udp/17443/quic-v1', '/dns/a.example/udp/7443/quic-v1'],
} as unknown as Token

test('a token needs no quotes in a shell, and survives line breaks', () => {
  const text = tokenText(token)
  assert.match(text, /^anvil1\.[\w-]+$/)
  assert.deepEqual(parseToken(`"${text.slice(0, 70)}\r\n  ${text.slice(70)}"\n`), token)
})

test('no part of a token passes for a token', () => {
  const text = tokenText(token)
  for (let length = 0; length < text.length; length++)
    assert.throws(() => parseToken(text.slice(0, length)), { name: 'AdminError' })
})

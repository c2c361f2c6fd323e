import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { makeBearerToken, readBearerToken } from './bearer-token.ts'
import { packToken, unpackToken } from './packed-token.ts'

const keys = { accessKey: 'ANVILQ7T2M9XK4P6W3ZD', secretKey: 'secret' }

test('any token is packed into letters and digits, and comes back whole', () =>
  fc.assert(
    fc.asyncProperty(fc.string(), fc.string({ unit: 'grapheme' }), async (sessionToken, policy) => {
      const jwt = await makeBearerToken({ ...keys, sessionToken }, { seconds: 60, policy })
      assert.match(packToken(jwt), /^hf_[A-Za-z0-9]{34,}$/)
      assert.equal(unpackToken(packToken(jwt)), jwt)
    }),
  ))

test('a token that a user holds stays valid', async (t) => {
  const token = readBearerToken(
    'hf_anvil1Z2OLXR9kaiSjUIS12U7Fi3TEKTBKzli1rx3uGdA4YxZ2kbfD5ITM5Nxe8NR78wT59A8xAjX8sIb5MAs3DjKBeE1ywtTC0MTUwNYF6ECJgaGtQCAA',
  )
  assert.deepEqual([token?.accessKey, JSON.parse(token!.policy!).Version], [keys.accessKey, '2012-10-17'])
  t.mock.timers.enable({ apis: ['Date'], now: token!.issuedMs })
  assert.equal(await token!.isSignedWith(keys.secretKey), true)
})

test('a token that is cut off, longer, or far too large when unpacked is refused', async () => {
  const token = packToken(await makeBearerToken(keys, { seconds: 60 }))
  for (let length = 0; length < token.length; length++) assert.equal(readBearerToken(token.slice(0, length)), null)
  for (const more of ['x', 'A', 'AAAA', '.']) assert.equal(readBearerToken(token + more), null)
  assert.equal(unpackToken(packToken(await makeBearerToken(keys, { seconds: 60, policy: 'a'.repeat(1e6) }))), null)
})

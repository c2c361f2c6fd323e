import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AnvilError } from '../../shared/errors.ts'
import { IamError } from '../../shared/s3/iam-error.ts'
import { Guesses } from './guesses.ts'
import { attemptsInMemory } from './wrong-attempts.ts'

let nowMs = 1_000_000
const counter = () => attemptsInMemory(() => nowMs)
const newGuesses = (shared = counter()): Guesses => new Guesses(shared, counter())
/** @param code the password is right, and this attempt also sends a one-time code */
const attempt = async (
  guesses: Guesses,
  address: string,
  {
    user = 'acme/ann',
    browser = null,
    right = false,
    code = false,
  }: { user?: string; browser?: string | null; right?: boolean; code?: boolean } = {},
): Promise<'heard' | 'refused'> => {
  try {
    return await guesses.attempt({ address, user, browser }, async (tryCode) => {
      if (code) await tryCode('ann')
      return { isWrong: !right, result: 'heard' as const }
    })
  } catch (error) {
    assert.ok(error instanceof IamError && error.status === 429 && error.retrySeconds! > 0)
    return 'refused'
  }
}
const heardOf = async (count: number, one: () => Promise<string>): Promise<number> =>
  (await Promise.all(Array.from({ length: count }, one))).filter((answer) => answer === 'heard').length

test('an address with too many wrong attempts has to wait, but other addresses do not', async () => {
  const guesses = newGuesses()
  assert.equal(await heardOf(100, () => attempt(guesses, '192.0.2.1')), 20)
  assert.equal(await attempt(guesses, '192.0.2.1', { user: 'acme/bob', right: true }), 'refused')
  assert.equal(await attempt(guesses, '192.0.2.2', { right: true }), 'heard')
  nowMs += 30_000
  assert.equal(await heardOf(5, () => attempt(guesses, '192.0.2.1')), 1)
})

test('correct passwords are not limited', async () => {
  const guesses = newGuesses()
  for (let i = 0; i < 200; i++) assert.equal(await attempt(guesses, '192.0.2.1', { right: true }), 'heard')
})

test('wrong attempts from many addresses are limited, but do not lock out a browser that has signed in before', async () => {
  const guesses = newGuesses()
  let address = 0
  assert.equal(await heardOf(500, () => attempt(guesses, `198.51.${100 + (address >> 8)}.${address++ & 255}`)), 60)
  assert.equal(await attempt(guesses, '203.0.113.1', { right: true }), 'refused')
  const browser = 'ann'
  assert.equal(await attempt(guesses, '203.0.113.1', { browser, right: true }), 'heard')
  // A stolen cookie allows only as many wrong attempts as an address.
  assert.equal(await heardOf(100, () => attempt(guesses, '203.0.113.2', { browser })), 20)
})

test('somebody who knows the password can try only a few one-time codes, even from many addresses', async () => {
  const guesses = newGuesses()
  let heard = 0
  for (let i = 0; i < 50; i++) if ((await attempt(guesses, `198.51.100.${i}`, { code: true })) === 'heard') heard++
  assert.equal(heard, 10)
  assert.equal(await attempt(guesses, '203.0.113.1', { browser: 'ann', code: true, right: true }), 'heard')
  assert.equal(await heardOf(15, () => attempt(guesses, '203.0.113.1', { browser: 'ann', code: true })), 10)
  assert.equal(await attempt(guesses, '203.0.113.1', { browser: 'ann with a new password', code: true }), 'refused')
})

test('a user has the same number of wrong attempts at all nodes together', async () => {
  const shared = counter()
  const nodes = Array.from({ length: 10 }, () => newGuesses(shared))
  let sent = 0
  assert.equal(await heardOf(500, () => attempt(nodes[sent % 10]!, `198.51.100.${sent++ % 250}`)), 60)
  assert.equal(
    await heardOf(100, () => attempt(nodes[sent++ % 10]!, `203.0.113.${sent % 250}`, { user: 'acme/bob', code: true })),
    10,
  )
})

test('an attempt that failed for another reason does not count', async () => {
  const guesses = newGuesses()
  const failing = (): Promise<unknown> =>
    guesses.attempt({ address: '192.0.2.1', user: 'acme/ann', browser: null }, () =>
      Promise.reject(new AnvilError('MetadataUnavailable', 'away')),
    )
  for (let i = 0; i < 50; i++) await assert.rejects(failing, { message: 'away' })
  assert.equal(await attempt(guesses, '192.0.2.1'), 'heard')
})

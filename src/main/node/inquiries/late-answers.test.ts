import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LateAnswers } from './late-answers.ts'

test('an answer that comes late goes to the next caller, and only to that one', async () => {
  const late = new LateAnswers(5, 60_000)
  const { promise, resolve } = Promise.withResolvers<string>()
  const next = (): Promise<string> => Promise.resolve('next')
  await assert.rejects(
    late.wait('node', () => promise),
    /no answer within 5 ms/,
  )
  await assert.rejects(late.wait('node', next), /no answer within 5 ms/)
  assert.equal(await late.wait('other node', next), 'next')
  resolve('late')
  assert.deepEqual([await late.wait('node', next), await late.wait('node', next)], ['late', 'next'])
  await assert.rejects(
    late.wait('node', () => Promise.reject(new Error('refused'))),
    /refused/,
  )
  assert.equal(await late.wait('node', next), 'next')
})

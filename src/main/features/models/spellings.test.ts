import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { spellingsOf } from './spellings.ts'

async function search(stored: string[], name: string) {
  const keys = ['models/-/', ...new Set(stored.map((one) => `models/-/${one}/`))].toSorted()
  let listed = 0
  const { found } = await spellingsOf({ kind: 'model', name }, (prefix, after, limit) => {
    const page = (prefix === 'models/' ? keys.slice(0, 1) : keys.slice(1)).filter((key) => key > after).slice(0, limit)
    listed += page.length
    return Promise.resolve(page)
  })
  return { names: found.map((repo) => repo.name), listed }
}

test('all spellings of a name are found, and nothing else', async () => {
  const names = fc.array(fc.stringMatching(/^[aAbB]{1,3}([-._][aA1])?$/), { minLength: 200, maxLength: 400 })
  await fc.assert(
    fc.asyncProperty(names, async (stored) => {
      const same = [...new Set(stored)].filter((one) => one.toLowerCase() === stored[0]!.toLowerCase())
      assert.deepEqual((await search(stored, stored[0]!)).names, same.toSorted())
    }),
  )
})

test('a missing name lists few of 10,000 folders', async () => {
  const stored = Array.from({ length: 10_000 }, (_, i) => `model-${i}`)
  for (const name of ['zebra', 'model', 'model-x']) {
    const { names, listed } = await search(stored, name)
    assert.deepEqual([names, listed < 100], [[], true])
  }
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { forEachOf } from './for-each.ts'

test('after an error, no call begins, and the running ones end before it is thrown', async () => {
  const ended: number[] = []
  const work = async (item: number) => {
    if (item === 2) throw new Error('two')
    await nextTurn()
    ended.push(item)
  }
  await assert.rejects(forEachOf([1, 2, 3, 4], 2, work), /two/)
  assert.deepEqual(ended, [1])
})

test('no item is taken once the work should not go on', async () => {
  const items = [1, 2, 3, 4].values()
  const seen: number[] = []
  const work = async (item: number) => void seen.push(item)
  await forEachOf(items, 1, work, () => seen.length < 2)
  assert.deepEqual(
    [seen, [...items]],
    [
      [1, 2],
      [3, 4],
    ],
  )
})

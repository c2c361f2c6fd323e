import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BoundedMap } from './bounded-map.ts'

test('a full map evicts the key that was set longest ago, and none for a key that it has', () => {
  const map = new BoundedMap<string, number>(2).set('a', 1).set('b', 2).set('a', 3)
  assert.deepEqual([...map.keys()], ['b', 'a'])
  assert.deepEqual(Object.fromEntries(map.set('c', 4)), { a: 3, c: 4 })
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { olderNodes } from './table.ts'

const node = (id: string, version: string, state = 'alive') => ({ id, version, state })

test('the nodes that an upgrade has not reached are named', () => {
  assert.deepEqual(
    olderNodes([
      node('a', '0.10.0'),
      node('b', '0.9.1'),
      node('c', '0.10.0'),
      node('d', '0.9.1', 'suspect'),
      node('gone', '0.1.0', 'left'),
    ]),
    ['2 of 4 nodes run an older version than 0.10.0: b, d'],
  )
  assert.deepEqual(olderNodes([node('a', '0.10.0'), node('b', '0.10.0')]), [])
  assert.deepEqual(olderNodes([]), [])
})

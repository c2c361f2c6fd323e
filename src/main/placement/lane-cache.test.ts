import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PgId } from '../../shared/ids.ts'
import type { PlacementGroup } from '../metadata/contract.ts'
import { LaneCache } from './lane-cache.ts'

test('a running lookup is given up only if it finds a group that was dropped meanwhile', async () => {
  const cache = new LaneCache()
  for (const id of [1, 2]) cache.set(id, 'drives', Promise.resolve({ id } as PlacementGroup))
  cache.drop(new Set([1 as PgId]))
  assert.deepEqual(await Promise.all([1, 2].map(async (lane) => cache.get(lane, 'drives'))), [null, { id: 2 }])
  assert.deepEqual([cache.idOf(1), cache.idOf(2)], [undefined, 2])
})

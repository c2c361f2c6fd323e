import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { DriveId } from '../../../shared/ids.ts'
import { TIB } from '../../../shared/limits.ts'
import { drainObstacle, type DrainRequest } from './drain-check.ts'

/** `counts[i]` drives on node i, each as full as `used` says, with one group on the first drives. */
function obstacle(
  counts: readonly number[],
  drained: readonly string[],
  { used = 0.3, code = [4, 2] } = {},
): string | undefined {
  const drives = counts.flatMap((n, host) =>
    Array.from({ length: n }, (_, i) => ({
      driveId: `n${host}d${i}`,
      nodeId: `n${host}`,
      zone: '',
      totalBytes: TIB,
      freeBytes: TIB * (1 - used),
    })),
  )
  const [k, m] = code as [number, number]
  const groups: DrainRequest['groups'] = [
    { k, m, members: drives.slice(0, k + m).map(({ driveId }) => driveId as DriveId), bytes: used * TIB * k },
  ]
  return drainObstacle({ drives, drained: new Set(drained), groups, erasureCode: 'auto' })?.kind
}

test('drained is what the others can hold, and protect as well', () => {
  assert.equal(obstacle([7], ['n0d1']), undefined)
  assert.equal(obstacle([6], ['n0d1']), undefined, '3+2 outlives as many losses as 4+2')
  assert.equal(obstacle([3], ['n0d1'], { code: [1, 2] }), 'weaker')
  assert.equal(obstacle([2], ['n0d1'], { code: [1, 1] }), 'alone')
  assert.equal(obstacle([2, 2, 2, 2], ['n0d0', 'n0d1']), undefined)
  assert.equal(obstacle([3, 3], ['n1d0', 'n1d1', 'n1d2'], { code: [3, 3] }), 'weaker', 'one host would be left')
})

test('what does not fit is refused: a shard where one moves, the whole group where none can', () => {
  assert.equal(obstacle([7], ['n0d1'], { used: 0.8 }), undefined)
  assert.equal(obstacle([7], ['n0d1'], { used: 0.9 }), 'space')
  assert.equal(obstacle([6], ['n0d1'], { used: 0.6 }), undefined)
  assert.equal(obstacle([6], ['n0d1'], { used: 0.75 }), 'space', 'as 3+2, the same objects need a ninth more')
})

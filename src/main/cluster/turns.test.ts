import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../shared/ids.ts'
import { untilTurn } from './turns.ts'

/** When each of these nodes has its turns within `ms`, in order. */
function turnsOf(count: number, ms: number): { node: NodeId; atMs: number }[] {
  const nodes = Array.from({ length: count }, (_, i) => `node ${String(i).padStart(4, '0')}` as NodeId)
  const turns = nodes.flatMap((self) => {
    const own: { node: NodeId; atMs: number }[] = []
    for (let atMs = untilTurn({ self, nodes }, 1000, 0); atMs < ms; atMs += untilTurn({ self, nodes }, 1000, atMs))
      own.push({ node: self, atMs })
    return own
  })
  return turns.toSorted((a, b) => a.atMs - b.atMs)
}

test('up to sixty nodes have one turn a second in all, one after the other', () => {
  for (const count of [1, 3, 20, 60]) {
    const turns = turnsOf(count, 600_000)
    assert.ok(Math.abs(turns.length - 600) <= 1, `${count} nodes: ${turns.length}`)
    assert.ok(
      turns.every(({ atMs }, i) => i === 0 || atMs - turns[i - 1]!.atMs === 1000),
      `${count} nodes`,
    )
  }
})

test('in a larger cluster, each node still has a turn every minute', () => {
  assert.equal(turnsOf(1000, 600_000 - 1).length, 10_000 - 17)
})

test('a timer that fires early does not make a turn twice', () => {
  const nodes = ['a', 'b'] as NodeId[]
  assert.equal(untilTurn({ self: nodes[1]!, nodes }, 1000, 2990), 2010)
})

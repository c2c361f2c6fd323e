import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../shared/ids.ts'
import type { Place } from '../../config/metadata-place.ts'
import { firstSetting, placeOfTerm, succeeds } from './rules.ts'
import type { Roster } from '../log/roster.ts'

const [a, b, c, d] = ['a', 'b', 'c', 'd'] as [NodeId, NodeId, NodeId, NodeId]
const first: Place = { epoch: 0, turn: 0, host: a, urls: null, replacedLogs: [] }
const failedOver = (before: Place, by: NodeId, term: number) =>
  placeOfTerm(
    before,
    { epoch: 0, term, by },
    { timeline: term, parent: before.forks?.at(-1)?.timeline ?? 1, position: term },
  )

test('a database may be deleted only if failovers have led from it to the new one', () => {
  const second = failedOver(first, b, 2)
  assert.ok(succeeds(second, first))
  assert.ok(succeeds(failedOver(second, c, 3), first))
  assert.ok(succeeds(failedOver(second, c, 3), second))
  assert.ok(!succeeds(failedOver(first, c, 3), second), 'it has branched off earlier')
  assert.ok(!succeeds(placeOfTerm(first, { epoch: 0, term: 3, by: a }, null), second), 'the old host has gone on')
  assert.ok(!succeeds(second, { ...first, resumedMs: 1 }), 'an operator has let this one go on')
  const resumed = { ...first, resumedMs: 1 }
  assert.ok(!succeeds(failedOver(resumed, b, 2), resumed), 'the standby has heard only of the place')
  assert.ok(!succeeds({ ...second, epoch: 1 }, first), 'a restore may have left commits out')
})

test('the first commit of a new primary waits for more than half of the previous members', () => {
  assert.equal(firstSetting({ members: [a, b], previous: [a, b, c, d] } as Roster, a).quorum, 3)
})

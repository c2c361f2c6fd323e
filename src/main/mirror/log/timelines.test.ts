import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../shared/ids.ts'
import type { Place } from '../../config/metadata-place.ts'
import { forksFrom, historyText, isEndOfLog, lastForkIn, timelineAt } from './timelines.ts'

const forks = [
  { timeline: 2, parent: 1, position: 100 },
  { timeline: 5, parent: 2, position: 2 ** 32 + 200 },
]
const place: Place = { epoch: 0, term: 7, turn: 3, host: 'a' as NodeId, urls: null, replacedLogs: [], forks }
const at = (timeline: number, position: number) => ({ timeline, position })

test('a restore follows the forks as far as a drive has something behind them', () => {
  assert.deepEqual(forksFrom(1, place, [at(1, 120), at(2, 100)]), [])
  assert.deepEqual(forksFrom(1, place, [at(2, 101)]), [forks[0]])
  assert.deepEqual(forksFrom(1, place, [at(5, 2 ** 33)]), forks)
  assert.deepEqual(forksFrom(2, place, [at(5, 2 ** 33)]), [forks[1]])
  assert.deepEqual(timelineAt(1, forks, 99), { timeline: 1, until: 100 })
  assert.deepEqual(timelineAt(1, forks, 100), { timeline: 2, until: forks[1]!.position })
})

test('the log is not whole while a drive has more of it, or a timeline that the place does not know', () => {
  const reached = at(5, 2 ** 33)
  assert.ok(isEndOfLog(reached, place, [at(1, 2 ** 34), reached]), 'an old primary has logged more than was confirmed')
  assert.ok(isEndOfLog(reached, place, [at(6, 2 ** 34)]), 'term 7 has overruled that failover')
  assert.ok(!isEndOfLog(reached, place, [at(5, 2 ** 33 + 1)]))
  assert.ok(!isEndOfLog(reached, place, [at(8, 1)]))
  assert.ok(
    !isEndOfLog(reached, { ...place, host: null }, [at(6, 2 ** 34)]),
    "terms say nothing of an operator's server",
  )
  assert.ok(!isEndOfLog(at(1, 100), place, [at(2, 101)]))
})

test('the last fork of a history file is read back', () => {
  assert.deepEqual(lastForkIn(`${historyText(forks)}\n# a comment\n`), { parent: 2, position: forks[1]!.position })
  assert.equal(lastForkIn(''), null)
})

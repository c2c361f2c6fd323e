import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Liveness } from './liveness.ts'
import type { ServerState } from './roster.ts'

const look = (liveness: Liveness, nowMs: number, flushed: number, streaming: Record<string, number>, catchingUp = {}) =>
  liveness.see({ streaming, catchingUp, flushed, serverStart: '1' } as ServerState, nowMs, 3000)

test('a receiver that is connected is away once it confirms nothing of a growing log', () => {
  const liveness = new Liveness()
  for (let nowMs = 10_000; nowMs <= 20_000; nowMs += 1000) look(liveness, nowMs, 5, { idle: 5 })
  assert.equal(liveness.isLive('idle'), true)
  look(liveness, 21_000, 9, { idle: 5 })
  assert.equal(liveness.isLive('idle'), true)
  look(liveness, 22_500, 9, { idle: 5 })
  assert.deepEqual([liveness.isLive('idle'), liveness.awayMs('idle')], [false, 2500])
})

test('one that catches up confirms no commits yet', () => {
  const liveness = new Liveness()
  look(liveness, 10_000, 9, {}, { fresh: 1 })
  assert.deepEqual([liveness.isLive('fresh'), liveness.advances('fresh')], [false, true])
})

test('the time in which this node did not look counts against nobody', () => {
  const liveness = new Liveness()
  look(liveness, 10_000, 5, { one: 5 })
  look(liveness, 60_000, 9, {})
  assert.equal(liveness.awayMs('one'), 0)
})

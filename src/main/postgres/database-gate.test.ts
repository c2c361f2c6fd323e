import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DatabaseGate } from './database-gate.ts'

test('another thread serves only while the lease lasts, and never during a restore', () => {
  const gate = new DatabaseGate()
  const other = new DatabaseGate(gate.memory)
  other.requireOpen()
  gate.mode = 'leased'
  assert.throws(() => other.requireOpen(), /does not renew the lease/)
  gate.leaseRenewed(3_600_000)
  other.requireOpen()
  gate.mode = 'locked'
  assert.throws(() => other.requireOpen(), /a restore/)
})

test('a lease ends while the host is suspended', (t) => {
  const gate = new DatabaseGate()
  gate.mode = 'leased'
  gate.leaseRenewed(3_600_000)
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 3_600_000 })
  assert.notEqual(gate.refusal(), '')
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { monotonicMs } from '../../shared/monotonic.ts'
import { DatabaseGate } from './database-gate.ts'

test('another thread serves only while the lease lasts, and never during a restore', () => {
  const gate = new DatabaseGate()
  const other = new DatabaseGate(gate.memory)
  assert.equal(other.requireOpen(), undefined)
  gate.mode = 'leased'
  assert.throws(() => other.requireOpen(), /does not renew the lease/)
  gate.leaseRenewed(3_600_000)
  assert.equal(other.requireOpen(), undefined)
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

test("a request waits for the primary's lease, but not through a restore", async () => {
  const gate = new DatabaseGate()
  gate.mode = 'leased'
  gate.leaseRenewed(3_600_000)
  gate.needsPrimaryLease = true
  const refused = gate.requireOpen()
  gate.mode = 'locked'
  await assert.rejects(Promise.resolve(refused), /a restore/)

  gate.mode = 'leased'
  const waiting = new DatabaseGate(gate.memory).requireOpen()
  assert.ok(waiting instanceof Promise)
  const asked = { monotonicMs: monotonicMs(), wallMs: Date.now() }
  gate.primaryLeaseRenewed(asked, 3_600_000)
  gate.primaryLeaseRenewed(asked, 0)
  await waiting
  assert.equal(gate.requireOpen(), undefined)
})

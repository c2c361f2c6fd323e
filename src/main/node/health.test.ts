/** Anybody may ask a node for its health. Only its operators may learn paths, addresses and errors. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LocalDrive } from '../cluster/drives/local-drives.ts'
import { type HealthInput, healthReport, liveness, readiness } from './health.ts'

const well: HealthInput = {
  version: '1.2.3',
  draining: false,
  metadata: { state: 'ok', reason: '' },
  databasesAway: [],
  code: { k: 2, m: 1 },
  drives: [],
  readable: true,
  absentMembers: [],
  lossWarnings: [],
  redundancy: { incomplete: 0, unreadable: 0 },
}
const unwell: HealthInput = {
  ...well,
  metadata: { state: 'away', reason: 'connect ECONNREFUSED 203.0.113.1:5432' },
  drives: [{ path: '/mnt/a', state: 'failed', reason: 'EIO' } as LocalDrive],
  absentMembers: ['node 12D3Koo (203.0.113.2) is dead'],
  lossWarnings: ['the loss of node 12D3Koo (203.0.113.2) loses data'],
}

test('strangers get a state and a reason without any name in it', () => {
  assert.deepEqual(liveness(well), { ok: true, body: { status: 'ok', reason: '' } })
  assert.deepEqual(liveness(unwell), {
    ok: true,
    body: { status: 'degraded', reason: 'the metadata database is away; a drive is not online; a node is away' },
  })
  assert.deepEqual(readiness({ ...well, draining: true }), {
    ok: false,
    body: { status: 'unavailable', reason: 'the node is stopping' },
  })
  assert.deepEqual(
    readiness({ ...well, code: null, readable: false }).body.reason,
    'no drive takes new data; no drive can be read',
  )
})

test('a node is ready while one of several databases is away', () => {
  const input = { ...well, databasesAway: ['database 1 of the region is away: connect ECONNREFUSED 203.0.113.1:5432'] }
  assert.deepEqual(readiness(input), {
    ok: true,
    body: { status: 'degraded', reason: 'one of the metadata databases is away' },
  })
  assert.deepEqual(healthReport(input).warnings, input.databasesAway)
})

test('operators get everything', () => {
  const text = JSON.stringify(healthReport(unwell))
  for (const detail of ['203.0.113.1:5432', '/mnt/a', 'EIO', '12D3Koo', '1.2.3', '2+1'])
    assert.ok(text.includes(detail), detail)
})

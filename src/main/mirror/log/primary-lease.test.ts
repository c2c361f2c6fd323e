import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../shared/ids.ts'
import { PRIMARY_LEASE_MS, PrimaryLease } from './primary-lease.ts'
import type { ServerState } from './roster.ts'

const [a, b, c, d] = ['a', 'b', 'c', 'd'] as [NodeId, NodeId, NodeId, NodeId]
const look = (members: NodeId[], previous: NodeId[] | null = null, serverStart = 'first') =>
  ({ roster: { members, previous, server_start: 'first' }, serverStart }) as ServerState

test('the lease lasts as long as the grants of half of each set', () => {
  const lease = new PrimaryLease(0)
  lease.see(look([a, b, c]))
  lease.granted(a, 1000)
  lease.granted(d, 1000)
  assert.equal(lease.issue(1000), 0)
  lease.granted(b, 600)
  assert.equal(lease.issue(1000), PRIMARY_LEASE_MS - 400)
  lease.see(look([c, 'e' as NodeId], [a, b, c]))
  assert.equal(lease.issue(1000), 0)
})

test('a server that was started anew gets no lease before a commit of it is confirmed', () => {
  const lease = new PrimaryLease(0)
  for (const nodeId of [a, b]) lease.granted(nodeId, 0)
  lease.see(look([a, b], null, 'second'))
  assert.equal(lease.issue(0), 0)
})

test('new members cover the lease only when they have granted as much as was issued', () => {
  const lease = new PrimaryLease(0)
  lease.see(look([a, b]))
  lease.granted(a, 1000)
  lease.issue(1000)
  lease.granted(c, 900)
  assert.equal(lease.isCoveredBy([c, d]), false)
  lease.granted(d, 1000)
  assert.equal(lease.isCoveredBy([c, d]), true)
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../src/shared/ids.ts'
import { startMetadata } from '../../support/metadata.ts'

test('a node may use its invitation again, until it is removed', async (t) => {
  const { metadata, stop } = await startMetadata()
  t.after(stop)
  const { invitations, nodes } = metadata
  const [digest, nodeId] = [Buffer.alloc(32), 'new' as NodeId]
  await invitations.add(digest, 60_000, 1, 'mark')
  assert.equal(await invitations.use(digest, nodeId, 'mark'), 'valid')
  await nodes.register({ nodeId, addrs: [], grpcAddr: '', zone: '', version: '' }, 60_000)
  assert.equal(await invitations.check(digest, nodeId, 'mark'), 'valid')
  assert.equal(await invitations.use(digest, 'other' as NodeId, 'mark'), 'used')
  assert.equal(await nodes.remove(nodeId, true), true)
  assert.equal(await invitations.check(digest, nodeId, 'mark'), 'removed')
})

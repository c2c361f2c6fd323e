import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../shared/ids.ts'
import { isWitnessed, type HostEvidence } from './wholeness.ts'

const host = (nodeId: string, more: Partial<HostEvidence> = {}) => ({
  nodeId: nodeId as NodeId,
  present: 2,
  missing: 0,
  hasLog: true,
  ...more,
})
const roster = (members: string, previous?: string) =>
  ({
    members: members.split(''),
    previous: previous === undefined ? null : previous.split(''),
    drives_per_host: 1,
  }) as never

test('more than half of the members, and of the previous ones, must have their log', () => {
  assert.equal(isWitnessed(roster('abcd'), [host('b'), host('c'), host('d')]), true)
  assert.equal(isWitnessed(roster('abcd'), [host('c'), host('d'), host('e')]), false)
  assert.equal(isWitnessed(roster('abc', 'ade'), [host('b'), host('c'), host('d')]), false)
})

test('a host without the log, or without a drive that may have had its end, proves nothing', () => {
  assert.equal(isWitnessed(roster('abc'), [host('b'), host('c', { hasLog: false })]), false)
  assert.equal(isWitnessed(roster('abc'), [host('b'), host('c', { present: 1, missing: 1 })]), false)
})

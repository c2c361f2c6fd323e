/** The rule that is used for an object, and the replication status of the object. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { replicationRule, replicationStatus, type ReplicationRule } from './replication.ts'

const rule = (more: Partial<ReplicationRule>): ReplicationRule => ({
  id: 'a',
  enabled: true,
  priority: 1,
  filter: {},
  destination: 'there',
  deleteMarkers: false,
  sinceMs: 100,
  ...more,
})
const object = { key: 'docs/a', tags: { team: 'blue' }, encryption: { kind: 'none' }, modifiedMs: 200 }

test('the enabled rule with the highest priority counts, for each destination', () => {
  const rules = [
    rule({ id: 'low' }),
    rule({ id: 'high', priority: 3, filter: { prefix: 'docs/', tags: { team: 'blue' } } }),
    rule({ id: 'middle', priority: 2 }),
    rule({ id: 'off', priority: 9, enabled: false }),
    rule({ id: 'elsewhere', priority: 8, destination: 'elsewhere' }),
  ]
  assert.equal(replicationRule(rules, 'there', object)?.id, 'high')
  assert.equal(replicationRule(rules, 'there', { ...object, tags: {} })?.id, 'middle')
  assert.equal(replicationRule(rules, 'elsewhere', object)?.id, 'elsewhere')
  assert.equal(replicationRule(rules, 'nowhere', object), undefined)
})

test('an object with SSE-KMS needs a rule that has a key for it', () => {
  const encrypted = { ...object, encryption: { kind: 'kms' } }
  assert.equal(replicationRule([rule({})], 'there', encrypted), undefined)
  assert.equal(replicationRule([rule({ kmsKey: 'k' })], 'there', encrypted)?.kmsKey, 'k')
})

test('the status is that of the destination that is furthest behind', () => {
  const rules = [rule({}), rule({ destination: 'elsewhere' })]
  const status = (more: object): string | null => replicationStatus(rules, { ...object, ...more })
  assert.equal(status({}), 'PENDING')
  assert.equal(status({ replication: { there: 'COMPLETED' } }), 'PENDING')
  assert.equal(status({ replication: { there: 'COMPLETED', elsewhere: 'COMPLETED' } }), 'COMPLETED')
  assert.equal(status({ replication: { there: 'FAILED' } }), 'FAILED')
  assert.equal(status({ replication: 'REPLICA' }), 'REPLICA')
  assert.equal(status({ modifiedMs: 99 }), null)
  // The outcome stays when the rules are gone.
  assert.equal(replicationStatus([], { ...object, replication: { there: 'COMPLETED' } }), 'COMPLETED')
})

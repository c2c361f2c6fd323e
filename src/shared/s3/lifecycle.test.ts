/** Lifecycle rules beside a plain reading of AWS's documentation. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { DAY_MS, daysAgoMs, expirationOf, type LifecycleRule } from './lifecycle.ts'

const text = fc.string({ unit: fc.constantFrom('a', 'b', '/', 'é'), maxLength: 3 })
const tags = fc.dictionary(fc.constantFrom('x', 'y'), fc.constantFrom('1', '2'))
const size = fc.nat(5)
const optional = { requiredKeys: [] }
const rule: fc.Arbitrary<LifecycleRule> = fc.record({
  id: fc.uuid(),
  enabled: fc.boolean(),
  filter: fc.record({ prefix: text, tags, sizeAbove: size, sizeBelow: size }, optional),
  expiration: fc.oneof(
    fc.record({ days: fc.integer({ min: 1, max: 3 }) }),
    fc.record({ dateMs: fc.nat(9).map((day) => day * DAY_MS) }),
    fc.constant({ deleteMarkers: true }),
  ),
})
const object = fc.record({ key: text, size, tags, modifiedMs: fc.nat(9 * DAY_MS) })

function plainExpiry(
  { enabled, filter, expiration }: LifecycleRule,
  {
    key,
    size: bytes,
    tags: own,
    modifiedMs,
  }: { key: string; size: number; tags: Record<string, string>; modifiedMs: number },
): number {
  const { prefix, tags: wanted, sizeAbove, sizeBelow } = filter
  if (!enabled || expiration === undefined || expiration.deleteMarkers === true) return Infinity
  if (prefix !== undefined && key.slice(0, prefix.length) !== prefix) return Infinity
  for (const name in wanted) if (own[name] !== wanted[name]) return Infinity
  if ((sizeAbove !== undefined && bytes <= sizeAbove) || (sizeBelow !== undefined && bytes >= sizeBelow))
    return Infinity
  if (expiration.dateMs !== undefined) return expiration.dateMs
  const end = new Date(modifiedMs)
  end.setUTCDate(end.getUTCDate() + expiration.days!)
  if (end.getTime() % DAY_MS > 0) end.setUTCHours(24, 0, 0, 0)
  return end.getTime()
}

test('an object expires with the first rule that names it', () => {
  fc.assert(
    fc.property(fc.array(rule, { maxLength: 4 }), object, (rules, one) => {
      assert.equal(
        expirationOf(rules, one, DAY_MS)?.atMs ?? Infinity,
        Math.min(Infinity, ...rules.map((each) => plainExpiry(each, one))),
      )
    }),
    { numRuns: 2000 },
  )
})

test('the date that clients are told is the one after which the object is deleted', () => {
  fc.assert(
    fc.property(fc.nat(9 * DAY_MS), fc.integer({ min: 1, max: 3 }), fc.nat(15 * DAY_MS), (modifiedMs, days, nowMs) => {
      const told = expirationOf(
        [{ id: 'r', enabled: true, filter: {}, expiration: { days } }],
        { key: 'k', size: 0, tags: {}, modifiedMs },
        DAY_MS,
      )!
      assert.equal(modifiedMs <= daysAgoMs(days, nowMs, DAY_MS), told.atMs <= nowMs)
    }),
  )
})

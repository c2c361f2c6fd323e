import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GIB, PLACEMENT_SLOTS, TIB } from '../../shared/limits.ts'
import { chooseErasureCode, type PlacementDrive } from './erasure-code.ts'
import { seedsOf } from './id-hash.ts'
import { fullGroupBytes, slotCount, Slots } from './slots.ts'

const drives = (count: number, perNode = 10): PlacementDrive[] =>
  Array.from({ length: count }, (_, i) => ({
    driveId: `d${i}`,
    nodeId: `n${Math.floor(i / perNode)}`,
    zone: '',
    totalBytes: TIB,
  }))
const slotsOf = (list: readonly PlacementDrive[], turns = 0): Slots =>
  new Slots(list, chooseErasureCode(list, 'auto')!, turns)
const all = (slots: Slots): string[] => Array.from({ length: slots.count }, (_, slot) => slots.winners(slot).join())

test('a small cluster has 256 slots, and every node writes to all of them', () => {
  const slots = slotsOf(drives(128))
  assert.equal(slots.count, PLACEMENT_SLOTS)
  assert.deepEqual(
    slots.ofNode('a'),
    Array.from({ length: PLACEMENT_SLOTS }, (_, i) => i),
  )
  assert.equal(slots.turnsPerFullGroup, 0)
})

test('a large cluster has two slots for each drive: every drive gets data, and has a bounded number of groups', () => {
  const list = drives(1500)
  const held = new Map<string, number>(list.map(({ driveId }) => [driveId, 0]))
  for (const members of all(slotsOf(list))) for (const id of members.split(',')) held.set(id, held.get(id)! + 1)
  const counts = [...held.values()]
  assert.ok(Math.min(...counts) > 0 && Math.max(...counts) < 40, `${Math.min(...counts)} to ${Math.max(...counts)}`)
})

test('one more host changes few slots, also where their number passes a power of two', () => {
  for (const count of [120, 250, 600, 1020]) {
    const [before, after] = [all(slotsOf(drives(count))), all(slotsOf(drives(count + 10)))]
    const changed = before.filter((members, slot) => members !== after[slot]).length / before.length
    // The host wins some itself. Each of the twenty new slots takes drives from another one.
    assert.ok(changed < 0.06 + (6 * 10) / count + 20 / before.length, `${count} drives: ${changed}`)
  }
})

test('a slot chooses among the drives that the others leave to it', () => {
  const list = drives(700)
  const slots = slotsOf(list)
  for (let slot = 0; slot < slots.count; slot++) {
    const lane = slot % PLACEMENT_SLOTS
    for (const id of slots.winners(slot)) {
      const branch = seedsOf(id).bytes[lane % 16]!
      const whole = (lane + PLACEMENT_SLOTS * branch) % 2048
      assert.equal(whole < slots.count ? whole : whole % 1024, slot)
    }
  }
})

test('any node recognises the groups of all others, and no other ones', () => {
  const slots = slotsOf(drives(700))
  const other = slotsOf(drives(700))
  const { k, m } = chooseErasureCode(drives(700), 'auto')!
  for (const slot of other.ofNode('n7')) assert.ok(slots.wants({ k, m, members: other.winners(slot) }))
  const [first, ...more] = other.winners(300)
  assert.ok(
    !slots.wants({ k, m, members: [...more, first!] }) && !slots.wants({ k: k + 1, m, members: other.winners(300) }),
  )
})

test('slots take turns, a few at a time', () => {
  const list = drives(700)
  const before = all(slotsOf(list))
  const changed = (turns: number): number =>
    all(slotsOf(list, turns)).filter((members, slot) => members !== before[slot]).length / before.length
  assert.ok(changed(1024) > 0 && changed(1024) < 0.04, `${changed(1024)}`)
  assert.ok(changed(65_536) > 0.99, `${changed(65_536)}`)
})

test('the number of slots is bounded', () =>
  assert.deepEqual([1, 128, 129, 1000, 100_000].map(slotCount), [256, 256, 258, 2000, 65_536]))

test('full drives of a larger cluster have larger groups, and no more of them', () => {
  const sized = (count: number): PlacementDrive[] => drives(count).map((drive) => ({ ...drive, totalBytes: 16 * TIB }))
  for (const count of [6, 1000]) assert.equal(fullGroupBytes(sized(count)), 64 * GIB)
  for (const count of [2000, 16_000, 60_000]) {
    const groups = (count * 16 * TIB * 4) / 6 / fullGroupBytes(sized(count))
    assert.ok(groups < 270_000, `${count} drives: ${groups}`)
  }
  assert.ok(fullGroupBytes(sized(16_000)) / 4 <= 0.01 * 16 * TIB, 'a shard is small against its drive')
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { TIB } from '../../shared/limits.ts'
import { PLAIN_LAYOUT, type ClassLayout, type StorageClass } from '../../shared/s3/storage-classes.ts'
import { chooseClassPlan, classObstacle } from './class-plan.ts'
import { RegionSlots } from './class-slots.ts'
import { chooseErasureCode, type PlacementDrive } from './erasure-code.ts'
import { lossesSurvived } from './losses-survived.ts'
import { remedyFor, type DriveSituation } from './remedy.ts'

/** Each host as its number of SSDs and of spinning disks. */
const cluster = (...hosts: (readonly [number, number])[]): PlacementDrive[] =>
  hosts.flatMap(([ssds, hdds], host) =>
    Array.from({ length: ssds + hdds }, (_, i): PlacementDrive => ({
      driveId: `${host}0${i}`.padStart(32, 'a'),
      nodeId: `host${host}`,
      zone: '',
      totalBytes: (i < ssds ? 2 : 16) * TIB,
      kind: i < ssds ? 'ssd' : 'hdd',
    })),
  )
const same = (hosts: number, ssds: number, hdds: number) =>
  cluster(...Array.from({ length: hosts }, () => [ssds, hdds] as const))
const FAST: ClassLayout = { kind: 'ssd', code: { k: 4, m: 2 }, smallOnSsd: false }
const WIDE: ClassLayout = { kind: 'hdd', code: { k: 8, m: 3 }, smallOnSsd: true }
const summary = (drives: PlacementDrive[], layout: ClassLayout): string => {
  const { plan, isOnKind, isCarried } = chooseClassPlan(drives, layout, 'auto')
  return `${plan!.k}+${plan!.m} ${plan!.keeps} ${isCarried ? 'carried' : isOnKind ? 'narrower' : 'all drives'}`
}
const defined = (name: string, layout: ClassLayout): StorageClass => ({ ...layout, name, sinceMs: 0, definedMs: 0 })
const slotsOf = (drives: PlacementDrive[], ...classes: StorageClass[]) =>
  new RegionSlots({ drives, classes, defaultCode: 'auto', nodeId: 'host0', turns: 0 })
const hostsOf = fc.array(fc.tuple(fc.nat(4), fc.nat(6)), { minLength: 1, maxLength: 7 })

test('a class gives up data shards before parity, and its kind before protection', () => {
  assert.equal(summary(same(4, 2, 6), FAST), '4+2 node carried')
  assert.equal(summary(same(4, 2, 6), WIDE), '8+3 node carried')
  assert.equal(summary(same(3, 2, 6), WIDE), '6+3 node narrower')
  assert.equal(summary(same(5, 1, 6), FAST), '3+2 node narrower')
  assert.equal(summary(same(1, 2, 12), FAST), '4+2 drive all drives')
  assert.equal(summary(cluster([6, 4], [0, 4], [0, 4]), FAST), '4+2 node all drives')
})

test('the refusal names what is missing', () => {
  assert.equal(classObstacle(same(4, 2, 6), WIDE, 'auto'), '')
  assert.equal(classObstacle(same(1, 2, 6), WIDE, 'auto'), '8+3 needs 11 hdd drives, and 6 take new data')
  assert.match(classObstacle(same(3, 2, 6), WIDE, 'auto'), /needs hdd drives on 4 hosts .* they are on 3/)
  assert.match(classObstacle(same(3, 0, 6), { ...FAST, code: null }, 'auto'), /it needs 3 ssd drives, and 0 take/)
})

test('without a definition, all drives take the default code', () => {
  fc.assert(
    fc.property(hostsOf, (hosts) => {
      const drives = cluster(...hosts)
      assert.deepEqual(chooseClassPlan(drives, PLAIN_LAYOUT, 'auto').plan, chooseErasureCode(drives, 'auto'))
      const slots = slotsOf(drives)
      assert.equal(slots.of('STANDARD_IA'), slots.plain)
    }),
  )
})

test('a class survives as much as on all drives, and so do its small objects', () => {
  fc.assert(
    fc.property(hostsOf, fc.constantFrom(FAST, WIDE), (hosts, layout) => {
      const drives = cluster(...hosts)
      fc.pre(drives.length > 0)
      const own = slotsOf(drives, defined('STANDARD', layout)).of('STANDARD')
      const onAll = slotsOf(drives, defined('STANDARD', { ...layout, kind: null, smallOnSsd: false })).of('STANDARD')
      assert.ok(own.survived!.drives >= Math.min(onAll.survived!.drives, layout.code!.m))
      if (onAll.plan!.keeps === 'node') assert.ok(own.survived!.nodes >= 1)
      for (const { k, members, fullCopies } of own.shapes(true)) {
        const places = members.map((driveId) => drives.find((drive) => drive.driveId === driveId)!)
        const survived = lossesSurvived(k, places)!
        assert.ok(survived.drives === own.survived!.drives && survived.nodes >= own.survived!.nodes)
        if (own.isOnKind && !fullCopies) assert.ok(places.every(({ kind }) => kind === layout.kind))
      }
    }),
    { numRuns: 60 },
  )
})

test('small objects go to SSDs only if those survive as many lost hosts', () => {
  const kindsOfCopies = (drives: PlacementDrive[]) => {
    const copies = slotsOf(drives, defined('STANDARD_IA', WIDE)).of('STANDARD_IA').shapes(true)
    const members = new Set(copies.filter(({ fullCopies }) => fullCopies).flatMap((group) => group.members))
    return [...new Set(drives.filter(({ driveId }) => members.has(driveId)).map(({ kind }) => kind))]
  }
  assert.deepEqual(kindsOfCopies(same(4, 1, 6)), ['ssd'])
  assert.deepEqual(kindsOfCopies(cluster([4, 6], [0, 6], [0, 6], [0, 6])), ['hdd'])
  assert.deepEqual(kindsOfCopies(same(1, 3, 12)), ['hdd'])
})

test('a group is wanted only by its own class, also if another class has the same layout', () => {
  const drives = same(4, 2, 6)
  const slots = slotsOf(drives, defined('STANDARD_IA', WIDE), defined('GLACIER_IR', WIDE))
  const shapes = slots.of('GLACIER_IR').shapes(true)
  assert.ok(shapes.every((group) => slots.wants(group)))
  const after = slotsOf(drives, defined('STANDARD', WIDE), defined('STANDARD_IA', WIDE))
  assert.ok(shapes.every((group) => !after.wants(group)))
})

test('full SSDs keep their groups, and what went to disks meanwhile comes back without needless moves', () => {
  const drives = same(1, 4, 12)
  const definition = defined('STANDARD', { ...FAST, code: null })
  const situationWith = (placeable: PlacementDrive[]): DriveSituation => {
    const slots = slotsOf(placeable, definition)
    const { plan: code, survived: fresh, isCarried, isOnKind, parity } = slots.of('STANDARD')
    return {
      placeable,
      known: new Map(drives.map((drive) => [drive.driveId, drive])),
      gone: new Set(),
      lost: new Set(),
      drained: new Map(),
      whole: true,
      code: slots.plain.plan,
      settledCode: slots.plain.plan,
      fresh: slots.plain.survived,
      classes: new Map([['STANDARD', { definition, code, settledCode: code, fresh, isCarried, isOnKind, parity }]]),
    }
  }
  const groupOn = (some: PlacementDrive[]) => ({ id: 1, ...slotsOf(some, definition).of('STANDARD').shapes(false)[0]! })
  const disks = drives.filter(({ kind }) => kind === 'hdd')
  assert.deepEqual(remedyFor(groupOn(drives), situationWith(disks)), { kind: 'none' })
  assert.deepEqual(remedyFor(groupOn(disks), situationWith(drives)), { kind: 're-encode' })
})

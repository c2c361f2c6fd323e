import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TIB } from '../../shared/limits.ts'
import { betterCode, codeOptions, type Assumptions } from './code-options.ts'
import { chooseErasureCode, type PlacementDrive } from './erasure-code.ts'

const cluster = (hosts: number, drives: number): PlacementDrive[] =>
  Array.from({ length: hosts * drives }, (_, i) => ({
    driveId: i.toString(16).padStart(32, '0'),
    nodeId: `host${Math.floor(i / drives)}`,
    zone: '',
    totalBytes: 10 * TIB,
  }))
const ASSUMED: Assumptions = { yearlyFailures: 0.02, usedFraction: 1, driveRate: 50e6, hostRate: 500e6, delayMs: 0 }
const options = (drives: PlacementDrive[], assumed = ASSUMED) =>
  new Map(
    codeOptions(drives, chooseErasureCode(drives, 'auto')!, assumed, () => 0).map((one) => [`${one.k}+${one.m}`, one]),
  )

test('only codes are shown that survive the loss of a host, if the default does', () => {
  assert.deepEqual([...options(cluster(3, 12)).keys()], ['2+2', '3+3', '4+2', '6+3'])
  assert.deepEqual([...options(cluster(1, 8)).keys()], ['2+2', '3+3', '4+2', '6+2'])
  assert.deepEqual([...options(cluster(1, 1)).keys()], ['1+0'])
})

test('8+3 stores more than 4+2, and is safer although its rebuild reads twice as much', () => {
  const codes = options(cluster(12, 24))
  const [narrow, wide] = [codes.get('4+2')!, codes.get('8+3')!]
  assert.equal(Math.round(narrow.usableBytes / TIB), Math.round(2880 / 1.5))
  assert.equal(Math.round(wide.usableBytes / TIB), Math.round(2880 / 1.375))
  assert.deepEqual([narrow.rebuildBytes / TIB, wide.rebuildBytes / TIB], [50, 90])
  assert.deepEqual([narrow.survives.drives, wide.survives.drives], [2, 3])
  assert.ok(wide.yearlyRisk < narrow.yearlyRisk / 10)
})

test('the risk of a mirror on two drives is the textbook 2·λ²·T', () => {
  const { yearlyRisk, rebuildMs } = options(cluster(1, 2)).get('1+1')!
  const expected = 2 * 0.02 ** 2 * (rebuildMs / (365 * 86_400_000))
  assert.ok(Math.abs(yearlyRisk / expected - 1) < 0.001, `${yearlyRisk} against ${expected}`)
})

test('a code is suggested only if it still fits while a host is away', () => {
  const better = (hosts: number, drives: number, code = { k: 4, m: 2 }) => {
    const all = cluster(hosts, drives)
    return betterCode(all, chooseErasureCode(all, code)!)
  }
  assert.equal(better(3, 12), null)
  assert.equal(better(6, 1), null)
  assert.deepEqual(better(4, 12), { k: 6, m: 3 })
  assert.deepEqual(better(5, 12), { k: 8, m: 3 })
  assert.deepEqual(better(1, 12), { k: 8, m: 3 })
  assert.equal(better(12, 24, { k: 8, m: 3 }), null)
  assert.equal(better(12, 24, { k: 8, m: 2 }), null)
})

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { violationOf } from './check.ts'
import { type Content, digestOf } from './content.ts'
import type { State } from './model.ts'
import { type Entry, EXPIRING, type Operation, type Told } from './operations.ts'

const [A, B]: [Content, Content] = [[[1, 0, 8]], [[2, 0, 8]]]
const DONE = { code: '' }
const ABSENT = { code: 'NoSuchKey' }

type Line = [beganMs: number, endedMs: number, operation: Operation, told: Told | null]

const put = (content: Content, tags = '', key = 'a'): Operation => ({
  kind: 'put',
  key,
  content,
  label: '',
  tags,
  condition: {},
  encrypted: false,
})
const copy = (from: string, key: string): Operation => ({
  kind: 'copy',
  key,
  source: { key: from },
  label: '',
  condition: {},
  encrypted: false,
})
const get = (key = 'a'): Operation => ({ kind: 'get', key })
const has = (...contents: Content[]): Told => ({ code: '', digest: digestOf(contents.flat()) })

interface Options {
  versioning?: State['versioning']
  dayMs?: number | null
  movesTo?: string
  mostSituations?: number
}

function verdict(
  lines: Line[],
  { versioning = 'Off', dayMs = null, movesTo, mostSituations }: Options = {},
): string | null {
  const entries = lines.map(([beganMs, endedMs, operation, told], i): Entry => ({
    client: String(i),
    operation,
    told,
    beganMs,
    endedMs,
  }))
  return violationOf(
    { initial: { versioning, switches: false, movesTo, keys: {}, held: {} }, entries, dayMs },
    mostSituations,
  )
}

const allows = (lines: Line[], options?: Options): boolean => verdict(lines, options) === null

test('writes at the same time may come in either order, but a read never goes back', () => {
  const writes: Line[] = [
    [0, 5, put(A), DONE],
    [1, 4, put(B), DONE],
  ]
  assert.ok(allows([...writes, [6, 7, get(), has(A)]]) && allows([...writes, [6, 7, get(), has(B)]]))
  assert.ok(!allows([...writes, [6, 7, get(), has(A)], [8, 9, get(), has(B)]]))
  assert.ok(!allows([...writes, [6, 7, get(), ABSENT]]))
})

test('a write without an answer takes place once, at any later time, or never', () => {
  const lost: Line[] = [
    [0, 1, put(A), DONE],
    [2, Infinity, put(B), null],
  ]
  assert.ok(allows([...lost, [3, 4, get(), has(A)]]))
  assert.ok(allows([...lost, [3, 4, get(), has(A)], [5, 6, get(), has(B)]]))
  assert.ok(!allows([...lost, [3, 4, get(), has(B)], [5, 6, get(), has(A)]]))
})

test('a copy may write what its source no longer has, but not onto the source itself', () => {
  const appended: Line[] = [
    [0, 1, put(A), DONE],
    [3, 4, { kind: 'append', key: 'a', content: B, offset: 8 }, DONE],
  ]
  assert.ok(allows([...appended, [2, 9, copy('a', 'b'), DONE], [5, 6, get('b'), ABSENT], [10, 11, get('b'), has(A)]]))
  assert.ok(allows([...appended, [2, 9, copy('a', 'a'), DONE], [10, 11, get(), has(A, B)]]))
  assert.ok(!allows([...appended, [2, 9, copy('a', 'a'), DONE], [10, 11, get(), has(A)]]))
})

test('a rename happens at one moment', () => {
  const renamed: Line[] = [
    [0, 1, put(A), DONE],
    [2, 9, { kind: 'rename', key: 'b', from: 'a', condition: {} }, DONE],
  ]
  assert.ok(allows([...renamed, [3, 4, get('a'), has(A)], [5, 6, get('b'), has(A)]]))
  assert.ok(!allows([...renamed, [3, 4, get('a'), ABSENT], [5, 6, get('b'), ABSENT]]))
})

test('a version under a legal hold stays', () => {
  const held: Line[] = [
    [0, 1, put(A), { code: '', versionId: 'v' }],
    [2, 3, { kind: 'hold', key: 'a', hold: true }, DONE],
  ]
  const removal: Operation = { kind: 'delete', key: 'a', versionId: 'v', condition: {}, bypass: true }
  assert.ok(allows([...held, [4, 5, removal, { code: 'AccessDenied' }]], { versioning: 'Enabled' }))
  assert.ok(!allows([...held, [4, 5, removal, DONE]], { versioning: 'Enabled' }))
})

test('only an object with the tag expires, and not before its day is over', () => {
  const isGone = (tags: string, atMs: number): boolean =>
    allows(
      [
        [0, 1, put(A, tags), DONE],
        [atMs, atMs + 1, get(), ABSENT],
      ],
      { dayMs: 100 },
    )
  assert.deepEqual([isGone(EXPIRING, 200), isGone(EXPIRING, 50), isGone('', 200)], [true, false, false])
})

describe('storage classes', () => {
  const [HOT, COOL, COLD] = ['STANDARD', 'STANDARD_IA', 'GLACIER_IR']
  const inClass = (storageClass: string, content = A): Operation => ({ ...put(content), storageClass }) as Operation
  const shows = (storageClass: string): [Operation, Told] => [get(), { code: '', storageClass }]
  const lists = (storageClass: string): [Operation, Told] => [
    { kind: 'listVersions', key: 'a' },
    { code: '', versions: [{ versionId: 'null', etag: '', storageClass }] },
  ]
  const inTurn = (...steps: (Operation | [Operation, Told])[]): Line[] =>
    steps.map((step, i) => [2 * i, 2 * i + 1, ...(Array.isArray(step) ? step : ([step, DONE] as const))] as Line)
  const ruled = { movesTo: COOL }

  test('a class changes once, and never goes back', () => {
    assert.ok(allows(inTurn(put(A), shows(HOT), shows(COOL), lists(COOL)), ruled))
    assert.ok(!allows(inTurn(put(A), shows(COOL), shows(HOT)), ruled))
    assert.ok(!allows(inTurn(put(A), lists(COOL), shows(HOT)), ruled))
    assert.ok(!allows(inTurn(put(A), shows(COOL), lists(HOT)), ruled))
    const appended: Operation = { kind: 'append', key: 'a', content: B, offset: 8 }
    assert.ok(!allows(inTurn(put(A), shows(COOL), appended, shows(HOT)), ruled))
  })

  test('only the rule changes a class, and only down the list', () => {
    assert.ok(!allows(inTurn(put(A), shows(COOL))))
    assert.ok(!allows(inTurn(put(A), shows(COLD)), ruled))
    assert.ok(!allows(inTurn(inClass(COLD), shows(COOL)), ruled))
    assert.ok(!allows(inTurn(put([]), shows(COOL)), ruled))
  })

  test('a new version has the class that its write asked for', () => {
    assert.ok(allows(inTurn(put(A), shows(COOL), copy('a', 'a'), shows(HOT), inClass(COLD, B), shows(COLD)), ruled))
    assert.ok(!allows(inTurn(inClass(COOL), shows(HOT)), ruled))
    assert.ok(!allows(inTurn(inClass(COLD), copy('a', 'a'), shows(COLD)), ruled))
  })
})

test('a search that gives up is a finding', () => {
  assert.match(
    verdict(
      [
        [0, 1, put(A), DONE],
        [2, 3, get(), has(A)],
      ],
      { mostSituations: 1 },
    )!,
    /^the search gave up/,
  )
})

/** Each race ends the other way than its answers suggest, and only the last reads show that. */
describe('thirty races in a bucket with versions are decided in a few steps', () => {
  const races = [...Array(30).keys()]
  const wrote = (versionId: string): Told => ({ code: '', versionId })
  const listing = (atMs: number, oldestFirst: string[]): Line => [
    atMs,
    atMs + 1,
    { kind: 'listVersions', key: 'a' },
    { code: '', versions: oldestFirst.toReversed().map((versionId) => ({ versionId, etag: '' })) },
  ]
  const reading = (i: number, versionId: string, told: Told): Line => [
    2000 + 2 * i,
    2001 + 2 * i,
    { kind: 'get', key: 'a', versionId },
    { ...told, versionId },
  ]

  function assertDecided(lines: Line[]): void {
    const options: Options = { versioning: 'Enabled', dayMs: 500, mostSituations: 2000 }
    assert.equal(verdict(lines, options), null)
    assert.match(verdict([...lines, [5000, 5001, get('none'), has(A)]], options)!, /^no order explains/)
  }

  test('two writes', () => {
    const writes = races.flatMap((i): Line[] => [
      [10 * i, 10 * i + 4, put(A), wrote(`a${i}`)],
      [10 * i, 10 * i + 5, put(B), wrote(`b${i}`)],
    ])
    assertDecided([
      ...writes,
      listing(
        1000,
        races.flatMap((i) => [`b${i}`, `a${i}`]),
      ),
    ])
  })

  test('a copy and a write to its source', () => {
    const writes = races.flatMap((i): Line[] => [
      [10 * i, 10 * i + 1, put(A, '', 'b'), wrote(`a${i}`)],
      [10 * i + 2, 10 * i + 4, put(B, '', 'b'), wrote(`b${i}`)],
      [10 * i + 2, 10 * i + 5, copy('b', 'a'), wrote(`c${i}`)],
    ])
    assertDecided([...writes, ...races.map((i) => reading(i, `c${i}`, has(A)))])
  })

  test('a write and a legal hold', () => {
    const writes = races.flatMap((i): Line[] => [
      [10 * i, 10 * i + 1, put(A), wrote(`a${i}`)],
      [10 * i + 2, 10 * i + 4, put(B), wrote(`b${i}`)],
      [10 * i + 2, 10 * i + 5, { kind: 'hold', key: 'a', hold: true }, DONE],
    ])
    assertDecided([
      ...writes,
      listing(
        1000,
        races.flatMap((i) => [`a${i}`, `b${i}`]),
      ),
      ...races.map((i) => reading(i, `a${i}`, { code: '', hold: true })),
    ])
  })

  test('the lifecycle rule and a listing', () => {
    const writes = races.map((i): Line => [10 * i, 10 * i + 1, put(A, EXPIRING), wrote(`a${i}`)])
    assertDecided([
      ...writes,
      [400, 401, put(B), wrote('b')],
      listing(1000, [...races.filter((i) => i % 2 === 0).map((i) => `a${i}`), 'b']),
    ])
  })
})

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TraceFilter, TraceLine } from '../../shared/trace/lines.ts'
import { type TraceNotice, TraceReader } from '../../shared/trace/reader.ts'
import { RequestClock } from './request-clock.ts'
import { joinLines, MAX_WAITING_LINES, TraceTap } from './trace-tap.ts'

const ALL: TraceFilter = { bucket: '', user: '', errors: false, slowerThanMs: 0 }
const lineOf = (more: Partial<TraceLine> = {}): TraceLine =>
  ({ startedMs: 0, durationMs: 1, status: 200, error: '', aborted: false, ...more }) as TraceLine

test('a tap is on only while a reader calls, and a table then returns its own promise again', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const tap = new TraceTap()
  const row = Promise.resolve('row')
  const table = tap.timed({ get: () => row })
  const get = (): Promise<string> => tap.run(new RequestClock(() => 0), () => table.get())
  assert.deepEqual([tap.isOn, get() === row], [false, true])
  for (const isNew of [true, false, false]) {
    assert.equal(tap.take({ readerId: 'one', filter: ALL }).isNew, isNew)
    t.mock.timers.tick(14_000)
    assert.deepEqual([tap.isOn, get() === row], [true, false])
  }
  t.mock.timers.tick(1000)
  assert.deepEqual([tap.isOn, get() === row], [false, true])
})

test('each line is either shown or counted, wherever it finds no room', () => {
  const tap = new TraceTap()
  let room = 10
  let shown = 0
  const notices: TraceNotice[] = []
  const reader = new TraceReader(ALL, {
    isFull: () => shown >= room,
    line: () => void shown++,
    notice: (notice) => void notices.push(notice),
  })
  const failures = { readerId: 'failures', filter: { ...ALL, errors: true } }
  for (const request of [reader.request, failures]) tap.take(request)
  for (let i = 0; i < 2 * MAX_WAITING_LINES; i++) tap.add(lineOf({ key: 'k'.repeat(2000) }))
  tap.add(lineOf({ status: 503 }))
  assert.partialDeepStrictEqual(tap.take(failures), { lines: [{ status: 503 }], dropped: 0 })

  const joined = joinLines([tap.take(reader.request)])
  assert.ok(joined.lines.length < MAX_WAITING_LINES, 'an answer has a limit of its own')
  reader.show({ ...joined, nodes: [] })
  room = Infinity
  reader.show({ lines: [], dropped: 0, nodes: [] })
  const dropped = notices.reduce((sum, notice) => sum + (notice.type === 'dropped' ? notice.count : 0), 0)
  assert.deepEqual([shown, dropped], [10, 2 * MAX_WAITING_LINES + 1 - 10])
})

test('a clock gives each moment to one part', async () => {
  let nowMs = 0
  const clock = new RequestClock(
    () => (nowMs < 7 ? Infinity : 7),
    () => nowMs,
  )
  const until = (ms: number): Promise<void> => Promise.resolve().then(() => void (nowMs = ms))
  await Promise.all([clock.during('metadata', until(2)), clock.during('metadata', until(3))])
  nowMs = 20
  clock.answered()
  await clock.during('storage', until(25))
  nowMs = 100
  assert.equal(clock.firstByteMs, 20)
  assert.deepEqual(clock.read(), { durationMs: 100, spent: { metadataMs: 3, receiveMs: 4, storageMs: 18, sendMs: 75 } })
})

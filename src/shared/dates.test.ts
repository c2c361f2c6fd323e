import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { parseAmzDate, parseHttpDate, parseIsoDate } from './dates.ts'

// No result may depend on the zone of the host, unless the caller asks for that.
process.env['TZ'] = 'Europe/Berlin'

const MOMENT = Date.UTC(1994, 10, 6, 8, 49, 37)

test('ISO 8601 is read with each form of zone, and is UTC without one', () => {
  for (const text of [
    '1994-11-06T08:49:37Z',
    '1994-11-06t08:49:37z',
    '1994-11-06T08:49:37',
    '1994-11-06 08:49:37',
    '1994-11-06T17:49:37+09:00',
    '1994-11-06T17:49:37+0900',
    '1994-11-06 17:49:37+09',
    '1994-11-06 03:19:37 -0530',
    '1994-11-06 08:49:37 UTC',
    '1994-11-06T08:49:37.000000000Z',
  ])
    assert.equal(parseIsoDate(text), MOMENT, text)
  assert.equal(parseIsoDate('1994-11-06T08:49:37.5Z'), MOMENT + 500)
  assert.equal(parseIsoDate('1994-11-06T08:49'), MOMENT - 37_000)
  assert.equal(parseIsoDate('2028-02-29'), Date.UTC(2028, 1, 29))
})

test('what is not ISO 8601, or not in the calendar, is refused', () => {
  for (const text of [
    '',
    '1',
    '2026',
    '01.02.2026',
    '1/2/2026',
    'tomorrow 5',
    '2026-2-3',
    '2026-02-30',
    '2026-02-29',
    '2026-13-01',
    '2026-00-10',
    '2026-01-00',
    '2026-01-01T',
    '2026-01-01T24:00Z',
    '2026-01-01T10:60Z',
    '2026-01-01T10:00:60Z',
    '2026-01-01T10:00+24:00',
    '2026-01-01T10:00+01:60',
    '2026-01-01T10:00 CET',
    ' 2026-01-01',
    '2026-01-01\n',
  ])
    assert.equal(parseIsoDate(text), null, text)
})

test('a time without a zone can be the time of the host, unless its clock skips that time', () => {
  assert.equal(parseIsoDate('2026-01-17 08:00', 'local'), Date.UTC(2026, 0, 17, 7))
  assert.equal(parseIsoDate('2026-07-17 08:00', 'local'), Date.UTC(2026, 6, 17, 6))
  assert.equal(parseIsoDate('2026-07-17 08:00Z', 'local'), Date.UTC(2026, 6, 17, 8))
  assert.equal(parseIsoDate('2026-07-17', 'local'), Date.UTC(2026, 6, 17))
  assert.equal(parseIsoDate('2026-03-29 02:30', 'local'), null)
})

test('the dates of HTTP are read in all their forms', () => {
  for (const text of [
    'Sun, 06 Nov 1994 08:49:37 GMT',
    'Sunday, 06-Nov-94 08:49:37 GMT',
    'Sun Nov  6 08:49:37 1994',
    'Sun, 6 Nov 1994 08:49:37 GMT',
    'Sun, 06 Nov 1994 08:49:37 -0000',
    'Sun, 06 Nov 1994 09:49:37 +0100',
    'Sun, 06 Nov 1994 08:49:37 UTC',
    '06 Nov 1994 08:49:37 GMT',
    'Sun Nov  6 08:49:37 UTC 1994',
  ])
    assert.equal(parseHttpDate(text), MOMENT, text)
  for (const text of ['', '0', 'version 2', 'Mon, 30 Feb 2026 08:49:37 GMT', 'Sun, 06 Nov 1994 08:49:37']) {
    assert.equal(parseHttpDate(text), null, text)
  }
})

test('the date of a signature must be in the calendar', () => {
  assert.equal(parseAmzDate('19941106T084937Z'), MOMENT)
  for (const text of ['20260230T000000Z', '19941106T084937', '19941106']) assert.equal(parseAmzDate(text), null, text)
})

test('every date that JavaScript writes is read back', () => {
  const dates = fc.date({ min: new Date(Date.UTC(1000, 0)), max: new Date(Date.UTC(9999, 11)), noInvalidDate: true })
  fc.assert(
    fc.property(dates, (date) => {
      assert.equal(parseIsoDate(date.toISOString()), date.getTime())
      assert.equal(parseHttpDate(date.toUTCString()), date.getTime() - date.getUTCMilliseconds())
    }),
  )
})

/**
 * Formats dates for answers. The methods of `Date` are slow: they took a sixth of the time of a listing. So the text of
 * the most recent day is cached, and only the time of day is computed for each call.
 */
import { DAY_MS } from '../../shared/s3/lifecycle.ts'

const TWO_DIGITS = Array.from({ length: 60 }, (_, number) => String(number).padStart(2, '0'))

/** Formats a time as ISO 8601, for XML answers. As on S3, the milliseconds are always `.000`. */
export const isoSeconds = (ms: number): string => `${isoDay(ms)}${timeOf(ms)}.000Z`

/** Like `isoSeconds`, but with the milliseconds, as MinIO gives them. */
export const isoMilliseconds = (ms: number): string =>
  `${isoDay(ms)}${timeOf(ms)}.${String(ms - Math.floor(ms / 1000) * 1000).padStart(3, '0')}Z`

/** HTTP's date form (RFC 9110 §5.6.7). */
export const httpDate = (ms: number): string => `${httpDay(ms)}${timeOf(ms)} GMT`

const isoDay = textOfDay((date) => date.toISOString().slice(0, -'00:00:00.000Z'.length))
const httpDay = textOfDay((date) => date.toUTCString().slice(0, -'00:00:00 GMT'.length))

function textOfDay(text: (midnight: Date) => string): (ms: number) => string {
  let last = Number.NaN
  let lastText = ''
  return (ms) => {
    const day = Math.floor(ms / DAY_MS)
    if (day !== last) {
      lastText = text(new Date(day * DAY_MS))
      last = day
    }
    return lastText
  }
}

function timeOf(ms: number): string {
  const seconds = Math.floor(ms / 1000) - Math.floor(ms / DAY_MS) * 86_400
  const minutes = Math.floor(seconds / 60)
  return `${TWO_DIGITS[Math.floor(minutes / 60)]}:${TWO_DIGITS[minutes % 60]}:${TWO_DIGITS[seconds % 60]}`
}

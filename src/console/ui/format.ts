/** Formats amounts and times for people. */
import { parseHttpDate, parseIsoDate } from '../../shared/dates.ts'

export { formatBytes as bytes } from '../../shared/amounts.ts'

const numbers = new Intl.NumberFormat('en')
export const number = (value: number): string => numbers.format(value)
export const count = (value: number, one: string, many = `${one}s`): string =>
  `${number(value)} ${value === 1 ? one : many}`
export const percent = (part: number): string => `${part > 0 && part < 0.01 ? '<1' : Math.round(part * 100)}%`

const dates = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', year: 'numeric' })
const times = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit' })
const exactTimes = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'medium' })

/** Converts a time to milliseconds. Returns NaN if the text is not a date. */
const timeMs = (time: string | number): number =>
  typeof time === 'number' ? time : (parseIsoDate(time) ?? parseHttpDate(time) ?? Number.NaN)

/** Formats a time, such as `Today, 10:41` or `24 Dec 2026`. */
export function when(time: string | number, now = Date.now()): string {
  const date = new Date(timeMs(time))
  if (Number.isNaN(date.getTime())) return '–'
  const day = dates.format(date)
  return day === dates.format(now) ? `Today, ${times.format(date)}` : day
}
export const exactly = (time: string | number): string => exactTimes.format(timeMs(time))

/** Formats a duration, such as `2 min` or `3 h 20 min`. */
export function duration(seconds: number): string {
  if (seconds < 60) return `${Math.max(1, Math.round(seconds))} s`
  const minutes = Math.round(seconds / 60)
  if (minutes < 60) return `${minutes} min`
  const hours = Math.floor(minutes / 60)
  if (hours < 48) return minutes % 60 === 0 ? `${hours} h` : `${hours} h ${minutes % 60} min`
  return `${Math.round(hours / 24)} days`
}
export const ago = (time: string | number, now = Date.now()): string => `${duration((now - timeMs(time)) / 1000)} ago`

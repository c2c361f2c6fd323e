/** How fast data may move at some hours of the day. Pure. */

/** From one time of the day until another, which may be on the next day. */
export interface RateWindow {
  /** Minutes since midnight. */
  from: number
  to: number
  /** IANA name, such as Europe/Berlin. */
  timezone: string
  /** Bytes a second. null: no limit. */
  rate: number | null
}

/** The rate at a moment: that of the window, or the general one. If several windows fit, the lowest rate holds. */
export function rateAt(general: number | null, windows: readonly RateWindow[], timeMs: number): number | null {
  const open = windows.filter(({ from, to, timezone }) => {
    const minute = minuteOfDay(timeMs, timezone)
    return from < to ? minute >= from && minute < to : minute >= from || minute < to
  })
  if (open.length === 0) return general
  const lowest = Math.min(...open.map(({ rate }) => rate ?? Infinity))
  return lowest === Infinity ? null : lowest
}

/** Formatters by time zone. They are kept, because creating a formatter is slow. */
const clocks = new Map<string, Intl.DateTimeFormat>()

/** @throws RangeError if there is no such time zone */
export function minuteOfDay(timeMs: number, timezone: string): number {
  let clock = clocks.get(timezone)
  if (clock === undefined)
    clocks.set(
      timezone,
      (clock = new Intl.DateTimeFormat('en-GB', {
        timeZone: timezone,
        hour: '2-digit',
        minute: '2-digit',
        hourCycle: 'h23',
      })),
    )
  const [hour, minute] = clock.format(timeMs).split(':').map(Number)
  return hour! * 60 + minute!
}

/** `22:00`. */
export const timeOfDay = (minutes: number): string =>
  `${String(Math.floor(minutes / 60)).padStart(2, '0')}:${String(minutes % 60).padStart(2, '0')}`

/** `22:00 to 06:00 (Europe/Berlin)`. */
export const windowName = ({ from, to, timezone }: Pick<RateWindow, 'from' | 'to' | 'timezone'>): string =>
  `${timeOfDay(from)} to ${timeOfDay(to)} (${timezone})`

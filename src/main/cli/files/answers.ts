/** Checks what a server answers. The address may be that of the console, of a proxy or of any web server. */
import { parseHttpDate, parseIsoDate } from '../../../shared/dates.ts'
import { FileCommandError } from './outcome.ts'

/** A date in a listing or a header. @throws FileCommandError */
export function answeredDate(text = ''): Date {
  const ms = parseIsoDate(text) ?? parseHttpDate(text)
  if (ms === null) throw new FileCommandError(`the server has sent "${text}" instead of a date`)
  return new Date(ms)
}

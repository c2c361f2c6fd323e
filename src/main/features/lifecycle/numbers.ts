/** Reads the numbers and dates in the XML of lifecycle rules. */
import { parseIsoDate } from '../../../shared/dates.ts'
import { DAY_MS } from '../../../shared/s3/lifecycle.ts'
import { invalidArgument, malformedXml } from '../../s3/errors.ts'
import { childText, type XmlElement } from '../../s3/xml/reader.ts'

/**
 * Reads the child element `name` as a whole number from 1 to `most`.
 * @throws S3Error MalformedXML, InvalidArgument
 */
export function positive(within: XmlElement, name: string, most = Infinity): number {
  const number = wholeNumber(within, name)
  if (number === undefined) throw malformedXml(`${within.name} needs ${name}`)
  if (number === 0 || number > most) {
    const limit = most === Infinity ? '' : ` of at most ${most}`
    throw invalidArgument(
      `'${name}' for ${within.name} action must be a positive integer${limit}`,
      name,
      String(number),
    )
  }
  return number
}

export function wholeNumber(within: XmlElement, name: string): number | undefined {
  const text = childText(within, name)
  if (text === undefined) return undefined
  if (/^-\d+$/.test(text)) throw invalidArgument(`'${name}' must not be negative`, name, text)
  if (!/^\d{1,15}$/.test(text)) throw malformedXml(`${name} must be a whole number`)
  return Number(text)
}

/** @throws S3Error MalformedXML, InvalidArgument */
export function midnightOf(date: string): number {
  const dateMs = parseIsoDate(date)
  if (dateMs === null) throw malformedXml('Date must be like 2030-01-01T00:00:00Z')
  if (dateMs % DAY_MS !== 0) throw invalidArgument("'Date' must be at midnight GMT", 'Date', date)
  return dateMs
}

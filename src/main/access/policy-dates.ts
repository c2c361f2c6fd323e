/** Dates in the conditions of policies: seconds since 1970, or ISO 8601. Without a zone they are UTC. */
import { parseIsoDate } from '../../shared/dates.ts'

/** NaN if it is not a date. */
export const dateMs = (value: string): number =>
  /^\d+$/.test(value) ? Number(value) * 1000 : (parseIsoDate(value) ?? Number.NaN)

/**
 * Earlier versions stored policies with dates such as 30 February. These keep their meaning, because a policy that
 * cannot be read locks everybody out. New policies cannot have such dates: see `invalidDates`.
 */
export function storedDateMs(value: string): number {
  const ms = dateMs(value)
  if (!Number.isNaN(ms) || !/^\d{4}-\d\d-\d\d/.test(value)) return ms
  return Date.parse(/^[\d-]+[T ][\d:.]+$/.test(value) ? `${value}Z` : value)
}

interface Statement {
  Condition?: Record<string, Record<string, unknown>>
}

/** The dates that only a stored policy may have. @param document a policy that compiles */
export function invalidDates(document: string): string[] {
  const statements = [(JSON.parse(document) as { Statement: Statement | Statement[] }).Statement].flat()
  return statements
    .flatMap(({ Condition = {} }) => Object.entries(Condition))
    .filter(([operator]) => /(^|:)Date/.test(operator))
    .flatMap(([, keys]) => Object.values(keys).flat().map(String))
    .filter((value) => Number.isNaN(dateMs(value)))
}

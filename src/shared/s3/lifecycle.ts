/**
 * Lifecycle rules, as S3 has them: https://docs.aws.amazon.com/AmazonS3/latest/userguide/intro-lifecycle-rules.html
 *
 * An object expires at the first midnight UTC after its days have passed. Tests shorten the day, so its length is a
 * parameter.
 */

export const DAY_MS = 86_400_000

/** Selects the objects of a rule. An object must meet all conditions. An empty filter matches every object. */
export interface LifecycleFilter {
  prefix?: string
  tags?: Record<string, string>
  /** `sizeAbove` and `sizeBelow` are exclusive bounds. */
  sizeAbove?: number
  sizeBelow?: number
}

export interface LifecycleRule {
  id: string
  enabled: boolean
  filter: LifecycleFilter
  /** Set if the client used the older form of rules, which have a prefix instead of a filter. */
  withoutFilter?: true
  /** When current versions expire. Only one of the three fields is set. */
  expiration?: { days?: number; dateMs?: number; deleteMarkers?: boolean }
  /** Noncurrent versions expire after `days`. The newest `keep` of them stay, whatever their age. */
  noncurrent?: { days: number; keep?: number }
  abortUploadsAfterDays?: number
  transitions?: Transition[]
  noncurrentTransitions?: Transition[]
}

/** A move to another storage class, after `days` or from `dateMs` on. */
export interface Transition {
  days?: number
  dateMs?: number
  /** The newest `keep` noncurrent versions stay in their class. */
  keep?: number
  storageClass: string
}

export interface NoncurrentAge {
  noncurrentSinceMs: number | null
  newerNoncurrent: number
}

export interface FilteredObject {
  key: string
  size: number
  tags: Readonly<Record<string, string>>
}

export function matchesFilter(
  { prefix = '', tags = {}, sizeAbove = -1, sizeBelow = Infinity }: LifecycleFilter,
  object: FilteredObject,
): boolean {
  return (
    object.key.startsWith(prefix) &&
    object.size > sizeAbove &&
    object.size < sizeBelow &&
    Object.entries(tags).every(([key, value]) => object.tags[key] === value)
  )
}

/** The cut-off time for a rule with this many days: whatever was written at this time or earlier is due. */
export const daysAgoMs = (days: number, nowMs: number, dayMs: number): number =>
  (Math.floor(nowMs / dayMs) - days) * dayMs

/** Expiry from this date on counts as never: headers and inventories cannot express a year above 9999. */
const NEVER_MS = Date.UTC(10_000, 0)

/** Returns when the current version of an object expires, and by which rule. Returns null if it never expires. */
export function expirationOf(
  rules: readonly LifecycleRule[],
  object: FilteredObject & { modifiedMs: number },
  dayMs: number,
): { atMs: number; ruleId: string } | null {
  let first: { atMs: number; ruleId: string } | null = null
  for (const { id, enabled, filter, expiration: { days, dateMs } = {} } of rules) {
    const atMs = days === undefined ? dateMs : (Math.ceil(object.modifiedMs / dayMs) + days) * dayMs
    if (!enabled || atMs === undefined || atMs >= (first?.atMs ?? NEVER_MS)) continue
    if (matchesFilter(filter, object)) first = { atMs, ruleId: id }
  }
  return first
}

/** Smaller objects move only under a filter that names a size. */
const LEAST_MOVED_BYTES = 128 * 1024

export const transitionsOf = ({ transitions = [], noncurrentTransitions = [] }: LifecycleRule): Transition[] => [
  ...transitions,
  ...noncurrentTransitions,
]

export const transitionFilter = (filter: LifecycleFilter): LifecycleFilter =>
  (filter.sizeAbove ?? filter.sizeBelow) === undefined ? { ...filter, sizeAbove: LEAST_MOVED_BYTES - 1 } : filter

/**
 * The storage classes to which these rules want a version moved by now, each with the time from which it is due.
 * @param age null for the current version
 */
export function dueClasses(
  rules: readonly LifecycleRule[],
  object: FilteredObject & { modifiedMs: number },
  age: NoncurrentAge | null,
  nowMs: number,
  dayMs: number,
): Map<string, number> {
  const sinceMs = age === null ? object.modifiedMs : (age.noncurrentSinceMs ?? Infinity)
  const isDue = ({ days, dateMs = Infinity, keep = 0 }: Transition): boolean =>
    days === undefined
      ? dateMs <= nowMs
      : sinceMs <= daysAgoMs(days, nowMs, dayMs) && (age?.newerNoncurrent ?? 0) >= keep
  const transitions = rules
    .filter(({ filter }) => matchesFilter(transitionFilter(filter), object))
    .flatMap((rule) => (age === null ? rule.transitions : rule.noncurrentTransitions) ?? [])
  const due = new Map<string, number>()
  for (const { days, dateMs, storageClass } of transitions.filter(isDue)) {
    const atMs = days === undefined ? dateMs! : (Math.ceil(sinceMs / dayMs) + days) * dayMs
    due.set(storageClass, Math.min(atMs, due.get(storageClass) ?? Infinity))
  }
  return due
}

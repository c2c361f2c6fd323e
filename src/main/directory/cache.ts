/**
 * A cache for one kind of row, such as buckets or access keys.
 * - A value is cached for `ttlMs`.
 * - "Not found" is cached only for the short `absentTtlMs`, because another node may create the row at any time.
 * - Concurrent lookups of one key share one load.
 * - An expired value is loaded again. While the database is unreachable, the expired value is served.
 * - An invalidated value is never served. The result of a load that began before the invalidation is not cached.
 */
import { withTimeout } from '../../shared/concurrency/timeout.ts'

export interface CacheOptions<V> {
  /**
   * Loads a value from the database. Returns null if there is none.
   * @param known true if this key has had a value before. Load such keys through a separate queue. Otherwise, a client
   * that asks for many nonexistent keys would delay the reload of the existing ones.
   */
  load(key: string, known: boolean): Promise<V | null>
  /** Whether this error from `load` means that the database is unreachable. */
  isAway(error: unknown): boolean
  ttlMs: number
  absentTtlMs: number
  /**
   * The size limit of the cache. A large value counts as several entries (see `weightOf`). Above the limit, the cache
   * evicts the oldest values of the tenant that takes the most space (see `groupOf`). Cached "not found" results have a
   * separate limit, a tenth of this number.
   */
  maxEntries: number
  /**
   * Returns how many entries a value counts as. A value that takes more memory weighs more.
   * @default 1
   */
  weightOf?: (value: V) => number
  /**
   * Returns the group of a value, which is the id of its tenant. Eviction starts with the group that takes the most
   * space, so one tenant cannot evict the values of the others.
   * @default all values are in one group
   */
  groupOf?: (value: V) => number
  nowMs?: () => number
}

export interface Cache<V> {
  get(key: string): Promise<V | null>
  /** Returns the value if it is cached and not expired. This method never loads anything. */
  peek(key: string): V | undefined
  invalidate(key: string): void
  /** Marks every value as expired. Call it when changes in the database may have been missed. */
  expireAll(): void
}

interface Entry<V> {
  /** The cached value, or null if the entry has been invalidated. */
  value: V | null
  /** The value as a resolved promise. It is stored so that `get` need not allocate a promise for each request. */
  answer: Promise<V | null>
  expiresMs: number
  weight: number
  group: number
}

/** How long a request waits for a reload before it uses the expired value instead. */
const REFRESH_WAIT_MS = 1000
/** If reloading an expired value has failed, the expired value is served for this long before the next try. */
const RETRY_AFTER_MS = 1000

export function createCache<V>({
  load,
  isAway,
  ttlMs,
  absentTtlMs,
  maxEntries,
  weightOf = () => 1,
  groupOf = () => 0,
  nowMs = Date.now,
}: CacheOptions<V>): Cache<V> {
  const { values, put, drop } = weighedEntries<V>(maxEntries)
  const absences = new Map<string, number>()
  const loads = new Map<string, Promise<V | null>>()

  const start = (key: string, known: boolean): Promise<V | null> => {
    const loading = loads.get(key)
    if (loading) return loading
    const promise: Promise<V | null> = load(key, known).then(
      (value) => {
        if (loads.get(key) === promise) {
          loads.delete(key)
          keep(key, value)
        }
        return value
      },
      (error: unknown) => {
        if (loads.get(key) === promise) loads.delete(key)
        throw error
      },
    )
    loads.set(key, promise)
    return promise
  }

  const keep = (key: string, value: V | null): void => {
    drop(key)
    absences.delete(key)
    if (value === null) {
      absences.set(key, nowMs() + absentTtlMs)
      for (const oldest of absences.keys()) {
        if (absences.size <= Math.ceil(maxEntries / 10)) break
        absences.delete(oldest)
      }
    } else {
      put(key, {
        value,
        answer: Promise.resolve(value),
        expiresMs: nowMs() + ttlMs,
        weight: weightOf(value),
        group: groupOf(value),
      })
    }
  }

  const refresh = async (key: string, old: Entry<V>): Promise<V | null> => {
    const loading = start(key, true)
    try {
      return await withTimeout(REFRESH_WAIT_MS, loading, () => Promise.reject(LATE))
    } catch (error) {
      if (values.get(key) !== old || (error !== LATE && !isAway(error)))
        return error === LATE ? loading : Promise.reject(error)
      old.expiresMs = nowMs() + RETRY_AFTER_MS
      return old.value
    }
  }

  return {
    get(key) {
      const entry = values.get(key)
      if (entry?.value === null) return start(key, true)
      if (entry) return entry.expiresMs > nowMs() ? entry.answer : refresh(key, entry)
      if ((absences.get(key) ?? 0) > nowMs()) return NOTHING
      return start(key, false)
    },
    peek(key) {
      const entry = values.get(key)
      return entry !== undefined && entry.expiresMs > nowMs() ? (entry.value ?? undefined) : undefined
    },
    invalidate(key) {
      const entry = values.get(key)
      if (entry !== undefined) put(key, { value: null, answer: NOTHING, expiresMs: 0, weight: 1, group: entry.group })
      absences.delete(key)
      loads.delete(key)
    },
    expireAll() {
      for (const entry of values.values()) entry.expiresMs = 0
      absences.clear()
      loads.clear()
    },
  }
}

interface WeighedEntries<V> {
  values: ReadonlyMap<string, Entry<V>>
  /** Adds an entry. While the total weight is above the limit, evicts the oldest entry of the heaviest group. */
  put(key: string, entry: Entry<V>): void
  drop(key: string): void
}

function weighedEntries<V>(maxEntries: number): WeighedEntries<V> {
  const values = new Map<string, Entry<V>>()
  /** The weight of all values together. */
  let weight = 0
  /** The keys of each group, the oldest first. */
  const groups = new Map<number, { keys: Set<string>; weight: number }>()

  const drop = (key: string): void => {
    const entry = values.get(key)
    if (entry === undefined) return
    const group = groups.get(entry.group)!
    weight -= entry.weight
    group.weight -= entry.weight
    group.keys.delete(key)
    if (group.keys.size === 0) groups.delete(entry.group)
    values.delete(key)
  }

  const put = (key: string, entry: Entry<V>): void => {
    drop(key)
    const group = groups.get(entry.group) ?? { keys: new Set(), weight: 0 }
    groups.set(entry.group, group)
    weight += entry.weight
    group.weight += entry.weight
    group.keys.add(key)
    values.set(key, entry)
    while (weight > maxEntries) {
      const heaviest = groups.values().reduce((most, one) => (one.weight > most.weight ? one : most))
      drop(heaviest.keys.values().next().value!)
    }
  }

  return { values, put, drop }
}

const NOTHING = Promise.resolve(null)
const LATE = Symbol('a refresh that takes too long')

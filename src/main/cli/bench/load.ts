/**
 * A load is one kind of request that a benchmark repeats over several connections. This file has the types of loads and
 * their results, and formats the results.
 */
import { KIB, MIB } from '../../../shared/limits.ts'

/** The S3 operations that can be measured. A LIST request reads one page of 1000 keys. */
export const OPERATIONS = ['PUT', 'GET', 'HEAD', 'LIST'] as const
export type Operation = (typeof OPERATIONS)[number]

export interface Load {
  /** DELETE and COPY need a `RequestPattern`. */
  operation: Operation | 'DELETE' | 'COPY'
  /** The size of each object. */
  sizeBytes: number
  connections: number
  /** Whether a PUT signs the SHA-256 of its body, as SDKs do without TLS. */
  signedPayload: boolean
}

/**
 * When a benchmark run stops sending requests: after a duration or after a number of requests, whichever comes first.
 * The run still waits for the requests that are in flight at that moment, and counts them.
 */
export type RunLimit = { durationMs: number } | { requests: number } | { durationMs: number; requests: number }

export interface LoadResult {
  /** The time from the first request to the last response. */
  elapsedMs: number
  /** The number of requests that got a 2xx response. The bytes and latencies below cover only these requests. */
  requests: number
  /** The bytes of object data that were written or read. */
  bodyBytes: number
  /** The median latency, or NaN if no request succeeded. */
  p50Ms: number
  p99Ms: number
  maxMs: number
  /** The number of failed requests for each reason: a status, `timeout`, or the error of the connection. */
  failures: Record<string, number>
  /**
   * The CPU time of the busiest thread that sent requests. If it is close to the elapsed time, the benchmark client
   * limited the result, not the server.
   */
  loadCpuSeconds: number
}

export const perSecond = ({ requests, elapsedMs }: LoadResult): number => requests / (elapsedMs / 1000)

/** Returns the throughput of object data in MB/s (10^6 bytes per second). */
export const throughput = ({ bodyBytes, elapsedMs }: LoadResult): number => bodyBytes / 1e6 / (elapsedMs / 1000)

export const hasFailures = ({ failures }: Pick<LoadResult, 'failures'>): boolean => Object.keys(failures).length > 0

/** Formats the failures, for example as `3x 503, 1x timeout`. Returns `0` if there are none. */
export const failuresOf = ({ failures }: Pick<LoadResult, 'failures'>): string =>
  Object.entries(failures)
    .map(([reason, count]) => `${count}x ${reason}`)
    .join(', ') || '0'

export function addedFailures(results: readonly Pick<LoadResult, 'failures'>[]): Record<string, number> {
  const sums: Record<string, number> = {}
  for (const [reason, count] of results.flatMap(({ failures }) => Object.entries(failures)))
    sums[reason] = (sums[reason] ?? 0) + count
  return sums
}

export const carriesBodies = ({ operation }: Load): boolean => operation === 'PUT' || operation === 'GET'

/** Returns how many objects must be written before a GET, HEAD or LIST load can run. */
export function objectsToRead({ operation, sizeBytes }: Load): number {
  if (operation === 'LIST' || sizeBytes <= 64 * KIB) return 1000
  return sizeBytes <= MIB ? 100 : 4
}

export function sizeName(bytes: number): string {
  if (bytes === 0 || bytes % KIB !== 0) return `${bytes} B`
  return bytes % MIB === 0 ? `${bytes / MIB} MiB` : `${bytes / KIB} KiB`
}

/** Returns the name of a load, such as `PUT 4 KiB (64)`. The number in brackets is the number of connections. */
export function loadName({ operation, sizeBytes, connections }: Load): string {
  if (operation === 'LIST') return `LIST, a page of 1000 (${connections})`
  return operation === 'HEAD' ? `HEAD (${connections})` : `${operation} ${sizeName(sizeBytes)} (${connections})`
}

/** Formats a number with about three significant digits. Returns `-` for NaN or infinity. */
export const figureText = (value: number): string =>
  Number.isFinite(value) ? value.toFixed(value >= 100 ? 0 : value >= 10 ? 1 : 2) : '-'

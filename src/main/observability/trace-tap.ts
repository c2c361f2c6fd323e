/**
 * Collects the lines of the live trace in one thread. A reader is known only by its calls of `take`. So nobody has to
 * say goodbye: the tap forgets a reader that has stopped calling, and is off when it knows none.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import { MIB } from '../../shared/limits.ts'
import type { TraceFilter, TraceLine, TraceLines, TraceRequest } from '../../shared/trace/lines.ts'
import { withMethods } from '../../shared/with-methods.ts'
import type { RequestClock } from './request-clock.ts'

/** A reader is forgotten after this time without a call. */
const READER_TTL_MS = 15_000
/** Further readers are refused. Readers share the lines that wait for them. */
export const MAX_READERS = 64
/** How many lines wait for one reader in one thread. */
export const MAX_WAITING_LINES = 2000
/** The most JSON of one node or region in one answer. It fits into a message between nodes, and into one of gRPC. */
const MAX_ANSWER_BYTES = 2 * MIB

interface Reader extends TraceLines {
  filter: TraceFilter
  expiry: NodeJS.Timeout
}

type Call = (...parameters: unknown[]) => unknown

export class TraceTap {
  readonly #readers = new Map<string, Reader>()
  readonly #running = new AsyncLocalStorage<RequestClock>()

  /** While this is false, a request does nothing else for the trace. */
  get isOn(): boolean {
    return this.#readers.size > 0
  }

  /** Returns the lines since the reader's last call. `isNew` says that the reader was unknown. */
  take({ readerId, filter }: TraceRequest): TraceLines & { isNew: boolean; isRefused?: true } {
    const before = this.#readers.get(readerId)
    this.#forget(readerId)
    if (this.#readers.size >= MAX_READERS) return { lines: [], dropped: 0, isNew: true, isRefused: true }
    const expiry = setTimeout(() => this.#forget(readerId), READER_TTL_MS).unref()
    this.#readers.set(readerId, { filter, lines: [], dropped: 0, expiry })
    return { lines: before?.lines ?? [], dropped: before?.dropped ?? 0, isNew: before === undefined }
  }

  add(line: TraceLine): void {
    for (const reader of this.#readers.values()) {
      if (!passes(line, reader.filter)) continue
      if (reader.lines.length < MAX_WAITING_LINES) reader.lines.push(line)
      else reader.dropped++
    }
  }

  /** Runs `work`. The calls of timed tables in it count on `clock`. */
  run<Result>(clock: RequestClock, work: () => Result): Result {
    return this.#running.run(clock, work)
  }

  /** Wraps a table of a database, so that these methods count as the running request's wait for metadata. */
  timed<Table extends object>(table: Table, methods: readonly string[] = Object.keys(table)): Table {
    const timed: Record<string, Call> = {}
    for (const method of methods) {
      const call = (Reflect.get(table, method) as Call).bind(table)
      timed[method] = (...parameters) => {
        const result = call(...parameters)
        const clock = this.isOn ? this.#running.getStore() : undefined
        return clock !== undefined && result instanceof Promise ? clock.during('metadata', result) : result
      }
    }
    return withMethods(table, timed as Partial<Table>)
  }

  #forget(readerId: string): void {
    clearTimeout(this.#readers.get(readerId)?.expiry)
    this.#readers.delete(readerId)
  }
}

const passes = (line: TraceLine, { bucket, user, errors, slowerThanMs }: TraceFilter): boolean =>
  (bucket === '' || line.bucket === bucket) &&
  (user === '' || line.user === user || `${line.tenant}/${line.user}` === user) &&
  (!errors || line.status >= 400 || (line.error !== '' && line.status !== 304) || line.aborted) &&
  line.durationMs >= slowerThanMs

/** Joins the lines of threads or nodes, in the order of their ends. Lines that do not fit into an answer are dropped. */
export function joinLines(parts: readonly TraceLines[]): TraceLines {
  const all = parts
    .flatMap(({ lines }) => lines)
    .sort((a, b) => a.startedMs + a.durationMs - b.startedMs - b.durationMs)
  let bytes = 0
  const firstDropped = all.findIndex((line) => (bytes += Buffer.byteLength(JSON.stringify(line))) > MAX_ANSWER_BYTES)
  const lines = firstDropped === -1 ? all : all.slice(0, firstDropped)
  return { lines, dropped: parts.reduce((sum, { dropped }) => sum + dropped, all.length - lines.length) }
}

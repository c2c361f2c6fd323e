/**
 * Metrics of one thread that serves requests: requests, bytes, Postgres batches, its event loop. Each thread has
 * a registry of its own; they are added up when Prometheus asks.
 */
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { Counter, Gauge, Histogram, Registry, type MetricObjectWithValues, type MetricValue } from 'prom-client'
import { requestMetrics } from './request-metrics.ts'
import { countRequest, noTraffic, type TrafficCounts } from './traffic.ts'

/** The measurements of one request that was answered or aborted. */
export interface RequestFigures {
  operation: string
  status: number
  durationMs: number
  receivedBytes: number
  sentBytes: number
  aborted: boolean
}

export type MetricValues = MetricObjectWithValues<MetricValue<string>>[]

export interface ThreadMetrics {
  request(figures: RequestFigures): void
  /** Counts one client that was refused or disconnected because of the limit with this name. */
  limited(limit: string): void
  /** Counts lines of access logs that were delivered or dropped. */
  logLines(outcome: 'delivered' | 'dropped', lines: number): void
  /** Counts the open connections of clients. Pass 1 when one opens, and -1 when one closes. */
  connection(change: number): void
  /**
   * Records a batch of metadata writes. `way` says how it was sent to Postgres, and is null if the whole batch failed.
   */
  batch(rows: number, durationMs: number, way: string | null): void
  /** Counts one round trip to a regional database. */
  roundTrip(): void
  /** Requests to S3 and IAM since the thread started. */
  traffic(): TrafficCounts
  /** Returns all metrics as plain data, which can be sent to another thread with `postMessage`. */
  values(): Promise<MetricValues>
}

const SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60]
/**
 * The interval at which the delay of the event loop is sampled. It is long, because each sample wakes the thread. Node
 * includes this interval in the delay that it reports.
 */
const RESOLUTION_MS = 100
const ROWS = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096]

/** Operations that are not counted as traffic of users: health checks (`Probe`), and requests of the console. */
const INTERNAL_OPERATIONS = new Set(['Probe', 'Console'])
export const isTraffic = (operation: string): boolean => !INTERNAL_OPERATIONS.has(operation)

/** Creates the metrics of one thread. `thread` is its name in labels, such as `main` or `gateway-1`. */
export function createThreadMetrics(thread: string, registry = new Registry()): ThreadMetrics {
  const registers = [registry]
  const countInMetrics = requestMetrics(registers, SECONDS)
  const connections = new Gauge({ name: 'anvil_s3_connections', help: 'Open connections of S3 clients', registers })
  const limited = new Counter({
    name: 'anvil_s3_limited_total',
    help: 'How often each limit refused or cut off a client (docs/operate/limits.md)',
    labelNames: ['limit'],
    registers,
  })
  const logLines = new Counter({
    name: 'anvil_access_log_lines_total',
    help: 'Lines of access logs that were delivered or dropped',
    labelNames: ['outcome'],
    registers,
  })
  const batchRows = new Histogram({
    name: 'anvil_metadata_batch_rows',
    help: 'Rows that one batch writes to the regional database',
    buckets: ROWS,
    registers,
  })
  const batchSeconds = new Histogram({
    name: 'anvil_metadata_batch_duration_seconds',
    help: 'From sending a batch to its outcome',
    buckets: SECONDS,
    registers,
  })
  const rowsByWay = new Counter({
    name: 'anvil_metadata_rows_total',
    help: 'Rows of batches by their way to the regional database: copy, array, or fallback (an array after a failed COPY)',
    labelNames: ['way'],
    registers,
  })
  const roundTrips = new Counter({
    name: 'anvil_metadata_round_trips_total',
    help: 'Round trips to the regional database',
    registers,
  })
  watchEventLoop(thread, registers)
  const traffic = noTraffic()
  return {
    request(figures) {
      if (isTraffic(figures.operation)) countRequest(traffic, figures)
      countInMetrics(figures)
    },
    limited(limit) {
      limited.inc({ limit })
    },
    logLines(outcome, lines) {
      logLines.inc({ outcome }, lines)
    },
    connection(change) {
      connections.inc(change)
    },
    batch(rows, durationMs, way) {
      if (way !== null) rowsByWay.inc({ way }, rows)
      batchRows.observe(rows)
      batchSeconds.observe(durationMs / 1000)
    },
    roundTrip() {
      roundTrips.inc()
    },
    traffic: () => traffic,
    values: () => registry.getMetricsAsJSON(),
  }
}

function watchEventLoop(thread: string, registers: Registry[]): void {
  const delay = monitorEventLoopDelay({ resolution: RESOLUTION_MS })
  delay.enable()
  void new Gauge({
    name: 'anvil_event_loop_lag_seconds',
    help: 'How late the event loop of a thread was since the metrics were last read',
    labelNames: ['thread', 'quantile'],
    registers,
    collect() {
      // Report 0 until the first sample exists. Subtract the sampling interval, which Node includes in the delay.
      const seconds = (percentile: number): number =>
        delay.count === 0 ? 0 : Math.max(0, delay.percentile(percentile) / 1e9 - RESOLUTION_MS / 1000)
      this.set({ thread, quantile: '0.5' }, seconds(50))
      this.set({ thread, quantile: '0.99' }, seconds(99))
      this.set({ thread, quantile: '1' }, seconds(100))
      delay.reset()
    },
  })
}

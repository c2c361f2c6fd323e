/** Starts the thread that sends spans to the OpenTelemetry collector. */
import { Worker } from 'node:worker_threads'
import { waitAtMost } from '../../shared/concurrency/timeout.ts'
import type { Logger } from '../../shared/logger.ts'

export interface SpanExporterData {
  nodeId: string
  version: string
  /** The log filter, from the variable RUST_LOG. */
  logFilter: string
}

export interface SpanExporter {
  /** Stops the thread. It waits up to LAST_SPANS_MS for the remaining spans to be sent. */
  stop(): Promise<void>
}

const LAST_SPANS_MS = 1000

export function startSpanExporter(data: SpanExporterData, logger: Logger): SpanExporter {
  const thread = new Worker(new URL('./span-exporter-thread.ts', import.meta.url), { workerData: data, name: 'spans' })
  thread.on('error', (error) =>
    logger.error(
      { err: error },
      'the thread that sends traces has failed: there are no more traces until the node starts again',
    ),
  )
  const ended = new Promise((resolve) => thread.once('exit', resolve))
  return {
    async stop() {
      thread.postMessage('stop')
      await waitAtMost(LAST_SPANS_MS, ended)
      await thread.terminate()
    },
  }
}

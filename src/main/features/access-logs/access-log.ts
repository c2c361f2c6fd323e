/**
 * Buffers the lines of access logs in memory, and periodically writes them as objects into the target buckets. See
 * README.md.
 */
import { waitAtMost } from '../../../shared/concurrency/timeout.ts'
import { TimeSlices } from '../../../shared/time-slices.ts'
import type { TenantId } from '../../../shared/ids.ts'
import { DAY_MS } from '../../../shared/s3/lifecycle.ts'
import { BACKGROUND_END_MS } from '../../../shared/limits.ts'
import { regionForClients } from '../../../shared/s3/region.ts'
import { accountOf, mayDeliver } from '../../access/index.ts'
import type { Bucket } from '../../directory/contract.ts'
import type { AccessLog, AccessLogComponents, EndedRequest, LoggedAccess } from '../../gateway/features.ts'
import { loggedRequest, recordLine } from './record.ts'
import { type Batch, type Logging, WaitingLines } from './waiting-lines.ts'

export interface AccessLogOptions extends AccessLogComponents {
  /** How often the buffered log lines are written to the target buckets. */
  intervalMs: number
  /**
   * The memory limit for buffered log lines. Beyond it, lines are dropped. A write starts early when new lines have
   * filled half of this limit.
   */
  maxBytes: number
  /** Called with the number of lines that were delivered or dropped. */
  onLines(outcome: 'delivered' | 'dropped', lines: number): void
}

/** How many log objects are written in parallel. */
const LANES = 4
/** How many log lines are converted into one Buffer at a time. */
const LINES_TOGETHER = 500

export class BufferedAccessLog implements AccessLog {
  readonly #options: AccessLogOptions
  readonly #timer: NodeJS.Timeout
  readonly #waiting: WaitingLines
  readonly #slices = new TimeSlices()
  readonly #lanes = new Set<Promise<void>>()
  /**
   * The tenants for which writing a log has failed in the current interval. Each tenant causes only one warning per
   * interval.
   */
  readonly #warned = new Set<TenantId>()

  constructor(options: AccessLogOptions) {
    this.#options = options
    this.#waiting = new WaitingLines(options.maxBytes, (lines) => options.onLines('dropped', lines))
    this.#timer = setInterval(() => {
      this.#warned.clear()
      this.#deliver(true)
    }, options.intervalMs).unref()
  }

  add(request: EndedRequest, accesses: readonly LoggedAccess[]): void {
    for (const access of accesses) {
      this.#waiting.add(access.bucket, request.startedMs, recordLine(loggedRequest(request, access)))
      if (this.#waiting.addedBytes > this.#options.maxBytes / 2) this.#deliver(false)
    }
  }

  /** Writes the remaining log lines. Lines that are not written within BACKGROUND_END_MS are lost. */
  async close(): Promise<void> {
    clearInterval(this.#timer)
    this.#deliver(true)
    await waitAtMost(BACKGROUND_END_MS, Promise.all(this.#lanes))
    const lost = this.#waiting.lines
    if (lost > 0) this.#options.logger.warn({ lines: lost }, 'the last lines of access logs could not be written')
  }

  /** Starts to write the buffered log lines. @param retry whether to also write the batches that failed before */
  #deliver(retry: boolean): void {
    this.#waiting.close(retry)
    while (this.#lanes.size < LANES) {
      const batch = this.#waiting.take()
      if (batch === undefined) return
      const lane: Promise<void> = this.#writeFrom(batch, () => this.#lanes.delete(lane))
      this.#lanes.add(lane)
    }
  }

  /** Writes the batch `first`, and then further batches until none is waiting. Never rejects. */
  async #writeFrom(first: Batch, ended: () => void): Promise<void> {
    for (let batch: Batch | undefined = first; batch !== undefined; batch = this.#waiting.take()) {
      try {
        const outcome = (await this.#write(batch)) ? 'delivered' : 'dropped'
        this.#waiting.done(batch)
        this.#options.onLines(outcome, batch.lines.length)
      } catch (error) {
        this.#waiting.failed(batch)
        this.#warn(batch, error)
      }
      await this.#slices.pause()
    }
    ended()
  }

  #warn({ source: { name, tenantId } }: Batch, error: unknown): void {
    if (this.#warned.has(tenantId)) return
    this.#warned.add(tenantId)
    this.#options.logger.warn(
      { err: error, bucket: name, tenantId },
      'an access log could not be written, trying again',
    )
  }

  /**
   * Writes one batch of log lines as an object into the target bucket, and returns true. Returns false if that bucket
   * is gone, or does not allow the write.
   */
  async #write({ source, logging, eventMs, id, lines }: Batch): Promise<boolean> {
    const key = logKey(
      logging,
      source,
      logging.keyFormat === 'EventTime' ? Math.floor(eventMs / DAY_MS) * DAY_MS : this.#options.now(),
      id,
    )
    const target = await this.#options.directory.bucket(logging.target)
    if (target === null || target.region !== source.region || target.tenantId !== source.tenantId) return false
    if (!mayDeliver({ service: 'logging.s3.amazonaws.com', source, target, key, byPolicy: logging.byPolicy }))
      return false
    await this.#options.store.writeObject({ bucket: target, key, contentType: 'text/plain' }, chunksOf(lines))
    return true
  }
}

/** Joins log lines into Buffers. The lines contain only ASCII, so the fast latin1 encoding is correct. */
function* chunksOf(lines: readonly string[]): Generator<Buffer> {
  for (let at = 0; at < lines.length; at += LINES_TOGETHER)
    yield Buffer.from(lines.slice(at, at + LINES_TOGETHER).join(''), 'latin1')
}

/**
 * Builds the key of a log object, in the format of AWS:
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/ServerLogs.html#server-log-keyname-format
 */
export function logKey(
  { prefix, keyFormat = 'SimplePrefix' }: Logging,
  { name, tenantId, region }: Pick<Bucket, 'name' | 'tenantId' | 'region'>,
  timeMs: number,
  id: string,
): string {
  const time = new Date(timeMs).toISOString().slice(0, 19).replace(/[T:]/g, '-')
  const folders =
    keyFormat === 'SimplePrefix'
      ? ''
      : `${accountOf(tenantId)}/${regionForClients(region)}/${name}/${time.slice(0, 10).replaceAll('-', '/')}/`
  return `${prefix}${folders}${time}-${id}`
}

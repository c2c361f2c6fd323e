/**
 * Access logs of buckets. Lines are kept in memory and written as objects from time to time, as on AWS without a
 * promise: a node that is killed loses its last ones.
 *
 * A delivery is no request, so it is never logged itself. That is why a bucket can log into itself, or two into each
 * other.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { TimeSlices } from '../../../shared/time-slices.ts'
import type { TenantId } from '../../../shared/ids.ts'
import { DAY_MS } from '../../../shared/s3/lifecycle.ts'
import { BACKGROUND_END_MS } from '../../../shared/limits.ts'
import type { Logger } from '../../../shared/logger.ts'
import { regionForClients } from '../../../shared/s3/region.ts'
import { accountOf, mayDeliver } from '../../access/index.ts'
import type { Bucket, Directory } from '../../directory/contract.ts'
import type { ObjectStore } from '../../objects/contract.ts'
import { type LoggedRequest, recordLine } from './record.ts'
import { type Batch, type Logging, WaitingLines } from './waiting-lines.ts'

export interface AccessLogOptions {
  store: Pick<ObjectStore, 'writeObject'>
  directory: Pick<Directory, 'bucket'>
  logger: Logger
  /** How often lines are written. */
  intervalMs: number
  /** Of lines in memory. When half of it has been added, they are written at once. Above it, lines are dropped. */
  maxBytes: number
  now: () => number
  /** Called with what became of a number of lines. */
  onLines(outcome: 'delivered' | 'dropped', lines: number): void
}

/** Objects that are written at once. */
const LANES = 4
/** Lines that are encoded at once. */
const LINES_TOGETHER = 500

export class AccessLog {
  readonly #options: AccessLogOptions
  readonly #timer: NodeJS.Timeout
  readonly #waiting: WaitingLines
  readonly #slices = new TimeSlices()
  readonly #lanes = new Set<Promise<void>>()
  /** Tenants whose logs have failed in this interval. Each gets one warning. */
  readonly #warned = new Set<TenantId>()

  constructor(options: AccessLogOptions) {
    this.#options = options
    this.#waiting = new WaitingLines(options.maxBytes, (lines) => options.onLines('dropped', lines))
    this.#timer = setInterval(() => {
      this.#warned.clear()
      this.#deliver(true)
    }, options.intervalMs).unref()
  }

  /** Its bucket has an access log. */
  add(request: LoggedRequest): void {
    this.#waiting.add(request.bucket, request.startedMs, recordLine(request))
    if (this.#waiting.addedBytes > this.#options.maxBytes / 2) this.#deliver(false)
  }

  /** Writes what is there. What cannot be written soon is lost. */
  async close(): Promise<void> {
    clearInterval(this.#timer)
    this.#deliver(true)
    await Promise.race([Promise.all(this.#lanes), sleep(BACKGROUND_END_MS, undefined, { ref: false })])
    const lost = this.#waiting.lines
    if (lost > 0) this.#options.logger.warn({ lines: lost }, 'the last lines of access logs could not be written')
  }

  /** @param retry also what could not be written before */
  #deliver(retry: boolean): void {
    this.#waiting.close(retry)
    while (this.#lanes.size < LANES) {
      const batch = this.#waiting.take()
      if (batch === undefined) return
      const lane: Promise<void> = this.#writeFrom(batch, () => this.#lanes.delete(lane))
      this.#lanes.add(lane)
    }
  }

  /** Writes batches until none is due. Never rejects. */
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

  /** False: the target is gone, or does not allow it. */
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

/** The lines are ASCII. */
function* chunksOf(lines: readonly string[]): Generator<Buffer> {
  for (let at = 0; at < lines.length; at += LINES_TOGETHER)
    yield Buffer.from(lines.slice(at, at + LINES_TOGETHER).join(''), 'latin1')
}

/** https://docs.aws.amazon.com/AmazonS3/latest/userguide/ServerLogs.html#server-log-keyname-format */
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

/**
 * Records what happens in the region, for `anvil cluster events`. `note` returns at once. While the database is down,
 * entries wait in memory, and keep the time at which they happened.
 */
import { randomUUID } from 'node:crypto'
import { BoundedMap } from '../../shared/cache/bounded-map.ts'
import type { NodeId } from '../../shared/ids.ts'
import type { Happening, Journal } from '../../shared/journal.ts'
import type { Logger } from '../../shared/logger.ts'
import { monotonicMs } from '../../shared/monotonic.ts'
import type { MetadataPart, ObjectMetadata } from '../metadata/contract.ts'

export interface JournalOptions {
  metadata: MetadataPart<{ journal: 'add' }> & Pick<ObjectMetadata, 'health'>
  nodeId: NodeId
  logger: Logger
  /** How many entries may wait in memory. Beyond that, the oldest are dropped. @default 1000 */
  most?: number
  /** The pause before a failed write is retried. @default 5 s */
  retryMs?: number
}

/** Entries wait this long, so that those which happen together are written in one batch. */
const BATCH_DELAY_MS = 200
/**
 * How many deduplication keys (`Happening.once`) are remembered, so that this process does not write the same entry
 * twice.
 */
const MAX_REMEMBERED_KEYS = 1000

type Entry = Happening & { key: string; sinceMs: number }

export class RegionJournal implements Journal {
  readonly #options: JournalOptions
  readonly #notedKeys = new BoundedMap<string, true>(MAX_REMEMBERED_KEYS)
  #waiting: Entry[] = []
  #beingWritten: Entry[] = []
  #dropped = 0
  #timer: NodeJS.Timeout | null = null
  #writing: Promise<void> = Promise.resolve()
  #stopped = false

  constructor(options: JournalOptions) {
    this.#options = options
  }

  note(happening: Happening): void {
    const key = happening.once ?? randomUUID()
    if (this.#notedKeys.has(key)) return
    if (happening.once !== undefined) {
      this.#notedKeys.set(key, true)
    }
    this.#waiting.push({ ...happening, key, sinceMs: monotonicMs() })
    if (this.#waiting.length > (this.#options.most ?? 1000)) {
      this.#waiting.shift()
      this.#dropped++
    }
    this.#schedule(BATCH_DELAY_MS)
  }

  /** The entries that are not in the database yet. While it is down, these are the newest events. */
  get unwritten(): (Happening & { timeMs: number })[] {
    return [...this.#beingWritten, ...this.#waiting].map(({ kind, text, details, sinceMs }) => ({
      timeMs: Math.round(Date.now() - (monotonicMs() - sinceMs)),
      kind,
      text,
      details,
    }))
  }

  /** Writes the waiting entries, if the database is up. */
  async stop(): Promise<void> {
    this.#stopped = true
    if (this.#timer !== null) clearTimeout(this.#timer)
    await this.#writing
    if (this.#options.metadata.health().state === 'ok') await this.#write()
  }

  #schedule(ms: number): void {
    if (this.#stopped) return
    this.#timer ??= setTimeout(() => {
      this.#writing = this.#write().finally(() => {
        this.#timer = null
        if (this.#waiting.length > 0) this.#schedule(this.#options.retryMs ?? 5000)
      })
    }, ms)
  }

  async #write(): Promise<void> {
    const { metadata, nodeId, logger } = this.#options
    const entries = (this.#beingWritten = this.#waiting.splice(0))
    if (entries.length === 0) return
    try {
      await metadata.journal.add(
        nodeId,
        entries.map(({ sinceMs, ...entry }) => ({ ...entry, ageMs: monotonicMs() - sinceMs })),
      )
      if (this.#dropped > 0)
        logger.warn({ events: this.#dropped }, 'events were lost while the database was away: too many waited')
      this.#dropped = 0
    } catch (error) {
      this.#waiting.unshift(...entries)
      logger.debug({ err: error, events: entries.length }, 'events could not be written, trying again')
    } finally {
      this.#beingWritten = []
    }
  }
}

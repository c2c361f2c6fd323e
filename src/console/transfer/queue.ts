/**
 * Uploads many files. Small files are sent in one piece, large files in parts. Only a few requests run at a time. An
 * interrupted upload continues with the parts that the node already has, even in a new page, if the user chooses the
 * same file again. An existing object is replaced only if the user agrees.
 */
import pLimit from 'p-limit'
import { forEachOf } from '../../shared/concurrency/for-each.ts'
import { pauseAfter, type Pauses } from '../../shared/backoff.ts'
import { ONE_PIECE_BYTES, type Part, partsOf } from './parts.ts'

export interface Target {
  bucket: string
  key: string
}

export interface SentPart {
  etag: string
  size: number
}

type OnSent = (bytes: number) => void

/** The requests of an upload. Their errors have the HTTP status in `status`, or 0 if the connection failed. */
export interface Transport {
  exists(target: Target, signal: AbortSignal): Promise<boolean>
  /** Uploads a file in one request. If `replace` is false, the status 412 means that the object exists. */
  put(target: Target, file: Blob, options: { replace: boolean; onSent: OnSent; signal: AbortSignal }): Promise<void>
  /** Whether the object has the content of this file. False if the user may not read the object. */
  holds(target: Target, file: Blob, signal: AbortSignal): Promise<boolean>
  begin(target: Target, type: string, signal: AbortSignal): Promise<string>
  parts(target: Target, uploadId: string, signal: AbortSignal): Promise<Map<number, SentPart>>
  putPart(
    target: Target,
    uploadId: string,
    number: number,
    body: Blob,
    options: { onSent: OnSent; signal: AbortSignal },
  ): Promise<string>
  complete(
    target: Target,
    uploadId: string,
    etags: readonly string[],
    options: { replace: boolean; signal: AbortSignal },
  ): Promise<void>
  abort(target: Target, uploadId: string): Promise<void>
}

/** Stores the ids of unfinished multipart uploads, so that they can be resumed after the page was closed. */
export interface Memory {
  read(name: string): string | null
  write(name: string, uploadId: string | null): void
}

export type UploadState = 'waiting' | 'running' | 'paused' | 'exists' | 'failed' | 'done'

export interface Upload extends Target {
  readonly id: number
  readonly file: File
  state: UploadState
  sent: number
  error: string
}

interface Entry extends Upload {
  replace: boolean
  /** The id of a multipart upload and the ETags of its parts. This field is null until all parts are sent. */
  parts: { uploadId: string; etags: readonly string[] } | null
  abort: AbortController
}

const MAX_REQUESTS = 4
const MAX_TRIES = 5
const RETRY_PAUSES: Pauses = { firstMs: 500, longestMs: Infinity }

export class UploadQueue {
  readonly #transport: Transport
  readonly #memory: Memory
  readonly #changed: () => void
  readonly #wait: (ms: number) => Promise<void>
  #entries: Entry[] = []
  #lastId = 0
  #running = 0
  readonly #requests = pLimit(MAX_REQUESTS)

  constructor({
    transport,
    memory,
    changed,
    wait = (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
  }: {
    transport: Transport
    memory: Memory
    changed: () => void
    wait?: (ms: number) => Promise<void>
  }) {
    this.#transport = transport
    this.#memory = memory
    this.#changed = changed
    this.#wait = wait
  }

  get uploads(): readonly Upload[] {
    return this.#entries
  }

  add(bucket: string, files: readonly { key: string; file: File }[]): void {
    for (const { key, file } of files) {
      this.#entries.push({
        id: ++this.#lastId,
        bucket,
        key,
        file,
        state: 'waiting',
        sent: 0,
        error: '',
        replace: false,
        parts: null,
        abort: new AbortController(),
      })
    }
    this.#fill()
  }

  /** Continues an upload after a pause or a failure. With `replace`, the upload replaces an existing object. */
  resume(upload: Upload, { replace = false } = {}): void {
    const entry = upload as Entry
    if (!['paused', 'failed', 'exists'].includes(entry.state)) return
    Object.assign(entry, {
      state: 'waiting',
      error: '',
      replace: entry.replace || replace,
      abort: new AbortController(),
    })
    this.#fill()
  }

  /** Stops the requests of an upload. The node keeps the parts that it has. */
  pause(upload: Upload): void {
    const entry = upload as Entry
    if (entry.state !== 'running' && entry.state !== 'waiting') return
    entry.state = 'paused'
    entry.abort.abort()
    this.#changed()
  }

  /** Removes an upload from the list, and its parts from the node. */
  async cancel(upload: Upload): Promise<void> {
    const entry = upload as Entry
    this.#entries = this.#entries.filter((one) => one !== entry)
    entry.abort.abort()
    this.#changed()
    const uploadId = this.#memory.read(nameOf(entry))
    if (entry.state === 'done' || uploadId === null) return
    this.#memory.write(nameOf(entry), null)
    await this.#transport.abort(entry, uploadId)
  }

  clear(): void {
    this.#entries = this.#entries.filter(({ state }) => state !== 'done')
    this.#changed()
  }

  #fill(): void {
    for (const entry of this.#entries) {
      if (this.#running >= MAX_REQUESTS) break
      if (entry.state === 'waiting') void this.#run(entry)
    }
    this.#changed()
  }

  async #run(entry: Entry): Promise<void> {
    entry.state = 'running'
    this.#running++
    const { signal } = entry.abort
    try {
      await (entry.file.size <= ONE_PIECE_BYTES ? this.#sendWhole(entry, signal) : this.#sendParts(entry, signal))
      if (!signal.aborted) entry.state = 'done'
    } catch (error) {
      if (!signal.aborted) this.#failed(entry, error)
    } finally {
      this.#running--
      this.#fill()
    }
  }

  #failed(entry: Entry, error: unknown): void {
    entry.abort.abort() // stops the other parts of this file
    entry.state = statusOf(error) === 412 ? 'exists' : 'failed'
    if (statusOf(error) === 404) entry.parts = null // the node has deleted this upload
    entry.error = error instanceof Error ? error.message : String(error)
  }

  async #sendWhole(entry: Entry, signal: AbortSignal): Promise<void> {
    const { replace, file } = entry
    try {
      await this.#request(signal, () =>
        this.#transport.put(entry, file, { replace, signal, onSent: (bytes) => this.#count(entry, signal, bytes) }),
      )
    } catch (error) {
      // The status 412 means that the object exists. An earlier attempt may have stored it and lost the response. So
      // treat 412 as a success if the object has this file's content.
      if (statusOf(error) !== 412 || !(await this.#request(signal, () => this.#transport.holds(entry, file, signal))))
        throw error
    }
    if (!signal.aborted) this.#count(entry, signal, file.size)
  }

  async #sendParts(entry: Entry, signal: AbortSignal): Promise<void> {
    const { uploadId, etags } = (entry.parts ??= await this.#sendMissing(entry, signal))
    // It is safe to retry `complete`: the node gives the same response as the first time.
    await this.#request(signal, () =>
      this.#transport.complete(entry, uploadId, etags, { replace: entry.replace, signal }),
    )
    this.#memory.write(nameOf(entry), null)
  }

  /** Sends the parts that the node does not have. */
  async #sendMissing(entry: Entry, signal: AbortSignal): Promise<NonNullable<Entry['parts']>> {
    const { file } = entry
    const parts = partsOf(file.size)
    const { uploadId, there } = await this.#begin(entry, signal)
    const etags: string[] = []
    const sent = new Map<number, number>()
    const tell = (number: number, bytes: number): void => {
      sent.set(number, bytes)
      this.#count(
        entry,
        signal,
        sent.values().reduce((sum, one) => sum + one, 0),
      )
    }
    const missing: Part[] = []
    for (const part of parts) {
      const known = there.get(part.number)
      if (known?.size === part.end - part.start) {
        etags[part.number - 1] = known.etag
        tell(part.number, known.size)
      } else missing.push(part)
    }
    await forEachOf(missing, MAX_REQUESTS, async ({ number, start, end }) => {
      etags[number - 1] = await this.#request(signal, () =>
        this.#transport.putPart(entry, uploadId, number, file.slice(start, end), {
          signal,
          onSent: (bytes) => tell(number, bytes),
        }),
      )
      tell(number, end - start)
    })
    return { uploadId, etags }
  }

  async #begin(entry: Entry, signal: AbortSignal): Promise<{ uploadId: string; there: Map<number, SentPart> }> {
    // Check for an existing object first. Otherwise the user learns of it only after uploading gigabytes.
    if (!entry.replace && (await this.#request(signal, () => this.#transport.exists(entry, signal))))
      throw Object.assign(new Error('An object with this name exists.'), { status: 412 })
    const known = this.#memory.read(nameOf(entry))
    if (known !== null) {
      try {
        return {
          uploadId: known,
          there: await this.#request(signal, () => this.#transport.parts(entry, known, signal)),
        }
      } catch (error) {
        if (statusOf(error) !== 404) throw error // 404 means that the old upload is gone, so begin a new one.
      }
    }
    const uploadId = await this.#request(signal, () => this.#transport.begin(entry, entry.file.type, signal))
    this.#memory.write(nameOf(entry), uploadId)
    return { uploadId, there: new Map() }
  }

  #count(entry: Entry, signal: AbortSignal, bytes: number): void {
    if (signal.aborted) return
    entry.sent = Math.min(bytes, entry.file.size)
    this.#changed()
  }

  /**
   * Runs a request once fewer than MAX_REQUESTS are running. Retries it after a connection failure or a server error.
   */
  async #request<T>(signal: AbortSignal, run: () => Promise<T>): Promise<T> {
    for (let tries = 1; ; tries++) {
      try {
        return await this.#requests(() => {
          signal.throwIfAborted()
          return run()
        })
      } catch (error) {
        const status = statusOf(error)
        if (signal.aborted || tries >= MAX_TRIES || !(status === 0 || status >= 500) || status === 501) throw error
      }
      await this.#wait(pauseAfter(tries, RETRY_PAUSES))
    }
  }
}

/** The HTTP status of an error; -1 if the error does not come from a request. */
const statusOf = (error: unknown): number => (error as { status?: number }).status ?? -1

/**
 * The key under which `Memory` stores an upload's id. Choosing the same file for the same object gives the same key.
 */
const nameOf = ({ bucket, key, file }: Entry): string => `upload ${bucket}/${key} ${file.size} ${file.lastModified}`

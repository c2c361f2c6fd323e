/** One round: a few clients work on a few new keys at the same time, and then everything is read. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Answer, Call } from '../chaos/client.ts'
import type { Random } from '../chaos/random.ts'
import { s3Path } from '../support/sigv4.ts'
import type { History } from './check.ts'
import { bytesOf } from './content.ts'
import { type BucketKind, type Choice, Draw } from './draw.ts'
import type { State } from './model.ts'
import { type Entry, type Operation, READS, type Told } from './operations.ts'
import { CLASS, given, LABEL, type Place, requestOf, textOf, toldBy, type Upload } from './requests.ts'

/** Sends a request to one of the nodes. @param what the kind of the request, for statistics */
export type Send = (what: string, call: Call) => Promise<Answer>

export interface RoundOptions extends Place {
  kind: BucketKind
  send: Send
  random: Random
  /** The day of the bucket's lifecycle rule; null: it has none. */
  dayMs: number | null
  /** What the keys `a`, `b` and `c` hold at the beginning. @default nothing */
  keys?: State['keys']
  /** Operations that the clients leave out. */
  without?: readonly Choice[]
  /** Whether the clients also use HEAD, listings of keys and listings of parts. @default false */
  looks?: boolean
  /** Whether some writes name a storage class. @default false */
  classes?: boolean
  /** See State. */
  movesTo?: string
  /** How long each of the last reads is tried again while nodes do not answer. @default 600_000 */
  readPatienceMs?: number
}

const PART_BYTES = 5 * 1024 * 1024

export class Round implements History {
  readonly initial: State
  readonly entries: Entry[] = []
  readonly dayMs: number | null
  readonly place: Place
  readonly #options: RoundOptions
  readonly #draw: Draw
  #uploads = 0

  constructor(options: RoundOptions) {
    const { kind, bucket, prefix, dayMs, keys = {}, random, without, looks, classes, movesTo } = options
    const versioning = (
      { plain: 'Off', switching: 'Off', versioned: 'Enabled', locked: 'Enabled', suspended: 'Suspended' } as const
    )[kind]
    this.initial = { versioning, switches: kind === 'switching', movesTo, keys, held: {} }
    this.dayMs = dayMs
    this.place = { bucket, prefix }
    this.#options = options
    this.#draw = new Draw(random, this.entries, { kind, expires: dayMs !== null, without, looks, classes })
  }

  async play(): Promise<void> {
    const { random, movesTo } = this.#options
    // Some rounds last for some days of the lifecycle rules. Objects move when a day ends, so their rounds outlast one.
    const share = random.chance(0.15) ? 1 / 2 : movesTo === undefined ? 0 : 1 / 5
    const pauseMs = (this.dayMs ?? 0) * share
    await this.#ask('first', this.#draw.operation('put'))
    await Promise.all(Array.from({ length: random.between(2, 4) }, (_, i) => this.#client(`client ${i + 1}`, pauseMs)))
    await this.readAll()
  }

  /** Adds reads of every version to the history. It can be called again later. */
  async readAll(): Promise<void> {
    for (const key of this.#draw.keys) {
      const { versions = [] } = await this.#read({ kind: 'listVersions', key })
      await this.#read({ kind: 'get', key })
      for (const { versionId } of versions.filter(({ etag }) => etag !== undefined)) {
        await this.#read({ kind: 'get', key, versionId })
        await this.#read({ kind: 'getTags', key, versionId })
      }
    }
  }

  /** It stops after a write without an answer. Each of those doubles what the check must search. */
  async #client(client: string, pauseMs: number): Promise<void> {
    for (let left = 12; left > 0; left--) {
      const choice = this.#draw.choice()
      const told =
        choice === 'upload' ? await this.#upload(client) : await this.#ask(client, this.#draw.operation(choice))
      if (told === null) return
      if (pauseMs > 0) await sleep(this.#options.random.between(0, pauseMs))
    }
  }

  async #ask(client: string, operation: Operation, upload?: Upload): Promise<Told | null> {
    const answer = await this.#options.send(operation.kind, requestOf(this.place, operation, upload))
    const told = toldBy(answer, operation)
    // A read without an answer has changed nothing. The same holds for a part, because its upload is never completed
    // then.
    if (told !== null || !(READS.has(operation.kind) || operation.kind === 'copyPart')) {
      this.entries.push({
        client,
        operation,
        told,
        beganMs: answer.beganMs,
        endedMs: told === null ? Infinity : answer.endedMs,
      })
    }
    return told
  }

  async #read(operation: Operation): Promise<Told> {
    const { readPatienceMs = 600_000 } = this.#options
    for (const endMs = performance.now() + readPatienceMs; performance.now() < endMs; await sleep(500)) {
      const told = await this.#ask('last', operation)
      if (told !== null) return told
    }
    throw new Error(`no answer to ${JSON.stringify({ ...this.place, ...operation })}`)
  }

  async #upload(client: string): Promise<Told | null> {
    const { send, random, bucket, prefix } = this.#options
    const draw = this.#draw
    const [key, label, isCopied, storageClass] = [draw.key(), draw.label(), random.chance(0.5), draw.storageClass()]
    const path = s3Path(bucket, prefix + key)
    const begun = await send('createUpload', {
      method: 'POST',
      path,
      query: { uploads: '' },
      headers: given({ [LABEL]: label, [CLASS]: storageClass }),
    })
    if (begun.status !== 200 || !begun.whole) return null
    const upload: Upload = { key, uploadId: textOf(begun.body.toString(), 'UploadId')!, etags: [] }
    const { uploadId, etags } = upload
    const parts = [...(random.chance(0.05) ? [draw.content(0, PART_BYTES)] : []), ...(isCopied ? [] : [draw.content()])]
    for (const part of parts) {
      const sent = await send('uploadPart', {
        method: 'PUT',
        path,
        query: { uploadId, partNumber: String(etags.length + 1) },
        body: bytesOf(part),
      })
      if (sent.status !== 200) return null
      etags.push(sent.headers.etag!)
    }
    if (this.#options.looks === true) await this.#checkParts(path, upload)
    const name = `upload ${++this.#uploads}`
    let told: Told | null = isCopied
      ? await this.#ask(client, { kind: 'copyPart', upload: name, source: draw.name(), range: draw.range() }, upload)
      : { code: '' }
    if (told?.code === '') {
      if (isCopied) etags.push(told.digest!)
      told = await this.#ask(
        client,
        {
          kind: 'complete',
          key,
          upload: name,
          before: parts.flat(),
          isCopied,
          label,
          condition: draw.condition(key),
          storageClass,
        },
        upload,
      )
    }
    if (told !== null && told.code !== '') await send('abortUpload', { method: 'DELETE', path, query: { uploadId } })
    return told
  }

  /** No other client uses the upload, so its listing needs no model. */
  async #checkParts(path: string, { uploadId, etags }: Upload): Promise<void> {
    const { status, body } = await this.#options.send('listParts', { method: 'GET', path, query: { uploadId } })
    // `send` judges whether a request may fail.
    if (status === 0 || status >= 500) return
    const digestsIn = (text: string): string[] => text.match(/(?<="|&quot;|<ETag>)[\da-f]{32}/g) ?? []
    assert.deepEqual(digestsIn(body.toString()), digestsIn(etags.join()), `the parts of ${path}`)
  }
}

/** Reads refs and manifests for the hub, and keeps parsed manifests in the memory of one gateway thread. */
import { AnvilError } from '../../../shared/errors.ts'
import { MIB } from '../../../shared/limits.ts'
import type { HubRequest } from '../../gateway/features.ts'
import { type Answer, discardAnswer } from '../../gateway/http/answer.ts'
import { S3Error, toS3Error } from '../../s3/errors.ts'
import { LayoutError, type Manifest, MAX_MANIFEST_BYTES, MAX_REFS_BYTES } from './layout.ts'
import { parseManifest, parseRefs, type Refs } from './layout.ts'

/** The limit for the stored size of the cached manifests. A full cache is emptied. */
const CACHE_BYTES = 32 * MIB
const CACHE_ENTRIES = 1000

export const readRefs = (request: HubRequest, key: string): Promise<Refs | null> =>
  unlessHidden(key, async () => parseRefs(await bodyOf(await request.read('GET', key), MAX_REFS_BYTES)))

export class Manifests {
  readonly #cache = new Map<string, Promise<Manifest>>()
  #cachedBytes = 0
  #loadingBytes = 0

  /** Each call asks for the object's ETag. So permissions and changes take effect at once, in spite of the cache. */
  read(request: HubRequest, key: string): Promise<Manifest | null> {
    return unlessHidden(key, async () => {
      const head = await request.read('HEAD', key)
      const bytes = lengthOf(head, MAX_MANIFEST_BYTES)
      const id = `${request.bucket}/${key} ${head.headers.find(([name]) => name === 'ETag')?.[1]}`
      const cached = this.#cache.get(id)
      if (cached === undefined) return this.#load(request, key, id, bytes)
      return cached.catch((error: unknown) => {
        if (error instanceof LayoutError) throw error
        // The request that began to load the manifest has failed, perhaps only because its client has gone.
        return this.#load(request, key, id, bytes)
      })
    })
  }

  async #load(request: HubRequest, key: string, id: string, bytes: number): Promise<Manifest> {
    if (this.#loadingBytes + bytes > CACHE_BYTES) throw new AnvilError('SlowDown', 'too many manifests are being read')
    const manifest = request.read('GET', key).then(async (got) => parseManifest(await bodyOf(got, MAX_MANIFEST_BYTES)))
    if (this.#cachedBytes + bytes > CACHE_BYTES || this.#cache.size >= CACHE_ENTRIES) this.#cache.clear()
    this.#cachedBytes = (this.#cache.size === 0 ? 0 : this.#cachedBytes) + bytes
    this.#cache.set(id, manifest)
    this.#loadingBytes += bytes
    return manifest.finally(() => (this.#loadingBytes -= bytes))
  }
}

/** Returns null if the object or its bucket is missing, and also if the caller may not read the object. */
async function unlessHidden<T>(key: string, read: () => Promise<T>): Promise<T | null> {
  try {
    return await read()
  } catch (error) {
    if (error instanceof LayoutError) throw new S3Error('Damaged', 409, `${key} is damaged: ${error.message}`)
    if ([403, 404].includes(toS3Error(error).status)) return null
    throw error
  }
}

function lengthOf({ body }: Answer, maxBytes: number): number {
  if (!('length' in body) || body.length > maxBytes) throw new LayoutError(`it has more than ${maxBytes} bytes`)
  return body.length
}

async function bodyOf(answer: Answer, maxBytes: number): Promise<Buffer> {
  try {
    const bytes = Buffer.alloc(lengthOf(answer, maxBytes))
    for (let at = 0; at < bytes.length && answer.body.kind === 'source';) {
      const { source } = answer.body
      if ((await source.ready()) === 0) throw new Error('the body ended early')
      const copied = source.copy(bytes.subarray(at))
      source.consume(copied)
      at += copied
    }
    return bytes
  } finally {
    discardAnswer(answer)
  }
}

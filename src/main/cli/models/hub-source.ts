/** Reads one commit from the Hugging Face hub, or from another server with its routes. */
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { getCACertificates } from 'node:tls'
import { MIB } from '../../../shared/limits.ts'
import { checkedFile, isObject, isSha1, MAX_LINE_BYTES } from '../../features/models/layout.ts'
import type { Repo, RepoFile } from '../../features/models/layout.ts'
import { isRetryable, type S3Client, S3Failure } from '../../s3/client.ts'
import { uriEncode, uriEncodePath } from '../../s3/percent.ts'
import { type Filter, isWanted } from '../files/filters.ts'
import { EXIT_FAILED, EXIT_NOT_FOUND, EXIT_REFUSED, EXIT_WRONG_USE } from '../files/outcome.ts'
import { explained, FileCommandError } from '../files/outcome.ts'
import type { Source } from './source.ts'

const SILENT_MS = 60_000
const MAX_REDIRECTS = 10
const MAX_JSON_BYTES = 64 * MIB
const MAX_PAGES = 2000
/** A pull with patterns can take a few files from a repository that is too large as a whole. */
const MAX_LISTED_FILES = 1_000_000
const EXIT_BY_STATUS: Record<number, number> = { 401: EXIT_REFUSED, 403: EXIT_REFUSED, 404: EXIT_NOT_FOUND }

/** @param client gives its retries, its signal and its trusted certificates */
export async function hubSource(client: S3Client, repo: Repo, revision: string, filters: Filter[]): Promise<Source> {
  const hub = new HubClient(client)
  const api = `${hub.endpoint}/api/${repo.kind}s/${repo.name}`
  const { value: described } = await hub.json(`${api}/revision/${uriEncode(revision)}`)
  if (!isObject(described) || !isSha1(described['sha'])) throw hub.notAHub()
  const { sha: commit, pipeline_tag, library_name, tags } = described
  if (isSha1(revision) && commit !== revision) throw hub.notAHub()
  const files: RepoFile[] = []
  let sourceFiles = 0
  let url: string | null = `${api}/tree/${commit}?recursive=true`
  for (let pages = 1; url !== null; pages++) {
    const { value: page, next } = await hub.json(url)
    if (!Array.isArray(page) || !page.every(isObject)) throw hub.notAHub()
    for (const { path, size, oid, lfs } of page.filter(({ type }) => type === 'file')) {
      sourceFiles++
      if (!isWanted(filters, String(path))) continue
      const sha256 = isObject(lfs) ? String(lfs['oid']) : undefined
      if (sha256?.startsWith('*') === true)
        throw new FileCommandError(`${repo.name} is gated: set HF_TOKEN to a token that may read it`, EXIT_REFUSED)
      files.push(checkedFile({ path, size, oid, sha256 }))
    }
    if (sourceFiles > MAX_LISTED_FILES || pages > MAX_PAGES)
      throw new FileCommandError(`the hub's list of the files of ${repo.name} is too long`)
    url = next
  }
  const info = { pipeline_tag, library_name, tags }
  const base = `${hub.endpoint}/${repo.kind === 'dataset' ? 'datasets/' : ''}${repo.name}/resolve/${commit}`
  return {
    commit,
    files,
    sourceFiles,
    info: Buffer.byteLength(JSON.stringify(info)) < MAX_LINE_BYTES / 2 ? info : {},
    read: ({ path, size }, from) => hub.download(`${base}/${uriEncodePath(path)}`, from, size),
  }
}

class HubClient {
  readonly endpoint: string
  readonly #origin: string
  readonly #token = process.env['HF_TOKEN']?.trim() ?? ''
  readonly #client: S3Client
  readonly #agents: Record<string, http.Agent>

  constructor(client: S3Client) {
    const url = URL.parse(process.env['HF_ENDPOINT']?.trim() || 'https://huggingface.co')
    if (url === null || !/^https?:$/.test(url.protocol))
      throw new FileCommandError('HF_ENDPOINT must be a URL such as https://huggingface.co', EXIT_WRONG_USE)
    if (/[^!-~]/.test(this.#token)) throw new FileCommandError('HF_TOKEN has signs that no token has', EXIT_WRONG_USE)
    this.#origin = url.origin
    this.endpoint = url.origin + url.pathname.replace(/\/+$/, '')
    this.#client = client
    const options = { keepAlive: true, proxyEnv: process.env }
    const ca = client.connection.ca === undefined ? undefined : [...getCACertificates(), client.connection.ca]
    this.#agents = { 'http:': new http.Agent(options), 'https:': new https.Agent({ ...options, ca }) }
    client.signal?.addEventListener('abort', () => Object.values(this.#agents).forEach((agent) => agent.destroy()))
  }

  notAHub(): FileCommandError {
    return new FileCommandError(`${this.endpoint} does not answer as the Hugging Face hub does`)
  }

  /** Returns a JSON answer, and the URL of its next page. */
  json(url: string): Promise<{ value: unknown; next: string | null }> {
    return this.#retrying(async () => {
      const answer = await this.#get(url, {})
      const chunks: Buffer[] = []
      let bytes = 0
      for await (const chunk of answer as AsyncIterable<Buffer>) {
        if ((bytes += chunk.length) > MAX_JSON_BYTES) throw this.notAHub()
        chunks.push(chunk)
      }
      const link = /<([^>]*)>;\s*rel="next"/.exec(String(answer.headers['link']))?.[1]
      try {
        return { value: JSON.parse(Buffer.concat(chunks).toString()), next: link ? new URL(link, url).href : null }
      } catch {
        throw this.notAHub()
      }
    })
  }

  /** After a lost connection, the download goes on where it was. It gives up only if it gets no further. */
  async *download(url: string, from: number, size: number): AsyncGenerator<Buffer> {
    let chunks: AsyncIterator<Buffer> | undefined
    const next = async (): Promise<IteratorResult<Buffer>> => {
      const running = chunks
      chunks = undefined
      const current = running ?? this.#bytesFrom(url, from)
      const result = await current.next()
      chunks = current
      return result
    }
    try {
      while (from < size) {
        const { done, value } = await this.#retrying(next)
        if (done === true) return
        from += value.length
        yield value
      }
      await chunks?.next() // Reading the end of the answer frees the connection for the next file.
    } finally {
      await chunks?.return?.()
    }
  }

  async *#bytesFrom(url: string, from: number): AsyncGenerator<Buffer> {
    const answer = await this.#get(url, from === 0 ? {} : { range: `bytes=${from}-` })
    // A server may ignore the range, and send the whole file.
    let skip = answer.statusCode === 206 ? 0 : from
    for await (const chunk of answer as AsyncIterable<Buffer>) {
      if (skip < chunk.length) yield chunk.subarray(skip)
      skip = Math.max(0, skip - chunk.length)
    }
  }

  /** Follows redirects. Only the hub's own origin gets the token. */
  async #get(first: string, headers: Record<string, string>): Promise<IncomingMessage> {
    let url = URL.parse(first)
    for (let redirects = 0; redirects <= MAX_REDIRECTS && url !== null && url.protocol in this.#agents; redirects++) {
      const mayHaveToken = this.#token !== '' && url.origin === this.#origin
      const answer = await this.#send(
        url,
        mayHaveToken ? { ...headers, authorization: `Bearer ${this.#token}` } : headers,
      )
      const { statusCode: status = 0, headers: answered } = answer
      if (status < 300) return answer
      answer.destroy()
      if (status >= 400 || answered.location === undefined)
        throw new S3Failure(status, '', String(answered['x-error-message'] ?? answer.statusMessage))
      url = URL.parse(answered.location, url.href)
    }
    throw this.notAHub()
  }

  #send(url: URL, headers: Record<string, string>): Promise<IncomingMessage> {
    this.#client.signal?.throwIfAborted()
    const options = { agent: this.#agents[url.protocol], headers: { ...headers, 'user-agent': 'anvil' } }
    return new Promise((resolve, reject) => {
      const call = (url.protocol === 'https:' ? https : http).get(url, options, resolve).on('error', reject)
      call.setTimeout(SILENT_MS, () => call.destroy(new Error(`no answer for ${SILENT_MS / 1000} s`)))
    })
  }

  /** Retries `work`. The last error names the hub, so that nobody looks for its cause in the bucket. */
  async #retrying<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await this.#client.retrying(work)
    } catch (error) {
      if (!(error instanceof S3Failure)) {
        const why = explained(error, this.endpoint)
        throw why === null ? error : new FileCommandError(why.text, why.exitCode)
      }
      const exitCode = EXIT_BY_STATUS[error.status] ?? EXIT_FAILED
      const advice = isRetryable(error) ? 'try again later' : 'check the name, the revision and HF_TOKEN'
      throw new FileCommandError(`${this.endpoint} answers ${error.status} (${error.message}): ${advice}`, exitCode)
    }
  }
}

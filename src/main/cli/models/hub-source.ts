/** Reads one commit from the Hugging Face hub, or from another server with its routes. */
import http from 'node:http'
import tls from 'node:tls'
import { formatAge } from '../../../shared/amounts.ts'
import { isObject } from '../../../shared/json/is-object.ts'
import { MIB } from '../../../shared/limits.ts'
import { tlsFailureText } from '../../../shared/tls/failures.ts'
import { checkedFile, isSha1, MAX_FILES, MAX_LINE_BYTES, type RepoFile } from '../../features/models/layout.ts'
import { readBearerToken } from '../../s3/bearer-token.ts'
import { type S3Client, S3Failure } from '../../s3/client.ts'
import { isPackedToken } from '../../s3/packed-token.ts'
import { uriEncode, uriEncodePath } from '../../s3/percent.ts'
import { type Filter, isWanted } from '../files/filters.ts'
import { EXIT_REFUSED, EXIT_WRONG_USE, exitCodeOf, FileCommandError } from '../files/outcome.ts'
import { secondsToWait, withinRateLimit } from './rate-limit.ts'
import type { Source } from './source.ts'
import type { StoredRepo } from './stored-repo.ts'

const MAX_JSON_BYTES = 64 * MIB
const MAX_PAGES = 2000
const HUB = (process.env['HF_ENDPOINT']?.trim() || 'https://huggingface.co').replace(/\/+$/, '')
const TOKEN = process.env['HF_TOKEN']?.trim() ?? ''
/** HF_TOKEN may still hold a token from `anvil token`. Only an Anvil may get such a token. */
const SENDS_TOKEN =
  TOKEN !== '' && (HUB.includes('/-/hf/') || (!isPackedToken(TOKEN) && readBearerToken(TOKEN) === null))

export async function hubSource(repo: StoredRepo, revision: string, filters: Filter[]): Promise<Source> {
  const { client, kind, name } = repo
  if (!/^https?:\/\/[^@]+$/.test(HUB) || !URL.canParse(HUB))
    throw new FileCommandError('HF_ENDPOINT must be a URL such as https://huggingface.co', EXIT_WRONG_USE)
  if (/[^!-~]/.test(TOKEN)) throw new FileCommandError('HF_TOKEN has signs that no token has', EXIT_WRONG_USE)
  http.setGlobalProxyFromEnv()
  if (client.connection.ca) tls.setDefaultCACertificates([...tls.getCACertificates(), client.connection.ca])
  const { value: described } = await json(client, `${HUB}/api/${kind}s/${name}/revision/${uriEncode(revision)}`)
  const { sha: commit, pipeline_tag, library_name, tags, anvilSourceFiles } = isObject(described) ? described : {}
  if (!isSha1(commit) || (isSha1(revision) && commit !== revision)) throw notAHub()
  const files: RepoFile[] = []
  let sourceFiles = 0
  let url: string | undefined = `${HUB}/api/${kind}s/${name}/tree/${commit}?recursive=true`
  for (let pages = 1; url !== undefined; pages++) {
    const { value: page, next } = await json(client, url)
    if (!Array.isArray(page) || !page.every(isObject)) throw notAHub()
    for (const { path, size, oid, lfs } of page.filter(({ type }) => type === 'file')) {
      sourceFiles++
      if (!isWanted(filters, String(path))) continue
      const sha256 = isObject(lfs) ? String(lfs['oid']) : undefined
      if (sha256?.[0] === '*') throw new FileCommandError(`${name} is gated: HF_TOKEN needs access`, EXIT_REFUSED)
      files.push(checkedFile({ path, size, oid, sha256 }))
    }
    if (files.length > MAX_FILES) throw new FileCommandError(`a pull takes at most ${MAX_FILES} files: use --include`)
    if (pages > MAX_PAGES) throw new FileCommandError(`${name} has too many files`)
    url = next
  }
  // Another Anvil may have only some files of the commit.
  if (typeof anvilSourceFiles === 'number') sourceFiles = Math.max(sourceFiles, anvilSourceFiles)
  const fields = { pipeline_tag, library_name, tags }
  const info = Buffer.byteLength(JSON.stringify(fields)) < MAX_LINE_BYTES / 2 ? fields : {}
  const base = `${HUB}/${kind === 'dataset' ? 'datasets/' : ''}${name}/resolve/${commit}/`
  const read: Source['read'] = ({ path, size }, from) => download(client, base + uriEncodePath(path), from, size)
  return { commit, files, sourceFiles, info, read }
}

const notAHub = (): FileCommandError => new FileCommandError(`${HUB} does not answer as the Hugging Face hub does`)

/** Returns a JSON answer, and the URL of its next page. */
const json = (client: S3Client, url: string): Promise<{ value: unknown; next: string | undefined }> =>
  retrying(client, async () => {
    const { body, headers } = await get(client, url, {})
    const chunks: Uint8Array[] = []
    let bytes = 0
    for await (const chunk of body ?? []) {
      if ((bytes += chunk.length) > MAX_JSON_BYTES) throw notAHub()
      chunks.push(chunk)
    }
    const link = /<([^>]*)>;\s*rel="next"/.exec(headers.get('link') ?? '')?.[1]
    return { value: JSON.parse(Buffer.concat(chunks).toString()), next: link && new URL(link, url).href }
  })

/** After a lost connection, the download resumes. It fails only if all retries bring no new bytes. */
async function* download(client: S3Client, url: string, from: number, size: number): AsyncGenerator<Uint8Array> {
  async function* rest(): AsyncGenerator<Uint8Array, void> {
    if (from === size) return
    const { status, body } = await get(client, url, from === 0 ? {} : { range: `bytes=${from}-` })
    let skip = status === 206 ? 0 : from // A server may ignore the range, and send the whole file.
    for await (const chunk of body ?? []) {
      if (skip < chunk.length) yield chunk.subarray(skip)
      skip = Math.max(0, skip - chunk.length)
    }
  }
  let chunks = rest()
  const restart = (error: unknown): never => {
    chunks = rest()
    throw error
  }
  try {
    for (let chunk; (chunk = (await retrying(client, () => chunks.next().catch(restart))).value);) {
      from += chunk.length
      yield chunk
    }
  } finally {
    await chunks.return()
  }
}

/** Only the hub's own origin gets the token. `fetch` drops the token at a redirect to another origin. */
async function get({ signal }: S3Client, url: string, headers: Record<string, string>): Promise<Response> {
  if (SENDS_TOKEN && new URL(url).origin === new URL(HUB).origin) headers['authorization'] = `Bearer ${TOKEN}`
  const answer = await withinRateLimit(HUB, signal, () => fetch(url, { headers, signal }))
  if (answer.ok) return answer
  await answer.body?.cancel()
  const why = `${HUB} answers ${answer.status} (${answer.headers.get('x-error-message') ?? answer.statusText})`
  const seconds = answer.status === 429 ? secondsToWait(answer.headers) : null
  if (seconds !== null) throw new FileCommandError(`${why}: run the command again in ${formatAge(seconds * 1000)}`)
  const status = answer.status === 401 ? 403 : answer.status // Both get the exit code of a refusal.
  throw new S3Failure(status, '', status < 429 ? `${why}: check the name, revision and HF_TOKEN` : why)
}

/** Retries `work` as the S3 client does. The errors name the hub, so that nobody looks for the cause in the bucket. */
function retrying<T>(client: S3Client, work: () => Promise<T>): Promise<T> {
  const asFailure = (error: unknown): never => {
    if (!(error instanceof TypeError)) throw error instanceof SyntaxError ? notAHub() : error
    const { message } = error.cause instanceof Error ? error.cause : error // `fetch` reports the network in this way.
    throw new S3Failure(503, '', tlsFailureText(message, HUB) ?? `${HUB} does not answer: ${message || error.message}`)
  }
  const asMessage = (error: unknown): never => {
    throw error instanceof S3Failure ? new FileCommandError(error.message, exitCodeOf(error.status)) : error
  }
  return client.retrying(() => work().catch(asFailure)).catch(asMessage)
}

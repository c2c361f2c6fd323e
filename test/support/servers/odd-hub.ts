/**
 * A hub that can misbehave. Like the real one, it lists files in pages, and redirects large files to another origin.
 */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import http from 'node:http'
import type { AddressInfo } from 'node:net'

const LFS_BYTES = 1_000_000
const PAGE_ENTRIES = 2

export interface Download {
  path: string
  from: number
  authorization: string | undefined
}

export class OddHub {
  /** The files of `main`, for any repository. */
  files: Record<string, Buffer> = {}
  /** The requests for the contents of files. */
  downloads: Download[] = []
  /** Answers instead of the hub if it returns true. */
  interfere: (download: Download, response: http.ServerResponse) => boolean = () => false
  /** Changes the list of files. */
  listed: (entries: object[]) => object[] = (entries) => entries
  /** The Authorization header that the hub demands, if any. */
  demanded: string | undefined
  readonly #hub = http.createServer((request, response) => this.#answer(request, response))
  readonly #storage = http.createServer((request, response) => this.#send(request.url!.slice(1), request, response))

  static async started(): Promise<OddHub> {
    const hub = new OddHub()
    for (const server of [hub.#hub, hub.#storage]) await once(server.listen(0, '127.0.0.1'), 'listening')
    return hub
  }

  get endpoint(): string {
    return originOf(this.#hub)
  }

  get commit(): string {
    return digest('sha1', ...Object.keys(this.files), ...Object.values(this.files))
  }

  reset(files: Record<string, string | Buffer>): void {
    this.files = Object.fromEntries(Object.entries(files).map(([path, content]) => [path, Buffer.from(content)]))
    this.downloads = []
    this.interfere = () => false
    this.listed = (entries) => entries
    this.demanded = undefined
  }

  close(): void {
    for (const server of [this.#hub, this.#storage]) server.close().closeAllConnections()
  }

  #answer(request: http.IncomingMessage, response: http.ServerResponse): void {
    const { pathname, searchParams } = new URL(request.url!, this.endpoint)
    const path = /\/resolve\/\w+\/(.*)/.exec(pathname)?.[1]
    if (this.demanded !== undefined && request.headers.authorization !== this.demanded) {
      response.writeHead(401, { 'x-error-message': 'Invalid username or password.' }).end()
    } else if (pathname.includes('/revision/')) {
      response.end(JSON.stringify({ sha: this.commit, pipeline_tag: 'fill-mask' }))
    } else if (path === undefined) {
      const entries = this.listed(Object.entries(this.files).map(([name, content]) => entryOf(name, content)))
      const from = Number(searchParams.get('cursor'))
      const to = from + Math.max(PAGE_ENTRIES, Math.floor(entries.length / 10))
      if (to < entries.length) response.setHeader('link', `<${this.endpoint}${pathname}?cursor=${to}>; rel="next"`)
      response.end(JSON.stringify(entries.slice(from, to)))
    } else if (this.files[decodeURIComponent(path)]!.length >= LFS_BYTES) {
      response.writeHead(302, { location: `${originOf(this.#storage)}/${path}` }).end()
    } else this.#send(path, request, response)
  }

  #send(rawPath: string, { headers }: http.IncomingMessage, response: http.ServerResponse): void {
    const from = Number(/\d+/.exec(headers.range ?? '0')![0])
    const download = { path: decodeURIComponent(rawPath), from, authorization: headers.authorization }
    this.downloads.push(download)
    if (this.interfere(download, response)) return
    response.writeHead(from === 0 ? 200 : 206).end(this.files[download.path]!.subarray(from))
  }
}

const originOf = (server: http.Server): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}`

const digest = (algorithm: string, ...parts: (string | Buffer)[]): string =>
  parts.reduce((hash, part) => hash.update(part), createHash(algorithm)).digest('hex')

const entryOf = (path: string, content: Buffer): object => ({
  type: 'file',
  path,
  size: content.length,
  ...(content.length < LFS_BYTES
    ? { oid: digest('sha1', `blob ${content.length}\0`, content) }
    : { oid: digest('sha1', path), lfs: { oid: digest('sha256', content), size: content.length } }),
})

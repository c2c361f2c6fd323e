/** Reads and changes the refs and manifests of one repository, through S3. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isRepoName, LayoutError, manifestKey, MAX_MANIFEST_BYTES, NO_ORG } from '../../features/models/layout.ts'
import { parseManifest, parseRefs } from '../../features/models/layout.ts'
import { type Manifest, type Refs, refsBytes, refsKey, type Repo, repoPrefix } from '../../features/models/layout.ts'
import { type ListPage, spellingsOf } from '../../features/models/spellings.ts'
import { type S3Client, S3Failure } from '../../s3/client.ts'
import { printNotice } from '../output.ts'
import { bucketOf } from '../files/change.ts'
import { objectPages } from '../files/listing.ts'
import { EXIT_WRONG_USE, FileCommandError } from '../files/outcome.ts'
import { type RemotePlace, shown } from '../files/place.ts'
import { put } from '../files/upload.ts'

type Seen = Awaited<ReturnType<S3Client['text']>>
type Parse<T> = (bytes: Buffer) => T | Promise<T>

const MAX_ATTEMPTS = 20

/** Whether a conditional write has failed because somebody else has changed the object. */
export const isConflict = (error: unknown): boolean =>
  error instanceof S3Failure &&
  (error.status === 412 || ['ConditionalRequestConflict', 'NoSuchKey'].includes(error.code))

/** Ignores an S3 error below status 500. Use it for optional steps, where the file can be downloaded instead. */
export function unlessRefused(error: unknown): void {
  if (!(error instanceof S3Failure && error.status < 500)) throw error
}

/** The condition that an object is still as it was seen. */
export const unchanged = (seen: Seen | null): Record<string, string> =>
  seen === null ? { 'if-none-match': '*' } : { 'if-match': seen.headers.etag! }

/** Lists the keys of the objects and of the folders that are directly in a folder. */
async function namesIn(client: S3Client, bucket: string, prefix: string): Promise<string[]> {
  const keys: string[] = []
  for await (const { objects, prefixes } of objectPages(client, bucket, prefix, '/'))
    keys.push(...objects.map(({ key }) => key), ...prefixes)
  return keys
}

export async function* reposIn(client: S3Client, bucket: string): AsyncGenerator<StoredRepo> {
  const foldersIn = async (prefix: string): Promise<string[]> =>
    (await namesIn(client, bucket, prefix)).filter((key) => key !== prefix && key.endsWith('/'))
  for (const kind of ['model', 'dataset'] as const) {
    for (const org of await foldersIn(`${kind}s/`)) {
      for (const folder of await foldersIn(org)) {
        const name = folder.slice(`${kind}s/`.length, -1).replace(new RegExp(`^${NO_ORG}/`), '')
        if (isRepoName(name)) yield new StoredRepo(client, bucket, kind, name)
      }
    }
  }
}

/** Returns the repository with this name. If it has no folder, that may be one whose name differs only in case. */
export async function repoToRemove(asGiven: StoredRepo): Promise<StoredRepo> {
  const spelled = await foldersSpelledLike(asGiven)
  if (spelled.some(({ name }) => name === asGiven.name)) return asGiven
  return (await firstWithRefs(spelled)) ?? spelled[0] ?? asGiven
}

/** Returns the repository that the hub serves for this name, or a new one. A folder without refs may be a stranger's. */
export async function repoToStore(asGiven: StoredRepo): Promise<StoredRepo> {
  const others = (await foldersSpelledLike(asGiven)).filter(({ name }) => name !== asGiven.name)
  return others.length === 0 ? asGiven : ((await firstWithRefs([asGiven, ...others])) ?? asGiven)
}

async function firstWithRefs(repos: StoredRepo[]): Promise<StoredRepo | null> {
  for (const repo of repos) if (await repo.find('HEAD', refsKey(repo)).catch(unlessRefused)) return repo
  return null
}

async function foldersSpelledLike(repo: StoredRepo): Promise<StoredRepo[]> {
  const { client, bucket, kind } = repo
  const folders = new Map<string, string[]>()
  const list: ListPage = async (prefix, after, limit) => {
    if (!folders.has(prefix)) {
      folders.set(prefix, [])
      for await (const page of objectPages(client, bucket, prefix, '/')) folders.get(prefix)!.push(...page.prefixes)
    }
    const later = folders.get(prefix)!.filter((key) => key > after)
    return later.slice(0, limit)
  }
  const spellings = await spellingsOf(repo, list).catch(unlessRefused)
  return (spellings?.found ?? []).map(({ name }) => new StoredRepo(client, bucket, kind, name))
}

export class StoredRepo implements Repo {
  readonly client: S3Client
  readonly bucket: string
  readonly kind: Repo['kind']
  readonly name: string

  constructor(client: S3Client, bucket: string, kind: Repo['kind'], name: string) {
    if (!isRepoName(name))
      throw new FileCommandError(`${name} must be ORG/NAME, with letters, digits and single - _ .`, EXIT_WRONG_USE)
    this.client = client
    this.bucket = bucketOf(bucket).bucket
    this.kind = kind
    this.name = name
  }

  place(key: string): RemotePlace {
    return { kind: 'remote', bucket: this.bucket, key }
  }

  /** Returns null if there is no such object. */
  find(method: 'GET' | 'HEAD', key: string, headers = {}): Promise<Seen | null> {
    return this.client.text({ method, bucket: this.bucket, key, headers }).catch((error: unknown) => {
      if (error instanceof S3Failure && ['NoSuchKey', 'NotFound'].includes(error.code)) return null
      throw error
    })
  }

  /** Lists the commits that have files or a manifest. */
  async commits(): Promise<string[]> {
    const prefix = repoPrefix(this)
    const keys = await namesIn(this.client, this.bucket, prefix)
    return [...new Set(keys.flatMap((key) => /^[0-9a-f]{40}(?=\/$|\.jsonl$)/.exec(key.slice(prefix.length)) ?? []))]
  }

  async manifest(commit: string): Promise<Manifest | null> {
    return (await this.#read(manifestKey(this, commit), parseManifest)).value
  }

  async refs(): Promise<Refs> {
    return (await this.#read(refsKey(this), parseRefs)).value ?? new Map()
  }

  changeRefs(change: (refs: Refs) => void): Promise<void> {
    return this.change(refsKey(this), parseRefs, (before) => {
      const refs: Refs = before ?? new Map()
      change(refs)
      return refsBytes(refs)
    })
  }

  /** Replaces a document. If another command has changed the document meanwhile, `change` runs again. */
  async change<T>(key: string, parse: Parse<T>, change: (before: T | null) => Buffer): Promise<void> {
    const transfer = { client: this.client, moved: () => {} }
    for (let attempt = 1; ; attempt++) {
      const { seen, value } = await this.#read(key, parse)
      const bytes = change(value)
      await parse(bytes) // Never write what the hub would refuse.
      if (bytes.toString() === seen?.text) return
      try {
        return await put(transfer, bytes, this.place(key), 'application/json', unchanged(seen))
      } catch (error) {
        if (!isConflict(error) || attempt === MAX_ATTEMPTS) throw error
      }
      await sleep(Math.random() * 20 * attempt)
    }
  }

  /** A damaged document counts as missing, so that a pull can replace it. A Range header limits the bytes read. */
  async #read<T>(key: string, parse: Parse<T>): Promise<{ seen: Seen | null; value: T | null }> {
    const seen = await this.find('GET', key, { range: `bytes=-${MAX_MANIFEST_BYTES}` })
    try {
      return { seen, value: seen === null ? null : await parse(Buffer.from(seen.text)) }
    } catch (error) {
      if (!(error instanceof LayoutError)) throw error
      printNotice(shown(`anvil: ${key} is damaged, and is not used: ${error.message}`))
      return { seen, value: null }
    }
  }
}

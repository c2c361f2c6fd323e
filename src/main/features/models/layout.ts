/** The objects that make a repository in a bucket: their keys and their formats. README.md has the overview. */
import { AdminError } from '../../../shared/admin-error.ts'
import { isObject } from '../../../shared/json/is-object.ts'
import { KIB, MIB } from '../../../shared/limits.ts'
import { TimeSlices } from '../../../shared/time-slices.ts'

export interface Repo {
  kind: 'model' | 'dataset'
  /** `ORG/NAME`, or only `NAME` as in `gpt2`. */
  name: string
}

export interface RepoFile {
  path: string
  size: number
  /** Git's SHA-1 of the file. For a file in Git LFS, it is the SHA-1 of the pointer to the file. */
  oid: string
  /** The SHA-256 of a file in Git LFS. */
  sha256?: string | undefined
}

export interface StoredFile extends RepoFile {
  /** The ETag that the object had when it was verified. */
  etag: string
}

/** The first line of a manifest. Each further line is a `StoredFile`. */
export interface ManifestHead {
  format: 1
  /** When the commit was stored, in ISO 8601. */
  stored: string
  /** How many files the commit has at its source. A pull with patterns stores fewer. */
  sourceFiles: number
  /** Fields of the source's description that clients use, such as `pipeline_tag`. */
  info: object
}

export interface Manifest extends ManifestHead {
  /** All files and folders by their paths. A folder has the value null, and comes before its files. */
  entries: Map<string, StoredFile | null>
  files: StoredFile[]
}

/** Maps the names of branches and tags to commits. */
export type Refs = Map<string, string>

/** A name, a list of files or a stored document is not valid. */
export class LayoutError extends AdminError {}

export const MAX_FILES = 50_000
export const MAX_MANIFEST_BYTES = 16 * MIB
export const MAX_REFS_BYTES = 256 * KIB
export const MAX_LINE_BYTES = 64 * KIB
/** The key of a file with this path is still within S3's limit. */
const MAX_PATH_BYTES = 700

/** The folder of the repositories that have no organisation. No organisation can have this name. */
export const NO_ORG = '-'
export const repoPrefix = ({ kind, name }: Repo): string => `${kind}s/${name.includes('/') ? '' : `${NO_ORG}/`}${name}/`
export const refsKey = (repo: Repo): string => `${repoPrefix(repo)}refs.json`
export const manifestKey = (repo: Repo, commit: string): string => `${repoPrefix(repo)}${commit}.jsonl`
export const fileKey = (repo: Repo, commit: string, path: string): string => `${repoPrefix(repo)}${commit}/${path}`

const DOCUMENT = /^(?<kind>model|dataset)s\/(?:-\/|(?<org>[^/]+\/))(?<own>[^/]+)\/(?:refs\.json|[0-9a-f]{40}\.jsonl)$/

/** Returns the repository whose refs or manifest has this key, or null. Only these objects make the hub serve a name. */
export function repoOfDocument(key: string): Repo | null {
  const found = DOCUMENT.exec(key)?.groups
  if (found === undefined) return null
  const name = `${found['org'] ?? ''}${found['own']}`
  return isRepoName(name) ? { kind: found['kind'] as Repo['kind'], name } : null
}

/** The hub's rule for names. No organisation may be named `api` or `datasets`, because the URLs use these words. */
export const isRepoName = (name: string): boolean =>
  /^(\w([\w.-]{0,94}\w)?\/)?\w([\w.-]{0,94}\w)?$/.test(name) && !/--|\.\.|^(api|datasets)\//.test(name)

const fits = (value: unknown, pattern: RegExp): value is string => typeof value === 'string' && pattern.test(value)
export const isSha1 = (value: unknown): value is string => fits(value, /^[0-9a-f]{40}$/)

/** Clients make local files from paths and from the names of refs. So neither may lead out of its folder. */
export const isPath = (path: unknown): path is string =>
  fits(path, /^[^\p{Cc}\p{Cs}\\]+$/u) && Buffer.byteLength(path) <= MAX_PATH_BYTES && !/(^|\/)\.{0,2}(\/|$)/.test(path)

/** The hash that identifies the content of a file. */
export const hashOf = ({ sha256, oid }: RepoFile): string => sha256 ?? oid

/** The text that Git stores instead of a file in Git LFS. */
export const lfsPointer = (sha256: string, size: number): string =>
  `version https://git-lfs.github.com/spec/v1\noid sha256:${sha256}\nsize ${size}\n`

/** @throws LayoutError */
export function checkedFile({ path, size, oid, sha256 }: Record<string, unknown>): RepoFile {
  if (!isPath(path)) throw new LayoutError(`no file may have the name ${JSON.stringify(path)?.slice(0, 200)}`)
  const isSize = typeof size === 'number' && Number.isSafeInteger(size) && size >= 0
  if (!isSize || !isSha1(oid) || !(sha256 === undefined || fits(sha256, /^[0-9a-f]{64}$/)))
    throw new LayoutError(`${path} has no valid size and hash`)
  return { path, size, oid, sha256 }
}

export function manifestBytes({ format, stored, sourceFiles, info }: ManifestHead, files: StoredFile[]): Buffer {
  const lines = [{ format, stored, sourceFiles, info }, ...files.toSorted((a, b) => (a.path < b.path ? -1 : 1))]
  return Buffer.from(lines.map((line) => `${JSON.stringify(line)}\n`).join(''))
}

/** Parses line by line, and lets other work run in between. @throws LayoutError */
export async function parseManifest(bytes: Buffer): Promise<Manifest> {
  if (bytes.length > MAX_MANIFEST_BYTES) throw new LayoutError('the list of files is too long')
  let at = 0
  const nextLine = (): Record<string, unknown> => {
    const end = bytes.indexOf('\n', at)
    if (end < 0) throw new LayoutError('the last line is not complete')
    return parseObject(bytes.subarray(at, (at = end + 1)), MAX_LINE_BYTES)
  }
  const { format, stored, sourceFiles, info } = nextLine()
  if (format !== 1 || typeof stored !== 'string' || typeof sourceFiles !== 'number' || !isObject(info))
    throw new LayoutError('the format is unknown')
  const entries: Manifest['entries'] = new Map()
  const slices = new TimeSlices()
  const files: StoredFile[] = []
  while (at < bytes.length) {
    const line = nextLine()
    const { etag } = line
    const file = checkedFile(line)
    if (!fits(etag, /^"[\w-]{1,100}"$/)) throw new LayoutError(`${file.path} has no valid ETag`)
    for (const { index } of file.path.matchAll(/\//g)) {
      const folder = file.path.slice(0, index)
      if (entries.get(folder)) throw new LayoutError(`${folder} is both a file and a folder`)
      entries.set(folder, null)
    }
    if (entries.has(file.path)) throw new LayoutError(`${file.path} is listed twice`)
    files.push({ ...file, etag })
    entries.set(file.path, files.at(-1)!)
    if (Math.max(files.length, entries.size - files.length) > MAX_FILES)
      throw new LayoutError(`a commit may have at most ${MAX_FILES} files, and as many folders`)
    await slices.pause()
  }
  return { format, stored, sourceFiles, info, entries, files }
}

export const refsBytes = (refs: Refs): Buffer => Buffer.from(`${JSON.stringify(Object.fromEntries(refs))}\n`)

/** @throws LayoutError */
export function parseRefs(bytes: Buffer): Refs {
  const entries = Object.entries(parseObject(bytes, MAX_REFS_BYTES))
  if (!entries.every(([name, commit]) => isPath(name) && isSha1(commit))) throw new LayoutError('a ref is not valid')
  return new Map(entries as [string, string][])
}

function parseObject(bytes: Buffer, maxBytes: number): Record<string, unknown> {
  if (bytes.length > maxBytes) throw new LayoutError(`a line has more than ${maxBytes} bytes`)
  try {
    const value: unknown = JSON.parse(bytes.toString())
    if (isObject(value)) return value
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
  }
  throw new LayoutError('a line is not a JSON object')
}

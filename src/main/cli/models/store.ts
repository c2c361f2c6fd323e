/** `anvil models pull` and `push`: store the files of a commit, then its manifest, then its ref. */
import { formatBytes, formatCount } from '../../../shared/amounts.ts'
import { fileKey, hashOf, isPath, isSha1, LayoutError, manifestBytes } from '../../features/models/layout.ts'
import { manifestKey, parseManifest, type Repo, type RepoFile, type StoredFile } from '../../features/models/layout.ts'
import { printJson, printLine } from '../output.ts'
import type { ConnectionOptions } from '../files/connection.ts'
import { awsFilter, type Filter } from '../files/filters.ts'
import { copyObject } from '../files/objects.ts'
import { EXIT_NOT_FOUND, EXIT_WRONG_USE, FileCommandError } from '../files/outcome.ts'
import { placeText, shown } from '../files/place.ts'
import { inSession, type Session, withBar } from '../files/session.ts'
import { forEachOf } from '../files/slots.ts'
import { hubSource } from './hub-source.ts'
import { folderSource, type Source } from './source.ts'
import { isConflict, StoredRepo, unchanged } from './stored-repo.ts'
import { HASH_HEADER, uploadVerified } from './verified-upload.ts'

interface StoreOptions extends ConnectionOptions {
  repoType: Repo['kind']
  revision: string
  include?: string[]
  exclude?: string[]
  jobs: number
  quiet?: boolean
  json?: boolean
}

export const pull = (name: string, bucket: string, options: StoreOptions): Promise<void> =>
  store(name, bucket, options, (repo) => hubSource(repo.client, repo, options.revision, filtersOf(options)))

export const push = (folder: string, bucket: string, options: StoreOptions & { name: string }): Promise<void> =>
  store(options.name, bucket, options, (_, signal) => {
    if (isSha1(options.revision)) throw new FileCommandError('--revision must name a branch', EXIT_WRONG_USE)
    return folderSource(folder, filtersOf(options), options.quiet === true, signal)
  })

/** As in `hf download`, a file must fit any --include and no --exclude. A slash at the end means a whole folder. */
const filtersOf = ({ include = ['*'], exclude = [] }: StoreOptions): Filter[] => [
  awsFilter('*', false),
  ...include.map((text) => awsFilter(text.replace(/\/$/, '/*'), true)),
  ...exclude.map((text) => awsFilter(text, false)),
]

type Open = (repo: StoredRepo, signal: AbortSignal) => Promise<Source>

function store(name: string, bucket: string, options: StoreOptions, open: Open): Promise<void> {
  return inSession(options, async (session) => {
    if (!isPath(options.revision)) throw new FileCommandError('--revision is not a valid name', EXIT_WRONG_USE)
    const repo = new StoredRepo(session.client, bucket, options.repoType, name)
    try {
      const commits = await repo.commits()
      await new CommitWriter(repo, await open(repo, session.signal), options).write(session, commits)
    } catch (error) {
      throw error instanceof LayoutError ? new FileCommandError(`${name} cannot be stored: ${error.message}`) : error
    }
  })
}

/** One attempt each to copy and to fetch a file, one more after a conflict, and a last look. */
const ATTEMPTS = 4
/** It is as long as the ETag of an object with the most parts. */
const LONGEST_ETAG = `"${'0'.repeat(32)}-10000"`

class CommitWriter {
  readonly #repo: StoredRepo
  readonly #source: Source
  readonly #options: StoreOptions
  /** The ETags in the manifest that this commit has already, by path. */
  readonly #listed = new Map<string, string>()
  /** The objects of other commits, by their hash. */
  readonly #twins = new Map<string, { key: string; etag: string; stored: string }>()
  readonly #counts = { transferred: 0, copied: 0, present: 0 }
  #doneBytes = 0

  constructor(repo: StoredRepo, source: Source, options: StoreOptions) {
    this.#repo = repo
    this.#source = source
    this.#options = options
  }

  async write({ fail, signal }: Session, commits: string[]): Promise<void> {
    const { revision, jobs, quiet = false, json = false } = this.#options
    const { commit, files, sourceFiles, info } = this.#source
    const repo = this.#repo
    if (files.length === 0) throw new FileCommandError('there is no file to store: check the patterns', EXIT_NOT_FOUND)
    const head = { format: 1, stored: new Date().toISOString(), sourceFiles, info } as const
    // Check the limits of a manifest before any file is fetched.
    await parseManifest(
      manifestBytes(
        head,
        files.map((file) => ({ ...file, etag: LONGEST_ETAG })),
      ),
    )
    await forEachOf(commits, jobs, (other) => this.#learn(other))
    const stored: StoredFile[] = []
    const bytes = files.reduce((sum, { size }) => sum + size, 0)
    const storeFile = async (file: RepoFile): Promise<void> => {
      try {
        stored.push({ ...file, etag: await this.#ensure(file) })
        if (!quiet && !json) printLine(shown(file.path))
      } catch (error) {
        fail(file.path, error)
        throw new FileCommandError(
          'the commit is not complete: the same command goes on from here',
          Number(process.exitCode),
        )
      }
    }
    const progress = () => ({ done: this.#doneBytes, whole: bytes, files: stored.length })
    await withBar(progress, quiet, () => forEachOf(files, jobs, storeFile))
    signal.throwIfAborted()
    await repo.change(manifestKey(repo, commit), parseManifest, (before) => {
      const byPath = new Map([...(before?.files ?? []), ...stored].map((file) => [file.path, file]))
      return manifestBytes(
        before ?? head,
        [...byPath.values()].toSorted((a, b) => (a.path < b.path ? -1 : 1)),
      )
    })
    await repo.changeRefs((refs) => void (isSha1(revision) || refs.set(revision, commit)))
    const folder = placeText(repo.place(fileKey(repo, commit, '')))
    if (json) printJson({ name: repo.name, revision, commit, folder, files: files.length, bytes, ...this.#counts })
    else if (!quiet) printLine(`${folder} has ${revision}: ${formatCount(files.length, 'file')}, ${formatBytes(bytes)}`)
  }

  async #learn(commit: string): Promise<void> {
    const manifest = await this.#repo.manifest(commit)
    if (manifest === null) return
    for (const file of manifest.files) {
      const twin = { key: fileKey(this.#repo, commit, file.path), etag: file.etag, stored: manifest.stored }
      if (commit === this.#source.commit) this.#listed.set(file.path, file.etag)
      else if (twin.stored > (this.#twins.get(hashOf(file))?.stored ?? '')) this.#twins.set(hashOf(file), twin)
    }
  }

  /**
   * Makes sure that the file is an object, and returns its ETag. Each write has a condition. So it never replaces an
   * object that another command has just put into a manifest.
   */
  async #ensure(file: RepoFile): Promise<string> {
    const repo = this.#repo
    const to = repo.place(fileKey(repo, this.#source.commit, file.path))
    const twin = this.#twins.get(hashOf(file))
    let how: 'present' | 'copied' | 'transferred' = 'present'
    let counted = 0
    const moved = (bytes: number): void => {
      counted += bytes
      this.#doneBytes += bytes
    }
    let distrusted: string | undefined
    for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
      const seen = await repo.find('HEAD', to.key)
      const { etag, [HASH_HEADER]: hash, 'content-length': size } = seen?.headers ?? {}
      const listed = this.#listed.get(file.path) ?? etag
      // Some tools keep the metadata when they change an object. So the metadata does not overrule the manifest.
      if (attempt === 1 && etag !== listed) distrusted = etag
      if (etag !== undefined && etag !== distrusted && hash === hashOf(file) && Number(size) === file.size) {
        moved(file.size - counted)
        this.#counts[how]++
        return etag
      }
      const condition = unchanged(seen)
      try {
        how = twin !== undefined && attempt === 1 ? 'copied' : 'transferred'
        if (how === 'copied') {
          const source = { 'x-amz-copy-source-if-match': twin!.etag }
          await copyObject(repo.client, repo.place(twin!.key), to, file.size, { source, target: condition })
        } else await uploadVerified({ client: repo.client, moved, source: this.#source, file, to, condition })
        distrusted = undefined
      } catch (error) {
        if (!isConflict(error)) throw error
      }
    }
    throw new FileCommandError('somebody else keeps changing the object')
  }
}

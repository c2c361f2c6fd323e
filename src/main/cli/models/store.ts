/** `anvil models pull` and `push`: store the files of a commit, then its manifest, then its ref. */
import { formatBytes, formatCount } from '../../../shared/amounts.ts'
import { fileKey, hashOf, isPath, isSha1, manifestBytes, manifestKey } from '../../features/models/layout.ts'
import { parseManifest, type RepoFile, type StoredFile } from '../../features/models/layout.ts'
import { printJson, printLine } from '../output.ts'
import { awsFilter, type Filter } from '../files/filters.ts'
import { copyObject } from '../files/objects.ts'
import { EXIT_NOT_FOUND, EXIT_WRONG_USE, FileCommandError } from '../files/outcome.ts'
import { placeText, shown } from '../files/place.ts'
import { inSession, withBar } from '../files/session.ts'
import { forEachOf } from '../files/slots.ts'
import type { ModelOptions } from './commands.ts'
import { hubSource } from './hub-source.ts'
import { folderSource } from './source.ts'
import { isConflict, StoredRepo, unchanged } from './stored-repo.ts'
import { type FileUpload, HASH_HEADER, uploadVerified } from './verified-upload.ts'

/** One attempt each to copy and to fetch a file, one more after a conflict, and a last look. */
const ATTEMPTS = 4
/** It is as long as the ETag of an object with the most parts. */
const LONGEST_ETAG = `"${'0'.repeat(32)}-10000"`

/** @param folder the folder to push, or null to pull from the hub */
export function store(name: string, bucket: string, folder: string | null, options: ModelOptions): Promise<void> {
  const { revision = 'main', jobs, quiet = false, json = false } = options
  return inSession(options, async ({ client, signal, fail }) => {
    if (!isPath(revision) || (folder !== null && isSha1(revision)))
      throw new FileCommandError('--revision is not a valid name', EXIT_WRONG_USE)
    const repo = new StoredRepo(client, bucket, options.repoType, name)
    const [commits, filters, run] = [await repo.commits(), filtersOf(options), { signal, quiet }]
    const source = await (folder === null ? hubSource(repo, revision, filters) : folderSource(folder, filters, run))
    const { commit, files, sourceFiles, info } = source
    if (files.length === 0) throw new FileCommandError('there is no file to store: check the patterns', EXIT_NOT_FOUND)
    const head = { format: 1, stored: new Date().toISOString(), sourceFiles, info } as const
    const planned = files.map((file) => ({ ...file, etag: LONGEST_ETAG }))
    await parseManifest(manifestBytes(head, planned)) // Check the limits before any file is fetched.
    const known: Known = { listed: new Map(), twins: new Map() }
    await forEachOf(commits, jobs, async (other) => {
      for (const file of (await repo.manifest(other))?.files ?? []) {
        if (other === commit) known.listed.set(file.path, file.etag)
        else known.twins.set(hashOf(file), { key: fileKey(repo, other, file.path), etag: file.etag })
      }
    })
    const stored: StoredFile[] = []
    const whole = files.reduce((sum, { size }) => sum + size, 0)
    const progress = { done: 0, whole, files: 0 }
    const moved = (bytes: number): void => void (progress.done += bytes)
    const storeFile = async (file: RepoFile): Promise<void> => {
      const to = repo.place(fileKey(repo, commit, file.path))
      const etag = await ensure(repo, known, { client, moved, source, file, to }).catch((error: unknown) => {
        fail(file.path, error)
        throw new FileCommandError('the same command goes on from here', Number(process.exitCode))
      })
      progress.files = stored.push({ ...file, etag })
      if (!quiet && !json) printLine(shown(file.path))
    }
    const storeAll = (): Promise<void> => forEachOf(files, jobs, storeFile)
    await withBar(() => progress, quiet, storeAll)
    await repo.change(manifestKey(repo, commit), parseManifest, (before) => {
      const byPath = new Map([...(before?.files ?? []), ...stored].map((file) => [file.path, file]))
      return manifestBytes(before ?? head, [...byPath.values()])
    })
    await repo.changeRefs((refs) => void (isSha1(revision) || refs.set(revision, commit)))
    const place = placeText(repo.place(fileKey(repo, commit, '')))
    if (json) printJson({ name, revision, commit, place, files: files.length, bytes: whole })
    else if (!quiet) printLine(`${place} has ${revision}: ${formatCount(files.length, 'file')}, ${formatBytes(whole)}`)
  })
}

/** As in `hf download`, a file must fit any --include and no --exclude. A slash at the end means a whole folder. */
const filtersOf = ({ include = ['*'], exclude = [] }: ModelOptions): Filter[] => [
  awsFilter('*', false),
  ...include.map((text) => awsFilter(text.replace(/\/$/, '/*'), true)),
  ...exclude.map((text) => awsFilter(text, false)),
]

interface Known {
  /** The ETags in the manifest that this commit has already, by path. */
  listed: Map<string, string>
  /** The objects of other commits, by their hash. */
  twins: Map<string, { key: string; etag: string }>
}

/**
 * Makes sure that the file is an object, and returns its ETag. Each write has a condition. So it never replaces an
 * object that another command has just put into a manifest.
 */
async function ensure(repo: StoredRepo, { listed, twins }: Known, upload: FileUpload): Promise<string> {
  const { client, moved, file, to } = upload
  const twin = twins.get(hashOf(file))
  let distrusted: string | undefined
  let isCounted = false
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    const seen = await repo.find('HEAD', to.key)
    const { etag, [HASH_HEADER]: hash, 'content-length': size } = seen?.headers ?? {}
    // Some tools keep the metadata when they change an object. So the metadata does not overrule the manifest.
    if (attempt === 1 && etag !== (listed.get(file.path) ?? etag)) distrusted = etag
    if (etag !== undefined && etag !== distrusted && hash === hashOf(file) && Number(size) === file.size) {
      if (!isCounted) moved(file.size)
      return etag
    }
    try {
      if (twin !== undefined && attempt === 1) {
        const conditions = { source: { 'x-amz-copy-source-if-match': twin.etag }, target: unchanged(seen) }
        await copyObject(client, repo.place(twin.key), to, file.size, conditions)
      } else {
        isCounted = true
        await uploadVerified(upload, unchanged(seen))
      }
      distrusted = undefined
    } catch (error) {
      if (!isConflict(error)) throw error
    }
  }
  throw new FileCommandError('somebody else keeps changing the object')
}

/** `anvil models pull` and `push`: store the files of a commit, then its manifest, then its ref. */
import { forEachOf } from '../../../shared/concurrency/for-each.ts'
import { formatBytes, formatCount } from '../../../shared/amounts.ts'
import { contentTypeOf } from '../../../shared/s3/content-types.ts'
import { fileKey, hashOf, isPath, isSha1, manifestBytes, manifestKey } from '../../features/models/layout.ts'
import { parseManifest, type RepoFile, repoPrefix, type StoredFile } from '../../features/models/layout.ts'
import { printJson, printLine } from '../output.ts'
import { awsFilter, type Filter } from '../files/filters.ts'
import { objectsIn } from '../files/listing.ts'
import { copyObject } from '../files/objects.ts'
import { EXIT_NOT_FOUND, EXIT_WRONG_USE, FileCommandError } from '../files/outcome.ts'
import { placeText, shown } from '../files/place.ts'
import { inSession, withBar } from '../files/session.ts'
import type { ModelOptions } from './commands.ts'
import { hubSource } from './hub-source.ts'
import { folderSource } from './source.ts'
import { isConflict, reposIn, repoToStore, StoredRepo, unchanged, unlessRefused } from './stored-repo.ts'
import { type FileUpload, HASH_HEADER, hasContent, uploadVerified } from './verified-upload.ts'

/** The attempts for one file: a copy, a download, a retry after a conflict, and a final check. */
const ATTEMPTS = 4
/** The longest ETag that an object can have. The check of the manifest's size uses it. */
const LONGEST_ETAG = `"${'0'.repeat(32)}-10000"`

/** @param folder the folder to push, or null to pull from the hub */
export function store(name: string, bucket: string, folder: string | null, options: ModelOptions): Promise<void> {
  const { revision = 'main', jobs, quiet = false, json = false } = options
  return inSession(options, async ({ client, signal, fail }) => {
    if (!isPath(revision) || (folder !== null && isSha1(revision)))
      throw new FileCommandError('--revision is not a valid name', EXIT_WRONG_USE)
    const repo = await repoToStore(new StoredRepo(client, bucket, options.repoType, name))
    const [commits, filters, run] = [await repo.commits(), filtersOf(options), { signal, quiet }]
    const source = await (folder === null ? hubSource(repo, revision, filters) : folderSource(folder, filters, run))
    const { commit, files, sourceFiles, info } = source
    if (files.length === 0) throw new FileCommandError('there is no file to store: check the patterns', EXIT_NOT_FOUND)
    const head = { format: 1, stored: new Date().toISOString(), sourceFiles, info } as const
    const planned = files.map((file) => ({ ...file, etag: LONGEST_ETAG }))
    await parseManifest(manifestBytes(head, planned)) // Check the limits before any file is fetched.
    const listed = commits.includes(commit) ? (await repo.manifest(commit))?.entries : undefined
    const twins = await twinsOf(repo, files, jobs)
    const stored: StoredFile[] = []
    const whole = files.reduce((sum, { size }) => sum + size, 0)
    const progress = { done: 0, whole, files: 0 }
    const moved = (bytes: number): void => void (progress.done += bytes)
    const storeFile = async (file: RepoFile): Promise<void> => {
      const upload = { client, moved, source, file, to: repo.place(fileKey(repo, commit, file.path)) }
      const twin = twins.get(hashOf(file))
      const etag = await ensure(repo, upload, listed?.get(file.path)?.etag, twin).catch((error: unknown) => {
        fail(file.path, error)
        throw new FileCommandError('the same command goes on from here', Number(process.exitCode))
      })
      progress.files = stored.push({ ...file, etag })
      if (!quiet && !json) printLine(shown(file.path))
    }
    const storeAll = (): Promise<void> => forEachOf(files, jobs, storeFile)
    await withBar(() => progress, quiet, storeAll)
    // An `rm` may have run meanwhile, and half a model must not get a manifest.
    const etags = new Map<string, string>()
    for await (const { key, etag } of objectsIn(client, repo.bucket, fileKey(repo, commit, ''))) etags.set(key, etag)
    const lost = stored.find(({ path, etag }) => etags.get(fileKey(repo, commit, path)) !== etag)
    if (lost !== undefined) throw new FileCommandError(`${lost.path} was changed or removed: run the command again`)
    await repo.change(manifestKey(repo, commit), parseManifest, (before) => {
      const byPath = new Map([...(before?.files ?? []), ...stored].map((file) => [file.path, file]))
      return manifestBytes(before ?? head, [...byPath.values()])
    })
    await repo.changeRefs((refs) => void (isSha1(revision) || refs.set(revision, commit)))
    const place = placeText(repo.place(fileKey(repo, commit, '')))
    if (json) printJson({ name: repo.name, revision, commit, place, files: files.length, bytes: whole })
    else if (!quiet) printLine(`${place} has ${revision}: ${formatCount(files.length, 'file')}, ${formatBytes(whole)}`)
  })
}

/** As in `hf download`, a file must fit any --include and no --exclude. A slash at the end means a whole folder. */
const filtersOf = ({ include = ['*'], exclude = [] }: ModelOptions): Filter[] => [
  awsFilter('*', false),
  ...include.map((text) => awsFilter(text.replace(/\/$/, '/*'), true)),
  ...exclude.map((text) => awsFilter(text, false)),
]

/** An object that has the content of a wanted file, according to a manifest. */
type Twin = { key: string; etag: string }

/** Returns the twins by their hash. A twin in this repository goes before those in other repositories. */
async function twinsOf(repo: StoredRepo, files: RepoFile[], jobs: number): Promise<Map<string, Twin | undefined>> {
  const twins = new Map<string, Twin | undefined>(files.map((file) => [hashOf(file), undefined]))
  const add = async (from: StoredRepo): Promise<void> => {
    for (const commit of await from.commits())
      for (const file of (await from.manifest(commit))?.files ?? [])
        if (twins.has(hashOf(file))) twins.set(hashOf(file), { key: fileKey(from, commit, file.path), etag: file.etag })
  }
  await forEachOf(reposIn(repo.client, repo.bucket), jobs, (one) => add(one).catch(unlessRefused)).catch(unlessRefused)
  await add(repo)
  return twins
}

/**
 * Makes sure that the file is an object, and returns its ETag. Each write has a condition. So it never replaces an
 * object that another command has just put into a manifest.
 * @param listed the ETag of the file in the manifest that this commit has already
 */
async function ensure(repo: StoredRepo, upload: FileUpload, listed?: string, twin?: Twin): Promise<string> {
  const { client, moved, file, to } = upload
  let isFetched = false
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    const seen = await repo.find('HEAD', to.key)
    const { etag, [HASH_HEADER]: hash, 'content-length': size } = seen?.headers ?? {}
    // Some tools keep the metadata when they change an object. So the metadata does not overrule the manifest.
    const isMarked = hash === hashOf(file) && (isFetched || etag === (listed ?? etag))
    if (etag !== undefined && Number(size) === file.size && (isMarked || (await hasContent(upload, to.key, etag)))) {
      if (!isFetched) moved(file.size)
      return etag
    }
    if (attempt === 1 && twin !== undefined && twin.key !== to.key) {
      const conditions = {
        source: { 'x-amz-copy-source-if-match': twin.etag },
        target: unchanged(seen),
        settings: asUploaded(file),
      }
      // Other people may write the manifests of other repositories. So their hashes are not trusted.
      const own = twin.key.startsWith(repoPrefix(repo)) ? await repo.find('HEAD', twin.key) : null
      if (own?.headers[HASH_HEADER] === hashOf(file) || (await hasContent(upload, twin.key, twin.etag)))
        await copyObject(client, repo.place(twin.key), to, file.size, conditions).catch(unlessRefused)
    } else {
      isFetched = true
      await uploadVerified(upload, unchanged(seen)).catch((error: unknown) => {
        if (!isConflict(error)) throw error
      })
    }
  }
  throw new FileCommandError('somebody else keeps changing the object')
}

/** A copy gets the headers of an upload. Its twin may have another type, or tags by which a lifecycle rule deletes it. */
const asUploaded = (file: RepoFile): Record<string, string> => ({
  'x-amz-tagging-directive': 'REPLACE',
  'x-amz-metadata-directive': 'REPLACE',
  'content-type': contentTypeOf(file.path),
  [HASH_HEADER]: hashOf(file),
})

/** The commits that can be stored in a bucket, and how a local folder becomes one. */
import { createHash, type Hash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { MIB } from '../../../shared/limits.ts'
import { checkedFile, lfsPointer, type RepoFile } from '../../features/models/layout.ts'
import { awsFilter, type Filter } from '../files/filters.ts'
import { filesIn } from '../files/local-files.ts'
import { FileCommandError } from '../files/outcome.ts'
import { withBar } from '../files/session.ts'

export interface Source {
  commit: string
  /** The files that the patterns select. */
  files: RepoFile[]
  /** How many files the commit has without the patterns. */
  sourceFiles: number
  info: object
  /** Yields the bytes of a file from the offset `from` to its end. They are not verified. */
  read(file: RepoFile, from: number): AsyncIterable<Uint8Array>
}

/** As on the hub, a file of this size or more counts as a file in Git LFS. */
const LFS_BYTES = 10_000_000
/** These folders hold the state of Git and of `hf download --local-dir`. */
const TOOL_FOLDERS = ['.git', './.cache/huggingface'].map((folder) => awsFilter(folder, false))

/** Begins Git's hash of a file. */
const gitHash = (size: number): Hash => createHash('sha1').update(`blob ${size}\0`)
export const beginHash = ({ size, sha256 }: RepoFile): Hash => (sha256 ? createHash('sha256') : gitHash(size))

type Run = { signal: AbortSignal; quiet: boolean }

/** Hashes the files of a folder. The id of the commit depends only on their names and contents. */
export async function folderSource(folder: string, filters: Filter[], { signal, quiet }: Run): Promise<Source> {
  const { files: found, skipped } = filesIn(folder, [...filters, ...TOOL_FOLDERS], true)
  const unread = skipped.find(({ isExcluded }) => !isExcluded)
  if (unread !== undefined) throw new FileCommandError(`${unread.path} ${unread.why}: --exclude leaves it out`)
  const read = (name: string, start: number): AsyncIterable<Buffer> =>
    createReadStream(`${folder}/${name}`, { start, signal, highWaterMark: MIB })
  const files: RepoFile[] = []
  const progress = { done: 0, whole: found.reduce((sum, { size }) => sum + size, 0), files: 0 }
  const hashAll = async (): Promise<void> => {
    for (const { name: path, size } of found) {
      const hash = size < LFS_BYTES ? gitHash(size) : createHash('sha256')
      for await (const chunk of read(path, 0)) {
        hash.update(chunk)
        progress.done += chunk.length
      }
      const digest = hash.digest('hex')
      const pointer = lfsPointer(digest, size)
      const lfs = { sha256: digest, oid: gitHash(pointer.length).update(pointer).digest('hex') }
      progress.files = files.push(checkedFile({ path, size, ...(size < LFS_BYTES ? { oid: digest } : lfs) }))
    }
  }
  await withBar(() => progress, quiet, hashAll)
  const commit = createHash('sha1').update(JSON.stringify(files)).digest('hex')
  return { commit, files, sourceFiles: files.length, info: {}, read: ({ path }, from) => read(path, from) }
}

/**
 * Reads and writes small files that only their owner can read. Writes are atomic: after a crash, a file has either its
 * old or its new content.
 */
import {
  closeSync,
  constants,
  fchmodSync,
  fstatSync,
  fsyncSync,
  linkSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { randomBytes } from 'node:crypto'
import { dirname, join } from 'node:path'
import { decodeLeniently } from '../../shared/text-file.ts'

/** Writes the file durably, with mode 0600. Creates the folder if it is missing. */
export function writePrivateFile(path: string, text: string): void {
  const temporary = writeTemporary(path, text)
  renameSync(temporary, path)
  syncFolder(dirname(path))
}

/**
 * Creates the file. If it exists, leaves it unchanged and returns false. If two processes race, only one creates it.
 */
export function createPrivateFile(path: string, text: string): boolean {
  const temporary = writeTemporary(path, text)
  try {
    linkSync(temporary, path)
  } catch (error) {
    if (hasCode(error, 'EEXIST')) return false
    throw error
  } finally {
    unlinkSync(temporary)
  }
  syncFolder(dirname(path))
  return true
}

/** The text of the file, or null if there is none. An operator may have restored the file with an editor. */
export function readPrivateFile(path: string): string | null {
  try {
    return decodeLeniently(readFileSync(path))
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return null
    throw error
  }
}

/**
 * Takes all rights to a file or folder from its group and from others, and clears setgid. Does nothing if the path is
 * missing, a socket or a symbolic link.
 * @param owner if set, only a file of this user is changed. That user may be able to redirect the path to other files
 */
export function makePrivate(path: string, owner?: number): void {
  const found = lstatSync(path, { throwIfNoEntry: false })
  if (found === undefined || (found.mode & 0o077) === 0 || !(found.isFile() || found.isDirectory())) return
  const fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  try {
    if (owner === undefined || fstatSync(fd).uid === owner) fchmodSync(fd, found.mode & 0o700)
  } finally {
    closeSync(fd)
  }
}

/** Calls fsync on a folder, so that created, renamed and deleted files in it survive a crash. */
export function syncFolder(path: string): void {
  const fd = openSync(path, 'r')
  try {
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}

export const hasCode = (error: unknown, code: string): boolean =>
  error instanceof Error && 'code' in error && error.code === code

function writeTemporary(path: string, text: string): string {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
  const temporary = join(dirname(path), `.new-${randomBytes(6).toString('hex')}`)
  const fd = openSync(temporary, 'wx', 0o600)
  try {
    fchmodSync(fd, 0o600)
    writeFileSync(fd, text)
    fsyncSync(fd)
  } catch (error) {
    unlinkSync(temporary)
    if (hasCode(error, 'ENOSPC'))
      (error as Error).message = `cannot write ${path}: its disk is full. Free some space there`
    throw error
  } finally {
    closeSync(fd)
  }
  return temporary
}

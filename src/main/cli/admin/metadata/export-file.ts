/** Reads and writes metadata exports, as files or on the standard streams. Only its owner can read an export file. */
import { randomBytes } from 'node:crypto'
import { createReadStream, existsSync, linkSync, statSync, unlinkSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { AdminError } from '../../../../shared/admin-error.ts'
import { hasCode, syncFolder } from '../../../secrets/private-file.ts'

/** The file name that stands for standard input or output. */
export const STANDARD = '-'

const READ_BYTES = 1024 * 1024

/**
 * Returns the path for a new export file: `to` itself, or the file `name` inside `to` if `to` is a folder.
 * @throws AdminError if the file exists
 */
export function newFilePath(to: string, name: string): string {
  const given = resolve(to)
  const path = existsSync(given) && statSync(given).isDirectory() ? join(given, name) : given
  if (existsSync(path)) throw new AdminError(`${path} is there already, and is not overwritten`)
  return path
}

/**
 * Writes a new file durably, with mode 0600. The bytes go to a temporary `.partial` file first, so `path` never holds
 * an incomplete file.
 * @returns the number of bytes written
 */
export async function writeNewFile(path: string, bytes: AsyncIterable<Buffer>): Promise<number> {
  const partial = join(dirname(path), `.${basename(path)}-${randomBytes(4).toString('hex')}.partial`)
  const file = await open(partial, 'wx', 0o600)
  try {
    await file.chmod(0o600)
    for await (const chunk of bytes) await file.appendFile(chunk)
    await file.sync()
    const { size } = await file.stat()
    linkSync(partial, path)
    return size
  } catch (error) {
    if (hasCode(error, 'EEXIST')) throw new AdminError(`${path} is there already, and is not overwritten`)
    throw error
  } finally {
    await file.close()
    unlinkSync(partial)
    syncFolder(dirname(path))
  }
}

/** Writes the bytes to standard output. @throws AdminError if that is a terminal */
export async function writeStandardOutput(bytes: AsyncIterable<Buffer>): Promise<void> {
  if (process.stdout.isTTY) throw new AdminError('standard output is a terminal: send it to a file or a program')
  await pipeline(Readable.from(bytes), process.stdout, { end: false })
}

/** Opens an export for reading. `wholeBytes` is its size, or 0 if the size is unknown. */
export function readExport(from: string): { source: AsyncIterable<Buffer>; wholeBytes: number } {
  if (from === STANDARD) return { source: process.stdin, wholeBytes: 0 }
  const path = resolve(from)
  const wholeBytes = statSync(path).size
  return { source: createReadStream(path, { highWaterMark: READ_BYTES }), wholeBytes }
}

/**
 * Downloads objects. The bytes go to a temporary file, which is renamed when everything has arrived and the checksum is
 * right. A large object comes in pieces, several at once. If a download is interrupted, the pieces that have arrived
 * are kept.
 */
import { createHash } from 'node:crypto'
import {
  closeSync,
  createReadStream,
  fstatSync,
  fsync,
  ftruncateSync,
  futimesSync,
  mkdirSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
  writeSync,
} from 'node:fs'
import type { IncomingHttpHeaders } from 'node:http'
import { dirname, join } from 'node:path'
import type { Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import { forEachOf } from '../../../shared/concurrency/for-each.ts'
import { syncFolder } from '../../secrets/private-file.ts'
import { answeredDate } from './answers.ts'
import { Crc, crc32, namedChecksum, type Checksum } from './checksum.ts'
import { UnexpectedAnswer } from './object-reader.ts'
import { FileCommandError } from './outcome.ts'
import { placeText, type RemotePlace } from './place.ts'
import { readBody, S3Failure, type S3Client, type S3Request } from '../../s3/client.ts'
import { inherit, type Target } from './target.ts'
import { PIECE_BYTES, type Transfer } from './upload.ts'

const WITH_CHECKSUM = { 'x-amz-checksum-mode': 'ENABLED' }

export interface DownloadSource {
  from: RemotePlace
  size: number
  etag: string
  modified: Date
}

export type ObjectHead = DownloadSource & { headers: IncomingHttpHeaders }

export async function objectHead(client: S3Client, from: RemotePlace): Promise<ObjectHead> {
  const { headers } = await client.text({ method: 'HEAD', bucket: from.bucket, key: from.key, headers: WITH_CHECKSUM })
  const modified = headers['last-modified'] === undefined ? new Date(0) : answeredDate(headers['last-modified'])
  return { from, size: Number(headers['content-length']), etag: headers.etag ?? '', modified, headers }
}

/** Returns the object with exactly this key, if there is one and the user may read it. */
export async function objectAt(client: S3Client, place: RemotePlace): Promise<ObjectHead | undefined> {
  if (place.key === '' || place.key.endsWith('/')) return undefined
  try {
    return await objectHead(client, place)
  } catch (error) {
    // A user who may read only `photos/*` is refused the key `photos`.
    if (error instanceof S3Failure && (error.status === 404 || error.status === 403)) return undefined
    throw error
  }
}

/**
 * Downloads an object into a regular file.
 * @param isDurable whether to fsync the file. `mv` needs this, because it deletes the object afterwards
 */
export async function downloadFile(
  transfer: Transfer,
  source: DownloadSource,
  { path, present }: Target,
  isDurable: boolean,
): Promise<void> {
  const { from, etag, size, modified } = source
  const folder = dirname(path)
  const name = createHash('sha256')
    .update(
      JSON.stringify([
        transfer.client.connection.endpoint,
        from.bucket,
        from.key,
        etag,
        path,
        size > PIECE_BYTES ? 0 : process.pid,
      ]),
    )
    .digest('hex')
    .slice(0, 24)
  const partial = join(folder, `.anvil-${name}.part`)
  const file = openPartial(partial, folder)
  let keep = false
  try {
    // If the download replaces an existing file, give the temporary file the same permissions before writing any data.
    // Otherwise, other users could read the new content of a private file. The owner also gets read and write
    // permission (0600), so that a later attempt can reopen the temporary file and resume.
    if (present !== null) inherit(file, present, present.mode | 0o600)
    if (size <= PIECE_BYTES) await downloadWhole(transfer, source, file)
    else {
      keep = true
      await downloadPieces(transfer, source, file)
    }
    futimesSync(file, modified, modified)
    if (present !== null) inherit(file, present, present.mode)
    if (isDurable) await promisify(fsync)(file)
    renameSync(partial, path)
    if (isDurable) syncFolder(folder)
  } catch (error) {
    // Keep the partial file of a large object, so that the next attempt can resume. Delete it if its data is wrong or
    // the disk is full.
    if (!keep || error instanceof FileCommandError || (error as NodeJS.ErrnoException).code === 'ENOSPC')
      rmSync(partial, { force: true })
    throw error
  } finally {
    closeSync(file)
  }
}

function openPartial(partial: string, folder: string): number {
  const flags = 0o102 // O_CREAT | O_RDWR
  try {
    return openSync(partial, flags, 0o666)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    mkdirSync(folder, { recursive: true })
    return openSync(partial, flags, 0o666)
  }
}

/**
 * Sends a GET request, and retries it after a failure.
 * @param bytes the expected length of the body
 * @param begin is called at the start of each attempt. It returns the function that receives the chunks of the body.
 */
async function read(
  { client, reader }: Transfer,
  request: S3Request,
  bytes: number,
  begin: () => (chunk: Uint8Array, headers: IncomingHttpHeaders) => void,
): Promise<void> {
  await client.retrying(async () => {
    try {
      if (reader !== null) return await reader.read(request, bytes, begin())
    } catch (error) {
      if (!(error instanceof UnexpectedAnswer)) throw error
    }
    const { headers, body } = await client.send(request)
    const take = begin()
    await readBody(body, (chunk) => take(chunk, headers))
  })
}

async function downloadWhole(transfer: Transfer, { from, size }: DownloadSource, file: number): Promise<void> {
  let at = 0
  let arrived: { checksum?: Checksum | undefined; expected?: string | undefined } = {}
  await read(transfer, { method: 'GET', bucket: from.bucket, key: from.key, headers: WITH_CHECKSUM }, size, () => {
    if (at > 0) ftruncateSync(file, 0) // Discard the data of a failed earlier attempt.
    at = 0
    arrived = {}
    return (chunk, headers) => {
      if (at === 0) {
        const named = namedChecksum(headers)
        arrived = { checksum: named?.begin(), expected: named?.value }
      }
      arrived.checksum?.update(chunk)
      writeAll(file, chunk, at)
      at += chunk.length
    }
  })
  if (arrived.checksum?.value() !== arrived.expected) throw damaged(from)
  transfer.moved(at)
}

const damaged = (from: RemotePlace): FileCommandError =>
  new FileCommandError(`${placeText(from)} has arrived damaged: its checksum differs`)

/**
 * The error for a response that is not the requested range. Some proxies ignore the Range header and send the whole
 * object.
 */
const wrongRange = (from: RemotePlace): FileCommandError =>
  new FileCommandError(`${placeText(from)} cannot be copied: the server does not send the range that was asked for`)

/**
 * The size of one progress record. These records let an interrupted download resume. They are stored in the temporary
 * file after the object's bytes, one for each finished piece. A record is the number 1 (4 bytes) and the CRC-32 of the
 * piece (4 bytes).
 */
const RECORD_BYTES = 8

async function downloadPieces(transfer: Transfer, { from, size, etag }: DownloadSource, file: number): Promise<void> {
  const { client, pieces, pieceCount, moved } = transfer
  const { headers } = await objectHead(client, from)
  const named = namedChecksum(headers)
  const count = Math.ceil(size / PIECE_BYTES)
  const crcs: Buffer[] = Array(count)
  const bytesOf = (index: number): number => Math.min(PIECE_BYTES, size - index * PIECE_BYTES)
  const record = Buffer.alloc(RECORD_BYTES)
  const isResumed = fstatSync(file).size > size
  await forEachOf(Array(count).keys(), pieceCount, (index) =>
    pieces(async () => {
      const begin = index * PIECE_BYTES
      const bytes = bytesOf(index)
      if (
        isResumed &&
        readSync(file, record, 0, RECORD_BYTES, size + index * RECORD_BYTES) === RECORD_BYTES &&
        record.readUInt32BE(0) === 1
      ) {
        const crc = Buffer.from(record.subarray(4))
        if (crcOfFile(file, begin, bytes).equals(crc)) {
          crcs[index] = crc
          return moved(bytes)
        }
      }
      const end = begin + bytes
      let at = begin
      let crc = new Crc('crc32')
      await read(
        transfer,
        {
          method: 'GET',
          bucket: from.bucket,
          key: from.key,
          headers: { range: `bytes=${begin}-${end - 1}`, 'if-match': etag },
        },
        bytes,
        () => {
          at = begin
          crc = new Crc('crc32')
          return (chunk) => {
            if (at + chunk.length > end) throw wrongRange(from)
            crc.update(chunk)
            writeAll(file, chunk, at)
            at += chunk.length
          }
        },
      )
      if (at < end) throw wrongRange(from)
      crcs[index] = crc.crc
      record.writeUInt32BE(1, 0)
      crc.crc.copy(record, 4)
      writeAll(file, record, size + index * RECORD_BYTES)
      moved(bytes)
    }),
  )
  ftruncateSync(file, size)
  if (named === null) return
  const whole = named.begin()
  if (named.algorithm === 'crc32') for (const [index, crc] of crcs.entries()) (whole as Crc).add(crc, bytesOf(index))
  const value = named.algorithm === 'crc32' ? whole.value() : await checksumOfFile(file, whole)
  if (value !== named.value) throw damaged(from)
}

function crcOfFile(file: number, begin: number, bytes: number): Buffer {
  const buffer = Buffer.allocUnsafeSlow(bytes)
  return crc32(buffer.subarray(0, readSync(file, buffer, 0, bytes, begin)))
}

async function checksumOfFile(
  file: number,
  checksum: ReturnType<NonNullable<ReturnType<typeof namedChecksum>>['begin']>,
): Promise<string> {
  for await (const chunk of createReadStream('', { fd: file, start: 0, autoClose: false, highWaterMark: 2 ** 20 }))
    checksum.update(chunk as Buffer)
  return checksum.value()
}

function writeAll(file: number, bytes: Uint8Array, position: number): void {
  for (let at = 0; at < bytes.length;) at += writeSync(file, bytes, at, bytes.length - at, position + at)
}

/**
 * Writes an object to standard output, a pipe or a device. The checksum can be verified only after all bytes are
 * written. If it is wrong, the command fails, but the reader has already received the damaged bytes.
 */
export async function printObject({ client, moved }: Transfer, from: RemotePlace, output: Writable): Promise<void> {
  const { headers, body } = await client.retrying(() =>
    client.send({ method: 'GET', bucket: from.bucket, key: from.key, headers: WITH_CHECKSUM }),
  )
  const named = namedChecksum(headers)
  const checksum = named?.begin()
  await pipeline(
    body,
    async function* (chunks: AsyncIterable<Buffer>) {
      for await (const chunk of chunks) {
        checksum?.update(chunk)
        moved(chunk.length)
        yield chunk
      }
    },
    output,
    { end: false },
  )
  if (checksum !== undefined && checksum.value() !== named!.value) throw damaged(from)
}

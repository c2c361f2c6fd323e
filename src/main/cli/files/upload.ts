/**
 * Uploads files. A large file is sent in parts, several at once. If an upload is interrupted, the same command resumes
 * it.
 */
import { createHash } from 'node:crypto'
import { fstatSync, readFileSync, rmSync, type Stats, statSync } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Readable } from 'node:stream'
import type { LimitFunction } from 'p-limit'
import { forEachOf } from '../../../shared/concurrency/for-each.ts'
import { contentTypeOf } from '../../../shared/s3/content-types.ts'
import { MAX_PARTS, MIB } from '../../../shared/limits.ts'
import { readPrivateFile, writePrivateFile } from '../../secrets/private-file.ts'
import { Crc, crc32 } from './checksum.ts'
import type { ObjectReader } from './object-reader.ts'
import { isUnchanged } from './local-files.ts'
import { FileCommandError, notS3, unconfirmed } from './outcome.ts'
import type { RemotePlace } from './place.ts'
import { S3Failure, type S3Client } from '../../s3/client.ts'
import { RemoteUpload, type SentPart } from '../../s3/remote-upload.ts'

export const PIECE_BYTES = 8 * MIB
/**
 * Files up to this size are read with one synchronous call. For a larger file, that call would block the other uploads
 * for too long.
 */
const SMALL_BYTES = MIB

export interface Transfer {
  client: S3Client
  /** The fast HTTP client for downloads. It is null if the connection uses TLS, which that client does not support. */
  reader: ObjectReader | null
  /** Limits how many pieces of large files are in memory at once. */
  pieces: LimitFunction
  pieceCount: number
  /** Called with the number of bytes that have just been transferred. */
  moved(bytes: number): void
}

/** How often a file is sent that is rewritten each time, just before the server stores it. */
const MAX_UPLOADS = 3

/**
 * Uploads a file, and returns its stats from when it was read.
 * @throws FileCommandError if the file is rewritten while it is read. Of a file that only grows, its beginning is stored.
 */
export async function uploadFile(
  transfer: Transfer,
  path: string,
  to: RemotePlace,
  contentType = contentTypeOf(path),
): Promise<Stats> {
  for (let uploads = 0; uploads < MAX_UPLOADS; uploads++) {
    const sent = await uploadOnce(transfer, path, to, contentType)
    const now = statSync(path, { throwIfNoEntry: false })
    // After a change that keeps the size, the outdated object is newer than the file, and `sync` would skip it for ever.
    if (now?.size !== sent.size || isUnchanged(sent, now)) return sent
  }
  throw new FileCommandError('it has changed each time that it was sent, so the object is outdated')
}

async function uploadOnce(transfer: Transfer, path: string, to: RemotePlace, contentType: string): Promise<Stats> {
  const found = statSync(path)
  if (found.size <= SMALL_BYTES) {
    const body = readFileSync(path)
    if (hasGrown(found, statSync(path)) && !readFileSync(path).subarray(0, body.length).equals(body))
      throw changedFile()
    await put(transfer, body, to, contentType)
    return found
  }
  const file = await open(path)
  try {
    const source = { file, path, found }
    if (found.size > PIECE_BYTES) await uploadParts(transfer, source, to, contentType)
    else
      await transfer.pieces(async () => {
        const body = await readPiece(source, 0, found.size)
        if (hasGrown(found, fstatSync(file.fd)) && !body.equals(await readPiece(source, 0, found.size)))
          throw changedFile()
        await put(transfer, body, to, contentType)
      })
    return found
  } finally {
    await file.close()
  }
}

interface OpenFile {
  file: FileHandle
  path: string
  /** The stats from before the first read. */
  found: Stats
}

/**
 * If a file has grown, the caller must read it again to see that it was only appended to.
 * @throws FileCommandError if it has changed without growing
 */
function hasGrown(before: Stats, now: Stats): boolean {
  if (isUnchanged(before, now)) return false
  if (now.ino !== before.ino || now.size <= before.size) throw changedFile()
  return true
}

const changedFile = (): FileCommandError =>
  new FileCommandError('it has changed while it was read, so it was not stored')

export async function put(
  { client, moved }: Pick<Transfer, 'client' | 'moved'>,
  body: Buffer,
  { bucket, key }: RemotePlace,
  contentType: string,
  more: Record<string, string> = {},
): Promise<void> {
  const headers = { ...more, 'content-type': contentType, 'x-amz-checksum-crc32': crc32(body).toString('base64') }
  const answer = await client.text({ method: 'PUT', bucket, key, body, headers })
  // A response without an ETag does not come from S3. Some web servers answer 200 to every request, and `mv` would then
  // delete a file that was never stored.
  if (answer.headers.etag === undefined) throw notS3(client.connection.endpoint)
  moved(body.length)
}

export const partBytesOf = (size: number): number => Math.max(PIECE_BYTES, Math.ceil(size / MAX_PARTS / MIB) * MIB)

export interface Part {
  number: number
  bytes: number
  crc: Buffer
  etag: string
}

async function uploadParts(transfer: Transfer, source: OpenFile, to: RemotePlace, contentType: string): Promise<void> {
  const { client, pieces, pieceCount, moved } = transfer
  const { size, mtime } = source.found
  const partBytes = partBytesOf(size)
  const begun = new BegunUpload(client, [resolve(source.path), size, mtime.getTime()], to)
  const known = await begun.parts()
  const upload = begun.upload ?? (await createUpload(client, to, contentType))
  begun.keep(upload.id)
  const parts: Part[] = []
  try {
    await forEachOf(Array(Math.ceil(size / partBytes)).keys(), pieceCount, (index) =>
      pieces(async () => {
        const number = index + 1
        const body = await readPiece(source, index * partBytes, Math.min(partBytes, size - index * partBytes))
        const crc = crc32(body)
        const there = known.get(number)
        const same = there !== undefined && there.bytes === body.length && there.crc32 === crc.toString('base64')
        parts.push({
          number,
          bytes: body.length,
          crc,
          etag: same ? there.etag : await uploadPart(client, upload, number, body, crc),
        })
        moved(body.length)
      }),
    )
    for (const { number, bytes, crc } of hasGrown(source.found, fstatSync(source.file.fd)) ? parts : []) {
      const now = await pieces(async () => crc32(await readPiece(source, (number - 1) * partBytes, bytes)))
      if (!now.equals(crc)) throw changedFile()
    }
    await completeUpload(client, to, upload, parts)
  } catch (error) {
    // After an HTTP 4xx error or a change of the file, the parts are of no use, so abort the multipart upload. After
    // other errors, keep them, so that running the command again can resume the upload.
    if (error instanceof FileCommandError || (error instanceof S3Failure && error.status < 500)) {
      begun.forget()
      await upload.abandon()
    }
    throw error
  }
  begun.forget()
}

/**
 * Uploads a stream of unknown size, such as standard input, as a multipart upload. S3 allows at most 10,000 parts. So
 * the parts grow as the upload goes on, which allows streams of up to 430 GiB.
 */
export async function uploadStream(
  transfer: Transfer,
  input: Readable,
  to: RemotePlace,
  contentType = contentTypeOf(to.key),
): Promise<void> {
  const { client, pieces, pieceCount, moved } = transfer
  const bodies = piecesOf(input, PIECE_BYTES)
  const first = await bodies.next()
  if (first.done === true || first.value.length < PIECE_BYTES)
    return put(transfer, first.done === true ? Buffer.alloc(0) : first.value, to, contentType)
  const upload = await createUpload(client, to, contentType)
  const parts: Part[] = []
  async function* numbered(): AsyncGenerator<{ number: number; body: Buffer }> {
    yield { number: 1, body: first.value! }
    let number = 2
    for await (const body of bodies) yield { number: number++, body }
  }
  try {
    await forEachOf(numbered(), pieceCount, ({ number, body }) =>
      pieces(async () => {
        const crc = crc32(body)
        parts.push({ number, bytes: body.length, crc, etag: await uploadPart(client, upload, number, body, crc) })
        moved(body.length)
      }),
    )
    await completeUpload(client, to, upload, parts)
  } catch (error) {
    await upload.abandon()
    throw error
  }
}

export async function* piecesOf(input: AsyncIterable<Uint8Array>, firstBytes: number): AsyncGenerator<Buffer> {
  let chunks: Uint8Array[] = []
  let bytes = 0
  let count = 0
  for await (const chunk of input) {
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes < Math.max(firstBytes, PIECE_BYTES * (1 + Math.floor(count / 1000)))) continue
    yield Buffer.concat(chunks)
    chunks = []
    bytes = 0
    count++
  }
  if (bytes > 0) yield Buffer.concat(chunks)
}

async function readPiece({ file }: OpenFile, from: number, bytes: number): Promise<Buffer> {
  const buffer = Buffer.allocUnsafeSlow(bytes)
  for (let at = 0; at < bytes;) {
    const { bytesRead } = await file.read(buffer, at, bytes - at, from + at)
    if (bytesRead === 0) throw changedFile()
    at += bytesRead
  }
  return buffer
}

export async function createUpload(
  client: S3Client,
  to: RemotePlace,
  contentType: string,
  headers: Record<string, string> = {},
): Promise<RemoteUpload> {
  const upload = await RemoteUpload.begin(client, to, {
    ...headers,
    'content-type': contentType,
    'x-amz-checksum-algorithm': 'CRC32',
    'x-amz-checksum-type': 'FULL_OBJECT',
  })
  if (upload === null) throw notS3(client.connection.endpoint)
  return upload
}

export async function uploadPart(
  client: S3Client,
  upload: RemoteUpload,
  number: number,
  body: Buffer,
  crc: Buffer,
): Promise<string> {
  const { headers } = await client.text({
    ...upload.partRequest(number),
    body,
    headers: { 'x-amz-checksum-crc32': crc.toString('base64') },
  })
  return headers.etag!
}

export async function completeUpload(
  client: S3Client,
  { bucket, key }: RemotePlace,
  upload: RemoteUpload,
  parts: Part[],
  condition: Record<string, string> = {},
): Promise<void> {
  parts.sort((a, b) => a.number - b.number)
  const whole = new Crc('crc32')
  for (const { crc, bytes } of parts) whole.add(crc, bytes)
  try {
    const isConfirmed = await upload.complete(
      parts.map(({ number, etag, crc }) => ({ number, etag, crc32: crc.toString('base64') })),
      { ...condition, 'x-amz-checksum-crc32': whole.value(), 'x-amz-checksum-type': 'FULL_OBJECT' },
    )
    if (!isConfirmed) throw unconfirmed()
  } catch (error) {
    // The upload may have succeeded although we got an error: if the response to the first attempt was lost, the retry
    // fails with NoSuchUpload. So treat NoSuchUpload as success if the stored object has our checksum.
    const { headers } = await client
      .text({ method: 'HEAD', bucket, key, headers: { 'x-amz-checksum-mode': 'ENABLED' } })
      .catch(() => {
        throw error
      })
    if (!(
      error instanceof S3Failure &&
      error.code === 'NoSuchUpload' &&
      headers['x-amz-checksum-crc32'] === whole.value()
    ))
      throw error
  }
}

/** Saves the id of an unfinished multipart upload in a local file, so that a later command can resume the upload. */
export class BegunUpload {
  /** The upload to resume, or null if there is none. */
  upload: RemoteUpload | null
  /** The extra values that `keep` saved with the id of the upload. */
  readonly notes: string[]
  readonly #file: string

  /** @param source values that identify the uploaded content */
  constructor(client: S3Client, source: (string | number)[], to: RemotePlace) {
    const what = [client.connection.endpoint, to.bucket, to.key, ...source]
    const folder = process.env['XDG_STATE_HOME'] || join(homedir(), '.local', 'state')
    this.#file = join(
      folder,
      'anvil',
      'uploads',
      createHash('sha256').update(JSON.stringify(what)).digest('hex').slice(0, 32),
    )
    const [id, pid, ...notes] = readPrivateFile(this.#file)?.split(' ') ?? []
    this.notes = notes
    // Resume the saved upload only if the process that began it has ended. Otherwise, that process may still be sending
    // parts.
    this.upload = id === undefined || isAlive(Number(pid)) ? null : new RemoteUpload(client, to, id)
  }

  keep(uploadId: string, ...notes: string[]): void {
    writePrivateFile(this.#file, [uploadId, process.pid, ...notes].join(' '))
  }

  forget(): void {
    rmSync(this.#file, { force: true })
  }

  /** Asks the server which parts of the saved upload it already has. Returns them by part number. */
  async parts(): Promise<Map<number, SentPart & { bytes: number }>> {
    const found = new Map<number, SentPart & { bytes: number }>()
    try {
      for await (const part of this.upload?.parts() ?? []) found.set(part.number, part)
    } catch (error) {
      if (!(error instanceof S3Failure && error.status === 404)) throw error
      this.upload = null // The upload was completed or removed meanwhile.
    }
    return found
  }
}

function isAlive(pid: number): boolean {
  if (pid === process.pid) return false
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false // The process has ended, or its pid now belongs to a process of another user.
  }
}

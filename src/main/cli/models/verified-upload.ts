/** Streams a file from a source into an object. The object comes into being only if the file has the right hash. */
import { hash as digest } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { createSHA256 } from 'hash-wasm'
import { contentTypeOf } from '../../../shared/s3/content-types.ts'
import { hashOf, type RepoFile } from '../../features/models/layout.ts'
import { S3Failure } from '../../s3/client.ts'
import { crc32 } from '../files/checksum.ts'
import { FileCommandError } from '../files/outcome.ts'
import type { RemotePlace } from '../files/place.ts'
import { BegunUpload, completeUpload, createUpload, partBytesOf, PIECE_BYTES, put } from '../files/upload.ts'
import { type Part, piecesOf, type Transfer, uploadPart } from '../files/upload.ts'
import { beginHash, type Source } from './source.ts'
import { unlessRefused } from './stored-repo.ts'

/** An object with this metadata was verified. So a later command need not fetch the file again. */
export const HASH_HEADER = 'x-amz-meta-hub-hash'

export interface FileUpload extends Pick<Transfer, 'client' | 'moved'> {
  source: Source
  file: RepoFile
  to: RemotePlace
}

class WrongContent extends FileCommandError {
  constructor(file: RepoFile) {
    super(`the content does not have the size ${file.size} and the hash ${hashOf(file)}, so it was not stored`)
  }
}

/** Reads an object of the bucket back. Returns whether the object has this ETag and the content of the file. */
export async function hasContent({ client, file, to }: FileUpload, key: string, etag: string): Promise<boolean> {
  const read = async (): Promise<string> => {
    const { body } = await client.send({ method: 'GET', bucket: to.bucket, key, headers: { 'if-match': etag } })
    return (await body.reduce((hash, chunk) => hash.update(chunk), beginHash(file))).digest('hex')
  }
  return (await client.retrying(read).catch(unlessRefused)) === hashOf(file)
}

/** @param condition If-Match or If-None-Match for the target */
export async function uploadVerified(upload: FileUpload, condition: Record<string, string>): Promise<void> {
  const { source, file, to } = upload
  if (file.size > PIECE_BYTES) return uploadParts(upload, condition)
  const body = await buffer(bytesOf(source, file, 0))
  if (beginHash(file).update(body).digest('hex') !== hashOf(file)) throw new WrongContent(file)
  await put(upload, body, to, contentTypeOf(file.path), { ...condition, [HASH_HEADER]: hashOf(file) })
}

/**
 * The parts of an unfinished upload cannot be read back. So the state of the hash is saved after each part, and a later
 * command goes on from there. Node's own hashes cannot save their state. Files outside Git LFS are small, and start again.
 */
async function uploadParts(fileUpload: FileUpload, condition: Record<string, string>): Promise<void> {
  const { client, moved, source, file, to } = fileUpload
  const resumable = file.sha256 === undefined ? null : await createSHA256()
  const hash = resumable ?? beginHash(file)
  const save = (): string => Buffer.from(resumable?.save() ?? []).toString('hex')
  // hash-wasm cannot load a state that another version has saved. The initial state differs between versions, so it is
  // part of the upload's name.
  const begun = new BegunUpload(client, [hashOf(file), save()], to)
  const [count = '0', savedParts, state = ''] = begun.notes
  const known = [...(await begun.parts()).values()]
    .slice(0, Number(count))
    .map((part) => ({ ...part, crc: Buffer.from(part.crc32 ?? '', 'base64') }))
  const parts: Part[] = resumable !== null && fingerprint(known) === savedParts ? known : []
  if (parts.length > 0) resumable?.load(Buffer.from(state, 'hex'))
  const from = parts.reduce((sum, { bytes }) => sum + bytes, 0)
  const upload =
    begun.upload ?? (await createUpload(client, to, contentTypeOf(file.path), { [HASH_HEADER]: hashOf(file) }))
  const keep = (saved: string): void => begun.keep(upload.id, String(parts.length), fingerprint(parts), saved)
  const send = async (body: Buffer, saved: string): Promise<void> => {
    const [number, crc] = [parts.length + 1, crc32(body)]
    parts.push({ number, bytes: body.length, crc, etag: await uploadPart(client, upload, number, body, crc) })
    keep(saved)
    moved(body.length)
  }
  keep(save())
  moved(from)
  let sending = Promise.resolve()
  try {
    // One part is sent while the next one arrives.
    for await (const body of piecesOf(bytesOf(source, file, from), partBytesOf(file.size))) {
      hash.update(body)
      await sending
      sending = send(body, save())
      sending.catch(() => {}) // The next `await` reports the error.
    }
    await sending
    if (hash.digest('hex') !== hashOf(file)) throw new WrongContent(file)
    await completeUpload(client, to, upload, parts, condition)
  } catch (error) {
    await Promise.allSettled([sending])
    if (error instanceof WrongContent || (error instanceof S3Failure && error.status < 500)) {
      begun.forget()
      await upload.abandon()
    }
    throw error
  }
  begun.forget()
}

/** Shows whether the server still has exactly the parts that were hashed. */
const fingerprint = (parts: Part[]): string => digest('sha256', parts.map((part) => part.number + part.etag).join())

/** Yields the rest of a file. @throws WrongContent if the source has more or fewer bytes than it has said */
async function* bytesOf(source: Source, file: RepoFile, from: number): AsyncGenerator<Uint8Array> {
  for await (const chunk of source.read(file, from)) {
    if ((from += chunk.length) > file.size) break
    yield chunk
  }
  if (from !== file.size) throw new WrongContent(file)
}

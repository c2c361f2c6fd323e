/** Copies and deletes objects on the server. No object data passes through this process. */
import { GIB } from '../../../shared/limits.ts'
import { keptMetadata } from '../../../shared/s3/copy-headers.ts'
import { NOT_IN_XML } from '../../../shared/s3/xml-keys.ts'
import { escapeText } from '../../s3/xml/writer.ts'
import { uriEncodePath } from '../../s3/percent.ts'
import { headerTexts, listed } from './answers.ts'
import { crc32 } from './checksum.ts'
import { FileCommandError, EXIT_WRONG_USE, notS3, unconfirmed } from './outcome.ts'
import type { RemotePlace } from './place.ts'
import { findElements, findText, parseAnswer } from '../../s3/answer-document.ts'
import { S3Failure, type S3Client, type S3Request } from '../../s3/client.ts'
import type { SentPart } from '../../s3/remote-upload.ts'
import { createUpload } from './upload.ts'

/** The largest object that S3 copies in one request. */
const MAX_COPY_BYTES = 5 * GIB

/** @param more the headers with conditions for the source and for the target, and with the settings of the copy */
export async function copyObject(
  client: S3Client,
  from: RemotePlace,
  to: RemotePlace,
  size: number,
  more: Partial<Record<'source' | 'target' | 'settings', Record<string, string>>> = {},
): Promise<void> {
  if (from.bucket === to.bucket && from.key === to.key)
    throw new FileCommandError('source and target are the same object', EXIT_WRONG_USE)
  const source = { ...more.source, 'x-amz-copy-source': `/${from.bucket}/${uriEncodePath(from.key)}` }
  const { bucket, key } = to
  if (size <= MAX_COPY_BYTES) {
    const headers = { ...more.settings, ...source, ...more.target }
    return void (await copiedEtag(client, { method: 'PUT', bucket, key, headers }))
  }
  const { headers } = await client.text({ method: 'HEAD', bucket: from.bucket, key: from.key })
  const {
    'x-amz-tagging-directive': directive,
    'x-amz-metadata-directive': ofMetadata,
    ...settings
  } = more.settings ?? {}
  const tags = directive !== 'REPLACE' && Number(headers['x-amz-tagging-count']) > 0 ? await tagsOf(client, from) : []
  const kept = { ...settings, ...keptMetadata(ofMetadata === 'REPLACE' ? [] : headerTexts(headers), tags) }
  const upload = await createUpload(client, to, kept['content-type'] ?? 'application/octet-stream', kept)
  try {
    const parts: SentPart[] = []
    for (let begin = 0; begin < size; begin += MAX_COPY_BYTES) {
      const number = parts.length + 1
      const etag = await copiedEtag(client, {
        ...upload.partRequest(number),
        headers: {
          'x-amz-copy-source-if-match': headers.etag!,
          ...source,
          'x-amz-copy-source-range': `bytes=${begin}-${Math.min(size, begin + MAX_COPY_BYTES) - 1}`,
        },
      })
      parts.push({ number, etag, crc32: null })
    }
    if (!(await upload.complete(parts, more.target))) throw unconfirmed()
  } catch (error) {
    await upload.abandon()
    throw error
  }
}

/** Sends CopyObject or UploadPartCopy, and returns the ETag in its result. */
async function copiedEtag(client: S3Client, request: S3Request): Promise<string> {
  const answer = await parseAnswer((await client.text(request)).text)
  const [result] = findElements(answer, 'CopyObjectResult', 'CopyPartResult')
  const etag = result && findText(result, 'ETag')
  if (!etag) throw unconfirmed()
  return etag
}

async function tagsOf(client: S3Client, { bucket, key }: RemotePlace): Promise<[string, string][]> {
  const tagging = await listed(client, { method: 'GET', bucket, key, query: { tagging: '' } }, 'Tagging')
  return findElements(tagging, 'Tag').map((tag) => [findText(tag, 'Key') ?? '', findText(tag, 'Value') ?? ''])
}

const MAX_DELETED = 1000

/**
 * Deletes objects. A key that does not exist counts as deleted.
 * @throws S3Failure for the first key that could not be deleted
 */
export async function deleteObjects(client: S3Client, bucket: string, keys: readonly string[]): Promise<void> {
  const [first] = await tryToDelete(client, bucket, keys)
  if (first === undefined) return
  const [key, { status, code, message }] = first
  throw new S3Failure(status, code, `${key}: ${message}`)
}

/** Deletes as many of the objects as it can. Returns the refusals by key. */
export async function tryToDelete(
  client: S3Client,
  bucket: string,
  keys: readonly string[],
): Promise<Map<string, S3Failure>> {
  const refused = new Map<string, S3Failure>()
  const { alone = [], together = [] } = Object.groupBy(keys, (key) =>
    keys.length === 1 || NOT_IN_XML.test(key) ? 'alone' : 'together',
  )
  for (let at = 0; at < together.length; at += MAX_DELETED)
    for (const [key, failure] of await deleteTogether(client, bucket, together.slice(at, at + MAX_DELETED)))
      refused.set(key, failure)
  for (const key of alone) {
    await client.text({ method: 'DELETE', bucket, key }).catch((error: unknown) => {
      if (!(error instanceof S3Failure)) throw error
      refused.set(key, error)
    })
  }
  return refused
}

async function deleteTogether(client: S3Client, bucket: string, keys: string[]): Promise<[string, S3Failure][]> {
  const objects = keys.map((key) => `<Object><Key>${escapeText(key)}</Key></Object>`)
  const body = `<Delete><Quiet>true</Quiet>${objects.join('')}</Delete>`
  const { text } = await client.text({
    method: 'POST',
    bucket,
    query: { delete: '' },
    body,
    headers: { 'x-amz-checksum-crc32': crc32(Buffer.from(body)).toString('base64') },
  })
  const answer = await parseAnswer(text)
  // If the response is only partly valid XML, the unreadable part could report a failed deletion. So treat it as an
  // error.
  if (!answer.isWhole && text.trim() !== '') throw notS3(client.connection.endpoint)
  return findElements(answer, 'Error').map((failed) => [
    findText(failed, 'Key') ?? '',
    new S3Failure(403, findText(failed, 'Code') ?? '', findText(failed, 'Message') ?? ''),
  ])
}

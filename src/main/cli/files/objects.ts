/** Copies and deletes objects on the server. No object data passes through this process. */
import { GIB } from '../../../shared/limits.ts'
import { escapeText } from '../../s3/xml/writer.ts'
import { uriEncodePath } from '../../s3/percent.ts'
import { crc32 } from './checksum.ts'
import { FileCommandError, EXIT_WRONG_USE, notS3 } from './outcome.ts'
import type { RemotePlace } from './place.ts'
import { findElement, findText, parseAnswer } from '../../s3/answer-document.ts'
import { S3Failure, type S3Client } from '../../s3/client.ts'
import type { SentPart } from '../../s3/remote-upload.ts'
import { createUpload } from './upload.ts'

/** The largest object that S3 copies in one request. */
const MAX_COPY_BYTES = 5 * GIB

/** @param conditions the headers with conditions for the source and for the target */
export async function copyObject(
  client: S3Client,
  from: RemotePlace,
  to: RemotePlace,
  size: number,
  conditions: Partial<Record<'source' | 'target', Record<string, string>>> = {},
): Promise<void> {
  if (from.bucket === to.bucket && from.key === to.key)
    throw new FileCommandError('source and target are the same object', EXIT_WRONG_USE)
  const source = { ...conditions.source, 'x-amz-copy-source': `/${from.bucket}/${uriEncodePath(from.key)}` }
  const { bucket, key } = to
  if (size <= MAX_COPY_BYTES)
    return void (await client.text({ method: 'PUT', bucket, key, headers: { ...source, ...conditions.target } }))
  const { headers } = await client.text({ method: 'HEAD', bucket: from.bucket, key: from.key })
  const kept = Object.entries(headers).filter(
    ([name]) =>
      name.startsWith('x-amz-meta-') ||
      ['cache-control', 'content-disposition', 'content-encoding', 'content-language'].includes(name),
  )
  const upload = await createUpload(
    client,
    to,
    headers['content-type'] ?? 'application/octet-stream',
    Object.fromEntries(kept) as Record<string, string>,
  )
  try {
    const parts: SentPart[] = []
    for (let begin = 0; begin < size; begin += MAX_COPY_BYTES) {
      const number = parts.length + 1
      const { text } = await client.text({
        ...upload.partRequest(number),
        headers: {
          'x-amz-copy-source-if-match': headers.etag!,
          ...source,
          'x-amz-copy-source-range': `bytes=${begin}-${Math.min(size, begin + MAX_COPY_BYTES) - 1}`,
        },
      })
      parts.push({ number, etag: findText(await parseAnswer(text), 'ETag') ?? '', crc32: null })
    }
    await upload.complete(parts, conditions.target)
  } catch (error) {
    await upload.abandon()
    throw error
  }
}

const MAX_DELETED = 1000

/**
 * Deletes objects. A key that does not exist counts as deleted.
 * @throws S3Failure for the first key that could not be deleted
 */
export async function deleteObjects(client: S3Client, bucket: string, keys: readonly string[]): Promise<void> {
  if (keys.length === 1) return void (await client.text({ method: 'DELETE', bucket, key: keys[0]! }))
  for (let at = 0; at < keys.length; at += MAX_DELETED) {
    const body = `<Delete><Quiet>true</Quiet>${keys
      .slice(at, at + MAX_DELETED)
      .map((key) => `<Object><Key>${escapeText(key)}</Key></Object>`)
      .join('')}</Delete>`
    const { text } = await client.text({
      method: 'POST',
      bucket,
      query: { delete: '' },
      body,
      headers: { 'x-amz-checksum-crc32': crc32(Buffer.from(body)).toString('base64') },
    })
    const answer = await parseAnswer(text)
    const failed = findElement(answer, 'Error')
    if (failed !== undefined)
      throw new S3Failure(
        403,
        findText(failed, 'Code') ?? '',
        `${findText(failed, 'Key')}: ${findText(failed, 'Message')}`,
      )
    // If the response is only partly valid XML, the unreadable part could report a failed deletion. So treat it as an
    // error.
    if (!answer.isWhole && text.trim() !== '') throw notS3(client.connection.endpoint)
  }
}

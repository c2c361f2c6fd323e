/** The objects of a bucket. */
import { answeredDate, listed } from './answers.ts'
import { elements, elementText, type S3Client } from '../../s3/client.ts'

export interface ListedObject {
  key: string
  size: number
  modified: Date
  etag: string
}

const decoded = (text = ''): string => decodeURIComponent(text.replaceAll('+', ' '))

/** Pages in the order of their keys. The next one is on its way while the caller works on the last. */
export async function* objectPages(
  client: S3Client,
  bucket: string,
  prefix: string,
  delimiter = '',
  tags?: Record<string, string>,
): AsyncGenerator<{ objects: ListedObject[]; prefixes: string[] }> {
  const ask = (token?: string): Promise<string> => {
    const page = listed(
      client,
      {
        method: 'GET',
        bucket,
        query: {
          'list-type': '2',
          'encoding-type': 'url',
          prefix,
          ...(delimiter === '' ? {} : { delimiter }),
          ...(token === undefined ? {} : { 'continuation-token': token }),
          ...(tags === undefined ? {} : { 'x-anvil-tagging': new URLSearchParams(tags).toString() }),
        },
      },
      'ListBucketResult',
    )
    page.catch(() => {}) // The caller may have ended before it asks for this page; otherwise `await` below throws.
    return page
  }
  for (let next: Promise<string> | null = ask(); next !== null;) {
    const text = await next
    const token = elementText(text, 'NextContinuationToken')
    next = token === undefined ? null : ask(token)
    yield {
      objects: elements(text, 'Contents').map((one) => ({
        key: decoded(elementText(one, 'Key')),
        size: Number(elementText(one, 'Size')),
        modified: answeredDate(elementText(one, 'LastModified')),
        etag: elementText(one, 'ETag') ?? '',
      })),
      prefixes: elements(text, 'CommonPrefixes').map((one) => decoded(elementText(one, 'Prefix'))),
    }
  }
}

/** @param tags only objects with these tags */
export async function* objectsIn(
  client: S3Client,
  bucket: string,
  prefix: string,
  tags?: Record<string, string>,
): AsyncGenerator<ListedObject> {
  for await (const { objects } of objectPages(client, bucket, prefix, '', tags)) yield* objects
}

/** Objects of a bucket, and files of a folder. */
import { readdirSync, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { answeredDate } from './answers.ts'
import { elements, elementText, type S3Client } from '../../s3-client/s3-client.ts'

export interface ListedObject {
  key: string
  size: number
  modified: Date
  etag: string
}

const decoded = (text = ''): string => decodeURIComponent(text.replaceAll('+', ' '))

/** Pages in the order of their keys. The next one is on its way while the caller works on the last. */
export async function* objectPages(client: S3Client, bucket: string, prefix: string, delimiter = '', tags?: Record<string, string>): AsyncGenerator<{ objects: ListedObject[]; prefixes: string[] }> {
  const ask = (token?: string): Promise<{ text: string }> => {
    const page = client.text({
      method: 'GET', bucket, query: { 'list-type': '2', 'encoding-type': 'url', prefix, ...(delimiter === '' ? {} : { delimiter }), ...(token === undefined ? {} : { 'continuation-token': token }),
        ...(tags === undefined ? {} : { 'x-anvil-tagging': new URLSearchParams(tags).toString() }),
      },
    })
    page.catch(() => {}) // The caller may have ended before it asks for this page; otherwise `await` below throws.
    return page
  }
  for (let next: Promise<{ text: string }> | null = ask(); next !== null; ) {
    const { text } = await next
    const token = elementText(text, 'NextContinuationToken')
    next = token === undefined ? null : ask(token)
    yield {
      objects: elements(text, 'Contents').map((one) => ({
        key: decoded(elementText(one, 'Key')), size: Number(elementText(one, 'Size')),
        modified: answeredDate(elementText(one, 'LastModified')), etag: elementText(one, 'ETag') ?? '',
      })),
      prefixes: elements(text, 'CommonPrefixes').map((one) => decoded(elementText(one, 'Prefix'))),
    }
  }
}

/** @param tags only objects with these tags */
export async function* objectsIn(client: S3Client, bucket: string, prefix: string, tags?: Record<string, string>): AsyncGenerator<ListedObject> {
  for await (const { objects } of objectPages(client, bucket, prefix, '', tags)) yield* objects
}

export interface ListedFile {
  path: string
  /** From the folder that was listed, with `/`. */
  name: string
  size: number
  modified: Date
}

/** Follows symbolic links, but not in circles. `skip` hears of what is no file, such as a socket or a broken link. */
export function* filesIn(folder: string, skip: (path: string, why: string) => void, name = '', above: readonly string[] = []): Generator<ListedFile> {
  const real = realpathSync(folder)
  if (above.includes(real)) return skip(folder, 'is a link to a folder that it lies in')
  for (const entry of readdirSync(folder).toSorted()) {
    const path = join(folder, entry)
    const found = statSync(path, { throwIfNoEntry: false })
    if (found === undefined) skip(path, entry.includes('\ufffd') ? 'has a name that is not UTF-8' : 'is a broken link')
    else if (found.isDirectory()) yield* filesIn(path, skip, `${name}${entry}/`, [...above, real])
    else if (found.isFile()) yield { path, name: `${name}${entry}`, size: found.size, modified: found.mtime }
    else skip(path, 'is neither a file nor a folder')
  }
}

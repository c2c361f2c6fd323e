/** The listings of MemoryStore. */
import type {
  ListEntry,
  ListPage,
  ListRequest,
  ObjectRecord,
  UploadRecord,
} from '../../../src/main/metadata/contract.ts'
import type { ObjectStore } from '../../../src/main/objects/contract.ts'

export type UploadListRequest = Parameters<ObjectStore['listUploads']>[0]
export type UploadPage = Awaited<ReturnType<ObjectStore['listUploads']>>

export function listObjects(
  objects: ReadonlyMap<string, { record: ObjectRecord }>,
  { prefix, delimiter, after, limit }: ListRequest,
): ListPage {
  const entries: ListEntry[] = []
  const seen = new Set<string>()
  const order = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b))
  for (const key of [...objects.keys()].sort(order)) {
    if (!key.startsWith(prefix)) continue
    const cut = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length)
    const folded = cut === -1 ? null : key.slice(0, cut + delimiter.length)
    if (
      folded === null
        ? order(key, after) <= 0
        : seen.has(folded) || order(folded, after) <= 0 || after.startsWith(folded)
    )
      continue
    if (entries.length === limit) return { entries, truncated: true }
    if (folded === null) {
      const { size, etag, modifiedMs, storageClass, checksum } = objects.get(key)!.record
      entries.push({ kind: 'object', key, size, etag, modifiedMs, storageClass, checksum })
    } else {
      seen.add(folded)
      entries.push({ kind: 'prefix', prefix: folded })
    }
  }
  return { entries, truncated: false }
}

export function listUploads(
  all: ReadonlyMap<string, { record: UploadRecord }>,
  { bucketId, prefix, delimiter, keyAfter, uploadIdAfter, limit }: UploadListRequest,
): UploadPage {
  const found = [...all.values()]
    .map((upload) => upload.record)
    .filter((upload) => upload.bucketId === bucketId && upload.key.startsWith(prefix))
    .filter(
      (upload) =>
        upload.key > keyAfter || (upload.key === keyAfter && uploadIdAfter !== '' && upload.uploadId > uploadIdAfter),
    )
    .sort((a, b) => (a.key === b.key ? (a.uploadId < b.uploadId ? -1 : 1) : a.key < b.key ? -1 : 1))
  const prefixes = new Set<string>()
  const uploads: UploadRecord[] = []
  for (const upload of found) {
    const cut = delimiter === '' ? -1 : upload.key.indexOf(delimiter, prefix.length)
    const folded = cut === -1 ? null : upload.key.slice(0, cut + delimiter.length)
    if (folded !== null && (prefixes.has(folded) || keyAfter.startsWith(folded))) continue
    if (uploads.length + prefixes.size === limit) return { uploads, prefixes: [...prefixes], truncated: true }
    if (folded === null) uploads.push(upload)
    else prefixes.add(folded)
  }
  return { uploads, prefixes: [...prefixes], truncated: false }
}

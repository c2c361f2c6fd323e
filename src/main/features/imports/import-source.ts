/** The old store of an import, over S3. Differences between the products are dealt with here. */
import { parseIsoDate } from '../../../shared/dates.ts'
import { AnvilError } from '../../../shared/errors.ts'
import { MAX_LIST_KEYS } from '../../../shared/limits.ts'
import { IMPORT_HEADER } from '../../../shared/s3/names.ts'
import { importPurpose } from '../../directory/bucket-configuration/import.ts'
import { unwrapAccess } from '../../directory/bucket-configuration/remote-bucket.ts'
import type { Bucket } from '../../directory/contract.ts'
import type { ImportedKey, ListEntry } from '../../metadata/contract.ts'
import type { ImportSource, SourceObject, SourceOf } from './contract.ts'
import type { Keyring } from '../../secrets/keyring.ts'
import { expectingOwner, ownerOfBucket } from '../other-stores/bucket-owner.ts'
import { foldedKey, isProbe, mayFold } from '../other-stores/folding.ts'
import { objectOf, readableClass, unquoted, versionIdOf } from '../other-stores/remote-object.ts'
import {
  elements,
  elementText,
  isRetryable,
  S3Client,
  S3Failure,
  type Connection,
  type S3Answer,
} from '../../s3/client.ts'

/** Clients of Anvil wait for these answers. */
const PATIENCE = { attempts: 3, silentMs: 15_000 }

/** One client for each import, so that its connections are used again. */
export function importSources(keyring: Keyring): SourceOf {
  const sources = new Map<string, ImportSource>()
  return ({ name, configuration: { import: from } }: Bucket) => {
    if (from === undefined) throw new AnvilError('Internal', `the bucket ${name} has no import`)
    // An operator may renew the keys.
    const key = `${from.id} ${from.owner ?? ''} ${from.secretKey.wrapped}`
    let source = sources.get(key)
    if (source === undefined) {
      const headers = { [IMPORT_HEADER]: from.id, ...expectingOwner(from.owner) }
      sources.set(
        key,
        (source = importSource({ ...unwrapAccess(from, keyring, importPurpose(from.id)), headers }, from.bucket)),
      )
    }
    return source
  }
}

/** A store may send empty pages while it skips delete markers. A client of Anvil waits for at most so many. */
const MOST_EMPTY_PAGES = 1000

export function importSource(
  connection: Connection,
  bucket: string,
  client = new S3Client(connection, undefined, PATIENCE),
): ImportSource {
  const unusable = (why: string): AnvilError => new AnvilError('SourceUnavailable', `${connection.endpoint} ${why}`)
  const asking = <T>(work: () => Promise<T>): Promise<T> =>
    work().catch((error: unknown) => {
      const why =
        error instanceof S3Failure
          ? `${error.code}: ${error.message}`
          : error instanceof Error
            ? error.message
            : String(error)
      throw new AnvilError('SourceUnavailable', `${connection.endpoint} answers ${why}`, { cause: error })
    })
  /**
   * null: there is no such object. A bucket that is missing is an error.
   * @param isPart the request names a part. Stores refuse a missing or empty part with all kinds of errors.
   */
  const unlessMissing = <T>(work: () => Promise<T>, missing: readonly string[], isPart = false): Promise<T | null> =>
    asking(() =>
      client.retrying(work).catch((error: unknown) => {
        if (error instanceof S3Failure && (missing.includes(error.code) || (isPart && !isRetryable(error)))) return null
        throw error
      }),
    )
  const ofVersion = (version: string | undefined): Record<string, string> =>
    version === undefined ? {} : { versionId: version }
  const head = async (key: string, query: Record<string, string>, isPart = false): Promise<S3Answer | null> => {
    const answer = await unlessMissing(
      () => client.send({ method: 'HEAD', bucket, key, query, headers: WITH_CHECKSUM }),
      ['NotFound'],
      isPart,
    )
    answer?.body.resume()
    return answer
  }
  const described = (answer: S3Answer): SourceObject => {
    try {
      const object = objectOf(answer.headers)
      if (Number.isSafeInteger(object.size) && Number.isSafeInteger(object.modifiedMs)) return object
      throw unusable('does not say how large an object is, or when it was written')
    } catch (error) {
      answer.body.destroy()
      throw error
    }
  }
  /** Leaves out what is undefined. */
  const list = async (query: Record<string, string | undefined>): Promise<string> => {
    const given = Object.entries(query).filter((pair): pair is [string, string] => pair[1] !== undefined)
    const { text } = await asking(() =>
      client.text({
        method: 'GET',
        bucket,
        query: { 'encoding-type': 'url', 'max-keys': String(MAX_LIST_KEYS), ...Object.fromEntries(given) },
      }),
    )
    // A page that says "closed for repairs" must not look like an empty bucket.
    if (!/<\/List\w+Result>\s*$/.test(text)) throw unusable('does not answer with a whole list')
    return text
  }
  /**
   * @param next where the list goes on; '' if the old store does not say it. This is an error, because the import would
   *   miss the rest of the objects.
   */
  const placeAfter = (list: string, place: string, next: string): string | null => {
    if (elementText(list, 'IsTruncated') !== 'true') return null
    if (next === '' || next === place) throw unusable('does not say where its list goes on')
    return next
  }
  const versionPage = async (
    prefix: string,
    place: string,
  ): Promise<{ found: ListedVersion[]; next: string | null }> => {
    const text = await list({ prefix, ...Object.fromEntries(new URLSearchParams(place)), versions: '' })
    const version = elementText(text, 'NextVersionIdMarker') ?? ''
    const found = versionsIn(text)
    // Ceph encodes all keys but this one.
    const plain = elementText(text, 'NextKeyMarker') ?? ''
    const key = found.some((one) => one.key === plain) ? plain : nameIn(text, text, 'NextKeyMarker')
    const next =
      key === ''
        ? ''
        : new URLSearchParams({
            'key-marker': key,
            ...(version === '' ? {} : { 'version-id-marker': version }),
          }).toString()
    return { found, next: placeAfter(text, place, next) }
  }
  return {
    owner: () => asking(() => ownerOfBucket(client, bucket)),
    async head(key, version) {
      const answer = await head(key, ofVersion(version))
      return answer === null ? null : described(answer)
    },
    async isAlias(key) {
      if (!mayFold(key)) return false
      if (foldedKey(key) === '') return true
      const [one, other] = await Promise.all([key, foldedKey(key)].map(async (name) => (await head(name, {}))?.headers))
      return one !== undefined && one.etag === other?.etag && one['last-modified'] === other?.['last-modified']
    },
    async tags(key, version) {
      const answer = await unlessMissing(
        () => client.text({ method: 'GET', bucket, key, query: { tagging: '', ...ofVersion(version) } }),
        ['NoSuchKey', 'NoSuchTagSet', 'NoSuchTagSetError'],
      )
      return answer === null
        ? {}
        : Object.fromEntries(
            elements(answer.text, 'Tag').map((tag) => [elementText(tag, 'Key') ?? '', elementText(tag, 'Value') ?? '']),
          )
    },
    async partCount(key, version) {
      const answer = await head(key, { partNumber: '1', ...ofVersion(version) }, true)
      const count = Number(answer?.headers['x-amz-mp-parts-count'])
      return count > 0 && answer?.headers.etag?.includes(`-${count}`) === true ? count : null
    },
    async read(key, { version, etag, range } = {}) {
      const part: Record<string, string> =
        range !== undefined && 'partNumber' in range ? { partNumber: String(range.partNumber) } : {}
      const bytes = range === undefined || 'partNumber' in range ? null : range
      const headers = {
        ...WITH_CHECKSUM,
        ...(etag === undefined ? {} : { 'if-match': `"${etag}"` }),
        ...(bytes === null ? {} : { range: `bytes=${bytes.first}-${bytes.end - 1}` }),
      }
      const answer = await unlessMissing(
        () => client.send({ method: 'GET', bucket, key, query: { ...part, ...ofVersion(version) }, headers }),
        ['NoSuchKey', 'NoSuchVersion', 'PreconditionFailed'],
        'partNumber' in part,
      )
      if (answer === null) return null
      const { body } = answer
      // The reader gets errors from the iterator. An error that comes before the reader begins must not end the
      // process.
      body.on('error', () => {})
      const object = described(answer)
      const length = Number(answer.headers['content-length'])
      // Some products ignore If-Match.
      if (range !== undefined && etag !== undefined && object.etag !== etag) {
        body.destroy()
        return null
      }
      if (!Number.isSafeInteger(length) || (bytes !== null && length !== bytes.end - bytes.first)) {
        body.destroy()
        throw unusable(
          `sent ${length} bytes of ${key}${bytes === null ? '' : ` instead of ${bytes.end - bytes.first}`}`,
        )
      }
      const first = Number(
        /^bytes (\d+)-/.exec(answer.headers['content-range'] ?? '')?.[1] ?? bytes?.first ?? Number.NaN,
      )
      return {
        object,
        length,
        first: Number.isNaN(first) ? null : first,
        chunks: body as AsyncIterable<Buffer>,
        close: () => void body.destroy(),
      }
    },
    async versions(key) {
      const all: ListedVersion[] = []
      let next: string | null = ''
      while (next !== null) {
        const page = await versionPage(key, next)
        all.push(...page.found.filter((one) => one.key === key))
        // Other keys may begin with this one. They come later.
        next = page.found.every((one) => one.key === key) ? page.next : null
      }
      return newestFirst(all).map(({ name, isDeleteMarker, modifiedMs, current }) => ({
        name,
        id: versionIdOf(name),
        isDeleteMarker,
        modifiedMs,
        current,
      }))
    },
    async list({ prefix, delimiter, after, limit }) {
      const query = {
        'list-type': '2',
        prefix,
        delimiter: delimiter || undefined,
        'start-after': after || undefined,
        'max-keys': String(limit),
      }
      let text = await list(query)
      for (
        let pages = 1, token = '';
        limit > 0 && !/<(Contents|CommonPrefixes)>/.test(text) && pages < MOST_EMPTY_PAGES;
        pages++
      ) {
        const next = placeAfter(text, token, elementText(text, 'NextContinuationToken') ?? '')
        if (next === null) break
        text = await list({ ...query, 'continuation-token': (token = next) })
      }
      const entries: ListEntry[] = objectsIn(text).map(({ key, current }) => ({
        kind: 'object',
        key,
        checksum: null,
        ...current,
      }))
      for (const one of elements(text, 'CommonPrefixes'))
        entries.push({ kind: 'prefix', prefix: nameIn(text, one, 'Prefix') })
      return { entries, truncated: elementText(text, 'IsTruncated') === 'true' }
    },
    async keys(place, versions) {
      if (versions) {
        const { found, next } = await versionPage('', place)
        const keys = new Map<string, ImportedKey>()
        for (const [key, ofKey] of Map.groupBy(found, (one) => one.key))
          keys.set(key, { key, current: newestFirst(ofKey)[0]!.current })
        // The page before has listed this key already, if only older versions of it are left.
        const last = new URLSearchParams(place).get('key-marker')?.replace(MINIO_CACHE, '')
        if (last !== undefined && !found.some(({ key, isLatest }) => key === last && isLatest)) keys.delete(last)
        return { keys: withoutProbes([...keys.values()]), next }
      }
      const text = await list({ 'list-type': '2', 'continuation-token': place || undefined })
      return {
        keys: withoutProbes(objectsIn(text)),
        next: placeAfter(text, place, elementText(text, 'NextContinuationToken') ?? ''),
      }
    },
  }
}

export interface SourceVersions {
  /** null: the bucket never had versions. */
  versioning: 'Enabled' | 'Suspended' | null
  objectLock: boolean
  /**
   * Permissions that are needed to find versions and locks, but that the store refuses. If the reason is not the access
   * key, it follows in brackets.
   */
  hidden: readonly string[]
  /** The same for tags. Without these permissions, AWS and Anvil answer as if objects had no tags. */
  hiddenTags: readonly string[]
}

/** Whether a store without versions or without Object Lock answers like this. */
const isAbsence = ({ status, code }: S3Failure): boolean =>
  status === 501 || status === 405 || code === 'ObjectLockConfigurationNotFoundError'

/**
 * Finds out whether a bucket of another store has versions and Object Lock.
 * @throws AnvilError SourceUnavailable if the keys may not list it
 */
export async function sourceVersions(connection: Connection, bucket: string): Promise<SourceVersions> {
  const client = new S3Client(connection, undefined, PATIENCE)
  const hidden: string[] = []
  const hiddenTags: string[] = []
  /** @returns '' if the store refuses the answer, or does not know the question */
  const ask = async (permission: string, query: string, key?: string, versionId?: string): Promise<string> => {
    try {
      return (
        await client.text({
          method: 'GET',
          bucket,
          query: { [query]: '', ...(versionId === undefined ? {} : { versionId }) },
          ...(key === undefined ? {} : { key }),
        })
      ).text
    } catch (error) {
      if (!(error instanceof S3Failure) || isRetryable(error)) {
        throw new AnvilError(
          'SourceUnavailable',
          `${connection.endpoint} does not say whether its bucket has versions: ${error instanceof Error ? error.message : String(error)}`,
          { cause: error },
        )
      }
      if (error.status === 403) (query === 'tagging' ? hiddenTags : hidden).push(permission)
      // Every other answer about an object shows that the key may ask for its lock.
      else if (key === undefined && !isAbsence(error)) hidden.push(`${permission} (${error.code}: ${error.message})`)
      return ''
    }
  }
  try {
    const {
      entries: [first],
    } = await importSource(connection, bucket, client).list({ prefix: '', delimiter: '', after: '', limit: 1 })
    const status = elementText(await ask('s3:GetBucketVersioning', 'versioning'), 'Status')
    const objectLock =
      elementText(await ask('s3:GetBucketObjectLockConfiguration', 'object-lock'), 'ObjectLockEnabled') === 'Enabled'
    const versioning = status === 'Enabled' || status === 'Suspended' ? status : null
    // Permissions are checked before the key is looked up, so any key will do.
    const key = first?.kind === 'object' && !mayFold(first.key) ? first.key : 'any'
    await ask('s3:GetObjectTagging', 'tagging', key)
    if (versioning !== null) await ask('s3:GetObjectVersionTagging', 'tagging', key, 'null')
    if (objectLock) {
      // Without these permissions, the answers to GET and HEAD look as if the object had no lock.
      await ask('s3:GetObjectRetention', 'retention', key)
      await ask('s3:GetObjectLegalHold', 'legal-hold', key)
    }
    return { versioning, objectLock, hidden, hiddenTags }
  } finally {
    client.close()
  }
}

const withoutProbes = (keys: ImportedKey[]): ImportedKey[] => keys.filter(({ key }) => !isProbe(key))

/** MinIO appends this to the key at which its list goes on. */
const MINIO_CACHE = /\[minio_cache:[^[\]]*\]$/

const WITH_CHECKSUM = { 'x-amz-checksum-mode': 'ENABLED' }

/** A name in a list. Names that are no UTF-8 get a NUL, which no key here can have. */
function nameIn(list: string, one: string, element: string): string {
  const name = elementText(one, element) ?? ''
  if (elementText(list, 'EncodingType') !== 'url') return name
  try {
    return decodeURIComponent(name.replaceAll('+', ' '))
  } catch {
    return `\0${name}`
  }
}

/** 0 if the entry has no date. It must not keep the other keys of its page from being copied. */
const listedMs = (one: string): number => parseIsoDate(elementText(one, 'LastModified') ?? '') ?? 0

const currentOf = (one: string): NonNullable<ImportedKey['current']> => ({
  size: Number(elementText(one, 'Size')) || 0,
  etag: unquoted(elementText(one, 'ETag')),
  modifiedMs: listedMs(one),
  storageClass: readableClass(elementText(one, 'StorageClass')),
})

const objectsIn = (text: string): (ImportedKey & { current: NonNullable<ImportedKey['current']> })[] =>
  elements(text, 'Contents').map((one) => ({ key: nameIn(text, one, 'Key'), current: currentOf(one) }))

interface ListedVersion extends ImportedKey {
  name: string
  isDeleteMarker: boolean
  isLatest: boolean
  modifiedMs: number
}

const versionsIn = (text: string): ListedVersion[] =>
  [...text.matchAll(/<(Version|DeleteMarker)>(.*?)<\/\1>/gs)].map(([, kind, one]) => {
    const isLatest = elementText(one!, 'IsLatest') === 'true'
    return {
      key: nameIn(text, one!, 'Key'),
      name: elementText(one!, 'VersionId') ?? 'null',
      isDeleteMarker: kind === 'DeleteMarker',
      isLatest,
      modifiedMs: listedMs(one!),
      current: kind === 'Version' && isLatest ? currentOf(one!) : null,
    }
  })

/**
 * The versions of one key, the newest first. Some stores list delete markers behind the versions, so the order of
 * the list only decides between equal times.
 */
const newestFirst = (versions: readonly ListedVersion[]): ListedVersion[] =>
  versions.toSorted((a, b) => Number(b.isLatest) - Number(a.isLatest) || b.modifiedMs - a.modifiedMs)

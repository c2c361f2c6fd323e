/** The old store of an import, over S3. Differences between the products are dealt with here. */
import { hash } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { CHECKSUM_ALGORITHMS } from '../../shared/checksums.ts'
import { AnvilError } from '../../shared/errors.ts'
import { isId128, type VersionId } from '../../shared/ids.ts'
import { MAX_LIST_KEYS } from '../../shared/limits.ts'
import { IMPORT_HEADER } from '../../shared/names.ts'
import { importPurpose, type ImportConfiguration } from '../directory/bucket-configuration/import.ts'
import type { Bucket } from '../directory/contract.ts'
import type { Checksum, ImportedKey, ListEntry, Retention, StoredHeaders } from '../metadata/contract.ts'
import type { ImportSource, SourceObject, SourceOf } from '../objects/imports/contract.ts'
import type { Keyring } from '../secrets/keyring.ts'
import { expectingOwner, ownerOfBucket } from './bucket-owner.ts'
import { elements, elementText, mayPass, md5Of, S3Client, S3Failure, type Connection, type S3Answer } from './s3-client.ts'

/** Clients of Anvil wait for these answers. */
const PATIENCE = { attempts: 3, silentMs: 15_000 }

/** One client for each import, so that its connections are used again. */
export function importSources(keyring: Keyring): SourceOf {
  const sources = new Map<string, ImportSource>()
  return ({ name, configuration: { import: from } }: Bucket) => {
    if (from === undefined) throw new AnvilError('Internal', `the bucket ${name} has no import`)
    const key = `${from.id} ${from.owner ?? ''}`
    let source = sources.get(key)
    if (source === undefined) sources.set(key, (source = importSource(connectionOf(from, keyring), from.bucket)))
    return source
  }
}

const connectionOf = ({ id, endpoint, region, accessKey, owner, secretKey: { keyId, wrapped } }: ImportConfiguration, keyring: Keyring): Connection =>
  ({ endpoint, region, accessKey, secretKey: keyring.unwrap(keyId, wrapped, importPurpose(id)).toString(), headers: { [IMPORT_HEADER]: id, ...expectingOwner(owner) } })

export function importSource(connection: Connection, bucket: string, client = new S3Client(connection, undefined, PATIENCE)): ImportSource {
  const unusable = (why: string): AnvilError => new AnvilError('SourceUnavailable', `${connection.endpoint} ${why}`)
  const asking = <T>(work: () => Promise<T>): Promise<T> => work().catch((error: unknown) => {
    const why = error instanceof S3Failure ? `${error.code}: ${error.message}` : error instanceof Error ? error.message : String(error)
    throw new AnvilError('SourceUnavailable', `${connection.endpoint} answers ${why}`, { cause: error })
  })
  /** null: there is no such object. A bucket that is missing is an error. */
  const unlessMissing = <T>(work: () => Promise<T>, missing: readonly string[] = ['NoSuchKey', 'NotFound']): Promise<T | null> => asking(() => client.retrying(work).catch((error: unknown) => {
    if (error instanceof S3Failure && missing.includes(error.code)) return null
    throw error
  }))
  const ofVersion = (version: string | undefined): Record<string, string> => (version === undefined ? {} : { versionId: version })
  const head = async (key: string, query: Record<string, string>): Promise<S3Answer | null> => {
    const answer = await unlessMissing(() => client.send({ method: 'HEAD', bucket, key, query, headers: WITH_CHECKSUM }))
    answer?.body.resume()
    return answer
  }
  const described = (answer: S3Answer): SourceObject => {
    const object = objectOf(answer)
    if (Number.isSafeInteger(object.size) && Number.isSafeInteger(object.modifiedMs)) return object
    answer.body.destroy()
    throw unusable('does not say how large an object is, or when it was written')
  }
  /** Leaves out what is undefined. */
  const list = async (query: Record<string, string | undefined>): Promise<string> => {
    const given = Object.entries(query).filter((pair): pair is [string, string] => pair[1] !== undefined)
    const { text } = await asking(() => client.text({ method: 'GET', bucket, query: { 'encoding-type': 'url', 'max-keys': String(MAX_LIST_KEYS), ...Object.fromEntries(given) } }))
    // A page that says "closed for repairs" must not look like an empty bucket.
    if (!/<\/List\w+Result>\s*$/.test(text)) throw unusable('does not answer with a whole list')
    return text
  }
  /** @param next where the list goes on; '' if the old store does not say it. This is an error, because the import would miss the rest of the objects. */
  const placeAfter = (list: string, place: string, next: string): string | null => {
    if (elementText(list, 'IsTruncated') !== 'true') return null
    if (next === '' || next === place) throw unusable('does not say where its list goes on')
    return next
  }
  const versionPage = async (prefix: string, place: string): Promise<{ found: ListedVersion[]; next: string | null }> => {
    const text = await list({ prefix, ...Object.fromEntries(new URLSearchParams(place)), versions: '' })
    const version = elementText(text, 'NextVersionIdMarker') ?? ''
    const found = versionsIn(text)
    // Ceph encodes all keys but this one.
    const plain = elementText(text, 'NextKeyMarker') ?? ''
    const key = found.some((one) => one.key === plain) ? plain : nameIn(text, text, 'NextKeyMarker')
    const next = key === '' ? '' : new URLSearchParams({ 'key-marker': key, ...(version === '' ? {} : { 'version-id-marker': version }) }).toString()
    return { found, next: placeAfter(text, place, next) }
  }
  return {
    owner: () => asking(() => ownerOfBucket(client, bucket)),
    async head(key, version) {
      const answer = await head(key, ofVersion(version))
      return answer === null ? null : described(answer)
    },
    async tags(key, version) {
      const answer = await unlessMissing(() => client.text({ method: 'GET', bucket, key, query: { tagging: '', ...ofVersion(version) } }), ['NoSuchKey', 'NoSuchTagSet', 'NoSuchTagSetError'])
      return answer === null ? {} : Object.fromEntries(elements(answer.text, 'Tag').map((tag) => [elementText(tag, 'Key') ?? '', elementText(tag, 'Value') ?? '']))
    },
    async partCount(key, version) {
      const answer = await head(key, { partNumber: '1', ...ofVersion(version) })
      const count = Number(answer?.headers['x-amz-mp-parts-count'])
      return count > 0 && answer?.headers.etag?.includes(`-${count}`) === true ? count : null
    },
    async read(key, { version, etag, range } = {}) {
      const part: Record<string, string> = range !== undefined && 'partNumber' in range ? { partNumber: String(range.partNumber) } : {}
      const bytes = range === undefined || 'partNumber' in range ? null : range
      const headers = { ...WITH_CHECKSUM, ...(etag === undefined ? {} : { 'if-match': `"${etag}"` }), ...(bytes === null ? {} : { range: `bytes=${bytes.first}-${bytes.end - 1}` }) }
      const answer = await unlessMissing(() => client.send({ method: 'GET', bucket, key, query: { ...part, ...ofVersion(version) }, headers }), ['NoSuchKey', 'NoSuchVersion', 'PreconditionFailed'])
      if (answer === null) return null
      const { body } = answer
      // The reader gets errors from the iterator. An error that comes before the reader begins must not end the process.
      body.on('error', () => {})
      const object = described(answer)
      const length = Number(answer.headers['content-length'])
      // Some products ignore If-Match.
      if (bytes !== null && etag !== undefined && object.etag !== etag) {
        body.destroy()
        return null
      }
      if (!Number.isSafeInteger(length) || (bytes !== null && length !== bytes.end - bytes.first)) {
        body.destroy()
        throw unusable(`sent ${length} bytes of ${key}${bytes === null ? '' : ` instead of ${bytes.end - bytes.first}`}`)
      }
      return { object, length, chunks: body as AsyncIterable<Buffer>, close: () => void body.destroy() }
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
      return all.map(({ name, isDeleteMarker, modifiedMs }) => ({ name, id: versionIdOf(name), isDeleteMarker, modifiedMs }))
    },
    async list({ prefix, delimiter, after, limit }) {
      const text = await list({ 'list-type': '2', prefix, delimiter: delimiter || undefined, 'start-after': after || undefined, 'max-keys': String(limit) })
      const entries: ListEntry[] = objectsIn(text).map(({ key, current }) => ({ kind: 'object', key, checksum: null, ...current }))
      for (const one of elements(text, 'CommonPrefixes')) entries.push({ kind: 'prefix', prefix: nameIn(text, one, 'Prefix') })
      return { entries, truncated: elementText(text, 'IsTruncated') === 'true' }
    },
    async keys(place, versions) {
      if (versions) {
        const { found, next } = await versionPage('', place)
        const keys = new Map<string, ImportedKey>()
        for (const { key, current } of found) if (current !== null || !keys.has(key)) keys.set(key, { key, current })
        // The page before has listed this key already, if only older versions of it are left.
        const last = new URLSearchParams(place).get('key-marker')
        if (last !== null && !found.some(({ key, isLatest }) => key === last && isLatest)) keys.delete(last)
        return { keys: [...keys.values()], next }
      }
      const text = await list({ 'list-type': '2', 'continuation-token': place || undefined })
      return { keys: objectsIn(text), next: placeAfter(text, place, elementText(text, 'NextContinuationToken') ?? '') }
    },
  }
}

export interface SourceVersions {
  /** null: the bucket never had versions. */
  versioning: 'Enabled' | 'Suspended' | null
  objectLock: boolean
  /** Permissions that are needed to find versions and locks, but that the store refuses. If the reason is not the access key, it follows in brackets. */
  hidden: readonly string[]
}

/** Whether a store without versions or without Object Lock answers like this. */
const isAbsence = ({ status, code }: S3Failure): boolean => status === 501 || status === 405 || code === 'ObjectLockConfigurationNotFoundError'

/** Finds out whether a bucket of another store has versions and Object Lock. @throws AnvilError SourceUnavailable if the keys may not list it */
export async function sourceVersions(connection: Connection, bucket: string): Promise<SourceVersions> {
  const client = new S3Client(connection, undefined, PATIENCE)
  const hidden: string[] = []
  /** @returns '' if the store refuses the answer, or does not know the question */
  const ask = async (permission: string, query: string, key?: string): Promise<string> => {
    try {
      return (await client.text({ method: 'GET', bucket, query: { [query]: '' }, ...(key === undefined ? {} : { key }) })).text
    } catch (error) {
      if (!(error instanceof S3Failure) || mayPass(error)) {
        throw new AnvilError('SourceUnavailable', `${connection.endpoint} does not say whether its bucket has versions: ${error instanceof Error ? error.message : String(error)}`, { cause: error })
      }
      if (error.status === 403) hidden.push(permission)
      // Every other answer about an object shows that the key may ask for its lock.
      else if (key === undefined && !isAbsence(error)) hidden.push(`${permission} (${error.code}: ${error.message})`)
      return ''
    }
  }
  try {
    const { entries: [first] } = await importSource(connection, bucket, client).list({ prefix: '', delimiter: '', after: '', limit: 1 })
    const status = elementText(await ask('s3:GetBucketVersioning', 'versioning'), 'Status')
    const objectLock = elementText(await ask('s3:GetBucketObjectLockConfiguration', 'object-lock'), 'ObjectLockEnabled') === 'Enabled'
    if (objectLock) {
      // Without these permissions, the answers to GET and HEAD look as if the object had no lock. Permissions are checked before the key is looked up, so any key will do.
      const key = first?.kind === 'object' ? first.key : 'any'
      await ask('s3:GetObjectRetention', 'retention', key)
      await ask('s3:GetObjectLegalHold', 'legal-hold', key)
    }
    return { versioning: status === 'Enabled' || status === 'Suspended' ? status : null, objectLock, hidden }
  } finally {
    client.close()
  }
}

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

const currentOf = (one: string): NonNullable<ImportedKey['current']> => ({
  size: Number(elementText(one, 'Size')), etag: unquoted(elementText(one, 'ETag')), modifiedMs: Date.parse(elementText(one, 'LastModified') ?? ''), storageClass: readableClass(elementText(one, 'StorageClass')),
})

const objectsIn = (text: string): (ImportedKey & { current: NonNullable<ImportedKey['current']> })[] =>
  elements(text, 'Contents').map((one) => ({ key: nameIn(text, one, 'Key'), current: currentOf(one) }))

interface ListedVersion extends ImportedKey {
  name: string
  isDeleteMarker: boolean
  isLatest: boolean
  modifiedMs: number
}

const versionsIn = (text: string): ListedVersion[] => [...text.matchAll(/<(Version|DeleteMarker)>(.*?)<\/\1>/gs)].map(([, kind, one]) => {
  const isLatest = elementText(one!, 'IsLatest') === 'true'
  return {
    key: nameIn(text, one!, 'Key'), name: elementText(one!, 'VersionId') ?? 'null', isDeleteMarker: kind === 'DeleteMarker', isLatest, modifiedMs: Date.parse(elementText(one!, 'LastModified') ?? ''),
    current: kind === 'Version' && isLatest ? currentOf(one!) : null,
  }
})

/** Version ids of MinIO and Anvil stay as they are. Ids of other products have another form, and are hashed, so that a repeated copy gives the same ids. */
function versionIdOf(name: string): VersionId | null {
  const plain = name.replaceAll('-', '').toLowerCase()
  return name === 'null' || name === '' ? null : (isId128(plain) ? plain : hash('md5', name)) as VersionId
}

const unquoted = (etag = ''): string => etag.replace(/^W\//, '').replaceAll('"', '')
/** An archived object can be copied only after it was restored. Its copy is not archived, so it gets the class STANDARD. */
const readableClass = (name = 'STANDARD'): string => (name === '' || name === 'GLACIER' || name === 'DEEP_ARCHIVE' ? 'STANDARD' : name)

const STORED: readonly (keyof StoredHeaders)[] = [
  'content-type', 'cache-control', 'content-disposition', 'content-encoding', 'content-language', 'expires', 'x-amz-website-redirect-location',
]
const META = 'x-amz-meta-'

/** Node decodes headers as Latin-1, but S3 sends UTF-8. */
const textOf = (header: string | string[] | undefined): string | undefined => (header === undefined ? undefined : Buffer.from(String(header), 'latin1').toString())

function objectOf({ headers }: S3Answer): SourceObject {
  return {
    size: Number(/\/(\d+)$/.exec(headers['content-range'] ?? '')?.[1] ?? headers['content-length']),
    etag: unquoted(headers.etag),
    etagIsMd5: md5Of(headers) !== null,
    modifiedMs: Date.parse(headers['last-modified'] ?? ''),
    storageClass: readableClass(textOf(headers['x-amz-storage-class'])),
    headers: Object.fromEntries(STORED.flatMap((name) => (headers[name] === undefined ? [] : [[name, textOf(headers[name])]]))),
    userMetadata: Object.fromEntries(Object.entries(headers).flatMap(([name, value]) => (name.startsWith(META) ? [[name.slice(META.length), textOf(value) ?? '']] : []))),
    isTagged: Number(headers['x-amz-tagging-count'] ?? 0) > 0,
    retention: retentionOf(headers),
    legalHold: headers['x-amz-object-lock-legal-hold'] === 'ON',
    checksum: checksumOf(headers),
  }
}

function retentionOf(headers: IncomingHttpHeaders): Retention | null {
  const mode = headers['x-amz-object-lock-mode']
  const untilMs = Date.parse(String(headers['x-amz-object-lock-retain-until-date']))
  return (mode === 'GOVERNANCE' || mode === 'COMPLIANCE') && !Number.isNaN(untilMs) ? { mode, untilMs } : null
}

function checksumOf(headers: IncomingHttpHeaders): Checksum | null {
  for (const algorithm of CHECKSUM_ALGORITHMS) {
    const value = headers[`x-amz-checksum-${algorithm}`]
    if (typeof value === 'string') return { algorithm, value, type: headers['x-amz-checksum-type'] === 'COMPOSITE' || value.includes('-') ? 'COMPOSITE' : 'FULL_OBJECT' }
  }
  return null
}

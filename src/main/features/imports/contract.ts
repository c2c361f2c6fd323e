/**
 * The interfaces of imports (docs/internals/bucket-imports.md). An import copies a bucket of another S3 store, called
 * the "old store", into Anvil. import-source.ts implements the client for the old store.
 */
import type { VersionId } from '../../../shared/ids.ts'
import type { Bucket } from '../../directory/contract.ts'
import type { Checksum, ImportedKey, ListPage, Retention, StoredHeaders } from '../../metadata/contract.ts'
import type { Tags } from '../../objects/contract.ts'

export interface SourceObject {
  size: number
  etag: string
  /** The MD5 of the object's bytes in hexadecimal, taken from the ETag. It is null if the ETag is not a plain MD5. */
  md5: string | null
  /** True if the old store encrypts the object in a way that makes its ETag something other than an MD5. */
  hidesMd5: boolean
  /** How the old store encrypts the object, or null if it does not. */
  encryptedBy: 's3' | 'kms' | null
  /**
   * The version id that the object gets in Anvil if the import copies versions. It is null if the object has no version
   * id in the old store.
   */
  versionId: VersionId | null
  modifiedMs: number
  storageClass: string
  headers: StoredHeaders
  userMetadata: Record<string, string>
  isTagged: boolean
  retention: Retention | null
  legalHold: boolean
  checksum: Checksum | null
}

/** One version of an object in the old store, or a delete marker there. */
export interface SourceVersion {
  /** The version id in the old store. */
  name: string
  /**
   * The version id that the copy gets in Anvil. It is null for S3's special version id "null", which objects get while
   * versioning is off.
   */
  id: VersionId | null
  isDeleteMarker: boolean
  modifiedMs: number
  /** The size, ETag and other fields from the listing. It is null for an older version, and for a delete marker. */
  current: ImportedKey['current']
}

/** The part of an object to read. */
export type SourceRange = { first: number; end: number } | { partNumber: number }

export interface SourceBody {
  object: SourceObject
  /** The total number of bytes that `chunks` will yield. */
  length: number
  /** The offset in the object at which this body starts, or null if the old store does not report it. */
  first: number | null
  /** The bytes of the body. The iteration throws if the connection closes before all bytes have arrived. */
  chunks: AsyncIterable<Uint8Array>
  close(): void
}

/**
 * The client for the old store. Every method may throw AnvilError SourceUnavailable. A parameter `version` takes the
 * `name` of a SourceVersion. Without it, the method reads the current version.
 */
export interface ImportSource {
  /**
   * Returns the id of the bucket's owner, which later requests send in x-amz-expected-bucket-owner. Returns '' if the
   * old store does not support that header.
   */
  owner(): Promise<string>
  head(key: string, version?: string): Promise<SourceObject | null>
  /**
   * Whether the old store seems to treat this key as another name for a different key. Some stores normalize keys like
   * file paths, and return the object `a/b` when asked for `a//b`.
   */
  isAlias(key: string): Promise<boolean>
  tags(key: string, version?: string): Promise<Tags>
  /**
   * Reads an object, or the byte range or part that `range` names. Returns null if the object is gone, no longer has
   * the ETag `etag`, or does not have the requested part.
   */
  read(
    key: string,
    options?: { version?: string | undefined; etag?: string; range?: SourceRange },
  ): Promise<SourceBody | null>
  /**
   * Returns the number of parts of an object that was uploaded as a multipart upload. Returns null for other objects,
   * and if the old store cannot send single parts.
   */
  partCount(key: string, version?: string): Promise<number | null>
  /** All versions and delete markers of the key, the newest first. */
  versions(key: string): Promise<SourceVersion[]>
  list(request: { prefix: string; delimiter: string; after: string; limit: number }): Promise<ListPage>
  /**
   * Returns one page of the list of all keys in the old store. `next` is null on the last page.
   * @param place '' for the first page. For a later page, pass the `next` of the previous page.
   * @param versions whether to also list deleted keys that still have older versions
   */
  keys(place: string, versions: boolean): Promise<{ keys: ImportedKey[]; next: string | null }>
}

/** Returns the client for the S3 store from which a bucket imports. The bucket must have a running import. */
export type SourceOf = (bucket: Bucket) => ImportSource

/**
 * If an import could copy the current version of a key but not an older version, the recorded failure reason contains
 * this text. comparison.ts searches for the text, so that it does not retry such a key.
 */
export const OLDER_VERSION = 'the older version'

/** Copies objects from the old store into Anvil. Both client requests and the import's background task use it. */
export interface Importer {
  sourceOf: SourceOf
  /**
   * Whether the old store may have an object for this key that is not copied into Anvil yet.
   * @throws AnvilError SourceUnavailable if this cannot be decided yet: the old store may confuse the key with another
   * one (see `isAlias`), and the import has not finished listing that store
   */
  isThere(bucket: Bucket, key: string): Promise<boolean>
  /**
   * Copies an object from the old store into Anvil, together with its older versions.
   * @param listedEtag the ETag that the import saved in the database when it listed this key. Pass it if it is known,
   * to avoid a query.
   * @returns the number of copied bytes, or null if there was nothing left to copy
   */
  bring(bucket: Bucket, key: string, listedEtag?: string | null): Promise<number | null>
  /**
   * Marks a key as done ("settled"), so that the import never copies it again. Call this for a key that a client has
   * changed in Anvil. If the bucket has versioning, the key's versions in the old store are copied first.
   */
  settle(bucket: Bucket, key: string): Promise<void>
  /** Call it for a settled key before its object in the old store is replaced or deleted. */
  markWrittenBack(bucket: Bucket, key: string): Promise<void>
}

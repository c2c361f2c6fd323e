/**
 * The types of ids. All are plain strings or numbers at run time. They are branded, so that the compiler rejects one
 * kind of id in place of another. Binary forms are used only in Postgres' COPY rows and in the addon.
 */
import { randomFillSync } from 'node:crypto'

declare const brand: unique symbol
type Branded<T, B extends string> = T & { readonly [brand]: B }

/**
 * 32 lower-case hex digits: the 128-bit id of a blob. The first 48 bits are milliseconds since the epoch (RFC 9562,
 * UUIDv7), so ids are ordered by time.
 */
export type BlobId = Branded<string, 'BlobId'>
/**
 * The id of a multipart upload, in the same format as {@link BlobId}. After the upload is complete, the object's parts
 * are still stored under this id.
 */
export type UploadId = Branded<string, 'UploadId'>
/** 32 lower-case hex digits; same construction as {@link BlobId}. One version of a key in a bucket with versions. */
export type VersionId = Branded<string, 'VersionId'>
/** 32 lower-case hex digits, random. */
export type DriveId = Branded<string, 'DriveId'>
/**
 * The id of a whole Anvil installation: 32 random lower-case hex digits. The global database and every drive store it.
 */
export type DeploymentId = Branded<string, 'DeploymentId'>
/** libp2p peer id of the node's Ed25519 identity key. */
export type NodeId = Branded<string, 'NodeId'>
/** The id of a bucket in all tables: a small integer. The global database assigns it, and never reuses it. */
export type BucketId = Branded<number, 'BucketId'>
/** The id of a placement group: a set of drives that hold the shards of many blobs. Ids are never reused. */
export type PgId = Branded<number, 'PgId'>
/** Key of a tenant in the global database. */
export type TenantId = Branded<number, 'TenantId'>

/** The reserved bucket id for the blobs of metadata backups. The ids of real buckets begin at 1. */
export const SYSTEM_BUCKET = 0 as BucketId
/**
 * The placement group id under which drives store the WAL of the embedded Postgres (native/engine/src/wal). No real
 * group has this id, because their ids begin at 1.
 */
export const METADATA_GROUP = 0 as PgId

/**
 * A region may have several databases. Each takes the ids of its placement groups from its own range of this size, so
 * that ids never collide on the drives. The range is large, because restoring a database from an export skips many ids,
 * to avoid those that were issued after the export (metadata/transfer/tables.ts).
 */
export const DATABASE_ID_SPAN = 2 ** 44

/**
 * A group's generation is its version number. Nodes and drives see it as timeline * GENERATION_SPAN + the stored value.
 * The timeline is a number of the database that grows with each failover of Postgres. So after a failover, every
 * generation is higher than any that the old primary gave out.
 */
export const GENERATION_SPAN = 2 ** 32
/** The number of the regional database that the group belongs to. */
export const databaseOf = (pgId: number): number => Math.floor(pgId / DATABASE_ID_SPAN)

const pool = Buffer.alloc(1600)
let poolAt = pool.length

/** A new time-ordered 128-bit id (UUIDv7 without dashes). */
function timeOrderedId(nowMs: number): string {
  if (poolAt === pool.length) {
    randomFillSync(pool)
    poolAt = 0
  }
  const bytes = pool.subarray(poolAt, poolAt + 16)
  poolAt += 16
  bytes.writeUIntBE(nowMs, 0, 6)
  bytes[6] = 0x70 | (bytes[6]! & 0x0f)
  bytes[8] = 0x80 | (bytes[8]! & 0x3f)
  return bytes.toString('hex')
}

export const newBlobId = (nowMs = Date.now()): BlobId => timeOrderedId(nowMs) as BlobId
export const newUploadId = (nowMs = Date.now()): UploadId => timeOrderedId(nowMs) as UploadId

let lastVersion = { ms: 0, count: 0 }

/** The ids of one thread also rise within a millisecond, by a counter in their next 12 bits. Listings rely on that. */
export function newVersionId(nowMs = Date.now()): VersionId {
  lastVersion = { ms: nowMs, count: nowMs === lastVersion.ms ? Math.min(lastVersion.count + 1, 0xfff) : 0 }
  const id = timeOrderedId(nowMs)
  return (id.slice(0, 13) + lastVersion.count.toString(16).padStart(3, '0') + id.slice(16)) as VersionId
}

/** When the id of a blob was made, in milliseconds since 1970. */
export const timeOfBlob = (blobId: BlobId): number => Number.parseInt(blobId.slice(0, 12), 16)

/** A new random 128-bit id, for things without an order: drives, deployments. */
export function randomId<T extends DriveId | DeploymentId>(): T {
  return randomFillSync(Buffer.alloc(16)).toString('hex') as T
}

/** Converts a uuid from Postgres to an Anvil id, by removing the dashes. */
export const fromUuid = <T extends BlobId | UploadId | VersionId | DriveId | DeploymentId>(uuid: string): T =>
  uuid.replaceAll('-', '') as T

/** Whether `text` has the form of a 128-bit id. */
export const isId128 = (text: string): boolean => /^[0-9a-f]{32}$/.test(text)

/**
 * Every place in the databases that holds a wrapped secret. A new kind of stored secret needs an entry here, or it is
 * lost when an old key is dropped (test/tidy/wrapped-secrets.test.ts).
 */
import type { BucketId } from '../../../shared/ids.ts'
import { appSecretPurpose } from '../../directory/apps.ts'
import { destinationPurpose, type ReplicationDestination } from '../../directory/bucket-configuration/destinations.ts'
import { importPurpose, type ImportConfiguration } from '../../directory/bucket-configuration/import.ts'
import type { RemoteBucket } from '../../directory/bucket-configuration/remote-bucket.ts'
import { mfaPurpose } from '../../directory/iam/mfa-devices.ts'
import { kmsKeyPurpose } from '../../directory/kms-keys.ts'
import { databaseUrlPurpose } from '../../directory/regional-databases.ts'
import { rewrapDataKey, type WrappedDataKey } from '../../secrets/data-keys.ts'
import { rewrap, type Keyring } from '../../secrets/keyring.ts'

/** A row as JSON. */
export type Row = Record<string, unknown>

/** The SQL of a place calls its row `t`. */
export interface Place {
  table: string
  primaryKey: readonly string[]
  /** The columns that hold the secrets, and the ids of their keys. */
  columns: readonly string[]
  /** An SQL condition: the row names one of the keys in the text array $1. */
  namesKey: string
  /** An SQL expression that takes a further lock which the row's writers expect. It is false if it would have to wait. */
  tryLock?: string
  /** Returns `columns` with every secret wrapped with the current key. @throws KeyringError */
  rewrapped(row: Row, keyring: Keyring): Row
}

/** A secret in a column, with the id of its key in another one. Both may be null. */
function secretInColumn(
  table: string,
  primaryKey: readonly string[],
  [idColumn, secretColumn]: [string, string],
  purpose: (row: Row) => string,
): Place {
  return {
    table,
    primaryKey,
    columns: [idColumn, secretColumn],
    namesKey: `t.${idColumn} = ANY ($1::text[])`,
    rewrapped(row, keyring) {
      const old = { keyId: row[idColumn] as string, wrapped: row[secretColumn] as string }
      const { keyId, wrapped } = rewrap(keyring, old, purpose(row))
      return { [idColumn]: keyId, [secretColumn]: wrapped }
    },
  }
}

/**
 * An SQL condition: the JSON in `column` has a member `keyId` with one of the keys, after the pattern `before`. It reads
 * text, because a cast to jsonb fails for some strings that clients can store.
 */
const namesKeyInJson = (column: string, before = ''): string =>
  `t.${column} ~ ('${before}"keyId": ?"(' || array_to_string($1::text[], '|') || ')"')`

const kmsKeys: Place = {
  table: 'kms_keys',
  primaryKey: ['tenant_id', 'name'],
  columns: ['secret_key_ids', 'secrets'],
  namesKey: 't.secret_key_ids && $1::text[]',
  rewrapped(row, keyring) {
    const purpose = kmsKeyPurpose(row['tenant_id'] as number, row['name'] as string)
    const keyIds = row['secret_key_ids'] as string[]
    const all = (row['secrets'] as string[]).map((wrapped, i) =>
      rewrap(keyring, { keyId: keyIds[i]!, wrapped }, purpose),
    )
    return { secret_key_ids: all.map(({ keyId }) => keyId), secrets: all.map(({ wrapped }) => wrapped) }
  },
}

const remoteBuckets: Place = {
  table: 'bucket_configurations',
  primaryKey: ['bucket_id', 'kind'],
  columns: ['document'],
  namesKey: `t.kind IN ('destinations', 'import') AND ${namesKeyInJson('document')}`,
  rewrapped(row, keyring) {
    const anew = (remote: RemoteBucket, purpose: string): RemoteBucket => ({
      ...remote,
      secretKey: rewrap(keyring, remote.secretKey, purpose),
    })
    const stored = JSON.parse(row['document'] as string) as ReplicationDestination[] | ImportConfiguration
    const document = Array.isArray(stored)
      ? stored.map((destination) => anew(destination, destinationPurpose(destination.id)))
      : anew(stored, importPurpose(stored.id))
    return { document: JSON.stringify(document) }
  },
}

const ofApp = (row: Row): string => appSecretPurpose(row['client_id'] as string)

export const GLOBAL_PLACES: readonly Place[] = [
  secretInColumn('apps', ['client_id'], ['secret_key_id', 'secret'], ofApp),
  secretInColumn('apps', ['client_id'], ['old_secret_key_id', 'old_secret'], ofApp),
  secretInColumn('mfa_devices', ['tenant_id', 'name'], ['secret_key_id', 'secret'], (row) =>
    mfaPurpose(row['tenant_id'] as number, row['name'] as string),
  ),
  secretInColumn('regional_databases', ['region', 'number'], ['url_key_id', 'url'], (row) =>
    databaseUrlPurpose(row['region'] as string, row['number'] as number),
  ),
  kmsKeys,
  remoteBuckets,
]

/** A move copies the rows of its bucket back and forth, so they are left alone until it has ended. */
const IS_NOT_MOVING = 't.bucket_id <> ALL (ARRAY(SELECT bucket_id FROM bucket_state WHERE move_id IS NOT NULL))'

/** The member `e` of the column `attributes` (metadata/objects/records.ts). A client's tag may be called `keyId`, too. */
const dataKeyInAttributes = (table: string, primaryKey: readonly string[]): Place => ({
  table,
  primaryKey,
  columns: ['attributes'],
  namesKey: `${namesKeyInJson('attributes', '"e": ?[{][^{}]*')} AND ${IS_NOT_MOVING}`,
  rewrapped(row, keyring) {
    const attributes = JSON.parse(row['attributes'] as string) as { e: WrappedDataKey }
    const e = rewrapDataKey(keyring, row['bucket_id'] as BucketId, attributes.e)
    return { attributes: JSON.stringify({ ...attributes, e }) }
  },
})

/**
 * The lock of an object's key (rule `version-order`). Its holders change rows by their ctid, and would miss a row that
 * was rewritten meanwhile.
 */
const TRY_LOCK_KEY = 'pg_try_advisory_xact_lock(t.bucket_id::int4, hashtext(t.key))'

export const REGIONAL_PLACES: readonly Place[] = [
  // Uploads come first, because they become objects. Objects become versions.
  dataKeyInAttributes('uploads', ['bucket_id', 'upload_id']),
  { ...dataKeyInAttributes('objects', ['bucket_id', 'key']), tryLock: TRY_LOCK_KEY },
  { ...dataKeyInAttributes('object_versions', ['bucket_id', 'key', 'sequence']), tryLock: TRY_LOCK_KEY },
  {
    table: 'completed_uploads',
    primaryKey: ['bucket_id', 'upload_id'],
    columns: ['encryption'],
    namesKey: `${namesKeyInJson('encryption')} AND ${IS_NOT_MOVING}`,
    rewrapped(row, keyring) {
      const stored = JSON.parse(row['encryption'] as string) as WrappedDataKey
      return { encryption: JSON.stringify(rewrapDataKey(keyring, row['bucket_id'] as BucketId, stored)) }
    },
  },
]

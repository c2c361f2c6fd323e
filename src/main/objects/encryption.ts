/**
 * Keys of object data. Each object (or multipart upload) has a random data key. It is stored encrypted, by the node's
 * master key (SSE-S3), by a key of the tenant (SSE-KMS), or by the client's key (SSE-C). The addon derives the key of
 * each blob from the data key and the blob's id, so all parts of an upload can share one data key.
 */
import { createCipheriv, createDecipheriv, createSecretKey, randomBytes } from 'node:crypto'
import { AnvilError, unreachable } from '../../shared/errors.ts'
import { findKmsKey } from '../../shared/s3/kms-names.ts'
import type { BucketId } from '../../shared/ids.ts'
import type { Bucket, KmsKey } from '../directory/contract.ts'
import type { Encryption } from '../metadata/contract.ts'
import { dataKeyPurpose } from '../secrets/data-keys.ts'
import { createKeyring, type Keyring } from '../secrets/keyring.ts'
import type { ReadKey, RequestedEncryption } from './contract.ts'

const NO_KEY = Buffer.alloc(0)

/** A data key in plaintext, and its encrypted (wrapped) form for the row. `dataKey` is empty without encryption. */
export interface DataKey {
  dataKey: Buffer
  encryption: Encryption
}

/**
 * Encrypts the data key with the client's key (AES-256-GCM). Returns base64 of a 12-byte nonce, 32 bytes of ciphertext,
 * and a 16-byte tag.
 */
function wrapForClient(dataKey: Buffer, clientKey: Buffer): string {
  const nonce = randomBytes(12)
  const cipher = createCipheriv('aes-256-gcm', createSecretKey(clientKey), nonce)
  return Buffer.concat([nonce, cipher.update(dataKey), cipher.final(), cipher.getAuthTag()]).toString('base64')
}

function unwrapForClient(wrapped: string, clientKey: Buffer): Buffer {
  const bytes = Buffer.from(wrapped, 'base64')
  const decipher = createDecipheriv('aes-256-gcm', createSecretKey(clientKey), bytes.subarray(0, 12))
  decipher.setAuthTag(bytes.subarray(44, 60))
  try {
    return Buffer.concat([decipher.update(bytes.subarray(12, 44)), decipher.final()])
  } catch (cause) {
    throw new AnvilError(
      'WrongEncryptionKey',
      'The provided encryption key is not the one that the object was stored with.',
      { cause },
    )
  }
}

/**
 * Creates the data key of a new object. The request chooses the kind of encryption, or leaves it to the bucket's
 * default.
 */
export function newDataKey(requested: RequestedEncryption, bucket: Bucket, keys: Keyring): DataKey {
  switch (requested.kind) {
    case 'bucket-default':
      return byDefault(bucket, keys)
    case 's3':
      return serverSide(bucket.id, keys)
    case 'kms':
      return withKmsKey(requested, bucket, keys)
    case 'c': {
      if (bucket.configuration.encryption?.blocksCustomerKeys === true) {
        throw new AnvilError(
          'AccessDenied',
          'This bucket has blocked uploads that are encrypted with a key of the client (SSE-C).',
        )
      }
      const dataKey = randomBytes(32)
      return {
        dataKey,
        encryption: { kind: 'c', keyMd5: requested.keyMd5, wrappedKey: wrapForClient(dataKey, requested.key) },
      }
    }
    default:
      return unreachable(requested)
  }
}

function byDefault(bucket: Bucket, keys: Keyring): DataKey {
  const { encryption } = bucket.configuration
  if (encryption === undefined) return { dataKey: NO_KEY, encryption: { kind: 'none' } }
  return encryption.algorithm === 'AES256' ? serverSide(bucket.id, keys) : withKmsKey(encryption, bucket, keys)
}

function withKmsKey(
  { key: name, context, bucketKey }: Omit<Extract<RequestedEncryption, { kind: 'kms' }>, 'kind'>,
  bucket: Bucket,
  keys: Keyring,
): DataKey {
  const key = kmsKey(bucket, name ?? MANAGED_KEY)
  const dataKey = randomBytes(32)
  const { keyId, wrapped } = ringOf(key, keys, (key.secrets?.length ?? 0) - 1).wrap(
    dataKey,
    dataKeyPurpose(bucket.id, context),
  )
  return { dataKey, encryption: { kind: 'kms', key: key.arn, keyId, wrappedKey: wrapped, context, bucketKey } }
}

const MANAGED_KEY = 'aws/s3'

/** Finds a KMS key by its name, an alias, or its ARN. @throws AnvilError KmsKeyNotFound, KmsKeyDisabled */
function kmsKey({ kmsKeys }: Bucket, name: string): KmsKey {
  const key = findKmsKey(kmsKeys, name)
  if (key === undefined) throw new AnvilError('KmsKeyNotFound', `Key '${name}' does not exist`)
  if (key.disabled) throw new AnvilError('KmsKeyDisabled', `${key.arn} is disabled.`)
  return key
}

/**
 * Returns the keyring that encrypts and decrypts data keys for one version of a KMS key. A KMS key without secrets of
 * its own uses the deployment's keyring, `keys`.
 */
function ringOf({ secrets, purpose: purposeOfSecret }: KmsKey, keys: Keyring, version: number): Keyring {
  if (secrets === null) return keys
  const secret = secrets[version]
  if (secret === undefined) throw new AnvilError('Internal', `a KMS key lacks its secret ${version}`)
  return createKeyring([{ id: String(version), key: keys.unwrap(secret.keyId, secret.wrapped, purposeOfSecret) }])
}

function serverSide(bucketId: BucketId, keys: Keyring): DataKey {
  const dataKey = randomBytes(32)
  const { keyId, wrapped } = keys.wrap(dataKey, dataKeyPurpose(bucketId))
  return { dataKey, encryption: { kind: 's3', keyId, wrappedKey: wrapped } }
}

/**
 * Unwraps the data key of an object or an upload.
 * @throws AnvilError InvalidRequest (an SSE-C key is missing, or given where none is used), WrongEncryptionKey,
 *   KmsKeyNotFound, KmsKeyDisabled
 */
export function openDataKey(bucket: Bucket, encryption: Encryption, readKey: ReadKey, keys: Keyring): Buffer {
  if (encryption.kind !== 'c' && readKey !== null) {
    throw new AnvilError('InvalidRequest', 'The encryption parameters are not applicable to this object.')
  }
  switch (encryption.kind) {
    case 'none':
      return NO_KEY
    case 's3':
      return keys.unwrap(encryption.keyId, encryption.wrappedKey, dataKeyPurpose(bucket.id))
    case 'kms': {
      const { key, keyId, wrappedKey, context } = encryption
      return ringOf(kmsKey(bucket, key), keys, Number(keyId)).unwrap(
        keyId,
        wrappedKey,
        dataKeyPurpose(bucket.id, context),
      )
    }
    case 'c':
      if (readKey === null) {
        throw new AnvilError(
          'InvalidRequest',
          'The object was stored using a form of Server Side Encryption. ' +
            'The correct parameters must be provided to retrieve the object.',
        )
      }
      return unwrapForClient(encryption.wrappedKey, readKey.key)
    default:
      return unreachable(encryption)
  }
}

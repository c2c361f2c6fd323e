/** What MemoryStore records and checks of encryption. It encrypts nothing. */
import type { Bucket } from '../../../src/main/directory/contract.ts'
import type { Encryption } from '../../../src/main/metadata/contract.ts'
import type { ReadKey, RequestedEncryption } from '../../../src/main/objects/contract.ts'
import { AnvilError } from '../../../src/shared/errors.ts'

export function encryptionOf(bucket: Bucket, asked: RequestedEncryption): Encryption {
  if (asked.kind === 'c') return { kind: 'c', keyMd5: asked.keyMd5, wrappedKey: '' }
  if (asked.kind === 'kms')
    return { kind: 'kms', key: asked.key ?? 'aws/s3', keyId: '0', wrappedKey: '', bucketKey: asked.bucketKey }
  return asked.kind === 's3' || bucket.configuration.encryption !== undefined
    ? { kind: 's3', keyId: 'k', wrappedKey: '' }
    : { kind: 'none' }
}

export function checkKey(encryption: Encryption, readKey: ReadKey): void {
  if (encryption.kind === 'c' && readKey === null) {
    throw new AnvilError(
      'InvalidRequest',
      'The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object.',
    )
  }
  if (encryption.kind !== 'c' && readKey !== null)
    throw new AnvilError('InvalidRequest', 'The encryption parameters are not applicable to this object.')
  if (encryption.kind === 'c' && readKey?.keyMd5 !== encryption.keyMd5)
    throw new AnvilError('WrongEncryptionKey', 'wrong key')
}

/**
 * Encrypts ("wraps") the secrets that are stored in databases. A keyring is a list of keys. The first key encrypts, and
 * any key can decrypt (rule `encryption-keys`). README.md has the overview of this folder.
 *
 * The stored format, version 1, is `01 | 24 random bytes | ciphertext | 16-byte tag`, with AES-256-GCM. The first 12
 * random bytes derive a key for this one message (HMAC-SHA256), and the last 12 are the nonce, as in XAES-256-GCM. The
 * derived key raises the number of secrets that one key can safely encrypt, compared with a random nonce alone. Any
 * change of this format needs a new version byte.
 */
import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createSecretKey,
  type KeyObject,
  randomBytes,
  timingSafeEqual,
} from 'node:crypto'
import { hmac } from '../../shared/hmac.ts'

export interface EncryptionKey {
  /** The first 8 hex digits of a hash of the key. It is stored beside every secret that the key wraps. */
  id: string
  /** The 32 bytes of the key. */
  key: Buffer
}

export interface Wrapped {
  keyId: string
  /** The encrypted secret, in base64. */
  wrapped: string
}

export interface Keyring {
  /** Id of the key that new secrets are wrapped with. */
  readonly currentKeyId: string
  /**
   * Encrypts a secret.
   * @param purpose a text that says what the secret is for and whose it is. `unwrap` fails unless it gets the same
   * text, so an encrypted secret cannot be reused for something else.
   */
  wrap(secret: Buffer, purpose: string): Wrapped
  /**
   * Decrypts a secret that `wrap` has encrypted.
   * @throws KeyringError if the keyring has no key `keyId`, or if `wrapped` was not encrypted with that key and this
   * `purpose`
   */
  unwrap(keyId: string, wrapped: string, purpose: string): Buffer
}

/** The error for a secret that cannot be unwrapped. Its message never contains a secret. */
export class KeyringError extends Error {
  override readonly name = 'KeyringError'
}

const VERSION = 1
const RANDOM_BYTES = 24
const TAG_BYTES = 16
const OVERHEAD_BYTES = 1 + RANDOM_BYTES + TAG_BYTES

export function createKeyring(keys: readonly EncryptionKey[]): Keyring {
  const current = keys[0]
  if (!current) throw new KeyringError('a keyring needs at least one key')
  const wrappingKeys = new Map(keys.map(({ id, key }) => [id, hmac(key, 'anvil/wrap/v1')]))
  if (wrappingKeys.size !== keys.length) throw new KeyringError('two keys have the same id')
  const currentKey = wrappingKeys.get(current.id)!

  return {
    currentKeyId: current.id,
    wrap(secret, purpose) {
      const random = randomBytes(RANDOM_BYTES)
      const cipher = createCipheriv('aes-256-gcm', messageKey(currentKey, random), random.subarray(12))
      cipher.setAAD(associatedData(current.id, purpose))
      const sealed = Buffer.concat([cipher.update(secret), cipher.final()])
      return {
        keyId: current.id,
        wrapped: Buffer.concat([Buffer.of(VERSION), random, sealed, cipher.getAuthTag()]).toString('base64'),
      }
    },
    unwrap(id, wrapped, purpose) {
      const key = wrappingKeys.get(id)
      if (!key) throw new KeyringError(`wrapped with key ${id}, which ANVIL_SECRET_ENCRYPTION_KEY does not list`)
      const bytes = Buffer.from(wrapped, 'base64')
      if (bytes.length < OVERHEAD_BYTES || bytes[0] !== VERSION)
        throw new KeyringError('not a wrapped secret of a known version')
      const random = bytes.subarray(1, 1 + RANDOM_BYTES)
      const decipher = createDecipheriv('aes-256-gcm', messageKey(key, random), random.subarray(12), {
        authTagLength: TAG_BYTES,
      })
      decipher.setAAD(associatedData(id, purpose))
      decipher.setAuthTag(bytes.subarray(bytes.length - TAG_BYTES))
      try {
        return Buffer.concat([
          decipher.update(bytes.subarray(1 + RANDOM_BYTES, bytes.length - TAG_BYTES)),
          decipher.final(),
        ])
      } catch (cause) {
        throw new KeyringError(`a wrapped secret is damaged, or is not for ${purpose}`, { cause })
      }
    },
  }
}

/** A keyring of `keys` that wraps with the key `id`, wherever that is in the list. */
export const keyringWrappingWith = (keys: readonly EncryptionKey[], id: string): Keyring =>
  createKeyring([...keys.filter((key) => key.id === id), ...keys.filter((key) => key.id !== id)])

/** Returns the same secret, wrapped with the current key. @throws KeyringError */
export const rewrap = (keyring: Keyring, old: Wrapped, purpose: string): Wrapped =>
  old.keyId === keyring.currentKeyId ? old : keyring.wrap(keyring.unwrap(old.keyId, old.wrapped, purpose), purpose)

/** The id of a key. It identifies the key and reveals nothing about it. */
export const keyId = (key: Buffer): string =>
  createHash('sha256').update(hmac(key, 'anvil/key-id/v1')).digest('hex').slice(0, 8)

/**
 * Returns an HMAC that the global database stores instead of the key itself (rule `encryption-keys`). A node uses it to
 * check that it has the right key. The value differs for each deployment, and does not reveal the key.
 */
export const keyVerifier = (key: Buffer, deploymentId: string): Buffer =>
  hmac(key, `anvil/key-verifier/v1/${deploymentId}`)

export const verifierMatches = (key: Buffer, deploymentId: string, verifier: Buffer): boolean =>
  verifier.length === 32 && timingSafeEqual(keyVerifier(key, deploymentId), verifier)

const messageKey = (wrappingKey: Buffer, random: Buffer): KeyObject =>
  createSecretKey(hmac(wrappingKey, random.subarray(0, 12)))

const associatedData = (id: string, purpose: string): Buffer => Buffer.from(`anvil/wrap/v1\0${id}\0${purpose}`)

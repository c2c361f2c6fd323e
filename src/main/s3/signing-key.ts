/** The parts of SigV4 that the gateway and the S3 client share: signing keys, the string to sign, and the signature. */
import { hash, timingSafeEqual } from 'node:crypto'
import { BoundedMap } from '../../shared/cache/bounded-map.ts'
import { hmac } from '../../shared/hmac.ts'

export const ALGORITHM = 'AWS4-HMAC-SHA256'

/** The maximum number of signing keys in the cache. There is one key for each secret, day, region and service. */
const MAX_KEYS = 2048

/** Caches signing keys. Deriving a key takes four HMACs, and the key stays valid for a whole day. */
export class SigningKeys {
  readonly #keys = new BoundedMap<string, Buffer>(MAX_KEYS)

  /** Returns the signing key, which has 32 bytes. `date` has the form YYYYMMDD. */
  key(secret: string, date: string, region: string, service = 's3'): Buffer {
    const name = `${date}/${region}/${service}/${secret}`
    const known = this.#keys.get(name)
    if (known !== undefined) return known
    const key = hmac(hmac(hmac(hmac(Buffer.from(`AWS4${secret}`), date), region), service), 'aws4_request')
    // Evict the oldest key, so that yesterday's keys go first.
    this.#keys.set(name, key)
    return key
  }
}

/**
 * Returns the start of the string to sign. The SHA-256 of the canonical request follows it; in the gateway, the Rust
 * addon computes that hash. https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
 */
export const stringToSignPrefix = (amzDate: string, scope: string): string => `${ALGORITHM}\n${amzDate}\n${scope}\n`

/** The signature of a canonical request, in hexadecimal. */
export const signatureOf = (key: Buffer, amzDate: string, scope: string, canonicalRequest: string): string =>
  hmac(key, stringToSignPrefix(amzDate, scope) + hash('sha256', canonicalRequest)).toString('hex')

/**
 * Whether `signature` (hex) is the signature of the text. The comparison takes constant time, against timing attacks.
 */
export function signatureMatches(key: Buffer, text: string, signature: string): boolean {
  if (!/^[0-9a-f]{64}$/.test(signature)) return false
  return timingSafeEqual(hmac(key, text), Buffer.from(signature, 'hex'))
}

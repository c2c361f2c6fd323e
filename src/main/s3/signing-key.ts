/** Signing keys of SigV4. Each takes four HMACs and is valid for a day, so they are cached. */
import { createHmac, timingSafeEqual } from 'node:crypto'

/** Keys of this many secrets, days and regions. */
const MAX_KEYS = 2048

const hmac = (key: string | Uint8Array, text: string): Buffer => createHmac('sha256', key).update(text).digest()

export class SigningKeys {
  readonly #keys = new Map<string, Buffer>()

  /** 32 bytes. `date` is YYYYMMDD. */
  key(secret: string, date: string, region: string, service = 's3'): Buffer {
    const name = `${date}/${region}/${service}/${secret}`
    const known = this.#keys.get(name)
    if (known !== undefined) return known
    const key = hmac(hmac(hmac(hmac(`AWS4${secret}`, date), region), service), 'aws4_request')
    // The oldest first. So yesterday's keys go when today's have filled the map.
    if (this.#keys.size >= MAX_KEYS) this.#keys.delete(this.#keys.keys().next().value!)
    this.#keys.set(name, key)
    return key
  }
}

/** Whether `signature` (hex) is that of the text. Takes the same time however much of it is right. */
export function signatureMatches(key: Buffer, text: string, signature: string): boolean {
  if (!/^[0-9a-f]{64}$/.test(signature)) return false
  return timingSafeEqual(hmac(key, text), Buffer.from(signature, 'hex'))
}

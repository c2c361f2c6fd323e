/**
 * The short form of a bearer token. Hugging Face's clients accept only tokens that begin with `hf_`, and llama.cpp only
 * up to 256 letters and digits. The form holds the signature and the compressed claims of a JWT. It is unpacked before
 * any check, so it allows exactly what that JWT allows.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { KIB } from '../../shared/limits.ts'

/** The digit sets it apart from the tokens of the real hub, which have only letters after `hf_`. */
const PREFIX = 'hf_anvil1'
const HEADER = Buffer.from('{"alg":"HS256"}').toString('base64url')
const SIGNATURE_BYTES = 32
const MAX_CLAIMS_BYTES = 32 * KIB
/** Text that claims often have. Tokens that users hold depend on each byte of it. */
const DICTIONARY = Buffer.from(
  '{"session":"' +
    '\\"Condition\\":{\\"Sid\\":\\"Deny\\",[\\"s3:PutObject\\",\\"s3:ListBucket\\",\\"s3:*\\"]/datasets/' +
    '{"policy":"{\\"Version\\":\\"2012-10-17\\",\\"Statement\\":[{\\"Effect\\":\\"Allow\\",' +
    '\\"Action\\":\\"s3:GetObject\\",\\"Resource\\":\\"arn:aws:s3:::models/models/*\\"}]}",' +
    '"aud":"anvil","sub":"","iat":17,"exp":18',
)
/** The bytes are in base64url. Each of these signs is written as `Z` and its place here. */
const ESCAPED = 'Z-_'

/** llama.cpp ignores a longer token. */
export const LLAMA_TOKEN_CHARS = 256

export const isPackedToken = (text: string): boolean => text.startsWith(PREFIX)

/** @param jwt a result of `makeBearerToken` */
export function packToken(jwt: string): string {
  const [, claims, signature] = jwt.split('.').map((part) => Buffer.from(part, 'base64url'))
  const bytes = Buffer.concat([signature!, deflateRawSync(claims!, { dictionary: DICTIONARY, level: 9 })])
  return PREFIX + bytes.toString('base64url').replace(/[Z_-]/g, (sign) => `Z${ESCAPED.indexOf(sign)}`)
}

/** Returns the JWT, or null if the text is damaged. */
export function unpackToken(text: string): string | null {
  const letters = text.slice(PREFIX.length).replace(/Z([012])/g, (_, place: string) => ESCAPED[Number(place)]!)
  const bytes = Buffer.from(letters, 'base64url')
  if (bytes.toString('base64url') !== letters) return null
  const packed = bytes.subarray(SIGNATURE_BYTES)
  try {
    const options = { dictionary: DICTIONARY, maxOutputLength: MAX_CLAIMS_BYTES, info: true }
    const { buffer, engine } = inflateRawSync(packed, options) as unknown as Inflated
    if (engine.bytesWritten !== packed.length) return null
    return [HEADER, buffer.toString('base64url'), bytes.toString('base64url', 0, SIGNATURE_BYTES)].join('.')
  } catch (error) {
    if (/^(Z_|ERR_BUFFER_TOO_LARGE)/.test((error as NodeJS.ErrnoException).code ?? '')) return null
    throw error
  }
}

/** What zlib returns with the option `info`. `bytesWritten` is the length of the input that it has used. */
interface Inflated {
  buffer: Buffer
  engine: { bytesWritten: number }
}

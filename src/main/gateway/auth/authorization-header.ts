/**
 * Parses the Authorization header of SigV4. Between the requests of one client, only the signature at the end of the
 * header changes. So the part before the signature is parsed once and cached.
 */
import { BoundedMap } from '../../../shared/cache/bounded-map.ts'
import { parseCredential } from '../../s3/credential.ts'
import { SigningScope } from './signing-scope.ts'

export interface AuthorizationHeader {
  scope: SigningScope
  signedHeaders: SignedHeaders
  signature: string
}

export interface SignedHeaders {
  /** The header names as the client sent them, separated by semicolons. */
  text: string
  names: ReadonlySet<string>
}

/** Authorization headers longer than this are not cached. They are parsed for each request. */
const MAX_KNOWN_CHARS = 512
const MAX_KNOWN = 2048
const SIGNATURE = /^[0-9a-f]{64}$/
const SIGNATURE_CHARS = 64

interface Known extends Omit<AuthorizationHeader, 'signature'> {
  /** The text of the header without the signature at its end. All requests of one client have this text in common. */
  common: string
}

const known = new BoundedMap<string, Known>(MAX_KNOWN)
/** The cache entry that was used last. Comparing with it is faster than a lookup in the map `known`. */
let last: Known | undefined

/**
 * Parses an Authorization header. If the header is malformed, returns a message that says why.
 * @param text the part of the header after the name of the algorithm
 */
export function readAuthorization(text: string): AuthorizationHeader | string {
  const common = text.slice(0, -SIGNATURE_CHARS)
  const signature = text.slice(-SIGNATURE_CHARS)
  if (common.length > MAX_KNOWN_CHARS || !SIGNATURE.test(signature)) return parse(text)
  let rest = last?.common === common ? last : known.get(common)
  if (rest === undefined) {
    const parsed = parse(text)
    if (typeof parsed === 'string' || !common.endsWith('Signature=')) return parsed
    rest = { common, scope: parsed.scope, signedHeaders: parsed.signedHeaders }
    known.set(common, rest)
  }
  last = rest
  return { scope: rest.scope, signedHeaders: rest.signedHeaders, signature }
}

function parse(text: string): AuthorizationHeader | string {
  const components = text.split(',')
  const fields = new Map(
    components.map((field): [string, string] => {
      const equals = field.indexOf('=')
      return equals === -1 ? [field.trim(), ''] : [field.slice(0, equals).trim(), field.slice(equals + 1).trim()]
    }),
  )
  // This check also refuses two Authorization headers: they are joined with a comma, so their components repeat.
  if (fields.size < components.length) return 'each component may be given only once.'
  const names = fields.get('SignedHeaders')
  const signature = fields.get('Signature')
  const credentialText = fields.get('Credential')
  if (credentialText === undefined || names === undefined || signature === undefined)
    return 'the Credential, SignedHeaders and Signature components are required.'
  const credential = parseCredential(credentialText)
  if (credential === null)
    return 'the Credential is mal-formed; expecting "<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request".'
  const signedHeaders = parseSignedHeaders(names)
  return signedHeaders === null
    ? 'SignedHeaders may name each header only once.'
    : { scope: new SigningScope(credential), signedHeaders, signature }
}

/**
 * Parses the list of signed headers. Returns null if a name is repeated: the canonical request has the header's value
 * once for each name, so repeated names could make it huge.
 */
export function parseSignedHeaders(text: string): SignedHeaders | null {
  const list = text.split(';')
  const names = new Set(list)
  return names.size === list.length ? { text, names } : null
}

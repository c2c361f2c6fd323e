/**
 * The error for a wrong signature. It shows what the node has signed, so that the author of a client can find the
 * difference.
 *
 * Anybody can cause this error, also a page in somebody else's browser. Browsers and proxies add credentials to such a
 * request by themselves, under any name. So the error shows only the values of headers that S3 clients set.
 */
import { hash } from 'node:crypto'
import { MAX_ERROR_TEXT_CHARS } from '../../../shared/limits.ts'
import { S3Error } from '../../s3/errors.ts'
import { RequestHeaders } from '../http/headers.ts'
import { type CanonicalInput, canonicalRequest } from './canonical.ts'

const SHOWN_PREFIXES = ['x-amz-', 'amz-sdk-', 'content-', 'if-']
const SHOWN_NAMES: ReadonlySet<string> = new Set([
  'host',
  'date',
  'range',
  'accept',
  'accept-encoding',
  'cache-control',
  'expect',
  'expires',
  'transfer-encoding',
  'user-agent',
])
const HIDDEN = '…'

const isShown = (name: string): boolean =>
  SHOWN_NAMES.has(name) || SHOWN_PREFIXES.some((prefix) => name.startsWith(prefix))

/** @param prefixToSign the string to sign, without the hash at its end */
export function signatureMismatch(
  accessKeyId: string,
  signature: string,
  prefixToSign: string,
  request: CanonicalInput,
): S3Error {
  const names = [...request.signedHeaders.names]
  const headers = RequestHeaders.of(
    names.flatMap((name) =>
      (isShown(name) ? request.headers.all(name) : [HIDDEN]).map((value) => [name, value] as const),
    ),
  )
  const whole = canonicalRequest({ ...request, headers })
  // With the true hash, anybody could test guesses of a hidden value.
  const text = prefixToSign + (names.every(isShown) ? hash('sha256', whole, 'hex') : HIDDEN)
  // Proxies and clients log answers, so this one must not have the client's encryption key (SSE-C).
  const canonical = whole.replace(/(customer-key[:=])[^\n&]*/gi, `$1${HIDDEN}`)
  return new S3Error(
    'SignatureDoesNotMatch',
    403,
    'The request signature we calculated does not match the signature you provided. Check your key and signing method.',
    {
      elements: [
        ['AWSAccessKeyId', accessKeyId],
        ['StringToSign', text],
        ['SignatureProvided', signature],
        ['StringToSignBytes', bytes(text)],
        ['CanonicalRequest', canonical],
        ['CanonicalRequestBytes', bytes(canonical)],
      ],
    },
  )
}

const bytes = (text: string): string =>
  Buffer.from(text.slice(0, MAX_ERROR_TEXT_CHARS))
    .toString('hex')
    .replace(/..(?=.)/g, '$& ')
